package consensus

// This file contains all corrections of hashicorp/raft, which is used as it is published. Each correction names its upstream
// report (raft#N is https://github.com/hashicorp/raft/issues/N) and a test that fails without it. To see whether a new release of
// the library needs one, remove it and run its test.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// retryEvery is the pause between attempts to write to a disk that fails.
const retryEvery = 500 * time.Millisecond

// diskWaiter retries writes that raft needs in order to continue.
type diskWaiter struct {
	log     *slog.Logger
	closing <-chan struct{}
	fault   *atomic.Pointer[error] // see [Consensus.DiskFault]
}

// DiskFault returns why raft's last write has failed, or nil. Until one succeeds, this node can't lead.
func (c *Consensus) DiskFault() error {
	if err := c.diskFault.Load(); err != nil {
		return *err
	}
	return nil
}

// retry repeats a write that has failed with err. It returns the last error if the Consensus is closed first.
func (d diskWaiter) retry(err error, write func() error) error {
	d.log.Error("cannot write the raft state; this node can't vote or lead until the disk recovers", "err", err)
	d.fault.Store(new(err))
	defer d.fault.Store(nil)

	for err != nil {
		select {
		case <-time.After(retryEvery):
		case <-d.closing:
			return err
		}
		err = write()
	}

	d.log.Info("raft state is writable again")
	return nil
}

// raft's keys for the last vote.
var (
	keyVoteTerm      = []byte("LastVoteTerm")
	keyVoteCandidate = []byte("LastVoteCand")
)

// stableStore stores raft's term and vote. After the start, only raft's main goroutine writes to it.
type stableStore struct {
	raft.StableStore
	disk     diskWaiter
	started  atomic.Bool // until it is set, a failed write isn't retried, and aborts the start
	voteTerm uint64      // of the vote that is being written
}

// SetUint64 implements [raft.StableStore]. It waits while the term can't be written. raft would panic,
// and with it the downloads that this node serves would fail. While the node waits, it neither votes
// nor leads.
//
// https://github.com/hashicorp/consul/issues/509, TestStateWritesAreRetriedUntilClose.
func (s *stableStore) SetUint64(key []byte, value uint64) error {
	if bytes.Equal(key, keyVoteTerm) {
		s.voteTerm = value // Set writes it
		return nil
	}

	err := s.StableStore.SetUint64(key, value)
	if err == nil || !s.started.Load() {
		return err
	}

	err = s.disk.retry(err, func() error { return s.StableStore.SetUint64(key, value) })
	if err != nil {
		runtime.Goexit() // it is raft's main goroutine, which has nothing left to do
	}
	return nil
}

// Set implements [raft.StableStore]. It writes a vote's candidate before the vote's term, reversing raft's order. In raft's order,
// a crash between the two writes would give the new term's vote to an earlier term's candidate, even if that candidate's log is
// incomplete. In the reversed order, a crash only changes the vote of a term that is over.
//
// raft#661, TestInterruptedVoteGoesToNoEarlierCandidate.
func (s *stableStore) Set(key, value []byte) error {
	if err := s.StableStore.Set(key, value); err != nil {
		return err
	}
	if !bytes.Equal(key, keyVoteCandidate) {
		return nil
	}
	return s.StableStore.SetUint64(keyVoteTerm, s.voteTerm)
}

// entryID identifies an entry of the log, and with it all earlier ones.
type entryID struct{ index, term uint64 }

// logStore is raft's log.
type logStore struct {
	raft.LogStore
	snapshots    raft.SnapshotStore
	stallTimeout time.Duration
	disk         diskWaiter

	truncated atomic.Bool             // entries were deleted at the end, and their replacements aren't stored yet
	writing   atomic.Int64            // when the current write started, in Unix nanoseconds, or zero
	base      atomic.Pointer[entryID] // last entry of the snapshot found at startup or received from the leader, or nil
	discarded atomic.Uint64           // index of the last entry discarded for contradicting base; zero once raft stores new entries
}

