package corrections

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/company"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// RecordedNetworks finds the networks of stored events. Their companies come from a database, so the catalog doesn't know them.
type RecordedNetworks interface {
	Networks(ctx context.Context, q report.Query, limit int) ([]report.Network, error)
}

// maxCompanyNetworks limits the search for the networks of one company.
const maxCompanyNetworks = 1000

// FollowRenames returns the operations that make segments and links follow the companies that ops rename. They belong in the
// same command as ops.
//
// A company is renamed once it has no network left, and a new name has only networks that were the company's. A merge with another
// company is no rename, because a link would then show that company's downloads.
func FollowRenames(ctx context.Context, recorded RecordedNetworks, before *catalog.View, ops []catalog.Op) ([]catalog.Op, error) {
	if !slices.ContainsFunc(ops, changesNetwork) {
		return nil, nil
	}
	after := before.With(ops)
	saved := savedByCompany(after)
	if len(saved) == 0 {
		return nil, nil
	}

	r := renames{recorded: recorded, before: before, after: after, changed: changedEntries(before, after, ops), found: map[string][]report.Network{}}
	var updates []catalog.Op
	for _, s := range saved {
		var moved []catalog.MovedNetwork
		for _, name := range s.companies {
			own := slices.DeleteFunc(slices.Clone(s.moved), func(m catalog.MovedNetwork) bool { return m.From != name })
			own, err := r.follow(ctx, s.owner, name, own)
			if err != nil {
				return nil, err
			}
			moved = append(moved, own...)
		}
		if !slices.Equal(moved, s.moved) {
			updates = append(updates, s.update(moved))
		}
	}
	return updates, nil
}

func changesNetwork(op catalog.Op) bool {
	ref, _ := op.Target()
	return ref.Kind == catalog.KindNetwork
}

// savedFilters is a segment or a link that filters by company.
type savedFilters struct {
	owner     string
	companies []string
	moved     []catalog.MovedNetwork
	update    func([]catalog.MovedNetwork) catalog.Op
}

// savedByCompany returns the segments and links that filter by company. Their updates expect the current version, so that they
// can't bring back a link that was just revoked.
func savedByCompany(view *catalog.View) (all []savedFilters) {
	for s := range view.Segments() {
		all = append(all, savedFilters{s.Owner, filter.Companies(s.Query), s.Moved, func(moved []catalog.MovedNetwork) catalog.Op {
			changed := *s
			changed.Moved = moved
			return catalog.Op{Segment: &changed, IfVersion: new(s.Version)}
		}})
	}
	for s := range view.Shares() {
		all = append(all, savedFilters{s.Owner, filter.Companies(s.Query), s.Moved, func(moved []catalog.MovedNetwork) catalog.Op {
			changed := *s
			changed.Moved = moved
			return catalog.Op{Share: &changed, IfVersion: new(s.Version)}
		}})
	}
	return slices.DeleteFunc(all, func(s savedFilters) bool { return len(s.companies) == 0 })
}

// renames is what one command does to the companies of networks.
type renames struct {
	recorded      RecordedNetworks
	before, after *catalog.View
	changed       map[string]*catalog.Network // an old or a new entry, by [networkKey]
	found         map[string][]report.Network // results of recordedNetworks
}

func changedEntries(before, after *catalog.View, ops []catalog.Op) map[string]*catalog.Network {
	changed := map[string]*catalog.Network{}
	for _, op := range slices.DeleteFunc(slices.Clone(ops), func(op catalog.Op) bool { return !changesNetwork(op) }) {
		ref, _ := op.Target()
		for _, entry := range []*catalog.Network{before.Network(ref.ID), after.Network(ref.ID)} {
			if entry != nil {
				changed[networkKey(entry)] = entry
			}
		}
	}
	return changed
}

// networkKey returns [catalog.MovedNetwork.Network]. It is never an address range, because owners can read it in their history.
func networkKey(entry *catalog.Network) string {
	if entry.CIDR != "" {
		return entry.ID
	}
	return entry.Name()
}

// entryIn returns a view's entry with the same [networkKey], or nil.
func entryIn(view *catalog.View, entry *catalog.Network) *catalog.Network {
	if entry.CIDR != "" {
		return view.Network(entry.ID)
	}
	return view.NetworkByName(entry.Name())
}

