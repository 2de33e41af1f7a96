package cluster

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/replication"
)

// maxReplayed limits the commands that are kept while a voter replays its log.
const maxReplayed = replication.DefaultLogCount

// progress lets callers wait for a version of the served view.
type progress struct {
	version  atomic.Uint64
	advanced signal
}

// advance is called by one goroutine at a time, with versions that never decrease.
func (p *progress) advance(version uint64) {
	p.version.Store(version)
	p.advanced.notify()
}

// wait returns when the view has reached a version, or ctx's error.
func (p *progress) wait(ctx context.Context, version uint64) error {
	if !p.advanced.await(ctx, func() bool { return p.version.Load() >= version }) {
		return context.Cause(ctx)
	}
	return nil
}

// View returns the catalog that the node serves. Its version never decreases.
func (c *Cluster) View() *catalog.View { return c.replica.View() }

// AwaitView returns when [Cluster.View] has reached a version, or ctx's error.
func (c *Cluster) AwaitView(ctx context.Context, version uint64) error {
	return c.progress.wait(ctx, version)
}

// awaitServed waits until the node answers requests from the given catalog version or a newer one. It returns ctx's
// error if ctx ends first.
func (c *Cluster) awaitServed(ctx context.Context, version uint64) error {
	if err := c.progress.wait(ctx, version); err != nil || c.opts.Serves == nil {
		return err
	}
	return c.opts.Serves(ctx, version)
}

// DiskErr returns an error if changes that this node serves may not be on disk, so that a power failure could lose them.
func (c *Cluster) DiskErr() error { return c.replica.DiskErr() }

// viewChanged is called by the replica for each new view, one call at a time.
func (c *Cluster) viewChanged(view *catalog.View, changes []catalog.Change) {
	if view.Version() == 0 {
		return // the node has not joined yet
	}

	c.announceFormat(view)
	if c.opts.OnCommit != nil {
		c.opts.OnCommit(view, changes)
	}
	c.progress.advance(view.Version())
	if affectsMembers(changes) {
		c.wake()
	}
}

// affectsMembers reports whether nodes or keys have changed.
func affectsMembers(changes []catalog.Change) bool {
	return changes == nil || slices.ContainsFunc(changes, func(ch catalog.Change) bool {
		return ch.Kind == catalog.KindCluster || ch.Kind == catalog.KindNode || ch.Kind == catalog.KindDataKey
	})
}

// voterState passes the catalog of a voter's raft state machine on to the replica, from which the node serves. The state machine
// starts from the raft log, so its catalog may at first be older than the served catalog. Only the state machine calls the
// methods, one at a time.
type voterState struct {
	c      *Cluster
	deltas []*replication.Delta // applied but not served yet
}

// applied collects the commands of a batch. committed is called next, except while the log is
// replayed.
func (s *voterState) applied(batch []consensus.Applied) {
	at := s.c.replica.View().Version()
	for _, a := range batch {
		if a.Version < at {
			continue
		}
		s.deltas = append(s.deltas, &replication.Delta{
			Version: a.Version,
			Digest:  a.Digest,
			Term:    a.Term,
			Command: a.Command,
		})
	}

	over := len(s.deltas) - maxReplayed
	if over > 0 {
		s.deltas = append(s.deltas[:0], s.deltas[over:]...)
	}
}

// committed makes the node serve the voter's state once it is at least as new as the one that the node
// serves. Until then, the node remains a replica.
func (s *voterState) committed(view *catalog.View, changes []catalog.Change) {
	if view.Version() < s.c.replica.View().Version() {
		return
	}

	deltas := s.deltas
	s.deltas = nil
	err := s.c.replica.Commit(view, changes, deltas)
	s.c.contradicts.Store(err != nil) // the replica logs it
	if err != nil {
		s.c.diverged.Store(true)
	}
}
