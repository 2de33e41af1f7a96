package figures

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/trend"
)

var noon = time.Date(2026, 11, 24, 12, 30, 0, 0, time.UTC)

func query(t testing.TB, s string) url.Values {
	t.Helper()
	v, err := url.ParseQuery(s)
	if err != nil {
		t.Skip(err)
	}
	return v
}

func TestParsePeriod(t *testing.T) {
	for _, c := range []struct {
		name, query, from, to string
		step                  report.Bucket
		notice                string // part of the notices
	}{
		{"default is 28 whole days", "", "2026-10-27T00:00:00Z", "2026-11-24T00:00:00Z", report.Day, ""},
		{"24 hours include the current hour", "period=24h", "2026-11-23T13:00:00Z", "2026-11-24T13:00:00Z", report.Hour, ""},
		{"days in a time zone", "period=7d&tz=Asia/Tokyo", "2026-11-17T00:00:00+09:00", "2026-11-24T00:00:00+09:00", report.Day, ""},
		{"weeks begin on Monday", "period=last-week", "2026-11-16T00:00:00Z", "2026-11-23T00:00:00Z", report.Day, ""},
		{"13 weeks end yesterday", "period=90d", "2026-08-25T00:00:00Z", "2026-11-24T00:00:00Z", report.Week, ""},
		{"so do 52, with any step", "period=1y&step=month", "2025-11-25T00:00:00Z", "2026-11-24T00:00:00Z", report.Month, ""},
		{"this quarter ends yesterday", "period=this-quarter", "2026-10-01T00:00:00Z", "2026-11-24T00:00:00Z", report.Day, ""},
		{"a quarter doesn't move", "period=last-quarter", "2026-07-01T00:00:00Z", "2026-10-01T00:00:00Z", report.Week, ""},
		{"last year", "period=last-year", "2025-01-01T00:00:00Z", "2026-01-01T00:00:00Z", report.Week, ""},
		{"dates don't move", "from=2026-09-02&to=2026-10-31", "2026-09-02T00:00:00Z", "2026-11-01T00:00:00Z", report.Week, ""},
		{"nor with a step", "from=2026-11-04&to=2026-11-20&step=week", "2026-11-04T00:00:00Z", "2026-11-21T00:00:00Z", report.Week, ""},
		{"unknown step", "step=hour", "2026-10-27T00:00:00Z", "2026-11-24T00:00:00Z", report.Day, "“hour”"},
		{"one day is shown in hours", "from=2026-11-01&to=2026-11-01", "2026-11-01T00:00:00Z", "2026-11-02T00:00:00Z", report.Hour, ""},
		{"custom hours", "from=2026-11-01T06:00&to=2026-11-01T18:00", "2026-11-01T06:00:00Z", "2026-11-01T18:00:00Z", report.Hour, ""},
		{"a year is shown in weeks", "from=2025-11-01&to=2026-10-31", "2025-11-01T00:00:00Z", "2026-11-01T00:00:00Z", report.Week, ""},
		{"more is shown in months", "from=2020-01-01&to=2026-10-31", "2020-01-01T00:00:00Z", "2026-11-01T00:00:00Z", report.Month, ""},
		{"three days are shown in hours", "from=2026-11-01&to=2026-11-03", "2026-11-01T00:00:00Z", "2026-11-04T00:00:00Z", report.Hour, ""},
		{"four are shown in days", "from=2026-11-01&to=2026-11-04", "2026-11-01T00:00:00Z", "2026-11-05T00:00:00Z", report.Day, ""},
		{"even if one is short", "from=2026-03-27&to=2026-03-30&tz=Europe/Berlin", "2026-03-27T00:00:00+01:00", "2026-03-31T00:00:00+02:00", report.Day, ""},
		{"today ends with the current hour", "period=today&tz=Asia/Tokyo", "2026-11-24T00:00:00+09:00", "2026-11-24T22:00:00+09:00", report.Hour, ""},
		{"invalid end", "from=2026-11-01", "2026-10-27T00:00:00Z", "2026-11-24T00:00:00Z", report.Day, "The end date"},
		{"unknown period", "period=fortnight", "2026-10-27T00:00:00Z", "2026-11-24T00:00:00Z", report.Day, "“fortnight”"},
		{"invalid date", "from=yesterday&to=2026-11-01", "2026-10-27T00:00:00Z", "2026-11-24T00:00:00Z", report.Day, `"yesterday"`},
		{"end before start", "from=2026-11-02&to=2026-11-01", "2026-10-27T00:00:00Z", "2026-11-24T00:00:00Z", report.Day, "before the start date"},
		{"more than ten years", "from=1996-11-02&to=2026-11-01", "2026-10-27T00:00:00Z", "2026-11-24T00:00:00Z", report.Day, "ten years"},
		{"start before 1990", "from=0001-01-01&to=0001-01-02", "2026-10-27T00:00:00Z", "2026-11-24T00:00:00Z", report.Day, "before 1990"},
		{"unknown time zone", "tz=Mars", "2026-10-27T00:00:00Z", "2026-11-24T00:00:00Z", report.Day, "“Mars”"},
		{"time zone of the machine", "tz=Local", "2026-10-27T00:00:00Z", "2026-11-24T00:00:00Z", report.Day, "“Local”"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, notices := parsePeriod(query(t, c.query), noon)
			if got := p.From.Format(time.RFC3339); got != c.from {
				t.Errorf("from %s, want %s", got, c.from)
			}
			if got := p.To.Format(time.RFC3339); got != c.to {
				t.Errorf("to %s, want %s", got, c.to)
			}
			if p.Step != c.step {
				t.Errorf("step %s, want %s", p.Step, c.step)
			}
			text := strings.Join(notices, " ")
			if c.notice == "" {
				assert.Empty(t, text, "notices")
			} else {
				assert.Contains(t, text, c.notice, "notices")
			}
		})
	}
}

