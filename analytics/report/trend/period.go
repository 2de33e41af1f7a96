package trend

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

const week = 7 // days

// With is what a period is compared with.
type With string

// The choices. The pages use the same values in their URLs.
const (
	PeriodBefore With = ""
	YearBefore   With = "year"
	Nothing      With = "none"
)

// Rule determines which earlier period corresponds to a period.
type Rule struct {
	With With

	// Months is the period's length in calendar months, such as 3 for a quarter, even if the period isn't over yet.
	// It is 0 for periods that aren't measured in months.
	Months int

	// Weeks is how many weeks back the earlier period lies. It is set if the period consists of whole weeks plus today.
	Weeks int
}

// Earlier returns the whole period that corresponds to p. It has the same weekdays, except that whole months correspond to months.
func (r Rule) Earlier(p report.Span, now time.Time) report.Span {
	switch {
	case r.ByMonths(p, now) && r.With == YearBefore:
		return MonthsBefore(p, 12)
	case r.ByMonths(p, now):
		return MonthsBefore(p, r.Months)
	case r.With == YearBefore:
		return WeeksBefore(p, 52)
	case r.Months > 0:
		return WeeksBefore(p, max(r.Months*52/12, weeksFor(daysPassed(p, now))))
	case r.Weeks > 0:
		return WeeksBefore(p, r.Weeks)
	}
	return Previous(p)
}

// Compared is [Rule.Earlier], but returns the zero period if the rule compares with nothing.
func (r Rule) Compared(p report.Span, now time.Time) report.Span {
	if r.With == Nothing {
		return report.Span{}
	}
	return r.Earlier(p, now)
}

// ByMonths reports whether p is compared with the same dates of earlier months. That is the case if p consists of finished
// months, or if more than a quarter of a year of it has passed. Shorter, unfinished periods are compared by weekday instead,
// because a month that begins with a weekend would otherwise look like a drop.
func (r Rule) ByMonths(p report.Span, now time.Time) bool {
	const quarter = 92 // days, after which weekdays hardly matter

	if r.Months <= 0 {
		return false
	}

	isWhole := WholeMonths(p) == r.Months && !p.To.After(now)
	return isWhole || daysPassed(p, now) > quarter
}

// weeksFor returns a number of days in weeks, rounded up.
func weeksFor(days int) int { return (days + week - 1) / week }

// daysPassed returns the number of days of a period that have begun.
func daysPassed(p report.Span, now time.Time) int {
	end := timex.Earliest(p.To, report.DaysAfter(now.In(p.From.Location()), 1))
	return max(int(end.Sub(p.From).Round(24*time.Hour)/(24*time.Hour)), 0)
}

// LastDays returns the last n whole days, in the time zone of now. It leaves out today, whose incomplete count would look like a
// drop.
func LastDays(now time.Time, n int) report.Span {
	return report.Span{From: report.DaysAfter(now, -n), To: report.DaysAfter(now, 0)}
}

// WholeMonths returns the length of a period in calendar months, or zero if it doesn't consist of whole ones.
func WholeMonths(p report.Span) int {
	if report.WholeDays(p.From, p.To) == 0 || p.From.Day() != 1 || p.To.Day() != 1 {
		return 0
	}
	return (p.To.Year()-p.From.Year())*12 + int(p.To.Month()-p.From.Month())
}

// Previous returns the latest period that ends before p and has the same weekdays.
func Previous(p report.Span) report.Span {
	days := report.WholeDays(p.From, p.To)
	if days == 0 {
		days = int(p.To.Sub(p.From).Hours() / 24)
	}
	return WeeksBefore(p, max(weeksFor(days), 1))
}

// WeeksBefore returns the same weekdays and times of day, n weeks earlier.
func WeeksBefore(p report.Span, n int) report.Span {
	earlier := func(t time.Time) time.Time {
		if t.Equal(report.DaysAfter(t, 0)) { // not all days begin at midnight
			return report.DaysAfter(t, -n*week)
		}
		return t.AddDate(0, 0, -n*week)
	}
	return report.Span{From: earlier(p.From), To: earlier(p.To)}
}

// MonthsBefore returns the same dates n months earlier. p must begin at the start of a month.
func MonthsBefore(p report.Span, n int) report.Span {
	month := func(t time.Time, back int) time.Time {
		return report.StartOfDay(t.Year(), t.Month()-time.Month(back), 1, t.Location())
	}

	// If p ends within a month, the earlier month may be too short to have the same date. Then stop at the end of that month.
	end := report.DaysAfter(month(p.To, n), p.To.Day()-1)
	return report.Span{From: month(p.From, n), To: timex.Earliest(end, month(p.To, n-1))}
}

// CountedBefore reports whether a query's owner or package has any count before its period, regardless of filters on anything but
// packages. If not, counting may have begun in the period, and a comparison with that period would show growth that never happened.
func CountedBefore(ctx context.Context, reports *report.Client, q report.Query) (bool, error) {
	return hasCountsBefore(ctx, reports, q, report.Downloads, report.Views, report.Events)
}

// hasCountsBefore is [CountedBefore] for some measures.
func hasCountsBefore(ctx context.Context, reports *report.Client, q report.Query, measures ...report.Measure) (bool, error) {
	q = q.OfPackages().During(report.Span{To: q.From})
	q.Zone = time.UTC // lets reports use daily totals

	for _, measure := range measures {
		q.Measure = measure
		points, err := reports.Series(ctx, q, report.Month)
		if err != nil {
			return false, err
		}
		if len(points) > 0 {
			return true, nil
		}
	}
	return false, nil
}
