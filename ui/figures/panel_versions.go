package figures

import (
	"cmp"
	"context"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

// Release is a release that the host of a package lists.
type Release struct {
	withdraw.Release
	Latest, Withdrawn, Vulnerable bool
}

// listed returns the releases of a package, which may be nil, the highest first. Images have none here:
// their tags have no dates, and each visit would be a request to the registry.
func (s *handler) listed(ctx context.Context, p *catalog.Package) []Release {
	if p == nil || !display.HasReleases(p) || p.Type == catalog.Docker {
		return nil
	}
	return s.opts.Releases(ctx, p)
}

// recent lists the highest releases of a package with their downloads.
type recent struct {
	frame
	Rows     []recentRelease
	Total    int64  // downloads of all versions
	Count    int64  // of all releases
	All      string // URL of their list
	Versions *top   // instead of the rest, if the package's host lists no releases, or a filter selects versions
}

type recentRelease struct {
	Release
	Size, Downloads int64
}

// maxRecent is the number of releases on the page of a package.
const maxRecent = 4

func (s *handler) recent(ctx context.Context, st state) *recent {
	p := &recent{frame: frame{ID: "releases", URL: st.at("/panel/releases"), Refresh: st.period.current(st.now)}}
	all := s.listed(ctx, st.pkg)
	selectsVersions := slices.ContainsFunc(versions, st.filtersBy) // the highest releases may not be among them
	if selectsVersions || len(all) == 0 && ctx.Err() == nil {
		p.Versions = s.top(ctx, st, labeled(report.ByVersion), shortList)
		return p
	}
	downloads, err := s.opts.Reports.Top(ctx, st.withMeasure(measures[0]).query(), report.ByVersion, maxFileRows/10)
	if s.settle(ctx, &p.frame, cmp.Or(err, ctx.Err())); !p.ready() {
		return p
	}
	p.Count, p.All = int64(len(all)), display.URL("/releases", append([][2]string{{"package", st.pkg.ID}}, st.periodPairs()...))
	for _, r := range all[:min(len(all), maxRecent)] {
		row := recentRelease{Release: r}
		for _, f := range r.Files {
			row.Size += f.Size
		}
		p.Rows = append(p.Rows, row)
	}
	for _, d := range downloads {
		p.Total += d.Count
		if i := slices.IndexFunc(p.Rows, func(r recentRelease) bool { return withdraw.Covers(st.pkg, r.Version, d.Key) }); i >= 0 {
			p.Rows[i].Downloads += d.Count
		}
	}
	return p
}
