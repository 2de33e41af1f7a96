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

// Relabelings returns a [Relabeling] for each network that ops change, and for each owner that stored events record for it. The
// owner determines the company of a network that has no catalog entry. If lookups is nil or fails, the list lacks the owners.
func Relabelings(ctx context.Context, lookups report.Lookups, before, after *catalog.View, ops []catalog.Op) (all []Relabeling, err error) {
	var changes []Relabeling
	var asns []uint32
	for _, name := range slices.Sorted(maps.Keys(changedEntries(before, after, ops, (*catalog.Network).Name))) {
		change := Relabeling{Before: before.NetworkByName(name), After: after.NetworkByName(name)}
		change.ASN = cmp.Or(change.Before, change.After).Number
		changes, asns = append(changes, change), append(asns, change.ASN)
	}
	if lookups == nil {
		return changes, nil
	}

	owners, err := lookups.NetworkOwners(ctx, asns)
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

// changedEntries returns the old or the new entry of each network that ops change, by a key.
func changedEntries(before, after *catalog.View, ops []catalog.Op, key func(*catalog.Network) string) map[string]*catalog.Network {
	changed := map[string]*catalog.Network{}
	for _, op := range slices.DeleteFunc(slices.Clone(ops), func(op catalog.Op) bool { return !changesNetwork(op) }) {
		ref, _ := op.Target()
		for _, entry := range []*catalog.Network{before.Network(ref.ID), after.Network(ref.ID)} {
			if entry != nil {
				changed[key(entry)] = entry
			}
		}
	}
	return changed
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
