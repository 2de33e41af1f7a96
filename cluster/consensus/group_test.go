package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func discard() *slog.Logger { return slog.New(slog.DiscardHandler) }

// member is one node of a group in this process.
type member struct {
	*Consensus
	journal journal
	trans   *raft.InmemTransport
	dir     string
	store   *catalog.Store
	lease   time.Duration
}

// newGroup opens members that reach each other without sockets. The first one bootstraps
// and adds the others.
func newGroup(t testing.TB, n int, change ...func(i int) func(*Options)) []*member {
	t.Helper()
	return groupWith(t, 0, n, change...)
}

// steadyGroup returns a group whose first member stays the leader even on a busy machine.
// It detects failures slowly.
func steadyGroup(t testing.TB, n int, change ...func(i int) func(*Options)) []*member {
	t.Helper()
	return groupWith(t, 5*time.Second, n, change...)
}

func groupWith(t testing.TB, lease time.Duration, n int, change ...func(i int) func(*Options)) []*member {
	t.Helper()
	members := make([]*member, n)
	for i := range members {
		_, trans := raft.NewInmemTransport(raft.ServerAddress(fmt.Sprint("address-", i)))
		members[i] = &member{trans: trans, dir: t.TempDir(), lease: lease}
		for _, m := range members[:i+1] {
			trans.Connect(m.trans.LocalAddr(), m.trans)
			m.trans.Connect(trans.LocalAddr(), trans)
		}
	}
	for i, m := range members {
		options := []func(*Options){func(o *Options) { o.Join = i > 0 }}
		for _, f := range change {
			options = append(options, f(i))
		}
		m.reopen(t, fmt.Sprint("node-", i), options...)
	}
	for i, m := range members[1:] {
		id := raft.ServerID(fmt.Sprint("node-", i+1))
		if err := members[0].raft.AddVoter(id, m.trans.LocalAddr(), 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
	}
	return members
}

func awaitLeader(t testing.TB, members []*member) *member {
	t.Helper()
	var leader *member
	await(t, "a leader", func() bool {
		for _, m := range members {
			if m.raft.State() == raft.Leader {
				leader = m
				return true
			}
		}
		return false
	})
	return leader
}

func awaitAgreement(t testing.TB, members []*member) {
	t.Helper()
	await(t, "the members to agree", func() bool {
		for _, m := range members {
			if a, b := m.Status(), members[0].Status(); a.Digest != b.Digest || a.CatalogVersion != b.CatalogVersion {
				return false
			}
		}
		return true
	})
}

func TestGroupSurvivesLossOfItsLeader(t *testing.T) {
	members := newGroup(t, 3)
	for i := range 20 {
		propose(t, members[0].Consensus, organization(i))
	}
	awaitAgreement(t, members)
	if _, err := members[1].Propose(context.Background(), organization(99)); !errors.Is(err, ErrNotLeader) {
		t.Errorf("Propose on a follower: %v", err)
	}
	if id, _ := members[2].Leader(); id != "node-0" || members[2].Status().State != "follower" {
		t.Errorf("the leader is %q, want node-0", id)
	}

	mustClose(t, members[0].Consensus)
	rest := members[1:]
	leader := awaitLeader(t, rest)
	cmd := organization(100)
	await(t, "the new leader to accept a command", func() bool {
		r, err := leader.Propose(context.Background(), cmd)
		return err == nil && r.Version == 21
	})
	awaitAgreement(t, rest)
}

func TestIsolatedLeaderDoesNotAcknowledge(t *testing.T) {
	members := newGroup(t, 3)
	propose(t, members[0].Consensus, organization(1))
	awaitAgreement(t, members)
	for _, m := range members[1:] {
		m.trans.Disconnect(members[0].trans.LocalAddr())
		members[0].trans.Disconnect(m.trans.LocalAddr())
	}
	lost := organization(2)
	if _, err := members[0].Propose(context.Background(), lost); !errors.Is(err, ErrNotLeader) {
		t.Errorf("Propose on a leader without a majority: %v", err)
	}
	leader := awaitLeader(t, members[1:])
	await(t, "the others to accept a command", func() bool {
		_, err := leader.Propose(context.Background(), organization(3))
		return err == nil
	})
	for _, m := range members[1:] {
		m.trans.Connect(members[0].trans.LocalAddr(), members[0].trans)
		members[0].trans.Connect(m.trans.LocalAddr(), m.trans)
	}
	awaitAgreement(t, members)
	if members[0].fsm.store.View().OrganizationByID("org-2") != nil {
		t.Error("an uncommitted command was applied")
	}
}

func TestLaggingMemberReceivesASnapshot(t *testing.T) {
	members := newGroup(t, 1)
	m := members[0]
	if err := m.raft.ReloadConfig(raft.ReloadableConfig{
		TrailingLogs: 1, SnapshotInterval: time.Hour, SnapshotThreshold: 8192,
		HeartbeatTimeout: heartbeatTimeout, ElectionTimeout: electionTimeout,
	}); err != nil {
		t.Fatal(err)
	}
	for i := range 50 {
		propose(t, m.Consensus, organization(i))
		if i == 24 || i == 49 { // the log starts at the older snapshot
			if err := m.raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
		}
	}
	_, trans := raft.NewInmemTransport("address-late")
	late := &member{trans: trans}
	trans.Connect(m.trans.LocalAddr(), m.trans)
	m.trans.Connect(trans.LocalAddr(), trans)
	late.Consensus = open(t, t.TempDir(), late.journal.listen, func(o *Options) {
		o.NodeID, o.Transport, o.Join = "late", trans, true
	})
	if err := m.raft.AddVoter("late", trans.LocalAddr(), 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	awaitAgreement(t, []*member{m, late})
	// The log is empty until the entry that added the member arrives.
	await(t, "the log to start after the snapshot", func() bool {
		first, err := late.files.store.FirstIndex()
		return err == nil && first > late.files.snapshots.opened.Load()
	})
	late.journal.mu.Lock()
	defer late.journal.mu.Unlock()
	if late.journal.whole != 2 || late.journal.versions[len(late.journal.versions)-1] != 50 {
		t.Errorf("%d calls with nil changes, versions %v", late.journal.whole, late.journal.versions)
	}
}

// stuckTransport blocks while sending a snapshot, until it is closed.
type stuckTransport struct {
	*raft.InmemTransport
	sending, closed chan struct{}
	begin, end      sync.Once
}

func (s *stuckTransport) InstallSnapshot(raft.ServerID, raft.ServerAddress, *raft.InstallSnapshotRequest, *raft.InstallSnapshotResponse, io.Reader) error {
	s.begin.Do(func() { close(s.sending) })
	<-s.closed
	return io.ErrClosedPipe
}

func (s *stuckTransport) Close() error {
	s.end.Do(func() { close(s.closed) })
	return s.InmemTransport.Close()
}

func TestCloseDoesNotWaitForASnapshotTransfer(t *testing.T) {
	stuck := &stuckTransport{sending: make(chan struct{}), closed: make(chan struct{})}
	m := newGroup(t, 1, func(int) func(*Options) {
		return func(o *Options) {
			stuck.InmemTransport = o.Transport.(*raft.InmemTransport)
			o.Transport = stuck
		}
	})[0]
	conf := m.raft.ReloadableConfig()
	conf.TrailingLogs = 1
	if err := m.raft.ReloadConfig(conf); err != nil {
		t.Fatal(err)
	}
	for i := range 2 * keptSnapshots {
		propose(t, m.Consensus, organization(i))
		if err := m.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
	}
	late := newMember(t, []*member{m}, "late")
	if err := m.AddNonvoter(t.Context(), "late", address(late)); err != nil {
		t.Fatal(err)
	}
	<-stuck.sending
	mustClose(t, m.Consensus)
}

func TestCommandsApplyDuringASnapshot(t *testing.T) {
	c := open(t, t.TempDir())
	propose(t, c, organization(1))
	snapshot, err := c.fsm.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	// Commands are applied while the snapshot is written, and don't change it.
	r, w := io.Pipe()
	persisted := make(chan error, 1)
	go func() { persisted <- snapshot.Persist(pipeSink{w}) }()
	propose(t, c, organization(2))
	restored := catalog.NewStore()
	if err := restored.Restore(r); err != nil {
		t.Fatal(err)
	}
	if err := <-persisted; err != nil {
		t.Fatal(err)
	}
	if v := restored.View().Version(); v != 1 {
		t.Errorf("the snapshot has version %d, want 1", v)
	}
}

type pipeSink struct{ *io.PipeWriter }

func (pipeSink) ID() string    { return "test" }
func (pipeSink) Cancel() error { return nil }

func TestRaftLogsThroughSlog(t *testing.T) {
	var out bytes.Buffer
	handler := slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelInfo})
	l := NewLogger(slog.New(handler).With("component", "consensus"))
	l.Info("too quiet")
	l.Named("raft").With("last-index", 3).Warn("it happened", "error", errors.New("broken"), "peer", hclog.Fmt("%s!", "node-1"))
	for range 10 * linesPerMinute {
		l.With("term", 7).Warn("again")
	}
	l.Warn(noLeader, "last-leader-addr", raft.ServerAddress(""), "last-leader-id", raft.ServerID(""))
	l.Error("failed to heartbeat to", "peer", "a", "backoff time", time.Second)
	l.Warn(noLeader, "last-leader-addr", raft.ServerAddress("a"), "last-leader-id", raft.ServerID("n1"))
	want := []string{
		`level=WARN msg="it happened" component=consensus last_index=3 err=broken peer=node-1!`,
		`msg=again component=consensus term=7`,
		`msg=again component=consensus term=7`,
		`msg=again component=consensus term=7`,
		`level=WARN msg="failed to heartbeat to" component=consensus peer=a backoff_time=1s`,
		`level=WARN msg="heartbeat timeout reached, starting election" component=consensus last_leader_addr=a last_leader_id=n1`,
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != len(want) {
		t.Fatalf("got %d lines, want %d: %q", len(lines), len(want), lines)
	}
	for i := range want {
		if !strings.HasSuffix(lines[i], want[i]) {
			t.Errorf("got %s, want %s", lines[i], want[i])
		}
	}
}
