package figures

import (
	"slices"
	"strconv"
	"strings"
)

// position returns the horizontal position of the i-th of n buckets, from 0 to 1.
func position(i, n int) float64 {
	if n < 2 {
		return 0
	}
	return float64(i) / float64(n-1)
}

// polyline returns the path through counts, without those that are negative. A single
// point becomes a short line to be visible.
func polyline(counts []int64, top int64) string {
	var points []string
	for i, n := range counts {
		if n >= 0 {
			points = append(points, point(counts, i, top))
		}
	}
	switch len(points) {
	case 0:
		return ""
	case 1:
		return "M" + points[0] + "h6"
	}
	return "M" + strings.Join(points, "L")
}

// interrupted returns the path through counts that ends before each negative one, and the dots of the counts without a neighbor.
func interrupted(counts []int64, top int64) (path, dots string) {
	isKnown := func(i int) bool { return i >= 0 && i < len(counts) && counts[i] >= 0 }
	for i := range counts {
		switch {
		case !isKnown(i):
		case isKnown(i - 1):
			path += "L" + point(counts, i, top)
		case isKnown(i + 1):
			path += "M" + point(counts, i, top)
		default:
			dots += dot(counts, i, top)
		}
	}
	return path, dots
}

// area returns the closed path between heights and a floor, without the buckets whose height is negative. A single bucket becomes a
// column to be visible.
func area(heights, floor []int64, top int64) string {
	var upper, lower []string
	for i, n := range heights {
		if n >= 0 {
			upper, lower = append(upper, point(heights, i, top)), append(lower, point(floor, i, top))
		}
	}
	slices.Reverse(lower)

	switch len(upper) {
	case 0:
		return ""
	case 1:
		width := 12.0
		if lastKnown(heights) > 0 { // stay inside the chart
			width = -width
		}
		return "M" + lower[0] + "L" + upper[0] + "h" + coordinate(width) + "V" + coordinate(ordinate(floor[lastKnown(heights)], top)) + "Z"
	}
	return "M" + strings.Join(append(upper, lower...), "L") + "Z"
}

// dot returns a line of zero length, which round line ends turn into a dot.
func dot(counts []int64, i int, top int64) string { return "M" + point(counts, i, top) + "h0" }

func point(counts []int64, i int, top int64) string {
	return coordinate(chartWidth*position(i, len(counts))) + " " + coordinate(ordinate(counts[i], top))
}

// ordinate returns the vertical position of a height in the view box.
func ordinate(height, top int64) float64 {
	return chartHeight - float64(height)/float64(max(top, 1))*chartHeight
}

// coordinate formats a coordinate with one decimal.
func coordinate(v float64) string {
	return strings.TrimSuffix(strconv.FormatFloat(v, 'f', 1, 64), ".0")
}
