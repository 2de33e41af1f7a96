package replication

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// The simulated gossip, as package membership configures memberlist.
const (
	gossipInterval = 100 * time.Millisecond
	gossipNodes    = 4
	gossipMult     = 4 // each node sends a message this many times ceil(log10(n+1))
	packetLimit    = 1395
	packetOverhead = 29 + 5 + 2 + 2 + 9 // encryption, checksum, compound header, label
	ipOverhead     = 28
	rpcOverhead    = 150 // headers and TLS of a request or a response
	retransmission = 200 * time.Millisecond
	stateSync      = 10 * time.Second // how often each node announces its version to another
)

// simOptions configure a simulation.
type simOptions struct {
	nodes, voters int
	loss          float64 // probability that a packet is lost; RPC retransmits it
	duplicate     float64 // probability that a packet arrives again later
	regions       int     // the latency is 1 ms within a region, and 50 ms between regions
	seed          uint64
	dir           func(node int) string // nil: no disks
	onCommit      func(node int, from, to uint64)
	published     func(*simNode, *catalog.View, []catalog.Change)
}

// simulation is a cluster in virtual time. It has real replicas, and models the gossip with
// memberlist's own queue. Its RPC takes time and counts bytes. commit stands in for raft.
type simulation struct {
	tb      testing.TB
	opts    simOptions
	history *history
	nodes   []*simNode
	leader  *simNode
	done    chan struct{}
	loop    sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	rand    *rand.Rand
	digests [][32]byte // by version
	seen    [][]byte   // the first 1000 gossiped messages
}

type simNode struct {
	sim     *simulation
	n       int
	id      string
	region  int
	voter   bool
	replica *Replica // for the test's goroutine; others use process
	process atomic.Pointer[simProcess]
	queue   memberlist.TransmitLimitedQueue
	peers   []*simNode // nearest first

	sent, gossiped atomic.Int64 // bytes, in total and by gossip
	version        atomic.Uint64
	down           atomic.Bool
	committing     sync.Mutex // guards entries
	entries        []func()   // committed, but not yet applied by this node
	cancel         context.CancelFunc
	running        sync.WaitGroup
}

// simProcess is what a start of a node replaces, while messages to it may be under way.
type simProcess struct {
	replica *Replica
	server  *Server
}

// newSimulation starts the nodes with the current state of the history.
func newSimulation(tb testing.TB, opts simOptions) *simulation {
	w := &simulation{tb: tb, opts: opts, done: make(chan struct{}), rand: rand.New(rand.NewPCG(opts.seed, 1))}
	var ops []catalog.Op
	for i := range opts.nodes {
		ops = append(ops, nodeOp(nodeID(i), i < opts.voters))
	}
	w.history = &history{tb: tb, store: catalog.NewStore()}
	w.history.views = append(w.history.views, w.history.store.View())
	w.history.commit(ops...)
	w.digests = append(w.digests, [32]byte{}, w.history.view().Digest())
	for i := range opts.nodes {
		n := &simNode{sim: w, n: i, id: nodeID(i), voter: i < opts.voters}
		if opts.regions > 0 {
			n.region = i % opts.regions
		}
		n.queue = memberlist.TransmitLimitedQueue{NumNodes: func() int { return opts.nodes }, RetransmitMult: gossipMult}
		w.nodes = append(w.nodes, n)
	}
	for _, n := range w.nodes {
		n.peers = w.nearestPeers(n)
	}
	for _, n := range w.nodes {
		n.down.Store(true) // until it has started
	}
	for _, n := range w.nodes {
		n.start()
	}
	w.lead(0)
	w.loop.Go(w.gossip)
	return w
}

func nodeID(i int) string { return fmt.Sprintf("node-%04d", i) }

// nearestPeers returns some members of the node's region, followed by all voters and some others.
func (w *simulation) nearestPeers(n *simNode) []*simNode {
	w.mu.Lock()
	defer w.mu.Unlock()
	var near, far []*simNode
	for _, i := range w.rand.Perm(len(w.nodes)) {
		switch p := w.nodes[i]; {
		case p == n:
		case p.region == n.region && (len(near) < 16 || p.voter):
			near = append(near, p)
		case p.voter || len(far) < 8:
			far = append(far, p)
		}
	}
	return append(near, far...)
}

