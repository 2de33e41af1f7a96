package figures

import (
	"context"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

const (
	// minElapsed is the least part of a step that tells its pace. One day of a week is enough.
	minElapsed = 1.0 / 8

	// minReference is the least count from which a line's rhythm is taken. Smaller counts are mostly chance.
	minReference = 10

	// minCovered limits the factor by which a count is scaled.
	minCovered = 1.0 / 20
)

// referenceDays is the distance from a partial step to the one whose rhythm it is taken to have. Months are compared by weekday too.
var referenceDays = map[report.Bucket]int{report.Day: 1, report.Week: 7, report.Month: 35}

// stepPart tells how much of a whole step a partial bucket covers. Weekends and nights are quiet, so time alone would invent falls.
type stepPart struct {
	bucket      int
	elapsed     float64 // part of the step's time
	part, whole tally   // the same days or hours of a neighboring step, and all of that step
}

// of returns the part of a whole step's count that the bucket covers for a line.
func (c stepPart) of(st state, l line) float64 {
	part, whole := c.part.total, c.whole.total
	if hasOwnRhythm := !st.split.isStacked() && c.whole.byKey != nil && l.Slot != sumSlot && l.Slot != totalSlot; hasOwnRhythm {
		part, whole = c.part.byKey[l.Key], c.whole.byKey[l.Key]
	}

	beganInReference := l.Began > 0 && c.bucket-1 <= l.Began
	if part < minReference || whole < part || beganInReference {
		return c.elapsed
	}
	return max(float64(part)/float64(whole), minCovered)
}

// stepParts describes each partial bucket whose pace can be told.
func (s *handler) stepParts(ctx context.Context, st state) (list []stepPart, err error) {
	step := st.period.Step
	if st.split.Shares {
		return nil, nil
	}

	// Versions come and go within a week, so each has the rhythm of all of them. It then has the same height in a stack and alone.
	rhythm := st.withFilters(slices.DeleteFunc(slices.Clone(st.filters), func(f report.Filter) bool { return slices.Contains(versions, f.Dimension) }))
	if st.split.isStacked() {
		rhythm.split = split{}
	}

	for i, start := range st.period.buckets() {
		if st.period.partial(start, st.now) == "" || start.After(st.now) {
			continue
		}

		part := st.period.bucket(start)
		covered, whole := report.Span{From: part.From, To: timex.Earliest(part.To, st.now)}, report.Span{From: start, To: step.Next(start)}
		c := stepPart{bucket: i, elapsed: float64(covered.To.Sub(covered.From)) / float64(whole.To.Sub(whole.From))}
		switch {
		case st.measure.Key.CountsSources() && step == report.Week: // its count is a daily average
			list = append(list, stepPart{bucket: i, elapsed: 1})
		case st.measure.Key.CountsSources(): // unique sources don't grow in proportion to time
		case c.elapsed >= minElapsed:
			if err := s.addReference(ctx, rhythm, &c, covered, whole); err != nil {
				return nil, err
			}
			list = append(list, c)
		}
	}
	return list, nil
}

// addReference counts the covered part and the whole of a step in the step before it, or after it if it is the chart's first.
func (s *handler) addReference(ctx context.Context, st state, c *stepPart, covered, whole report.Span) error {
	days := referenceDays[st.period.Step]
	if c.bucket > 0 {
		days = -days
	}
	shifted := func(span report.Span) report.Span {
		zone := st.period.Zone
		to := span.To.Truncate(time.Minute) // so that the answer can be reused
		return report.Span{From: span.From.In(zone).AddDate(0, 0, days), To: to.In(zone).AddDate(0, 0, days)}
	}

	// Only a step that the chart shows whole is a reference.
	reference := shifted(whole)
	if days == 0 || reference.From.Before(st.period.From) || reference.To.After(timex.Earliest(st.period.To, st.now)) {
		return nil
	}

	return report.UnlessExpired(parallel(ctx, func(ctx context.Context) (err error) {
		c.part, err = s.tally(ctx, st, shifted(covered))
		return err
	}, func(ctx context.Context) (err error) {
		c.whole, err = s.tally(ctx, st, reference)
		return err
	}))
}

// setCovered sets the Covered of all lines.
func setCovered(st state, lines []line, stepParts []stepPart) {
	isFirstCount := len(st.filters) == 0 && !slices.ContainsFunc(lines, func(l line) bool {
		return len(stepParts) > 0 && sum(l.Counts) > max(l.countAt(stepParts[len(stepParts)-1].bucket), 0)
	})
	if isFirstCount {
		return // a project's first downloads have no pace yet
	}

	for i := range lines {
		lines[i].Covered = map[int]float64{}
		for _, c := range stepParts {
			lines[i].Covered[c.bucket] = c.of(st, lines[i])
		}
	}
}

// countAt returns a line's count in a bucket, or [report.Unknown].
func (l line) countAt(bucket int) int64 {
	if bucket >= len(l.Counts) {
		return report.Unknown
	}
	return l.Counts[bucket]
}
