package releases

import (
	"context"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/ui/figures"
)

// marked is the number of highest releases whose advisories are looked up for the page of a package.
const marked = 10

// Listed returns the releases that the host of a package lists, the highest first, for the pages with statistics.
func (s *Pages) Listed(ctx context.Context, p *catalog.Package) (list []figures.Release) {
	all, _ := s.Finder.Releases(ctx, p) // the Releases page shows the error
	latest := s.latest(p, all)
	for i, r := range all {
		list = append(list, figures.Release{
			Release: r, Latest: slices.Contains(latest, r.Version), Withdrawn: versioning.Withdrawal(p, r.Version) != nil,
			Vulnerable: i < marked && len(s.Finder.Lists.Security(p, r.Version).Advisories) > 0,
		})
	}
	return list
}