// DeleteRange implements [raft.LogStore]. When the log is compacted, it keeps all entries after the
// older of the two snapshots, so that either snapshot and the log contain the full state. raft keeps
// only a fixed number of entries, and many writers add more than that between two snapshots.
//
// This is a choice of ours, without a report. TestPreviousSnapshotIsUsableAfterManyWrites.
func (l *logStore) DeleteRange(from, to uint64) error {
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if to >= last { // the leader's entries replace these
		l.truncated.Store(true)
		return l.LogStore.DeleteRange(from, to)
	}

	found, err := l.snapshots.List()
	if err != nil || len(found) < keptSnapshots {
		return err
	}
	to = min(to, found[keptSnapshots-1].Index)
	if from > to {
		return nil
	}
	return l.LogStore.DeleteRange(from, to)
}

// alignLog deletes the entries that don't belong to the history of a snapshot (the raft paper, figure 13). If the entry at the
// snapshot's index has another term, it deletes the whole log. If there is no entry at that index, it deletes the entries before
// the index. raft keeps such entries, and gets the snapshot again and again. alignLog returns the last entry that contradicted
// the snapshot, or zero.
//
// raft#697 and raft#704, TestSnapshotDiscardsALogThatContradictsIt.
func alignLog(log raft.LogStore, snapshot entryID) (discarded uint64, err error) {
	first, err := log.FirstIndex()
	if err != nil || first == 0 || first > snapshot.index {
		return 0, err
	}

	var entry raft.Log
	err = log.GetLog(snapshot.index, &entry)
	if errors.Is(err, raft.ErrLogNotFound) {
		return 0, log.DeleteRange(first, snapshot.index)
	}
	if err != nil || entry.Term == snapshot.term {
		return 0, err
	}

	last, err := log.LastIndex()
	if err != nil {
		return 0, err
	}
	return last, log.DeleteRange(first, last)
}

// alignLog aligns the log with the latest snapshot, in case the node crashed right after it received the snapshot.
//
// raft#697, TestStartDiscardsALogThatContradictsTheSnapshot.
func (f *files) alignLog() error {
	found, err := f.snapshots.List()
	if err != nil {
		return fmt.Errorf("list raft snapshots in %s: %w", f.root, err)
	}
	if len(found) == 0 {
		return nil
	}

	if _, err := alignLog(f.store, entryID{found[0].Index, found[0].Term}); err != nil {
		return fmt.Errorf("delete the entries of %s that the latest snapshot replaces: %w", f.path, err)
	}
	return nil
}

// installed aligns the log with a snapshot from the leader.
func (l *logStore) installed(snapshot entryID) error {
	discarded, err := alignLog(l.LogStore, snapshot)
	if err != nil {
		return fmt.Errorf("delete the entries that the snapshot replaces: %w", err)
	}

	l.base.Store(&snapshot)
	if discarded > 0 {
		l.discarded.Store(discarded)
	}
	return nil
}

// GetLog implements [raft.LogStore]. raft caches the index of its last entry, even after alignLog has discarded entries. Up to
// that index, raft rejects an entry from the leader if it can't read the local entry to compare with. So for a discarded entry,
// GetLog returns a placeholder with term zero, which matches no leader's term. raft then replaces the entry, and corrects its
// cached index.
//
// raft#697, TestSnapshotDiscardsALogThatContradictsIt.
func (l *logStore) GetLog(index uint64, entry *raft.Log) error {
	discarded := l.discarded.Load()
	wasDiscarded := discarded > 0 && index <= discarded && index > l.base.Load().index
	if !wasDiscarded {
		return l.LogStore.GetLog(index, entry)
	}
	*entry = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}

// StoreLogs implements [raft.LogStore]. It waits while entries that replace deleted ones can't be written.
// After an error, raft would keep the index of the last deleted entry, and reject the leader's entries until
// a restart, because it can't read its own. While the node waits, it neither votes nor leads.
//
// A comment in the library's appendEntries admits this. TestFollowerContinuesIfAWriteFailsAfterATruncation.
func (l *logStore) StoreLogs(logs []*raft.Log) error {
	l.writing.Store(time.Now().UnixNano())
	defer l.writing.Store(0)

	err := l.LogStore.StoreLogs(logs)
	if err != nil && l.truncated.Load() {
		err = l.disk.retry(err, func() error { return l.LogStore.StoreLogs(logs) })
	}
	if err != nil {
		l.disk.fault.Store(&err) // a leader steps down, and fails here again after each election
		return err
	}

	l.disk.fault.Store(nil)
	l.truncated.Store(false)
	l.discarded.Store(0)
	return nil
}

