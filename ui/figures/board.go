package figures

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

const (
	perPage    = 50
	searchFrom = 20     // packages
	maxCounted = 10_000 // packages whose counts are read; the others are listed like those without any
	sparkWeeks = 13     // at least

	failingWait = 100 * time.Millisecond // for the problems; then the last known ones are used
)

// listing is how the overview shows its packages.
type listing struct {
	Query  string
	Sort   string // a column's key, after "-" for the opposite order; empty: by count
	Chart  bool   // show the chart and all lists instead
	Offset int
}

func readListing(v url.Values) (l listing) {
	if q := strings.TrimSpace(v.Get("q")); page.Readable(q) {
		l.Query = q
	}
	if by := v.Get("sort"); slices.Contains([]string{"name", "-name", "change", "-change", "-count"}, by) {
		l.Sort = by
	}
	offset, _ := strconv.ParseInt(v.Get("offset"), 10, 32) // invalid: the first page
	l.Offset, l.Chart = max(int(offset), 0), v.Get("view") == "chart" || v.Has("by")
	return l
}

// listed returns the state with the parameters of a listing, which always begins with its first page.
func (st state) listed(l listing) state {
	st.extra = slices.DeleteFunc([][2]string{{"q", l.Query}, {"sort", l.Sort}}, func(p [2]string) bool { return p[1] == "" })
	if l.Chart {
		st.extra = [][2]string{{"view", "chart"}}
	} else {
		st.split = split{}
	}
	return st
}

// board is the list of packages on the overview.
type board struct {
	frame
	listing
	Measure  measure
	Total    int64 // packages, regardless of the search
	Found    int64
	Idle     int64 // found packages that have no counts
	Rows     []*boardRow
	Folded   []*boardRow // those of this page without counts, if there are others
	Weeks    int         // of the sparklines; zero: none
	Compared bool
	People   bool // the share of people is known
	Versions bool // a row has a version

	Columns    map[string]column
	Views      []page.Link
	Tools      []page.Link
	Add        string      // URL of the form for a new package; empty: the user may not
	Search     string      // URL that the search field loads; empty: no field
	Keep       [][2]string // hidden fields of its form
	Clear      string      // URL without the search
	Prev, Next string
}

// column is the head of a column by which the list can be sorted.
type column struct{ Label, Href, Order, Class string }

type boardRow struct {
	Package               *catalog.Package
	Href                  string
	Count, Before, People int64
	Spark                 Spark
	Version               string
	Released              string // the day of the release, or else of its first download; may be empty
	Failing               bool
	Events                bool // events are counted, unlike in other rows
	Owner                 bool // the owner is shown, because the list has several
}

// Change returns the change in percent.
func (r *boardRow) Change() change {
	return changeOf(r.Count, r.Before)
}

// Difference returns the change as a number with a sign, or "".
func (r *boardRow) Difference() string {
	if r.Count != r.Before {
		return signed(r.Count - r.Before)
	}
	return ""
}

// Spark is the data of the template "spark": a line that starts at zero, and the area below it.
type Spark struct{ Line, Area string }

// NewSpark returns the sparkline of some counts. It begins shortly before the first that isn't zero.
func NewSpark(counts []int64) Spark {
	first := slices.IndexFunc(counts, func(n int64) bool { return n > 0 })
	if first < 0 || len(counts) < 2 {
		return Spark{}
	}
	var points []string
	first, top := max(first-1, 0), slices.Max(counts)
	x := func(i int) string { return strconv.Itoa(1000 * i / (len(counts) - 1)) }
	for i := first; i < len(counts); i++ {
		points = append(points, x(i)+" "+strconv.FormatInt(100-100*counts[i]/top, 10))
	}
	line := "M" + strings.Join(points, "L")
	return Spark{line, line + "V100H" + x(first) + "z"}
}

func (s *handler) boardPanel(w http.ResponseWriter, r *http.Request, st state) error {
	l := readListing(r.URL.Query())
	if r.Header.Get("HX-Trigger") == "package-search" { // so that the browser's Back button returns to the results
		w.Header().Set("HX-Replace-Url", s.Prefix+st.listed(l).href())
	}
	return s.servePanel(w, r, "board", func(ctx context.Context) panel { return s.board(ctx, st, l) })
}