// companyWith returns the network's company with an entry, which may be nil. A network of unknown type counts as its owner's,
// because a database with types may say so.
func (l Relabeling) companyWith(entry *catalog.Network) string {
	e := l.eventWith(entry)
	if e.NetworkType == "" {
		return company.Name(l.Owner)
	}
	return company.Name(e.Company)
}

func sameCompany(a, b string) bool { return a != "" && b != "" && company.Key(a) == company.Key(b) }

// follow returns the moved networks of a company in one of an owner's queries, given those before the command.
func (r *renames) follow(ctx context.Context, owner, name string, moved []catalog.MovedNetwork) ([]catalog.MovedNetwork, error) {
	names, renamed := []string{name}, map[string]bool{}
	for _, m := range moved {
		names = append(names, m.To)
		renamed[company.Key(m.To)] = renamed[company.Key(m.To)] || m.Renamed
	}

	// Only the owner's own events say which networks are the company's. Otherwise, an import could change another owner's links.
	known, err := r.recordedNetworks(ctx, owner, names...)
	if err != nil {
		return nil, err
	}

	hasMoved := false
	for _, network := range slices.Sorted(maps.Keys(r.changed)) {
		entry := r.changed[network]
		change := Relabeling{ASN: entry.Number, Owner: slicesx.Find(known, func(n report.Network) bool { return n.ASN == entry.Number }).Owner}
		from, to := change.companyWith(entryIn(r.before, entry)), change.companyWith(entryIn(r.after, entry))

		isNetwork := func(m catalog.MovedNetwork) bool { return m.Network == network }
		if sameCompany(from, to) || !sameCompany(from, name) && !slices.ContainsFunc(moved, isNetwork) {
			continue
		}
		moved, hasMoved = slices.DeleteFunc(moved, isNetwork), true
		if to != "" && !sameCompany(to, name) {
			moved = append(moved, catalog.MovedNetwork{Network: network, From: name, To: to, Renamed: renamed[company.Key(to)]})
		}
	}

	if !hasMoved || len(r.networksOf(name, known)) > 0 {
		return moved, nil
	}
	return moved, r.markNewNames(ctx, moved)
}

// markNewNames sets Renamed for the companies that have no other networks than the moved ones, in the events of any owner.
func (r *renames) markNewNames(ctx context.Context, moved []catalog.MovedNetwork) error {
	isOthers := func(network string) bool {
		return !slices.ContainsFunc(moved, func(m catalog.MovedNetwork) bool { return m.Network == network })
	}

	for i, m := range moved {
		known, err := r.recordedNetworks(ctx, "", m.To)
		if err != nil {
			return err
		}
		moved[i].Renamed = m.Renamed || !slices.ContainsFunc(r.networksOf(m.To, known), isOthers)
	}
	return nil
}

// recordedNetworks returns the networks of the events that an owner has stored with one of some companies. The empty owner is all.
func (r *renames) recordedNetworks(ctx context.Context, owner string, companies ...string) ([]report.Network, error) {
	key := fmt.Sprintf("%q %q", owner, companies)
	if list, ok := r.found[key]; ok {
		return list, nil
	}

	q := report.Query{Owner: owner, Bots: true, Filters: []report.Filter{{Dimension: report.ByCompany, Values: companies}}}
	list, err := r.recorded.Networks(ctx, q, maxCompanyNetworks)
	if err != nil && !errors.Is(err, report.ErrDisabled) {
		return nil, err
	}
	r.found[key] = list
	return list, nil
}

// networksOf returns the [networkKey] of each entry and each known network that belongs to a company after the command.
func (r *renames) networksOf(name string, known []report.Network) (list []string) {
	for entry := range r.after.Networks() {
		if sameCompany(entry.Company, name) {
			list = append(list, networkKey(entry))
		}
	}

	for _, n := range known {
		wanted := &catalog.Network{Number: n.ASN}
		if sameCompany(Relabeling{ASN: n.ASN, Owner: n.Owner}.companyWith(entryIn(r.after, wanted)), name) {
			list = append(list, networkKey(wanted))
		}
	}
	return list
}