// start opens and runs a node.
func (n *simNode) start() {
	w := n.sim
	opts := Options{ClusterID: testCluster, NodeID: n.id, Sign: signer(n.id), Gossip: n, Fetch: n}
	opts.OnCommit = func(v *catalog.View, changes []catalog.Change) {
		if w.opts.published != nil {
			w.opts.published(n, v, changes)
		}
		from := n.version.Swap(v.Version())
		if w.opts.onCommit != nil {
			w.opts.onCommit(n.n, from, v.Version())
		}
	}
	if w.opts.dir != nil {
		opts.Dir = w.opts.dir(n.n)
	}
	var err error
	if n.replica, err = Open(opts); err != nil {
		w.tb.Errorf("open the replica of %s: %v", opts.NodeID, err)
		return
	}
	n.process.Store(&simProcess{n.replica, NewServer(n.replica.Log(), n.replica.View)})
	ctx, cancel := context.WithCancel(context.Background())
	n.cancel = cancel
	if n.voter || n.replica.View().Version() == 0 && w.opts.dir == nil {
		_ = n.replica.Commit(w.history.view(), nil, nil)
	}
	if !n.voter {
		n.replica.Resume()
	}
	n.running.Go(func() { _ = n.replica.Serve(ctx) })
	n.down.Store(false)
}

// stop stops a node. start continues from the files on its disk.
func (n *simNode) stop() {
	n.down.Store(true)
	n.cancel()
	n.running.Wait()
	assert.NoError(n.sim.tb, n.replica.Close())
	n.queue.Reset()
}

// lead makes a voter the leader.
func (w *simulation) lead(i int) {
	if w.leader != nil && w.leader != w.nodes[i] {
		w.leader.replica.Follow()
	}
	w.mu.Lock()
	w.leader = w.nodes[i]
	w.mu.Unlock()
	w.leader.replica.Lead(uint64(len(w.history.all)))
}

// commit stands in for raft. The leader applies the command first, other voters later.
func (w *simulation) commit(ops ...catalog.Op) {
	c := w.history.commit(ops...)
	w.mu.Lock()
	w.digests = append(w.digests, c.Digest)
	w.mu.Unlock()
	view, changes := w.history.views[c.Version], w.history.changes[c.Version-1]
	for _, n := range w.nodes[:w.opts.voters] {
		n.committing.Lock()
		n.entries = append(n.entries, func() {
			_ = n.replica.Commit(view, changes, []*Delta{c}) // the digests show whether the order is right
		})
		n.committing.Unlock()
		commit := func() { // in raft's order, even if several are due at once
			n.committing.Lock()
			defer n.committing.Unlock()
			next := n.entries[0]
			n.entries = n.entries[1:]
			if !n.down.Load() {
				next()
			}
		}
		if n == w.leader {
			commit()
			continue
		}
		time.AfterFunc(w.delay(w.leader, n)+10*time.Millisecond, commit)
	}
}

// close stops all nodes.
func (w *simulation) close() {
	close(w.done)
	w.loop.Wait()
	for _, n := range w.nodes {
		if !n.down.Load() {
			n.stop()
		}
	}
}

func (w *simulation) chance(p float64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return p > 0 && w.rand.Float64() < p
}

func (w *simulation) intn(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rand.IntN(n)
}

func (w *simulation) delay(a, b *simNode) time.Duration {
	if a.region == b.region {
		return time.Millisecond
	}
	return 50 * time.Millisecond
}

// gossip runs the gossip rounds of all nodes, spread over the interval.
func (w *simulation) gossip() {
	const slots = 50
	round := time.NewTicker(gossipInterval / slots)
	defer round.Stop()
	for slot, ticks := 0, 0; ; slot, ticks = (slot+1)%slots, ticks+1 {
		if ticks%(int(stateSync/gossipInterval)*slots) == 0 {
			w.announce()
		}
		select {
		case <-round.C:
		case <-w.done:
			return
		}
		for i := slot; i < len(w.nodes); i += slots {
			if n := w.nodes[i]; !n.down.Load() && n.queue.NumQueued() > 0 {
				n.round()
			}
		}
	}
}

// announce does what memberlist's state sync (push/pull) does: each node sends its version to
// another one.
func (w *simulation) announce() {
	for _, n := range w.nodes {
		to := w.nodes[w.intn(len(w.nodes))]
		if n.down.Load() || to.down.Load() {
			continue
		}
		view := n.process.Load().replica.View()
		digest := view.Digest()
		to.process.Load().replica.Announce(view.Version(), digest[:8], n.id)
	}
}

