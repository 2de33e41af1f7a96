package corrections

import (
	"slices"

	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// Relabeling is a change of the catalog's entry for one network.
type Relabeling struct {
	ASN           uint32           // zero for a range of addresses
	Owner         string           // the network's owner in the network database; may be empty
	Before, After *catalog.Network // nil: no entry
}

// LabelFilters returns an exclusion's filters by company and network type. The catalog's network entries affect what these filters
// match.
func LabelFilters(x *catalog.Exclusion) []report.Filter {
	return slices.DeleteFunc(Selection(x).Filters, func(f report.Filter) bool {
		return f.Dimension != report.ByCompany && f.Dimension != report.ByNetworkType
	})
}

// Passes reports whether the network's events pass [LabelFilters] before and after the change.
func (l Relabeling) Passes(filters []report.Filter) (before, after bool) {
	selected := report.Selection{Filters: filters}
	return selected.Has(l.eventWith(l.Before)), selected.Has(l.eventWith(l.After))
}

func (l Relabeling) eventWith(entry *catalog.Network) *event.Event {
	e, found := new(event.Event), geo.Result{ASN: l.ASN, Organization: l.Owner}
	if entry != nil {
		Override(e, entry, &found)
	} else {
		e.NetworkType, e.Company, _, _ = found.Network()
	}
	return e
}