func TestPeriodsWithDaylightSavingTime(t *testing.T) {
	// Clocks went back on 25 October 2026 in Berlin: that day has 25 hours.
	p, _ := parsePeriod(query(t, "from=2026-10-19&to=2026-10-25&tz=Europe/Berlin"), noon)
	if p.days() != 7 {
		t.Errorf("%d days, want 7", p.days())
	}
	if n := len(p.buckets()); n != 7 {
		t.Errorf("%d buckets, want 7", n)
	}

	next := p.shifted(1)
	assert.Equal(t, "2026-10-26", next.From.Format(dateLayout), "first day of the next period")
	assert.Equal(t, "00:00", next.To.Format("15:04"), "time at which the next period ends")

	hours, _ := parsePeriod(query(t, "from=2026-10-25&to=2026-10-25&tz=Europe/Berlin"), noon)
	if n := len(hours.buckets()); n != 25 {
		t.Errorf("%d hours on that day, want 25", n)
	}
	// In Santiago, clocks went forward at midnight on 6 September 2026, so that day began at 1:00.
	for days, want := range map[string][2]string{
		"from=2026-09-01&to=2026-09-07": {"2026-09-01T00:00", "2026-09-08T00:00"},
		"from=2026-09-06&to=2026-09-06": {"2026-09-06T01:00", "2026-09-07T00:00"},
		"from=2026-09-04&to=2026-09-05": {"2026-09-04T00:00", "2026-09-06T01:00"},
	} {
		p, notices := parsePeriod(query(t, days+"&tz=America/Santiago"), noon)
		got := [2]string{p.From.Format(hourLayout), p.To.Format(hourLayout)}
		assert.Equal(t, want, got, "%s: start and end", days)
		assert.Empty(t, notices, "%s: notices", days)

		p.Step = report.Day
		if n := len(p.buckets()); n != p.days() {
			t.Errorf("%s: %d buckets for %d days", days, n, p.days())
		}

		back := p.shifted(-1).shifted(1)
		assert.WithinDuration(t, p.From, back.From, 0, "%s: start after going back and forth", days)
		assert.WithinDuration(t, p.To, back.To, 0, "%s: end after going back and forth", days)

		if v := p.values(); "from="+v[0][1]+"&to="+v[1][1] != days {
			t.Errorf("%s is encoded as %v", days, v)
		}
	}
}