// round is a gossip round, as in Memberlist.gossip.
func (n *simNode) round() {
	w := n.sim
	chosen := map[*simNode]bool{n: true}
	for range min(gossipNodes, len(w.nodes)-1) {
		to := n
		for chosen[to] {
			to = w.nodes[w.intn(len(w.nodes))]
		}
		chosen[to] = true
		messages := n.queue.GetBroadcasts(2+1, packetLimit-packetOverhead)
		if len(messages) == 0 {
			return
		}
		size := packetOverhead + ipOverhead
		for _, m := range messages {
			size += len(m) + 3
		}
		n.sent.Add(int64(size))
		n.gossiped.Add(int64(size))
		if w.chance(w.opts.loss) {
			continue
		}
		arrive := func() {
			for _, m := range messages {
				to.receive(m)
			}
		}
		delay := w.delay(n, to)
		time.AfterFunc(delay, arrive)
		if w.chance(w.opts.duplicate) {
			time.AfterFunc(delay+time.Duration(w.intn(2000))*time.Millisecond, arrive)
		}
	}
}

func (n *simNode) receive(message []byte) {
	if n.down.Load() {
		return
	}
	payload := message[2+int(message[1]):]
	n.process.Load().replica.Receive(payload, "")
}

// Methods of Gossip.

func (n *simNode) MaxBroadcast() int { return packetLimit - packetOverhead - 6 }

type keyedMessage struct {
	key string
	b   []byte
}

func (k keyedMessage) Invalidates(other memberlist.Broadcast) bool { return false }
func (k keyedMessage) Message() []byte                             { return k.b }
func (k keyedMessage) Finished()                                   {}
func (k keyedMessage) Name() string                                { return k.key }

func (n *simNode) Broadcast(key string, b []byte) error {
	m := append([]byte{1, byte(len(key))}, key...)
	n.sim.mu.Lock()
	if len(n.sim.seen) < 1000 {
		n.sim.seen = append(n.sim.seen, b)
	}
	n.sim.mu.Unlock()
	n.queue.QueueBroadcast(keyedMessage{key, append(m, b...)})
	return nil
}

// Methods of Fetch.

func (n *simNode) Peers() []Peer {
	n.sim.mu.Lock()
	leader := n.sim.leader
	n.sim.mu.Unlock()
	var peers []Peer
	for _, p := range n.peers {
		if !p.down.Load() {
			peers = append(peers, Peer{ID: p.id, Voter: p.voter, Leader: p == leader})
		}
	}
	return peers
}

func (w *simulation) node(id string) *simNode {
	for _, n := range w.nodes {
		if n.id == id {
			return n
		}
	}
	return nil
}

// transfer waits as long as sending size bytes takes at 100 Mbit/s, including lost packets.
func (w *simulation) transfer(ctx context.Context, from, to *simNode, size int) error {
	size += rpcOverhead
	from.sent.Add(int64(size))
	took := w.delay(from, to) + time.Duration(size)*time.Second/12_500_000
	for w.chance(w.opts.loss) {
		took += retransmission
	}
	t := time.NewTimer(took)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	if to.down.Load() || from.down.Load() {
		return errors.New("connection reset")
	}
	return nil
}

func (n *simNode) Deltas(ctx context.Context, peer Peer, req DeltasRequest) (DeltasAnswer, error) {
	p := n.sim.node(peer.ID)
	if err := n.sim.transfer(ctx, n, p, 0); err != nil {
		return DeltasAnswer{}, err
	}
	answer, err := p.process.Load().server.Deltas(ctx, req)
	size := 0
	for _, d := range answer.Deltas {
		size += len(d)
	}
	return answer, errors.Join(err, n.sim.transfer(ctx, p, n, size))
}

func (n *simNode) Snapshot(ctx context.Context, voter Peer) (io.ReadCloser, error) {
	p := n.sim.node(voter.ID)
	if err := n.sim.transfer(ctx, n, p, 0); err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if err := p.process.Load().server.Snapshot(ctx, &b); err != nil {
		return nil, err
	}
	return io.NopCloser(&b), n.sim.transfer(ctx, p, n, b.Len())
}

// converged reports whether all nodes have the latest state of the history.
func (w *simulation) converged() bool {
	want := w.history.view()
	for _, n := range w.nodes {
		if v := n.replica.View(); v.Version() != want.Version() || v.Digest() != want.Digest() {
			return false
		}
	}
	return true
}
