package pagetest

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/operate"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func TestLongStatementsOnPages(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for _, path := range []string{"/sql", "/panel/sql", "/sql/file"} {
		answer := s.post(path, url.Values{"query": {strings.Repeat("(", 2*sql.MaxQuery)}, "format": {"csv"}})
		got := parsed(t, answer).text("#wrong")
		assert.Equal(t, http.StatusUnprocessableEntity, answer.StatusCode, "%s: status", path)
		assert.Contains(t, got, "longer than 65536 bytes", path)
	}
	// The limit is for the statement, not for its encoding in the form.
	longest := strings.Repeat("(", sql.MaxQuery)
	if got := parsed(t, s.post("/sql", url.Values{"query": {longest}})).text("textarea"); strings.TrimSpace(got) != longest {
		t.Errorf("%d bytes in the editor, want %d", len(got), len(longest))
	}
}

func TestSQLPageWithoutScript(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	d := s.see("/sql")
	d.want("events", "when it happened, UTC", "Downloads per day")
	for _, view := range d.all(".view") {
		equal(t, "a table is open", has(view, "open"), false)
	}
	if d := s.see(d.link("Failed requests")); !strings.Contains(d.text("textarea"), "status >= 400") {
		t.Errorf("the example isn't in the editor: %s", d.text("textarea"))
	}

	for _, c := range []struct {
		query  string
		status int
		says   []string
		chart  bool
	}{
		{query: "select one", status: http.StatusOK, says: []string{"1 row", "1.0 ms"}},
		{query: "select many", status: http.StatusOK, says: []string{"The first 28 rows", "last: ", "NULL"}, chart: true},
		{
			query:  "select day,\n  wrong from x",
			status: http.StatusUnprocessableEntity,
			says:   []string{"The query failed", "Line 2, column 3", "Binder Error"},
		},
	} {
		answer := s.post("/sql", url.Values{"query": {c.query}})
		d := parsed(t, answer)
		assert.Equal(t, c.status, answer.StatusCode, "%q: status", c.query)
		assert.Equal(t, c.chart, len(d.all(".chart")) > 0, "%q: whether there is a chart", c.query)
		assert.Equal(t, strings.Join(strings.Fields(c.query), " "), strings.TrimSpace(d.text("textarea")), "%q: text in the editor", c.query)

		for _, want := range c.says {
			if text := d.text("#result"); !strings.Contains(text, want) {
				t.Errorf("%q: missing %q in the result: %s", c.query, want, text)
			}
		}
	}
}

func TestDownloadQueryResults(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for format, media := range map[string]string{"csv": "text/csv; charset=utf-8; header=present", "json": "application/json", "parquet": "application/vnd.apache.parquet"} {
		mark := ""
		if format == "csv" {
			mark = "\uFEFF"
		}
		answer := s.post("/sql/file", url.Values{"query": {"select day"}, "format": {format}})
		body, err := io.ReadAll(answer.Body)
		require.NoError(t, err, format)
		assert.Equal(t, mark+format+" of select day", string(body), "%s: body", format)
		assert.Equal(t, media, answer.Header.Get("Content-Type"), "%s: Content-Type", format)
		assert.Equal(t, `attachment; filename="result.`+format+`"`, answer.Header.Get("Content-Disposition"), "%s: Content-Disposition", format)
	}

	answer := s.post("/sql/file", url.Values{"query": {"select wrong"}, "format": {"csv"}})
	assert.Equal(t, http.StatusUnprocessableEntity, answer.StatusCode, "invalid query: status")
	parsed(t, answer).want("Binder Error")

	equal(t, "unknown format", s.post("/sql/file", url.Values{"query": {"select one"}, "format": {"xlsx"}}).StatusCode, http.StatusBadRequest)
}

func TestSQLRequiresWriteAccess(t *testing.T) {
	s := open(t, nil).readOnly()
	s.page("/sql", http.StatusForbidden)
	for _, path := range []string{"/sql", "/panel/sql", "/sql/file"} {
		equal(t, path, s.post(path, url.Values{"query": {"select one"}, "format": {"csv"}}).StatusCode, http.StatusForbidden)
	}
}

// scopeRecorder records the scopes of queries.
type scopeRecorder struct {
	operate.Statements
	scopes []sql.Scope
}

func (s *scopeRecorder) Page(ctx context.Context, scope sql.Scope, query string, limit int) (*sql.Page, error) {
	s.scopes = append(s.scopes, scope)
	return s.Statements.Page(ctx, scope, query, limit)
}

func (s *scopeRecorder) Write(ctx context.Context, w io.Writer, scope sql.Scope, query string, format sql.Format) (sql.Result, error) {
	s.scopes = append(s.scopes, scope)
	return s.Statements.Write(ctx, w, scope, query, format)
}

