package figures

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
)

// Sources and installations are always counted by UTC day. A page in another time zone shows each count under its UTC date.

// sameDate takes the UTC date of day, and returns the start of that date in the given zone.
func sameDate(day time.Time, zone *time.Location) time.Time {
	day = day.UTC()
	return report.StartOfDay(day.Year(), day.Month(), day.Day(), zone)
}

// byUTCDate returns the count of each of the period's buckets. The points were grouped in UTC, so each point goes to the bucket
// that starts on the same date in the period's zone.
func (p period) byUTCDate(points []report.Point) []int64 {
	starts := p.buckets()
	counts := make([]int64, len(starts))
	for _, point := range points {
		if i := slices.IndexFunc(starts, sameDate(point.Time, p.Zone).Equal); i >= 0 {
			counts[i] = point.Count
		}
	}
	return counts
}

// means returns the mean of the daily counts (UTC) in each bucket, using only the days in the span "whole". A bucket without such
// days gets -1. The exception is an unfinished bucket, which charts mark as partial: it gets the count of its only day.
func (p period) means(daily []report.Point, whole report.Span, now time.Time) []int64 {
	starts := p.buckets()
	sums, days := make([]int64, len(starts)), make([]int64, len(starts))
	means := slices.Repeat([]int64{report.Unknown}, len(starts))

	for _, point := range daily {
		date := sameDate(point.Time, p.Zone)
		i := bucketOf(starts, date)
		switch {
		case i < 0 || !date.Before(p.To):
		case whole.Contains(point.Time):
			sums[i], days[i] = sums[i]+point.Count, days[i]+1
		case p.bucket(starts[i]).To.After(now):
			means[i] = max(means[i], point.Count)
		}
	}

	for i, sum := range sums {
		if days[i] > 0 {
			means[i] = max(int64(math.Round(float64(sum)/float64(days[i]))), min(sum, 1)) // never round a positive mean to zero
		}
	}
	return means
}

// withSources returns the state that shows the sources of the page's measure.
func (s *handler) withSources(ctx context.Context, st state) (state, error) {
	q := st.query()
	if defaultMeasure(st.pkg).Key == report.Events { // such a package has no downloads
		q.Measure = report.Events
	}

	q, err := s.trends(st).KnownSources(ctx, q)
	return st.withMeasure(measureOf(string(q.Measure), st.pkg)), err
}

// checkSources switches a page from download sources to all sources if the download sources are unknown.
func (s *handler) checkSources(ctx context.Context, st *state) {
	if st.measure.Key != report.DownloadSources {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, s.opts.Budget)
	defer cancel()
	*st, _ = s.withSources(ctx, *st) // the panels report failures
}

// sourcesByBucket returns the number of sources in each bucket. Hours and calendar months get their unique sources, and other
// buckets the daily average.
func (s *handler) sourcesByBucket(ctx context.Context, st state) ([]int64, error) {
	trends := s.trends(st)

	switch st.period.Step {
	case report.Hour:
		points, err := s.points(ctx, st)
		return fill(st.period.buckets(), points), err
	case report.Month:
		points, err := s.opts.Reports.Series(ctx, trends.InUTC(st.query()), report.Month)
		return st.period.byUTCDate(points), err
	default:
		days, err := trends.SourceDays(ctx, st.query())
		if err != nil {
			return nil, err
		}
		points, err := s.opts.Reports.Series(ctx, trends.InUTC(st.query()), report.Day)
		return st.period.means(points, days, st.now), err
	}
}

// sourcesHeading returns the heading of the chart of [handler.sourcesByBucket].
func sourcesHeading(m report.Measure, step report.Bucket) string {
	heading := map[report.Bucket]string{
		report.Hour:  "sources per hour",
		report.Day:   "sources per day (UTC)",
		report.Week:  "sources per day (UTC), averaged by week",
		report.Month: "unique sources per month (UTC)",
	}[step]

	if m == report.UniqueSources {
		return "All " + heading
	}
	return display.Capital(heading)
}

// maxListedMonths is the number of months that fit below a chart.
const maxListedMonths = 4

// monthlySources returns the unique sources of the period's last calendar months.
func (s *handler) monthlySources(ctx context.Context, st state) (list []namedFigure, err error) {
	months, err := s.trends(st).SourcesByMonth(ctx, st.query())
	for _, m := range months[max(len(months)-maxListedMonths, 0):] {
		figure := namedFigure{Name: display.Dates(m.From, m.To), Value: display.Number(m.Count)}
		if m.Approximate {
			figure.Value = "about " + display.Compact(m.Count)
		}
		list = append(list, figure)
	}
	return list, err
}

// topSources returns the values of a dimension with the most sources, and the number of days over which their counts add up.
func (s *handler) topSources(ctx context.Context, st state, q report.Query, d report.Dimension, limit int) ([]report.Row, int, error) {
	days, err := s.trends(st).SourceDays(ctx, q)
	if err != nil {
		return nil, 0, err
	}

	q = q.During(days)
	q.Measure, q.Zone = q.Measure.SourceDays(), time.UTC
	rows, err := s.topRows(ctx, st, q, d, limit)
	return rows, days.Days(), err
}
