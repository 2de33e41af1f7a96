package figures

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/withdraw"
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

// release marks the first download of a version on the chart.
type release struct {
	Version string `json:"version"`
	Bucket  int    `json:"bucket"`
	X       string `json:"-"` // in percent of the width
	Left    bool   `json:"-"` // the label is left of the line, because there is no space on the right
}

// minDistance is the distance between two releases that leaves space for a label, as a share of the
// width.
const minDistance = 0.12

// releases returns the popular versions that appeared in the period, as many as fit, oldest first. It
// reads the same reports as the panels with versions. Expired events have no marks.
func (s *handler) releases(ctx context.Context, st state) ([]release, error) {
	if st.leading() != report.ByVersion {
		return nil, nil
	}
	st.compare = withPrevious
	st = st.additive()
	old := map[string]bool{"": true, report.Others: true}
	if st.period.Key != allTime {
		list, err := s.list(ctx, st, report.ByVersion, shortList)
		if gone, err := expired(err); gone || err != nil || !list.Compared {
			return nil, err
		}
		for _, c := range slices.Concat(list.Rows, list.Moved) {
			old[c.Key] = old[c.Key] || c.Before > 0
		}
	}
	strands, err := s.opts.Reports.Stack(ctx, st.query(), st.period.Step, report.ByVersion, maxLines)
	if gone, err := expired(err); gone || err != nil {
		return nil, err
	}
	return fitting(st, strands, old), nil
}

func fitting(st state, strands []report.ValueSeries, old map[string]bool) []release {
	var marks []release
	width := len(st.period.buckets())
	for _, strand := range strands {
		first := slices.IndexFunc(strand.Counts, func(n int64) bool { return n > 0 })
		if old[strand.Key] || first < 0 || first >= width || first == 0 && st.period.Key == allTime {
			continue
		}
		x := position(first, width)
		if !slices.ContainsFunc(marks, func(m release) bool { return math.Abs(position(m.Bucket, width)-x) < minDistance }) {
			marks = append(marks, release{Version: clip(strand.Key), Bucket: first, X: coordinate(100*x) + "%", Left: x > 1-minDistance})
		}
	}
	slices.SortFunc(marks, func(a, b release) int { return a.Bucket - b.Bucket })
	return marks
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
