package explain

import (
	"math"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/trend"
)

// WeeksFrom is a number of days. Periods at least this long are shown and compared in weeks.
const WeeksFrom = 60

// Around returns two equally long spans to compare, one before and one after a release. Both must fit into the parameter "known",
// the period for which counts exist. If inWeeks is true, each span is up to three whole weeks, and the week of the release is
// left out. Otherwise, or if no whole week fits, the spans are the seven days on each side of the release day. ok is false if
// even these don't fit. Days are in the time zone of known.From.
func Around(release time.Time, known report.Span, inWeeks bool) (before, after report.Span, ok bool) {
	release = release.In(known.From.Location())
	areKnown := func(before, after report.Span) bool {
		return !before.From.Before(known.From) && !after.To.After(known.To)
	}

	if inWeeks {
		for weeks := 3; weeks > 0; weeks-- {
			before, after = sides(release, report.Week, weeks*week)
			if areKnown(before, after) {
				return before, after, true
			}
		}
	}

	before, after = sides(release, report.Day, week)
	return before, after, areKnown(before, after)
}

// sides returns two spans of the given length in days, one on each side of the day or week that contains t.
func sides(t time.Time, gap report.Bucket, length int) (before, after report.Span) {
	start := gap.Start(t)
	end := gap.Next(start)
	return report.Span{From: report.DaysAfter(start, -length), To: start}, report.Span{From: end, To: report.DaysAfter(end, length)}
}

// step is a lasting change at a release.
type step struct {
	release       Release
	before, after float64 // downloads in the two spans that Around returns
}

// stepAt returns the step that a value made at one of the releases, or nil. It also reports whether the value made any step, even
// one that no release explains.
func (d *data) stepAt(v value, releases []Release) (found *step, stepped bool) {
	day, ok := d.stepOf(v)
	if !ok {
		return nil, false
	}

	known := report.Span{From: report.DaysAfter(d.First, d.began()), To: d.Period.To}

	nearest := math.MaxInt
	for _, r := range releases {
		delay := day - d.index(r.Time) // days from the release to the step
		if delay < -1 || delay > 2 {
			continue
		}
		if delay < 0 {
			delay = 3 // rank it last: a release before the step is the likelier cause
		}

		before, after, ok := Around(r.Time, known, d.inWeeks())
		s := step{release: r, before: v.sum(d.indexes(before)), after: v.sum(d.indexes(after))}
		sameDirection := (s.after-s.before)*v.change() > 0
		isChange := trend.Between(s.after, s.before).Moved()
		if ok && sameDirection && isChange && delay < nearest {
			found = &s
			nearest = delay
		}
	}
	return found, true
}

// inWeeks reports whether weeks are compared around a release. See [Input.Step].
func (d *data) inWeeks() bool {
	if d.Step == "" {
		return d.period.length() >= WeeksFrom
	}
	return d.Step != report.Day
}

// stepOf returns the first day of a value's new level, if a sudden and lasting step makes up most of its change.
func (d *data) stepOf(v value) (day int, ok bool) {
	// Multiplying by sign makes a change positive if it has the same direction as the value's overall change.
	sign := math.Copysign(1, v.change())
	end := len(v.counts)
	weekFrom := func(day int) float64 { return sign * v.sum(days{day, day + week}) }
	jump := func(day int) float64 {
		if day < week || day+week > end {
			return 0
		}
		return weekFrom(day) - weekFrom(day-week)
	}

	// The candidate is the day with the largest jump from one week to the next. The start of counting isn't a jump.
	for i := max(d.before.from, d.began()+week); i < end; i++ {
		if jump(i) > jump(day) {
			day = i
		}
	}
	height := jump(day)

	noise := v.noiseOf(2*week, v.sum(days{day - week, day + week}))
	explained := height / week * (float64(d.period.since(day)) - d.Scale*float64(d.before.since(day)))

	isNoise := height <= minDeviations*noise
	isMinor := explained < minShare*sign*v.change()
	isGradual := max(jump(day-week), jump(day+week)) > height/2
	if isNoise || isMinor || isGradual {
		return 0, false
	}

	// If there was a jump in the other direction in the three weeks before, this is only the return from a holiday or a peak.
	for i := day - 3*week; i < day; i++ {
		if jump(i) < -height/2 {
			return 0, false
		}
	}

	// Rule out a peak of a few days: the gain must still show in the last three days of the first week.
	gainAtEndOfWeek := sign * (v.sum(days{day + 4, day + week}) - v.sum(days{day + 4 - week, day}))
	if gainAtEndOfWeek < height/week {
		return 0, false
	}

	// The new level must last until the end of the period.
	for i := day; i+week <= end; i++ {
		if weekFrom(i)-weekFrom(day-week) < height/2 {
			return 0, false
		}
	}
	return day, true
}
