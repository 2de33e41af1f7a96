package corrections

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/company"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// Scope describes the rows that one rule may affect. When a rule is added or removed, only the rows in its scope must be judged
// again. Stores keep scopes as JSON, so conditions must stay valid in later schemas.
type Scope struct {
	// Condition selects the rows in SQL, with Args as its parameters.
	Condition string   `json:"condition,omitempty"`
	Args      []string `json:"args,omitempty"`

	// OnlyExcludes is true if the rule changes nothing but the "exclusion" column. [Rules.Exclusion] then decides in SQL.
	OnlyExcludes bool `json:"only_excludes,omitempty"`

	// Erases is true if the rule is an erasure, so that the old values must also be removed from the disk.
	Erases bool `json:"erases,omitempty"`

	// Networks is a digest of the built-in list of networks and of the catalog's network entries. Such a scope has no condition:
	// [Rules.Relabels] finds its rows.
	Networks string `json:"networks,omitempty"`
}

func scopeOf(rows report.Statement) Scope {
	return Scope{Condition: rows.Text, Args: slicesx.Map(rows.Args, func(arg any) string { return fmt.Sprint(arg) })}
}

// Scopes returns the rules as scopes, in no order. The scopes depend on the store's current names, because an owner's exclusions
// cover different rows after a package is transferred.
func (r *Rules) Scopes(names *report.Names) []Scope {
	scopes := []Scope{
		{Networks: r.networksDigest()},
		// This scope changes when a release groups company names differently, because exclusions by company then match other rows.
		{Condition: "company IS NOT NULL AND ? <> ''", Args: []string{company.Digest()}, OnlyExcludes: true},
	}
	scopes = append(scopes, r.ErasureScopes()...)

	for owner, variables := range r.versions {
		for _, name := range variables {
			rows := report.Selection{Owner: owner}.Rows(names)
			rows.Add(" AND type IS DISTINCT FROM '"+event.ManifestFetch+"' AND (version IS NULL OR recorded IS NOT NULL) AND map_contains(variables, ?)", name)
			scopes = append(scopes, scopeOf(rows))
		}
	}

	for _, exclusions := range r.exclusions {
		for _, x := range exclusions {
			scope := scopeOf(x.events.Rows(names))
			scope.OnlyExcludes = true
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

// ErasureScopes returns the scopes of the erasures, in no order.
func (r *Rules) ErasureScopes() (scopes []Scope) {
	for _, byID := range []map[string][]erasure{r.erasures, r.pixelErasures} {
		for _, erasures := range byID {
			scopes = append(scopes, slicesx.Map(erasures, erasure.scope)...)
		}
	}
	return scopes
}

// Judged and Excluded together select all rows that any rule has changed. A store judges these scopes again if it doesn't know
// which rules were applied to its rows.
var (
	Judged   = Scope{Condition: "recorded IS NOT NULL"}
	Excluded = Scope{Condition: "exclusion IS NOT NULL", OnlyExcludes: true}
)

func (r *Rules) networksDigest() string {
	h := sha256.New()
	fmt.Fprintln(h, geo.ListDigest())
	for _, asn := range slices.Sorted(maps.Keys(r.networks)) {
		n := r.networks[asn]
		fmt.Fprintf(h, "%d %q %q %q %q\n", asn, n.Type, n.Company, n.Domain, n.Confidence)
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:16])
}
