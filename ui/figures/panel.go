package figures

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/ui/page"
)

// frame is common to all panels. A panel can be requested alone, and may be late or fail without
// affecting the rest of the page.
type frame struct {
	ID      string // of the section
	URL     string // URL of the panel alone
	Refresh bool   // new events change the panel

	// If one of these is set, the panel shows a message instead.
	Late     bool // not ready yet: the browser loads it later
	Failed   bool // an error occurred, which is in the log
	Disabled bool // the node stores no analytics
	Away     bool // with Disabled: no analytics node responds

	Expired string // with Failed: message, if the events have expired or need too much memory
}

// ready reports whether the panel shows its data instead of a message.
func (f *frame) ready() bool { return !f.Late && !f.Failed && !f.Disabled }

// wait is the time limit of a panel that is requested alone.
const wait = 30 * time.Second

// settle sets the frame's state for an error.
func (s *handler) settle(ctx context.Context, f *frame, err error) {
	switch {
	case err == nil:
	case errors.Is(err, report.ErrDisabled):
		f.Disabled = true
	case errors.Is(err, report.ErrUnreachable):
		f.Disabled, f.Away = true, true
	case errors.Is(err, report.ErrExpired):
		f.Failed, f.Expired = true, page.Sentence("", err.Error())
	case errors.Is(err, report.ErrMemory):
		f.Failed, f.Expired = true, page.Sentence("", report.ErrMemory.Error())
	case ctx.Err() != nil:
		f.Late = true
	default:
		s.Logger.Error("cannot show a panel", "panel", f.ID, "err", err)
		f.Failed = true
	}
}

// expired reports whether err is [report.ErrExpired], and returns any other error. It is for
// data that a panel can omit.
func expired(err error) (bool, error) {
	if errors.Is(err, report.ErrExpired) {
		return true, nil
	}
	return false, err
}

// loadPanels loads the panels of a page at the same time, within the page's time budget.
func (s *handler) loadPanels(ctx context.Context, panels ...func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Budget)
	defer cancel()
	ctx = context.WithValue(ctx, answersKey{}, &answers{ctx: ctx})
	var group sync.WaitGroup
	for _, p := range panels {
		group.Go(func() { p(ctx) })
	}
	group.Wait()
}

// panel is a type that embeds frame.
type panel interface{ ownFrame() *frame }

func (f *frame) ownFrame() *frame { return f }

// alone returns the handler for a panel that is requested alone. Its template is _NAME.gohtml. If load
// returns nil, the panel is empty.
func alone[T any, P interface {
	*T
	panel
}](s *handler, name string, load func(context.Context, state) P) stateHandler {
	return func(w http.ResponseWriter, r *http.Request, st state) error {
		return s.servePanel(w, r, name, func(ctx context.Context) panel {
			p := load(ctx, st)
			if p == nil {
				p = new(T)
				p.ownFrame().ID = name
			}
			return p
		})
	}
}

// servePanel responds to the request for one panel.
func (s *handler) servePanel(w http.ResponseWriter, r *http.Request, name string, load func(context.Context) panel) error {
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	p := load(ctx)
	if err := r.Context().Err(); err != nil {
		return err
	}
	s.failLate(p.ownFrame())
	return s.Render(w, r, http.StatusOK, "_"+name+".gohtml", p)
}

// failLate marks a late panel as failed if it was requested alone. Otherwise the browser would
// request it again forever.
func (s *handler) failLate(f *frame) {
	if f.Late {
		s.Logger.Warn("a panel took too long", "panel", f.ID, "limit", wait)
		f.Late, f.Failed = false, true
	}
}

// waitParameter is a URL parameter with which a page waits for its panel without a time budget.
const waitParameter = "wait"

// loadPanel loads the only panel of a page. If it is late, the page is sent without it, and the
// browser loads it from the page's URL with the parameter waitParameter.
func (s *handler) loadPanel(r *http.Request, f *frame, load func(ctx context.Context) error) {
	q := r.URL.Query()
	limit := s.opts.Budget
	if q.Has(waitParameter) {
		limit = wait
	}
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	s.settle(ctx, f, load(ctx))
	if q.Has(waitParameter) {
		s.failLate(f)
	}
	q.Set(waitParameter, "1")
	f.URL = r.URL.Path + "?" + q.Encode()
}

