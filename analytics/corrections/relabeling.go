package corrections

import (
	"cmp"
	"context"
	"maps"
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

// Relabelings returns a [Relabeling] for each changed network, and for each owner that stored events record for it. The owner
// determines the company of a network that has no catalog entry. If there are no reports, or they fail, the list lacks the owners.
// Only the first call asks the statistics.
func (n *NetworkChanges) Relabelings(ctx context.Context) ([]Relabeling, error) {
	if n.relabelings == nil {
		n.relabelings, n.relabelingsErr = n.findRelabelings(ctx)
	}
	return n.relabelings, n.relabelingsErr
}

func (n *NetworkChanges) findRelabelings(ctx context.Context) (all []Relabeling, err error) {
	var changes []Relabeling
	var asns []uint32
	for _, name := range slices.Sorted(maps.Keys(n.entriesBy((*catalog.Network).Name))) {
		change := Relabeling{Before: n.before.NetworkByName(name), After: n.after.NetworkByName(name)}
		change.ASN = cmp.Or(change.Before, change.After).Number
		changes, asns = append(changes, change), append(asns, change.ASN)
	}
	if n.reports == nil {
		return changes, nil
	}

	owners, err := n.reports.NetworkOwners(ctx, asns)
	for _, change := range changes {
		if len(owners[change.ASN]) == 0 {
			all = append(all, change)
		}
		for _, change.Owner = range owners[change.ASN] {
			all = append(all, change)
		}
	}
	return all, err
}

// LabelFilters returns an exclusion's filters by company and network type. The catalog's network entries affect what these filters
// match.
func LabelFilters(x *catalog.Exclusion) []report.Filter {
	return slices.DeleteFunc(Selection(x).Filters, func(f report.Filter) bool {
		return f.Dimension != report.ByCompany && f.Dimension != report.ByNetworkType
	})
}

// Passes reports whether the network's events pass [LabelFilters] while it has an entry, which may be nil.
func (l Relabeling) Passes(filters []report.Filter, entry *catalog.Network) bool {
	selected := report.Selection{Filters: filters}
	return selected.Has(l.eventWith(entry))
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
