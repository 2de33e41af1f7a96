package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/analytics/transfer/exports"
)

// Reports returns statistics. *report.Reader implements it for this node's store.
type Reports interface {
	Totals(ctx context.Context, q report.Query) (report.Totals, error)
	Series(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error)
	Top(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error)
	Changes(ctx context.Context, q report.Query, from, to time.Time, by []report.Dimension, limit int) (map[report.Dimension]report.Changes, error)
	Latest(ctx context.Context, q report.Query, limit int) ([]report.Latest, error)
	Breakdown(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Part, error)
	Pairs(ctx context.Context, q report.Query, by [2]report.Dimension, limit int) ([]report.Pair, error)
	Coverage(ctx context.Context, q report.Query) (report.Coverage, error)
	Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error)
	Days(ctx context.Context, q report.Query, before, period report.Span, by []report.Dimension) ([]report.Daily, error)
	Installations(ctx context.Context, q report.Query, step report.Bucket) (report.Installations, error)
	Events(ctx context.Context, q report.Query, columns []string, before report.Cursor, limit int) ([]report.Event, error)
	Failures(ctx context.Context, q report.Query, limit int) ([]report.Failure, error)
	Redirects(ctx context.Context, q report.Query, limit int) ([]report.Redirect, error)
	Pulled(ctx context.Context, q report.Query, limit int) (map[string][]report.Pulled, error)
	Backlog(ctx context.Context, q report.Query) (report.Backlog, error)
}

// Statements runs SQL. *sql.Runner implements it for this node's store.
type Statements interface {
	Schema() []sql.View
	Check(ctx context.Context, scope sql.Scope, query string) error
	Write(ctx context.Context, w io.Writer, scope sql.Scope, query string, format sql.Format) (sql.Result, error)
	Page(ctx context.Context, scope sql.Scope, query string, limit int) (*sql.Page, error)
}

// Exports writes exports. *exports.Exporter implements it for this node's store.
type Exports interface {
	Write(ctx context.Context, w io.Writer, q exports.Query) (exports.Result, error)
}

// Queries is what a node with a store can answer.
type Queries struct {
	Reports Reports
	SQL     Statements
	Exports Exports
	// Coverage returns which events the store has.
	Coverage func(context.Context) (Coverage, error)
}

// ErrNoAnalytics is returned if this node has no analytics, or can't read them now, and no node that
// has them can be reached. It is also a [report.ErrUnreachable] and a [store.ErrUnavailable].
var ErrNoAnalytics = fmt.Errorf("%w: %w", report.ErrUnreachable, store.ErrUnavailable)

// Remote answers queries from this node's store or, if that is missing, can't be read, or lacks
// events that another node has, from the nearest analytics node that responds. That node's limits
// apply. If the caller disconnects, the query there is canceled.
type Remote struct {
	Self   string
	Peers  Peers
	Caller Caller
	Logger *slog.Logger
	Own    *Queries      // nil: this node has no store
	Lacks  func() string // describes events missing in the store; may be nil
}

// request is a query that can be sent to another node.
type request interface {
	path() string
	run(ctx context.Context, own *Queries, w io.Writer) (any, error)
}

// answer runs a request. Once something has been written to w, it asks no other node.
func answer[Out any](ctx context.Context, r *Remote, w io.Writer, q request) (out Out, err error) {
	count := &countingWriter{w: w}
	others := func() (out Out, err error) {
		err = ErrNoAnalytics
		for _, p := range Nearest(r.Peers.Nodes(), r.Self) {
			out, ferr := ask[Out](ctx, r.Caller, p.ID, q.path(), q, count)
			if ferr == nil || ctx.Err() != nil || count.n > 0 || !tryNext(ferr) {
				return out, ferr
			}
			r.Logger.Debug("analytics node is not responding; trying the next one", "peer", p.ID, "err", ferr)
			err = fmt.Errorf("%w; %w", err, ferr)
		}
		return out, err
	}
	if r.Own == nil {
		return others()
	}
	if r.Lacks != nil && r.Lacks() != "" && HasComplete(r.Peers.Nodes(), r.Self) {
		if out, err := others(); !errors.Is(err, ErrNoAnalytics) {
			return out, err
		}
	}
	value, err := q.run(ctx, r.Own, count)
	if errors.Is(err, store.ErrUnavailable) && count.n == 0 {
		if out, err := others(); !errors.Is(err, ErrNoAnalytics) {
			return out, err
		}
	}
	out, _ = value.(Out)
	return out, err
}

