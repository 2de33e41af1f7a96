// Package corrections applies the catalog's rules to an event, to derive its network's type and company, its sender, a version from a
// variable, and whether it is excluded. It also erases variables.
//
// A judgement depends only on the event as it was recorded and on the present rules, never on earlier rules. So all stores agree,
// whenever and however often they judge a row. Package store applies the rules to its rows.
package corrections

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// Rules are the parts of a catalog by which events are judged. They are immutable.
type Rules struct {
	version       uint64
	erasures      map[string][]erasure        // by package ID, the oldest first
	pixelErasures map[string][]erasure        // by pixel ID, the oldest first
	networks      map[uint32]*catalog.Network // by ASN
	versions      map[string][]string         // by owner: the variables that count as the version, sorted
	exclusions    map[string][]exclusion      // by owner
	ranges        map[string][]addressRange   // by owner
}

// New returns the rules of a catalog.
func New(view *catalog.View) *Rules {
	r := &Rules{
		version:       view.Version(),
		erasures:      map[string][]erasure{},
		pixelErasures: map[string][]erasure{},
		networks:      map[uint32]*catalog.Network{},
		versions:      map[string][]string{},
		exclusions:    map[string][]exclusion{},
		ranges:        map[string][]addressRange{},
	}

	for e := range view.Erasures() {
		r.addErasure(e)
	}
	for n := range view.Networks() {
		if n.CIDR == "" {
			r.networks[n.Number] = n
		}
	}
	for org := range view.Organizations() {
		if names := versionVariables(org); len(names) > 0 {
			r.versions[org.Name] = names
		}
	}

	// Put the newest exclusion first. SQL stops at the first match, and it is usually the newest exclusion for which stored rows
	// are judged again.
	exclusions := view.ExclusionsInForce("")
	slices.SortStableFunc(exclusions, func(a, b *catalog.Exclusion) int { return cmp.Compare(b.Version, a.Version) })
	for _, x := range exclusions {
		r.addExclusion(x)
	}
	return r
}

func versionVariables(org *catalog.Organization) []string {
	names := slices.Sorted(maps.Keys(org.VariableOverrides))
	return slices.DeleteFunc(names, func(name string) bool { return org.VariableOverrides[name] != variables.Version })
}

// Concerns reports whether a change of the catalog may change its rules.
func Concerns(c catalog.Change) bool {
	switch c.Kind {
	case catalog.KindExclusion, catalog.KindErasure, catalog.KindNetwork:
		return true
	default:
		return c.ConcernsOwners() // owners have variable overrides, and may inherit exclusions
	}
}

// Version returns the version of the catalog from which the rules were built. Newer rules have a higher version.
func (r *Rules) Version() uint64 { return r.version }

// Judge changes an event according to the rules. owner is the event's current owner. Judge returns the original values of the
// fields that it may replace, as JSON, or "" if it replaced nothing. Pass that result as the argument "recorded" when the event
// is judged again, and "" the first time.
func (r *Rules) Judge(e *event.Event, owner, recorded string) (stillRecorded string) {
	var facts judged
	if recorded != "" && json.Unmarshal([]byte(recorded), &facts) == nil {
		facts.set(e)
	}

	r.erase(e, owner)
	facts = judgedOf(e)

	// Exclusions come last, because their filters must see the same values as reports.
	r.fillVersion(e, owner)
	r.labelNetwork(e)
	r.exclude(e, owner)
	return facts.replacedIn(e)
}

// judged holds the fields that a judgement may replace. Stores keep it as JSON.
type judged struct {
	Version       string `json:"version,omitempty"`
	NetworkType   string `json:"network_type,omitempty"`
	Company       string `json:"company,omitempty"`
	CompanyDomain string `json:"company_domain,omitempty"`
	Confidence    string `json:"confidence,omitempty"`
	Sender        string `json:"sender,omitempty"`
}

func judgedOf(e *event.Event) judged {
	return judged{e.Version, e.NetworkType, e.Company, e.CompanyDomain, e.Confidence, e.Sender}
}

func (j judged) set(e *event.Event) {
	e.Version, e.Sender = j.Version, j.Sender
	e.NetworkType, e.Company, e.CompanyDomain, e.Confidence = j.NetworkType, j.Company, j.CompanyDomain, j.Confidence
}

// replacedIn returns j as JSON if any of its fields differs in e, or else "".
func (j judged) replacedIn(e *event.Event) string {
	if judgedOf(e) == j {
		return ""
	}
	text, _ := json.Marshal(j) // encoding strings can't fail
	return string(text)
}

// fillVersion fills an event's empty version from the variables that the owner uses as versions. It skips pulls, because their
// version decides which of their requests count.
func (r *Rules) fillVersion(e *event.Event, owner string) {
	if e.Type == event.ManifestFetch {
		return
	}
	for _, name := range r.versions[owner] {
		e.Version = cmp.Or(e.Version, e.Variable(name))
	}
}
