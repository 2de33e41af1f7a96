package corrections

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/company"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// RecordedNetworks finds the networks of stored events. Their companies come from a database, so the catalog doesn't know them.
type RecordedNetworks interface {
	NetworkOwners(ctx context.Context, asns []uint32) (map[uint32][]string, error)
	Networks(ctx context.Context, q report.Query, limit int) ([]report.Network, error)
}

// maxCompanyNetworks limits the search for the networks of one company.
const maxCompanyNetworks = 1000

// FollowRenames returns the operations that make segments and links follow the companies that ops rename. They belong in the
// same command as ops.
//
// A company is renamed when its last network moves to another company, in one command or in several. While it keeps a network,
// its filters stay as they are, because a link would otherwise show another company's downloads.
func FollowRenames(ctx context.Context, recorded RecordedNetworks, before *catalog.View, ops []catalog.Op) ([]catalog.Op, error) {
	if !slices.ContainsFunc(ops, changesNetwork) {
		return nil, nil
	}
	after := before.With(ops)
	saved := savedByCompany(after)
	if len(saved) == 0 {
		return nil, nil
	}

	r := renames{recorded: recorded, after: after, networks: map[string][]string{}}
	if err := r.findMoves(ctx, before, ops); err != nil {
		return nil, err
	}

	var updates []catalog.Op
	for _, s := range saved {
		var moved []catalog.MovedNetwork
		for _, name := range s.companies {
			own := slices.DeleteFunc(slices.Clone(s.moved), func(m catalog.MovedNetwork) bool { return m.From != name })
			own, err := r.follow(ctx, name, own)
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
	companies []string
	moved     []catalog.MovedNetwork
	update    func([]catalog.MovedNetwork) catalog.Op
}

// savedByCompany returns the segments and links that filter by company. Their updates expect the current version, so that they
// can't bring back a link that was just revoked.
func savedByCompany(view *catalog.View) (all []savedFilters) {
	for s := range view.Segments() {
		all = append(all, savedFilters{filter.Companies(s.Query), s.Moved, func(moved []catalog.MovedNetwork) catalog.Op {
			changed := *s
			changed.Moved = moved
			return catalog.Op{Segment: &changed, IfVersion: new(s.Version)}
		}})
	}
	for s := range view.Shares() {
		all = append(all, savedFilters{filter.Companies(s.Query), s.Moved, func(moved []catalog.MovedNetwork) catalog.Op {
			changed := *s
			changed.Moved = moved
			return catalog.Op{Share: &changed, IfVersion: new(s.Version)}
		}})
	}
	return slices.DeleteFunc(all, func(s savedFilters) bool { return len(s.companies) == 0 })
}

// renames is what one command does to the companies of networks.
type renames struct {
	recorded RecordedNetworks
	after    *catalog.View
	moves    []move
	networks map[string][]string // results of networksOf, by [company.Key]
}

// move is a change of a network's company.
type move struct {
	network  string // as in [catalog.MovedNetwork]
	from, to string // empty: no company
	isUndo   bool   // the entry was deleted, so nobody chose the new company
}

func (r *renames) findMoves(ctx context.Context, before *catalog.View, ops []catalog.Op) error {
	changes := map[string]Relabeling{}
	var asns []uint32
	for _, op := range slices.DeleteFunc(slices.Clone(ops), func(op catalog.Op) bool { return !changesNetwork(op) }) {
		ref, _ := op.Target()
		for _, entry := range []*catalog.Network{before.Network(ref.ID), r.after.Network(ref.ID)} {
			if entry != nil {
				changes[networkKey(entry)] = Relabeling{ASN: entry.Number, Before: entryIn(before, entry), After: entryIn(r.after, entry)}
				asns = append(asns, entry.Number)
			}
		}
	}

	owners, err := r.recorded.NetworkOwners(ctx, asns)
	if err != nil && !errors.Is(err, report.ErrDisabled) {
		return err
	}

	for _, network := range slices.Sorted(maps.Keys(changes)) {
		change := changes[network]
		names := owners[change.ASN]
		if len(names) == 0 {
			names = []string{""}
		}

		for _, change.Owner = range names {
			m := move{network: network, from: change.companyWith(change.Before), to: change.companyWith(change.After), isUndo: change.After == nil}
			if m.from != "" && !sameCompany(m.from, m.to) {
				r.moves = append(r.moves, m)
			}
		}
	}
	return nil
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

// follow returns the moved networks of a company in a query, given those before the command.
func (r *renames) follow(ctx context.Context, name string, moved []catalog.MovedNetwork) ([]catalog.MovedNetwork, error) {
	matched := []string{name}
	for _, m := range moved {
		if m.Renamed {
			matched = append(matched, m.To)
		}
	}

	for _, m := range r.moves {
		i := slices.IndexFunc(moved, func(known catalog.MovedNetwork) bool { return known.Network == m.network })
		switch current := (catalog.MovedNetwork{Network: m.network, From: name, To: m.to}); {
		case i >= 0:
			moved[i] = current
		case sameCompany(m.from, name):
			moved = append(moved, current)
		}
	}
	moved = slices.DeleteFunc(moved, func(m catalog.MovedNetwork) bool { return m.To == "" || sameCompany(m.To, name) })

	for _, m := range r.moves {
		if !slices.ContainsFunc(matched, func(name string) bool { return sameCompany(name, m.from) }) {
			continue
		}
		isRename, err := r.isRename(ctx, m, moved)
		if err != nil {
			return nil, err
		}
		for i := range moved {
			moved[i].Renamed = moved[i].Renamed || isRename && sameCompany(moved[i].To, m.to)
		}
	}
	return moved, nil
}

// isRename reports whether a move gives a whole company another name. moved has the networks that have left the company.
func (r *renames) isRename(ctx context.Context, m move, moved []catalog.MovedNetwork) (bool, error) {
	isSplit := slices.ContainsFunc(r.moves, func(other move) bool {
		return sameCompany(other.from, m.from) && other.to != "" && !sameCompany(other.to, m.to)
	})
	if m.to == "" || isSplit {
		return false, nil
	}

	left, err := r.networksOf(ctx, m.from)
	if err != nil || len(left) > 0 {
		return false, err
	}
	if !m.isUndo {
		return true, nil
	}

	// Without its entry, a department's network may fall to a larger company. Nobody has said that the two are the same.
	joined, err := r.networksOf(ctx, m.to)
	isOthers := func(network string) bool {
		return !slices.ContainsFunc(moved, func(m catalog.MovedNetwork) bool { return m.Network == network })
	}
	return !slices.ContainsFunc(joined, isOthers), err
}

// networksOf returns the [networkKey] of each network that a company has after the command.
func (r *renames) networksOf(ctx context.Context, name string) ([]string, error) {
	list, ok := r.networks[company.Key(name)]
	if ok {
		return list, nil
	}

	for entry := range r.after.Networks() {
		if sameCompany(entry.Company, name) {
			list = append(list, networkKey(entry))
		}
	}

	q := report.Query{Bots: true, Filters: []report.Filter{{Dimension: report.ByCompany, Values: []string{name}}}}
	found, err := r.recorded.Networks(ctx, q, maxCompanyNetworks)
	if err != nil && !errors.Is(err, report.ErrDisabled) {
		return nil, err
	}
	for _, n := range found {
		wanted := &catalog.Network{Number: n.ASN}
		entry := entryIn(r.after, wanted)
		if sameCompany(Relabeling{ASN: n.ASN, Owner: n.Owner}.companyWith(entry), name) {
			list = append(list, networkKey(wanted))
		}
	}

	r.networks[company.Key(name)] = list
	return list, nil
}
