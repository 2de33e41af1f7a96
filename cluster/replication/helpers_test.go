package replication

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const testCluster = "0198f2a4-0000-7000-8000-000000000001"

// keyOf returns a node's key, which is the same in every test.
func keyOf(node string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(node))
	return ed25519.NewKeyFromSeed(seed[:])
}

func signer(node string) func([]byte) []byte {
	key := keyOf(node)
	return func(message []byte) []byte { return keys.Sign(key, message) }
}

func nodeOp(id string, voter bool) catalog.Op {
	return catalog.Op{Node: &catalog.Node{
		ID: id, Name: id, Region: "eu", State: catalog.NodeMember,
		PublicKey: keyOf(id).Public().(ed25519.PublicKey), Voter: voter,
	}}
}

func organizationOp(n, size int) catalog.Op {
	return catalog.Op{Organization: &catalog.Organization{
		ID: fmt.Sprintf("org-%d", n), Name: fmt.Sprintf("owner-%d", n), Description: strings.Repeat("x", size),
	}}
}

// history contains the commands that raft committed.
type history struct {
	tb      testing.TB
	store   *catalog.Store
	all     []*Delta        // element i has version i+1; not signed
	views   []*catalog.View // element i has version i
	changes [][]catalog.Change
	made    int // number of commands
}

// newHistory returns a history whose first command adds the voters; default: a.
func newHistory(tb testing.TB, voters ...string) *history {
	h := &history{tb: tb, store: catalog.NewStore()}
	h.views = append(h.views, h.store.View())
	if len(voters) == 0 {
		voters = []string{"a"}
	}
	var ops []catalog.Op
	for _, v := range voters {
		ops = append(ops, nodeOp(v, true))
	}
	h.commit(ops...)
	return h
}

// commit applies a command and returns its delta.
func (h *history) commit(ops ...catalog.Op) *Delta {
	h.tb.Helper()
	h.made++
	cmd := &catalog.Command{
		Format: catalog.Format, ID: fmt.Sprintf("command-%d", h.made), Ops: ops,
		Time: time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC), Actor: catalog.Actor{Kind: "local", Operator: true},
	}
	encoded, err := catalog.EncodeCommand(cmd)
	require.NoError(h.tb, err)
	cmd, err = catalog.DecodeCommand(encoded)
	require.NoError(h.tb, err)
	r, changes := h.store.Apply(cmd)
	require.NoError(h.tb, r.Err())
	view := h.store.View()
	c := &Delta{Version: view.Version(), Digest: view.Digest(), Term: 1, Command: encoded}
	h.all = append(h.all, c)
	h.views = append(h.views, view)
	h.changes = append(h.changes, changes)
	return c
}

// add commits n organizations whose descriptions have size bytes.
func (h *history) add(n, size int) *history {
	h.tb.Helper()
	for range n {
		h.commit(organizationOp(h.made, size))
	}
	return h
}

func (h *history) view() *catalog.View { return h.store.View() }

// delta returns the delta of a version, signed by a node.
func (h *history) delta(version uint64, node string) *Delta {
	return h.all[version-1].signed(testCluster, node, 1, signer(node))
}

// mustOpen opens a replica and closes it when the test ends.
func mustOpen(tb testing.TB, opts Options) *Replica {
	tb.Helper()
	opts.ClusterID = testCluster
	r, err := Open(opts)
	require.NoError(tb, err)
	tb.Cleanup(func() {
		assert.NoError(tb, r.Close())
	})
	return r
}

// startServing runs serve until stop is called or the test ends.
func startServing(tb testing.TB, serve func(context.Context) error) (stop func()) {
	tb.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := serve(ctx); !errors.Is(err, context.Canceled) {
			tb.Errorf("Serve returned early: %v", err)
		}
	}()
	var once sync.Once
	stop = func() { once.Do(func() { cancel(); <-done }) }
	tb.Cleanup(stop)
	return stop
}

// fakeGossip records the broadcasts. Tests read them under its lock, because sleeping in a synctest bubble doesn't order
// their reads before the next write.
type fakeGossip struct {
	mu       sync.Mutex
	keyList  []string
	messages [][]byte
}

func (*fakeGossip) MaxBroadcast() int { return 1350 }

func (g *fakeGossip) Broadcast(key string, b []byte) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.keyList = append(g.keyList, key)
	g.messages = append(g.messages, b)
	return nil
}

func (g *fakeGossip) keys() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.keyList)
}

func (g *fakeGossip) sent() [][]byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.messages)
}

func (g *fakeGossip) count() int { return len(g.sent()) }

// fakeFetch is a Fetch made of functions, so that tests can simulate faults.
type fakeFetch struct {
	peers    func() []Peer
	deltas   func(Peer, DeltasRequest) (DeltasAnswer, error)
	snapshot func(Peer) (io.ReadCloser, error)
}

func (f *fakeFetch) Peers() []Peer { return f.peers() }

func (f *fakeFetch) Deltas(_ context.Context, p Peer, req DeltasRequest) (DeltasAnswer, error) {
	if f.deltas == nil {
		return DeltasAnswer{}, errors.New("no deltas")
	}
	return f.deltas(p, req)
}

func (f *fakeFetch) Snapshot(_ context.Context, p Peer) (io.ReadCloser, error) {
	if f.snapshot == nil {
		return nil, errors.New("no snapshot")
	}
	return f.snapshot(p)
}

// fetch returns a Fetch with one peer, a voter at version upTo.
func (h *history) fetch(upTo uint64) *fakeFetch {
	l := NewLog(0, 0)
	for v := uint64(1); v <= upTo; v++ {
		l.add(h.all[v-1])
	}
	server := NewServer(l, func() *catalog.View { return h.views[upTo] })
	return &fakeFetch{
		peers: func() []Peer { return []Peer{{ID: "a", Voter: true, Leader: true}} },
		deltas: func(_ Peer, req DeltasRequest) (DeltasAnswer, error) {
			return server.Deltas(context.Background(), req)
		},
		snapshot: func(Peer) (io.ReadCloser, error) {
			r, w := io.Pipe()
			go func() { _ = w.CloseWithError(server.Snapshot(context.Background(), w)) }()
			return r, nil
		},
	}
}

// value returns the value of a counter.
func value(c prometheus.Counter) float64 {
	var m dto.Metric
	if err := c.Write(&m); err != nil {
		panic(err)
	}
	return m.GetCounter().GetValue()
}

// advance lets virtual time pass, and then waits until all goroutines are idle.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
