package figures

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/adoption"
	"github.com/tallygate/tallygate/analytics/report/display"
)

// tally is what a chart counts in a span of time.
type tally struct {
	total int64
	byKey map[string]int64 // by the key of a line; nil: the chart isn't divided
}

// tally counts the chart's lines and their total in a span, which replaces the page's period.
func (s *handler) tally(ctx context.Context, st state, span report.Span) (t tally, err error) {
	st.period.From, st.period.To = span.From, span.To

	points, err := s.points(ctx, st)
	if err != nil {
		return tally{}, err
	}
	for _, p := range points {
		t.total += p.Count
	}

	var rows []report.Row
	switch {
	case st.split.By != "":
		rows, err = s.opts.Reports.Top(ctx, st.queryLines(), st.split.By, maxLines)
	case st.split.Senders && st.hasSenders():
		rows, err = s.opts.Reports.Top(ctx, st.query(), report.BySender, maxLines)
	default:
		return t, nil
	}

	t.byKey = map[string]int64{}
	for _, row := range rows {
		t.byKey[row.Key] = row.Count
	}
	return t, err
}

// lastWeek counts the lines of a chart of shares in the seven days that the list of releases uses too, so that both give the same
// shares. It counts nothing for a shorter period.
func (s *handler) lastWeek(ctx context.Context, st state) (tally, error) {
	if !st.split.Shares || st.period.days() < 7 {
		return tally{}, nil
	}

	days := adoption.LastWeek(st.query().Period(), st.now)
	if st.link != nil && days.From.Before(st.period.From) {
		return tally{}, nil // a shared page shows only its period
	}

	st.period.Zone, st.period.Step = time.UTC, report.Day
	t, err := s.tally(ctx, st, days)
	return t, report.UnlessExpired(err)
}

// setLastWeek sets the LastWeek of all lines, unless nothing was counted in that week.
func setLastWeek(lines []line, week tally) {
	if week.total == 0 {
		return
	}

	rest := week.total
	for i, l := range lines {
		n := week.byKey[l.Key]
		if l.Slot == greySlot { // the last line of a stack
			n = max(rest, 0)
		}
		lines[i].LastWeek = display.Percent(n, week.total)
		rest -= n
	}
}
