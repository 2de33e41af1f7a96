package figures

import (
	"cmp"
	"context"
	"hash/fnv"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/ui/page"
)

// split divides the chart by a dimension, with a line for each chosen value.
type split struct {
	By      report.Dimension // empty: one line for the total
	Senders bool             // without By: lines for people and automation too
	Values  [maxLines]*string
	Shares  bool // draw shares of the total instead of counts
}

const (
	// maxLines is the maximum number of lines. Each slot has its own color, so a value
	// keeps it while others are added or removed.
	maxLines = 6

	// firstLines is the number of lines if no value was chosen.
	firstLines = 5

	// undivided is the value of the URL parameter "by" that names the default, one line.
	undivided = "total"
)

// The version dimensions: first only the ones derived from the recorded version, then all of them.
var (
	recordedVersions = []report.Dimension{report.ByVersion, report.ByMinorVersion, report.ByMajorVersion}
	versions         = append([]report.Dimension{report.ByResolvedVersion}, recordedVersions...)
)

// comparable returns the dimensions by which the chart offers to be divided.
func (st state) comparable() []report.Dimension {
	all := []report.Dimension(append(st.versionGroup(), report.ByCountry, report.ByClient, report.ByPlatform))
	if st.company == "" && st.link == nil {
		all = append(all, report.ByCompany)
	}
	if st.pkg == nil && st.mayShow(report.ByPackage) {
		all = slices.Insert(all, 0, report.ByPackage)
	}
	return all
}

// splittable reports whether the chart can be divided by a dimension.
func (st state) splittable(d report.Dimension) bool {
	switch {
	case d == report.ByPackage:
		return slices.Contains(st.comparable(), d)
	case st.link != nil:
		return st.mayShow(d)
	}
	_, ok := dimensionOf(string(d))
	return ok && d != report.ByVariable
}

// readSplit reads how the chart is divided.
func (s *handler) readSplit(ctx context.Context, st *state, v url.Values) {
	by := report.Dimension(v.Get("by"))
	if by == "" || by == report.BySender || by == undivided {
		st.split.Senders = by == report.BySender
		return
	}
	if !st.splittable(by) {
		if page.Readable(string(by)) {
			st.notices = append(st.notices, "The chart can’t be split by “"+string(by)+"”. Choose an option from its menu.")
		}
		return
	}
	st.split = split{By: by, Shares: v.Get("shares") == "1"}
	for i := range st.split.Values {
		if key := lineParameter(i); v.Has(key) && page.Readable(v.Get(key)) {
			value := display.CodeOf(string(by), v.Get(key))
			if st.split.slot(value) < 0 && !st.split.isRest(value) {
				st.split.Values[i] = &value
			}
		}
	}
	s.chooseLines(ctx, st, s.opts.Budget)
}

// chooseLines chooses the newest release and the largest values, if none were chosen.
func (s *handler) chooseLines(ctx context.Context, st *state, limit time.Duration) {
	if st.split.By == "" || st.split.count() > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	length := firstLines + 2
	if st.split.isStacked() {
		length = searchedVersions
	}
	rows, err := s.opts.Reports.Top(ctx, st.additive().query(), st.split.By, length)
	if err != nil {
		return // the panels will be late too, and the lines are chosen again when the browser loads them
	}

	if st.split.isStacked() && !slices.ContainsFunc(versions, st.filtersBy) {
		ctx, cancel := context.WithTimeout(ctx, limit/4) // a slow host must not hold up the page
		defer cancel()
		st.split.addNewest(st.pkg, s.listed(ctx, st.pkg), rows)
	}
	for _, row := range rows {
		st.split.addFirst(row.Key)
	}
}

func lineParameter(i int) string { return "line" + strconv.Itoa(i+1) }

