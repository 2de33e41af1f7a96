package figures

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/company"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/ui/page"
)

// coverage describes the share of counts that come from identified companies.
type coverage struct {
	Known string // share from identified companies
	Rest  string // other networks: "44% clouds and data centers, 20% internet providers"
	Blank bool   // no network has a type that says who uses it, so the network database may be missing
}

// coverage returns nil if nothing was counted.
func (s *handler) coverage(ctx context.Context, st state) (*coverage, error) {
	c, err := s.opts.Reports.Coverage(ctx, st.additive().query())
	all := c.Company + c.Hosting + c.ISP + c.Unknown
	if err != nil || all == 0 {
		return nil, err
	}
	var rest []string
	for _, part := range []struct {
		n    int64
		name string
	}{{c.Hosting, "clouds and data centers"}, {c.ISP, "internet providers"}, {c.Unknown, "unknown or shared networks"}} {
		if part.n > 0 {
			rest = append(rest, display.Percent(part.n, all)+" "+part.name)
		}
	}
	return &coverage{Known: display.Percent(c.Company, all), Rest: strings.Join(rest, ", "), Blank: c.Unknown == all}, nil
}

// stage classifies a company by its recent activity.
type stage struct {
	Name string
	Key  string // of its color
}

// Limits of the stages in days. The page explains them.
const (
	newDays   = 28
	quietDays = 28
	goneDays  = 90
)

// stageOf returns the stage for the first and last day with counts.
func stageOf(first, last, now time.Time) stage {
	days := func(t time.Time) int { return int(now.Sub(t).Hours() / 24) }
	switch {
	case days(last) > goneDays:
		return stage{"Gone", "gone"}
	case days(last) > quietDays:
		return stage{"Quiet", "quiet"}
	case days(first) <= newDays:
		return stage{"New", "new"}
	}
	return stage{"Active", "active"}
}

type companiesPage struct {
	page.Layout
	Bar              toolbar
	Backlog          *backlog
	Relabeled        *relabeled // may be nil
	Corrected        string     // URL of the list of corrected networks; empty: the user may not see it
	Frame            frame
	Measure          measure
	Rows             []companyRow
	Coverage         *coverage
	More             bool // the page doesn't show all companies
	Changed          bool // show the change from the previous period
	Files            fileLinks
	New, Quiet, Gone int // days between stages
	Orders           []order
}

// order is a column by which the table can be sorted.
type order struct {
	Key, Label string
	Href       string
	Sorted     string // "ascending" or "descending"; empty: it isn't by this one
}

// companyOrders sort the companies with the most downloads again: the newest first, or those
// first that have been away longest.
var companyOrders = map[string]func(a, b companyRow) int{
	"first": func(a, b companyRow) int { return b.First.Compare(a.First) },
	"last":  func(a, b companyRow) int { return a.Last.Compare(b.Last) },
}

// orders returns links that sort the page.
func (st state) orders(present string) []order {
	all := []order{{Key: "", Label: "Downloads", Sorted: "descending"}, {Key: "first", Label: "First seen", Sorted: "descending"}, {Key: "last", Label: "Last seen", Sorted: "ascending"}}
	for i := range all {
		st.extra = nil
		if all[i].Key != "" {
			st.extra = [][2]string{{"sort", all[i].Key}}
		}
		if all[i].Href = st.href(); all[i].Key != present {
			all[i].Sorted = ""
		}
	}
	return all
}

type companyRow struct {
	report.Part
	Href    string
	Stage   stage
	Exclude string // URL of the page that excludes its events; may be empty
	Change  change // of the page's measure
}

// maxCompanies is the maximum number of companies on the page. Files contain all.
const maxCompanies = 200

// nameInQuery is in the path of a company's page instead of a name that doesn't fit there. The parameter company has the name.
const nameInQuery = "-"

// fitsPath reports whether a name can be a segment of a path. Browsers and the router give some a meaning, even if
// they are escaped.
func fitsPath(name string) bool { return !slices.Contains([]string{".", "..", "/", nameInQuery}, name) }

func companyPath(name string) string {
	if !fitsPath(name) {
		name = nameInQuery
	}
	return "/companies/" + url.PathEscape(name)
}

