package report_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestParseTime(t *testing.T) {
	for _, c := range []struct {
		zone, text string
		end        bool
		want       string // empty: an error
	}{
		{text: "2026-11-10", want: "2026-11-10T00:00:00Z"},
		{zone: "Europe/Berlin", text: "2026-11-30", end: true, want: "2026-12-01T00:00:00+01:00"},
		{zone: "Europe/Berlin", text: "2026-11-10 12:30:00", end: true, want: "2026-11-10T12:30:00+01:00"},
		{zone: "America/Santiago", text: "2026-09-06", want: "2026-09-06T01:00:00-03:00"}, // the day has no midnight
		{text: "10 November", want: ""},
		{zone: "Local", text: "2026-11-10", want: ""},
		{zone: "Mars/Olympus", text: "2026-11-10", want: ""},
	} {
		zone, known := report.ParseZone(c.zone)
		at, err := report.ParseTime(c.text, time.DateTime, zone, c.end)
		if c.want == "" {
			assert.False(t, known && err == nil, "%q in the zone %q must be refused, but is read as %v", c.text, c.zone, at)
			continue
		}

		assert.True(t, known, "the zone %q must be known", c.zone)
		require.NoError(t, err, "%q in the zone %q", c.text, c.zone)
		assert.Equal(t, c.want, at.Format(time.RFC3339), "%q in the zone %q, as the end of a period: %t", c.text, c.zone, c.end)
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
