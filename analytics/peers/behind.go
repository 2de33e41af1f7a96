package peers

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// A store is behind after its start, and after a reader has reconnected, until it has read the messages that were already waiting
// in each stream. This state is temporary, so queries go to another store or wait. In contrast, a store may stay incomplete for as
// long as a node is down, so an incomplete store does answer if no other store can.

// ErrBehind is returned if the only stores that can be reached are behind. It is also a [report.ErrBehind] and a
// [store.ErrUnavailable].
var ErrBehind = fmt.Errorf("%w: %w", store.ErrUnavailable, report.ErrBehind)

const (
	// contactTime is how long a starting node may need to hear from the other nodes. Until then, they all seem to be down.
	contactTime = 5 * time.Second
	// behindTimeout is how long a query waits for a store that is behind. It is less than the 30 seconds after which a page's
	// panel times out.
	behindTimeout = 20 * time.Second
	// waitInterval is how often a caller that waits for a store checks it.
	waitInterval = 50 * time.Millisecond
	// manyBatches is how many messages of a stream may wait to be read before a store counts as
	// incomplete: under load there are always some.
	manyBatches = 1000
)

// starting reports whether the node has been in its cluster for less than contactTime.
func (m *Manager) starting() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.nodes) == 0 || time.Since(m.started) < contactTime
}

// inContact reports whether this node has heard from all members, or contactTime has passed.
func (m *Manager) inContact() bool {
	if !m.starting() {
		return true
	}

	nodes := m.opts.Peers.Nodes()
	for _, p := range nodes {
		if !p.Alive && !p.gone() {
			return false
		}
	}
	return len(nodes) > 0
}

// awaitContact waits until [Manager.inContact] is true. It gives up after twice contactTime, because the node may be unable to join.
func (m *Manager) awaitContact(ctx context.Context) {
	waitUntil(ctx, time.Now().Add(2*contactTime), m.inContact)
}

// behind reports whether any stream has a backlog, or may have one because its reader hasn't connected yet.
func (m *Manager) behind() bool {
	opened := map[string]bool{}
	for _, s := range m.Streams() {
		untried := s.Segments == nil && s.Error == ""
		if untried || s.HasBacklog() {
			return true
		}
		opened[s.Node] = s.Segments != nil
	}

	if !m.starting() {
		return false
	}
	for _, p := range m.opts.Peers.Nodes() {
		if p.ID != m.opts.Self && !p.gone() && !opened[p.ID] {
			return true
		}
	}
	return false
}

// Behind reports whether the store has yet to read what was recorded while it was away.
func (c *CatchUp) Behind() bool {
	if c.opts.Store.Err() != nil { // waiting wouldn't help
		return false
	}

	awaitsSurvey := !c.surveyed.Load() && len(Nearest(c.opts.Peers.Nodes(), c.opts.Self)) > 0
	return awaitsSurvey || c.opts.Manager.behind()
}

// Incomplete returns the events that the store is known to lack. Unlike [CatchUp.Lacks], it includes events that are still
// waiting to be read from a stream.
func (c *CatchUp) Incomplete() Lack {
	lack := c.Lacks()
	for _, s := range c.opts.Manager.Streams() {
		if s.HasBacklog() || s.Pending > manyBatches {
			lack.addUnread(labelOf(c.opts.Peers.Nodes(), s.Node), s.Pending)
		}
	}

	if c.outOfReach.Load() {
		lack.Gaps = cmp.Or(lack.Gaps, "events that another node has read from a stream that this one can't reach")
	}
	return lack
}

func (own *Queries) behind() bool { return own.Behind != nil && own.Behind() }

// waitUntil waits for a condition, and reports whether it came true in time.
func waitUntil(ctx context.Context, deadline time.Time, done func() bool) bool {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return loop.Until(ctx, waitInterval, done) == nil
}

// runWhenRead runs a request once the store is no longer behind. After the deadline, it returns [ErrBehind].
func (own *Queries) runWhenRead(ctx context.Context, deadline time.Time, q request, w io.Writer) (any, error) {
	ready := waitUntil(ctx, deadline, func() bool { return !own.delays(q) })
	if !ready {
		return nil, cmp.Or(ctx.Err(), ErrBehind)
	}
	return q.run(ctx, own, w)
}

// delays reports whether a request must wait because the store is behind. A request for positions never waits, because positions
// are accurate at any time.
func (own *Queries) delays(q request) bool { return q.path() != PathPositions && own.behind() }

// serve runs the request of another node.
func (own *Queries) serve(ctx context.Context, q request, w io.Writer) (any, error) {
	return own.runWhenRead(ctx, time.Now().Add(behindTimeout), q, w)
}
