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

	"github.com/stretchr/testify/assert"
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
	_, err := fmt.Fprintf(w, "all=%t owner=%s packages=%s", scope.All, scope.Owner, scope.Packages)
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
	require.NoError(t, err)
	require.Empty(t, result.Errors, "errors of the setup")

	secret, err := f.access.NewToken(t.Context(), catalog.Actor{Kind: "node", Operator: true}, "kim", access.TokenRequest{Name: "test", Scopes: []catalog.Scope{catalog.ScopeSQL}})
	require.NoError(t, err)
	ask := func(token, owner string) string {
		w := f.do(f.api.Remote(), "POST", "/v1/sql", fmt.Sprintf(`{"query":"from events","owner":%q}`, owner), "Authorization", "Bearer "+token)
		get := f.as(token, "GET", "/v1/sql?query=from+events&owner="+owner, "")
		head := f.as(token, "HEAD", "/v1/sql?query=from+events&owner="+owner, "")
		assert.Equal(t, w.Code, get.Code, "owner %q: GET must have the status of POST; body: %s", owner, get.Body)
		assert.Equal(t, w.Code, head.Code, "owner %q: HEAD must have the status of POST", owner)
		if w.Code != http.StatusOK {
			return fmt.Sprint(w.Code)
		}

		assert.Equal(t, w.Body.String(), get.Body.String(), "owner %q: GET must have the body of POST", owner)
		return w.Body.String()
	}
	for owner, want := range map[string]string{
		"acme":   "all=false owner=acme packages=[]",
		"kim":    "all=false owner=kim packages=[]",
		"lou":    "all=false owner=lou packages=[shared]",
		"orbit":  "404",
		"nobody": "404",
		"":       "403",
	} {
		if got := ask(secret, owner); got != want {
			t.Errorf("member, owner %q: got %s, want %s", owner, got, want)
		}
	}
	for owner, want := range map[string]string{"": "all=true owner= packages=[]", "orbit": "all=false owner=orbit packages=[]", "nobody": "404"} {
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
			assert.Equal(t, tt.want, answer.Trailer.Get(wire.TruncatedTrailer), "trailer %s", wire.TruncatedTrailer)
			assert.Equal(t, http.StatusOK, answer.StatusCode, "status")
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
		t.Run("format="+format, func(t *testing.T) {
			post := f.do(f.api.Local(), "POST", "/v1/sql", fmt.Sprintf(`{"query":%q,"format":%q}`, query, format))
			get := f.do(f.api.Local(), "GET", "/v1/sql?"+url.Values{"query": {query}, "format": {format}}.Encode(), "")

			assert.Equal(t, http.StatusOK, get.Code, "status; body: %q", get.Body)
			assert.Equal(t, post.Body.String(), get.Body.String(), "body")
			assert.Equal(t, post.Header().Get("Content-Type"), get.Header().Get("Content-Type"), "Content-Type")
			assert.Equal(t, "no-store", get.Header().Get("Cache-Control"), "Cache-Control")
			assert.NotEmpty(t, get.Result().Trailer.Get(wire.TruncatedTrailer), "trailer %s", wire.TruncatedTrailer)
		})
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
		assert.Equal(t, want, w.Code, "%s with a session: status; body: %s", method, w.Body)
		assert.Equal(t, "no-store", w.Header().Get("Cache-Control"), "%s with a session: Cache-Control", method)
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

		assert.Equal(t, http.StatusOK, answer.StatusCode, "%s: status", method)
		assert.Equal(t, want, string(body), "%s: body", method)
		assert.EqualValues(t, -1, answer.ContentLength, "%s: ContentLength", method)
		assert.Equal(t, "none", answer.Header.Get("Accept-Ranges"), "%s: Accept-Ranges", method)
		assert.Equal(t, sql.CSV.ContentType(), answer.Header.Get("Content-Type"), "%s: Content-Type", method)
	}
	if queries.Load() != 1 {
		t.Errorf("%d queries ran, want only the query of the GET request", queries.Load())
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

			got := log.String()
			assert.NotContains(t, got, "private", "the log must not contain the query")
			assert.Contains(t, got, tt.logged, "log")
		})
	}
}
