// Package replication brings the catalog to nodes without a vote, and keeps a copy of it on every
// node's disk.
//
// A [Delta] is a command that raft committed, with the version and digest of the catalog after it. The leader signs and gossips
// small ones. For large deltas and bursts, it announces only the newest version, and nodes fetch the deltas, or a snapshot, from
// a voter. Any member provides signed deltas.
//
//   - [Replica] has the catalog that the node serves. On voters, [Replica.Commit] updates it;
//     other nodes apply deltas strictly in order.
//   - [Log] has the latest deltas, and [Server] sends them to peers.
//
// DESIGN.md explains whom nodes trust, and what the numbers are based on.
package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// ErrDiverged is returned by [Replica.Commit] if the consensus group's catalog has another digest
// than the served one of the same version.
var ErrDiverged = errors.New("catalogs of the same version differ")

// Options configure a [Replica].
type Options struct {
	Dir       string // contains replica/, which is created if missing; if empty, nothing is stored
	ClusterID string
	Log       *Log // shared with the node's Server; default: a new one

	// OnCommit is called after the view has changed, in order, one call at a time. Changes contain
	// each object once; nil means that everything may have changed (start, snapshot). It must be
	// fast, and must not call methods of the Replica except View. May be nil.
	OnCommit func(view *catalog.View, changes []catalog.Change)

	Gossip Gossip // if nil, nothing is sent
	Fetch  Fetch  // if nil, nothing is fetched

	NodeID string                      // ID of this node, for signatures
	Sign   func(message []byte) []byte // signs with the node's Ed25519 key

	Logger     *slog.Logger          // nil: discarded
	Registerer prometheus.Registerer // nil: no metrics are registered

	files fileSystem // for tests that simulate faults; default: the real one
}

// Replica is the catalog that the node serves. It is safe for concurrent use.
type Replica struct {
	opts    Options
	logger  *slog.Logger
	metrics *replicaMetrics
	deltas  *Log
	inbox   chan message
	disk    *disk // nil if nothing is stored

	view   atomic.Pointer[catalog.View] // stored while mu is held
	heard  atomic.Uint64                // the newest version announced to this node, or served
	voting atomic.Bool                  // whether Commit took effect after the last Resume
	term   atomic.Uint64                // in which this node is the leader, or zero
	wake   chan struct{}                // the leader has something to gossip

	mu     sync.Mutex     // one change of the view at a time; guards the fields below
	store  *catalog.Store // at the view, or ahead of it while deltas are checked
	closed bool
}

// message is a gossiped message or an announcement.
type message struct {
	gossip  []byte // nil for an announcement
	version uint64
	digest  []byte
	from    string
}

// Open reads the catalog from disk and makes it the view. It calls OnCommit once, with nil changes, before it returns. Damaged
// files are set aside and logged. The catalog may then be an older one, or empty, until Serve gets the missing changes from
// peers. Open fails if the disk can't be read or written at all.
func Open(opts Options) (*Replica, error) {
	if opts.ClusterID == "" {
		return nil, errors.New("open replica: ClusterID must be set")
	}
	if opts.Log == nil {
		opts.Log = NewLog(0, 0)
	}
	if opts.OnCommit == nil {
		opts.OnCommit = func(*catalog.View, []catalog.Change) {}
	}
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	r := &Replica{
		opts:   opts,
		logger: opts.Logger.With("component", "replication"),
		deltas: opts.Log,
		inbox:  make(chan message, inboxSize),
		wake:   make(chan struct{}, 1),
	}
	start := catalog.NewStore().View()
	r.view.Store(start)
	var err error
	if r.metrics, err = newReplicaMetrics(opts.Registerer, r); err != nil {
		return nil, fmt.Errorf("register replica metrics: %w", err)
	}
	if opts.Dir != "" {
		if r.disk, err = openDisk(opts.Dir, opts.files, r.deltas, r.logger, r.metrics); err != nil {
			r.metrics.Unregister()
			return nil, err
		}
		start = r.disk.view
		r.disk.writer.Go(r.disk.run)
		r.disk.await() // a process that was killed may have written changes without syncing them
	}
	r.view.Store(start)
	r.store = catalog.StoreAt(start)
	r.heard.Store(start.Version())
	r.opts.OnCommit(start, nil)
	return r, nil
}

// Load returns the catalog that a stopped node served last. It returns the same errors as [Open].
func Load(dir string, logger *slog.Logger) (*catalog.View, error) {
	r, err := Open(Options{Dir: dir, ClusterID: "unused", Logger: logger}) // nothing is signed or verified
	if err != nil {
		return nil, err
	}
	return r.View(), r.Close()
}

// View returns the served catalog. Its version never decreases.
func (r *Replica) View() *catalog.View { return r.view.Load() }

// Log returns the log of recent deltas.
func (r *Replica) Log() *Log { return r.deltas }

// Behind returns the number of announced versions that the node doesn't have yet.
func (r *Replica) Behind() uint64 {
	heard, version := r.heard.Load(), r.View().Version()
	return max(heard, version) - version
}

// Receive handles a gossiped delta. It copies b and doesn't block. If too many are waiting, the delta is dropped and counted, and
// fetched later. A voter that gets its changes from raft may forward the delta, but doesn't apply it.
func (r *Replica) Receive(b []byte, from string) {
	if len(b) == 0 || len(b) > MaxDeltaBytes {
		r.metrics.deltas.WithLabelValues(resultDamaged).Inc()
		return
	}
	r.deliver(message{gossip: slices.Clone(b), from: from})
}

