package figures

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/ranking"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

const (
	perPage    = 50
	searchFrom = 20 // packages

	failingWait = 100 * time.Millisecond // how long to wait for the packages' problems before using the last known ones
)

// listing is how a page shows its packages.
type listing struct {
	Query    string
	Sort     string // a column's key, after "-" for the opposite order; empty: by count
	AllLists bool   // the overview also has the lists of versions, clients and so on
	Offset   int
	Alone    bool // the list is on the Packages page
}

func readListing(v url.Values) (l listing) {
	if q := strings.TrimSpace(v.Get("q")); page.Readable(q) {
		l.Query = q
	}
	if by := v.Get("sort"); slices.Contains([]string{"name", "-name", "change", "-change", "-count"}, by) {
		l.Sort = by
	}
	offset, _ := strconv.ParseInt(v.Get("offset"), 10, 32) // invalid: the first page
	l.Offset, l.AllLists = max(int(offset), 0), v.Has("view")
	l.Alone = v.Has("alone")
	return l
}

// listed returns the state with the parameters of a listing, which always begins with its first page.
func (st state) listed(l listing) state {
	st.extra = slices.DeleteFunc([][2]string{{"q", l.Query}, {"sort", l.Sort}}, func(p [2]string) bool { return p[1] == "" })
	if l.Alone {
		st.list = packagesPath
	}
	if l.AllLists {
		st.extra = append(st.extra, [2]string{"view", "all"})
	}
	return st
}

// board is the list of packages.
type board struct {
	frame
	listing
	Measure  measure
	Total    int64 // packages, regardless of the search
	Whole    int64 // their counts of Measure
	Found    int64
	Idle     int64 // found packages that have no counts
	Rows     []boardRow
	Folded   []boardRow // this page's packages without counts, if other packages have counts
	Sparks   bool       // a row has a sparkline
	Compared bool
	People   bool // the share of people is known
	Versions bool // a row has a version

	Columns    map[string]column
	Tools      []page.Link
	Add        string      // URL of the form for a new package; empty: the user may not
	Action     string      // path of the page
	Search     string      // URL that the search field loads; empty: no field
	Keep       [][2]string // hidden fields of its form
	Clear      string      // URL without the search
	Prev, Next string
}

// column is the head of a column by which the list can be sorted.
type column struct{ Label, Href, Order, Class string }

