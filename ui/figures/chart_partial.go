package figures

import (
	"fmt"
	"math"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
)

// The first and the last bucket of a chart may be partial. Their counts would look like a rise and a fall, so they are drawn as
// dotted ends at their pace for a whole step. The cursor, the table and files have the real counts.

// partialEnd is the label of a dotted end.
type partialEnd struct {
	Text   string  `json:"text"` // "3 of 7 days"
	Bucket int     `json:"bucket"`
	X      string  `json:"-"` // in percent of the width
	Y      float64 `json:"y"` // in percent of the height
}

// whole returns the values of whole buckets. The others are unknown.
func (c *chart) whole(values []int64) []int64 {
	whole := slices.Clone(values)
	for _, i := range c.partialBuckets(values) {
		whole[i] = report.Unknown
	}
	return whole
}

// partialBuckets returns the partial buckets whose value is known.
func (c *chart) partialBuckets(values []int64) (buckets []int) {
	for i, n := range values {
		if n >= 0 && c.Data.Partial[i] != "" {
			buckets = append(buckets, i)
		}
	}
	return buckets
}

// neighbor returns the whole bucket with a known value that is nearest to the partial bucket i, or -1.
func (c *chart) neighbor(values []int64, i int) int {
	if i == 0 {
		return slices.IndexFunc(c.whole(values), func(n int64) bool { return n >= 0 })
	}
	return lastKnown(c.whole(values))
}

// dottedEnd returns only the values of the partial bucket i and of its neighbor, and reports whether it has one.
func (c *chart) dottedEnd(values []int64, i int) (end []int64, isJoined bool) {
	end = slices.Repeat([]int64{report.Unknown}, len(values))
	end[i] = values[i]

	j := c.neighbor(values, i)
	if j >= 0 {
		end[j] = values[j]
	}
	return end, j >= 0
}

// pacePartial scales the lines in partial buckets to a whole step. If the pace is unknown, the bucket isn't drawn, unless it has
// already outgrown its neighbor.
func (c *chart) pacePartial() {
	counting := slices.DeleteFunc(slices.Clone(c.Lines), func(l line) bool { return l.IsLevel || l.Dashed }) // they share Values with c.Lines

	totals := slices.Repeat([]int64{report.Unknown}, len(c.starts))
	for _, l := range counting {
		for i, n := range l.Values {
			if n >= 0 {
				totals[i] = max(totals[i], 0) + n
			}
		}
	}

	for _, i := range c.partialBuckets(totals) {
		j := c.neighbor(totals, i)
		if j < 0 {
			continue // nothing is beside it, so it can't look like a rise or a fall
		}

		for _, l := range counting {
			switch covered := l.Covered[i]; {
			case l.Values[i] < 0 || max(i, j) <= l.Began && l.Began > 0:
			case covered > 0:
				l.Values[i] = int64(math.Round(float64(l.Values[i]) / covered))
				c.paced = c.paced || covered < 1
			case totals[i] < totals[j]:
				l.Values[i] = report.Unknown
			}
		}
	}
}

// labelPartial labels each dotted end above its highest line, and explains them.
func (c *chart) labelPartial(st state) {
	const gap, textHeight = 4, 5 // in percent of the height

	tops := slices.Repeat([]int64{report.Unknown}, len(c.starts))
	for _, l := range c.Lines {
		for i, n := range l.Values {
			tops[i] = max(tops[i], n)
		}
	}

	for _, i := range c.partialBuckets(tops) {
		dotted, _ := c.dottedEnd(tops, i) // the label stands above all of it, so that a falling end doesn't cross it
		end := partialEnd{Text: c.Data.Partial[i], Bucket: i, X: c.x(float64(i)), Y: math.Round(c.y(highest(dotted))) - gap}
		switch hasRoomAbove := end.Y >= textHeight; {
		case hasRoomAbove:
		case c.Data.Stacked: // the top of a stack is crowded with thin areas
			end.Y = 50
		default:
			end.Y += 2*gap + textHeight
		}

		part := st.period.bucket(c.starts[i])
		if days := part.days(); days > 0 && !part.To.After(st.now) {
			end.Text = fmt.Sprintf("%d of %d days", days, report.WholeDays(c.starts[i], st.period.Step.Next(c.starts[i])))
		}
		c.Data.PartialEnds = append(c.Data.PartialEnds, end)
	}

	switch step := st.period.Step; {
	case !slices.ContainsFunc(c.Lines, func(l line) bool { return l.Dotted != "" }):
	case !c.paced:
		c.Data.AboutPartial = fmt.Sprintf("A dotted end is a partial %s.", step)
	default:
		c.Data.AboutPartial = fmt.Sprintf("A dotted end is a partial %s, drawn at its pace for a whole %[1]s.", step)
	}
}