// stallTimeout is how long a leader may be unable to write before another node should lead. It is
// long because a busy disk may take seconds, and the other nodes often share it.
const stallTimeout = 10 * time.Second

var errStalled = errors.New("this node's disk is not responding; another node should lead")

// transport corrects what raft sends and receives.
type transport struct {
	raft.Transport
	raft.WithPreVote
	log       *logStore
	voter     func() string // see Consensus.anyVoter
	requests  chan raft.RPC
	responses responses
	stop      context.CancelFunc // ends receive
}

func newTransport(trans raft.Transport, preVote raft.WithPreVote, log *logStore, voter func() string) *transport {
	ctx, stop := context.WithCancel(context.Background())
	t := &transport{Transport: trans, WithPreVote: preVote, log: log, voter: voter, requests: make(chan raft.RPC), stop: stop}
	go t.receive(ctx)
	return t
}

// SetHeartbeatHandler implements [raft.Transport]. It ignores the handler, so that heartbeats go to
// raft's main goroutine like all other requests. On the goroutines of connections, they would change the
// term while raft uses it: a deposed leader would append entries in its successor's term, and
// writes of the term that wait for the disk would end in any order.
//
// raft#695, TestHeartbeatsDoNotOvertakeRaftsGoroutine.
func (*transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Consumer implements [raft.Transport].
func (t *transport) Consumer() <-chan raft.RPC { return t.requests }

// receive passes the requests of other members to raft.
func (t *transport) receive(ctx context.Context) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-t.Transport.Consumer():
		case <-ctx.Done():
			return
		}

		switch req := rpc.Command.(type) {
		case *raft.InstallSnapshotRequest:
			t.install(ctx, rpc, entryID{req.LastLogIndex, req.LastLogTerm})
			continue
		case *raft.AppendEntriesRequest:
			corrected := *req
			limitCommit(&corrected)
			t.continueSnapshot(&corrected)
			rpc.Command = &corrected
		case *raft.RequestPreVoteRequest:
			corrected := *req
			t.admitCandidate(&corrected.RPCHeader)
			rpc.Command = &corrected
		case *raft.RequestVoteRequest:
			corrected := *req
			t.admitCandidate(&corrected.RPCHeader)
			rpc.Command = &corrected
		}
		t.pass(ctx, rpc)
	}
}

// pass gives a request to raft, unless ctx ends first.
func (t *transport) pass(ctx context.Context, rpc raft.RPC) {
	select {
	case t.requests <- rpc:
	case <-ctx.Done():
	}
}

// install lets raft install a snapshot, and aligns the log with it before raft gets the next request.
func (t *transport) install(ctx context.Context, rpc raft.RPC, snapshot entryID) {
	data := &snapshotReader{from: rpc.Reader, timeout: t.log.stallTimeout}
	responded := make(chan raft.RPCResponse, 1)
	t.pass(ctx, raft.RPC{Command: rpc.Command, Reader: data, RespChan: responded})

	var r raft.RPCResponse
	select {
	case r = <-responded:
	case <-ctx.Done():
		return
	}

	if response, ok := r.Response.(*raft.InstallSnapshotResponse); ok && response.Success {
		r.Error = t.log.installed(snapshot)
	}
	if data.stalled == nil {
		rpc.Respond(r.Response, r.Error)
		return
	}

	// Once the response is sent, the transport reads the next request from the same connection. So drain the rest of the snapshot
	// before responding.
	go func() {
		<-data.stalled
		_, _ = io.Copy(io.Discard, rpc.Reader) // after an error, the connection is closed anyway
		rpc.Respond(r.Response, r.Error)
	}()
}

