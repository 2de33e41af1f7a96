package consensus

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// Applied is a command that changed the catalog.
type Applied struct {
	Version uint64   // of the catalog after the command
	Digest  [32]byte // of the catalog after the command
	Term    uint64   // in which the command entered the log
	Command []byte   // encoded; must not be modified
}

// fsm is raft's state machine. It passes committed commands to the catalog's store.
type fsm struct {
	store     *catalog.Store
	onApplied func([]Applied)
	onCommit  func(*catalog.View, []catalog.Change)
	log       *slog.Logger
	recent    recent

	// bytes is the total size of the commands since the latest snapshot. When it reaches limit, a signal on the channel "full"
	// triggers the next snapshot.
	bytes atomic.Int64
	limit atomic.Int64
	full  chan struct{}

	closing atomic.Bool           // the node is stopping: cancel a snapshot in progress
	failed  atomic.Pointer[error] // why no more commands are applied, or nil

	mu       sync.Mutex // held while applying and restoring; guards the fields below
	index    uint64     // of the last entry in the store, or zero if it is unknown
	live     bool       // whether the log has been replayed, so that changes go to onCommit
	restored error      // why the last Restore failed
}

var _ raft.BatchingFSM = (*fsm)(nil)

func newFSM(opts Options, logger *slog.Logger) *fsm {
	f := &fsm{
		store: opts.Store, onApplied: opts.OnApplied, onCommit: opts.OnCommit, log: logger,
		recent: recent{versions: make(map[string]uint64)}, full: make(chan struct{}, 1),
	}
	if f.onApplied == nil {
		f.onApplied = func([]Applied) {}
	}
	if f.onCommit == nil {
		f.onCommit = func(*catalog.View, []catalog.Change) {}
	}
	f.limit.Store(compactBytes)
	return f
}

// goLive ends the startup phase. It passes the current catalog to onCommit, and makes ApplyBatch do so after each change.
func (f *fsm) goLive() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.live = true
	f.onCommit(f.store.View(), nil)
}

// failure returns the reason why no more commands are applied, or nil. It never blocks, because
// restoring a snapshot of a large catalog takes seconds, during which readiness and metrics are
// still requested.
func (f *fsm) failure() error {
	if err := f.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Apply implements [raft.FSM].
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements [raft.BatchingFSM]. It passes on the changes of all entries together.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	f.mu.Lock()
	defer f.mu.Unlock()

	responses := make([]any, len(logs))
	var changes []catalog.Change
	var applied []Applied
	for i, l := range logs {
		if l.Type != raft.LogCommand {
			continue
		}
		if l.Index <= f.index {
			f.bytes.Add(int64(len(l.Data))) // the catalog that was loaded at startup already includes this entry
			continue
		}

		before := f.store.View().Version()
		response, made := f.apply(l)
		responses[i] = response
		if f.failure() == nil {
			f.index = l.Index
		}

		view := f.store.View()
		if view.Version() != before {
			changes = append(changes, made...)
			applied = append(applied, Applied{Version: view.Version(), Digest: view.Digest(), Term: l.Term, Command: l.Data})
		}

		sinceSnapshot := f.bytes.Add(int64(len(l.Data)))
		if sinceSnapshot >= f.limit.Load() {
			loop.Wake(f.full)
		}
	}
	if len(applied) == 0 {
		return responses
	}

	f.onApplied(applied)
	if f.live {
		if len(applied) > 1 {
			changes = catalog.MergeChanges(changes)
		}
		f.onCommit(f.store.View(), changes)
	}
	return responses
}

// apply applies one log entry. The first result is a catalog.Result, or an error if the entry was logged in a different term than
// its proposer required, or if this node can't apply any more commands.
func (f *fsm) apply(l *raft.Log) (any, []catalog.Change) {
	if err := f.failure(); err != nil {
		return err, nil
	}

	ok, err := inRequiredTerm(l)
	if err == nil && !ok {
		return fmt.Errorf("%w in the term that the proposal was for", ErrNotLeader), nil
	}

	var cmd *catalog.Command
	if err == nil {
		cmd, err = catalog.DecodeCommand(l.Data)
	}
	switch {
	case err == nil:
		result, changes := f.store.ApplyEncoded(cmd, l.Data)
		if len(result.Errors) == 0 {
			f.recent.add(cmd.ID, result.Version)
		}
		return result, changes
	case errors.Is(err, catalog.ErrCommandFormat), errors.Is(err, errExtension):
		// Skipping the command would make this node's catalog differ from the others forever. Stop instead, so that the node can
		// resume at this entry after an upgrade.
		failed := fmt.Errorf("cannot apply raft index %d; upgrade this node: %w", l.Index, err)
		f.failed.Store(&failed)
		f.log.Error("cannot apply catalog changes of a newer version; upgrade this node", "index", l.Index, "term", l.Term, "err", err)
		return failed, nil
	default:
		// All nodes run the same code on the same bytes, so all reject the command.
		f.log.Error("skipped an unreadable command in the raft log", "index", l.Index, "term", l.Term, "err", err)
		return catalog.Result{
			Version: f.store.View().Version(),
			Errors:  []*catalog.Error{{Code: catalog.CodeCommandInvalid, Message: err.Error()}},
		}, nil
	}
}