func (s *handler) companies(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	st, err := s.guestState(r.Context(), r.URL.Query(), user)
	if err != nil {
		return err
	}
	st.list = "/companies"
	sorted := r.URL.Query().Get("sort")
	inOrder := companyOrders[sorted]
	if inOrder == nil {
		sorted = ""
	} else {
		st.extra = [][2]string{{"sort", sorted}}
	}
	page := companiesPage{
		Layout: s.Layout(r, user, "Companies", "companies"), Bar: s.guestToolbar(st), Measure: st.measure,
		Files: st.files("/download/companies"), New: newDays, Quiet: quietDays, Gone: goneDays,
		Frame: frame{ID: "companies"}, Orders: st.orders(sorted), Relabeled: s.relabeledNotice(st, r.URL.Query()),
		Corrected: st.correctedURL(),
	}
	var changes report.Changes
	notices := s.loadBacklog(r.Context(), st)
	s.loadPanel(r, &page.Frame, func(ctx context.Context) error {
		return parallel(ctx, into(&changes, s.lister(report.ByCompany, maxCompanies), st.additive()), into(&page.Coverage, s.coverage, st),
			func(ctx context.Context) (err error) {
				page.Rows, err = s.companyRows(ctx, st, maxCompanies+1)
				return err
			})
	})
	page.Backlog = notices()
	if page.More = len(page.Rows) > maxCompanies; page.More {
		page.Rows = page.Rows[:maxCompanies]
	}
	if page.Changed = changes.Compared; page.Changed {
		for _, c := range changes.Rows {
			if i := slices.IndexFunc(page.Rows, func(row companyRow) bool { return row.Key == c.Key }); i >= 0 {
				page.Rows[i].Change = changeOf(c.Count, c.Before)
			}
		}
	}
	if inOrder != nil {
		slices.SortStableFunc(page.Rows, inOrder)
	}
	return s.Render(w, r, http.StatusOK, "companies.gohtml", page)
}

// companyRows returns the companies of the period, with the first and last day of all time.
func (s *handler) companyRows(ctx context.Context, st state, limit int) ([]companyRow, error) {
	q := st.additive().query().Where(report.Filter{Dimension: report.ByCompany, Values: []string{""}, Exclude: true})
	parts, err := s.opts.Reports.Breakdown(ctx, q, report.ByCompany, limit)
	if err != nil || len(parts) == 0 {
		return nil, err
	}
	names := report.Filter{Dimension: report.ByCompany, Values: slicesx.Map(parts, func(p report.Part) string { return p.Key })}
	q.From, q.To, q.Filters = time.Time{}, time.Time{}, []report.Filter{names}
	ever, err := s.opts.Reports.Breakdown(ctx, q, report.ByCompany, len(parts))
	if err != nil {
		return nil, err
	}
	seen := make(map[string]report.Part, len(ever))
	for _, part := range ever {
		seen[part.Key] = part
	}
	rows := make([]companyRow, 0, len(parts))
	for _, part := range parts {
		if at, ok := seen[part.Key]; ok {
			part.First, part.Last = at.First, at.Last
		}
		there := st
		there.list, there.company = "", part.Key
		rows = append(rows, companyRow{
			Part: part, Href: there.href(), Stage: stageOf(part.First, part.Last, st.now), Exclude: st.excludeRowURL(report.ByCompany, part.Key),
		})
	}
	return rows, nil
}

func (s *handler) companiesTable(r *http.Request, st state) (*table, error) {
	rows, err := s.companyRows(r.Context(), st, maxFileRows)
	if err != nil {
		return nil, err
	}
	t := &table{name: st.fileName("companies"), columns: slices.Concat(
		columns("VARCHAR", "company", "company_domain", "stage"),
		columns("DATE", "first_seen", "last_seen"),
		columns("BIGINT", "downloads", "views", "events", "unique_origins", "packages"),
	)}
	for _, row := range rows {
		t.rows = append(t.rows, []string{
			row.Key, row.Domain, row.Stage.Name, row.First.Format(time.DateOnly), row.Last.Format(time.DateOnly),
			countCell(row.Downloads), countCell(row.Views), countCell(row.Events), countCell(row.Unique), countCell(row.Packages),
		})
	}
	return t, nil
}

type companyPage struct {
	page.Layout
	figures
	Company companyRow
	Known   bool // it has any counts
	Days    *calendar
	Back    string

	Relabel   string     // URL of the page that corrects it; empty: the user may not
	Relabeled *relabeled // may be nil
}