// board returns a page of the list. If the counts are late or missing, it has the names.
func (s *handler) board(ctx context.Context, st state, l listing) *board {
	b := s.newBoard(st, l)
	st.extra, st.split = nil, split{} // of links to packages
	counts := map[string]*boardRow{}
	if !l.Chart {
		err := s.countPackages(ctx, st, b, counts)
		if s.settle(ctx, &b.frame, err); err != nil {
			clear(counts)
		}
	}
	short, cancel := context.WithTimeout(ctx, failingWait)
	defer cancel()
	problems := s.Attention(short, st.user, st.owner, nil)

	// Sorting comes before paging, so that the first page has the first of all packages.
	var active, idle []*boardRow
	matches := matcher(l.Query)
	for p := range s.visible(st.user, st.owner) {
		if b.Total++; l.Chart || !matches(p) {
			continue
		}
		b.Found++
		if row := counts[p.ID]; row != nil || problems.Failing(p.ID) {
			row = cmp.Or(row, &boardRow{})
			row.Package, row.Failing = p, problems.Failing(p.ID)
			active = append(active, row)
		} else if b.Idle++; len(idle)-perPage < l.Offset {
			idle = append(idle, &boardRow{Package: p})
		}
	}
	if b.Total < searchFrom && l.Query == "" {
		b.Search = ""
	}
	sortRows(active, l.Sort)
	all := append(active, idle...)
	from := min(l.Offset, len(all))
	rows := all[from:min(from+perPage, len(all))]
	for _, row := range rows {
		row.Owner, row.Events = row.Package.Owner != st.owner, countedAs(st, row.Package) != b.Measure
		row.Href = st.inside(row.Package).withMeasure(countedAs(st, row.Package)).href()
	}
	b.Rows = rows
	if n := len(active) - from; n > 0 && n < len(rows) && l.Query == "" {
		b.Rows, b.Folded = rows[:n], rows[n:]
	}
	at := func(offset int) string {
		return display.URL("/", append(st.listed(l).pairs(), [2]string{"offset", strconv.Itoa(offset)}))
	}
	if from > 0 {
		b.Prev = at(max(from-perPage, 0))
	}
	if int64(from+perPage) < b.Found {
		b.Next = at(from + perPage)
	}
	if b.ready() && len(rows) > 0 {
		s.settle(ctx, &b.frame, s.describePackages(ctx, st, b))
	}
	return b
}

// newBoard returns a list with its links, but without packages.
func (s *handler) newBoard(st state, l listing) *board {
	b := &board{
		frame:   frame{ID: "packages", URL: st.listed(l).at("/panel/packages", [2]string{"offset", strconv.Itoa(l.Offset)}), Refresh: st.period.current(st.now)},
		listing: l, Measure: st.additive().measure, Columns: map[string]column{},
		Search: "/panel/packages", Keep: st.listed(listing{Sort: l.Sort}).pairs(), Clear: st.listed(listing{Sort: l.Sort}).href(),
		Views: []page.Link{
			{Label: "List", Href: st.listed(listing{}).href(), Current: !l.Chart},
			{Label: "Chart", Href: st.listed(listing{Chart: true}).href(), Current: l.Chart},
		},
	}
	for key, c := range map[string]column{"name": {Label: "Package"}, "count": {Label: b.Measure.Label, Class: "n"}, "change": {Label: "Change", Class: "n"}} {
		next := key
		if by, reversed := strings.CutPrefix(cmp.Or(l.Sort, "count"), "-"); by == key {
			if c.Order = "descending"; reversed != (key == "name") {
				c.Order = "ascending"
			}
			if !reversed {
				next = "-" + key
			}
		}
		if next == "count" {
			next = ""
		}
		c.Href = st.listed(listing{Query: l.Query, Sort: next}).href()
		b.Columns[key] = c
	}
	var owner [][2]string
	if st.owner != st.home {
		owner = [][2]string{{"owner", st.owner}}
	}
	mayAdd := s.MayEdit(st.user, st.owner)
	for _, tool := range manage.PackageTools(mayAdd) {
		tool.Href = display.URL(tool.Href, owner)
		b.Tools = append(b.Tools, tool)
	}
	if mayAdd {
		b.Add = display.URL("/packages/new", owner)
	}
	return b
}

