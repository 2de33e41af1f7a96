package figures

import (
	"context"

	"github.com/tallygate/tallygate/analytics/report"
)

// today has the count since midnight. Periods end with the last whole day, so they don't show a download at once.
type today struct {
	frame
	Measure measure
	Count   int64
	Href    string // of today's statistics; empty: the period includes today, or is about an earlier time
}

func (s *handler) today(ctx context.Context, st state) *today {
	p := &today{ID: "today", URL: st.at("/panel/today"), Measure: st.additive().measure}
	if st.period.current(st.now) || !st.reachesNow() {
		return p
	}

	st = st.withPeriod(presetPeriod(todayPeriod, st.now, st.ownZone()))
	q := st.additive().query()
	q.To = report.DaysAfter(q.From, 1)
	points, err := s.opts.Reports.Series(ctx, q, report.Day)
	s.settle(ctx, &p.frame, err)

	for _, point := range points {
		p.Count += point.Count
	}
	p.Href = st.href()
	return p
}