var errSnapshotStalled = errors.New("the leader has stopped sending its snapshot")

// snapshotReader fails if no data of a snapshot arrives for the timeout. raft reads a snapshot on its main
// goroutine, and casts no vote meanwhile. If the leader A hangs while it sends one to C, then B could not be elected.
//
// This is a choice of ours, without a report. TestStalledSnapshotDoesNotBlockAMember.
type snapshotReader struct {
	from    io.Reader
	timeout time.Duration
	buffer  []byte
	stalled <-chan struct{} // set after the timeout; closed when that read has returned
}

func (s *snapshotReader) Read(p []byte) (int, error) {
	if s.stalled != nil {
		return 0, errSnapshotStalled
	}

	// The read may outlast this call, so it can't use p.
	s.buffer = slices.Grow(s.buffer[:0], len(p))[:len(p)]
	var n int
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		n, err = s.from.Read(s.buffer)
	}()

	select {
	case <-done:
		return copy(p, s.buffer[:n]), err
	case <-time.After(s.timeout):
		s.stalled = done
		return 0, errSnapshotStalled
	}
}

// limitCommit caps a request's commit index at the last entry that the request covers, because only entries up to there are known
// to match the leader's log (the raft paper, figure 2). raft would commit up to the end of the local log, which may contradict a
// snapshot.
//
// raft#697, TestRequestCommitsOnlyTheEntriesThatItCovers.
func limitCommit(req *raft.AppendEntriesRequest) {
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, lastEntryOf(req))
}

// continueSnapshot makes raft skip its check of the previous entry if the snapshot ends with that entry. If a response is lost or
// late, the leader sends the entries again. raft looks for the previous entry only in the log, so it would reject the first ones
// after a snapshot, and get the snapshot again and again.
//
// raft#86 and raft#205, TestNewMemberCatchesUpIfAResponseAfterItsSnapshotIsLost.
func (t *transport) continueSnapshot(req *raft.AppendEntriesRequest) {
	base := t.log.base.Load()
	if base != nil && *base == (entryID{req.PrevLogEntry, req.PrevLogTerm}) {
		req.PrevLogEntry, req.PrevLogTerm = 0, 0
	}
}

// admitCandidate gives a candidate's request the ID of a known voter. raft rejects a candidate that has
// no vote in the group as this member knows it. A member that missed a change of the group would never
// vote for a new voter, and can't be elected itself. The algorithm has no such rule (Ongaro's thesis,
// section 4.1). raft uses the ID only for this check: it records a vote by the candidate's address, and
// still rejects candidates with an older log, and all candidates while it has a leader.
//
// raft#526, TestReturningVoterElectsOneThatItDoesNotKnow.
func (t *transport) admitCandidate(header *raft.RPCHeader) {
	header.ID = []byte(cmp.Or(t.voter(), string(header.ID)))
}

// AppendEntries implements [raft.Transport]. Heartbeats use it too. It sends none while the leader's
// disk doesn't respond. Otherwise no other node would be elected, and no change could be made until
// someone restarts the leader.
//
// raft#503, TestLeaderWithAHangingDiskIsReplaced.
func (t *transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	started := t.log.writing.Load()
	if started != 0 && time.Since(time.Unix(0, started)) >= t.log.stallTimeout {
		return errStalled
	}

	sent := time.Now()
	err := t.Transport.AppendEntries(id, target, args, resp)
	if err == nil && resp.Success {
		t.responses.record(string(id), args, sent)
	}
	return err
}

