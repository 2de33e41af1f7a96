package corrections

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// FollowInExclusions returns the operations that add the new names of renamed companies to exclusions. They belong in the same
// command as ops.
//
// As in [FollowRenames], a company is renamed if it has no network left, and nothing had the new name. Splits and merges aren't
// followed, so undoing a merge lets the other company's events count again.
func FollowInExclusions(ctx context.Context, lookups report.Lookups, before *catalog.View, ops []catalog.Op) ([]catalog.Op, error) {
	if !slices.ContainsFunc(ops, changesNetwork) {
		return nil, nil
	}
	after := before.With(ops)
	exclusions := slices.DeleteFunc(slices.Collect(after.Exclusions()), func(x *catalog.Exclusion) bool { return len(companyFilters(x)) == 0 })
	if len(exclusions) == 0 {
		return nil, nil
	}

	changes, err := Relabelings(ctx, lookups, before, after, ops)
	if err != nil && !errors.Is(err, report.ErrDisabled) {
		return nil, err
	}

	var renamed []renaming
	for _, r := range renamings(changes) {
		if !slices.ContainsFunc(exclusions, func(x *catalog.Exclusion) bool { return addedFilters(x, r) != "" }) {
			continue
		}

		isRename, err := r.isRename(ctx, lookups, before, after)
		if err != nil {
			return nil, err
		}
		if isRename {
			renamed = append(renamed, r)
		}
	}

	var updates []catalog.Op
	for _, x := range exclusions {
		added := addedFilters(x, renamed...)
		if added == "" {
			continue
		}

		changed := *x
		changed.Followed = strings.TrimPrefix(x.Followed+"&"+added, "&")

		// The update must not bring back an exclusion that was just deleted. One that the command itself writes has no version yet.
		update := catalog.Op{Exclusion: &changed}
		if x.Version <= before.Version() {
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
}

func renamings(changes []Relabeling) (all []renaming) {
	for _, change := range changes {
		from, to := change.companyWith(change.Before), change.companyWith(change.After)
		if from == "" || to == "" || sameCompany(from, to) {
			continue
		}

		i := slices.IndexFunc(all, func(r renaming) bool { return sameCompany(r.to, to) })
		switch {
		case i < 0:
			all = append(all, renaming{from: []string{from}, to: to})
		case !slices.Contains(all[i].from, from):
			all[i].from = append(all[i].from, from)
		}
	}
	return all
}

// isRename reports whether the name is new, and the former companies have no network left. It also looks at excluded events,
// because a company may have no others.
func (r renaming) isRename(ctx context.Context, lookups report.Lookups, before, after *catalog.View) (bool, error) {
	named, err := lookups.Latest(ctx, ofCompanies("", []string{r.to}), 1)
	if err != nil && !errors.Is(err, report.ErrDisabled) {
		return false, err
	}
	if len(named) > 0 || hasEntry(before, r.to) {
		return false, nil
	}

	q := ofCompanies("", r.from)
	q.WithExcluded = true
	known, err := lookups.Networks(ctx, q, maxCompanyNetworks)
	if err != nil && !errors.Is(err, report.ErrDisabled) {
		return false, err
	}
	return !slices.ContainsFunc(r.from, func(name string) bool { return hasNetworks(after, name, known) }), nil
}

// isNeededBy reports whether a filter lists all former names, but not the new one.
func (r renaming) isNeededBy(f report.Filter) bool {
	lacks := func(name string) bool {
		return !slices.ContainsFunc(f.Values, func(listed string) bool { return sameCompany(listed, name) })
	}
	return lacks(r.to) && !slices.ContainsFunc(r.from, lacks)
}

// addedFilters returns the filters that an exclusion needs for new names, as a query, or "".
func addedFilters(x *catalog.Exclusion, renamed ...renaming) string {
	var pairs [][2]string
	for _, f := range companyFilters(x) {
		for _, r := range renamed {
			if r.isNeededBy(f) {
				pairs = append(pairs, [2]string{filter.Key(f), r.to})
			}
		}
	}
	return display.EncodeQuery(pairs)
}
