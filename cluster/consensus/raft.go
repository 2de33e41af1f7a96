package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tallygate/tallygate/cluster/loglimit"
)

// Timeouts of the group. Followers notice a lost leader after one to three heartbeat timeouts.
// The lease is shorter, so that an old leader has stepped down when the next one is elected.
const (
	heartbeatTimeout = 500 * time.Millisecond
	electionTimeout  = 500 * time.Millisecond
	leaderLease      = 400 * time.Millisecond
)

func raftConfig(id raft.ServerID, logger *slog.Logger) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = id
	conf.HeartbeatTimeout = heartbeatTimeout
	conf.ElectionTimeout = electionTimeout
	conf.LeaderLeaseTimeout = leaderLease
	// Proposals that arrive together are written with one sync.
	conf.BatchApplyCh = true
	conf.MaxAppendEntries = 128
	conf.SnapshotThreshold = 8192
	conf.SnapshotInterval = 2 * time.Minute
	// A member that was down for a while gets log entries rather than a snapshot.
	conf.TrailingLogs = 2 * conf.SnapshotThreshold
	// A leader that is removed from the group remains a follower without a leader. Its owner
	// closes it.
	conf.ShutdownOnRemove = false
	conf.NoLegacyTelemetry = true
	conf.Logger = NewLogger(logger)
	return conf
}

// retryEvery is the pause between attempts to write to a disk that fails.
const retryEvery = 500 * time.Millisecond

// stableStore waits while raft's term can't be written. raft would panic, and with it the
// downloads that this node serves would fail. While the node waits, it neither votes nor leads.
type stableStore struct {
	raft.StableStore
	log     *slog.Logger
	closing <-chan struct{}
	started atomic.Bool // before that, an error is returned and ends the start
}

// SetUint64 implements [raft.StableStore].
func (s *stableStore) SetUint64(key []byte, value uint64) error {
	err := s.StableStore.SetUint64(key, value)
	if err == nil || !s.started.Load() {
		return err
	}
	s.log.Error("cannot write the raft state; this node can't vote or lead until the disk recovers", "err", err)
	for err != nil {
		select {
		case <-time.After(retryEvery):
		case <-s.closing:
			runtime.Goexit() // it is raft's main goroutine, which has nothing left to do
		}
		err = s.StableStore.SetUint64(key, value)
	}
	s.log.Info("raft state is writable again")
	return nil
}

// logStore is raft's log.
type logStore struct {
	raft.LogStore
	snapshots    raft.SnapshotStore
	stallTimeout time.Duration
	writing      atomic.Int64 // when the current write started, in Unix nanoseconds, or zero
}

var _ raft.MonotonicLogStore = (*logStore)(nil)

// IsMonotonic implements [raft.MonotonicLogStore]. It makes raft delete all entries when the
// leader sends a snapshot. Otherwise, entries would be missing between the old ones and the
// snapshot.
func (*logStore) IsMonotonic() bool { return true }

// DeleteRange implements [raft.LogStore]. It keeps all entries after the older of the two
// snapshots, so that either snapshot and the log contain the full state. raft keeps only a fixed
// number of entries, and many writers add more than that between two snapshots.
//
// It also keeps the entries after a snapshot from the leader. raft would delete them but still
// remember their index, and from then on reject everything that the leader sends.
func (l *logStore) DeleteRange(from, to uint64) error {
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	found, err := l.snapshots.List()
	if err != nil {
		return err
	}
	switch {
	case to < last: // compaction
		if len(found) < keptSnapshots {
			return nil
		}
		to = min(to, found[keptSnapshots-1].Index)
	case len(found) > 0 && from <= found[0].Index: // the leader's snapshot replaces these; otherwise, its entries do
		to = min(to, found[0].Index)
	}
	if from > to {
		return nil
	}
	return l.LogStore.DeleteRange(from, to)
}

// startsAfter reports whether the log starts right after a snapshot that ends with the given entry.
func (l *logStore) startsAfter(index, term uint64) bool {
	if first, err := l.FirstIndex(); err != nil || first != index+1 {
		return false
	}
	found, err := l.snapshots.List()
	return err == nil && slices.ContainsFunc(found, func(s *raft.SnapshotMeta) bool { return s.Index == index && s.Term == term })
}

// StoreLogs implements [raft.LogStore].
func (l *logStore) StoreLogs(logs []*raft.Log) error {
	l.writing.Store(time.Now().UnixNano())
	defer l.writing.Store(0)
	return l.LogStore.StoreLogs(logs)
}

// stallTimeout is how long a write to the leader's log may take before another node should lead.
// It is long because a busy disk may take seconds, and the other nodes often share it.
const stallTimeout = 10 * time.Second

var errStalled = errors.New("this node's disk is not responding; another node should lead")

// transport corrects what raft sends and receives.
type transport struct {
	raft.Transport
	raft.WithPreVote
	log      *logStore
	voter    func() string // see Consensus.anyVoter
	requests chan raft.RPC
	stop     context.CancelFunc // ends receive
}

func newTransport(trans raft.Transport, preVote raft.WithPreVote, log *logStore, voter func() string) transport {
	ctx, stop := context.WithCancel(context.Background())
	t := transport{Transport: trans, WithPreVote: preVote, log: log, voter: voter, requests: make(chan raft.RPC), stop: stop}
	go t.receive(ctx)
	return t
}

// Consumer implements [raft.Transport].
func (t transport) Consumer() <-chan raft.RPC { return t.requests }