// pairs returns the URL parameters.
func (s split) pairs() [][2]string {
	if s.Senders {
		return [][2]string{{"by", string(report.BySender)}}
	}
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

// addFirst adds a line for a value, unless the chart already has [firstLines] lines or that one. It ignores "" and [report.Others].
func (s *split) addFirst(value string) {
	if value != "" && value != report.Others && s.slot(value) < 0 && s.count() < firstLines {
		s.add(value)
	}
}

// toggled returns the URL of the page with a line added or removed, or "" if there is no free slot. Removing the last line leads
// back to the undivided chart.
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

// divided returns the lines of the chosen values, largest first, or in the order of their stack. One query returns all of them.
func (s *handler) divided(ctx context.Context, st state, p *series) (lines []line, all []int64, err error) {
	by, starts := st.split.By, st.period.buckets()
	p.By = labeled(by)
	var strands []report.ValueSeries
	var points []report.Point
	var list topList
	err = parallel(ctx, func(ctx context.Context) (err error) {
		strands, err = s.opts.Reports.Stack(ctx, st.queryLines(), st.period.Step, by, maxLines)
		return err
	}, into(&points, s.points, st), into(&list, s.lister(by, st.listLength(by)), st)) // the list below the chart uses the same query
	if err != nil {
		return nil, nil, err
	}
	names, all := s.namer(st), fill(starts, points)
	counts := map[string][]int64{}
	for _, strand := range strands {
		counts[strand.Key] = strand.Counts
	}
	for i, value := range st.split.Values {
		if value == nil {
			continue
		}
		l := line{Key: *value, Slot: i + 1, Label: names.label(by, *value), Remove: st.toggled(by, *value), Counts: make([]int64, len(starts))}
		copy(l.Counts, counts[*value])
		l.Count = sum(l.Counts)
		lines = append(lines, l)
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(b.Count, a.Count) })
	if st.split.isStacked() {
		lines = stacked(lines, remainder(all, strands))
	}
	for _, row := range list.Rows[:min(len(list.Rows), st.listLength(by))] {
		if href := st.toggled(by, row.Key); href != "" && st.split.slot(row.Key) < 0 && !st.split.isRest(row.Key) {
			p.Others = append(p.Others, page.Link{Label: names.label(by, row.Key), Href: href})
		}
	}
	return lines, all, nil
}

// withTotal returns a line for the total, followed by the line of each sender with at least 1% of the total. It returns nil if no
// known sender reaches 1%.
func withTotal(senders []line, all []int64) []line {
	senders = slices.DeleteFunc(senders, func(l line) bool { return 100*sum(l.Counts) < sum(all) })
	if !slices.ContainsFunc(senders, func(l line) bool { return l.Slot != greySlot }) {
		return nil
	}
	return slices.Insert(senders, 0, line{Slot: sumSlot, Label: "Total", Counts: all})
}

// addSplits adds the links that divide the chart, and those that change how it is drawn.
func (p *series) addSplits(st state, bySender bool) {
	link := func(to split, label string, current bool) page.Link {
		there := st
		there.split = to
		return page.Link{Label: label, Href: there.href(), Current: current}
	}
	ofVersions := slices.Contains(recordedVersions, st.split.By)
	p.Splits = append(p.Splits, link(split{}, "Total", st.split.By == "" && !bySender))
	if st.hasSenders() {
		p.Splits = append(p.Splits, link(split{Senders: true}, labeled(report.BySender).Many, bySender))
	}
	for _, key := range st.comparable() {
		p.Splits = append(p.Splits, link(split{By: key, Shares: st.split.Shares}, labeled(key).Many, key == st.split.By || key == report.ByVersion && ofVersions))
	}
	if ofVersions {
		for i, key := range recordedVersions {
			p.Versions = append(p.Versions, link(split{By: key, Shares: st.split.Shares}, []string{"Each", "Minor", "Major"}[i], key == st.split.By))
		}
	}
	for i, label := range []string{"Counts", "Percent"} {
		if to := st.split; to.By != "" {
			to.Shares = i == 1
			p.Units = append(p.Units, link(to, label, to.Shares == st.split.Shares))
		}
	}
}
