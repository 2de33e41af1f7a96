package trend

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Preset is a period of whole days that depends on the current date. The pages and summaries offer the same ones.
type Preset struct {
	Key  string // in URLs and commands
	Name string // empty: it isn't offered, but stored links have it

	Days   int  // of a period that ends yesterday
	Months int  // of a month, quarter or year of the calendar
	Last   bool // the previous month, quarter or year instead of the current one
}

// The keys of presets that have rules of their own.
const (
	AllTime      = "all"
	lastWeek     = "last-week"
	TwelveMonths = "12-months"
)

// allMonths is the length of [AllTime] until the first event is known.
const allMonths = 119

// Presets are in the order of menus, from short to long.
var Presets = []Preset{
	{Key: "7d", Name: "Last 7 days", Days: 7},
	{Key: "28d", Name: "Last 28 days", Days: 28},
	{Key: "this-month", Name: "This month", Months: 1},
	{Key: "last-month", Name: "Last month", Months: 1, Last: true},
	{Key: "90d", Name: "Last 13 weeks", Days: 91},
	{Key: "this-quarter", Name: "This quarter", Months: 3},
	{Key: "last-quarter", Name: "Last quarter", Months: 3, Last: true},
	{Key: "1y", Name: "Last 52 weeks", Days: 364},
	{Key: "this-year", Name: "This year", Months: 12},
	{Key: "last-year", Name: "Last year", Months: 12, Last: true},
	{Key: AllTime, Name: "All time"},
	{Key: lastWeek},
	{Key: TwelveMonths},
}

// PresetOf returns the preset with a key, or zero.
func PresetOf(key string) Preset {
	return slicesx.Find(Presets, func(p Preset) bool { return p.Key == key })
}

// PresetKeys returns the keys of the presets that are offered.
func PresetKeys() (keys []string) {
	for _, p := range Presets {
		if p.Name != "" {
			keys = append(keys, p.Key)
		}
	}
	return keys
}

// Span returns the preset's days, in the time zone of now. Most end with the last whole day or earlier. Twelve months and all time
// include today, and so does the current month, quarter or year on its first day.
func (p Preset) Span(now time.Time) report.Span {
	today, tomorrow := report.DaysAfter(now, 0), report.DaysAfter(now, 1)

	switch {
	case p.Days > 0:
		return LastDays(now, p.Days)
	case p.Key == lastWeek:
		monday := report.Week.Start(now)
		return report.Span{From: report.DaysAfter(monday, -week), To: monday}
	case p.Key == TwelveMonths:
		return report.Span{From: MonthsAfter(now, -11), To: tomorrow}
	case p.Months == 0:
		return report.Span{From: MonthsAfter(now, -allMonths), To: tomorrow}
	}

	start := MonthsAfter(now, -(int(now.Month()-1) % p.Months))
	switch {
	case p.Last:
		return report.Span{From: MonthsAfter(start, -p.Months), To: start}
	case start.Before(today):
		return report.Span{From: start, To: today}
	}
	return report.Span{From: start, To: tomorrow}
}

// IsOngoing reports whether the preset ends before today only to have whole days.
func (p Preset) IsOngoing() bool { return p.Days > 0 || p.Months > 0 && !p.Last }

// Rule returns the rule for comparing the preset's days. For the zero preset, those are any dates.
func (p Preset) Rule(days report.Span) Rule {
	switch {
	case p.Key == AllTime:
		return Rule{With: Nothing}
	case p.Key == TwelveMonths:
		return Rule{Months: 12}
	case p.Days > 0 || p.Months > 0: // a number of days is never treated as a calendar month
		return Rule{Months: p.Months}
	}
	return Rule{Months: WholeMonths(days)}
}

// MonthsAfter returns the start of the month that is n months after t's month.
func MonthsAfter(t time.Time, n int) time.Time {
	return report.StartOfDay(t.Year(), t.Month()+time.Month(n), 1, t.Location())
}

// FirstMonth returns the start of the month (UTC) of a query's first download, regardless of its period and filters, or zero.
func FirstMonth(ctx context.Context, reports *report.Client, q report.Query) (time.Time, error) {
	ever := q
	ever.From, ever.Zone, ever.Filters, ever.Measure = time.Time{}, time.UTC, nil, report.Downloads
	points, err := reports.Series(ctx, ever, report.Month)
	if err != nil || len(points) == 0 {
		return time.Time{}, err
	}
	return points[0].Time, nil
}
