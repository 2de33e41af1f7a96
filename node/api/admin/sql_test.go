package admin

import (
	"context"
	database "database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
)

// brokenStore is a store with a damaged file.
type brokenStore struct{}

func (brokenStore) Conn(context.Context) (*database.Conn, error) {
	return nil, fmt.Errorf("%w: the file is damaged", store.ErrUnavailable)
}

func (brokenStore) Names(context.Context) *report.Names { return nil }

func (brokenStore) Heavy(_ context.Context, statement func() error) error { return statement() }

func (brokenStore) Disposable(ctx context.Context) (context.Context, func()) { return ctx, func() {} }

func TestSQLWithADamagedStore(t *testing.T) {
	f := newFixture(t)
	f.api.opts.SQL = sql.New(sql.Options{Store: brokenStore{}})
	f.expect("POST", "/v1/sql", `{"query":"from events"}`, http.StatusServiceUnavailable, "damaged")
}

func TestSQLThatIsTooLargeToRead(t *testing.T) {
	newFixture(t).expect("POST", "/v1/sql", `{"query":"`+strings.Repeat("(", 1<<20)+`"}`, http.StatusBadRequest, "longer than 65536 bytes; shorten it")
}

// scopeEcho returns the scope of a query instead of running it.
type scopeEcho struct{ *sql.Runner }

func (scopeEcho) Write(_ context.Context, w io.Writer, scope sql.Scope, _ string, _ sql.Format) (sql.Result, error) {
	_, err := fmt.Fprintf(w, "%t %s %s", scope.All, scope.Owner, scope.Packages)
	return sql.Result{}, err
}

func TestSQLScope(t *testing.T) {
	f := newFixture(t)
	f.api.opts.SQL = scopeEcho{}
	pkg := func(id, owner string) catalog.Op {
		return catalog.Op{Package: &catalog.Package{ID: id, Owner: owner, Name: id, Type: catalog.Event}}
	}
	result, err := f.api.opts.Catalog.Propose(t.Context(), catalog.NewCommand(time.Now(), catalog.Actor{Kind: "node", Operator: true},
		catalog.Op{User: &catalog.User{ID: "u1", Name: "kim"}}, catalog.Op{User: &catalog.User{ID: "u2", Name: "lou"}},
		catalog.Op{Organization: &catalog.Organization{ID: "o1", Name: "acme"}}, catalog.Op{Organization: &catalog.Organization{ID: "o2", Name: "orbit"}},
		catalog.Op{Membership: &catalog.Membership{ID: "m1", OrganizationID: "o1", UserID: "u1", Role: catalog.RoleMember}},
		pkg("shared", "lou"), pkg("private", "lou"),
		catalog.Op{Permission: &catalog.Permission{ID: "p1", PackageID: "shared", UserID: "u1", Level: catalog.RoleMember}},
	))
	if err != nil || len(result.Errors) > 0 {
		t.Fatal(err, result.Errors)
	}
	secret, err := f.access.NewToken(t.Context(), catalog.Actor{Kind: "node", Operator: true}, "kim", "test", []catalog.Scope{catalog.ScopeSQL}, time.Time{})
	require.NoError(t, err)
	ask := func(token, owner string) string {
		w := f.do(f.api.Remote(), "POST", "/v1/sql", fmt.Sprintf(`{"query":"from events","owner":%q}`, owner), "Authorization", "Bearer "+token)
		get := f.as(token, "GET", "/v1/sql?query=from+events&owner="+owner, "")
		head := f.as(token, "HEAD", "/v1/sql?query=from+events&owner="+owner, "")
		if get.Code != w.Code || head.Code != w.Code || w.Code == http.StatusOK && get.Body.String() != w.Body.String() {
			t.Errorf("owner %q: POST got %d %s, GET %d %s, HEAD %d", owner, w.Code, w.Body, get.Code, get.Body, head.Code)
		}
		if w.Code != http.StatusOK {
			return fmt.Sprint(w.Code)
		}
		return w.Body.String()
	}
	for owner, want := range map[string]string{"acme": "false acme []", "kim": "false kim []", "lou": "false lou [shared]", "orbit": "404", "nobody": "404", "": "403"} {
		if got := ask(secret, owner); got != want {
			t.Errorf("member, owner %q: got %s, want %s", owner, got, want)
		}
	}
	for owner, want := range map[string]string{"": "true  []", "orbit": "false orbit []", "nobody": "404"} {
		if got := ask(f.token(catalog.ScopeSQL), owner); got != want {
			t.Errorf("operator, owner %q: got %s, want %s", owner, got, want)
		}
	}
	if got := ask(f.token(catalog.ScopeRead), "acme"); got != "403" {
		t.Errorf("without the scope sql: got %s, want 403", got)
	}
}

