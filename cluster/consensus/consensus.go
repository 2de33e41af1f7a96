// Package consensus puts catalog commands into one durable order: a raft group (Ongaro's
// thesis, by hashicorp/raft) whose state machine is the catalog's store.
//
// It doesn't validate commands; [catalog.Store.Apply] does. Nodes outside the group get
// committed commands from package replication, which [Options].OnApplied feeds. Package voters
// decides which nodes belong to the group. corrections.go has all that this package corrects in
// the library's behavior.
//
// Files, all under Options.Dir:
//
//	raft/state.db     the log, the vote, the node that owns the files, how they were created, and where it stopped (bbolt)
//	raft/snapshots/   the two latest snapshots of the catalog; the log goes back to the older one
//	raft/recovering   exists only until [Recover] has finished
//	raft.damaged-*/   files that [SetAside] moved
//
// # Members
//
// On its first start, a node creates a cluster of one, or waits to be added to a group
// (Options.Join). The state file records which, so that a node that was to join never creates its
// own cluster. A member that starts without the others has the catalog of its last snapshot until
// they elect a leader; package replication has the latest one. A removed member can't disrupt
// the others, whether or not it knows that it was removed: pre-vote is enabled, and transports
// that don't support it are rejected.
//
// # Duties and terms
//
// [Consensus.RunDuties] runs tasks that only the leader performs. When leadership changes, the
// duties of the old and the new leader can overlap. The term in their writes separates them,
// see [Consensus.ProposeAs].
//
// # A lost quorum
//
// [Recover] lets one voter continue alone. The new history starts with the removal of all other
// voters' nodes, its terms are in a new [Epoch], and the catalog's versions continue beyond all
// that the lost voters can have created, so that every node considers it the newer one.
// Connections of the lost nodes are rejected according to Node.State in the catalog. So a node
// must not serve raft connections before [Open] has returned, nor use an older catalog than the
// one that Open found.
package consensus

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/waitlock"
)

// Errors of Propose and Open that callers can act on.
var (
	// ErrNotLeader is returned by Propose on a node that isn't the leader, or stopped being it
	// before the command was committed. In the second case, the command may still take effect:
	// propose it again under the same command ID.
	ErrNotLeader = errors.New("this node is not the leader")
	// ErrClosed is returned after Close was called.
	ErrClosed = errors.New("consensus is closed")
	// ErrTooLarge is returned for a command over catalog.MaxCommandBytes.
	ErrTooLarge = errors.New("command is too large")
	// ErrInUse is returned by Open if another process has the log open.
	ErrInUse = errors.New("raft log is in use")
	// ErrDamaged is returned by Open if a file can't be read. The error names the file and the
	// remedy.
	ErrDamaged = errors.New("raft data is damaged")
	// ErrOtherNode is returned by Open if the files belong to another node.
	ErrOtherNode = errors.New("raft data belongs to another node")
	// ErrRecovering is returned by Open if a recovery was started and didn't finish.
	ErrRecovering = errors.New("an earlier `tallygate recover` did not finish")
)

// Options configure a node's participation in the consensus group.
type Options struct {
	Dir    string         // contains raft/, which is created if missing
	NodeID string         // must not change during the lifetime of Dir
	Store  *catalog.Store // must be empty; it is filled from the snapshot and the log

	// Known is the latest catalog that the node has from elsewhere, or nil. If this member stopped with the same catalog, Store
	// starts with Known, and the snapshot and the log aren't read again.
	Known *catalog.View

	// OnApplied is called with the commands of each batch that changed the catalog, in order, one
	// call at a time, before OnCommit and before their Propose returns, on every member, and also
	// for the part of the log that is replayed at the start. Versions are consecutive unless a
	// snapshot was restored in between (then OnCommit has nil changes). It must be fast, and must
	// not call Propose or Close. May be nil.
	OnApplied func([]Applied)

	// OnCommit is called after commands were applied here, in order, one call at a time, before
	// their Propose returns. Changes contain each object once; nil means that everything may have
	// changed (start, restore). It blocks the group: it must be fast, and must not call Propose or
	// Close. May be nil.
	OnCommit func(view *catalog.View, changes []catalog.Change)

	// Transport connects the members; Close closes it. It must support pre-vote, as raft's own
	// transports do. Nil: a cluster of one, without a network.
	Transport raft.Transport

	// Join makes a first start wait for an existing group to add this node, rather than create a
	// cluster of one. The files in Dir record it; it has no effect on later starts.
	Join bool

	Logger     *slog.Logger          // nil: discarded
	Registerer prometheus.Registerer // nil: no metrics are registered

	// StallTimeout is how long a leader may be unable to write before it gives up. Default: 10 s.
	StallTimeout time.Duration

	recovering bool                              // set by Recover
	wrapLog    func(raft.LogStore) raft.LogStore // for tests that simulate faults
	lease      time.Duration                     // longer in tests that must keep their leader; default: leaderLease
}