// tryNext reports whether another node may succeed: this one couldn't be reached, or can't read
// its store.
func tryNext(err error) bool {
	var f *Failure
	return !errors.As(err, &f) || slices.Contains([]string{"unavailable", "reports_disabled", "sql_disabled", "exports_disabled"}, f.Code)
}

type countingWriter struct {
	w io.Writer
	n int64
}

func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += int64(n)
	return n, err
}

// reportRequest is a call of a method of [Reports].
type reportRequest struct {
	Method  string           `json:"method"`
	Query   report.Query     `json:"query"`
	Zone    string           `json:"zone"` // of the query, whose own can't be encoded
	Step    report.Bucket    `json:"step"`
	By      report.Dimension `json:"by"`
	Limit   int              `json:"limit"`
	Columns []string         `json:"columns,omitempty"`
	Before  report.Cursor    `json:"before,omitzero"`

	// Of changes: the earlier period, and the dimensions.
	From  time.Time          `json:"from,omitzero"`
	To    time.Time          `json:"to,omitzero"`
	Lists []report.Dimension `json:"lists,omitempty"`

	Period report.Span `json:"period,omitzero"` // of days, which also have the fields of changes

	Pair [2]report.Dimension `json:"pair,omitzero"`
}

func (reportRequest) path() string { return PathReport }

func (q reportRequest) run(ctx context.Context, own *Queries, _ io.Writer) (any, error) {
	r := own.Reports
	switch q.Method {
	case "totals":
		return r.Totals(ctx, q.Query)
	case "series":
		return r.Series(ctx, q.Query, q.Step)
	case "top":
		return r.Top(ctx, q.Query, q.By, q.Limit)
	case "changes":
		return r.Changes(ctx, q.Query, q.From, q.To, q.Lists, q.Limit)
	case "latest":
		return r.Latest(ctx, q.Query, q.Limit)
	case "breakdown":
		return r.Breakdown(ctx, q.Query, q.By, q.Limit)
	case "pairs":
		return r.Pairs(ctx, q.Query, q.Pair, q.Limit)
	case "coverage":
		return r.Coverage(ctx, q.Query)
	case "stack":
		return r.Stack(ctx, q.Query, q.Step, q.By, q.Limit)
	case "days":
		return r.Days(ctx, q.Query, report.Span{From: q.From, To: q.To}, q.Period, q.Lists)
	case "installations":
		return r.Installations(ctx, q.Query, q.Step)
	case "failures":
		return r.Failures(ctx, q.Query, q.Limit)
	case "redirects":
		return r.Redirects(ctx, q.Query, q.Limit)
	case "pulled":
		return r.Pulled(ctx, q.Query, q.Limit)
	case "backlog":
		return r.Backlog(ctx, q.Query)
	case "events":
		return r.Events(ctx, q.Query, q.Columns, q.Before, q.Limit)
	}
	return nil, unknownMethod(q.Method)
}

func unknownMethod(name string) error {
	return &Failure{Code: "unknown", Message: "this node doesn't support " + name}
}

func askReport[Out any](ctx context.Context, r *Remote, q reportRequest) (Out, error) {
	q.Zone = q.Query.Zone.String()
	return answer[Out](ctx, r, io.Discard, q)
}

// Totals implements [Reports].
func (r *Remote) Totals(ctx context.Context, q report.Query) (report.Totals, error) {
	return askReport[report.Totals](ctx, r, reportRequest{Method: "totals", Query: q})
}

