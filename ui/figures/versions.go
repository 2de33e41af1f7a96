package figures

import (
	"cmp"
	"context"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
	"github.com/tallygate/tallygate/ui/page"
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
	Versions *top   // instead of the rest, if the package's host lists no releases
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
	if len(all) == 0 && ctx.Err() == nil {
		p.Versions = s.top(ctx, st, labeled(report.ByVersion), shortList)
		return p
	}
	downloads, err := s.opts.Reports.Top(ctx, st.withMeasure(measures[0]).query(), report.ByVersion, maxFileRows/10)
	if s.settle(ctx, &p.frame, cmp.Or(err, ctx.Err())); !p.ready() {
		return p
	}
	p.Count, p.All = int64(len(all)), display.ReleasesPath(st.pkg)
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

// installations are the programs that check for updates, by version.
type installations struct {
	frame
	Latest []recentInstallations // nil: none, or not ready
	Total  int64                 // in the period
	Chart  *chart                // nil: the period is too short
	Rows   []line                // versions, most installations first
	More   int64                 // versions that are not in Rows

	Snippets []page.Command // to add the check to a program
}

// recentInstallations is the number of installations in the last days of the period.
type recentInstallations struct {
	Label string
	Count int64
}

// maxInstalled is the maximum number of versions in the table.
const maxInstalled = 12

// installations returns nil if the package has no route for update checks.
func (s *handler) installations(ctx context.Context, st state) *installations {
	if st.pkg == nil || st.secret != "" || !slices.ContainsFunc(st.pkg.Routes, func(r catalog.Route) bool { return r.Kind == catalog.CheckRoute }) {
		return nil
	}
	p := &installations{
		frame:    frame{ID: "installations", URL: st.at("/panel/installations"), Refresh: st.period.current(st.now)},
		Snippets: s.Gateway.UpdateChecks(st.pkg),
	}
	recent := []recentInstallations{{Label: "Last 24 hours"}, {Label: "Last 7 days"}, {Label: "Last 30 days"}}
	var found report.Installations
	jobs := []func(context.Context) error{func(ctx context.Context) (err error) {
		found, err = s.opts.Reports.Installations(ctx, st.query(), st.period.Step)
		return err
	}}
	for i, days := range []int{1, 7, 30} {
		jobs = append(jobs, func(ctx context.Context) error {
			q := st.query()
			q.To = st.now
			q.From = q.To.AddDate(0, 0, -days)
			found, err := s.opts.Reports.Installations(ctx, q, "")
			recent[i].Count = found.Count
			return err
		})
	}
	err := parallel(ctx, jobs...)
	if s.settle(ctx, &p.frame, err); err != nil {
		return p
	}
	p.Latest, p.Total = recent, found.Count
	for i, v := range found.Versions[:min(len(found.Versions), maxInstalled)] {
		row := line{Label: cmp.Or(v.Version, "Unknown"), Count: v.Count, Share: display.Percent(v.Count, found.Count), Counts: v.Counts}
		if i < maxLines {
			row.Slot = i + 1
		}
		p.Rows = append(p.Rows, row)
	}
	p.More = int64(len(found.Versions) - len(p.Rows))
	if st.period.Step != report.Hour && len(p.Rows) > 0 {
		p.Chart = newCountLines(st, p.Rows[:min(len(p.Rows), maxLines)], "Active installations per "+string(st.period.Step)+" by version, "+st.period.String()+".")
	}
	return p
}