// backlog is a notice about the days of the period whose totals aren't computed yet.
type backlog struct {
	frame
	Text string // empty: no notice
}

// usualBacklog is the number of days that late events leave without totals in normal operation.
const usualBacklog = 2

func (s *handler) backlog(ctx context.Context, st state) *backlog {
	p := &backlog{frame: frame{ID: "backlog", URL: st.at("/panel/backlog")}}
	b, err := s.opts.Reports.Backlog(ctx, st.query())
	p.Late = err != nil && ctx.Err() != nil // the other panels show errors
	if b.Days > usualBacklog {
		const layout = "2 Jan 2006"
		p.Text = "Totals for " + display.Number(int64(b.Days)) + " days from " + b.First.Format(layout) + " to " + b.Last.Format(layout) +
			" aren’t ready yet. All stored events are counted, but these days load more slowly."
	}
	return p
}

// cards are the totals at the top of a page. Each selects the measure of the page.
type cards struct {
	frame
	Cards []card
	Than  string // name of the period to compare with; empty: none
}

type card struct {
	measure
	Href    string
	Current bool
	Count   int64
	About   bool // Count is estimated
	Before  int64
	Began   bool // recording started in the previous period, so there is no comparison
	Lost    bool // the events of the previous period have expired
	Change  change
	Spark   string
}

func (s *handler) cards(ctx context.Context, st state) *cards {
	c := &cards{
		frame: frame{ID: "cards", URL: st.at("/panel/cards"), Refresh: st.period.current(st.now)},
		Than:  st.than(),
	}
	var t totals
	series := make([][]report.Point, len(measures))
	err := parallel(ctx, into(&t, s.totals, st), func(ctx context.Context) (err error) {
		// One after the other, so that a page doesn't use all database connections.
		for i, m := range measures {
			series[i], err = s.points(ctx, st.withMeasure(m))
			if _, err = expired(err); err != nil {
				return err
			}
		}
		return nil
	})
	s.settle(ctx, &c.frame, err)
	starts := st.period.buckets()
	for i, m := range measures {
		card := card{
			measure: m,
			Href:    st.withMeasure(m).href(),
			Current: m.Key == st.measure.Key,
		}
		if err == nil {
			card.Count, card.Before = figure(t.now, m.Key), figure(t.before, m.Key)
			card.About = t.now.Approximate && m.Key == report.UniqueSources
			card.Began, card.Lost = t.began && card.Before > 0, t.lost || card.Before < 0
			if c.Than != "" && !card.Began && !card.Lost && card.Count >= 0 {
				card.Change = changeOf(card.Count, card.Before)
			}
			var counts []int64
			if series[i] != nil {
				counts = fill(starts, series[i])
			}
			if st.now.Before(st.period.To) && len(counts) > 2 {
				counts = counts[:len(counts)-1] // an incomplete bucket would look like a drop
			}
			card.Spark = sparkline(counts)
		}
		if st.secret != "" && err == nil && card.Count == 0 && card.Before == 0 && !card.Current {
			continue // readers of a link didn't choose what is counted
		}
		c.Cards = append(c.Cards, card)
	}
	return c
}

// totals are the counts of a page's period, and of the one to compare with, if there is one.
type totals struct {
	now, before report.Totals
	began       bool // recording started in the previous period or later
	lost        bool // the events of the previous period have expired
}

func (s *handler) totals(ctx context.Context, st state) (t totals, err error) {
	err = parallel(ctx, func(ctx context.Context) (err error) {
		t.now, err = s.opts.Reports.Totals(ctx, st.query())
		return err
	}, func(ctx context.Context) (err error) {
		if q, ok := st.queryBefore(); ok {
			if t.before, err = s.opts.Reports.Totals(ctx, q); err == nil {
				t.began, err = s.beganAfter(ctx, q)
			}
		}
		t.lost, err = expired(err)
		return err
	})
	return t, err
}