func TestComparedPeriods(t *testing.T) {
	for _, c := range []struct{ query, from, to, name string }{
		{"", "2026-09-29T00:00", "2026-10-27T00:00", "previous 28 days"},
		{"from=2026-10-28&to=2026-11-24", "2026-09-30T00:00", "2026-10-27T12:00", "previous 28 days"}, // compared up to the current hour
		{"period=this-quarter", "2026-07-02T00:00", "2026-08-25T00:00", "same weekdays 13 weeks earlier"},
		{"from=2026-11-01&to=2026-11-30", "2026-10-04T00:00", "2026-10-27T12:00", "same weekdays 4 weeks earlier"},
		{"from=2026-11-02T06:00&to=2026-11-12T12:00", "2026-10-19T06:00", "2026-10-29T12:00", "same weekdays 2 weeks earlier"},
		{"period=7d", "2026-11-10T00:00", "2026-11-17T00:00", "previous 7 days"},
		{"period=90d", "2026-05-26T00:00", "2026-08-25T00:00", "previous 13 weeks"},
		{"period=24h", "2026-11-16T13:00", "2026-11-17T12:30", "same time a week earlier"},
		{"period=today", "2026-11-17T00:00", "2026-11-17T12:30", "same time a week earlier"},
		{"period=this-month", "2026-10-04T00:00", "2026-10-27T00:00", "same weekdays 4 weeks earlier"},
		{"period=last-month", "2026-09-01T00:00", "2026-10-01T00:00", "previous month"},
		{"period=12-months", "2024-12-01T00:00", "2025-11-25T00:00", "previous 12 months"},
		{"period=7d&compare=year", "2025-11-18T00:00", "2025-11-25T00:00", "same weekdays a year earlier"},
		{"period=last-month&compare=year", "2025-10-01T00:00", "2025-11-01T00:00", "same month a year earlier"},
		{"from=2026-11-02&to=2026-11-04", "2026-10-26T00:00", "2026-10-29T00:00", "same time a week earlier"},
		{"from=2026-11-02&to=2026-11-11", "2026-10-19T00:00", "2026-10-29T00:00", "same weekdays 2 weeks earlier"},
		{"from=2026-03-01&to=2026-03-31", "2026-02-01T00:00", "2026-03-01T00:00", "previous month"},
	} {
		t.Run(c.query, func(t *testing.T) {
			v := query(t, c.query)
			p, _ := parsePeriod(v, noon)
			_, name, ok := p.compared(trend.With(v.Get("compare")), noon)
			q := comparedWith(t, p, trend.With(v.Get("compare")), noon)

			require.True(t, ok, "the period must have a comparison")
			assert.Equal(t, c.name, name.text, "name of the compared period")
			assert.Equal(t, c.from, q.From.Format(hourLayout), "start of the compared period")
			assert.Equal(t, c.to, q.To.Format(hourLayout), "end of the compared period")
		})
	}

	for _, s := range []string{"compare=none", "period=all"} {
		v := query(t, s)
		p, _ := parsePeriod(v, noon)
		_, name, ok := p.compared(trend.With(v.Get("compare")), noon)
		assert.False(t, ok, "%q must have no comparison", s)
		assert.Empty(t, name.text, "%q: name of the compared period", s)
	}
}

func TestComparedPeriodsComeWithTheirPreposition(t *testing.T) {
	for parameters, want := range map[string]string{
		"period=7d":              "in the previous 7 days",
		"period=today":           "at the same time a week earlier",
		"period=this-month":      "on the same weekdays 4 weeks earlier",
		"period=7d&compare=year": "on the same weekdays a year earlier",
	} {
		v := query(t, parameters)
		p, _ := parsePeriod(v, noon)
		than := state{period: p, compare: trend.With(v.Get("compare")), now: noon}.thanInSentence()
		if got := than.Preposition + " " + than.Name; got != want {
			t.Errorf("%s: got %q, want %q", parameters, got, want)
		}
	}
}

// comparedWith returns the part of the earlier period that a period is compared with at a time.
func comparedWith(t *testing.T, p period, with trend.With, now time.Time) period {
	t.Helper()
	counted := func(context.Context, report.Query) (bool, error) { return true, nil }
	c, err := trend.Reader{Now: now, CountedBefore: counted}.Compare(t.Context(), report.Query{}.During(p.span()), p.rule(with))
	require.NoError(t, err)

	earlier, _, _ := p.compared(with, now)
	earlier.From, earlier.To = c.Earlier.From, c.Earlier.To
	return earlier
}

func TestPreviousPeriods(t *testing.T) {
	for s, want := range map[string]string{
		"period=today": "2026-11-23 2026-11-24", "period=this-month": "2026-10-01 2026-11-01",
		"period=last-month": "2026-09-01 2026-10-01", "period=12-months": "2024-12-01 2025-12-01",
	} {
		p, _ := parsePeriod(query(t, s), noon)
		if q := p.shifted(-1); q.From.Format(dateLayout)+" "+q.To.Format(dateLayout) != want {
			t.Errorf("period before %q is %s, want %s", s, q, want)
		}
	}
}

