package figures

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
)

// chart is a time series. The server draws it as SVG, and the browser replaces that by an
// interactive chart.
type chart struct {
	Label string // description for screen readers

	Area, Line, Partial, Before string // paths in a view box of chartWidth × chartHeight
	Levels                      []level
	Ticks                       []tick
	Rows                        []chartRow // the same as a table, newest first
	Releases                    []release
	Lines                       []line // instead of Area, Line, Partial and Before
	Notes                       []note
	AddNote                     string // URL of the form for a note; empty: the user may not add one

	Data chartData
}

// Size of the paths' view box, which is stretched to the size on the page.
const (
	chartWidth  = 1000
	chartHeight = 204
)

type level struct {
	Y     string // from the top of the plot, in pixels
	Label string
}

type tick struct {
	X     string // in percent of the width
	Label string
	Odd   bool // hidden on small screens
}

type chartRow struct {
	Label   string
	Href    string // URL of the page for this day, week or month; empty for an hour
	Count   int64
	Before  int64
	Change  change
	Cells   []string // counts or shares of the lines
	Partial bool
}

// chartData is the input of chart.js.
type chartData struct {
	Measure      string   `json:"measure"`
	Now          []int64  `json:"now,omitempty"`
	Before       []int64  `json:"before,omitempty"`
	Labels       []string `json:"labels"`
	BeforeLabels []string `json:"beforeLabels,omitempty"`
	Short        []string `json:"short"`
	Ticks        []int    `json:"ticks"`
	Levels       []int64  `json:"levels"`
	Top          int64    `json:"top"`
	Partial      bool     `json:"partial"` // the last bucket is incomplete
	Starts       []string `json:"starts"`  // of buckets, as URL parameters
	Ends         []string `json:"ends"`

	Releases []release `json:"releases"`
	Notes    []note    `json:"notes"`
	Zoom     string    `json:"-"` // URL to which the browser adds from and to

	// Of a chart that is divided: its lines, the counts of all values, and whether levels are
	// shares in hundredths of a percent.
	Lines  []lineData `json:"lines,omitempty"`
	All    []int64    `json:"all,omitempty"`
	Shares bool       `json:"shares,omitempty"`

	Picture picture `json:"picture"`
}

// newAxis returns a chart with its horizontal axis.
func newAxis(st state) chart {
	p := st.period
	starts := p.buckets()
	d := chartData{Measure: st.measure.Label, Partial: st.now.Before(p.To) && len(starts) > 1, Zoom: zoom(st), Ticks: ticks(len(starts))}
	for _, t := range starts {
		d.Labels = append(d.Labels, t.Format(bucketLayouts[p.Step].full))
		d.Short = append(d.Short, t.Format(bucketLayouts[p.Step].short))
		from, to := bucketRange(t, p.Step)
		d.Starts = append(d.Starts, from)
		d.Ends = append(d.Ends, to)
	}
	c := chart{Data: d}
	for n, i := range d.Ticks {
		c.Ticks = append(c.Ticks, tick{
			X:     coordinate(100*position(i, len(starts))) + "%",
			Label: d.Short[i],
			Odd:   (len(d.Ticks)-1-n)%2 == 1,
		})
	}
	return c
}

// setLevels sets the vertical axis. Levels of shares are in percent, with 100 units each.
func (c *chart) setLevels(levels []int64, units int64) {
	top := levels[len(levels)-1]
	c.Data.Top = top * units
	for _, n := range levels {
		c.Data.Levels = append(c.Data.Levels, n*units)
		label := display.Compact(n)
		if units > 1 {
			label += "%"
		}
		c.Levels = append(c.Levels, level{Y: coordinate(chartHeight - float64(n)/float64(top)*chartHeight), Label: label})
	}
}

// draw sets the paths of a line for counts or shares. Negative ones are unknown.
func (c *chart) draw(l *line, values []int64) {
	whole := len(values)
	if c.Data.Partial {
		if whole--; values[whole] >= 0 {
			l.Partial = dot(values, whole, c.Data.Top)
		}
	}
	l.Path = polyline(values, whole, c.Data.Top)
}

