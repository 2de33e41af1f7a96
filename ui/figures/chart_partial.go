package figures

import (
	"fmt"
	"math"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
)

// The first and the last bucket of a chart may be partial. Their counts would look like a rise and a fall, so they are drawn as
// dotted ends that are no lower than the whole bucket beside them. The cursor, the table and files have the real counts.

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

// raisePartial raises the lines in partial buckets to the heights of their neighbors. A stack is stretched as a whole, so that it
// shows a release that is younger than the last whole bucket.
func (c *chart) raisePartial() {
	for _, l := range c.Lines {
		// The top of a stack is its last line, which is thus the last to be changed.
		outline := l.Values
		if c.Data.Stacked {
			outline = c.Lines[len(c.Lines)-1].Values
		}

		for _, i := range c.partialBuckets(l.Values) {
			j := c.neighbor(l.Values, i)
			switch {
			case j < 0 || i < l.Began || outline[i] >= outline[j]:
			case outline[i] == 0:
				l.Values[i] = l.Values[j]
			default:
				l.Values[i] = int64(math.Round(float64(l.Values[i]) * float64(outline[j]) / float64(outline[i])))
			}
		}
	}
}

// labelPartial labels each dotted end above its highest line, and explains them.
func (c *chart) labelPartial(st state, shares bool) {
	const gap, textHeight = 4, 5 // in percent of the height

	tops := slices.Repeat([]int64{report.Unknown}, len(c.starts))
	for _, l := range c.Lines {
		for i, n := range l.Values {
			tops[i] = max(tops[i], n)
		}
	}

	for _, i := range c.partialBuckets(tops) {
		end := partialEnd{Text: c.Data.Partial[i], Bucket: i, X: c.x(float64(i)), Y: math.Round(c.y(tops[i])) - gap}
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
	case shares:
		c.Data.AboutPartial = fmt.Sprintf("A dotted end is a partial %s.", step)
	default:
		c.Data.AboutPartial = fmt.Sprintf("A dotted end is a partial %s, drawn no lower than the %[1]s beside it.", step)
	}
}