// Announce records the version that a member has, and the first bytes of its digest, from its
// metadata or a state sync of gossip. It doesn't block. It has no effect on voters.
func (r *Replica) Announce(version uint64, digest []byte, from string) {
	if view := r.View(); version < view.Version() || version == view.Version() && prefixOf(view, digest) {
		return // most announcements contain nothing new
	}
	r.deliver(message{version: version, digest: slices.Clone(digest), from: from})
}

func (r *Replica) deliver(m message) {
	select {
	case r.inbox <- m:
	default:
		r.metrics.deltas.WithLabelValues(resultDropped).Inc()
	}
}

func prefixOf(view *catalog.View, digest []byte) bool {
	d := view.Digest()
	return len(digest) <= len(d) && string(d[:len(digest)]) == string(digest)
}

// Commit sets the view to a voter's state after it has applied commands from raft, in order. States
// older than the current view are ignored, so that the view never goes back while a voter
// replays its log. deltas are those that led to view, as far as they are known; changes are as in
// OnCommit. From the first call that is not ignored until [Replica.Resume], nothing is fetched or
// accepted from gossip. Errors: [ErrDiverged], after which nothing was changed.
func (r *Replica) Commit(view *catalog.View, changes []catalog.Change, deltas []*Delta) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.View()
	if view.Version() < at.Version() {
		return nil
	}
	r.voting.Store(true)
	for _, d := range deltas {
		if d.Version == at.Version() && d.Digest != at.Digest() {
			return r.diverged(at)
		}
	}
	if view.Version() == at.Version() {
		if view.Digest() != at.Digest() {
			return r.diverged(at)
		}
		if view != at {
			// The states are equal but in separate memory. Use the new one; otherwise a
			// starting voter would permanently keep two copies.
			r.store = catalog.StoreAt(view)
			r.setView(view, []catalog.Change{})
		}
		return nil
	}
	// The deltas and changes can only be used if they lead from the current view to the new one.
	i := slices.IndexFunc(deltas, func(d *Delta) bool { return d.Version == at.Version()+1 })
	complete := i >= 0 && uint64(len(deltas)-i) == view.Version()-at.Version()
	if i != 0 || !complete {
		changes = nil
	}
	if complete && deltas[i].follows(at) {
		r.keep(deltas[i:], view)
	} else {
		if complete {
			r.logger.Warn("replaced this node's catalog with that of the consensus group", "version", view.Version(), "was", at.Version())
		}
		r.keepSnapshot(view)
		changes = nil
	}
	r.store = catalog.StoreAt(view)
	r.setView(view, changes)
	loop.Wake(r.wake)
	return nil
}

// keep stores the deltas that led to a view, on disk and for peers. mu is held.
func (r *Replica) keep(deltas []*Delta, view *catalog.View) {
	r.save(view, deltas)
	for _, d := range deltas {
		r.deltas.add(d)
	}
}

// keepSnapshot stores a view as a snapshot, for when the deltas that led to it are unknown. mu is held.
func (r *Replica) keepSnapshot(view *catalog.View) {
	r.deltas.reset()
	r.save(view, nil)
}

// save makes a view durable before it is served, as long as the disk works. mu is held.
func (r *Replica) save(view *catalog.View, deltas []*Delta) {
	if r.closed {
		return
	}
	r.disk.store(view, deltas)
	r.disk.await()
}

// DiskErr returns an error if changes that the node serves may not be on disk, so that a power failure could lose them.
func (r *Replica) DiskErr() error { return r.disk.problem() }

// Resume makes the node get changes by gossip and from peers until the next Commit, because it
// isn't a voter or raft has lost the leader.
func (r *Replica) Resume() { r.voting.Store(false) }

func (r *Replica) diverged(at *catalog.View) error {
	r.metrics.deltas.WithLabelValues(resultMismatch).Inc()
	r.logger.Error("the consensus group's catalog differs from the one served by this node", "version", at.Version())
	return fmt.Errorf("%w: version %d", ErrDiverged, at.Version())
}

// setView makes the node serve a view. mu is held.
func (r *Replica) setView(view *catalog.View, changes []catalog.Change) {
	r.view.Store(view)
	if v := view.Version(); v > r.heard.Load() {
		r.heard.Store(v)
	}
	r.opts.OnCommit(view, changes)
}

// Lead makes the node gossip changes, because it is the leader in the term.
func (r *Replica) Lead(term uint64) {
	r.term.Store(term)
	loop.Wake(r.wake)
}

// Follow stops gossiping changes, because this node is no longer the leader.
func (r *Replica) Follow() { r.Lead(0) }

// Serve gossips, applies and fetches changes until ctx ends, and returns ctx's error.
func (r *Replica) Serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	f := &follower{replica: r, waiting: make(map[uint64]*Delta), heads: make(map[uint64]*Delta), fetched: make(chan fetched, 1)}
	defer f.calls.Wait()
	defer cancel()
	l := newLeader(r)
	f.plan()
	l.gossip()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-r.wake:
			l.gossip()
		case <-l.announce.C():
			l.announceHead()
		case m := <-r.inbox:
			f.handle(m)
			f.applyWaiting()
		case <-f.next.C():
			f.start(ctx)
		case got := <-f.fetched:
			f.applyFetched(got)
		}
	}
}

// Close syncs the log and closes the files. Call it after Serve has returned.
func (r *Replica) Close() error {
	r.metrics.Unregister()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil
	}

	r.closed = true
	return r.disk.close()
}