// AppendEntriesPipeline implements [raft.Transport]. It makes raft use AppendEntries. A pipeline can
// block forever, and its responses wouldn't be recorded.
//
// raft#612, TestLeadershipGoesToAReachableVoter.
func (*transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// Close implements [raft.WithClose].
func (t *transport) Close() error {
	t.stop()
	if c, ok := t.Transport.(raft.WithClose); ok {
		return c.Close()
	}
	return nil
}

var errSilent = errors.New("no voter that could take over responds and has the whole log")

// awaitSuccessor waits until a candidate has accepted the whole current log, in a request sent after this call began, and returns
// that candidate's position in the slice. Errors: errSilent, and any error of awaitResponses.
//
// This avoids offering the leadership to a voter that doesn't respond. raft would leave the transfer in that voter's queue, and
// the next transfer to the same voter would block. If this node lost the leadership meanwhile, it would refuse all changes
// whenever it led again. An answered heartbeat doesn't show that the queue is moving, because a separate goroutine sends
// heartbeats.
//
// raft#696, TestLeadershipIsNotOfferedToAVoterThatHangs.
func (c *Consensus) awaitSuccessor(ctx context.Context, candidates []Server) (position int, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*c.timeouts.ElectionTimeout, errSilent)
	defer cancel()

	began := time.Now()
	last := c.raft.LastIndex()
	own, _ := c.Leadership()
	err = c.awaitResponses(ctx, own, func() bool {
		position = slices.IndexFunc(candidates, func(s Server) bool {
			r := c.trans.responses.of(s.ID)
			return r.replicated.After(began) && r.index >= last
		})
		return position >= 0
	})
	return position, err
}

// ErrWedged is returned by [Consensus.Stuck] if only a restart of raft helps. The owner should
// close the Consensus and open it again.
var ErrWedged = errors.New("the leader refuses all changes, because a transfer of its leadership doesn't end")

// ErrNoCommit is returned by [Consensus.Stuck] while the leader's entries aren't committed.
var ErrNoCommit = errors.New("the leader has a majority, but can't commit changes")

// A leader is checked stallChecks times in its stall timeout. It is reported as stuck after half as many checks without progress.
const stallChecks = 10

// commitWatch is the state of [Consensus.watchCommits].
type commitWatch struct {
	refused atomic.Bool           // raft has refused something because of a transfer
	stuck   atomic.Pointer[error] // see Consensus.Stuck
}

// observe gets the result of each of raft's futures.
func (w *commitWatch) observe(err error) {
	if errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		w.refused.Store(true)
	}
}

// Stuck returns [ErrNoCommit] or [ErrWedged] while this node leads and can't commit, and otherwise nil.
func (c *Consensus) Stuck() error {
	if err := c.commits.stuck.Load(); err != nil {
		return *err
	}
	return nil
}

// watchCommits finds out whether this leader is stuck. raft keeps a leader as long as a majority
// answers its heartbeats. Only a transfer that doesn't end calls for a restart: entries that aren't
// committed may be on a slow link, and a restart would send them from their beginning. It runs from
// Open to Close.
//
// raft#696, TestLeaderThatRefusesChangesAsksForARestart.
func (c *Consensus) watchCommits() {
	interval := c.trans.log.stallTimeout / stallChecks
	tick := time.NewTicker(interval)
	defer tick.Stop()

	var before entryID // the commit index and the term at the last check
	checks := 0        // consecutive checks without progress; unlike a duration, the count doesn't grow while the process is frozen
	for {
		select {
		case <-tick.C:
		case <-c.closing:
			return
		}

		refuses := c.refusesChanges(interval)
		now := entryID{c.raft.CommitIndex(), c.raft.CurrentTerm()}
		waiting := refuses || now.index < c.raft.LastIndex() || c.trans.log.writing.Load() != 0
		checks++
		stalled := waiting && now == before && c.raft.State() == raft.Leader
		if !stalled {
			before = now
			checks = 0
		}

		switch {
		case refuses && checks >= stallChecks:
			c.commits.stuck.Store(&ErrWedged)
		case checks >= stallChecks/2:
			c.commits.stuck.Store(&ErrNoCommit)
		default:
			c.commits.stuck.Store(nil)
		}
	}
}

// refusesChanges reports whether raft still refuses changes because of a transfer. It writes to the
// log only after a refusal.
func (c *Consensus) refusesChanges(timeout time.Duration) bool {
	if !c.commits.refused.Swap(false) {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := c.within(ctx, func() error { return c.raft.Barrier(0).Error() })
	return errors.Is(err, raft.ErrLeadershipTransferInProgress)
}