// Series implements [Reports].
func (r *Remote) Series(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
	points, err := askReport[[]report.Point](ctx, r, reportRequest{Method: "series", Query: q, Step: step})
	inZone(points, q.Zone)
	return points, err
}

// inZone restores the zone of points, because an encoded time has only its offset.
func inZone(points []report.Point, zone *time.Location) {
	for i := range points {
		if zone != nil {
			points[i].Time = points[i].Time.In(zone)
		}
	}
}

// Top implements [Reports].
func (r *Remote) Top(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
	return askReport[[]report.Row](ctx, r, reportRequest{Method: "top", Query: q, By: by, Limit: limit})
}

// Changes implements [Reports].
func (r *Remote) Changes(ctx context.Context, q report.Query, from, to time.Time, by []report.Dimension, limit int) (map[report.Dimension]report.Changes, error) {
	return askReport[map[report.Dimension]report.Changes](ctx, r, reportRequest{Method: "changes", Query: q, From: from, To: to, Lists: by, Limit: limit})
}

// Latest implements [Reports].
func (r *Remote) Latest(ctx context.Context, q report.Query, limit int) ([]report.Latest, error) {
	return askReport[[]report.Latest](ctx, r, reportRequest{Method: "latest", Query: q, Limit: limit})
}

// Breakdown implements [Reports].
func (r *Remote) Breakdown(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Part, error) {
	return askReport[[]report.Part](ctx, r, reportRequest{Method: "breakdown", Query: q, By: by, Limit: limit})
}

// Pairs implements [Reports].
func (r *Remote) Pairs(ctx context.Context, q report.Query, by [2]report.Dimension, limit int) ([]report.Pair, error) {
	return askReport[[]report.Pair](ctx, r, reportRequest{Method: "pairs", Query: q, Pair: by, Limit: limit})
}

// Coverage implements [Reports].
func (r *Remote) Coverage(ctx context.Context, q report.Query) (report.Coverage, error) {
	return askReport[report.Coverage](ctx, r, reportRequest{Method: "coverage", Query: q})
}

// Stack implements [Reports].
func (r *Remote) Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error) {
	return askReport[[]report.ValueSeries](ctx, r, reportRequest{Method: "stack", Query: q, Step: step, By: by, Limit: limit})
}

// Days implements [Reports].
func (r *Remote) Days(ctx context.Context, q report.Query, before, period report.Span, by []report.Dimension) ([]report.Daily, error) {
	return askReport[[]report.Daily](ctx, r, reportRequest{Method: "days", Query: q, From: before.From, To: before.To, Period: period, Lists: by})
}

// Installations implements [Reports].
func (r *Remote) Installations(ctx context.Context, q report.Query, step report.Bucket) (report.Installations, error) {
	found, err := askReport[report.Installations](ctx, r, reportRequest{Method: "installations", Query: q, Step: step})
	inZone(found.Points, q.Zone)
	return found, err
}

// Failures implements [Reports].
func (r *Remote) Failures(ctx context.Context, q report.Query, limit int) ([]report.Failure, error) {
	return askReport[[]report.Failure](ctx, r, reportRequest{Method: "failures", Query: q, Limit: limit})
}

// Redirects implements [Reports].
func (r *Remote) Redirects(ctx context.Context, q report.Query, limit int) ([]report.Redirect, error) {
	return askReport[[]report.Redirect](ctx, r, reportRequest{Method: "redirects", Query: q, Limit: limit})
}

// Pulled implements [Reports].
func (r *Remote) Pulled(ctx context.Context, q report.Query, limit int) (map[string][]report.Pulled, error) {
	return askReport[map[string][]report.Pulled](ctx, r, reportRequest{Method: "pulled", Query: q, Limit: limit})
}

// Backlog implements [Reports].
func (r *Remote) Backlog(ctx context.Context, q report.Query) (report.Backlog, error) {
	return askReport[report.Backlog](ctx, r, reportRequest{Method: "backlog", Query: q})
}

