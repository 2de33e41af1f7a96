package peers

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
)

// Recorded is a snapshot of how far each node had written its stream at one moment.
type Recorded struct {
	Away    []string         `json:"-"` // nodes whose streams couldn't be reached
	Streams []RecordedStream `json:"streams"`
	// Gaps lists the gaps of the store that was checked first. Any other store that answers in its place must have no further gaps.
	Gaps []ingest.Gap `json:"gaps,omitempty"`

	nodes []Peer // to look up node names
}

// RecordedStream is the state of a node's stream.
type RecordedStream struct {
	Node     string           `json:"node"`
	Segments []status.Segment `json:"segments"`
	First    uint64           `json:"first"`
	Last     uint64           `json:"last"`
}

// Unread returns how many of the stream's messages a store with these positions hasn't read.
func (s RecordedStream) Unread(positions []store.Position) uint64 {
	stored := map[[16]byte]uint64{}
	for _, p := range positions {
		id, err := uuid.Parse(p.Incarnation)
		if err == nil && p.Node == s.Node {
			stored[id] = p.Sequence
		}
	}
	return ingest.Unread(s.Segments, s.First, s.Last, stored)
}

// Recorded returns the current state of every member's stream, whether or not this node reads the stream. Just after the start, it
// first waits to hear from the other nodes.
func (m *Manager) Recorded(ctx context.Context) (all Recorded) {
	m.awaitContact(ctx)

	ctx, cancel := context.WithTimeout(ctx, 2*dialTimeout)
	defer cancel()

	all.nodes = m.opts.Peers.Nodes()

	var mu sync.Mutex // guards the result, "all"
	var looking sync.WaitGroup
	for _, p := range all.nodes {
		if !p.readable() && p.ID != m.opts.Self {
			continue
		}
		looking.Go(func() {
			s, err := m.RecordedBy(ctx, p.ID)

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				m.log.Debug("cannot get the state of a stream", "peer", p.ID, "err", err)
				all.Away = append(all.Away, p.ID)
				return
			}
			all.Streams = append(all.Streams, s)
		})
	}
	looking.Wait()
	return all
}

// RecordedBy returns the present state of a node's stream.
func (m *Manager) RecordedBy(ctx context.Context, node string) (RecordedStream, error) {
	info, err := m.streamInfo(ctx, node)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return RecordedStream{Node: node}, nil
	}
	if err != nil {
		return RecordedStream{}, err
	}

	segments, err := spool.Segments(info.Config.Metadata)
	return RecordedStream{
		Node:     node,
		Segments: segments,
		First:    info.State.FirstSeq,
		Last:     info.State.LastSeq,
	}, err
}

// Lack returns the recorded batches that a store hasn't read yet, plus anything else that its coverage reports as missing.
func (r *Recorded) Lack(has Coverage) Lack {
	lack := has.Lack
	lack.Unread = nil // batches written after the snapshot don't matter
	for _, s := range r.Streams {
		lack.addUnread(labelOf(r.nodes, s.Node), s.Unread(has.Positions))
	}
	return lack
}

// check returns a [store.ErrUnavailable] if a store lacks some of the events, so that another node is asked.
func (r *Recorded) check(ctx context.Context, own *Queries) error {
	stored, err := own.Coverage(ctx)
	if err != nil {
		return err
	}

	missing := Lack{Unread: r.Lack(stored).Unread}
	for _, g := range stored.Gaps {
		if len(without(g, r.Gaps)) > 0 {
			missing.Gaps = "events of node " + g.Node
		}
	}

	if missing.Any() {
		return fmt.Errorf("%w: this node lacks %s", store.ErrUnavailable, missing)
	}
	return nil
}

// Hurry tells this node's writer, if there is one, to store the events read so far without its usual pause.
func (m *Manager) Hurry() {
	if m.opts.Store != nil {
		m.opts.Store.Hurry()
	}
}