// newCountLines returns a chart with the counts of some lines, without a table or data for scripts.
func newCountLines(st state, lines []line, label string) *chart {
	c, top := newAxis(st), int64(0)
	for _, l := range lines {
		top = max(top, highest(l.Counts))
	}
	c.setLevels(levels(top), 1)
	c.Label = label
	for _, l := range lines {
		if l.Slot > 0 {
			c.draw(&l, l.Counts)
			c.Lines = append(c.Lines, l)
		}
	}
	return &c
}

// highest returns the highest count, or 0 if none is known.
func highest(counts []int64) (top int64) {
	for _, n := range counts {
		top = max(top, n)
	}
	return top
}

// sum adds up the counts that are known.
func sum(counts []int64) (total int64) {
	for _, n := range counts {
		total += max(n, 0)
	}
	return total
}

// newChart returns the chart of a period and the previous one.
func newChart(st state, now, before []report.Point) chart {
	p := st.period
	starts := p.buckets()
	earlier, _, _ := p.compared(st.compare)
	earlierStarts := earlier.buckets()

	c := newAxis(st)
	d := &c.Data
	d.Now, d.Before = fill(starts, now), make([]int64, len(starts))
	// Months differ in length, so buckets are compared by their position.
	copy(d.Before, fill(earlierStarts, before))

	peak, total := highest(d.Now), sum(d.Now)
	at := slices.Index(d.Now, peak)
	c.setLevels(levels(max(peak, highest(d.Before))), 1)
	for i := range starts {
		label := ""
		if i < len(earlierStarts) {
			label = earlierStarts[i].Format(bucketLayouts[p.Step].full)
		}
		d.BeforeLabels = append(d.BeforeLabels, label)
	}

	c.Label = fmt.Sprintf("%s per %s, %s.", st.measure.Label, p.Step, p)
	switch {
	case total == 0:
		c.Label += " None."
	case st.measure.Key == report.UniqueSources:
		c.Label += fmt.Sprintf(" Most: %s, %s.", display.Number(peak), d.Labels[at])
	default:
		c.Label += fmt.Sprintf(" %s in all. Most: %s, %s.", display.Number(total), display.Number(peak), d.Labels[at])
	}

	whole := d.Now
	if d.Partial {
		whole = d.Now[:len(d.Now)-1]
		c.Partial = dot(d.Now, len(d.Now)-1, d.Top)
	}
	c.Line = polyline(d.Now, len(whole), d.Top)
	c.Area = area(d.Now, len(whole), d.Top)
	c.Before = polyline(d.Before, len(d.Before), d.Top)
	for i := len(starts) - 1; i >= 0; i-- {
		c.Rows = append(c.Rows, chartRow{
			Label:   d.Labels[i],
			Href:    bucketHref(st, starts[i]),
			Count:   d.Now[i],
			Before:  d.Before[i],
			Change:  changeOf(d.Now[i], d.Before[i]),
			Partial: d.Partial && i == len(starts)-1,
		})
	}
	return c
}

// bucketHref returns the URL of the page for one bucket, or "" for an hour.
func bucketHref(st state, start time.Time) string {
	if st.period.Step == report.Hour {
		return ""
	}
	return st.withPeriod(period{Key: customPeriod, From: start, To: st.period.Step.Next(start), Zone: st.period.Zone}).href()
}

// addReleases marks releases on the chart.
func (c *chart) addReleases(marks []release) {
	c.Releases, c.Data.Releases = marks, marks
	for i, m := range marks {
		c.Label += []string{" First downloads:", ","}[min(i, 1)] + " version " + m.Version + ", " + c.Data.Labels[m.Bucket]
	}
	if len(marks) > 0 {
		c.Label += "."
	}
}

// removePrevious removes the previous period, if its events have expired.
func (c *chart) removePrevious() {
	c.Before, c.Data.Before = "", []int64{}
	for i := range c.Rows {
		c.Rows[i].Before, c.Rows[i].Change = report.Unknown, change{}
	}
}

// zoom returns the URL of the page without its period.
func zoom(st state) string {
	p := period{Key: defaultPeriod, Zone: st.period.Zone}
	return st.withPeriod(p).href()
}

