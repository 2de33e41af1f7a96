package corrections

import (
	"context"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// followInExclusions returns the operations that add the new names of renamed companies to exclusions.
//
// As for segments and links, a company is renamed if it has no network left, and nothing had the new name before its first network
// got it. Splits and merges aren't followed, so undoing a merge lets the other company's events count again.
func (n *NetworkChanges) followInExclusions(ctx context.Context) ([]catalog.Op, error) {
	exclusions := slices.DeleteFunc(slices.Collect(n.after.Exclusions()), func(x *catalog.Exclusion) bool { return len(companyFilters(x)) == 0 })
	if len(exclusions) == 0 {
		return nil, nil
	}

	changes, err := n.Relabelings(ctx)
	if unlessDisabled(err) != nil {
		return nil, err
	}

	all := renamings(changes)
	for _, r := range all {
		if !slices.ContainsFunc(exclusions, func(x *catalog.Exclusion) bool { return r.addedFilters(x) != "" }) {
			continue
		}
		if err := r.examine(ctx, n); err != nil {
			return nil, err
		}
	}

	var updates []catalog.Op
	for _, x := range exclusions {
		changed := *x
		for _, r := range all {
			r.applyTo(&changed)
		}
		changed.PendingNames = slices.DeleteFunc(slices.Clone(changed.PendingNames), func(name string) bool { return !hasEntry(n.after, name) })
		if changed.Followed == x.Followed && slices.Equal(changed.PendingNames, x.PendingNames) {
			continue
		}

		// The update must not bring back an exclusion that was just deleted. One that the command itself writes has no version yet.
		update := catalog.Op{Exclusion: &changed}
		if x.Version <= n.before.Version() {
			update.IfVersion = new(x.Version)
		}
		updates = append(updates, update)
	}
	return updates, nil
}

func companyFilters(x *catalog.Exclusion) []report.Filter {
	return slices.DeleteFunc(filter.OfExclusion(x), func(f report.Filter) bool { return f.Dimension != report.ByCompany })
}

// renaming is a name that a command gives to the networks of other companies.
type renaming struct {
	from []string
	to   string

	isJoined   bool // a network without a company gets the name too
	isNew      bool // nothing had the name before the command
	isComplete bool // the former companies have no network left
}

func renamings(changes []Relabeling) (all []*renaming) {
	for _, change := range changes {
		from, to := change.companyWith(change.Before), change.companyWith(change.After)
		if to == "" || sameCompany(from, to) {
			continue
		}

		r := slicesx.Find(all, func(r *renaming) bool { return r.gives(to) })
		if r == nil {
			r = &renaming{to: to}
			all = append(all, r)
		}

		switch {
		case from == "":
			r.isJoined = true
		case !slices.Contains(r.from, from):
			r.from = append(r.from, from)
		}
	}
	return all
}

func (r *renaming) gives(name string) bool { return sameCompany(r.to, name) }

// examine sets isNew and isComplete. It also looks at excluded events, because a company may have no others.
func (r *renaming) examine(ctx context.Context, n *NetworkChanges) (err error) {
	if r.isNew, err = isNewName(ctx, n.reports, n.before, r.to); err != nil {
		return err
	}

	q := ofCompanies("", r.from)
	q.WithExcluded = true
	known, err := n.reports.Networks(ctx, q, maxCompanyNetworks)
	r.isComplete = !slices.ContainsFunc(r.from, func(name string) bool { return hasNetworks(n.after, name, known) })
	return unlessDisabled(err)
}

// applyTo adds the name to an exclusion's filters if the rename is complete. Otherwise, the name is pending for as long as only
// networks of the excluded companies get it, because any other network may belong to another company.
func (r *renaming) applyTo(x *catalog.Exclusion) {
	isNew := r.isNew || slices.ContainsFunc(x.PendingNames, r.gives)
	x.PendingNames = slices.DeleteFunc(slices.Clone(x.PendingNames), r.gives)

	added := r.addedFilters(x)
	if added == "" || !isNew {
		return
	}

	if r.isComplete {
		x.Followed = strings.TrimPrefix(x.Followed+"&"+added, "&")
	} else if !r.isJoined {
		x.PendingNames = append(x.PendingNames, r.to)
	}
}

// isNeededBy reports whether a filter lists all former names, but not the new one.
func (r *renaming) isNeededBy(f report.Filter) bool {
	lacks := func(name string) bool {
		return !slices.ContainsFunc(f.Values, func(listed string) bool { return sameCompany(listed, name) })
	}
	return len(r.from) > 0 && lacks(r.to) && !slices.ContainsFunc(r.from, lacks)
}

// addedFilters returns the filters that an exclusion needs for the new name, as a query, or "".
func (r *renaming) addedFilters(x *catalog.Exclusion) string {
	var pairs [][2]string
	for _, f := range companyFilters(x) {
		if r.isNeededBy(f) {
			pairs = append(pairs, [2]string{filter.Key(f), r.to})
		}
	}
	return display.EncodeQuery(pairs)
}
