package pagetest

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/geo"
	"github.com/tallygate/tallygate/analytics/problems"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/figures"
)

var _ figures.Reports = (*report.Reader)(nil)

// site is a running UI and a browser without JavaScript.
type site struct {
	t      *testing.T
	server *httptest.Server
	client *http.Client
	opts   *fake.World
}

// quiet is a logger for tests that provoke errors.
var quiet = slog.New(slog.DiscardHandler)

// open starts the UI with the sample data, after applying change if it isn't nil.
func open(t *testing.T, change func(*fake.World)) *site {
	return openWith(t, change, ui.New)
}

func openWith(t *testing.T, change func(*fake.World), make func(ui.Options) http.Handler) *site {
	t.Helper()
	opts := fake.Sample()
	opts.Logger = quiet
	opts.Figures.Exports = textExports{}
	opts.Figures.Budget = time.Hour // include all panels in the page even on a busy machine
	if change != nil {
		change(opts)
	}
	server := httptest.NewServer(make(opts.Options))
	t.Cleanup(func() {
		if live, ok := opts.Figures.Live.(*fake.Live); ok {
			live.Close()
		}
		server.Close()
	})
	jar, _ := cookiejar.New(nil) // never fails
	return &site{t: t, server: server, opts: opts, client: &http.Client{
		Jar:           jar,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// textExports writes its arguments as text.
type textExports struct{}

func (textExports) Write(_ context.Context, w io.Writer, q exports.Query) (exports.Result, error) {
	if q.Table != nil {
		_, err := fmt.Fprint(w, "PAR1", q.Table.Columns, q.Table.Rows)
		return exports.Result{}, err
	}
	row := []string{fmt.Sprint(q.Format, " of ", q.Owner, q.Filters)}
	for _, c := range q.Columns[1:] {
		row = append(row, map[string]string{"country": "TN", "type": "manifest-fetch", "version": "1.2"}[c])
	}
	return exports.Result{}, csv.NewWriter(w).WriteAll([][]string{q.Columns, row})
}

// as signs in a user with a link.
func (s *site) as(user string) *site {
	s.t.Helper()
	link, _, err := s.opts.Access.NewSignInLink(s.t.Context(), catalog.Actor{Kind: "local"}, user)
	if err != nil {
		s.t.Fatal(err)
	}
	if r := s.post("/sign-in/link", url.Values{"secret": {link}}); r.StatusCode != http.StatusSeeOther {
		s.t.Fatalf("sign in: %s", r.Status)
	}
	return s
}

// readOnly signs in the operator with a read-only token.
func (s *site) readOnly() *site {
	s.t.Helper()
	if r := s.post("/sign-in", url.Values{"token": {fake.ReadingToken}}); r.StatusCode != http.StatusSeeOther {
		s.t.Fatalf("sign in: %s", r.Status)
	}
	return s
}

func (s *site) do(r *http.Request) *http.Response {
	s.t.Helper()
	answer, err := s.client.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = answer.Body.Close() })
	return answer
}

func (s *site) request(method, path, body string) *http.Request {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.server.URL+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	return r
}

func (s *site) post(path string, form url.Values) *http.Response {
	s.t.Helper()
	r := s.request(http.MethodPost, path, form.Encode())
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return s.do(r)
}

func (s *site) get(path string) *http.Response {
	s.t.Helper()
	return s.do(s.request(http.MethodGet, path, ""))
}

// page returns a page and checks its status.
func (s *site) page(path string, status int) *doc {
	s.t.Helper()
	answer := s.get(path)
	if answer.StatusCode != status {
		s.t.Fatalf("GET %s: %s, want %d", path, answer.Status, status)
	}
	return parsed(s.t, answer)
}

func parsed(t *testing.T, answer *http.Response) *doc {
	t.Helper()
	root, err := html.Parse(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return &doc{t, root}
}

// doc is a parsed page.
type doc struct {
	t    *testing.T
	root *html.Node
}

func attr(n *html.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

func has(n *html.Node, name string) bool {
	for _, a := range n.Attr {
		if a.Key == name {
			return true
		}
	}
	return false
}

// all returns the elements that match a selector: a tag, a class (".name") or an id ("#name").
func (d *doc) all(selector string) []*html.Node {
	var found []*html.Node
	for n := range d.root.Descendants() {
		if n.Type != html.ElementNode {
			continue
		}
		class := " " + attr(n, "class") + " "
		switch {
		case strings.HasPrefix(selector, ".") && strings.Contains(class, " "+selector[1:]+" "),
			strings.HasPrefix(selector, "#") && attr(n, "id") == selector[1:],
			n.Data == selector:
			found = append(found, n)
		}
	}
	return found
}

// within returns the first element that matches a selector. The test fails if there is none.
func (d *doc) within(selector string) *doc {
	d.t.Helper()
	found := d.all(selector)
	if len(found) == 0 {
		d.t.Fatalf("no %s on the page", selector)
	}
	return &doc{d.t, found[0]}
}

// text returns the text of the first element that matches a selector, with spaces collapsed.
func (d *doc) text(selector string) string {
	d.t.Helper()
	return textOf(d.within(selector).root)
}

func textOf(n *html.Node) string {
	var b strings.Builder
	for c := range n.Descendants() {
		if c.Type == html.TextNode && c.Parent.Data != "script" {
			b.WriteString(c.Data)
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// texts returns the texts of all elements that match a selector.
func (d *doc) texts(selector string) []string {
	var texts []string
	for _, n := range d.all(selector) {
		texts = append(texts, textOf(n))
	}
	return texts
}

func (d *doc) says(text string) bool { return strings.Contains(textOf(d.root), text) }

// link returns the address of the first link that contains text.
func (d *doc) link(text string) string {
	d.t.Helper()
	for _, a := range d.all("a") {
		if strings.Contains(textOf(a), text) {
			return attr(a, "href")
		}
	}
	d.t.Fatalf("no link %q on the page", text)
	return ""
}

// nasty are names that must be shown as text. Clients send some of them, members choose others.
var nasty = []string{
	`<script>alert(1)</script>`,
	`"><img src=x onerror=alert(1)>`,
	`' onmouseover='alert(1)`,
	`</script><script>alert(1)</script>`,
	`javascript:alert(1)`,
	`{{.User}}`,
	"line\nbreak\x00\u202eesrever",
	`日本語 — ünïcode 🚀`,
	strings.Repeat("long-", 200),
	"../../etc/passwd?x=1#y&z",
}

// hostile uses nasty names for packages and in all reports.
func hostile(o *fake.World) {
	o.Store.Clear()
	for i, name := range nasty {
		target := "https://example.com/" + url.PathEscape(name)
		p := &catalog.Package{
			ID: "id" + name, Owner: fake.Member, Type: catalog.File, Name: name, ShortDescription: name, LongDescription: name,
			Routes: []catalog.Route{{ID: name, Kind: catalog.CatchAllRoute, IncomingPath: "/" + strconv.Itoa(i) + "/*", OutgoingURL: &target}},
		}
		// The catalog refuses some of the names.
		o.Store.Apply(catalog.NewCommand(fake.Now, catalog.Actor{Kind: "local", Operator: true}, catalog.Op{Package: p}))
		o.Store.Apply(catalog.NewCommand(fake.Now, catalog.Actor{Kind: "local", Operator: true}, catalog.Op{Pixel: &catalog.Pixel{ID: "px" + name, Owner: fake.Member, Name: name, PackageID: p.ID}}))
	}
	reports := fake.SampleReports()
	reports.OnTop = func(context.Context, report.Query, report.Dimension, int) ([]report.Row, error) {
		var rows []report.Row
		for i, name := range nasty {
			rows = append(rows, report.Row{Key: name, Label: name, Count: int64(100 - i)}, report.Row{Key: "id" + name, Label: name, Count: int64(100 - i)})
		}
		return rows, nil
	}
	reports.OnLatest = func(context.Context, report.Query, int) ([]report.Latest, error) {
		var rows []report.Latest
		for _, name := range nasty {
			rows = append(rows, report.Latest{
				ID: name, Time: fake.Now, Type: name, Owner: name, PackageID: "id" + name, Package: name, Version: name,
				Platform: name, Client: name, Country: name, Domain: name, Path: name, Status: 302,
			})
		}
		return rows, nil
	}
	o.Figures.Reports = reports
	hostileCluster(o)
	o.Credits = func() []geo.Credit { return []geo.Credit{{Text: nasty[0], URL: "javascript:alert(1)"}} }
}

var errDisk = errors.New("disk I/O error")

// failing makes every report fail with err.
func failing(err error) func(*fake.World) {
	return func(o *fake.World) {
		o.Figures.Reports = &fake.Reports{
			OnTotals: func(context.Context, report.Query) (report.Totals, error) { return report.Totals{}, err },
			OnSeries: func(context.Context, report.Query, report.Bucket) ([]report.Point, error) { return nil, err },
			OnTop: func(context.Context, report.Query, report.Dimension, int) ([]report.Row, error) {
				return nil, err
			},
			OnLatest: func(context.Context, report.Query, int) ([]report.Latest, error) { return nil, err },
		}
	}
}

// slow makes every report block until its context ends.
func slow(o *fake.World) {
	o.Figures.Budget = 1 // one nanosecond
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	o.Figures.Reports = &fake.Reports{
		OnTotals: func(ctx context.Context, _ report.Query) (report.Totals, error) { return report.Totals{}, hang(ctx) },
		OnSeries: func(ctx context.Context, _ report.Query, _ report.Bucket) ([]report.Point, error) {
			return nil, hang(ctx)
		},
		OnTop: func(ctx context.Context, _ report.Query, _ report.Dimension, _ int) ([]report.Row, error) {
			return nil, hang(ctx)
		},
		OnLatest: func(ctx context.Context, _ report.Query, _ int) ([]report.Latest, error) { return nil, hang(ctx) },
	}
}

// silent has packages but no events.
func silent(o *fake.World) { o.Figures.Reports = &fake.Reports{} }

// bare has neither packages nor events.
func bare(o *fake.World) {
	silent(o)
	o.Store.Clear()
}

// single has exactly one result in each report.
func single(o *fake.World) {
	o.Figures.Reports = &fake.Reports{
		OnTotals: func(context.Context, report.Query) (report.Totals, error) {
			return report.Totals{Downloads: 1, UniqueSources: 1}, nil
		},
		OnSeries: func(_ context.Context, q report.Query, _ report.Bucket) ([]report.Point, error) {
			return []report.Point{{Time: q.From, Count: 1}}, nil
		},
		OnTop: func(context.Context, report.Query, report.Dimension, int) ([]report.Row, error) {
			return []report.Row{{Key: "", Count: 1, Unique: 1}}, nil
		},
		OnLatest: func(context.Context, report.Query, int) ([]report.Latest, error) {
			return []report.Latest{fake.SampleEvent(0)}, nil
		},
	}
}

// many has a large catalog, long lists and large numbers.
func many(o *fake.World) {
	for i := range 120 {
		o.Store.Must(catalog.Op{Package: &catalog.Package{ID: "m" + strings.Repeat("x", i), Owner: fake.Member, Type: catalog.NPM, Name: "many-" + strings.Repeat("x", i)}})
	}
	reports := fake.SampleReports()
	reports.OnTop = func(_ context.Context, _ report.Query, _ report.Dimension, limit int) ([]report.Row, error) {
		var rows []report.Row
		for i := range min(limit, 1000) {
			key := "value-" + strings.Repeat("i", i)
			rows = append(rows, report.Row{Key: key, Label: key, Count: 9_876_543_210 - int64(i), Unique: 1_234_567})
		}
		return rows, nil
	}
	o.Figures.Reports = reports
	o.Cluster.Faults = map[string][]problems.Fault{"gw-fra-1": {{Kind: problems.RecordingStopped, Detail: "disk full"}}}
}