// points returns the page's measure over time.
func (s *handler) points(ctx context.Context, st state) ([]report.Point, error) {
	return s.opts.Reports.Series(ctx, st.query(), st.period.Step)
}

// beganAfter reports whether recording started in the query's period, regardless of its filters.
func (s *handler) beganAfter(ctx context.Context, q report.Query) (bool, error) {
	scope := struct {
		owner, pkg string
		bots       bool
	}{q.Owner, q.PackageID, q.Bots}
	if t, ok := s.recorded.Load(scope); ok && !q.From.Before(t.(time.Time)) {
		return false, nil
	}
	q.From, q.To = time.Time{}, q.From
	q.Zone, q.Filters = time.UTC, nil // lets reports use rollups
	for _, q.Measure = range []report.Measure{report.Downloads, report.Views, report.Events} {
		points, err := s.opts.Reports.Series(ctx, q, report.Month)
		if err == nil && len(points) > 0 {
			s.recorded.Store(scope, q.To)
		}
		if err != nil || len(points) > 0 {
			return false, err
		}
	}
	return true, nil
}

// figure returns a measure from the totals.
func figure(t report.Totals, m report.Measure) int64 {
	switch m {
	case report.Views:
		return t.Views
	case report.Events:
		return t.Events
	case report.UniqueSources:
		return t.UniqueSources
	default:
		return t.Downloads
	}
}

// empty reports whether nothing was counted.
func (c *cards) empty() bool {
	return c.ready() && !slices.ContainsFunc(c.Cards, func(c card) bool { return c.Count != 0 || c.Before != 0 })
}

// series is the time series of the selected measure.
type series struct {
	frame
	Measure measure
	Step    string
	Than    string // name of the period to compare with; empty: none
	Lost    bool   // the events of the previous period have expired
	Chart   chart
	Files   fileLinks

	Splits []page.Link // divide the chart

	// If it is divided:
	By       dimension
	Whole    string      // URL of the undivided chart
	Units    []page.Link // counts or shares
	Versions []page.Link // how versions are combined; none: the lines aren't versions
	Others   []page.Link // add a line
	Hint     string
}

// Heading returns the heading of the chart.
func (p *series) Heading() string {
	heading := p.Measure.Label + " per " + p.Step
	if p.By.Key != "" {
		heading += " by " + strings.ToLower(p.By.One)
	}
	return heading
}

func (s *handler) series(ctx context.Context, st state) *series {
	p := &series{
		frame:   frame{ID: "series", URL: st.at("/panel/series"), Refresh: st.period.current(st.now)},
		Measure: st.measure,
		Step:    string(st.period.Step),
		Than:    st.than(),
		Files:   st.files("/download/series"),
	}
	p.addSplits(st)
	if st.split.By != "" {
		s.divided(ctx, st, p)
		return p
	}
	var now, before []report.Point
	var t totals
	var marks []release
	err := parallel(ctx, into(&t, s.totals, st), into(&marks, s.releases, st), into(&now, s.points, st), func(ctx context.Context) (err error) {
		if whole, _, ok := st.period.compared(st.compare); ok {
			before, err = s.points(ctx, st.withPeriod(whole))
		}
		p.Lost, err = expired(err)
		return err
	})
	s.settle(ctx, &p.frame, err)
	if err == nil {
		p.Chart = newChart(st, now, before)
		p.Chart.addReleases(marks)
		p.Chart.Data.Picture = s.picture(st, p.Heading())
		p.Chart.Data.Picture.addTotals(st, t.now, t.before)
		p.Chart.addNotes(s.notes(st))
		if p.Lost || p.Than == "" {
			p.Chart.removePrevious()
		}
	}
	return p
}

// parallel runs functions at the same time. It returns the first error after canceling the
// others.
func parallel(ctx context.Context, fs ...func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, f := range fs {
		group.Go(func() error { return f(ctx) })
	}
	return group.Wait()
}

// into returns a function for [parallel] that stores what read returns for a state.
func into[T any](result *T, read func(context.Context, state) (T, error), st state) func(context.Context) error {
	return func(ctx context.Context) (err error) {
		*result, err = read(ctx, st)
		return err
	}
}
