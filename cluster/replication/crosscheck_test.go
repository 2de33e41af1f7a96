package replication

import (
	"bytes"
	"fmt"
	"log"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/membership/simnet"
)

// Runs the same load through memberlist, with the same latency and loss, and through the
// simulation that TestFanOut uses.
func TestSimulatedGossipAgreesWithMemberlist(t *testing.T) {
	sizes := []int{10, 50}
	if testing.Short() {
		sizes = sizes[:1]
	}
	for _, size := range sizes {
		for _, loss := range []float64{0.01, 0.1} {
			model := simulate(t, size, loss, load{"", 500, 1, 8})
			real := runMemberlist(t, size, loss, 500, 8)
			t.Logf("%d nodes, %.0f%% packet loss: model p50 %v p99 %v, %.0f bytes per node and message; memberlist p50 %v p99 %v, %.0f bytes",
				size, 100*loss, model.p50, model.p99, model.node, real.p50, real.p99, real.node)
			for name, figure := range map[string]struct{ model, real float64 }{
				"p50":            {model.p50.Seconds(), real.p50.Seconds()},
				"p99":            {model.p99.Seconds(), real.p99.Seconds()},
				"bytes per node": {model.node, real.node},
			} {
				assert.LessOrEqual(t, figure.model, 2*figure.real, "%d nodes, loss %v, %s: the model's figure must be at most twice memberlist's", size, loss, name)
				assert.LessOrEqual(t, figure.real, 2*figure.model, "%d nodes, loss %v, %s: memberlist's figure must be at most twice the model's", size, loss, name)
			}
		}
	}
}

// relay is a memberlist delegate that forwards each message once.
type relay struct {
	n        int
	queue    memberlist.TransmitLimitedQueue
	received func(n int, message []byte)
	mu       sync.Mutex
	known    map[string]bool
}

func (r *relay) NodeMeta(int) []byte           { return nil }
func (r *relay) LocalState(bool) []byte        { return nil }
func (r *relay) MergeRemoteState([]byte, bool) {}
func (r *relay) GetBroadcasts(overhead, limit int) [][]byte {
	return r.queue.GetBroadcasts(overhead, limit)
}

func (r *relay) NotifyMsg(b []byte) {
	key := string(b[:8])
	r.mu.Lock()
	known := r.known[key]
	r.known[key] = true
	r.mu.Unlock()
	if known {
		return
	}
	b = bytes.Clone(b)
	r.received(r.n, b)
	r.queue.QueueBroadcast(keyedMessage{key, b})
}

// runMemberlist sends messages through memberlist, 3 s apart, from the first node.
func runMemberlist(t *testing.T, nodes int, loss float64, size, times int) (f figures) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(30 * time.Second) }) // see simnet
		region := make(map[netip.Addr]int)
		network := simnet.New(simnet.Options{Seed: uint64(nodes), Delay: func(from, to netip.Addr) time.Duration {
			if region[from] == region[to] {
				return time.Millisecond
			}
			return 50 * time.Millisecond
		}})
		var mu sync.Mutex
		var took []time.Duration
		var began time.Time
		var lists []*memberlist.Memberlist
		var relays []*relay
		var transports []*simnet.Transport
		for i := range nodes {
			transports = append(transports, network.Transport())
			region[transports[i].Addr().Addr()] = i % 3
		}
		for i := range nodes {
			r := &relay{n: i, known: make(map[string]bool)}
			r.queue = memberlist.TransmitLimitedQueue{NumNodes: func() int { return nodes }, RetransmitMult: gossipMult}
			r.received = func(n int, _ []byte) {
				mu.Lock()
				defer mu.Unlock()
				if n >= 5 { // only nonvoters, as in the simulation
					took = append(took, time.Since(began))
				}
			}
			c := memberlist.DefaultLANConfig()
			c.Name, c.Transport, c.Delegate = nodeID(i), transports[i], r
			c.BindPort, c.AdvertisePort = simnet.Port, simnet.Port
			c.GossipInterval, c.GossipNodes, c.RetransmitMult = gossipInterval, gossipNodes, gossipMult
			c.UDPBufferSize, c.PushPullInterval = packetLimit, 0
			c.EnableCompression = false
			c.SecretKey = bytes.Repeat([]byte{7}, 32)
			c.Logger = log.New(bytes.NewBuffer(nil), "", 0)
			m, err := memberlist.Create(c)
			require.NoError(t, err)
			defer func() { _ = m.Shutdown() }()
			if i > 0 {
				_, err := m.Join([]string{transports[0].Addr().String()})
				require.NoError(t, err)
			}
			lists, relays = append(lists, m), append(relays, r)
		}
		for {
			time.Sleep(time.Minute)
			// Without push/pull, a node that missed an announcement learns of it only by joining
			// again.
			i := slices.IndexFunc(lists, func(m *memberlist.Memberlist) bool { return m.NumMembers() != nodes })
			if i < 0 {
				break
			}
			_, err := lists[i].Join([]string{transports[(i+1)%nodes].Addr().String()})
			require.NoError(t, err)
		}
		network.SetLoss(loss)
		sent := func() (all float64) {
			for _, tr := range transports {
				s := tr.Stats()
				all += float64(s.PacketBytesSent) + ipOverhead*float64(s.PacketsSent)
			}
			return all
		}
		// Subtract the traffic that memberlist causes without messages.
		idle := sent()
		time.Sleep(24 * time.Second)
		idle = sent() - idle
		before := sent()
		for i := range times {
			time.Sleep(time.Duration(37*i%100) * time.Millisecond)
			mu.Lock()
			began = time.Now()
			mu.Unlock()
			relays[0].NotifyMsg(append(fmt.Appendf(nil, "%08d", i), make([]byte, size-8)...))
			time.Sleep(3 * time.Second)
		}
		f.node = (sent() - before - idle) / float64(nodes) / float64(times)
		mu.Lock()
		defer mu.Unlock()
		slices.Sort(took)
		if len(took) < (nodes-5)*times*95/100 {
			t.Errorf("%d deliveries of %d", len(took), (nodes-5)*times)
			return
		}
		f.p50, f.p99 = took[len(took)/2], took[len(took)*99/100]
	})
	return f
}
