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

// FollowInExclusions is [FollowRenames] for exclusions.
//
// A filter gains a name if no network entry and none of the owner's events had it, and the filter lists every company whose networks
// get it. So the exclusion selects the same events as before, even if only some networks of a company are renamed.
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
	renamed := slices.DeleteFunc(renamings(changes), func(r renaming) bool { return hasEntry(before, r.to) })

	var updates []catalog.Op
	for _, x := range exclusions {
		added, err := newNames(ctx, lookups, x, renamed)
		if err != nil {
			return nil, err
		}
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

		if i := slices.IndexFunc(all, func(r renaming) bool { return sameCompany(r.to, to) }); i >= 0 {
			all[i].from = append(all[i].from, from)
		} else {
			all = append(all, renaming{from: []string{from}, to: to})
		}
	}
	return all
}

// isNeededBy reports whether a filter lists all former names, but not the new one.
func (r renaming) isNeededBy(f report.Filter) bool {
	lacks := func(name string) bool {
		return !slices.ContainsFunc(f.Values, func(listed string) bool { return sameCompany(listed, name) })
	}
	return lacks(r.to) && !slices.ContainsFunc(r.from, lacks)
}

// newNames returns the filters that an exclusion gains, as a query, or "".
func newNames(ctx context.Context, lookups report.Lookups, x *catalog.Exclusion, renamed []renaming) (string, error) {
	var pairs [][2]string
	for _, f := range companyFilters(x) {
		for _, r := range renamed {
			if !r.isNeededBy(f) {
				continue
			}

			// Unlike reports, this lookup also finds a company whose events are all excluded.
			named := report.Selection{Owner: x.Owner, Filters: []report.Filter{{Dimension: report.ByCompany, Values: []string{r.to}}}}
			packages, err := lookups.Packages(ctx, named)
			if err != nil && !errors.Is(err, report.ErrDisabled) {
				return "", err
			}
			if len(packages) == 0 {
				pairs = append(pairs, [2]string{filter.Key(f), r.to})
			}
		}
	}
	return display.EncodeQuery(pairs), nil
}