func (s *handler) company(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	v, name := r.URL.Query(), r.PathValue("name")
	if name == nameInQuery {
		name = cmp.Or(v.Get(string(report.ByCompany)), name)
	}
	if !page.Readable(name) {
		return page.ErrNotFound
	}
	st, err := s.guestState(r.Context(), v, user)
	if err != nil {
		return err
	}

	var parts []report.Part
	var successor string
	s.loadPanels(r.Context(), func(ctx context.Context) {
		q := report.Query{Owner: st.owner, PackageID: st.query().PackageID, Bots: st.bots, Filters: []report.Filter{{Dimension: report.ByCompany, Values: []string{name}}}}
		if parts, err = s.opts.Reports.Breakdown(ctx, q, report.ByCompany, 1); err == nil && len(parts) == 0 {
			successor = s.successor(ctx, st, name)
		}
	})
	if err != nil && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, report.ErrDisabled) && !errors.Is(err, report.ErrUnreachable) {
		s.Logger.Warn("cannot show a company", "err", err)
	}

	// After a correction, stored events get the company's name only later.
	isExpected := user.Operator && len(entriesOf(s.Catalog(), name)) > 0
	data := companyPage{Known: err == nil && len(parts) > 0}
	switch {
	case data.Known:
		data.Company = companyRow{Part: parts[0], Stage: stageOf(parts[0].First, parts[0].Last, st.now)}
		if sameCompany(parts[0].Key, name) {
			name = parts[0].Key
		}
	case err != nil, isExpected:
		name = company.Name(name)
	case successor != "":
		st.company, st.filters = successor, with(st.filters, report.ByCompany, successor)
		return page.SeeOther(w, r, st.href())
	default:
		return page.ErrNotFound
	}

	all := st
	all.list, all.filters = "/companies", nil
	st.company, st.filters = name, with(st.filters, report.ByCompany, name)
	data.Layout, data.Back = s.Layout(r, user, name, "companies"), all.href()
	data.Relabel, data.Relabeled = st.relabelURL(report.ByCompany, name), s.relabeledNotice(st, v)
	data.figures = s.figures(r.Context(), st, func(ctx context.Context) { data.Days = s.calendar(ctx, st) })
	data.Bar = s.guestToolbar(st)
	return s.Render(w, r, http.StatusOK, "company.gohtml", data)
}

// calendar shows the last year with one square per day and one column per week.
type calendar struct {
	frame
	Measure measure
	Months  []tick
	Days    []day
	Rows    []day // days with a count, newest first
	Width   int   // of the view box
	Label   string
}

type day struct {
	X, Y  int
	Level int // of colour, 0 to 5
	Label string
	Count int64
}

// dayUnits is the size of a day in the view box.
const dayUnits = 13

func (s *handler) calendar(ctx context.Context, st state) *calendar {
	c := &calendar{frame: frame{ID: "days", URL: st.at("/panel/days")}, Measure: st.additive().measure}
	zone := st.period.Zone
	end := report.DaysAfter(st.now.In(zone), 1)
	start := report.Week.Start(end.AddDate(-1, 0, 0))
	q := st.additive().query()
	q.From, q.To = start, end
	strands, err := s.opts.Reports.Stack(ctx, q, report.Day, report.ByCompany, 1)
	s.settle(ctx, &c.frame, err)
	if err != nil {
		return c
	}
	var counts []int64
	if len(strands) > 0 {
		counts = strands[0].Counts
	}
	top := highest(counts)

	for i, t := 0, start; t.Before(end); i, t = i+1, report.DaysAfter(t, 1) {
		d := day{X: 28 + i/7*dayUnits, Y: 16 + i%7*dayUnits, Label: t.Format("Mon 2 Jan 2006")}
		if i < len(counts) && counts[i] > 0 {
			d.Count, d.Level = counts[i], int((5*counts[i]+top-1)/top)
		}
		if t.Day() <= 7 && i%7 == 0 {
			c.Months = append(c.Months, tick{X: strconv.Itoa(d.X), Label: t.Format("Jan")})
		}
		c.Days = append(c.Days, d)
		c.Width = d.X + dayUnits
	}
	c.Rows = slices.DeleteFunc(slices.Clone(c.Days), func(d day) bool { return d.Count == 0 })
	slices.Reverse(c.Rows)
	c.Label = display.Number(sum(counts)) + " " + c.Measure.Noun(sum(counts)) + " on " + display.Plural(int64(len(c.Rows)), "day", "days") + " since " + start.Format("2 January 2006") + "."
	return c
}

// Weekdays returns the labels of every second row.
func (c *calendar) Weekdays() []day {
	var days []day
	for _, i := range []int{0, 2, 4} {
		days = append(days, day{Y: 16 + i*dayUnits + 9, Label: (time.Monday + time.Weekday(i)).String()[:3]})
	}
	return days
}
