package figures

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"sort"
	"time"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// elsewhere compares the gateway's downloads of a package with the public counts of services where it is
// available. They are never added up, because a download can count at several services.
type elsewhere struct {
	frame
	Chart      *chart // nil: no days to show
	Rows       []publicRow
	Totals     [][]publicTotals // for each service that counts versions or files
	Unfiltered string           // URL of the page without the filters that hide public counts; empty: it has none
	Waiting    bool             // a counter is about to be read for the first time
	Edit       string           // URL of the page that changes the counters; empty: the user may not
}

// publicRow is the gateway, or a service.
type publicRow struct {
	line                          // its slot is zero if it isn't on the chart
	Counter *publiccounts.Counter // nil: the gateway
	Figure  publicFigure          // of the counter
	Read    string                // date of the last reading; empty: never
	Waits   string                // when the service will accept requests again; empty: it accepts them already
}

func (s *handler) elsewhere(ctx context.Context, st state) *elsewhere {
	if s.opts.Counters == nil || st.pkg == nil || st.link != nil {
		return nil
	}
	p := &elsewhere{frame: frame{ID: "elsewhere", URL: st.at("/panel/elsewhere"), Refresh: st.period.current(st.now)}}
	if _, err := s.EditablePackage(st.user, st.pkg.ID); err == nil && !s.opts.CountersOff {
		p.Edit = display.URL("/public-counts", [][2]string{{"in", st.pkg.ID}, {"next", st.href()}})
	}
	list := s.opts.Counters.Shown(st.pkg)
	if len(list) == 0 {
		if p.Edit == "" {
			return nil
		}
		return p
	}

	q := st.withMeasure(measures[0]).query()
	if !publiccounts.Follows(q) {
		p.Unfiltered = st.withFilters(nil).href()
		return p
	}
	figures := map[publiccounts.Source]publiccounts.Figure{}
	for _, f := range s.opts.Counters.Report(s.Catalog(), q, report.Span{}) {
		figures[f.Source] = f
	}

	starts := st.period.buckets()
	own := publicRow{line: line{Slot: 1, Label: "This gateway"}}
	points, err := s.points(ctx, st.withMeasure(measures[0]).withFilters(nil))
	if s.settle(ctx, &p.frame, err); err == nil {
		own.Counts = fill(starts, points)
		own.Count = sum(own.Counts)
		p.Rows = append(p.Rows, own)
	} else if !p.Late {
		p.frame = frame{ID: p.ID, URL: p.URL} // the other counts don't need the gateway's
	}
	for i, c := range list {
		row := publicRow{line: line{Label: c.Name}, Counter: &c}
		if i+2 <= maxLines {
			row.Slot = i + 2
		}
		row.Figure = st.publicFigure(figures[c.Source])
		row.Count = row.Figure.Downloads
		row.Counts = byBucket(c, starts, st.period.span())
		if !c.Read.IsZero() {
			row.Read = c.Read.In(st.period.Zone).Format("2 January 2006, 15:04")
		}
		if !c.Waits.IsZero() {
			row.Waits = c.Waits.In(st.period.Zone).Format("15:04")
		}

		awaitsFirstReading := row.Read == "" && row.Waits == "" && c.Problem == ""
		if awaitsFirstReading && !s.opts.CountersOff {
			p.Waiting = true
		}
		p.Rows = append(p.Rows, row)
		if tables := totalsOf(c, publicVersions); tables != nil {
			p.Totals = append(p.Totals, tables)
		}
	}
	p.draw(st)
	return p
}

// byBucket returns the counts of a counter by bucket, or -1 where they are unknown.
func byBucket(c publiccounts.Counter, starts []time.Time, period report.Span) []int64 {
	counts := slices.Repeat([]int64{report.Unknown}, len(starts))
	for d := range c.DaysIn(period) {
		bucket := max(sort.Search(len(starts), func(j int) bool { return starts[j].After(d.Noon()) })-1, 0)
		counts[bucket] = max(counts[bucket], 0) + d.Downloads
	}
	return counts
}

// draw draws the rows, unless the period is shown by hour.
func (p *elsewhere) draw(st state) {
	var lines []line
	label := "Downloads per " + string(st.period.Step) + ", " + st.period.String() + ":"
	for i := range p.Rows {
		l := &p.Rows[i].line
		if l.Slot > 0 {
			label += " " + l.Label + " " + display.Number(l.Count) + "."
		}
		lines = append(lines, *l)
	}
	if st.period.Step != report.Hour && slices.ContainsFunc(p.Rows, func(r publicRow) bool { return r.Figure.IsKnown() }) {
		p.Chart = newCountLines(st, lines, label)
	}
}

// countersPage lists the counters of a package's public counts, to add and remove them.
type countersPage struct {
	page.Layout
	Package  *catalog.Package
	Counters []publiccounts.Counter
	Typed    string // in the field for a new one
	Next     string // URL to return to
	No       *page.Refused
}

func (s *handler) mountCounters(mux *http.ServeMux) {
	mux.Handle("GET /public-counts", s.Show(s.counters))
	mux.Handle("POST /public-counts", s.Form(func(_ http.ResponseWriter, r *http.Request, _ *catalog.User) (string, error) {
		return s.changeCounters(r, http.MethodPost, "", map[string]string{"source": r.PostFormValue("source")})
	}, s.counters))
	mux.Handle("POST /public-counts/remove", s.Form(func(_ http.ResponseWriter, r *http.Request, _ *catalog.User) (string, error) {
		return s.changeCounters(r, http.MethodDelete, "/"+url.PathEscape(r.PostFormValue("source")), nil)
	}, s.counters))
}

func (s *handler) counters(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	p, err := s.EditablePackage(user, r.FormValue("in"))
	if err != nil {
		return err
	}
	if s.opts.Counters == nil {
		return page.ErrNotFound
	}
	return s.Render(w, r, page.StatusOf(no), "sources.gohtml", countersPage{
		Layout: s.PackageLayout(r, user, "Public counts", p, page.PartStatistics), Package: p, Counters: s.opts.Counters(p),
		Typed: r.PostFormValue("source"), Next: page.LocalPath(r.FormValue("next")), No: no,
	})
}

func (s *handler) changeCounters(r *http.Request, method, counter string, in any) (string, error) {
	p := s.Catalog().Package(r.PostFormValue("in"))
	if p == nil {
		return "", page.ErrNotFound
	}
	err := s.Ask(r, method, "/v2/packages/"+url.PathEscape(p.Owner)+"/"+url.PathEscape(p.ID)+"/public-counts"+counter, in, nil)
	return page.LocalPath(r.PostFormValue("next")), page.RefusedAt(err, "source", "")
}
