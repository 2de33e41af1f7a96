package figures

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/page"
)

// eventsPage lists single events with the chosen columns.
type eventsPage struct {
	page.Layout
	Bar     toolbar
	Views   []activityView
	Backlog *backlog
	Frame   frame
	Columns []columnChoice
	Choices []columnChoice
	Action  string
	Keep    [][2]string // hidden fields of the form that chooses columns
	Rows    []singleEvent
	Older   string // URL of the page with older events; empty: none
	Newest  string // URL of the first page; empty: this is it

	Exclusions string // URL of the list of exclusions; may be empty
	KeptFrom   string // the first day with events, if days of the period have expired

	ShowsReasons bool   // reasonColumn is among the columns
	WithReasons  string // URL of the same rows with reasonColumn
}

// columnChoice is a column of events. Files and queries use its name, people read its label.
type columnChoice struct {
	Name, Label string
	Chosen      bool
}

type singleEvent struct {
	report.Event
	Cells    []cell
	Excluded bool
}

type cell struct {
	Text string
	Href string // of the page with only these events; empty: reports can't filter by it
	Wide bool
}

// eventLabels are the headings of columns whose names don't work as headings.
var eventLabels = map[string]string{
	"package_id": "Package ID", "reference": "Tag or digest", "arch": "Architecture", "client_class": "Client type", "referer": "Referrer",
	"asn": "ASN", "network_owner": "Network", "uncounted": "Why not counted", "sender": "Requested by", "origin_host": "Origin", "id": "Event ID",
}

func eventLabel(column string) string {
	return cmp.Or(eventLabels[column], display.Capital(strings.ReplaceAll(column, "_", " ")))
}

// defaultColumns are shown unless others are chosen.
var defaultColumns = []string{"type", "package", "version", "platform", "client", "country", "company", "domain", "path", "status"}

// reasonColumn is the column with the reason why an event isn't counted.
const reasonColumn = "uncounted"

// wideColumns hold long texts, which are shortened.
var wideColumns = []string{"path", "user_agent", "referer", "page", "variables", "digest", "reference"}

// columnDimension returns the dimension that has the values of a column, if there is one.
func columnDimension(column string) (_ report.Dimension, ok bool) {
	if column == "package_id" {
		return report.ByPackage, true
	}
	d := report.Dimension(column)
	return d, d.Known()
}

const eventsPerPage = 100

// chosenColumns returns the columns that a URL names, or the default ones. The time always
// comes first and isn't among them.
func chosenColumns(r *http.Request) []string {
	var columns []string
	for _, name := range r.URL.Query()["column"] {
		if name != "time" && slices.Contains(report.EventColumns(), name) && !slices.Contains(columns, name) {
			columns = append(columns, name)
		}
	}
	if len(columns) == 0 {
		return defaultColumns
	}
	return columns
}

// eventsState returns the state and the columns of the events page.
func eventsState(r *http.Request, st state) (_ state, columns []string) {
	st = st.untilNow()
	st.list = "/events"
	if columns = chosenColumns(r); !slices.Equal(columns, defaultColumns) {
		for _, name := range columns {
			st.extra = append(st.extra, [2]string{"column", name})
		}
	}
	return st, columns
}

// reasonsURL returns the URL of the request's rows with reasonColumn, which comes first to be seen without scrolling.
func reasonsURL(r *http.Request, st state, columns []string) string {
	st.extra = [][2]string{{"column", reasonColumn}}
	for _, name := range columns {
		st.extra = append(st.extra, [2]string{"column", name})
	}

	query := r.URL.Query()
	if query.Has("before") {
		st.extra = append(st.extra, [2]string{"before", query.Get("before")}, [2]string{"id", query.Get("id")})
	}
	return st.href()
}

