package peers

import (
	"context"
	"io"
	"strings"

	"github.com/tallygate/tallygate/analytics/sql"
)

// Statements runs SQL. *sql.Runner implements it for this node's store.
type Statements interface {
	Schema() []sql.View
	Check(ctx context.Context, scope sql.Scope, query string) error
	Write(ctx context.Context, w io.Writer, scope sql.Scope, query string, format sql.Format) (sql.Result, error)
	Page(ctx context.Context, scope sql.Scope, query string, limit int) (*sql.Page, error)
}

// sqlRequest is a call of a method of [Statements].
type sqlRequest struct {
	Method string     `json:"method"` // has the prefix [scoped] unless Scope is [sql.All]
	Scope  sql.Scope  `json:"scope"`
	Query  string     `json:"query"`
	Format sql.Format `json:"format"`
	Limit  int        `json:"limit"`
}

// scoped is the prefix of the method name for statements that may not read all rows. For a name without it, the receiving
// node ignores the scope and exposes all rows.
const scoped = "scoped-"

func (sqlRequest) path() string { return PathStatement }

func (q sqlRequest) run(ctx context.Context, own *Queries, w io.Writer) (any, error) {
	method, limited := strings.CutPrefix(plainName(q.Method), scoped)
	if limited {
		q.Scope.All = false
	} else {
		q.Scope = sql.All
	}

	switch method {
	case "check":
		return nil, own.SQL.Check(ctx, q.Scope, q.Query)
	case "page":
		return own.SQL.Page(ctx, q.Scope, q.Query, q.Limit)
	case "write":
		return own.SQL.Write(ctx, w, q.Scope, q.Query, q.Format)
	}
	return nil, unknownMethod(q.Method)
}

func askSQL[Out any](ctx context.Context, r *Remote, w io.Writer, q sqlRequest) (Out, error) {
	if !q.Scope.All {
		q.Method = scoped + q.Method
	}
	return answer[Out](ctx, r, w, q)
}

// Schema describes the views, which are the same on all nodes.
func (r *Remote) Schema() []sql.View { return sql.New(sql.Options{}).Schema() }

// Check implements [Statements].
func (r *Remote) Check(ctx context.Context, scope sql.Scope, query string) error {
	_, err := askSQL[struct{}](ctx, r, io.Discard, sqlRequest{Method: "check", Scope: scope, Query: query})
	return err
}

// Page implements [Statements].
func (r *Remote) Page(ctx context.Context, scope sql.Scope, query string, limit int) (*sql.Page, error) {
	return askSQL[*sql.Page](ctx, r, io.Discard, sqlRequest{Method: "page", Scope: scope, Query: query, Limit: limit})
}

// Write implements [Statements].
func (r *Remote) Write(ctx context.Context, w io.Writer, scope sql.Scope, query string, format sql.Format) (sql.Result, error) {
	return askSQL[sql.Result](ctx, r, w, sqlRequest{Method: "write", Scope: scope, Query: query, Format: format})
}