func TestPeriodText(t *testing.T) {
	for _, c := range []struct{ query, want, length string }{
		{"", "27 Oct – 23 Nov 2026", "28 days"},
		{"period=90d", "25 Aug – 23 Nov 2026", "13 weeks"},
		{"period=24h", "23 Nov, 13:00 – 24 Nov 2026, 13:00", "24 hours"},
		{"from=2026-11-01&to=2026-11-01", "Sunday, 1 November 2026", "day"},
		{"from=2025-12-01&to=2026-01-31", "1 Dec 2025 – 31 Jan 2026", "2 months"},
		{"from=2025-12-31T12:00&to=2026-01-01T12:00", "31 Dec 2025, 12:00 – 1 Jan 2026, 12:00", "24 hours"},
	} {
		p, _ := parsePeriod(query(t, c.query), noon)
		assert.Equal(t, c.want, p.String(), "text of %q", c.query)
		assert.Equal(t, c.length, p.Length(), "length of %q", c.query)
	}
}

func FuzzPeriod(f *testing.F) {
	for _, s := range []string{"", "period=7d", "from=2026-11-01&to=2026-11-02", "from=0000-01-01&to=9999-12-31", "tz=../../etc/passwd", "from=2026-03-29T02:30&to=2026-03-30&tz=Europe/Berlin", "period=today&tz=Asia/Kolkata", "period=12-months", "period=all", "period=90d&step=month", "period=this-year&step=day"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		p, _ := parsePeriod(query(t, s), noon)
		require.True(t, p.From.Before(p.To), "the start %s must be before the end %s", p.From, p.To)

		starts := p.buckets()
		require.NotEmpty(t, starts, "buckets of %v", p)
		if !p.Stepped {
			require.LessOrEqual(t, len(starts), 400, "buckets of %v without a chosen step", p)
		}

		// Encoding and parsing a period must not change it.
		again, notices := parsePeriod(query(t, display.EncodeQuery(p.values())), noon)
		require.Empty(t, notices, "%v became %v: notices", p, again)
		require.WithinDuration(t, p.From, again.From, 0, "%v became %v: start", p, again)
		require.WithinDuration(t, p.To, again.To, 0, "%v became %v: end", p, again)
		require.Equal(t, p.Step, again.Step, "%v became %v: step", p, again)
	})
}

func TestDaysAreComparedByDateAroundLeapDays(t *testing.T) {
	for year, want := range map[int][]int64{2028: {228, report.Unknown, 301}, 2029: {228, 301, 302}} {
		now := time.Date(year, 6, 2, 9, 0, 0, 0, time.UTC)
		p, _ := parsePeriod(url.Values{"period": {"this-year"}, "step": {"day"}}, now)
		earlier, _, _ := p.compared(trend.YearBefore, now)
		var dates []int64
		for _, day := range earlier.buckets() {
			dates = append(dates, int64(100*int(day.Month())+day.Day()))
		}
		got := p.byDate(earlier, dates)
		require.Len(t, got, p.days(), "%d: compared days", year)
		assert.Equal(t, want, got[58:61], "%d: compared days from 28 February on", year)
	}
}

func TestMonthsAreComparedAtTheirEdges(t *testing.T) {
	for today, want := range map[string][2]string{
		"2026-03-30": {"1 Mar – 29 Mar 2026", "25 Jan – 22 Feb 2026"}, // four weeks earlier would overlap
		"2026-03-29": {"1 Mar – 28 Mar 2026", "1 Feb – 28 Feb 2026"},
		"2026-03-28": {"1 Mar – 27 Mar 2026", "1 Feb – 27 Feb 2026"},
		"2026-03-02": {"Sunday, 1 March 2026", "Sunday, 1 February 2026"},
		"2026-03-01": {"Sunday, 1 March 2026", "1 Feb, 00:00 – 1 Feb 2026, 12:30"}, // no day is whole yet
	} {
		now, _ := time.Parse(hourLayout, today+"T12:30")
		p, _ := parsePeriod(query(t, "period=this-month"), now)
		if got := [2]string{p.String(), comparedWith(t, p, trend.PeriodBefore, now).String()}; got != want {
			t.Errorf("on %s: got %q, want %q", today, got, want)
		}
	}
}

func TestListsOfEventsIncludeToday(t *testing.T) {
	for s, want := range map[string]string{
		"period=7d": "17 Nov – 23 Nov 2026 and today", "period=90d": "25 Aug – 23 Nov 2026 and today", "period=this-month": "1 Nov – 24 Nov 2026",
		"period=last-month": "1 Oct – 31 Oct 2026", "from=2026-11-17&to=2026-11-23": "17 Nov – 23 Nov 2026",
	} {
		if got := stateOf(t, s).untilNow().period.String(); got != want {
			t.Errorf("%s: got %s, want %s", s, got, want)
		}
	}
}
