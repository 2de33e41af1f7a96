package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/analytics/store/lookup"
)

// Queries are the services with which a node answers requests from its own store.
type Queries struct {
	Reports Reports
	SQL     Statements
	Exports Exports
	Lookup  lookup.Store
	// Coverage returns which events the store has.
	Coverage func(context.Context) (Coverage, error)
	// Behind is [CatchUp.Behind]. It may be nil.
	Behind func() bool
}

// ErrNoAnalytics is returned if this node has no readable store, and no other analytics node can be reached. It wraps
// [report.ErrUnreachable] and [store.ErrUnavailable].
var ErrNoAnalytics = fmt.Errorf("%w: %w", report.ErrUnreachable, store.ErrUnavailable)

// Remote answers queries from this node's store if possible. It asks the nearest analytics node that responds if the local store
// doesn't exist, can't be read, or lacks events that another node has. That node's limits then apply. If the caller disconnects,
// the remote query is canceled.
type Remote struct {
	Self   string
	Peers  Peers
	Caller Caller
	Logger *slog.Logger
	Own    *Queries    // nil: this node has no store
	Lacks  func() Lack // what this node's store lacks; may be nil
}

// request is a query that can be sent to another node.
type request interface {
	path() string
	run(ctx context.Context, own *Queries, w io.Writer) (any, error)
}

// answer runs a request on this node's store or on another node's, as described at [Remote]. Once output has been written to w,
// the request isn't retried on another node.
func answer[Out any](ctx context.Context, r *Remote, w io.Writer, q request) (Out, error) {
	written := &countingWriter{w: w}
	if r.Own == nil {
		return askNearest[Out](ctx, r, written, q)
	}

	deadline := time.Now().Add(behindTimeout)
	completeElsewhere := func() bool { return HasComplete(r.Peers.Nodes(), r.Self) }
	waitUntil(ctx, deadline, func() bool { return !r.Own.delays(q) || completeElsewhere() })

	// A complete store elsewhere is better than an incomplete one here.
	incomplete := r.Own.behind() || r.Lacks != nil && r.Lacks().Any()
	if incomplete && completeElsewhere() {
		out, err := askNearest[Out](ctx, r, written, q)
		if !errors.Is(err, ErrNoAnalytics) {
			return out, err
		}
	}

	value, err := r.Own.runWhenRead(ctx, deadline, q, written)

	// Any other store is better than one that can't be read.
	if errors.Is(err, store.ErrUnavailable) && written.n == 0 {
		out, err := askNearest[Out](ctx, r, written, q)
		if !errors.Is(err, ErrNoAnalytics) {
			return out, err
		}
	}

	out, _ := value.(Out)
	return out, err
}

// askNearest sends a request to each analytics node in turn, until one answers. It returns [ErrNoAnalytics] if none can answer.
func askNearest[Out any](ctx context.Context, r *Remote, w *countingWriter, q request) (Out, error) {
	failures := ErrNoAnalytics
	for _, p := range Nearest(r.Peers.Nodes(), r.Self) {
		out, err := ask[Out](ctx, r.Caller, p.ID, q.path(), q, w)
		canRepeat := ctx.Err() == nil && w.n == 0
		if err == nil || !canRepeat || !tryNext(err) {
			return out, err
		}

		r.Logger.Debug("analytics node is not responding; trying the next one", "peer", p.ID, "err", err)
		failures = fmt.Errorf("%w; %w", failures, err)
	}

	var none Out
	return none, failures
}

// tryNext reports whether a failed request is worth sending to the next node. It is if the node that failed couldn't be reached,
// can't read its store, or has the feature disabled.
func tryNext(err error) bool {
	f, answered := errors.AsType[*Failure](err)
	if !answered {
		return true
	}

	switch f.Code {
	case "unavailable", "reports_disabled", "sql_disabled", "exports_disabled":
		return true
	}
	return false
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

// reportTimeout limits how long a report for another node may take.
const reportTimeout = time.Minute

// Handlers let other nodes query this node's store.
func (own *Queries) Handlers() map[string]http.Handler {
	return map[string]http.Handler{
		PathReport: handle(func(ctx context.Context, in reportRequest, w io.Writer) (any, error) {
			ctx, cancel := context.WithTimeout(ctx, reportTimeout)
			defer cancel()

			zone, err := time.LoadLocation(in.Zone)
			if err != nil {
				return nil, fmt.Errorf("%w: %w", report.ErrQuery, err)
			}
			in.Query.Zone = zone
			return own.serve(ctx, in, w)
		}),
		PathStatement: handle(func(ctx context.Context, in sqlRequest, w io.Writer) (any, error) {
			return own.serve(ctx, in, w)
		}),
		PathExport: handle(func(ctx context.Context, in exportRequest, w io.Writer) (any, error) {
			return own.serve(ctx, in, w)
		}),
	}
}