// maxProposals limits the proposals in progress. Further callers wait; no command is dropped.
const maxProposals = 256

// electTimeout limits how long Open waits for a cluster of one to elect itself. Replaying the
// log takes place afterwards, without a limit.
const electTimeout = 10 * time.Second

// Consensus is this node's participation in the group. It is safe for concurrent use.
type Consensus struct {
	id      raft.ServerID
	log     *slog.Logger
	raft    *raft.Raft
	trans   *transport
	fsm     *fsm
	files   *files
	metrics *metrics
	slots   chan struct{} // one for each of raft's futures in progress
	lead    leadership
	commits commitWatch

	diskFault atomic.Pointer[error]

	removing  waitlock.Mutex // held while a member is removed
	appliedIn atomic.Uint64  // the last term in which AwaitApplied has succeeded

	joining  uint64                // catalog version that this new member has to reach, or zero
	timeouts raft.ReloadableConfig // the election timeouts that apply once the member has reached that version
	electing atomic.Bool           // whether this member takes part in elections

	closing chan struct{} // closed when Close is called
	ended   chan struct{} // closed when raft has ended
	work    sync.WaitGroup
	once    sync.Once
	err     error // returned by Close
}

func loggerOrDiscard(logger *slog.Logger) *slog.Logger {
	return cmp.Or(logger, slog.New(slog.DiscardHandler))
}

// Open starts the group's member in opts.Dir. A first start creates a cluster of one, or waits to
// be added (Join). For a cluster of one, Open returns when it is writable and the log was replayed
// into the store. Any other member returns immediately, with its last snapshot in the store, and
// gets the rest when there is a leader. OnCommit was called once by then, with nil changes.
//
// Errors: [ErrDamaged], [ErrInUse], [ErrOtherNode], [ErrRecovering], an error of [catalog.DecodeCommand] for a log written by a
// newer version, and errors of the file system.
func Open(opts Options) (*Consensus, error) {
	if opts.NodeID == "" || opts.Dir == "" || opts.Store == nil {
		return nil, errors.New("open consensus: Dir, NodeID and Store must be set")
	}

	logger := loggerOrDiscard(opts.Logger).With("component", "consensus")
	c := &Consensus{
		id:      raft.ServerID(opts.NodeID),
		log:     logger,
		fsm:     newFSM(opts, logger),
		slots:   make(chan struct{}, maxProposals),
		lead:    leadership{changed: make(chan struct{}), unreachable: make(map[string]bool)},
		closing: make(chan struct{}),
		ended:   make(chan struct{}),
	}

	var err error
	c.files, err = openFiles(opts.Dir, logger)
	if err != nil {
		return nil, err
	}
	if err := c.start(opts); err != nil {
		return nil, errors.Join(err, c.files.Close())
	}

	group := c.Servers()
	isAlone := len(group) == 1 && group[0].ID == opts.NodeID && c.joining == 0
	if isAlone {
		err = c.electSelf()
	}
	if err == nil {
		c.metrics, err = newMetrics(opts.Registerer, c)
	}
	if err != nil {
		return nil, errors.Join(err, c.raft.Shutdown().Error(), c.files.Close())
	}

	c.fsm.goLive()
	c.work.Go(c.compact)
	c.work.Go(c.watchLeader)
	c.work.Go(c.watchCommits)
	if c.joining > 0 {
		c.work.Go(c.awaitJoined)
	} else {
		c.electing.Store(true)
	}
	return c, nil
}

// joinTimeout replaces the election timeouts until a new member has reached the catalog version at which it joined. A member that
// belonged to the group before first replays old configurations, in which it may be the only voter. With normal timeouts, it
// would elect itself, and accept changes that no other member has. It gets a vote only after it has caught up; see Progress.
const joinTimeout = 24 * time.Hour

// awaitJoined lets a new member take part in elections once it has caught up.
func (c *Consensus) awaitJoined() {
	for c.fsm.store.View().Version() < c.joining {
		select {
		case <-time.After(joinCheck):
		case <-c.closing:
			return
		}
	}

	conf := c.raft.ReloadableConfig()
	conf.HeartbeatTimeout = c.timeouts.HeartbeatTimeout
	conf.ElectionTimeout = c.timeouts.ElectionTimeout
	if err := errors.Join(c.files.store.SetUint64(keyJoining, 0), c.raft.ReloadConfig(conf)); err != nil {
		c.log.Error("this node can't become a voter; the leader will try again", "err", err)
		return
	}
	c.electing.Store(true)
}