func TestMembersQueryTheirData(t *testing.T) {
	statements := &scopeRecorder{Statements: fake.Statements{}}
	s := open(t, func(o *fake.World) { o.Operate.SQL = statements })
	s.opts.Store.Must(catalog.Op{Permission: &catalog.Permission{ID: "shared", PackageID: "p-server", UserID: s.view().UserByName(fake.Organizer).ID, Level: catalog.RoleMember}})
	s.as(fake.Organizer)
	d := s.see("/sql?owner=nova")
	for _, o := range d.all("option") {
		if has(o, "selected") != (textOf(o) == "nova") {
			t.Errorf("wrong selection: %s", textOf(o))
		}
	}
	shareWith("u5", "p-cli")(s.opts)
	equal(t, "owners with two shared packages", s.see("/sql").within("main").texts("option"), d.within("main").texts("option"))
	s.opts.Store.Must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPermission, ID: "u5p-cli"}})
	if got := d.link("Failed requests"); !strings.Contains(got, "owner=nova") {
		t.Errorf("link of an example: %s", got)
	}
	for owner, want := range map[string]sql.Scope{
		"orbit":     {Owner: "orbit"},
		fake.Member: {Owner: fake.Member, Packages: []string{"p-server"}},
		"nobody":    {Owner: "comet"}, // the default
		"":          {Owner: "comet"},
	} {
		statements.scopes = nil
		for _, path := range []string{"/sql", "/panel/sql", "/sql/file"} {
			equal(t, path, s.post(path, url.Values{"query": {"select one"}, "format": {"csv"}, "owner": {owner}}).StatusCode, http.StatusOK)
		}
		if !reflect.DeepEqual(statements.scopes, []sql.Scope{want, want, want}) {
			t.Errorf("for %q: %+v, want %+v", owner, statements.scopes, want)
		}
	}
}

// blockingStatements blocks queries that contain "wait" until their context ends.
type blockingStatements struct {
	operate.Statements
	begun, ended chan struct{}
}

func (p blockingStatements) Page(ctx context.Context, scope sql.Scope, query string, limit int) (*sql.Page, error) {
	if !strings.Contains(query, "wait") {
		return p.Statements.Page(ctx, scope, query, limit)
	}
	close(p.begun)
	<-ctx.Done()
	close(p.ended)
	return nil, ctx.Err()
}

func TestSQLPageInABrowser(t *testing.T) {
	begun, ended := make(chan struct{}), make(chan struct{})
	s := open(t, func(o *fake.World) { o.Operate.SQL = blockingStatements{o.Operate.SQL, begun, ended} })
	b := show(t, s, "/sql", fake.Operator)
	enter := func(query string) {
		t.Helper()
		b.run(`{ const q = document.getElementById("query"); q.value = ` + quoteJS(query) + `; q.dispatchEvent(new Event("input")); }`)
		b.run(`document.getElementById("query").dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", ctrlKey: true }))`)
	}
	enter("select day,\n  wrong\nfrom events")
	b.until(`document.querySelector("#result .complaint") !== null`)
	equal(t, "wrapping of message and excerpt", eval[[]string](b, `[wrong, wrong.lastChild].map((e) => getComputedStyle(e).whiteSpace)`), []string{"pre-wrap", "pre"})
	b.until(`document.querySelector(".gutter .here")?.textContent === "2\n"`)
	equal(t, "selected text", eval[string](b, `{ const q = document.getElementById("query"); q.value.slice(q.selectionStart, q.selectionEnd) }`), "wrong")

	enter("select wait")
	<-begun
	b.until(`!document.querySelector("[data-cancel]").hidden`)
	b.run(`document.querySelector("[data-cancel]").click()`)
	b.until(`document.querySelector("#result").textContent === "Cancelled."`)
	<-ended

	b.until(`getComputedStyle(document.querySelector("[data-cancel]")).display === "none"`)

	enter("select day")
	b.until(`document.querySelectorAll("#result tbody tr").length === 28`)
	history := eval[[]string](b, `[...document.querySelectorAll("[data-history] li")].map((l) => l.textContent)`)
	require.Len(t, history, 3, "history")
	assert.Equal(t, "select day", history[0], "newest query in the history")

	b.run(`document.querySelector("[data-history] li:nth-child(2) button").click()`)
	equal(t, "query from the history", eval[string](b, `document.getElementById("query").value`), "select wait")
}

func quoteJS(s string) string {
	return `"` + strings.NewReplacer("\n", `\n`, `"`, `\"`).Replace(s) + `"`
}
