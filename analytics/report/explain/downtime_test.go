package explain

import (
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/trend"
)

func TestDowntimeAboveTwoPercentIsMentioned(t *testing.T) {
	hour := func(n int) time.Time { return time.Date(2026, 3, 2, n, 0, 0, 0, time.UTC) }
	hours := func(from, to int) report.Span { return report.Span{From: hour(from), To: hour(to)} }
	c := trend.Comparison{Verdict: trend.Comparable, Earlier: hours(-200, 0)}
	fell := Result{Headline: plain("Downloads fell."), Details: plain(noSingleCause)}

	for _, tt := range []struct {
		name    string
		outages []report.Span
		now     int
		want    string
	}{
		{name: "exactly 2%", outages: []report.Span{hours(1, 5)}, now: 300, want: noSingleCause},
		{name: "outages add up", outages: []report.Span{hours(1, 5), hours(8, 9)}, now: 300, want: "The gateway was down for 5 hours in this period."},
		{name: "after the period", outages: []report.Span{hours(199, 280)}, now: 300, want: noSingleCause},
		{name: "a period that isn't over", outages: []report.Span{hours(1, 2)}, now: 10, want: "The gateway was down for 60 minutes in this period."},
		{name: "the earlier period", outages: []report.Span{hours(-150, 1)}, now: 300, want: "The gateway was down for 6 days in the one before."},
		{
			name:    "both",
			outages: []report.Span{hours(-10, 80)},
			now:     300,
			want:    "The gateway was down for 80 hours in this period, and for 10 hours in the one before.",
		},
	} {
		outages := Outages(func() []report.Span { return tt.outages })
		got := fell.WithDowntime(outages.Describe(hours(0, 200), c, PeriodName{Name: "the one before"}, hour(tt.now))).String()
		if got != "Downloads fell. "+tt.want {
			t.Errorf("%s: got %q, want it to end with %q", tt.name, got, tt.want)
		}
	}
}
