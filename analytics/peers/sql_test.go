package peers

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// echoStatements writes the scope, statement and format instead of a result.
type echoStatements struct{ Statements }

func (echoStatements) Write(_ context.Context, w io.Writer, scope sql.Scope, query string, format sql.Format) (sql.Result, error) {
	_, err := fmt.Fprintf(w, "%+v %s %s", scope, query, format)
	return sql.Result{}, err
}

func (echoStatements) Check(_ context.Context, scope sql.Scope, query string) error {
	return fmt.Errorf("%+v %s", scope, query)
}

func (echoStatements) Page(_ context.Context, scope sql.Scope, query string, limit int) (*sql.Page, error) {
	return nil, fmt.Errorf("%+v %s %d", scope, query, limit)
}

func TestStatementsKeepTheirScopeOnOtherNodes(t *testing.T) {
	own := &Queries{SQL: echoStatements{}}
	remote := Remote{Self: "edge", Peers: newList(Peer{ID: "a", Alive: true, Analytics: true}), Caller: importNodes{"a": own.Handlers()[PathStatement]}, Logger: slog.New(slog.DiscardHandler)}
	for _, scope := range []sql.Scope{sql.All, {}, {Owner: "acme"}, {Owner: "acme", Packages: []string{}}, {Owner: "acme", Packages: []string{"p"}}, {Owner: catalog.AllMine, Reach: someReach}} {
		var out bytes.Buffer
		_, err := remote.Write(t.Context(), &out, scope, "SELECT 1", sql.CSV)
		require.NoError(t, err, "scope %+v", scope)
		assert.Equal(t, fmt.Sprintf("%+v SELECT 1 csv", scope), out.String(), "arguments that Write received")

		_, err = remote.Page(t.Context(), scope, "page", 7)
		assert.EqualError(t, err, fmt.Sprintf("%+v page 7", scope), "arguments that Page received")
		assert.EqualError(t, remote.Check(t.Context(), scope, "check"), fmt.Sprintf("%+v check", scope), "arguments that Check received")

		if got := roundTrip(t, scope); !reflect.DeepEqual(got, scope) {
			t.Errorf("%#v arrives as %#v", scope, got)
		}
	}
}

func roundTrip(t *testing.T, scope sql.Scope) (got sql.Scope) {
	t.Helper()
	data, err := encoding.Marshal(scope)
	if err == nil {
		err = decoding.Unmarshal(data, &got)
	}
	require.NoError(t, err)
	return got
}

// For the plain names of methods, the receiving node ignores the scope and runs the statement on all rows.
func TestStatementsWithAScopeUseOtherMethods(t *testing.T) {
	plainOnly := handle(func(_ context.Context, in struct {
		Method string `json:"method"`
	}, _ io.Writer,
	) (any, error) {
		if in.Method == "check" || in.Method == "page" || in.Method == "write" {
			return sql.Result{Rows: 1}, nil
		}
		return nil, unknownMethod(in.Method)
	})
	remote := Remote{Self: "edge", Peers: newList(Peer{ID: "a", Alive: true, Analytics: true}), Caller: importNodes{"a": http.Handler(plainOnly)}, Logger: slog.New(slog.DiscardHandler)}
	result, err := remote.Write(t.Context(), io.Discard, sql.All, "SELECT 1", sql.CSV)
	require.NoError(t, err, "statement without a scope")
	assert.EqualValues(t, 1, result.Rows, "rows of a statement without a scope")

	for name, err := range map[string]error{
		"write": func() error {
			_, err := remote.Write(t.Context(), io.Discard, sql.Scope{Owner: "acme"}, "SELECT 1", sql.CSV)
			return err
		}(),
		"page":  func() error { _, err := remote.Page(t.Context(), sql.Scope{Owner: "acme"}, "SELECT 1", 1); return err }(),
		"check": remote.Check(t.Context(), sql.Scope{Owner: "acme"}, "SELECT 1"),
	} {
		assert.ErrorContains(t, err, "doesn't support", "%s with a scope", name)
	}
}

var someReach = catalog.Reach{Owners: []string{"acme", "orbit"}, Packages: []string{"p"}}
