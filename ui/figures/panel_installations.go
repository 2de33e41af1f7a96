package figures

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// installations are the programs that check for updates or send events with their ID, by version.
type installations struct {
	frame
	Any     bool // installations exist in this period or the earlier one
	Average card
	End     periodEnd
	Total   int64 // at the end of the period

	Heading string // of the chart
	Chart   *chart // nil: the period is too short
	Rows    []line // versions at the end of the period, most installations first; none: there are several packages
	Keyed   bool   // the chart has lines for the first of Rows
	More    int64  // versions that are not in Rows

	Plain    bool           // without advice, which is only on the package's own page
	Events   bool           // the installations send events instead of checking for updates
	Variable string         // the variable with the installation ID; may be empty
	Queued   bool           // see [variable]
	Snippets []page.Command // to add the check to a program
}

// periodEnd names the days over which the versions and values of installations are counted.
type periodEnd struct {
	Dates string // empty: unknown
	When  string // "on 1 Jan" or "during 1–22 Jan"; empty: unknown
	Early string // a warning, if a month has just begun; may be empty
}

// fewDays is the number of days below which installations that report once a week may be missing.
const fewDays = 7

func newPeriodEnd(end report.PeriodEnd, p period) periodEnd {
	if end.Days == 0 {
		return periodEnd{}
	}

	e := periodEnd{Dates: display.Dates(end.From, end.To)}
	e.When = "during " + e.Dates
	if end.Days == 1 {
		e.When = "on " + e.Dates
	}

	if end.Days < fewDays && end.Days < p.days() {
		e.Early = "These counts cover only " + display.Plural(int64(end.Days), "day", "days") +
			", because they start again each month. Those that report less often are missing."
	}
	return e
}

// The maximum numbers of versions in the chart and in the table.
const (
	versionLines = 4
	maxInstalled = 12
)

// withInstallations returns the packages whose installations the page shows.
func (s *handler) withInstallations(st state) []*catalog.Package {
	if st.company != "" || st.hasSeveralOwners() || st.link != nil && !st.link.Installations {
		return nil
	}

	isFilteredOut := func(p *catalog.Package) bool {
		return slices.ContainsFunc(st.filters, func(f report.Filter) bool {
			return f.Dimension == report.ByPackage && slices.Contains(f.Values, p.ID) == f.Exclude
		})
	}
	return slices.DeleteFunc(st.query().WithInstallations(s.Catalog()), isFilteredOut)
}

// newInstallations returns the panel without its figures, or nil if the page has no installations to count.
func (s *handler) newInstallations(st state) *installations {
	if len(s.withInstallations(st)) == 0 {
		return nil
	}

	p := &installations{ID: "installations", URL: st.at("/panel/installations"), Refresh: st.period.current(st.now)}
	if p.Plain = st.link != nil || st.pkg == nil; !p.Plain {
		p.Events, p.Variable = st.pkg.Type == catalog.Event, st.pkg.TelemetrySettings().InstallationID
		p.Snippets = s.Gateway.UpdateChecks(st.pkg)
	}
	return p
}

// installationsOnPage is [handler.installations], but lets the browser load the panel later if the period has too many events to
// read in time.
func (s *handler) installationsOnPage(ctx context.Context, st state) *installations {
	p := s.newInstallations(st)
	if p == nil {
		return nil
	}

	if s.eventsInPeriod(ctx, st) > maxEventsOnPage {
		p.Late, p.Queued, p.Refresh = true, true, false
		return p
	}
	return s.installations(ctx, st)
}

func (s *handler) installations(ctx context.Context, st state) *installations {
	p := s.newInstallations(st)
	if p == nil {
		return nil
	}

	c, err := s.comparison(ctx, st)
	if s.settle(ctx, &p.frame, err); err != nil {
		return p
	}
	average, found, err := s.installedByBucket(ctx, st, c)
	if s.settle(ctx, &p.frame, err); err != nil {
		return p
	}

	p.Any, p.End, p.Total = len(found.Versions) > 0, newPeriodEnd(found.End, st.period), found.AtEnd()
	p.Average = card{Figure: display.Mean(average.PerDay), Change: average.Change()}
	if average.Previous != nil && *average.Previous > 0 {
		p.Any = true
		p.Average.compareWith(display.Mean(*average.Previous))
	}

	// The versions of different packages have nothing to do with each other.
	lines := []line{{Slot: totalSlot, Label: "Total", Counts: countsOf(found.Points)}}
	if len(s.withInstallations(st)) == 1 {
		p.addVersions(found.Versions)
	}

	// Keep the total next to the versions. Without it, users upgrading from a version would look like a loss of installations.
	if !p.Plain && len(p.Rows) > 1 {
		lines[0].Slot = sumSlot
		lines = append(lines, p.Rows...)
		p.Keyed = true
	}

	if st.period.Step != report.Hour && p.Any {
		p.Heading = installationsHeading(st.period.Step)
		for i := range lines {
			lines[i].IsLevel = true
		}
		p.Chart = newCountLines(st, lines, p.Heading+", "+st.period.String()+".")
	}
	return p
}

