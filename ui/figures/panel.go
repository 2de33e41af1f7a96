package figures

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/explain"
	"github.com/tallygate/tallygate/analytics/report/ranking"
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
	case errors.Is(err, report.ErrBehind):
		f.Failed, f.Expired = true, page.Sentence("", report.ErrBehind.Error())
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
	shared := new(answers)
	ctx = context.WithValue(ctx, answersKey{}, shared)
	shared.ctx = ctx // an answer may need others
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

// cards are the totals at the top of a page. Each selects the measure or the sender of the page.
type cards struct {
	frame
	Cards []card
	Than  string // name of the period to compare with; empty: none
}

type card struct {
	measure
	Href    string // empty: it selects nothing
	Current bool
	Count   int64
	About   bool // Count is estimated
	Before  int64
	Began   bool // recording started in the previous period, so there is no comparison
	Lost    bool // the events of the previous period have expired
	Change  change
	Spark   string

	of       state  // what it counts
	bySender bool   // it counts a part of the first card
	sender   string // empty: unknown
}

// senderCards divide the main measure, so that they add up to it.
var senderCards = []struct{ sender, label, hint string }{
	{report.Person, "By people", "From browsers, homes, and clients that report that they don’t run in CI"},
	{report.Automation, "By automation", "From CI, clouds, mirrors and scanners"},
	{"", "Unknown sender", "Neither the client nor its network tells whether a person or a program asked"},
}

// newCards returns all cards that a page may have, without their counts. The first has the main measure.
func newCards(st state) (list []card) {
	main, all := defaultMeasure(st.pkg), st
	sender, oneSender := st.chosenSender()
	divided := !oneSender || st.secret == "" && st.measure == main
	if divided && oneSender {
		all.filters = slices.DeleteFunc(slices.Clone(st.filters), func(f report.Filter) bool { return f.Dimension == report.BySender })
	}
	add := func(c card) {
		if !c.bySender || st.secret == "" { // readers of a link can't filter
			its, itsOne := c.of.chosenSender()
			c.Href, c.Current = c.of.href(), c.of.measure == st.measure && its == sender && itsOne == oneSender
		}
		list = append(list, c)
	}

	add(card{measure: main, of: all.withMeasure(main)})
	for _, c := range senderCards {
		if divided {
			add(card{measure: measure{main.Key, c.label, c.hint}, of: all.withMeasure(main).from(c.sender), bySender: true, sender: c.sender})
		}
	}
	for _, m := range measures {
		if m != main {
			add(card{measure: m, of: all.withMeasure(m)})
		}
	}
	return list
}

func (s *handler) cards(ctx context.Context, st state) *cards {
	c := &cards{frame: frame{ID: "cards", URL: st.at("/panel/cards"), Refresh: st.period.current(st.now)}, Than: st.than()}
	list := newCards(st)
	var t totals
	var senders report.Changes
	err := parallel(ctx, into(&t, s.totals, list[0].of), func(ctx context.Context) (err error) {
		counted := list[0].of
		counted.share = ""
		senders, err = s.list(ctx, counted, report.BySender, shortList)
		_, err = expired(err)
		return err
	})
	for i, card := range list {
		card.Count, card.Before = figure(t.now, card.Key), figure(t.before, card.Key)
		if card.bySender {
			rows := slices.Concat(senders.Rows, senders.Moved, []report.Change{{Row: report.Row{Key: card.sender}}})
			row := rows[slices.IndexFunc(rows, func(r report.Change) bool { return r.Key == card.sender })]
			card.Count, card.Before = row.Count, row.Before
		}
		usual := i == 0 || card.Key == report.UniqueSources || err != nil && card.bySender
		if !usual && !card.Current && card.Count <= 0 && card.Before <= 0 {
			continue
		}
		card.About = t.now.Approximate && card.Key == report.UniqueSources
		card.Began, card.Lost = t.began && card.Before > 0, t.lost || card.Before < 0
		if c.Than != "" && !card.Began && !card.Lost && card.Count >= 0 {
			card.Change = changeOf(card.Count, card.Before)
		}
		if err == nil { // one after the other, so that a page doesn't use all database connections
			card.Spark, err = s.spark(ctx, card.of)
		}
		c.Cards = append(c.Cards, card)
	}
	s.settle(ctx, &c.frame, err)
	return c
}

// monthlySparkDays is the length of a period from which the sparkline of unique sources shows months. They are stored
// for each month, while weeks must be merged from their days.
const monthlySparkDays = 180

// spark returns the sparkline of a total. It shows weeks instead of days, unless recording has just begun.
func (s *handler) spark(ctx context.Context, st state) (string, error) {
	if st.measure.Key == report.UniqueSources && st.period.days() >= monthlySparkDays && !st.young {
		st.period.Step = report.Month
	}
	if p := &st.period; p.Step == report.Day && !st.young {
		p.Step = report.Week
		// Without daily totals, more weeks would take too long.
		summed := p.Zone == time.UTC && !slices.ContainsFunc(st.filters, func(f report.Filter) bool { return f.Dimension != report.BySender })
		if first := report.DaysAfter(p.Step.Start(p.To), -7*ranking.MinWeeks); summed && first.Before(p.From) {
			p.From, p.To = first, p.Step.Start(p.To)
		}
	}
	points, err := s.points(ctx, st)
	starts := st.period.buckets()
	var whole []int64 // others would look like a fall
	for i, n := range fill(starts, points) {
		if st.period.partial(starts[i], st.now) == "" {
			whole = append(whole, n)
		}
	}
	if _, err = expired(err); highest(whole) == 0 {
		return "", err
	}
	return sparkline(whole), nil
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

// recording is the finding that events were recorded before a time.
type recording struct{ before, found time.Time }

// correctionTime is how long a new exclusion may take to show in all reports.
const correctionTime = time.Hour

// beganAfter reports whether recording started in the query's period, regardless of its filters.
func (s *handler) beganAfter(ctx context.Context, q report.Query) (bool, error) {
	scope := struct {
		owner, pkg string
		bots       bool
	}{q.Owner, q.PackageID, q.Bots}
	stored, _ := s.recorded.Load(scope)
	known, ok := stored.(recording)
	stillTrue := ok && known.found.After(s.lastExcluded(q.Owner).Add(correctionTime))
	if stillTrue && !q.From.Before(known.before) {
		return false, nil
	}

	counted, err := explain.CountedBefore(ctx, s.opts.Reports, q)
	if counted {
		s.recorded.Store(scope, recording{before: q.From, found: s.Now()})
	}
	return !counted && err == nil, err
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

// Empty reports whether nothing was counted.
func (c *cards) Empty() bool {
	return c.ready() && !slices.ContainsFunc(c.Cards, func(c card) bool { return c.Count != 0 || c.Before != 0 })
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