const joinCheck = 50 * time.Millisecond

// start starts raft, which restores the latest snapshot. On the first start, it creates a cluster
// of one, unless the node is to join others.
func (c *Consensus) start(opts Options) (err error) {
	f := c.files
	defer recoverDamage(f.path, &err)

	trans := opts.Transport
	if trans == nil { // use an in-memory transport that reaches only this node
		addr, loopback := raft.NewInmemTransport(raft.ServerAddress(c.id))
		loopback.Connect(addr, loopback)
		trans = loopback
	}
	preVote, ok := trans.(raft.WithPreVote)
	if !ok {
		return errors.New("start raft: the transport must support pre-vote, or a removed node could disrupt the others")
	}

	if err := f.checkRecovered(opts.recovering); err != nil {
		return err
	}
	version := uint64(0)
	if opts.Known != nil {
		version = opts.Known.Version()
	}
	bootstrap, err := f.identify(c.id, opts.Join, version)
	if err != nil {
		return err
	}

	if opts.recovering { // after a recovery, this node is the only member
		err = f.store.SetUint64(keyJoining, 0)
	} else {
		c.joining, err = f.joining()
	}
	if err != nil {
		return err
	}

	conf := raftConfig(c.id, c.log)
	if opts.lease > 0 {
		timeout := opts.lease + opts.lease/4
		conf.LeaderLeaseTimeout = opts.lease
		conf.HeartbeatTimeout = timeout
		conf.ElectionTimeout = timeout
	}
	c.timeouts = raft.ReloadableConfig{HeartbeatTimeout: conf.HeartbeatTimeout, ElectionTimeout: conf.ElectionTimeout}
	if c.joining > 0 {
		conf.HeartbeatTimeout = joinTimeout
		conf.ElectionTimeout = joinTimeout
	}

	if bootstrap {
		self := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: c.id, Address: trans.LocalAddr()}}}
		if err := raft.BootstrapCluster(conf, f.store, f.store, f.snapshots, trans, self); err != nil {
			return fmt.Errorf("create a cluster of one node: %w", err)
		}
	}

	found, err := f.snapshots.SnapshotStore.List()
	if err != nil {
		return fmt.Errorf("list raft snapshots in %s: %w", f.snapshots.dir, err)
	}

	disk := diskWaiter{log: c.log, closing: c.closing, fault: &c.diskFault}
	log := &logStore{
		LogStore:     f.store,
		snapshots:    f.snapshots.SnapshotStore,
		stallTimeout: cmp.Or(opts.StallTimeout, stallTimeout),
		disk:         disk,
	}
	if opts.wrapLog != nil {
		log.LogStore = opts.wrapLog(f.store)
	}
	if len(found) > 0 {
		log.base.Store(&entryID{found[0].Index, found[0].Term})
	}
	state := &stableStore{StableStore: f.store, disk: disk}

	conf.NoSnapshotRestoreOnStart, err = c.resume(opts.Known, found)
	if err != nil {
		return err
	}

	c.trans = newTransport(trans, preVote, log, c.anyVoter)
	defer func() {
		if c.raft == nil {
			c.trans.stop()
		}
	}()

	c.raft, err = raft.NewRaft(conf, c.fsm, log, state, f.snapshots, c.trans)
	switch {
	case err != nil && errors.Is(c.fsm.restored, catalog.ErrSnapshotFormat):
		return fmt.Errorf("start raft: %w", c.fsm.restored)
	case err != nil && c.fsm.restored != nil:
		return damagedError(f.snapshots.dir, c.fsm.restored)
	case err != nil && f.snapshots.failed != nil:
		return damagedError(f.snapshots.dir, f.snapshots.failed)
	case err != nil:
		return fmt.Errorf("start raft: %w", err)
	}

	state.started.Store(true)
	if !conf.NoSnapshotRestoreOnStart {
		c.fsm.restoredAt(f.snapshots.opened.Load())
		f.snapshots.deleteDamaged(found, c.log)
	}
	return nil
}

// electSelf makes a cluster of one its own leader and replays the log. To avoid waiting for the heartbeat timeout, it briefly
// shortens the timeout, which makes raft check for a leader immediately.
func (c *Consensus) electSelf() error {
	conf := c.raft.ReloadableConfig()
	shorter := conf
	shorter.HeartbeatTimeout -= time.Millisecond
	if err := errors.Join(c.raft.ReloadConfig(shorter), c.raft.ReloadConfig(conf)); err != nil {
		return err
	}

	select {
	case <-c.raft.LeaderCh():
	case <-time.After(electTimeout):
		return fmt.Errorf("no leader after %s in a cluster of one node; check that the disk of %s is writable", electTimeout, c.files.root)
	}

	if err := c.raft.Barrier(0).Error(); err != nil {
		return fmt.Errorf("replay the raft log: %w", err)
	}
	return c.fsm.failure()
}

