package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tallygate/tallygate/cluster/lib/loglimit"
)

// Timeouts of the group. Followers notice a lost leader after one to three heartbeat timeouts.
// The lease is shorter, so that an old leader has stepped down when the next one is elected. A
// follower answers no heartbeat while it syncs its log, so the lease must outlast a slow sync.
const (
	heartbeatTimeout = 700 * time.Millisecond
	electionTimeout  = 700 * time.Millisecond
	leaderLease      = 650 * time.Millisecond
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

	// A leader that is removed from the group keeps running as a follower without a leader, until the Consensus is closed.
	conf.ShutdownOnRemove = false
	conf.NoLegacyTelemetry = true
	conf.Logger = NewLogger(logger)
	return conf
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
		name, _ := args[i].(string)
		switch name {
		case "error":
			args[i] = "err"
			err, _ := args[i+1].(error)
			if network, ok := errors.AsType[*net.OpError](err); ok {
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
		return slices.ContainsFunc(args, func(a any) bool {
			err, ok := a.(error)
			return ok && errors.Is(err, target)
		})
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
	case noLeader: // normal at startup, when there was no leader to lose
		i := slices.Index(args, any("last-leader-id"))
		hadNoLeader := i >= 0 && i+1 < len(args) && args[i+1] == raft.ServerID("")
		if hadNoLeader {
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
