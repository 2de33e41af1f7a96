package trend

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// Average is the number of sources or installations on an average day (UTC). Unlike a count of unique sources, it isn't distorted
// by the monthly change of pseudonyms.
type Average struct {
	PerDay   float64  `json:"per_day"`
	Previous *float64 `json:"previous,omitempty" doc:"The same in the previous period. Absent: not compared"`

	Days report.Span `json:"days" doc:"The days (UTC) of the mean: the period's dates, without today and without those before counting began. If none are left, it is today"`

	previousDays int // days that Previous averages, if counting began during that period; otherwise zero
}

// Change returns the change since the previous period. Both means are multiplied by the number of days first, because the test
// for chance needs counts.
func (a Average) Change() Change {
	if a.Previous == nil {
		return Change{}
	}

	days := cmp.Or(a.previousDays, a.Days.Days(), 1)
	sum := func(mean float64) float64 {
		const precision = 1e6 // undoes the division's rounding error, which could tip the test for chance
		return math.Round(mean*float64(days)*precision) / precision
	}

	change := Between(sum(a.PerDay), sum(*a.Previous))
	change.Before = *a.Previous
	return change
}

// Mean returns the mean of daily counts on some days.
func Mean(points []report.Point, days report.Span) float64 {
	var sum int64
	for _, p := range points {
		if days.Contains(p.Time) {
			sum += p.Count
		}
	}
	return float64(sum) / float64(max(days.Days(), 1))
}

// InUTC returns the query for the days of UTC that have the dates of its period.
func (r Reader) InUTC(q report.Query) report.Query {
	q = q.During(report.UTCDays(q.Period(), r.Now))
	q.Zone = time.UTC
	return q
}

// finishedDays narrows a span to the days that have ended, starting no earlier than the day when counting began. That day may be
// the zero time. If no such day has ended, the result is just the first day.
func (r Reader) finishedDays(days report.Span, began time.Time) report.Span {
	today := report.Day.Start(r.Now.UTC())

	days.From = timex.Latest(days.From, began)
	if days.From.Before(today) {
		days.To = timex.Earliest(days.To, today)
	} else {
		days.To = report.DaysAfter(days.From, 1)
	}
	return days
}

// earlierDays returns the earlier days to compare with the given span, which is a part of the query's period. ok is false if no
// comparison was asked for, or if that span hasn't ended yet.
func (r Reader) earlierDays(q report.Query, c Comparison, days report.Span) (earlier report.Span, ok bool) {
	if c.Verdict == NotAsked || days.To.After(r.Now) {
		return earlier, false
	}

	earlier = report.UTCDays(c.Earlier, r.Now)
	all := r.InUTC(q)
	if days.To.Before(all.To) { // shorten the earlier span too, so that the weekdays match
		earlier.To = timex.Earliest(earlier.To, report.DaysAfter(earlier.From, report.WholeDays(all.From, days.To)))
	}
	return earlier, true
}

// SourceDays returns the days over which the sources of a query are averaged. Only filters on packages affect these days.
func (r Reader) SourceDays(ctx context.Context, q report.Query) (report.Span, error) {
	q = r.InUTC(q)
	began, err := r.sourcesBegan(ctx, q)
	return r.finishedDays(q.Period(), began), report.UnlessExpired(err)
}

// sourcesBegan returns the first day with sources of a query's measure. It is zero unless that day is in the period, which must
// consist of UTC days. The sources of downloads begin with the first download, even if a pixel had views before that.
func (r Reader) sourcesBegan(ctx context.Context, q report.Query) (time.Time, error) {
	q = q.OfPackages()
	if q.Measure.Sources() == report.DownloadSources {
		return r.downloadsBegan(ctx, q)
	}

	counted, err := r.countedBefore(ctx, q)
	if err != nil || counted {
		return time.Time{}, err
	}
	return r.firstDayWith(ctx, q, report.UniqueSources)
}

// downloadsBegan is [Reader.sourcesBegan] for downloads. It reads the whole history only if the period's first download comes
// after its first day.
func (r Reader) downloadsBegan(ctx context.Context, q report.Query) (time.Time, error) {
	first, err := r.firstDayWith(ctx, q, report.Downloads)
	if err != nil || !first.After(q.From) {
		return time.Time{}, err
	}

	counted, err := hasCountsBefore(ctx, r.Reports, q, report.Downloads)
	if err != nil || counted {
		return time.Time{}, err
	}
	return first, nil
}

// firstDayWith returns the first day of a query's period on which a measure isn't zero, or the zero time.
func (r Reader) firstDayWith(ctx context.Context, q report.Query, m report.Measure) (time.Time, error) {
	q.Measure = m
	points, err := r.Reports.Series(ctx, q, report.Day)

	first := slices.IndexFunc(points, func(p report.Point) bool { return p.Count > 0 })
	if first < 0 {
		return time.Time{}, err
	}
	return points[first].Time.UTC(), err
}

