package peers

import (
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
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
