package figures

import (
	"context"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/explain"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// cards are the figures at the top of a page, at most one per measure. Clicking a card selects its measure.
type cards struct {
	frame
	Cards   []card
	Line    page.Link    // see [handler.meantLine]
	Senders []senderPart // divide the selected measure, or the first card if sources are selected; none: no sender is known, or a filter selects one

	OfCompany bool // a filter selects a company, whose page doesn't show that as a filter
}

type card struct {
	measure
	Href    string
	Current bool

	Whose string // set if the page also shows public counts

	Figure string // empty: its events have expired
	Exact  string // the figure in full, with what it counts
	Share  string // of the figure without filters, such as "12% of 2.4k"; may be empty
	Change trend.Change
	PerDay bool   // the periods differ in length, so counts per day are compared
	Than   string // "from 1.2k", or why there is no change; may be empty
	Before string // the earlier figure in full; may be empty

	counted bool // in either period
}

// senderPart is the part of one sender in the bar below the cards.
type senderPart struct {
	Slot        int
	Label, Hint string
	Href        string // empty: the reader can't filter
	Count       int64
	Percent     string
	Change      trend.Change
	X, Width    string // in percent of the bar
}

var senderHints = []struct{ sender, hint string }{
	{report.Person, "From browsers, home networks, and clients that report they aren’t running in CI"},
	{report.Automation, "From CI, clouds, mirrors and scanners"},
	{"", "Neither the client nor its network shows whether it was a person or a program"},
}

// cardFigures has what the cards of a page are made of.
type cardFigures struct {
	comparison  trend.Comparison
	now, before report.Totals
	unfiltered  report.Totals  // zero without filters, and in shared links, whose readers may see no more
	lost        bool           // the events of the earlier period have expired
	sources     *trend.Average // nil: the events have expired
	sourcesKey  report.Measure // which sources these are
	senders     topList
}

func (s *handler) cards(ctx context.Context, st state) *cards {
	p := &cards{ID: "cards", URL: st.at("/panel/cards"), Refresh: st.period.current(st.now)}
	p.OfCompany = slices.ContainsFunc(st.filters, func(f report.Filter) bool { return f.Dimension == report.ByCompany && !f.Exclude })
	main := defaultMeasure(st.pkg)

	f, err := s.cardFigures(ctx, st)
	s.settle(ctx, &p.frame, err)

	others := slices.DeleteFunc(slices.Clone(measures), func(m measure) bool { return m == main })
	for _, m := range append([]measure{main}, others...) {
		c := f.card(m, st.thanInSentence())
		c.Href, c.Current = st.withMeasure(m).href(), m == st.measure
		if m.Key == report.Downloads && st.showsPublicCounts() && s.opts.Counters.Any(s.Catalog(), st.query()) {
			c.Whose = throughGateway
		}

		isUsual := m == main || m.Key == f.sourcesKey
		if isUsual || c.Current || c.counted {
			p.Cards = append(p.Cards, c)
		}
	}

	if err == nil && f.now.Of(st.additive().measure.Key) == 0 {
		p.Line = s.meantLine(ctx, st)
	}
	p.Senders = f.senderParts(st.additive(), s.namer(st))
	return p
}

// meantLine suggests the release line that the user probably meant. For example, if the page filters by version 1.5 and there are
// counts for versions such as 1.5.2, it returns a link that filters by 1.5.*. Otherwise, it returns the zero Link.
func (s *handler) meantLine(ctx context.Context, st state) page.Link {
	by := st.byRelease()
	i := slices.IndexFunc(st.filters, func(f report.Filter) bool { return f.Dimension == by && !f.Exclude && len(f.Values) == 1 })
	if i < 0 || st.link != nil {
		return page.Link{}
	}

	typed := st.filters[i].Values[0]
	line := catalog.BareVersion(typed) + "."
	rows, _ := s.opts.Reports.Top(ctx, st.additive().withFilters(without(st.filters, i, typed)).query(), by, longList) // it is only a hint
	if !slices.ContainsFunc(rows, func(r report.Row) bool { return strings.HasPrefix(catalog.BareVersion(r.Key)+".", line) }) {
		return page.Link{}
	}
	return page.Link{Name: typed, Label: line + "*", Href: st.withFilters(with(st.filters, by, line+"*")).href()}
}

func (s *handler) cardFigures(ctx context.Context, st state) (f cardFigures, err error) {
	f.sourcesKey = st.measure.Key.Sources()
	if f.comparison, err = s.comparison(ctx, st); err != nil {
		return f, err
	}

	now := func(ctx context.Context) (err error) {
		f.now, err = s.opts.Reports.Totals(ctx, st.query())
		return err
	}
	before := func(ctx context.Context) (err error) {
		if f.comparison.OK() {
			f.before, err = s.opts.Reports.Totals(ctx, f.comparison.Before(st.query()))
		}
		f.lost, err = expired(err)
		return err
	}
	sources := func(ctx context.Context) error {
		st, err := s.withSources(ctx, st)
		if err != nil {
			return err
		}
		f.sourcesKey = st.measure.Key

		average, err := s.trends(st).Sources(ctx, st.query(), f.comparison)
		if err == nil {
			f.sources = &average
		}
		return report.UnlessExpired(err)
	}
	senders := func(ctx context.Context) (err error) {
		if _, chosen := st.chosen(report.BySender); !chosen {
			counts := st.additive()
			counts.share = ""
			f.senders, err = s.list(ctx, counts, report.BySender, shortList)
		}
		return report.UnlessExpired(err)
	}

	unfiltered := func(ctx context.Context) (err error) {
		if len(st.filters) > 0 && st.link == nil {
			f.unfiltered, err = s.opts.Reports.Totals(ctx, st.withFilters(nil).query())
		}
		return report.UnlessExpired(err)
	}

	if err := parallel(ctx, now, before, sources); err != nil {
		return f, err
	}
	err = parallel(ctx, senders, unfiltered) // afterwards, so that a page doesn't use all database connections
	return f, err
}

// card returns the card of a measure. The parameter "than" is the name of the earlier period.
func (f *cardFigures) card(m measure, than explain.PeriodName) card {
	c := card{measure: m}
	earlier := "" // the short form of the earlier figure; empty: unknown

	switch {
	case !m.Key.CountsSources():
		now, before := f.now.Of(m.Key), f.before.Of(m.Key)
		c.Figure, c.Exact, c.counted = display.Compact(now), display.Number(now), now+before > 0
		if all := f.unfiltered.Of(m.Key); all > 0 {
			c.Share = display.Percent(now, all) + " of " + display.Compact(all)
		}
		if f.comparison.OK() && !f.lost {
			c.Change = f.comparison.Change(now, before)
			c.PerDay = f.comparison.PerDay() && c.Change.Moved()
			earlier, c.Before = display.Compact(before), display.Number(before)+" "+than.During()
		}
	case f.sources != nil:
		c.Figure, c.Change = display.Mean(f.sources.PerDay), f.sources.Change()
		c.Exact = "Mean of " + display.Dates(f.sources.Days.From, f.sources.Days.To) + ", in UTC days"
		if f.sources.Previous != nil {
			earlier = display.Mean(*f.sources.Previous)
			c.Before = earlier + " " + than.During()
		}
	}

	switch {
	case f.comparison.Verdict == trend.NotAsked:
	case f.comparison.Verdict == trend.Incomplete:
		c.Than, c.Before = "No comparison yet", "Counting began too recently to compare with "+than.Name
	case earlier == "":
		c.Than = "No comparison"
	case c.Change.Kind != trend.None && c.Change.Kind != trend.Started:
		c.compareWith(earlier)
	}
	return c
}

// compareWith names the earlier figure after a rise or a fall, unless rounding hides the difference or the figure itself.
func (c *card) compareWith(earlier string) {
	isTiny := strings.HasPrefix(earlier, "<")
	if c.Change.Moved() && earlier != c.Figure && !isTiny {
		c.Than = "from " + earlier
	}
}

// senderParts returns the parts of the bar.
func (f *cardFigures) senderParts(st state, names namer) (parts []senderPart) {
	var all, known int64
	rows := map[string]report.Change{}
	for _, row := range f.senders.Rows {
		rows[row.Key], all = row, all+row.Count
		if row.Key != "" {
			known += row.Count
		}
	}
	if known == 0 {
		return nil
	}

	var left int64
	for _, s := range senderHints {
		row, ok := rows[s.sender]
		if !ok {
			continue
		}

		part := senderPart{
			Slot: senderSlots[s.sender], Label: names.label(report.BySender, s.sender), Hint: s.hint,
			Count: row.Count, Percent: display.Percent(row.Count, all), Change: f.senders.change(row),
			X: barWidth(float64(left) / float64(all)), Width: barWidth(float64(row.Count) / float64(all)),
		}
		if st.link == nil {
			part.Href = st.withoutSenders().from(s.sender).href()
		}
		parts, left = append(parts, part), left+row.Count
	}
	return parts
}

// Empty reports whether nothing was counted.
func (c *cards) Empty() bool {
	return c.ready() && !slices.ContainsFunc(c.Cards, func(c card) bool { return c.counted })
}