func TestTruncatedSQLResultHasATrailer(t *testing.T) {
	f := newFixture(t)
	rows, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 64 << 20})
	require.NoError(t, err)
	t.Cleanup(func() { rows.Close(context.Background()) })
	f.api.opts.SQL = sql.New(sql.Options{Store: rows, Dir: rows.ExportDir(), MaxRows: 3})
	tests := map[string]struct{ query, want string }{
		"complete result":  {"from range(3)", ""},
		"truncated result": {"from range(4)", "3"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			answer := f.do(f.api.Local(), "POST", "/v1/sql", `{"query":"`+tt.query+`","format":"csv"}`).Result()
			if got := answer.Trailer.Get(wire.TruncatedTrailer); got != tt.want || answer.StatusCode != http.StatusOK {
				t.Errorf("status %d, trailer %q, want %q", answer.StatusCode, got, tt.want)
			}
		})
	}
}

func TestGetSQLAnswersLikePost(t *testing.T) {
	f := newFixture(t)
	rows, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 64 << 20})
	require.NoError(t, err)
	t.Cleanup(func() { rows.Close(context.Background()) })
	f.api.opts.SQL = sql.New(sql.Options{Store: rows, Dir: rows.ExportDir(), MaxRows: 3})

	const query = "select range + 1 as n, 'ü & 100%' as s from range(4);"
	for _, format := range []string{"", "table", "json", "ndjson", "csv", "parquet"} {
		post := f.do(f.api.Local(), "POST", "/v1/sql", fmt.Sprintf(`{"query":%q,"format":%q}`, query, format))
		get := f.do(f.api.Local(), "GET", "/v1/sql?"+url.Values{"query": {query}, "format": {format}}.Encode(), "")
		if get.Code != http.StatusOK || get.Body.String() != post.Body.String() || get.Header().Get("Content-Type") != post.Header().Get("Content-Type") {
			t.Errorf("format %q: GET got %d %q, POST %q", format, get.Code, get.Body, post.Body)
		}
		if get.Header().Get("Cache-Control") != "no-store" || get.Result().Trailer.Get(wire.TruncatedTrailer) == "" {
			t.Errorf("format %q: got the header %v, want no-store and the trailer", format, get.Header())
		}
	}
	f.expect("GET", "/v1/sql?query=delete+from+events", "", http.StatusBadRequest, "only read-only statements")
}

func TestGetSQLRejectsBadParameters(t *testing.T) {
	f := newFixture(t)
	for parameters, want := range map[string]string{
		"":                              "query is missing",
		"query=select+1;":               "; as %3B",
		"query=select+'a'+like+'%z'":    "% as %25",
		"query=select+6&3":              `unknown parameter \"3\"`,
		"query=select+1&token=secret":   `unknown parameter \"token\"`,
		"query=select+1&query=select+2": "repeated parameter",
	} {
		f.expect("GET", "/v1/sql?"+parameters, "", http.StatusBadRequest, want)
	}
	f.expect("GET", "/v1/sql?query=select+1&format=xls", "", http.StatusUnprocessableEntity, "xls")
}