// KnownSources returns the query for the sources to show next to q's measure. It uses [report.Measure.Sources], but falls back to all
// sources if the store doesn't know which sources downloaded. This happens for days that expired in version 0.5.0 or earlier.
// The only way to tell is that a report with the measure fails, so KnownSources probes with a cheap series.
func (r Reader) KnownSources(ctx context.Context, q report.Query) (report.Query, error) {
	q.Measure = q.Measure.Sources()
	if q.Measure == report.UniqueSources {
		return q, nil
	}

	probe := r.InUTC(q)
	probe.Filters, probe.Bots = nil, false // so that daily totals answer
	_, err := r.Reports.Series(ctx, probe, report.Day)
	if errors.Is(err, report.ErrExpired) || errors.Is(err, report.ErrPoints) {
		q.Measure = report.UniqueSources
		return q, nil
	}
	return q, err
}

// Sources returns the sources of a query's measure on an average day.
func (r Reader) Sources(ctx context.Context, q report.Query, c Comparison) (a Average, err error) {
	a.Days, err = r.SourceDays(ctx, q)
	if err != nil {
		return a, err
	}

	daily := r.InUTC(q)
	daily.Measure = q.Measure.Sources()
	points, err := r.Reports.Series(ctx, daily, report.Day)
	if err != nil {
		return a, err
	}
	a.PerDay = Mean(points, a.Days)

	earlier, ok := r.earlierDays(q, c, a.Days)
	if !ok || !c.OK() {
		return a, nil
	}

	points, err = r.Reports.Series(ctx, daily.During(earlier), report.Day)
	if err != nil {
		return a, report.UnlessExpired(err)
	}

	began, err := r.sourcesBegan(ctx, daily.During(earlier))
	counted := r.finishedDays(earlier, began)
	a.Previous = new(Mean(points, counted))
	if !began.IsZero() {
		a.previousDays = counted.Days()
	}
	return a, report.UnlessExpired(err)
}

// MonthlySources is the number of different sources in a calendar month (UTC).
type MonthlySources struct {
	report.Span
	Count       int64 `json:"count"`
	Approximate bool  `json:"approximate,omitempty"`
}

// SourcesByMonth returns the sources of each calendar month that a query's period touches, from the month's first day. The last
// month ends with the period.
func (r Reader) SourcesByMonth(ctx context.Context, q report.Query) (months []MonthlySources, err error) {
	q = r.InUTC(q)
	q.From = report.Month.Start(q.From)
	q.To = timex.Earliest(q.To, report.DaysAfter(r.Now.UTC(), 1))
	q.Measure = q.Measure.Sources()

	points, err := r.Reports.Series(ctx, q, report.Month)
	for _, p := range points {
		hasBegun := p.Count > 0 || len(months) > 0
		if !hasBegun {
			continue
		}

		start := p.Time.UTC()
		month := report.Span{From: start, To: timex.Earliest(report.Month.Next(start), q.To)}
		months = append(months, MonthlySources{Span: month, Count: p.Count, Approximate: p.Approximate})
	}
	return months, report.UnlessExpired(err)
}

// Installations returns the installations of a query on an average day, and the count for each day (UTC).
func (r Reader) Installations(ctx context.Context, q report.Query, c Comparison) (a Average, daily report.Installations, err error) {
	inUTC := r.InUTC(q)
	daily, err = r.Reports.Installations(ctx, inUTC, report.Day)
	if err != nil {
		return a, daily, err
	}
	a.Days = r.finishedDays(inUTC.Period(), daily.Began.UTC())
	a.PerDay = Mean(daily.Points, a.Days)

	// Don't rely on c.OK() here: it is about downloads, views and events. Counting of installations may have begun earlier or later.
	earlier, ok := r.earlierDays(q, c, a.Days)
	if !ok || !daily.Began.IsZero() {
		return a, daily, nil
	}

	before, err := r.Reports.Installations(ctx, inUTC.During(earlier), report.Day)
	if err != nil {
		return a, daily, report.UnlessExpired(err)
	}

	beganInTime := before.Began.IsZero() || before.Began.Before(c.countingDeadline(earlier))
	isComplete := beganInTime && before.End.Days > 0
	if isComplete {
		a.Previous = new(Mean(before.Points, earlier))
	}
	return a, daily, nil
}

// Companies returns one page of the list of companies. It compares the periods according to c, and counts each company's sources.
func (r Reader) Companies(ctx context.Context, q report.Query, c Comparison, list report.CompanyList) (found report.Companies, err error) {
	list.Days, err = r.SourceDays(ctx, q)
	if err != nil {
		return found, err
	}
	return r.Reports.Companies(ctx, q, c.Companies(list))
}

// Companies returns a copy of list with Earlier and Scale set from the comparison. If the periods aren't compared, the copy is
// unchanged.
func (c Comparison) Companies(list report.CompanyList) report.CompanyList {
	if c.OK() {
		list.Earlier, list.Scale = c.Earlier, c.Scale
	}
	return list
}
