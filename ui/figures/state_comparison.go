package figures

import (
	"context"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/explain"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// trends returns the reader that compares the periods of a page.
func (s *handler) trends(st state) trend.Reader {
	return trend.Reader{Reports: s.opts.Reports, Now: st.now, CountedBefore: s.countedBefore}
}

// comparison returns whether and how the page's period is compared with an earlier one. Every rise or fall that a page shows is
// based on this comparison.
func (s *handler) comparison(ctx context.Context, st state) (trend.Comparison, error) {
	return s.trends(st).Compare(ctx, st.query(), st.period.rule(st.compare))
}

// than returns the name of the period to compare with; empty: none.
func (st state) than() string {
	_, name, _ := st.period.compared(st.compare, st.now)
	return name.text
}

// thanInSentence is [state.than] with the article and the preposition that a sentence needs.
func (st state) thanInSentence() explain.PeriodName {
	_, name, _ := st.period.compared(st.compare, st.now)
	return explain.PeriodName{Preposition: name.preposition, Name: "the " + name.text}
}

// recording is a cached result of [handler.countedBefore]: a query at the time "found" showed that events were counted earlier
// than the time "before".
type recording struct{ before, found time.Time }

// correctionTime is how long a new exclusion may take to show in all reports.
const correctionTime = time.Hour

// countedBefore calls [trend.CountedBefore], and caches positive results.
func (s *handler) countedBefore(ctx context.Context, q report.Query) (bool, error) {
	if len(q.OfPackages().Filters) > 0 { // there are too many combinations to remember
		return trend.CountedBefore(ctx, s.opts.Reports, q)
	}

	scope := struct {
		owner, reach, pkg string
		bots              bool
	}{q.Owner, fmt.Sprint(q.Reach), q.PackageID, q.Bots}
	stored, _ := s.recorded.Load(scope)
	known, ok := stored.(recording)
	stillTrue := ok && known.found.After(s.lastExcluded(catalog.OrAll(q.Owner)).Add(correctionTime))
	if stillTrue && !q.From.Before(known.before) {
		return true, nil
	}

	counted, err := trend.CountedBefore(ctx, s.opts.Reports, q)
	if counted {
		s.recorded.Store(scope, recording{before: q.From, found: s.Now()})
	}
	return counted, err
}

// justBegan reports whether nothing that the page lists was counted before a time. The answer decides the page's period and
// layout, which the browser can't load later, so justBegan waits beyond the page's budget. late is true if it timed out anyway.
// The panels show other errors.
func (s *handler) justBegan(ctx context.Context, st state, from time.Time) (began, late bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*s.opts.Budget)
	defer cancel()

	q := st.query()
	q.From, q.Filters = from, nil
	queries := []report.Query{q}
	if st.pkg == nil && st.link == nil && st.owner == st.user.Name {
		for _, p := range s.sharedWith(st.user) {
			q.Owner, q.PackageID = p.Owner, p.ID
			queries = append(queries, q)
		}
	}

	for _, q := range queries {
		if counted, err := s.countedBefore(ctx, q); counted || err != nil {
			return false, err != nil && ctx.Err() != nil
		}
	}
	return true, false
}
