package peers

import (
	"context"
	"io"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// lookupRequest is a call of a method of [lookup.Store].
type lookupRequest struct {
	Method   string       `json:"method"`
	Query    lookup.Query `json:"query"`
	Events   []byte       `json:"events"` // encoded by [event.AppendBatch]
	ImportID string       `json:"import_id"`
}

func (lookupRequest) path() string { return PathLookup }

func (q lookupRequest) run(ctx context.Context, own *Queries, _ io.Writer) (any, error) {
	switch q.Method {
	case "records":
		return own.Lookup.ImportRecords(ctx, q.Query)
	case "count":
		return own.Lookup.CountImported(ctx, q.ImportID)
	case "rows", "served":
		events, err := event.DecodeBatch(q.Events)
		if err != nil {
			return nil, err
		}
		if q.Method == "served" {
			return own.Lookup.FindServed(ctx, events)
		}
		return own.Lookup.FindRows(ctx, events)
	}
	return nil, unknownMethod(q.Method)
}

// ImportRecords implements [lookup.Store].
func (r *Remote) ImportRecords(ctx context.Context, q lookup.Query) (lookup.Records, error) {
	return answer[lookup.Records](ctx, r, io.Discard, lookupRequest{Method: "records", Query: q})
}

// FindRows implements [lookup.Store].
func (r *Remote) FindRows(ctx context.Context, events []*event.Event) ([]lookup.Row, error) {
	return answer[[]lookup.Row](ctx, r, io.Discard, lookupRequest{Method: "rows", Events: event.AppendBatch(nil, events)})
}

// FindServed implements [lookup.Store].
func (r *Remote) FindServed(ctx context.Context, events []*event.Event) ([]string, error) {
	return answer[[]string](ctx, r, io.Discard, lookupRequest{Method: "served", Events: event.AppendBatch(nil, events)})
}

// CountImported implements [lookup.Store].
func (r *Remote) CountImported(ctx context.Context, importID string) (map[string]int64, error) {
	return answer[map[string]int64](ctx, r, io.Discard, lookupRequest{Method: "count", ImportID: importID})
}

// MissingMonths asks the other analytics nodes for the months in which they lack a month file. It ignores nodes that don't respond.
func MissingMonths(ctx context.Context, caller Caller, nodes []Peer, self string) []store.Period {
	ids := slicesx.Map(Nearest(nodes, self), func(p Peer) string { return p.ID })
	found, _ := askAll[[]store.Period](ctx, importsTimeout, caller, ids, PathMissing, nil)
	return slices.Concat(found...)
}

// LookupHandlers returns the handlers that let imports running on other nodes query this node's store.
func LookupHandlers(own *Queries, s *store.Store) map[string]http.Handler {
	return map[string]http.Handler{
		PathLookup: handleUpTo(event.MaxBatchBytes, func(ctx context.Context, in lookupRequest, w io.Writer) (any, error) {
			return own.serve(ctx, in, w)
		}),
		PathMissing: handle(func(context.Context, struct{}, io.Writer) (any, error) {
			return s.MissingMonths(), nil
		}),
	}
}
