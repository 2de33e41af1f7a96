package life

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// figure names a number. Fields that a source doesn't tell apart are empty.
type figure struct {
	pkg     string // OWNER/NAME
	day     string
	version string
	measure string
}

type figures map[figure]int

// addRows adds n equal events to figures that are made from single events.
func (f figures) addRows(at figure, counted, email bool, n int) {
	for measure, applies := range map[string]bool{"stored": true, "counted": counted, "with email": email} {
		if applies {
			at.measure = measure
			f[at] += n
		}
	}
}

// compare waits until all figures of all nodes are the model's. Events and corrections take a moment to arrive.
func (w *world) compare() {
	w.awaitCatalog()

	rows := w.model.expectedRows()
	sources := []struct {
		name string
		read func(*node) (figures, error)
		want expectation
	}{
		{"the SQL view events", w.readEvents, rows},
		{"the SQL view daily", w.readDaily, w.model.expectedTotals(byDay)},
		{"the reports", w.readReports, w.model.expectedTotals(byOwnerAndVersion)},
		{"the exports", w.readExports, rows},
	}

	for _, source := range sources {
		for _, n := range w.nodes {
			w.await(source.name+" of "+n.name+" to agree with the model", func() error {
				got, err := source.read(n)
				if err != nil {
					return err
				}
				return source.want.check(got)
			})
		}
	}
}

// compareOwnStores is settle for the store of each node. One that knows that it lacks events passes queries on.
func (w *world) compareOwnStores() {
	w.settle()

	for _, n := range filter(w.nodes, hasAnalytics) {
		w.awaitOwnEvents(n)
	}
	if len(w.nodes) > 1 {
		w.compare()
	}
}

// awaitOwnEvents waits until a node's status reports that its local store has all events.
func (w *world) awaitOwnEvents(n *node) {
	w.awaitStatus(n, "to have all events itself", func(s status) bool {
		isCatchingUp := s.Recording.CatchUp.Lacks != "" || s.Recording.CatchUp.From != ""
		return !isCatchingUp && s.Recording.Store.MissingFiles == 0
	})
}

// expectation is what a source should show.
type expectation struct {
	exact    figures
	optional figures // how much greater a figure may be
}

// expectedRows returns the figures of the stored events.
func (m *model) expectedRows() expectation {
	want := expectation{figures{}, figures{}}
	for _, e := range m.visibleEvents() {
		at := figure{pkg: m.packages[e.pkg].String(), day: dayName(e.day), version: e.version}
		switch {
		case m.mixed[e.day]:
			want.optional.addRows(at, e.optional || m.counts(e), e.email, 1)
		case !m.expired[e.day]:
			want.exact.addRows(at, m.counts(e), e.email, 1)
		}
	}
	return want
}

// expectedTotals adds each event that counts to the figures that group returns for it.
func (m *model) expectedTotals(group func(event, pkg) []figure) expectation {
	want := expectation{figures{}, figures{}}
	for _, e := range m.visibleEvents() {
		for _, f := range group(e, m.packages[e.pkg]) {
			switch {
			case e.optional:
				want.optional[f]++
			case m.counts(e):
				want.exact[f]++
			}
		}
	}
	return want
}

func (m *model) visibleEvents() []event {
	return m.eventsWhere(func(e event) bool { return slices.Contains(m.owners, m.packages[e.pkg].owner) })
}

func byDay(e event, p pkg) []figure {
	return []figure{{pkg: p.String(), day: dayName(e.day), measure: p.measure()}}
}

func byOwnerAndVersion(e event, p pkg) []figure {
	list := []figure{{pkg: p.owner, measure: p.measure()}}
	if !p.absent {
		list = append(list, figure{pkg: p.String(), version: e.version, measure: p.measure()})
	}
	return list
}

func (p pkg) measure() string {
	if p.kind == eventPackage {
		return "events"
	}
	return "downloads"
}

func (want expectation) check(got figures) error {
	all := maps.Clone(got)
	maps.Copy(all, want.exact)

	var lines []string
	for f := range all {
		surplus := got[f] - want.exact[f]
		if surplus < 0 || surplus > want.optional[f] {
			lines = append(lines, fmt.Sprintf("\n%s %s %s: %d %s, want %d", f.pkg, f.day, f.version, got[f], f.measure, want.exact[f]))
		}
	}
	if lines == nil {
		return nil
	}
	slices.Sort(lines)
	return errors.New(strings.Join(lines, ""))
}

