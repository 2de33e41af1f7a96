package report_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestSameDatesInUTC(t *testing.T) {
	zone, ok := report.ParseZone("America/Los_Angeles")
	require.True(t, ok)
	at := func(day, hour int, zone *time.Location) time.Time {
		return time.Date(2026, 3, day, hour, 0, 0, 0, zone)
	}
	now := at(20, 20, zone) // 21 March in UTC

	for name, tt := range map[string]struct {
		from, to time.Time
		want     report.Span // zero: the query stays in its zone
	}{
		"days across a change of clocks": {at(1, 0, zone), at(15, 0, zone), report.Span{From: at(1, 0, time.UTC), To: at(15, 0, time.UTC)}},
		"today keeps the newest events":  {at(1, 0, zone), at(21, 0, zone), report.Span{From: at(1, 0, time.UTC), To: at(22, 0, time.UTC)}},
		"hours":                          {from: at(1, 6, zone), to: at(1, 9, zone)},
	} {
		t.Run(name, func(t *testing.T) {
			var got report.Span
			if q, ok := (report.Query{From: tt.from, To: tt.to, Zone: zone}).SameDatesInUTC(now); ok {
				got = q.Period()
			}
			assert.Equal(t, tt.want, got)
		})
	}
}
