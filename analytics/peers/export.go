package peers

import (
	"context"
	"io"

	"github.com/tallygate/tallygate/analytics/exports"
)

// Exports writes exports. *exports.Exporter implements it for this node's store.
type Exports interface {
	Write(ctx context.Context, w io.Writer, q exports.Query) (exports.Result, error)
}

type exportRequest struct {
	exports.Query
	Events *Recorded `json:"events,omitempty"` // events that the store must contain, or nil
}

func (exportRequest) path() string { return PathExport }

func (q exportRequest) run(ctx context.Context, own *Queries, w io.Writer) (any, error) {
	if q.Events != nil {
		if err := q.Events.check(ctx, own); err != nil {
			return nil, err
		}
	}

	q.Kind = exports.Kind(plainName(string(q.Kind)))
	return own.Exports.Write(ctx, w, q.Query)
}

// RemoteExports implements [Exports] with a [Remote]. It is a separate type because Remote already has a method Write, for SQL.
type RemoteExports struct {
	Remote *Remote
	events *Recorded // events that the store must contain, or nil
}

// Write implements [Exports].
func (r RemoteExports) Write(ctx context.Context, w io.Writer, q exports.Query) (exports.Result, error) {
	return answer[exports.Result](ctx, r.Remote, w, exportRequest{q, r.events})
}

// With returns a copy of r whose exports succeed only on a store that contains all the given events. Each export checks the store
// again, because another node may answer after a crash.
func (r RemoteExports) With(events Recorded) RemoteExports {
	r.events = &events
	return r
}

// Stored returns the coverage of the store that answers exports at present.
func (r RemoteExports) Stored(ctx context.Context) (Coverage, error) {
	return answer[Coverage](ctx, r.Remote, io.Discard, positionsRequest{Waits: true})
}

// positionsRequest asks for the [Coverage] of the store that answers other queries.
type positionsRequest struct {
	Waits    bool `json:"waits,omitempty"`    // see [CatchUp.awaitedCoverage]
	Verifies bool `json:"verifies,omitempty"` // see [CatchUp.VerifyFiles]
}

func (positionsRequest) path() string { return PathPositions }

func (positionsRequest) run(ctx context.Context, own *Queries, _ io.Writer) (any, error) {
	return own.Coverage(ctx)
}
