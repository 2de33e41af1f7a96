package rpc

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// entries is a raft state machine that records the applied entries.
type entries struct {
	mu  sync.Mutex
	all [][]byte
}

func (e *entries) Apply(l *raft.Log) any {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.all = append(e.all, bytes.Clone(l.Data))
	return nil
}
func (e *entries) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("no snapshots") }
func (e *entries) Restore(io.ReadCloser) error         { return nil }

func (e *entries) len() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.all)
}

func startVoter(t *testing.T, n *node, trans raft.Transport, servers []raft.Server) (*raft.Raft, *entries) {
	t.Helper()
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(n.id)
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = 300*time.Millisecond, 300*time.Millisecond, 200*time.Millisecond
	conf.Logger = hclog.NewNullLogger()
	store, snaps := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	if len(servers) > 0 { // otherwise, another voter adds the node
		require.NoError(t, raft.BootstrapCluster(conf, store, store, snaps, trans, raft.Configuration{Servers: servers}))
	}
	fsm := new(entries)
	r, err := raft.NewRaft(conf, fsm, store, store, snaps, trans)
	require.NoError(t, err)
	t.Cleanup(func() { r.Shutdown().Error() })
	return r, fsm
}

func TestVotersElectALeaderAndReplicate(t *testing.T) {
	c := newCluster(t)
	a, b := c.node(t, "a", true), c.node(t, "b", true)
	// The addresses in the configuration are outdated.
	addresses := map[string]string{"a": a.address, "b": b.address}
	resolve := func(id string) (string, error) { return addresses[id], nil }
	servers := []raft.Server{{ID: "a", Address: "127.0.0.1:1"}, {ID: "b", Address: "127.0.0.1:2"}}
	rafts, fsms := make([]*raft.Raft, 2), make([]*entries, 2)
	for i, n := range []*node{a, b} {
		n.client.resolve = resolve
		trans := NewRaftTransport(n.mux, n.client, n.id, string(servers[i].Address), nil)
		assert.Equal(t, servers[i].Address, trans.LocalAddr(), "LocalAddr")
		rafts[i], fsms[i] = startVoter(t, n, trans, servers)
	}
	// On a busy machine, the leader may lose its lease. Then there is a new election, and entries
	// that were not acknowledged may still be applied.
	write := func() bool {
		for _, r := range rafts {
			if r.State() == raft.Leader && r.Apply([]byte("entry"), time.Second).Error() == nil {
				return true
			}
		}
		return false
	}
	for range 100 {
		testwait.Until(t, "an entry is written", write)
	}
	testwait.Until(t, "both have applied all", func() bool { return fsms[0].len() >= 100 && fsms[1].len() == fsms[0].len() })
	// Nodes reconnect after a connection is lost, no matter which node opened it.
	a.mux.Disconnect("b")
	b.mux.Disconnect("a")
	testwait.Until(t, "another entry is written", write)
	for _, r := range rafts {
		assert.NoError(t, r.Shutdown().Error())
	}
	testwait.Until(t, "closing raft closed its connections", func() bool {
		return a.value(t, "tallygate_rpc_connections", "protocol", keys.ProtocolRaft) == 0 &&
			b.value(t, "tallygate_rpc_connections", "protocol", keys.ProtocolRaft) == 0
	})
}

func TestRaftTransportChecksTheNode(t *testing.T) {
	c := newCluster(t)
	a, b, edge := c.node(t, "a", true), c.node(t, "b", true), c.node(t, "edge", false)
	defer b.mux.raftListener().Close()
	defer edge.mux.raftListener().Close()
	trans := NewRaftTransport(a.mux, a.client, "a", "", nil)
	defer trans.Close()
	if trans.LocalAddr() != "a" {
		t.Errorf("got local address %s", trans.LocalAddr())
	}
	ask := func(id raft.ServerID, at string) error {
		return trans.RequestVote(id, raft.ServerAddress(at), &raft.RequestVoteRequest{}, new(raft.RequestVoteResponse))
	}
	if err := ask("c", b.address); !errors.Is(err, ErrWrongNode) {
		t.Errorf("address of another node: %v", err)
	}
	if err := ask("edge", edge.address); !errors.Is(err, keys.ErrNotVoter) {
		t.Errorf("edge node: %v", err)
	}
	c.remove("b")
	if err := ask("b", b.address); !errors.Is(err, errRemoved) {
		t.Errorf("removed voter: %v", err)
	}
}

// respondToRaft makes a node return the same response to all raft requests.
func respondToRaft(t *testing.T, n *node, answer any) {
	served := NewRaftTransport(n.mux, n.client, n.id, "", nil)
	t.Cleanup(func() { served.Close() })
	go func() {
		for {
			select {
			case rpc := <-served.Consumer():
				rpc.Respond(answer, nil)
			case <-t.Context().Done():
				return
			}
		}
	}()
}

