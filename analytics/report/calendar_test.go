package report_test

import (
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestParseTime(t *testing.T) {
	for _, c := range []struct {
		zone, text string
		end        bool
		want       string // empty: an error
	}{
		{"", "2026-11-10", false, "2026-11-10T00:00:00Z"},
		{"Europe/Berlin", "2026-11-30", true, "2026-12-01T00:00:00+01:00"},
		{"Europe/Berlin", "2026-11-10 12:30:00", true, "2026-11-10T12:30:00+01:00"},
		{"America/Santiago", "2026-09-06", false, "2026-09-06T01:00:00-03:00"}, // the day has no midnight
		{"", "10 November", false, ""},
		{"Local", "2026-11-10", false, ""},
		{"Mars/Olympus", "2026-11-10", false, ""},
	} {
		zone, known := report.ParseZone(c.zone)
		at, err := report.ParseTime(c.text, time.DateTime, zone, c.end)
		if ok := known && err == nil; ok != (c.want != "") || ok && at.Format(time.RFC3339) != c.want {
			t.Errorf("%+v: %v, %v, %v", c, at, known, err)
		}
	}
}

func TestWholeDays(t *testing.T) {
	berlin, _ := report.ParseZone("Europe/Berlin")
	march := func(day, hour int) time.Time { return time.Date(2026, 3, day, hour, 0, 0, 0, berlin) }
	for period, want := range map[report.Span]int{
		{From: march(1, 0), To: march(8, 0)}:   7,
		{From: march(29, 0), To: march(30, 0)}: 1, // 23 hours
		{From: march(1, 1), To: march(8, 0)}:   0,
		{From: march(1, 0), To: march(8, 1)}:   0,
	} {
		if got := report.WholeDays(period.From, period.To); got != want {
			t.Errorf("%v: %d days, want %d", period, got, want)
		}
	}
}

func TestUnfinishedPeriodsAreComparedWithTheSamePart(t *testing.T) {
	const day = 24 * time.Hour
	before, from := november(1).AddDate(-1, 0, 0), november(1)
	for elapsed, want := range map[time.Duration]time.Duration{
		6*day + 90*time.Minute:  6*day + 90*time.Minute,
		7*day + 90*time.Minute:  7*day + time.Hour,
		59*day + 90*time.Minute: 59*day + time.Hour,
		60*day + 11*time.Hour:   60 * day,
		60*day + 13*time.Hour:   61 * day,
	} {
		if got := report.SoFar(before, from, from.Add(elapsed)).Sub(before); got != want {
			t.Errorf("%v is compared with %v, want %v", elapsed, got, want)
		}
	}
}