type boardRow struct {
	*ranking.Row
	Href       string
	Exclude    string // URL of the page that excludes its events; may be empty
	Spark      Spark
	Difference string
	Day        string // of the latest release
	Failing    bool
	Events     bool // events are counted, unlike in other rows
	Owner      bool // show the owner, who differs from the page's owner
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

type packagesPage struct {
	page.Layout
	Bar   toolbar
	Board *board
}

func (s *handler) packages(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	v := r.URL.Query()
	maps.Copy(v, unpacked(v))                // pages without statistics pass their filters on in one packed parameter
	v.Set("q", v.Get("q")+" "+v.Get("type")) // the search also finds types
	l := readListing(v)
	l.Alone = true

	st := s.readState(r.Context(), v, user, nil).listed(l)
	data := packagesPage{Layout: s.Layout(r, user, "Packages", "package-list"), Bar: st.toolbar(s)}
	s.loadPage(r.Context(), st, func(ctx context.Context) { data.Board = s.board(ctx, st, l) })
	if !data.Board.Disabled {
		data.Bar.Files = []file{st.boardFile(l)}
	}
	return s.Render(w, r, http.StatusOK, "packages.gohtml", data)
}

func (s *handler) boardPanel(w http.ResponseWriter, r *http.Request, st state) error {
	l := readListing(r.URL.Query())
	if r.Header.Get("HX-Source") == "input#package-search" { // so that the browser's Back button returns to the results
		w.Header().Set("HX-Replace-Url", s.Prefix+st.listed(l).href())
	}
	return s.servePanel(w, r, st.viewer(), "board", func(ctx context.Context) panel { return s.board(ctx, st, l) })
}

// board returns one page of the package list. If the counts are late or unavailable, it still lists the packages' names.
func (s *handler) board(ctx context.Context, st state, l listing) *board {
	return s.boardOf(ctx, st, l, perPage)
}

// boardOf is [handler.board] for pages of any length.
func (s *handler) boardOf(ctx context.Context, st state, l listing, perPage int) *board {
	b := s.newBoard(st, l)
	st.extra, st.split = nil, split{} // links to packages don't keep these parameters
	reader := s.ranking(st)
	counts, compared, err := reader.Count(ctx, s.visible(st.user, st.owner))
	s.settle(ctx, &b.frame, err)
	b.Compared = compared

	short, cancel := context.WithTimeout(ctx, failingWait)
	defer cancel()
	problems := s.Attention(short, st.user, st.owner, nil)

	// Sort before paging, so that the order holds across all pages and not only within each.
	var active, idle []*ranking.Row
	matches := ranking.Matcher(l.Query)
	for p := range s.visible(st.user, st.owner) {
		b.Total++
		if row := counts[p.ID]; row != nil && reader.Measure(p) == b.Measure.Key {
			b.Whole += row.Count
		}
		if !matches(p) {
			continue
		}
		b.Found++
		if row := counts[p.ID]; row != nil || problems.Failing(p.ID) {
			active = append(active, cmp.Or(row, &ranking.Row{Package: p}))
		} else if b.Idle++; len(idle)-perPage < l.Offset {
			idle = append(idle, &ranking.Row{Package: p})
		}
	}
	if b.Total < searchFrom && l.Query == "" {
		b.Search = ""
	}
	ranking.Sort(active, l.Sort)
	all := append(active, idle...)
	from := min(l.Offset, len(all))
	rows := all[from:min(from+perPage, len(all))]
	if b.ready() {
		s.settle(ctx, &b.frame, reader.Describe(ctx, rows))
	}
	for _, r := range rows {
		p, m := r.Package, measureOf(string(reader.Measure(r.Package)), nil)
		row := boardRow{
			Row: r, Href: st.inside(p).withMeasure(m).href(), Spark: NewSpark(r.Counts),
			Failing: problems.Failing(p.ID), Events: m != b.Measure, Owner: p.Owner != st.owner,
		}
		if r.Count > 0 && s.MayEdit(st.user, p.Owner) {
			row.Exclude = st.inside(p).excluding().href()
		}
		if r.Change.Moved() && strings.TrimPrefix(l.Sort, "-") == "change" { // the difference explains that order
			row.Difference = signed(r.Gain)
		}
		if !r.Released.IsZero() {
			row.Day = display.Day(r.Released, st.now)
		}
		b.Rows, b.Sparks = append(b.Rows, row), b.Sparks || row.Spark.Line != ""
		b.People, b.Versions = b.People || r.People > 0, b.Versions || r.Version != ""
	}
	if n := len(active) - from; n > 0 && n < len(rows) && l.Query == "" {
		b.Rows, b.Folded = b.Rows[:n], b.Rows[n:]
	}
	at := func(offset int) string {
		return display.URL(b.Action, append(st.listed(l).pairs(), [2]string{"offset", strconv.Itoa(offset)}))
	}
	if from > 0 {
		b.Prev = at(max(from-perPage, 0))
	}
	if int64(from+perPage) < b.Found {
		b.Next = at(from + perPage)
	}
	return b
}

// newBoard returns a list with its links, but without packages.
func (s *handler) newBoard(st state, l listing) *board {
	unsearched := st.listed(listing{Sort: l.Sort, AllLists: l.AllLists, Alone: l.Alone})
	var place [][2]string
	if l.Alone {
		place = [][2]string{{"alone", "1"}}
	}
	panel := st.listed(l).at("/panel/packages", append(place, [2]string{"offset", strconv.Itoa(l.Offset)})...)

	b := &board{
		ID: "packages", URL: panel, Refresh: st.period.current(st.now),
		listing: l, Measure: st.additive().measure, Columns: map[string]column{},
		Action: unsearched.base(), Search: display.URL("/panel/packages", place), Keep: unsearched.pairs(), Clear: unsearched.href(),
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
		c.Href = st.listed(listing{Query: l.Query, Sort: next, AllLists: l.AllLists, Alone: l.Alone}).href()
		b.Columns[key] = c
	}
	owner := st.ownerPairs()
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

// ranking returns the reader of the page's packages.
func (s *handler) ranking(st state) ranking.Reader {
	return ranking.Reader{
		Reports: s.opts.Reports, Lists: s.opts.Lists, Query: st.additive().query(), Now: st.now, Step: st.period.Step,
		Compare: func(ctx context.Context, q report.Query) (trend.Comparison, error) {
			return s.trends(st).Compare(ctx, q, st.period.rule(st.compare))
		},
	}
}