// A certificate isn't sufficient, because a demoted voter may have kept its own.
func TestRaftRequestsOfADemotedVoterAreRefused(t *testing.T) {
	c := newCluster(t)
	a, b := c.node(t, "a", true), c.node(t, "b", true)
	errDemoted := errors.New("node is no longer a voter")
	var demoted atomic.Bool
	b.mux.votes = func(peer keys.NodeIdentity) error {
		if peer.ID == "a" && demoted.Load() {
			return errDemoted
		}
		return nil
	}
	respondToRaft(t, b, &raft.RequestVoteResponse{Granted: true})
	trans := NewRaftTransport(a.mux, a.client, "a", "", nil)
	defer trans.Close()
	ask := func() error {
		return trans.RequestVote("b", raft.ServerAddress(b.address), &raft.RequestVoteRequest{}, new(raft.RequestVoteResponse))
	}
	if err := ask(); err != nil {
		t.Fatalf("request of a voter: %v", err)
	}
	demoted.Store(true)
	b.mux.DisconnectRaft("a")
	for range 5 { // pooled and new connections
		if err := ask(); err == nil {
			t.Fatal("a request of a demoted voter was accepted")
		}
	}
	if n := b.handshakes(t, outcomeRefused); n == 0 {
		t.Error("no connection was refused")
	}
	if err := a.client.Call(t.Context(), b.peer(), "/nothing", nil, nil); CodeOf(err) != CodeUnknownPath {
		t.Errorf("another call: %v", err)
	}
}

// entriesOf returns n entries of the given size.
func entriesOf(n, size int) []*raft.Log {
	all := make([]*raft.Log, n)
	for i := range all {
		all[i] = &raft.Log{Index: uint64(i + 1), Term: 1, Data: make([]byte, size)}
	}
	return all
}

func TestLimitBatch(t *testing.T) {
	for name, tc := range map[string]struct{ entries, size, want int }{
		"no entries":               {0, 0, 0},
		"small entries":            {128, 1000, 128},
		"entries above the limit":  {128, maxBatch / 4, 4},
		"entry above the limit":    {3, 2 * maxBatch, 1},
		"one byte above the limit": {2, maxBatch/2 + 1, 1},
		"exactly the limit":        {2, maxBatch / 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			args := &raft.AppendEntriesRequest{Entries: entriesOf(tc.entries, tc.size)}
			if limitBatch(args); len(args.Entries) != tc.want {
				t.Errorf("got %d entries, want %d", len(args.Entries), tc.want)
			}
		})
	}
}

// Without a snapshot, the new voter receives all entries, in several batches.
func TestNewVoterReceivesALogInBatches(t *testing.T) {
	c := newCluster(t)
	a, b := c.node(t, "a", true), c.node(t, "b", true)
	transport := func(n *node) raft.Transport {
		n.client.resolve = func(id string) (string, error) { return map[string]string{"a": a.address, "b": b.address}[id], nil }
		return NewRaftTransport(n.mux, n.client, n.id, n.address, nil)
	}
	leader, written := startVoter(t, a, transport(a), []raft.Server{{ID: "a", Address: raft.ServerAddress(a.address)}})
	const count = 40
	for i := range count {
		entry := bytes.Repeat([]byte{byte(i)}, maxBatch/8)
		testwait.Until(t, "an entry is written", func() bool { return leader.Apply(entry, time.Second).Error() == nil })
	}
	_, copied := startVoter(t, b, transport(b), nil)
	testwait.Until(t, "b is added", func() bool {
		return leader.AddNonvoter("b", raft.ServerAddress(b.address), 0, time.Second).Error() == nil
	})
	testwait.Until(t, "b has all entries", func() bool { return copied.len() == written.len() })
	for i, entry := range copied.all {
		if !bytes.Equal(entry, written.all[i]) {
			t.Errorf("entry %d differs", i)
		}
	}
}

// Sending takes longer than raftTimeout, but always makes progress.
func TestLargeEntryOverASlowLink(t *testing.T) {
	c := newCluster(t)
	a, b := c.node(t, "a", true), c.node(t, "b", true)
	respondToRaft(t, b, &raft.AppendEntriesResponse{Term: 1, Success: true})
	trans := NewRaftTransport(a.mux, a.client, "a", "", nil)
	defer trans.Close()
	address := raft.ServerAddress(slowRelay(t, b, 10))
	args := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1, Entries: entriesOf(1, 3<<20)}
	assert.NoError(t, trans.AppendEntries("b", address, args, new(raft.AppendEntriesResponse)))
}

func TestRaftPrefersTheCurrentAddressOfANode(t *testing.T) {
	s := &raftStream{client: &Client{resolve: func(id string) (string, error) {
		if id == "unknown" {
			return "ignored", errPlain
		}
		return map[string]string{"moved": "new"}[id], nil
	}}}
	for id, want := range map[string]string{"moved": "new", "unknown": "old", "empty": "old"} {
		if got := s.peer(raft.ServerAddress(id + "@old")); got != (Peer{id, want}) {
			t.Errorf("got %+v, want the %s address", got, want)
		}
	}
}