func TestGetSQLIgnoresCookies(t *testing.T) {
	f := newFixture(t)
	f.api.opts.SQL = scopeEcho{}
	link, _, err := f.access.NewSignInLink(t.Context(), catalog.Actor{Kind: "node", Operator: true}, access.OperatorName)
	require.NoError(t, err)
	session, _, err := f.access.Redeem(t.Context(), link, "")
	require.NoError(t, err)

	for method, want := range map[string]int{"POST": http.StatusOK, "GET": http.StatusUnauthorized, "HEAD": http.StatusUnauthorized} {
		w := f.do(f.api.Remote(), method, "/v1/sql?query=select+1", `{"query":"select 1"}`, "Cookie", "session="+session, "Sec-Fetch-Site", "same-origin")
		if w.Code != want || w.Header().Get("Cache-Control") != "no-store" {
			t.Errorf("%s with a session: got %d %v, want %d and no-store", method, w.Code, w.Header(), want)
		}
	}
}

// scripted calls a function instead of running a query.
type scripted struct {
	*sql.Runner
	write func(io.Writer) error
}

func (s scripted) Write(_ context.Context, w io.Writer, _ sql.Scope, _ string, _ sql.Format) (sql.Result, error) {
	return sql.Result{}, s.write(w)
}

func TestGetSQLHasNoLengthOrRanges(t *testing.T) {
	f := newFixture(t)
	var queries atomic.Int32
	f.api.opts.SQL = scripted{write: func(w io.Writer) error {
		queries.Add(1)
		_, err := io.WriteString(w, "n\n1\n")
		return err
	}}
	server := httptest.NewServer(f.api.Local())
	defer server.Close()

	for method, want := range map[string]string{"HEAD": "", "GET": "n\n1\n"} {
		r, err := http.NewRequestWithContext(t.Context(), method, server.URL+"/v1/sql?query=select+1&format=csv", nil)
		require.NoError(t, err)
		r.Header.Set("Range", "bytes=0-1")
		r.Header.Set("Accept-Encoding", "gzip")
		answer, err := server.Client().Do(r)
		require.NoError(t, err)
		body, err := io.ReadAll(answer.Body)
		require.NoError(t, errors.Join(err, answer.Body.Close()))

		if answer.StatusCode != http.StatusOK || string(body) != want || answer.ContentLength != -1 {
			t.Errorf("%s: got %d %q of length %d, want all of it without a length", method, answer.StatusCode, body, answer.ContentLength)
		}
		if h := answer.Header; h.Get("Accept-Ranges") != "none" || h.Get("Content-Type") != sql.CSV.ContentType() {
			t.Errorf("%s: got the header %v", method, h)
		}
	}
	if queries.Load() != 1 {
		t.Errorf("%d queries ran, want only that of GET", queries.Load())
	}
}

func TestSQLIsNotLogged(t *testing.T) {
	failed := &sql.Failed{Err: errors.New("Conversion Error: 'private' is no number")}
	internal := errors.New("run statement: IO Error: cannot read\n\nLINE 1: select 'private'")
	tests := map[string]struct {
		err          error
		rows, logged string
	}{
		"error in the statement":       {failed, "", ""},
		"the same after the first row": {failed, "1\n", "the query failed"},
		"internal error":               {internal, "", "IO Error"},
		"internal error after a row":   {internal, "1\n", "IO Error"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			var log strings.Builder
			f := newFixture(t)
			opts := f.api.opts
			opts.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
			opts.SQL = scripted{write: func(w io.Writer) error {
				if tt.rows != "" {
					fmt.Fprint(w, tt.rows)
				}
				return tt.err
			}}

			server := httptest.NewServer(New(opts).Local())
			if answer, err := server.Client().Get(server.URL + "/v1/sql?query=select+'private'"); err == nil { // else aborted
				answer.Body.Close()
			}
			server.Close() // waits for the handler

			if got := log.String(); strings.Contains(got, "private") || !strings.Contains(got, tt.logged) {
				t.Errorf("logged %q, want %q without the query", got, tt.logged)
			}
		})
	}
}
