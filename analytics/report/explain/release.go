package explain

import (
	"math"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// WeeksFrom is the length in days from which a period is shown and compared in weeks.
const WeeksFrom = 60

// Around returns the days to compare before and after a release, which are equally many and within known.
// In weeks, they are up to three whole weeks on each side, without the week of the release. Otherwise, or
// if there is no such week yet, they are seven days on each side of its day. ok is false if those aren't known.
// Days are those of the zone of known.
func Around(release time.Time, known report.Span, inWeeks bool) (before, after report.Span, ok bool) {
	release = release.In(known.From.Location())
	sides := func(gap report.Bucket, length int) bool {
		start := gap.Start(release)
		before = report.Span{From: report.DaysAfter(start, -length), To: start}
		after = report.Span{From: gap.Next(start), To: report.DaysAfter(gap.Next(start), length)}
		return !before.From.Before(known.From) && !after.To.After(known.To)
	}
	for weeks := 3; inWeeks && weeks > 0; weeks-- {
		if sides(report.Week, weeks*week) {
			return before, after, true
		}
	}
	ok = sides(report.Day, week)
	return before, after, ok
}

// step is a lasting change at a release.
type step struct {
	release       Release
	before, after float64 // sums of the days of Around
}

// stepAt returns the release at which a value changed, or nil, and whether it made a step at all.
func (d *data) stepAt(v value, releases []Release) (found *step, stepped bool) {
	day, ok := d.stepOf(v)
	if !ok {
		return nil, false
	}
	began := slices.IndexFunc(d.total(anySender).counts, func(n float64) bool { return n > 0 })
	known := report.Span{From: report.DaysAfter(d.First, began), To: d.Period.To}
	inWeeks := d.Step != report.Day && (d.Step != "" || d.period.since(0) >= WeeksFrom)
	nearest := math.MaxInt
	for _, r := range releases {
		late := day - d.index(r.Time)
		if late < -1 || late > 2 {
			continue
		}
		if late < 0 {
			late = 3 // a release before the step is the likelier one
		}
		before, after, ok := Around(r.Time, known, inWeeks)
		s := step{r, v.sum(d.indexes(before)), v.sum(d.indexes(after))}
		if ok && late < nearest && (s.after-s.before)*v.change() > 0 {
			found, nearest = &s, late
		}
	}
	return found, true
}

// stepOf returns the first day of a value's new level, if a sudden and lasting step makes up most of its change.
func (d *data) stepOf(v value) (day int, ok bool) {
	sign, end := math.Copysign(1, v.change()), len(v.counts)
	weekFrom := func(day int) float64 { return sign * v.sum(days{day, day + week}) }
	jump := func(day int) float64 {
		if day < week || day+week > end {
			return 0
		}
		return weekFrom(day) - weekFrom(day-week)
	}
	for i := max(d.before.from, 0); i < end; i++ {
		if jump(i) > jump(day) {
			day = i
		}
	}
	height := jump(day)
	noise := v.noiseOf(2*week, v.sum(days{day - week, day + week}))
	explained := height / week * (float64(d.period.since(day)) - d.Scale*float64(d.before.since(day)))
	if height <= certain*noise || explained < major*sign*v.change() || max(jump(day-week), jump(day+week)) > height/2 {
		return 0, false
	}
	for i := day - 3*week; i < day; i++ {
		if jump(i) < -height/2 {
			return 0, false // the return from a holiday or a peak
		}
	}
	// A peak of a few days is over before the first week is.
	if sign*(v.sum(days{day + 4, day + week})-v.sum(days{day + 4 - week, day})) < height/week {
		return 0, false
	}
	for i := day; i+week <= end; i++ {
		if weekFrom(i)-weekFrom(day-week) < height/2 {
			return 0, false
		}
	}
	return day, true
}
