package peers

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

func TestExpiredDaysAreCopiedOnlyIfThatAddsEvents(t *testing.T) {
	day := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	rows := func(n int64) store.DayTotal { return store.DayTotal{Day: day, Events: n} }
	expired := func(n int64) store.DayTotal { return store.DayTotal{Day: day, Events: n, Expired: true} }
	for name, test := range map[string]struct {
		pair                   dayPair
		retained, totals, want bool
	}{
		"same totals":                      {dayPair{expired(2), expired(2)}, true, true, false},
		"greater totals":                   {dayPair{expired(1), expired(2)}, false, true, true},
		"more rows":                        {dayPair{expired(1), rows(2)}, false, true, true},
		"more rows, by a longer retention": {dayPair{expired(1), rows(2)}, false, false, false},
		"rows that we would keep":          {dayPair{expired(2), rows(2)}, true, false, true},
		"rows that we would delete":        {dayPair{expired(2), rows(2)}, false, true, false},
		"fewer rows than our total":        {dayPair{expired(2), rows(1)}, true, true, false},
		"they don't have the day":          {dayPair{ours: expired(0)}, true, true, false},
		"our rows stay":                    {dayPair{rows(1), expired(2)}, true, true, false},
	} {
		from := day.AddDate(0, 0, 1)
		if test.retained {
			from = time.Time{}
		}
		if got := gains([]dayPair{test.pair}, from, test.totals); (got != "") != test.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestTotalsAreComparedForDaysThatExpiredElsewhere(t *testing.T) {
	c, day := newCatchUp(t, newList()), time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	e := &event.Event{Time: day, Type: event.BinaryDownload, Countable: true}
	if _, err := c.opts.Store.Write(t.Context(), []store.Message{{Node: "a", Sequence: 1, Events: []*event.Event{e, e}}}); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		node         string
		theirs       store.DayTotal
		serves, want bool
	}{
		"the same total":   {"a", store.DayTotal{Day: day, Events: 2, Expired: true}, true, true},
		"a lower total":    {"a", store.DayTotal{Day: day, Events: 1, Expired: true}, true, false},
		"both have rows":   {"a", store.DayTotal{Day: day, Events: 1}, true, true}, // positions decide
		"no answer":        {"down", store.DayTotal{}, true, false},
		"an older version": {"down", store.DayTotal{}, false, true},
	} {
		c.opts.Caller = importNodes{"a": handle(func(context.Context, time.Time, io.Writer) (any, error) { return []store.DayTotal{test.theirs}, nil })}
		other := Other{Peer{ID: test.node}, Coverage{Totals: test.serves, Expired: []store.Period{{}}, DeletesUntil: day.AddDate(0, 0, 1)}}
		if got := c.TotalsAreIn(t.Context(), Coverage{}, other); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
