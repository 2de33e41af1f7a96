package peers

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

func TestExpiredDaysAreCopiedOnlyIfThatAddsEvents(t *testing.T) {
	day := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	rows := func(n int64) store.DayTotal { return store.DayTotal{Day: day, Events: n} }
	expired := func(n int64) store.DayTotal { return store.DayTotal{Day: day, Events: n, Expired: true} }
	judged := func(version uint64, excluded int64) store.DayTotal {
		return store.DayTotal{Day: day, Events: 2, Expired: true, Excluded: excluded, Judged: version}
	}
	for name, test := range map[string]struct {
		pair                   dayPair
		retained, totals, want bool
	}{
		"same totals":                      {pair: dayPair{expired(2), expired(2)}, retained: true, totals: true, want: false},
		"greater totals":                   {pair: dayPair{expired(1), expired(2)}, totals: true, want: true},
		"more rows":                        {pair: dayPair{expired(1), rows(2)}, totals: true, want: true},
		"more rows, by a longer retention": {pair: dayPair{expired(1), rows(2)}, want: false},
		"rows that we would keep":          {pair: dayPair{expired(2), rows(2)}, retained: true, want: true},
		"rows that we would delete":        {pair: dayPair{expired(2), rows(2)}, totals: true, want: false},
		"fewer rows than our total":        {pair: dayPair{expired(2), rows(1)}, retained: true, totals: true, want: false},
		"they don't have the day":          {pair: dayPair{ours: expired(0)}, retained: true, totals: true, want: false},
		"an exclusion that we missed":      {pair: dayPair{judged(7, 0), judged(8, 1)}, totals: true, want: true},
		"an exclusion that they missed":    {pair: dayPair{judged(8, 1), judged(7, 0)}, totals: true, want: false},
		"a newer, equal judgement":         {pair: dayPair{judged(7, 1), judged(8, 1)}, totals: true, want: false},
		"our rows stay":                    {pair: dayPair{rows(1), expired(2)}, retained: true, totals: true, want: false},
	} {
		from := day.AddDate(0, 0, 1)
		if test.retained {
			from = time.Time{}
		}
		gain := mergeGain([]dayPair{test.pair}, from, test.totals)
		assert.Equal(t, test.want, gain != "", "%s: a merge gains something: %q", name, gain)
	}
}

func TestTotalsAreComparedForDaysThatExpiredElsewhere(t *testing.T) {
	c, day := newCatchUp(t, newList()), time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	e := &event.Event{Time: day, Type: event.BinaryDownload, Countable: true}
	_, err := c.opts.Store.Write(t.Context(), []store.Message{{Node: "a", Sequence: 1, Events: []*event.Event{e, e}}})
	require.NoError(t, err)
	for name, test := range map[string]struct {
		node   string
		theirs store.DayTotal
		want   bool
	}{
		"the same total": {node: "a", theirs: store.DayTotal{Day: day, Events: 2, Expired: true}, want: true},
		"a lower total":  {node: "a", theirs: store.DayTotal{Day: day, Events: 1, Expired: true}, want: false},
		"both have rows": {node: "a", theirs: store.DayTotal{Day: day, Events: 1}, want: true}, // positions decide
		"no answer":      {node: "down", theirs: store.DayTotal{}, want: false},
	} {
		c.opts.Caller = importNodes{"a": handle(func(context.Context, time.Time, io.Writer) (any, error) { return []store.DayTotal{test.theirs}, nil })}
		other := Other{Peer{ID: test.node}, Coverage{Expired: []store.Period{{}}, DeletesUntil: day.AddDate(0, 0, 1)}}
		assert.Equal(t, test.want, c.TotalsAreIn(t.Context(), Coverage{}, other), "%s: the other store has our totals", name)
	}
}
