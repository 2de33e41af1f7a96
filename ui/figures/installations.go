package figures

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// installations are the programs that check for updates or send events with their ID, by version.
type installations struct {
	frame
	Latest []recentInstallations // nil: none, or not ready
	Total  int64                 // in the period
	Chart  *chart                // nil: the period is too short
	Rows   []line                // versions, most installations first
	More   int64                 // versions that are not in Rows

	Events   bool   // they send events, instead of checking for updates
	Variable string // that has their ID; may be empty
	Queued   bool   // see [variable]
	Files    fileLinks
	Snippets []page.Command // to add the check to a program
}

// recentInstallations is the number of installations in the last days of the period.
type recentInstallations struct {
	Label string
	Count int64
}

// maxInstalled is the maximum number of versions in the table.
const maxInstalled = 12

// newInstallations returns the panel without its figures, or nil if the package has no installations to count.
func (s *handler) newInstallations(st state) *installations {
	if st.pkg == nil || st.secret != "" || !countsInstallations(st.pkg) {
		return nil
	}
	return &installations{
		frame:    frame{ID: "installations", URL: st.at("/panel/installations"), Refresh: st.period.current(st.now)},
		Events:   st.pkg.Type == catalog.Event,
		Variable: st.pkg.TelemetrySettings().InstallationID,
		Files:    st.files("/download/installations"),
		Snippets: s.Gateway.UpdateChecks(st.pkg),
	}
}

func countsInstallations(p *catalog.Package) bool {
	return p.HasUpdateChecks() || p.Type == catalog.Event && p.TelemetrySettings().InstallationID != ""
}

// installationsOnPage is [handler.installations], but leaves the panel to the browser if the page would wait for it in vain.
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

// installationsTable has the installations of each version in each bucket.
func (s *handler) installationsTable(r *http.Request, st state) (*table, error) {
	found, err := s.opts.Reports.Installations(r.Context(), st.query(), st.period.Step)
	if err != nil {
		return nil, err
	}

	when, at := st.bucketColumn()
	t := &table{name: st.fileName("installations"), columns: slices.Concat(when, columns("VARCHAR", "version"), columns("BIGINT", "installations"))}
	for i := range st.period.buckets() {
		for _, v := range found.Versions {
			if i < len(v.Counts) && v.Counts[i] > 0 {
				t.rows = append(t.rows, []string{at(i), v.Version, countCell(v.Counts[i])})
			}
		}
	}
	return t, nil
}
