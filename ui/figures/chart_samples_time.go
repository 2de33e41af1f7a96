package figures

import (
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// maxSampleBuckets is enough for ten years of days. Samples that need more buckets probably weren't grouped by a unit of time.
const maxSampleBuckets = 3700

// sampleBuckets returns evenly spaced times, using the longest unit that puts every sample on one of them. It returns nil if there
// would be only one, or too many.
func sampleBuckets(samples []Sample) (starts []time.Time) {
	if len(samples) == 0 {
		return nil
	}

	// Convert the times to numbers: normally seconds, but months for monthly samples, because months differ in length.
	number := time.Time.Unix
	timeOf := func(n int64) time.Time { return time.Unix(n, 0).UTC() }
	units := []int64{7 * 24 * 3600, 24 * 3600, 3600}
	areMonths := !slices.ContainsFunc(samples, func(s Sample) bool { return !report.Month.Start(s.Time).Equal(s.Time) })
	if areMonths {
		units = []int64{12, 3, 1}
		number = func(t time.Time) int64 { return int64(12*t.Year() + int(t.Month())) }
		timeOf = func(n int64) time.Time { return time.Date(0, time.Month(n), 1, 0, 0, 0, 0, time.UTC) }
	}

	var numbers []int64
	for _, s := range samples {
		numbers = append(numbers, number(s.Time))
	}
	first, last := slices.Min(numbers), slices.Max(numbers)

	var step int64
	for _, n := range numbers {
		step = gcd(step, n-first)
	}

	// Use the longest standard unit that divides the step. For example, samples that are ten days apart get daily
	// buckets with gaps.
	for _, unit := range units {
		if step >= unit && step%unit == 0 {
			step = unit
			break
		}
	}
	if step == 0 || (last-first)/step >= maxSampleBuckets {
		return nil
	}

	for n := first; n <= last; n += step {
		starts = append(starts, timeOf(n))
	}
	return starts
}

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// newSampleAxis returns a chart with a horizontal axis for at least two buckets.
func newSampleAxis(starts []time.Time) *chart {
	c := &chart{starts: starts}
	d := &c.Data
	d.Ticks, d.Partial = ticks(len(starts)), make([]string, len(starts))

	full, short := sampleLayouts(starts)
	for _, t := range starts {
		d.Labels = append(d.Labels, t.Format(full))
		d.Short = append(d.Short, t.Format(short))
	}
	c.labelTicks()
	return c
}

// sampleLayouts returns the formats of times for the cursor and for the axis.
func sampleLayouts(starts []time.Time) (full, short string) {
	unit := report.Hour
	for _, longer := range []report.Bucket{report.Day, report.Month} {
		if !slices.ContainsFunc(starts, func(t time.Time) bool { return !longer.Start(t).Equal(t) }) {
			unit = longer
		}
	}
	full = bucketLayouts[unit].full

	// On a long axis, an hour is ambiguous without its day, and a day without its year.
	first, last := starts[0], starts[len(starts)-1]
	switch {
	case last.After(first.AddDate(1, 0, 0)):
		unit = report.Month
	case unit == report.Hour && last.After(first.AddDate(0, 0, 4)):
		unit = report.Day
	case unit == report.Hour && last.After(first.AddDate(0, 0, 1)):
		return full, "Mon 15:04"
	}
	return full, bucketLayouts[unit].short
}
