package replication

import (
	"context"
	"errors"
	"io"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// The paths at which package cluster serves [Server]'s methods.
const (
	DeltasPath   = "/v1/replication/deltas"
	SnapshotPath = "/v1/replication/snapshot"
)

const (
	// maxAnswerBytes limits the deltas of one answer; a single one may be larger.
	maxAnswerBytes = 4 << 20
	// maxSnapshots is how many snapshots are sent at a time.
	maxSnapshots = 4
)

// ErrBusy is returned by [Server.Snapshot] while it sends the maximum number of snapshots. Ask
// another voter, or try again later.
var ErrBusy = errors.New("too many snapshots are being sent")

// DeltasRequest asks for consecutive deltas.
type DeltasRequest struct {
	From     uint64 `json:"from"`      // the first version
	MaxBytes int    `json:"max_bytes"` // of all deltas together; one delta may be larger
	// Unsigned accepts deltas without a signature, because the certificate proves that the peer
	// is a voter. Without it, the answer ends before the first delta that the leader hasn't signed.
	Unsigned bool `json:"unsigned,omitempty"`
}

// DeltasAnswer contains as many deltas as exist and fit, or none if the peer doesn't have From.
type DeltasAnswer struct {
	Deltas  [][]byte `json:"deltas"`  // encoded
	First   uint64   `json:"first"`   // the oldest version in the peer's log, or zero
	Version uint64   `json:"version"` // of the peer's catalog
}

// Server sends a log and a view to peers. It is safe for concurrent use.
type Server struct {
	log   *Log
	view  func() *catalog.View
	slots chan struct{}
}

// NewServer returns a Server. view returns the node's current state.
func NewServer(log *Log, view func() *catalog.View) *Server {
	return &Server{log: log, view: view, slots: make(chan struct{}, maxSnapshots)}
}

// Deltas handles requests for [DeltasPath].
func (s *Server) Deltas(_ context.Context, req DeltasRequest) (DeltasAnswer, error) {
	answer := DeltasAnswer{Version: s.view().Version()}
	answer.First, _ = s.log.Range()
	limit := min(max(req.MaxBytes, 0), maxAnswerBytes)
	size := 0
	for _, d := range s.log.from(req.From) {
		if !req.Unsigned && len(d.Signature) == 0 {
			break
		}
		b := d.Encode()
		if size += len(b); len(answer.Deltas) > 0 && size > limit {
			break
		}
		answer.Deltas = append(answer.Deltas, b)
	}
	if len(answer.Deltas) == 0 && !req.Unsigned {
		answer.First = 0 // so that the requesting node asks for a snapshot
	}
	return answer, nil
}

// Snapshot writes the response to [SnapshotPath]; see [WriteSnapshot]. Errors: [ErrBusy], ctx's error,
// and the writer's.
func (s *Server) Snapshot(ctx context.Context, w io.Writer) error {
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	default:
		return ErrBusy
	}
	return WriteSnapshot(contextWriter{ctx, w}, s.view())
}

// contextWriter aborts a long write when its context ends.
type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

func (c contextWriter) Write(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.w.Write(b)
}
