package membership_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/membership/simnet"
)

const kind = 1

// collector counts the broadcasts that a node receives, and relays new ones.
type collector struct {
	mu  sync.Mutex
	got map[string]int
}

func collect(n *node) *collector {
	c := &collector{got: make(map[string]int)}
	n.OnBroadcast(kind, func(msg membership.Message) {
		c.mu.Lock()
		c.got[msg.Key+"="+string(msg.Payload)]++
		first := c.got[msg.Key+"="+string(msg.Payload)] == 1
		c.mu.Unlock()
		if first {
			n.Broadcast(msg.Kind, msg.Key, msg.Payload)
		}
	})
	return c
}

func (c *collector) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.got)
}

func (c *collector) has(text string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.got[text] > 0
}

// memberlist chooses the receivers at random, with a source that a test can't seed. So about one broadcast in 300 misses one of
// 20 nodes, and package replication has to fetch what is missing.
func TestRelayedBroadcastsUsuallyReachAllNodes(t *testing.T) {
	const broadcasts, maxIncomplete = 20, 3

	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{Loss: 0.01, Delay: constantDelay(10 * time.Millisecond), Seed: 3})
		nodes := make([]*node, 20)
		got := make([]*collector, len(nodes))
		for i := range nodes {
			nodes[i] = start(t, fmt.Sprintf("node-%d", i), on(network))
			got[i] = collect(nodes[i])
		}
		joinAll(t, nodes)
		awaitAllKnown(t, 5*time.Second, nodes)
		time.Sleep(10 * time.Second) // memberlist first sends the messages about joining nodes

		missedBy := map[int][]string{} // IDs of nodes, by the broadcast's number
		for number := range broadcasts {
			payload := fmt.Sprintf("%0500d", number) // 500 bytes
			require.NoError(t, nodes[0].Broadcast(kind, "", []byte(payload)))
			time.Sleep(time.Second)

			for i := 1; i < len(nodes); i++ {
				if !got[i].has("=" + payload) {
					missedBy[number] = append(missedBy[number], nodes[i].id)
				}
			}
		}
		assert.LessOrEqual(t, len(missedBy), maxIncomplete, "broadcasts that some nodes lacked after a second: %v", missedBy)
	})
}

func TestBroadcastSizeLimit(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{})
		a, b := start(t, "a", on(network)), start(t, "b", on(network))
		got := collect(b)
		joinAll(t, []*node{a, b})
		largest := bytes.Repeat([]byte{'y'}, a.MaxBroadcast())
		if err := a.Broadcast(kind, "", append(largest, 'y')); !errors.Is(err, membership.ErrTooLarge) {
			t.Errorf("one byte too many: %v", err)
		}
		if err := a.Broadcast(kind, "k", largest); !errors.Is(err, membership.ErrTooLarge) {
			t.Errorf("too large with its key: %v", err)
		}
		if err := a.Broadcast(kind, strings.Repeat("k", 256), nil); !errors.Is(err, membership.ErrTooLarge) {
			t.Errorf("key too long: %v", err)
		}
		if err := a.Broadcast(membership.KindReserved, "", nil); !errors.Is(err, membership.ErrKind) {
			t.Errorf("reserved kind: %v", err)
		}
		require.NoError(t, a.Broadcast(kind, "", largest))
		require.NoError(t, a.Broadcast(kind, "k", largest[1:]))
		testwait.Within(t, 5*time.Second, "both broadcasts", func() bool { return got.count() == 2 })
	})
}

func TestPacketsFitTheInternetsMTU(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{})
		tap := &sizes{Transport: network.Transport()}
		a := start(t, "a", func(o *membership.Options) { o.Transport = tap })
		b := start(t, "b", on(network))
		joinAll(t, []*node{a, b})
		for i := range 200 {
			a.Broadcast(kind, "", bytes.Repeat([]byte{byte(i)}, 1+i*6))
		}
		time.Sleep(20 * time.Second)
		assert.LessOrEqual(t, tap.largest.Load(), int64(1400), "bytes of the largest packet")
		assert.GreaterOrEqual(t, tap.largest.Load(), int64(1300), "bytes of the largest packet")
	})
}

func TestBroadcastReplacesAnOlderOneWithItsKey(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{})
		a, b := start(t, "a", on(network)), start(t, "b", on(network))
		got := collect(b)
		joinAll(t, []*node{a, b})
		time.Sleep(5 * time.Second)
		synctest.Wait() // a round of gossip may be due at this very moment

		for i := range 10 {
			a.Broadcast(kind, "head", fmt.Append(nil, i))
		}
		a.Broadcast(kind+1, "head", []byte("another kind"))
		testwait.Within(t, time.Second, "the latest broadcast", func() bool { return got.has("head=9") })
		if got.count() != 1 {
			t.Errorf("got %v, want only the latest one", got.got)
		}
	})
}

func TestBlockedReceiverDoesNotStopGossip(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{})
		a, b := start(t, "a", on(network)), start(t, "b", on(network))
		stuck := make(chan struct{})
		b.OnBroadcast(kind, func(membership.Message) { <-stuck })
		joinAll(t, []*node{a, b})
		for i := range 10_000 {
			require.NoError(t, a.Broadcast(kind, "", fmt.Append(nil, i)))
		}
		time.Sleep(30 * time.Second)
		if !allKnow([]*node{a, b}) {
			t.Error("a blocked receiver stopped gossip")
		}
		close(stuck)
	})
}

func TestKeyRotationLosesNoBroadcasts(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)})
		nodes := make([]*node, 4)
		got := make([]*collector, len(nodes))
		for i := range nodes {
			nodes[i] = start(t, fmt.Sprintf("node-%d", i), on(network))
			got[i] = collect(nodes[i])
		}
		joinAll(t, nodes)
		awaitAllKnown(t, 2*time.Minute, nodes)

		var sent atomic.Int64
		stop := make(chan struct{})
		var wg sync.WaitGroup
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(5 * time.Millisecond):
					nodes[0].Broadcast(kind, "", fmt.Append(nil, sent.Add(1)))
				}
			}
		})
		allReceived := func() bool {
			want := int(sent.Load())
			for _, c := range got[1:] {
				if c.count() < want {
					return false
				}
			}
			return true
		}
		older, newer := secret(1), secret(9)
		for _, keys := range []key{{older, newer}, {newer, older}, {newer}} {
			for _, n := range nodes { // one by one, so that they have different keys for a while
				require.NoError(t, n.SetKeys(keys.Gossip()))
				before := sent.Load()
				testwait.Until(t, "more broadcasts", func() bool { return sent.Load() > before+20 })
			}
			// Packets with the old key must arrive before the next step removes it.
			before := sent.Load()
			testwait.Until(t, "the broadcasts sent so far", func() bool {
				for _, c := range got[1:] {
					if int64(c.count()) < before {
						return false
					}
				}
				return true
			})
		}
		close(stop)
		wg.Wait()
		testwait.Until(t, "all nodes to receive all broadcasts", allReceived)
		for _, n := range nodes {
			if c := n.log.count("cannot decrypt"); c != 0 {
				t.Errorf("%s could not decrypt %d packets:\n%s", n.id, c, n.log)
			}
		}
		awaitAllKnown(t, 2*time.Minute, nodes)
		if _, err := start(t, "late", on(network)).Join(t.Context(), []string{nodes[0].Address().String()}); err == nil {
			t.Error("joined with the removed key")
		}
		if err := nodes[0].SetKeys([]byte("short"), nil); err == nil {
			t.Error("SetKeys accepted a short key")
		}
	})
}