// within waits for one of raft's futures, which don't support contexts, and translates its error.
// After ctx has ended, wait continues in the background until Close.
func (c *Consensus) within(ctx context.Context, wait func() error) error {
	select { // check for cancellation first, because the next select might pick a free slot instead
	case <-ctx.Done():
		return ctx.Err()
	case <-c.closing:
		return ErrClosed
	default:
	}

	select {
	case c.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	case <-c.closing:
		return ErrClosed
	}

	done := make(chan error, 1)
	go func() {
		defer func() { <-c.slots }()
		err := wait()
		c.commits.observe(err)
		done <- err
	}()

	select {
	case err := <-done:
		return raftError(err)
	case <-ctx.Done():
		return ctx.Err()
	case <-c.ended:
		return ErrClosed
	}
}

// Status is the state of a member.
type Status struct {
	State          string // follower, candidate, leader or shutdown
	Term           uint64
	AppliedIndex   uint64
	CommitIndex    uint64
	LastIndex      uint64
	CatalogVersion uint64
	Digest         string // of the catalog, in hex

	// Err is the reason why this node applies no more commands, or nil.
	Err error
}

// Status returns the current state of this member.
func (c *Consensus) Status() Status {
	view := c.fsm.store.View()
	digest := view.Digest()
	return Status{
		State:          strings.ToLower(c.raft.State().String()),
		Term:           c.raft.CurrentTerm(),
		AppliedIndex:   c.raft.AppliedIndex(),
		CommitIndex:    max(c.raft.CommitIndex(), c.raft.AppliedIndex()), // after a restart, raft's index is zero until there is a leader
		LastIndex:      c.raft.LastIndex(),
		CatalogVersion: view.Version(),
		Digest:         hex.EncodeToString(digest[:]),
		Err:            c.fsm.failure(),
	}
}

// Progress returns the index of the last applied entry, and how many bytes of snapshots this member has written and read. While
// the member receives a snapshot, only the byte count grows.
//
// A new member reports index zero until it takes part in elections, so that the leader doesn't make it a voter too early. If the
// leader then failed, such a voter would neither stand for election nor vote for others. raft's applied index alone doesn't show
// that the member is ready, because it includes entries that haven't reached the catalog yet. While the index is zero, the
// catalog's version is added to the byte count, so that progress remains visible.
func (c *Consensus) Progress() (index, bytes uint64) {
	bytes = c.files.snapshots.moved.Load()
	if !c.electing.Load() {
		return 0, bytes + min(c.fsm.store.View().Version(), c.joining)
	}
	return c.raft.AppliedIndex(), bytes
}

// drainTimeout limits how long Close waits for proposals in progress. With a majority, they take
// milliseconds; without one, they end with the leader's lease.
const drainTimeout = 5 * time.Second

// Close rejects new proposals, waits for those in progress, and stops raft. Further calls wait for
// the first and return its error.
func (c *Consensus) Close() error { return c.stop(false) }

// Suspend is like Close, for a node that will start again with the same files. It first takes a snapshot (see
// snapshotBeforeStop), and saves where the state machine stopped (see saveStopped).
func (c *Consensus) Suspend() error { return c.stop(true) }

func (c *Consensus) stop(suspend bool) error {
	c.once.Do(func() {
		close(c.closing)
		c.drain()
		if suspend {
			c.snapshotBeforeStop()
		}

		c.fsm.closing.Store(true)
		stopped := c.raft.Shutdown()
		err := c.trans.Close() // raft would wait until a snapshot in progress is sent
		err = errors.Join(err, stopped.Error())
		close(c.ended)
		c.work.Wait()

		if suspend && err == nil {
			err = c.saveStopped()
		}
		c.metrics.Unregister()
		c.err = errors.Join(err, c.files.Close())
	})
	return c.err
}

// drain waits until no proposal is in progress, by taking all their slots. After a shutdown,
// raft leaves some of its futures without a result.
func (c *Consensus) drain() {
	timeout := time.After(drainTimeout)
	for range cap(c.slots) {
		select {
		case c.slots <- struct{}{}:
		case <-timeout:
			c.log.Warn("pending proposals canceled", "elapsed", drainTimeout)
			return
		}
	}
}
