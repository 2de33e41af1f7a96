package explain

import (
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// notableDowntime is the share of a period above which downtime is mentioned. A smaller drop in downloads would be reported as
// steady anyway.
const notableDowntime = 0.02

// Outages returns the times in which the gateway was down. They don't overlap. A nil Outages means that there were no outages.
type Outages func() []report.Span

// Describe returns a sentence about the downtime in a period and in the earlier period that it is compared with. The parameter
// "than" is the name of the earlier period. Describe returns "" if neither period had enough downtime to matter.
func (o Outages) Describe(period report.Span, c trend.Comparison, than PeriodName, now time.Time) string {
	var parts []string
	add := func(span report.Span, during string) {
		down := o.within(span)
		if down > 0 && down.Seconds() > notableDowntime*span.To.Sub(span.From).Seconds() {
			parts = append(parts, "for "+Length(down)+" "+during)
		}
	}

	period.To = timex.Earliest(period.To, now)
	add(period, "in this period")
	if c.OK() {
		add(c.Earlier, than.During())
	}

	if len(parts) == 0 {
		return ""
	}
	return "The gateway was down " + strings.Join(parts, ", and ") + "."
}

func (o Outages) within(span report.Span) (down time.Duration) {
	if o == nil {
		return 0
	}

	for _, outage := range o() {
		from, to := timex.Latest(outage.From, span.From), timex.Earliest(outage.To, span.To)
		down += max(0, to.Sub(from))
	}
	return down
}

// Length returns the rounded length of an outage in words, such as "80 hours".
func Length(d time.Duration) string {
	unit, name := 24*time.Hour, "day"
	switch {
	case d < 2*time.Hour:
		unit, name = time.Minute, "minute"
	case d < 5*24*time.Hour:
		unit, name = time.Hour, "hour"
	}
	return display.Plural(max(1, int64(d.Round(unit)/unit)), name, name+"s")
}

// WithDowntime returns the result with a sentence from [Outages.Describe] added. Unless the sentence is empty, it also removes "No
// single cause.": downtime affects all values alike, so it may well be the cause.
func (r Result) WithDowntime(sentence string) Result {
	r.Downtime = sentence

	rest, deniesCause := strings.CutPrefix(r.Details.String(), noSingleCause)
	if sentence != "" && deniesCause {
		r.Details = plain(strings.TrimSpace(rest))
	}
	return r
}