func (s *handler) events(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	st, err := s.guestState(r.Context(), r.URL.Query(), user)
	if err != nil {
		return err
	}
	st, columns := eventsState(r, st)
	data := eventsPage{
		Layout: s.Layout(r, st.user, "Activity", "events"), Bar: s.guestToolbar(st),
		Views: activityViews(st), Action: st.list, Frame: frame{ID: "events"}, Exclusions: s.exclusionsURL(st),
	}
	if s.Access.May(s.Session(r), catalog.ScopeExport) {
		data.Bar.Files = []file{st.file("All rows", "/events")}
	}
	for _, name := range report.EventColumns()[1:] {
		data.Choices = append(data.Choices, columnChoice{name, eventLabel(name), slices.Contains(columns, name)})
	}
	for _, name := range columns {
		data.Columns = append(data.Columns, columnChoice{name, eventLabel(name), true})
	}
	plain := st
	plain.extra = nil
	data.Keep = plain.pairs()
	data.ShowsReasons, data.WithReasons = slices.Contains(columns, reasonColumn), reasonsURL(r, st, columns)

	var before report.Cursor
	if t, err := time.Parse(time.RFC3339Nano, r.URL.Query().Get("before")); err == nil {
		before = report.Cursor{Time: t, ID: r.URL.Query().Get("id")}
		data.Newest = st.href()
	}
	var list []report.Event
	notices := s.loadBacklog(r.Context(), st.pinned())
	s.loadPanel(r, &data.Frame, func(ctx context.Context) (err error) {
		if b, err := s.opts.Reports.Backlog(ctx, st.query()); err == nil && !b.KeptFrom.IsZero() {
			data.KeptFrom = b.KeptFrom.Format(dayLayout)
		}
		list, err = s.opts.Reports.Events(ctx, st.query(), slices.Concat(columns, hiddenColumns), before, eventsPerPage+1)
		return err
	})
	data.Backlog = notices()
	if len(list) > eventsPerPage {
		list = list[:eventsPerPage]
		last := list[eventsPerPage-1]
		data.Older = display.URL(st.base(), append(st.pairs(), [2]string{"before", last.Time.Format(time.RFC3339Nano)}, [2]string{"id", last.ID}))
	}
	for _, e := range list {
		data.Rows = append(data.Rows, newSingleEvent(st, columns, e))
	}
	return s.Render(w, r, http.StatusOK, "events.gohtml", data)
}

// hiddenColumns are read for each event in addition to the chosen columns. They are needed to show the package as owner/name, to
// link it to a filter, and to mark excluded events.
var hiddenColumns = []string{"owner", "package_id", "uncounted"}

func newSingleEvent(st state, columns []string, e report.Event) singleEvent {
	hasHidden := len(e.Values) == len(columns)+len(hiddenColumns)
	row := singleEvent{Event: e, Excluded: hasHidden && e.Values[len(columns)+2] == event.Excluded}
	row.Time = row.Time.In(st.period.Zone)
	for i, name := range columns {
		c := cell{Wide: slices.Contains(wideColumns, name)}
		if i < len(e.Values) {
			c.Text = e.Values[i]
		}
		key := c.Text
		if name == "package" && key != "" && hasHidden {
			c.Text, key = e.Values[len(columns)]+"/"+key, e.Values[len(columns)+1]
		}
		if d, ok := columnDimension(name); ok && key != "" {
			c.Href = st.withFilters(with(st.filters, d, key)).href()
		}
		c.Text = display.Name(name, c.Text)
		row.Cells = append(row.Cells, c)
	}
	return row
}

// downloadEvents sends all events of the page as a file.
func (s *handler) downloadEvents(w http.ResponseWriter, r *http.Request, st state) error {
	st, columns := eventsState(r, st)
	if !s.Access.May(s.Session(r), catalog.ScopeExport) {
		return page.ErrMissingScope
	}
	if st.hasSeveralOwners() && !slices.Contains(columns, "owner") {
		columns = slices.Concat([]string{"owner"}, columns)
	}

	for _, name := range []string{"counted", reasonColumn} { // the page grays out the rows that don't count
		if !slices.Contains(columns, name) {
			columns = slices.Concat(columns, []string{name})
		}
	}

	q := exports.Query{
		Kind: exports.Events, Format: exports.CSV, Owner: st.owner, Reach: st.query().Reach, From: st.period.From, To: st.period.To,
		NoBots: !st.bots, Filters: st.ranges.Apply(st.filters), Columns: append([]string{"time"}, columns...),
	}
	if st.pkg != nil {
		q.PackageIDs = []string{st.pkg.ID}
	}
	if r.URL.Query().Get("format") == "parquet" {
		q.Format = exports.Parquet
	}
	write := func(w io.Writer) error {
		_, err := s.opts.Exports.Write(r.Context(), w, q)
		return err
	}
	return s.SendFile(w, r, st.fileName("events")+"."+string(q.Format), func(w io.Writer) error {
		if q.Format == exports.CSV {
			return forSheets(w, st.period.Zone, write)
		}
		return write(w)
	})
}
