package figures

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
)

// Sample is the value of a series at one time.
type Sample struct {
	Time  time.Time // in UTC
	Label string    // of the series
	Value float64   // NaN or infinite: unknown
}

// SampleChart is the reports' chart for data that isn't from a report. The template _samples.gohtml draws it.
type SampleChart struct {
	Chart   *chart
	Omitted int  // number of series without a line
	HasGaps bool // a line lacks a value for some time
}

// NewSampleChart returns a chart of the largest series. Samples may be in any order. It returns nil if
// their times have no common step, if a series has two samples for one time, or if no value is known.
func NewSampleChart(description string, samples []Sample) *SampleChart {
	starts := sampleBuckets(samples)
	all := groupSamples(samples)
	if starts == nil || all == nil {
		return nil
	}

	shown := all[:min(len(all), maxLines)]
	axis, ok := newValueAxis(shown)
	if !ok {
		return nil
	}

	c := newSampleAxis(starts)
	c.Label = description
	axis.addLevels(c)

	result := &SampleChart{Chart: c, Omitted: len(all) - len(shown)}
	for i, s := range shown {
		l := s.line(c, axis, i+1)
		c.Lines = append(c.Lines, l)
		result.HasGaps = result.HasGaps || slices.Contains(l.Values, report.Unknown)
	}
	spread(c.Lines)
	c.Data.Lines = c.Lines
	return result
}

// sampleSeries is the samples with one label.
type sampleSeries struct {
	label  string
	values map[int64]float64 // by Unix time
	size   float64           // sum of the absolute values
}

// groupSamples returns the series, largest first, or nil if one has two samples for a time.
func groupSamples(samples []Sample) []*sampleSeries {
	byLabel := map[string]*sampleSeries{}
	for _, sample := range samples {
		s := byLabel[sample.Label]
		if s == nil {
			s = &sampleSeries{label: sample.Label, values: map[int64]float64{}}
			byLabel[sample.Label] = s
		}
		if _, ok := s.values[sample.Time.Unix()]; ok {
			return nil
		}

		s.values[sample.Time.Unix()] = sample.Value
		if isDrawable(sample.Value) {
			s.size += math.Abs(sample.Value)
		}
	}

	return slices.SortedFunc(maps.Values(byLabel), func(a, b *sampleSeries) int {
		return cmp.Or(cmp.Compare(b.size, a.size), cmp.Compare(a.label, b.label))
	})
}

// isDrawable reports whether a value is a number for which an axis doesn't overflow.
func isDrawable(v float64) bool { return math.Abs(v) < 1e300 }

// maxSampleName is the number of letters that fit at the end of a line on a phone. The legend has the whole label.
const maxSampleName = 10

// line draws the series, and labels its end with the last known value. A missing sample leaves a gap, because there is no telling
// whether the value was zero, unchanged or filtered out.
func (s *sampleSeries) line(c *chart, axis valueAxis, slot int) line {
	heights := slices.Repeat([]int64{report.Unknown}, len(c.starts))
	l := line{Slot: slot, Label: s.label, Counts: heights, Values: heights, Texts: make([]string, len(c.starts))}

	for i, start := range c.starts {
		v, ok := s.values[start.Unix()]
		if !ok || !isDrawable(v) {
			continue
		}

		heights[i], l.Texts[i] = axis.height(v), exactValue(v)
		l.End = lineEnd{Name: clipTo(s.label, maxSampleName), Value: "last: " + shortValue(v), Y: c.y(heights[i]), Dot: dot(heights, i, axisHeight)}
	}
	l.Path, l.Dots = pathWithGaps(heights)
	return l
}

// pathWithGaps returns a path that joins only adjacent heights, and dots for those without a neighbor.
func pathWithGaps(heights []int64) (path, dots string) {
	isKnown := func(i int) bool { return i >= 0 && i < len(heights) && heights[i] >= 0 }

	var joined, alone strings.Builder
	for i := range heights {
		switch {
		case !isKnown(i):
		case isKnown(i - 1):
			joined.WriteString("L" + point(heights, i, axisHeight))
		case isKnown(i + 1):
			joined.WriteString("M" + point(heights, i, axisHeight))
		default:
			alone.WriteString(dot(heights, i, axisHeight))
		}
	}
	return joined.String(), alone.String()
}

// valueAxis is a vertical axis that includes zero. A chart draws only integers from zero up, so the
// axis converts fractions and negative numbers to heights from 0 to axisHeight.
type valueAxis struct {
	step        float64 // between levels
	first, last int     // the lowest and the highest level, in steps
}

const axisHeight = 1_000_000

// newValueAxis returns an axis with round levels. ok is false if no value is known.
func newValueAxis(list []*sampleSeries) (axis valueAxis, ok bool) {
	var low, high float64
	areWhole := true
	for _, s := range list {
		for _, v := range s.values {
			if isDrawable(v) {
				low, high, ok = min(low, v), max(high, v), true
				areWhole = areWhole && isWholeValue(v)
			}
		}
	}

	// levels needs an integer, so the range is scaled to three digits.
	span, unit := high-low, 1.0
	if !areWhole {
		unit = math.Pow10(max(int(math.Floor(math.Log10(span)))-2, -300))
	}
	axis.step = float64(levels(int64(math.Ceil(span / unit)))[1]) * unit

	axis.first = int(math.Floor(low / axis.step))
	axis.last = max(int(math.Ceil(high/axis.step)), axis.first+1)
	return axis, ok
}

func (a valueAxis) height(v float64) int64 {
	return int64(math.Round((v/a.step - float64(a.first)) / float64(a.last-a.first) * axisHeight))
}

func (a valueAxis) addLevels(c *chart) {
	c.Data.Top = axisHeight
	for i := a.first; i <= a.last; i++ {
		v := float64(i) * a.step
		c.Levels = append(c.Levels, level{Y: coordinate(c.y(a.height(v))) + "%", Label: shortValue(v)})
	}
}

func isWholeValue(v float64) bool { return v == math.Trunc(v) && math.Abs(v) < 1<<53 }

// exactValue formats a value for the cursor.
func exactValue(v float64) string {
	if isWholeValue(v) {
		return display.Number(int64(v))
	}
	return withDigits(v, 10)
}

// shortValue formats a value for the margins of the chart.
func shortValue(v float64) string {
	rounded := math.Round(v)
	if math.Abs(v) >= 100 && isWholeValue(rounded) {
		return display.Compact(int64(rounded))
	}
	return withDigits(v, 3)
}

// withDigits rounds a value to significant digits. It has the same minus sign as [display.Number].
func withDigits(v float64, digits int) string {
	text := strconv.FormatFloat(math.Abs(v), 'g', digits, 64)
	if v < 0 {
		return "−" + text
	}
	return text
}