// sortRows sorts by a column. Changes are sorted by their difference, or tiny packages would lead.
func sortRows(rows []*boardRow, by string) {
	by, reversed := strings.CutPrefix(by, "-")
	slices.SortStableFunc(rows, func(a, b *boardRow) int {
		switch by {
		case "name":
			return cmp.Compare(strings.ToLower(a.Package.Name), strings.ToLower(b.Package.Name))
		case "change":
			return cmp.Compare(b.Count-b.Before, a.Count-a.Before)
		}
		return cmp.Compare(b.Count, a.Count)
	})
	if reversed {
		slices.Reverse(rows)
	}
}

// countedAs returns what the list counts for a package. Event packages have no downloads.
func countedAs(st state, p *catalog.Package) measure {
	if m := st.additive().measure; m != defaultMeasure(nil) {
		return m
	}
	return defaultMeasure(p)
}

// packageQueries returns the queries that count some packages, with their IDs: one for each measure, and
// more for packages that other owners share with the user.
func packageQueries(st state, packages iter.Seq[*catalog.Package]) (queries []report.Query, ids [][]string) {
	for p := range packages {
		q := st.query()
		if q.Measure = countedAs(st, p).Key; q.Owner != "" {
			q.Owner = p.Owner
		}
		i := slices.IndexFunc(queries, func(other report.Query) bool { return other.Owner == q.Owner && other.Measure == q.Measure })
		if i < 0 {
			i, queries, ids = len(queries), append(queries, q), append(ids, nil)
		}
		ids[i] = append(ids[i], p.ID)
	}
	return queries, ids
}

// byPackage returns the counts of some packages, except those that are zero.
func (s *handler) byPackage(ctx context.Context, q report.Query, ids []string) (map[string]int64, error) {
	q.Zone = time.UTC // only the sum matters, and daily totals are in UTC
	series, err := s.opts.Reports.Stack(ctx, q, report.Month, report.ByPackage, maxCounted)
	all, counts := make(map[string]int64, len(series)), map[string]int64{}
	for _, v := range series {
		all[v.Key] = sum(v.Counts)
	}
	for _, id := range ids {
		if n := all[id]; n > 0 {
			counts[id] = n
		}
	}
	return counts, err
}

// countPackages adds a row for each package with a count in the period or in the one before.
func (s *handler) countPackages(ctx context.Context, st state, b *board, rows map[string]*boardRow) error {
	queries, ids := packageQueries(st, s.visible(st.user, st.owner))
	earlier, compare := st.queryBefore()
	for i, q := range queries {
		var now, before map[string]int64
		err := parallel(ctx, func(ctx context.Context) (err error) {
			now, err = s.byPackage(ctx, q, ids[i])
			return err
		}, func(ctx context.Context) error {
			if !compare {
				return nil
			}
			q := q
			q.From, q.To = earlier.From, earlier.To
			began, err := s.beganAfter(ctx, q)
			if err == nil && !began {
				before, err = s.byPackage(ctx, q, ids[i])
				b.Compared = b.Compared || err == nil
			}
			_, err = expired(err)
			return err
		})
		if err != nil {
			return err
		}
		for _, id := range slices.AppendSeq(slices.Collect(maps.Keys(now)), maps.Keys(before)) {
			rows[id] = &boardRow{Count: now[id], Before: before[id]}
		}
	}
	return nil
}

