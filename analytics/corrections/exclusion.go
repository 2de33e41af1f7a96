package corrections

import (
	"net/netip"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// exclusion is an undone import or an exclusion by query. Unlike an [addressRange], it also applies to stored events.
type exclusion struct {
	kind   string // event.ByImport or event.ByQuery
	events report.Selection
}

// addressRange is an exclusion of addresses.
type addressRange struct {
	prefix netip.Prefix
	events report.Selection
}

func (r *Rules) addExclusion(x *catalog.Exclusion) {
	events := Selection(x)
	if prefix, err := netip.ParsePrefix(x.CIDR); err == nil {
		r.ranges[x.Owner] = append(r.ranges[x.Owner], addressRange{prefix, events})
		return
	}

	kind := event.ByQuery
	if x.Import != "" {
		kind = event.ByImport
	}
	r.exclusions[x.Owner] = append(r.exclusions[x.Owner], exclusion{kind, events})
}

// Selection returns which events a valid exclusion covers. It ignores the exclusion's address range.
func Selection(x *catalog.Exclusion) report.Selection {
	s := report.Selection{Owner: x.Owner, PackageID: x.PackageID, ImportID: x.Import, Filters: filter.OfExclusion(x)}
	s.From, s.To = x.Period()
	return s
}

// exclude sets [event.Event.Exclusion]. If both an undone import and a query match, the import wins, because the store treats the
// pulls of an undone import differently.
func (r *Rules) exclude(e *event.Event, owner string) {
	if e.Exclusion == event.ByCIDR {
		return
	}

	e.Exclusion = ""
	exclusions := r.exclusions[owner]
	for i := range exclusions {
		x := &exclusions[i]
		if e.Exclusion != event.ByImport && x.events.Has(e) {
			e.Exclusion = x.kind
		}
	}
}

// Exclusion is [Rules.exclude] in SQL: it returns the expression for the "exclusion" column of an owner's stored rows.
func (r *Rules) Exclusion(owner string, spellings report.Spellings) report.Statement {
	return r.firstMatch(owner, spellings, event.ByImport, event.ByQuery)
}

// ExclusionByImport is [Rules.Exclusion] with only the undone imports.
func (r *Rules) ExclusionByImport(owner string) report.Statement {
	return r.firstMatch(owner, nil, event.ByImport) // undone imports have no filters, so they need no spellings
}

func (r *Rules) firstMatch(owner string, spellings report.Spellings, kinds ...string) (value report.Statement) {
	value.Add("CASE WHEN exclusion = '" + event.ByCIDR + "' THEN exclusion")
	for _, kind := range kinds {
		for _, x := range r.exclusions[owner] {
			if x.kind == kind {
				matches := x.events.Matches(spellings)
				value.Add(" WHEN "+matches.Text+" THEN '"+kind+"'", matches.Args...)
			}
		}
	}
	value.Add(" END")
	return value
}

// Conditions estimates the number of conditions in [Rules.Exclusion]. It is zero for an owner without exclusions of stored events.
func (r *Rules) Conditions(owner string) (n int64) {
	for _, x := range r.exclusions[owner] {
		n += 2 + int64(len(x.events.Filters))
	}
	return n
}

// ExcludeAddress permanently marks a new event as excluded if the client's address is in an excluded range. Nil rules exclude nothing.
func (r *Rules) ExcludeAddress(e *event.Event, addr netip.Addr) {
	if r == nil {
		return
	}

	ranges := r.ranges[e.Owner]
	for i := range ranges {
		if ranges[i].prefix.Contains(addr) && ranges[i].events.Has(e) {
			e.Exclusion = event.ByCIDR
		}
	}
}