// Events implements [Reports].
func (r *Remote) Events(ctx context.Context, q report.Query, columns []string, before report.Cursor, limit int) ([]report.Event, error) {
	return askReport[[]report.Event](ctx, r, reportRequest{Method: "events", Query: q, Columns: columns, Before: before, Limit: limit})
}

// sqlRequest is a call of a method of [Statements].
type sqlRequest struct {
	Method string     `json:"method"` // begins with scoped if Scope isn't [sql.All]
	Scope  sql.Scope  `json:"scope"`
	Query  string     `json:"query"`
	Format sql.Format `json:"format"`
	Limit  int        `json:"limit"`
}

// scoped begins the methods of statements that can't read all rows. Older nodes ignore the scope,
// but reject a method that they don't know.
const scoped = "scoped-"

func (sqlRequest) path() string { return PathStatement }

func (q sqlRequest) run(ctx context.Context, own *Queries, w io.Writer) (any, error) {
	method, limited := strings.CutPrefix(q.Method, scoped)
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

func statement[Out any](ctx context.Context, r *Remote, w io.Writer, q sqlRequest) (Out, error) {
	if !q.Scope.All {
		q.Method = scoped + q.Method
	}
	return answer[Out](ctx, r, w, q)
}

// Schema describes the views, which are the same on all nodes.
func (r *Remote) Schema() []sql.View { return sql.New(sql.Options{}).Schema() }

// Check implements [Statements].
func (r *Remote) Check(ctx context.Context, scope sql.Scope, query string) error {
	_, err := statement[struct{}](ctx, r, io.Discard, sqlRequest{Method: "check", Scope: scope, Query: query})
	return err
}

// Page implements [Statements].
func (r *Remote) Page(ctx context.Context, scope sql.Scope, query string, limit int) (*sql.Page, error) {
	return statement[*sql.Page](ctx, r, io.Discard, sqlRequest{Method: "page", Scope: scope, Query: query, Limit: limit})
}

// Write implements [Statements].
func (r *Remote) Write(ctx context.Context, w io.Writer, scope sql.Scope, query string, format sql.Format) (sql.Result, error) {
	return statement[sql.Result](ctx, r, w, sqlRequest{Method: "write", Scope: scope, Query: query, Format: format})
}

type exportRequest struct {
	exports.Query
	Events *Recorded `json:"events,omitempty"` // that the store must have
}

func (exportRequest) path() string { return PathExport }

func (q exportRequest) run(ctx context.Context, own *Queries, w io.Writer) (any, error) {
	if q.Events != nil {
		if err := q.Events.check(ctx, own); err != nil {
			return nil, err
		}
	}
	return own.Exports.Write(ctx, w, q.Query)
}

// RemoteExports implements [Exports], whose method has the name of another one of [Remote].
type RemoteExports struct {
	Remote *Remote
	events *Recorded // nil: whatever the store has
}

// Write implements [Exports].
func (r RemoteExports) Write(ctx context.Context, w io.Writer, q exports.Query) (exports.Result, error) {
	return answer[exports.Result](ctx, r.Remote, w, exportRequest{q, r.events})
}

// maxReport bounds a report for another node.
const maxReport = time.Minute

// Handlers let other nodes query this node's store.
func (own *Queries) Handlers() map[string]http.Handler {
	return map[string]http.Handler{
		PathReport: handle(func(ctx context.Context, in reportRequest, w io.Writer) (_ any, err error) {
			ctx, cancel := context.WithTimeout(ctx, maxReport)
			defer cancel()
			if in.Query.Zone, err = time.LoadLocation(in.Zone); err != nil {
				return nil, fmt.Errorf("%w: %w", report.ErrQuery, err)
			}
			return in.run(ctx, own, w)
		}),
		PathStatement: handle(func(ctx context.Context, in sqlRequest, w io.Writer) (any, error) { return in.run(ctx, own, w) }),
		PathExport:    handle(func(ctx context.Context, in exportRequest, w io.Writer) (any, error) { return in.run(ctx, own, w) }),
	}
}