// describePackages adds the share of people, the sparkline and the latest version to the rows of a page.
// What has expired is left out.
func (s *handler) describePackages(ctx context.Context, st state, b *board) error {
	rows := map[string]*boardRow{}
	queries, ids := packageQueries(st, func(yield func(*catalog.Package) bool) {
		for _, row := range b.Rows {
			if rows[row.Package.ID] = row; !yield(row.Package) {
				return
			}
		}
	})
	end := report.Week.Start(st.period.To.UTC())
	if now := report.Week.Start(st.now.UTC()); end.After(now) {
		end = now
	}
	weeks := min(max(int(st.period.To.Sub(st.period.From).Hours()/24/7), sparkWeeks), 2*52)
	for i, q := range queries {
		q = q.Where(report.Filter{Dimension: report.ByPackage, Values: ids[i]})
		weekly := q
		weekly.From, weekly.To, weekly.Zone = end.AddDate(0, 0, -7*weeks), end, time.UTC
		var people map[string]int64
		var series []report.ValueSeries
		var versions []report.Pair
		err := parallel(ctx, func(ctx context.Context) (err error) {
			people, err = s.byPackage(ctx, q.Where(report.Filter{Dimension: report.BySender, Values: []string{report.Person}}), ids[i])
			return err
		}, func(ctx context.Context) (err error) {
			series, err = s.opts.Reports.Stack(ctx, weekly, report.Week, report.ByPackage, perPage)
			_, err = expired(err)
			return err
		}, func(ctx context.Context) error {
			recent := report.Query{Owner: q.Owner, From: report.DaysAfter(st.now.UTC(), -7*sparkWeeks), To: st.now, Measure: q.Measure, Filters: q.Filters[len(q.Filters)-1:]}
			versions, _ = s.opts.Reports.Pairs(ctx, recent, [2]report.Dimension{report.ByPackage, report.ByVersion}, maxCounted) // older nodes can't answer it
			return ctx.Err()
		})
		if err != nil {
			return err
		}
		for _, v := range series {
			if row := rows[v.Key]; row != nil {
				if row.Spark = NewSpark(v.Counts); row.Spark.Line != "" {
					b.Weeks = weeks
				}
			}
		}
		for _, id := range ids[i] {
			row := rows[id]
			version, day := s.latestVersion(row.Package, versions)
			if row.People, row.Version = min(people[id], row.Count), version; !day.IsZero() {
				row.Released = display.Day(day, st.now)
			}
			b.People, b.Versions = b.People || row.People > 0, b.Versions || version != ""
		}
	}
	return nil
}

// numbered matches versions, but not tags such as latest, 1.2-alpine or a commit.
var numbered = regexp.MustCompile(`^v?\d+(\.\d+)+$`)

// latestVersion returns the latest release of a package, and its day if that is known. Without a stored list of releases,
// it is the highest version that was downloaded, because a page can't ask the origins of fifty packages.
func (s *handler) latestVersion(p *catalog.Package, downloads []report.Pair) (version string, day time.Time) {
	if r := s.opts.Lists.Of(p)[0].Latest(nil); r != nil {
		return r.Version(), r.Published
	}
	began := s.Now()
	for _, d := range downloads {
		if d.Keys[0] != p.ID {
			continue
		}
		if d.First.Before(began) {
			began = d.First
		}
		// A single download may be a typing error.
		if v := d.Keys[1]; d.Count > 1 && numbered.MatchString(v) && p.Withdrawal(v) == nil && (version == "" || releases.Compare(v, version) > 0) {
			version, day = v, d.First
		}
	}
	if !day.After(began) { // it may be older than the downloads that were read
		day = time.Time{}
	}
	return version, day
}

// matcher returns a function that reports whether each word of a search is in a package's owner/name, or is its type.
func matcher(search string) func(*catalog.Package) bool {
	words := strings.Fields(strings.ToLower(search))
	return func(p *catalog.Package) bool {
		return !slices.ContainsFunc(words, func(word string) bool {
			return !strings.Contains(strings.ToLower(p.Name), word) && !strings.Contains(p.Owner, word) &&
				word != string(p.Type) && !strings.EqualFold(word, display.TypeName(p.Type)) &&
				(!strings.Contains(word, "/") || !strings.Contains(strings.ToLower(display.PackageName(p)), word))
		})
	}
}