// bucketRange returns a bucket as the URL parameters from and to.
func bucketRange(t time.Time, step report.Bucket) (from, to string) {
	end := step.Next(t)
	if step == report.Hour {
		return t.Format(hourLayout), end.Format(hourLayout)
	}
	return t.Format(dateLayout), report.DaysAfter(end, -1).Format(dateLayout)
}

// levels returns round numbers for the vertical axis, from zero up to top or more.
func levels(top int64) []int64 {
	if top <= 4 {
		top = max(top, 1)
		out := make([]int64, top+1)
		for i := range out {
			out[i] = int64(i)
		}
		return out
	}
	rough := float64(top) / 4
	magnitude := math.Pow(10, math.Floor(math.Log10(rough)))
	step := int64(10 * magnitude)
	for _, f := range []float64{1, 2, 2.5, 5} {
		// Counts are integers, so 2.5 is no useful step.
		if s := f * magnitude; s >= rough && s == math.Trunc(s) {
			step = int64(s)
			break
		}
	}
	var out []int64
	for n := int64(0); ; n += step {
		out = append(out, n)
		if n >= top {
			return out
		}
	}
}

// ticks returns the buckets with a label on the horizontal axis: at most eight, evenly spaced,
// with the last one.
func ticks(n int) []int {
	every := 1
	for _, every = range []int{1, 2, 3, 4, 6, 7, 8, 12, 14, 24, 26, 28, 36, 48} {
		if (n+every-1)/every <= 8 {
			break
		}
	}
	var out []int
	for i := n - 1; i >= 0; i -= every {
		out = append(out, i)
	}
	slices.Reverse(out)
	return out
}

// position returns the horizontal position of the i-th of n buckets, from 0 to 1.
func position(i, n int) float64 {
	if n < 2 {
		return 0
	}
	return float64(i) / float64(n-1)
}

// polyline returns the path through counts[:to], without those that are negative. A single
// point becomes a short line to be visible.
func polyline(counts []int64, to int, top int64) string {
	var points []string
	for i, n := range counts[:to] {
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

// dot returns a line of zero length, which round line ends turn into a dot.
func dot(counts []int64, i int, top int64) string { return "M" + point(counts, i, top) + "h0" }

// area returns the path around the area below counts[:to].
func area(counts []int64, to int, top int64) string {
	if to < 2 {
		return ""
	}
	return fmt.Sprintf("%sL%s %dL0 %[3]dZ", polyline(counts, to, top), coordinate(chartWidth*position(to-1, len(counts))), chartHeight)
}

func point(counts []int64, i int, top int64) string {
	return coordinate(chartWidth*position(i, len(counts))) + " " + coordinate(chartHeight-float64(counts[i])/float64(max(top, 1))*chartHeight)
}

// coordinate formats a coordinate with one decimal.
func coordinate(v float64) string {
	return strings.TrimSuffix(strconv.FormatFloat(v, 'f', 1, 64), ".0")
}

// sparkline returns the path of a small chart without axes.
func sparkline(counts []int64) string {
	if len(counts) < 2 {
		return ""
	}
	return polyline(counts, len(counts), highest(counts))
}

// change is the difference to the previous period.
type change struct {
	Text string // empty: no comparison
	Up   bool
	Down bool
}

// signed returns the change as "+5%".
func (c change) signed() string {
	switch {
	case c.Up && c.Text != "new":
		return "+" + c.Text
	case c.Down:
		return "−" + c.Text
	}
	return c.Text
}

func changeOf(now, before int64) change {
	switch {
	case before == 0 && now == 0:
		return change{}
	case before == 0:
		return change{Text: "new", Up: true}
	case now == before:
		return change{Text: "0%"}
	}
	c := change{Up: now > before, Down: now < before}
	ratio := math.Abs(float64(now-before)) / float64(before)
	switch {
	case ratio >= 10:
		c.Text = "×" + display.Compact(int64(float64(now)/float64(before)))
	case ratio >= 0.1:
		c.Text = strconv.FormatFloat(ratio*100, 'f', 0, 64) + "%"
	default:
		c.Text = strconv.FormatFloat(ratio*100, 'f', 1, 64) + "%"
	}
	return c
}