// Snapshot implements [raft.FSM]. Later commands don't change the view, so writing it blocks nothing. Snapshot fails if the state
// machine has stopped applying commands: raft would assume that the snapshot includes all entries, and delete those that the
// upgraded node still has to apply.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.failure(); err != nil {
		return nil, err
	}
	f.bytes.Store(0)
	return fsmSnapshot{fsm: f, view: f.store.View()}, nil
}

// Restore implements [raft.FSM]. raft calls it at the start, and when the leader sends a
// snapshot.
func (f *fsm) Restore(r io.ReadCloser) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.restored = errors.Join(f.store.Restore(r), r.Close())
	f.index = 0
	if f.restored == nil && f.live {
		f.onCommit(f.store.View(), nil)
	}
	return f.restored
}

// restoredAt sets the index of the snapshot that was restored at the start, unless entries were
// applied after it.
func (f *fsm) restoredAt(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.index = max(f.index, index)
}

type fsmSnapshot struct {
	fsm  *fsm
	view *catalog.View
}

func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	w := &snapshotWriter{w: sink, closing: &s.fsm.closing}
	if err := s.view.WriteSnapshot(w); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	s.fsm.limit.Store(max(compactBytes, w.size/2))
	return sink.Close()
}

func (fsmSnapshot) Release() {}

// snapshotWriter counts bytes, and fails when the node stops.
type snapshotWriter struct {
	w       io.Writer
	size    int64
	closing *atomic.Bool
}

func (w *snapshotWriter) Write(b []byte) (int, error) {
	if w.closing.Load() {
		return 0, ErrClosed
	}
	n, err := w.w.Write(b)
	w.size += int64(n)
	return n, err
}

// compactBytes is the minimum size of new commands that triggers a snapshot before raft's own
// threshold does. raft counts commands: a few thousand large ones, for example of an import,
// would slow down the next start. For a large catalog, the limit is half the size of the last
// snapshot, so that snapshots write at most about three times as much as the commands.
const compactBytes = 64 << 20

// compact takes a snapshot whenever the log has grown by the limit. It runs from Open to Close.
func (c *Consensus) compact() {
	for {
		select {
		case <-c.fsm.full:
		case <-c.closing:
			return
		}
		if c.fsm.bytes.Load() < c.fsm.limit.Load() || c.fsm.failure() != nil {
			continue // raft has taken a snapshot in the meantime, or the state machine has failed
		}

		err := c.raft.Snapshot().Error()
		switch {
		case err == nil, errors.Is(err, raft.ErrNothingNewToSnapshot), errors.Is(err, raft.ErrRaftShutdown):
		default: // nothing is lost, the log just stays long; the next command triggers another attempt
			c.log.Warn("cannot save a raft snapshot of the catalog", "err", err)
		}
	}
}

// Limits of the snapshot before a stop. A catalog larger than lastSnapshotBytes would take
// seconds each time.
const (
	lastSnapshotTimeout = 2 * time.Second
	lastSnapshotBytes   = 32 << 20
)

// snapshotBeforeStop saves the node from applying the log's commands again at its next start,
// possibly with the different rules of another version.
func (c *Consensus) snapshotBeforeStop() {
	if c.fsm.bytes.Load() == 0 || c.fsm.failure() != nil {
		return
	}

	found, err := c.files.snapshots.List()
	if err != nil {
		return
	}
	tooLarge := len(found) > 0 && found[0].Size > lastSnapshotBytes
	if tooLarge {
		return
	}

	done := make(chan struct{})
	c.work.Go(func() {
		defer close(done)
		_ = c.raft.Snapshot().Error() // the log is complete without it
	})
	select {
	case <-done:
	case <-time.After(lastSnapshotTimeout):
	}
}
