package figures

import (
	"cmp"
	"context"
	"hash/fnv"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/ui/page"
)

// split divides the chart by a dimension, with a line for each chosen value.
type split struct {
	By     report.Dimension // empty: one line for all
	Values [maxLines]*string
	Shares bool // draw shares of the total instead of counts
}

const (
	// maxLines is the maximum number of lines. Each slot has its own color and dashes, so a value
	// keeps them while others are added or removed.
	maxLines = 6

	// firstLines is the number of lines if no value was chosen.
	firstLines = 5
)

// versions are the dimensions that combine versions.
var versions = []report.Dimension{report.ByVersion, report.ByMinorVersion, report.ByMajorVersion}

// comparable returns the dimensions by which the chart offers to be divided.
func (st state) comparable() []report.Dimension {
	all := []report.Dimension{report.ByVersion, report.ByCountry, report.ByClient, report.ByPlatform}
	if st.secret != "" {
		return all
	}
	if st.company == "" {
		all = append(all, report.ByCompany)
	}
	if st.pkg == nil {
		all = slices.Insert(all, 0, report.ByPackage)
	}
	return all
}

// splittable reports whether the chart can be divided by a dimension.
func (st state) splittable(d report.Dimension) bool {
	switch {
	case d == report.ByPackage:
		return slices.Contains(st.comparable(), d)
	case st.secret != "":
		return slices.Contains(sharedDimensions, d)
	}
	_, ok := dimensionOf(string(d))
	return ok && d != report.ByVariable
}

// readSplit reads how the chart is divided.
func (s *handler) readSplit(ctx context.Context, st *state, v url.Values) {
	by := report.Dimension(v.Get("by"))
	if by == "" {
		return
	}
	if !st.splittable(by) {
		if page.Readable(string(by)) {
			st.notices = append(st.notices, "The chart can’t be divided by “"+string(by)+"”. Choose one of the links above it.")
		}
		return
	}
	st.split = split{By: by, Shares: v.Get("shares") == "1"}
	for i := range st.split.Values {
		if key := lineParameter(i); v.Has(key) && page.Readable(v.Get(key)) {
			value := display.CodeOf(string(by), v.Get(key))
			if st.split.slot(value) < 0 {
				st.split.Values[i] = &value
			}
		}
	}
	s.chooseLines(ctx, st, s.opts.Budget)
}

// chooseLines chooses the largest values if none were chosen.
func (s *handler) chooseLines(ctx context.Context, st *state, limit time.Duration) {
	if st.split.By == "" || st.split.count() > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	rows, err := s.opts.Reports.Top(ctx, st.additive().query(), st.split.By, firstLines+2)
	if err != nil {
		return // panels are late, and choose again when they are loaded
	}
	for _, row := range rows {
		st.split.addFirst(row.Key)
	}
}

func lineParameter(i int) string { return "line" + strconv.Itoa(i+1) }

// pairs returns the URL parameters.
func (s split) pairs() [][2]string {
	if s.By == "" {
		return nil
	}
	pairs := [][2]string{{"by", string(s.By)}}
	for i, value := range s.Values {
		if value != nil {
			pairs = append(pairs, [2]string{lineParameter(i), *value})
		}
	}
	if s.Shares {
		pairs = append(pairs, [2]string{"shares", "1"})
	}
	return pairs
}

// slot returns the slot of a value, or -1.
func (s *split) slot(value string) int {
	return slices.IndexFunc(s.Values[:], func(v *string) bool { return v != nil && *v == value })
}

func (s *split) count() (n int) {
	for _, v := range s.Values {
		if v != nil {
			n++
		}
	}
	return n
}

// add adds a value if there is a free slot. It begins with a slot that depends on the value, so
// that the same country usually has the same color everywhere.
func (s *split) add(value string) {
	h := fnv.New32a()
	_, _ = h.Write([]byte(value)) // it never fails
	for i := range s.Values {
		if slot := (int(h.Sum32()%maxLines) + i) % maxLines; s.Values[slot] == nil {
			s.Values[slot] = &value
			return
		}
	}
}

// addFirst adds a known value if it is among the first lines.
func (s *split) addFirst(value string) {
	if value != "" && value != report.Others && s.count() < firstLines {
		s.add(value)
	}
}

// toggled returns the URL of the page with a line added or removed, or "" if there is no free
// slot. Without its last line, the chart isn't divided.
func (st state) toggled(by report.Dimension, value string) string {
	if st.split.By != by {
		st.split = split{By: by, Shares: st.split.Shares}
	}
	if i := st.split.slot(value); i >= 0 {
		st.split.Values[i] = nil
	} else if st.split.count() == maxLines {
		return ""
	} else {
		st.split.add(value)
	}
	if st.split.count() == 0 {
		st.split = split{}
	}
	return st.href()
}

// queryLines returns the query for the values that have a line.
func (st state) queryLines() report.Query {
	f := report.Filter{Dimension: st.split.By}
	for _, value := range st.split.Values {
		if value != nil {
			f.Values = append(f.Values, *value)
		}
	}
	return st.query().Where(f)
}

// line is a value of the dimension that divides the chart.
type line struct {
	Key    string
	Slot   int // 1 to maxLines: its color and dashes
	Label  string
	Remove string // URL without it
	Count  int64
	Share  string
	Change change // from the previous period

	Path, Partial string  // in a view box of chartWidth × chartHeight
	Counts        []int64 // by bucket
}

// lineData is a line for chart.js.
type lineData struct {
	Slot   int     `json:"slot"`
	Label  string  `json:"label"`
	Counts []int64 `json:"counts"`
	Total  string  `json:"total"` // for the image
}

