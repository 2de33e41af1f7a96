package admin

import (
	"context"
	database "database/sql"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/store"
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
	noError(t, err)
	ask := func(token, owner string) string {
		w := f.do(f.api.Remote(), "POST", "/v1/sql", fmt.Sprintf(`{"query":"from events","owner":%q}`, owner), "Authorization", "Bearer "+token)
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
	noError(t, err)
	t.Cleanup(func() { rows.Close(context.Background()) }) //nolint:errcheck // the test is over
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
