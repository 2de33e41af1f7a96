package figures

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/company"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// nameInQuery is a placeholder in the path of a company's page, for names that can't be a path segment. The URL parameter
// "company" then holds the name.
const nameInQuery = "-"

// fitsPath reports whether a name can be a path segment. Browsers and the router treat names such as ".." specially, even when
// they are escaped.
func fitsPath(name string) bool { return !slices.Contains([]string{".", "..", "/", nameInQuery}, name) }

func companyPath(name string) string {
	if !fitsPath(name) {
		name = nameInQuery
	}
	return "/companies/" + url.PathEscape(name)
}

type companyPage struct {
	page.Layout
	figures
	Company report.Part
	Stage   report.Stage // in the page's period; may be empty
	Known   bool         // it has any counts
	Days    *calendar
	Back    string

	Estimates string        // may be empty
	Relabel   *relabelOffer // nil: the user may not correct it
	Relabeled *relabeled    // may be nil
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
	q := report.Query{Owner: st.owner, Reach: st.query().Reach, PackageID: st.query().PackageID, Bots: st.bots, Filters: []report.Filter{{Dimension: report.ByCompany, Values: []string{name}}}}
	s.loadPanels(r.Context(), func(ctx context.Context) {
		if parts, err = s.opts.Reports.Breakdown(ctx, q, report.ByCompany, 1); err == nil && len(parts) == 0 {
			successor = s.successor(ctx, st, name)
		}
	})
	if err != nil && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, report.ErrDisabled) && !errors.Is(err, report.ErrUnreachable) {
		s.Logger.Warn("cannot show a company", "err", err)
	}

	// Stored events are relabeled with a delay, so a company that a correction has just named may have no events yet.
	isExpected := user.Operator && len(entriesOf(s.Catalog(), name)) > 0
	data := companyPage{Known: err == nil && len(parts) > 0}
	switch {
	case data.Known:
		data.Company = parts[0]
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
	data.Relabeled = s.relabeledNotice(st, v)
	data.figures = s.figures(r.Context(), st,
		func(ctx context.Context) { data.Days = s.calendar(ctx, st) },
		func(ctx context.Context) { data.Stage = s.stage(ctx, st) },
		func(ctx context.Context) { data.Company.Domain, data.Estimates = s.describe(ctx, st, q, data.Company) },
		func(ctx context.Context) { data.Relabel = s.relabelOffer(ctx, st, name) })
	data.Bar = s.guestToolbar(st)
	data.Bar.Files = data.files(st)
	return s.Render(w, r, http.StatusOK, "company.gohtml", data)
}

// stage returns the stage that the page's company has in the list. It is empty after an error, which the panels show.
func (s *handler) stage(ctx context.Context, st state) report.Stage {
	c, err := s.comparison(ctx, st)
	if err != nil {
		return ""
	}

	found, _ := s.opts.Reports.Companies(ctx, st.additive().query(), c.Companies(report.CompanyList{Limit: 1}))
	if len(found.Results) == 0 {
		return ""
	}
	return found.Results[0].Stage
}

// calendar shows the last year with one square per day and one column per week.
type calendar struct {
	frame
	InUTC   bool // unlike the rest of the page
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
	c := &calendar{ID: "days", URL: st.at("/panel/days"), Measure: st.additive().measure}
	q := st.additive().query()
	q.To = report.DaysAfter(st.now.In(q.Zone), 1)
	q.From = report.Week.Start(q.To.AddDate(-1, 0, 0))
	q, c.InUTC = report.NeedsUTC(ctx, s.opts.Reports, q, st.now) // the year can have expired days although the page's period has none
	start, end := q.From, q.To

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