// divided loads the lines. One query returns all of them.
func (s *handler) divided(ctx context.Context, st state, p *series) {
	d := labeled(st.split.By)
	if st.measure.Key == report.UniqueSources {
		p.Hint = "Unique sources can’t be divided, so the chart shows downloads."
		st = st.additive()
	}
	p.By, p.Measure = d, st.measure
	p.Files = st.files("/download/over/" + string(d.Key))
	var strands []report.ValueSeries
	var all []report.Point
	var list report.Changes
	var marks []release
	questions := []func(context.Context) error{
		func(ctx context.Context) (err error) {
			strands, err = s.opts.Reports.Stack(ctx, st.queryLines(), st.period.Step, d.Key, maxLines)
			return err
		},
		into(&all, s.points, st),
		into(&list, s.lister(d.Key, listLength(d.Key)), st), // the same query as that of the list below the chart
	}
	if !slices.Contains(versions, d.Key) {
		questions = append(questions, into(&marks, s.releases, st))
	}
	err := parallel(ctx, questions...)
	s.settle(ctx, &p.frame, err)
	if err != nil {
		return
	}
	names := s.namer(st)
	counts, changes := map[string][]int64{}, map[string]change{}
	for _, strand := range strands {
		counts[strand.Key] = strand.Counts
	}
	for _, c := range slices.Concat(list.Rows, list.Moved) {
		if list.Compared {
			changes[c.Key] = changeOf(c.Count, c.Before)
		}
	}
	var lines []line
	for i, value := range st.split.Values {
		if value == nil {
			continue
		}
		l := line{
			Key: *value, Slot: i + 1, Label: names.label(d.Key, *value), Remove: st.toggled(d.Key, *value),
			Change: changes[*value], Counts: make([]int64, len(st.period.buckets())),
		}
		copy(l.Counts, counts[*value])
		lines = append(lines, l)
	}
	for _, row := range list.Rows[:min(len(list.Rows), listLength(d.Key))] {
		if st.split.slot(row.Key) < 0 {
			if href := st.toggled(d.Key, row.Key); href != "" {
				p.Others = append(p.Others, page.Link{Label: names.label(d.Key, row.Key), Href: href})
			}
		}
	}
	p.Chart = newLines(st, d, lines, fill(st.period.buckets(), all))
	p.Chart.addReleases(marks)
	p.Chart.Data.Picture = s.picture(st, p.Heading())
	p.Chart.addNotes(s.notes(st))
}

// newLines returns the chart of several lines. all are the counts of all values.
func newLines(st state, d dimension, lines []line, all []int64) chart {
	c := newAxis(st)
	total, top := sum(all), int64(0)
	for i := range lines {
		lines[i].Count = sum(lines[i].Counts)
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(b.Count, a.Count) })
	drawn := make([][]int64, len(lines))
	for i := range lines {
		l := &lines[i]
		drawn[i] = slices.Clone(l.Counts)
		for j, n := range l.Counts {
			if st.split.Shares {
				drawn[i][j] = basisPoints(n, all[j])
			}
			top = max(top, drawn[i][j])
		}
		l.Share = display.Percent(l.Count, total)
	}
	if st.split.Shares {
		c.setLevels(levels((top+99)/100), 100)
	} else {
		c.setLevels(levels(top), 1)
	}
	for j := len(all) - 1; j >= 0; j-- {
		row := chartRow{Label: c.Data.Labels[j], Href: bucketHref(st, st.period.buckets()[j]), Partial: c.Data.Partial && j == len(all)-1}
		for _, l := range lines {
			cell := display.Number(l.Counts[j])
			if st.split.Shares {
				cell = display.Percent(l.Counts[j], all[j])
			}
			row.Cells = append(row.Cells, cell)
		}
		c.Rows = append(c.Rows, row)
	}
	var said []string
	for i := range lines {
		l := &lines[i]
		c.draw(l, drawn[i])
		said = append(said, l.Label+" "+display.Number(l.Count)+", "+l.Share)
		c.Data.Lines = append(c.Data.Lines, lineData{Slot: l.Slot, Label: l.Label, Counts: l.Counts, Total: display.Number(l.Count) + " (" + l.Share + ")"})
	}
	c.Data.All, c.Data.Shares = all, st.split.Shares

	c.Lines = lines
	c.Label = st.measure.Label + " per " + string(st.period.Step) + " by " + strings.ToLower(d.One) + ", " + st.period.String() + ": " + strings.Join(said, "; ") + "."
	return c
}

// basisPoints returns a share in hundredths of a percent, or -1 if the whole is zero.
func basisPoints(part, whole int64) int64 {
	if whole == 0 {
		return -1
	}
	return min(part, whole) * 10_000 / whole // an event may have arrived between the two queries
}

// addSplits adds the links that divide the chart, and those that change how it is drawn.
func (p *series) addSplits(st state) {
	link := func(by report.Dimension, label string) page.Link {
		there := st
		there.split = split{By: by, Shares: st.split.Shares}
		if by == "" {
			there.split = split{}
		}
		return page.Link{Label: label, Href: there.href(), Current: by == st.split.By}
	}
	for _, key := range st.comparable() {
		l := link(key, labeled(key).Many)
		l.Current = l.Current || key == report.ByVersion && slices.Contains(versions, st.split.By)
		p.Splits = append(p.Splits, l)
	}
	if st.split.By == "" {
		return
	}
	p.Whole = link("", "").Href
	for _, shares := range []bool{false, true} {
		there := st
		there.split.Shares = shares
		p.Units = append(p.Units, page.Link{Label: map[bool]string{false: "Counts", true: "Shares"}[shares], Href: there.href(), Current: shares == st.split.Shares})
	}
	if slices.Contains(versions, st.split.By) {
		for i, key := range versions {
			p.Versions = append(p.Versions, link(key, []string{"Each", "Minor", "Major"}[i]))
		}
	}
}