func (w *world) readEvents(n *node) (figures, error) {
	var rows []struct {
		Owner, Package, Day, Version string
		Counted, Email               bool
		Events                       int
	}
	err := w.query(n, &rows, `SELECT owner, package, time::DATE::VARCHAR AS day, version, counted AND NOT bot AS counted,
		variables['email'] IS NOT NULL AS email, count(*) AS events FROM events WHERE owner IN (%s) GROUP BY ALL`)

	got := figures{}
	for _, r := range rows {
		got.addRows(figure{pkg: r.Owner + "/" + r.Package, day: w.dayOf(r.Day), version: r.Version}, r.Counted, r.Email, r.Events)
	}
	return got, err
}

func (w *world) readDaily(n *node) (figures, error) {
	var rows []struct {
		Owner, ID, Day    string
		Downloads, Events int
	}
	err := w.query(n, &rows, `SELECT owner, package_id AS id, day::VARCHAR AS day, downloads, events FROM daily WHERE owner IN (%s)`)

	got := figures{}
	for _, r := range rows {
		name, day := r.Owner+"/"+w.nameOf(r.ID), w.dayOf(r.Day)
		got[figure{pkg: name, day: day, measure: "downloads"}] += r.Downloads
		got[figure{pkg: name, day: day, measure: "events"}] += r.Events
	}
	return got, err
}

// query runs a statement in which %s stands for the names of the owners.
func (w *world) query(n *node, rows any, statement string) error {
	statement = fmt.Sprintf(statement, "'"+strings.Join(w.model.owners, "', '")+"'")
	return n.Call(http.MethodPost, "/v1/sql", map[string]string{"query": statement, "format": "json"}, rows)
}

func (w *world) readReports(n *node) (figures, error) {
	got := figures{}
	period := "from=" + w.date(w.oldDay+1) + "&to=" + w.date(-1)

	for _, owner := range w.model.owners {
		var totals struct{ Downloads, Events int }
		if err := n.Call(http.MethodGet, "/v1/reports/"+owner+"/totals?"+period, nil, &totals); err != nil {
			return nil, err
		}
		got[figure{pkg: owner, measure: "downloads"}] = totals.Downloads
		got[figure{pkg: owner, measure: "events"}] = totals.Events
	}

	for _, p := range w.model.present() {
		var top struct {
			Results []struct {
				Key   string
				Count int
			}
		}
		path := fmt.Sprintf("/v1/reports/%s/top?by=version&package=%s&measure=%s&%s", p.owner, p.name, p.measure(), period)
		if err := n.Call(http.MethodGet, path, nil, &top); err != nil {
			return nil, err
		}
		for _, r := range top.Results {
			got[figure{pkg: p.String(), version: r.Key, measure: p.measure()}] += r.Count
		}
	}
	return got, nil
}

func (w *world) readExports(n *node) (figures, error) {
	got := figures{}
	for _, owner := range w.model.owners {
		data, err := w.fetchExport(n, owner, "ndjson", w.oldDay+1)
		if err != nil {
			return nil, err
		}

		for line := range bytes.Lines(data) {
			var e struct {
				Package, Time, Version string
				Counted                bool
			}
			if err := json.Unmarshal(line, &e); err != nil {
				return nil, err
			}
			at := figure{pkg: owner + "/" + w.nameOf(e.Package), day: w.dayOf(e.Time), version: e.Version}
			got.addRows(at, e.Counted, bytes.Contains(line, []byte(emailDomain)), 1)
		}
	}
	return got, nil
}

// fetchExport returns the events of OWNER or OWNER/ID since a day.
func (w *world) fetchExport(n *node, of, format string, since int) ([]byte, error) {
	path := fmt.Sprintf("/v2/packages/%s/events?format=%s&start_date=%s&end_date=%s", of, format, w.date(since), w.date(-1))
	return n.Fetch(http.MethodGet, path, nil)
}

// nameOf returns the name of the package with an ID, or else the ID.
func (w *world) nameOf(id string) string {
	for _, p := range w.model.packages {
		if p.id == id {
			return p.name
		}
	}
	return id
}

// dayOf names the day of a date or time. Live requests have one day, even if the test runs past midnight.
func (w *world) dayOf(text string) string {
	date, err := time.Parse(time.DateOnly, fmt.Sprintf("%.10s", text))
	require.NoError(w.t, err)
	return dayName(max(0, int(w.today.Sub(date)/(24*time.Hour))))
}

func dayName(day int) string { return fmt.Sprint("day ", -day) }