// receive passes the requests of other members to raft.
//
// If a response is lost or late, the leader sends the entries again. raft looks for the entry before
// them only in the log, so it would reject the first entries after a snapshot, and get the snapshot
// again and again. receive finds that entry in the snapshot, and makes raft skip its check.
//
// raft also rejects a candidate that has no vote in the group as this member knows it. A member that
// missed a change of the group would never vote for a new voter, and can't be elected itself. The
// algorithm has no such rule (Ongaro's thesis, section 4.1), so receive gives the request the ID of a
// known voter. raft uses the ID only for this check: it records a vote by the candidate's address, and
// still rejects candidates with an older log, and all candidates while it has a leader.
func (t transport) receive(ctx context.Context) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-t.Transport.Consumer():
		case <-ctx.Done():
			return
		}
		switch req := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			if req.PrevLogEntry > 0 && t.log.startsAfter(req.PrevLogEntry, req.PrevLogTerm) {
				checked := *req
				checked.PrevLogEntry, checked.PrevLogTerm = 0, 0
				rpc.Command = &checked
			}
		case *raft.RequestPreVoteRequest:
			known := *req
			known.ID = []byte(cmp.Or(t.voter(), string(req.ID)))
			rpc.Command = &known
		case *raft.RequestVoteRequest:
			known := *req
			known.ID = []byte(cmp.Or(t.voter(), string(req.ID)))
			rpc.Command = &known
		}
		select {
		case t.requests <- rpc:
		case <-ctx.Done():
			return
		}
	}
}

// AppendEntries implements [raft.Transport]. Heartbeats use it too. It sends none while the leader's
// disk doesn't respond. Otherwise no other node would be elected, and no change could be made until
// someone restarts the leader.
func (t transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if started := t.log.writing.Load(); started != 0 && time.Since(time.Unix(0, started)) >= t.log.stallTimeout {
		return errStalled
	}
	return t.Transport.AppendEntries(id, target, args, resp)
}

// AppendEntriesPipeline implements [raft.Transport]. It makes raft use AppendEntries.
func (transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// Close implements [raft.WithClose].
func (t transport) Close() error {
	t.stop()
	if c, ok := t.Transport.(raft.WithClose); ok {
		return c.Close()
	}
	return nil
}

// linesPerMinute limits log lines with the same message: without a quorum, raft repeats some for
// each election.
const linesPerMinute = 3

// NewLogger returns a logger for raft and its transport that writes to l.
func NewLogger(l *slog.Logger) hclog.Logger {
	out := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Off})
	out.RegisterSink(logSink{l, loglimit.New(l, linesPerMinute)})
	return out
}

type logSink struct {
	log     *slog.Logger
	limited *loglimit.Logger
}

// Accept implements [hclog.SinkAdapter].
func (s logSink) Accept(_ string, from hclog.Level, msg string, args ...any) {
	level := logLevel(from, msg, args)
	if !s.log.Enabled(context.Background(), level) {
		return
	}
	for i := 0; i+1 < len(args); i += 2 {
		switch name, _ := args[i].(string); name {
		case "error":
			args[i] = "err"
			var network *net.OpError
			if err, _ := args[i+1].(error); errors.As(err, &network) {
				args[i+1] = network.Err // without the addresses, which may be a stranger's
			}
		case "server-id":
			args[i] = "peer"
		case "time": // a duration; the line has its own time
			args[i] = "elapsed"
		default:
			args[i] = strings.NewReplacer("-", "_", " ", "_").Replace(name)
		}
		if format, ok := args[i+1].(hclog.Format); ok {
			args[i+1] = fmt.Sprintf(format[0].(string), format[1:]...)
		}
	}
	if level > slog.LevelDebug {
		s.limited.Log(level, msg, msg, args...)
		return
	}
	s.log.Log(context.Background(), level, msg, args...) //nolint:sloglint // the message is raft's
}

// noLeader is raft's message when it has not heard from a leader in time.
const noLeader = "heartbeat timeout reached, starting election"

// logLevel returns the level of a message of raft. Those that belong to normal operation are for the
// debug log, and those that report that a peer is down are warnings.
func logLevel(level hclog.Level, msg string, args []any) slog.Level {
	failed := func(target error) bool {
		return slices.ContainsFunc(args, func(a any) bool { err, ok := a.(error); return ok && errors.Is(err, target) })
	}
	switch msg {
	case "failed to heartbeat to", "failed to appendEntries to", "failed to make requestVote RPC":
		return slog.LevelWarn
	case "failed to accept connection", "failed to decode incoming command", "failed to flush response": // of the transport
		if failed(net.ErrClosed) { // the node stops
			return slog.LevelDebug
		}
		return slog.LevelWarn
	case "peer has newer term, stopping replication", "rejecting pre-vote request since we have a leader", "appendEntries rejected, sending older logs":
		return slog.LevelDebug
	case noLeader: // at the start, no leader was lost
		if i := slices.Index(args, any("last-leader-id")); i >= 0 && i+1 < len(args) && args[i+1] == raft.ServerID("") {
			return slog.LevelDebug
		}
	case "failed to get previous log", "failed to get log": // a new voter has no log yet, and gets a snapshot
		if failed(raft.ErrLogNotFound) {
			return slog.LevelDebug
		}
	case "failed to take snapshot": // canceled by a stop; raft only provides the text
		if strings.Contains(fmt.Sprint(args...), ErrClosed.Error()) {
			return slog.LevelDebug
		}
	}
	switch level {
	case hclog.Error:
		return slog.LevelError
	case hclog.Warn:
		return slog.LevelWarn
	default:
		return slog.LevelDebug
	}
}
