package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/analytics/store/lookup"
)

// Queries are the services with which a node answers requests from its own store.
type Queries struct {
	Reports *report.Client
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

// answer is [Remote.route] for a request whose result has the type Out.
func answer[Out any](ctx context.Context, r *Remote, w io.Writer, q request) (Out, error) {
	value, err := r.route(ctx, w, q, func(decode report.Decoder) (any, error) {
		var out Out
		err := decode(&out)
		return out, err
	})

	out, _ := value.(Out) // value may be nil
	return out, err
}

// resultDecoder returns the result that another node has sent for a request.
type resultDecoder func(report.Decoder) (any, error)

// route runs a request on this node's store or on another node's, as described at [Remote]. Once output has been written to w,
// the request isn't retried on another node.
func (r *Remote) route(ctx context.Context, w io.Writer, q request, result resultDecoder) (any, error) {
	written := &countingWriter{w: w}
	if r.Own == nil {
		return r.askNearest(ctx, written, q, result)
	}

	deadline := time.Now().Add(behindTimeout)
	completeElsewhere := func() bool { return HasComplete(r.Peers.Nodes(), r.Self) }
	waitUntil(ctx, deadline, func() bool { return !r.Own.delays(q) || completeElsewhere() })

	// A complete store elsewhere is better than an incomplete one here.
	incomplete := r.Own.behind() || r.Lacks != nil && r.Lacks().Any()
	if incomplete && completeElsewhere() {
		out, err := r.askNearest(ctx, written, q, result)
		if !errors.Is(err, ErrNoAnalytics) {
			return out, err
		}
	}

	value, err := r.Own.runWhenRead(ctx, deadline, q, written)

	// Any other store is better than one that can't be read.
	if errors.Is(err, store.ErrUnavailable) && written.n == 0 {
		out, err := r.askNearest(ctx, written, q, result)
		if !errors.Is(err, ErrNoAnalytics) {
			return out, err
		}
	}
	return value, err
}

// askNearest sends a request to each analytics node in turn, until one answers. It returns [ErrNoAnalytics] if none can answer.
func (r *Remote) askNearest(ctx context.Context, w *countingWriter, q request, result resultDecoder) (any, error) {
	failures := ErrNoAnalytics
	for _, p := range Nearest(r.Peers.Nodes(), r.Self) {
		encoded, err := ask[cbor.RawMessage](ctx, r.Caller, p.ID, q.path(), q, w)
		if err == nil {
			return result(decoderOf(encoded))
		}

		canRepeat := ctx.Err() == nil && w.n == 0
		if !canRepeat || !tryNext(err) {
			return nil, err
		}

		r.Logger.Debug("analytics node is not responding; trying the next one", "peer", p.ID, "err", err)
		failures = fmt.Errorf("%w; %w", failures, err)
	}
	return nil, failures
}

func decoderOf(encoded cbor.RawMessage) report.Decoder {
	return func(into any) error { return decoding.Unmarshal(encoded, into) }
}

// tryNext reports whether a failed request is worth sending to the next node. It is if the node that failed couldn't be reached,
// can't read its store, has the feature disabled, or is of the previous release and lacks the report.
func tryNext(err error) bool {
	f, answered := errors.AsType[*Failure](err)
	if !answered {
		return true
	}

	switch f.Code {
	case "unavailable", "reports_disabled", "sql_disabled", "exports_disabled", "unknown":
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

// Handlers let other nodes query this node's store.
func (own *Queries) Handlers() map[string]http.Handler {
	return map[string]http.Handler{
		PathReport: handle(own.serveReport),
		PathStatement: handle(func(ctx context.Context, in sqlRequest, w io.Writer) (any, error) {
			return own.serve(ctx, in, w)
		}),
		PathExport: handle(func(ctx context.Context, in exportRequest, w io.Writer) (any, error) {
			return own.serve(ctx, in, w)
		}),
	}
}