// addVersions lists the versions installed at the end of the period. It also lists versions that have a line in the chart but no
// installations left.
func (p *installations) addVersions(versions []report.InstalledVersion) {
	for i, v := range versions {
		row := line{Label: cmp.Or(v.Version, display.Unknown), Count: v.Count, Share: display.Percent(v.Count, p.Total), Counts: v.Counts}
		switch {
		case i < versionLines:
			row.Slot = i + 1
		case v.Count == 0:
			continue
		case i >= maxInstalled:
			p.More++
			continue
		}
		p.Rows = append(p.Rows, row)
	}
}

func installationsHeading(step report.Bucket) string {
	return map[report.Bucket]string{
		report.Day:   "Installations per day (UTC)",
		report.Week:  "Installations per day (UTC), averaged by week",
		report.Month: "Unique installations per month (UTC)",
	}[step]
}

func countsOf(points []report.Point) (counts []int64) {
	for _, p := range points {
		counts = append(counts, p.Count)
	}
	return counts
}

// installedByBucket returns the installations on an average day, and the installations in each of the page's buckets. Calendar
// months get their unique installations, and days and weeks the daily average. For hourly buckets, it returns the daily counts
// unchanged.
func (s *handler) installedByBucket(ctx context.Context, st state, c trend.Comparison) (trend.Average, report.Installations, error) {
	trends, p := s.trends(st), st.period
	average, found, err := trends.Installations(ctx, st.query(), c)
	if err != nil {
		return average, found, err
	}

	byBucket := func(points []report.Point) []int64 { return p.means(points, average.Days, st.now) }
	switch p.Step {
	case report.Hour:
		return average, found, nil
	case report.Month:
		byBucket = p.byUTCDate
		if found, err = s.opts.Reports.Installations(ctx, trends.InUTC(st.query()), report.Month); err != nil {
			return average, found, err
		}
	default:
	}

	for i, v := range found.Versions {
		points := slices.Clone(found.Points)
		for j := range points {
			points[j].Count = v.Counts[j]
		}
		found.Versions[i].Counts = byBucket(points)
	}

	totals, starts := byBucket(found.Points), p.buckets()
	found.Points = nil
	for i, n := range totals {
		found.Points = append(found.Points, report.Point{Time: starts[i], Count: n})
	}
	return average, found, nil
}

// installationsTable returns the unique installations of each version in each bucket. For weeks, it adds the
// averages that the chart shows.
func (s *handler) installationsTable(r *http.Request, st state) (*table, error) {
	q, step := st.query(), st.period.Step
	if step != report.Hour {
		q = s.trends(st).InUTC(q)
	}
	found, err := s.opts.Reports.Installations(r.Context(), q, step)
	if err != nil {
		return nil, err
	}

	when, at := st.bucketColumn()
	t := &table{name: st.fileName("installations"), columns: slices.Concat(when, columns("VARCHAR", "version"), columns("BIGINT", "installations"))}

	means := map[string][]int64{}
	if step == report.Week {
		_, charted, err := s.installedByBucket(r.Context(), st, trend.Comparison{})
		if err != nil {
			return nil, err
		}
		for _, v := range charted.Versions {
			means[v.Version] = v.Counts
		}
		t.columns = append(t.columns, columns("BIGINT", "installations_per_day")...)
	}

	for i := range min(len(st.period.buckets()), len(found.Points)) {
		for _, v := range found.Versions {
			if v.Counts[i] == 0 {
				continue
			}

			row := []string{at(i), v.Version, countCell(v.Counts[i])}
			if mean := means[v.Version]; i < len(mean) {
				row = append(row, countCell(mean[i]))
			} else if step == report.Week {
				row = append(row, "")
			}
			t.rows = append(t.rows, row)
		}
	}
	return t, nil
}
