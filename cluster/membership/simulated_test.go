package membership_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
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

// untilSuspected is how long one of five nodes can be unreachable before another suspects it. A node probes one peer a second, and
// shuffles its peers after each round. So two probes of the same peer can be seven seconds apart, and the probe takes one more.
const untilSuspected = 10 * time.Second

// simulated runs f in virtual time. It then waits until memberlist's pending probes have timed out,
// because time only passes while the first goroutine of the bubble exists.
func simulated(t *testing.T, f func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(30 * time.Second) })
		f(t)
	})
}

// constantDelay returns a delay that is the same between all nodes.
func constantDelay(d time.Duration) func(_, _ netip.Addr) time.Duration {
	return func(_, _ netip.Addr) time.Duration { return d }
}

func TestNodesThatJoinAtOnceDiscoverEachOther(t *testing.T) {
	for _, c := range []struct {
		size   int
		delay  time.Duration
		loss   float64
		within time.Duration
	}{
		{size: 5, within: 2 * time.Second},
		{size: 5, delay: 50 * time.Millisecond, loss: 0.1, within: 5 * time.Second},
		{size: 50, delay: 5 * time.Millisecond, loss: 0.01, within: 5 * time.Second},
		{size: 100, delay: 50 * time.Millisecond, loss: 0.1, within: 10 * time.Second},
	} {
		t.Run(fmt.Sprintf("%d nodes, %v, loss %v", c.size, c.delay, c.loss), func(t *testing.T) {
			skipIfLarge(t, c.size)
			simulated(t, func(t *testing.T) {
				nodes := newGroup(t, simnet.New(simnet.Options{Loss: c.loss, Delay: constantDelay(c.delay), Seed: 1}), c.size)
				took := awaitAllKnown(t, c.within, nodes)
				t.Logf("all nodes knew each other %v after the last join returned", took)
			})
		})
	}
}

// The nodes needn't all suspect it at the same moment, because a state sync with a peer that hasn't noticed yet clears a suspicion.
// And an observation is a broadcast, which may miss a node.
func TestUnreachableNodeIsSuspectedThenDead(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)})
		nodes := newGroup(t, network, 5)
		awaitAllKnown(t, 5*time.Second, nodes)
		others, gone := nodes[:4], nodes[4]
		gone.Close()

		testwait.Within(t, untilSuspected, "another node to suspect it", func() bool {
			return slices.ContainsFunc(others, func(n *node) bool { return n.sawEvent(membership.EventSuspect, gone.id) })
		})
		took := testwait.Within(t, 10*time.Second, "all others to consider it dead", func() bool {
			return !slices.ContainsFunc(others, func(n *node) bool { return n.states()[gone.id] != membership.StateDead })
		})
		t.Logf("all others considered it dead %v after the first suspicion", took)
		time.Sleep(time.Second) // for the last observations to arrive

		var sawSuspicion, namesObserver []string
		for _, n := range others {
			assert.Contains(t, n.eventsAbout(gone.id), membership.EventGone, "events on %s about the unreachable node", n.id)
			if n.sawEvent(membership.EventSuspect, gone.id) {
				sawSuspicion = append(sawSuspicion, n.id)
			}

			m, _ := n.Member(gone.id)
			assert.NotEqual(t, gone.id, m.SeenBy, "the observer that %s names", n.id)
			if m.SeenBy != "" {
				namesObserver = append(namesObserver, n.id)
			}
		}
		assert.GreaterOrEqual(t, len(sawSuspicion), len(others)-1, "nodes that saw the suspicion: %v", sawSuspicion)
		assert.GreaterOrEqual(t, len(namesObserver), len(others)-1, "nodes that know who marked it as dead: %v", namesObserver)
	})
}

func TestNodesLearnWhoSuspectsAMember(t *testing.T) {
	simulated(t, func(t *testing.T) {
		nodes := newGroup(t, simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)}), 10)
		awaitAllKnown(t, 5*time.Second, nodes)
		others, gone := nodes[:9], nodes[9]
		gone.Close()

		namesAnotherObserver := func(n *node) bool {
			m, _ := n.Member(gone.id)
			return m.State == membership.StateSuspect && !slices.Contains([]string{"", n.id, gone.id}, m.SeenBy)
		}
		testwait.Within(t, time.Minute, "a node to hear of another node's suspicion", func() bool {
			return slices.ContainsFunc(others, namesAnotherObserver)
		})
	})
}

func TestReachableSuspectIsAliveAgain(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)})
		nodes := newGroup(t, network, 5)
		awaitAllKnown(t, 5*time.Second, nodes)
		network.Partition(addrs(nodes[4:]))
		testwait.Within(t, untilSuspected, "node-0 to suspect it", func() bool { return nodes[0].states()["node-4"] == membership.StateSuspect })
		network.Heal()
		awaitAllKnown(t, 10*time.Second, nodes)
		if n := nodes[0]; n.sawEvent(membership.EventGone, "node-4") {
			t.Error("it was considered dead before it recovered")
		}
	})
}

func TestNodeThatLeavesIsNotDead(t *testing.T) {
	simulated(t, func(t *testing.T) {
		nodes := newGroup(t, simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)}), 5)
		awaitAllKnown(t, 5*time.Second, nodes)
		start := time.Now()
		require.NoError(t, nodes[2].Leave(t.Context()))
		t.Logf("leaving took %v", time.Since(start))
		nodes[2].Close()
		took := testwait.Within(t, 2*time.Second, "all others to see it leave", func() bool {
			for _, n := range nodes {
				if n != nodes[2] && n.states()["node-2"] != membership.StateLeft {
					return false
				}
			}
			return true
		})
		t.Logf("all others knew %v later", took)
		if err := nodes[2].Leave(t.Context()); !errors.Is(err, membership.ErrClosed) {
			t.Errorf("second call of Leave: %v", err)
		}
		time.Sleep(time.Minute)
		if s := nodes[0].states()["node-2"]; s != membership.StateLeft {
			t.Errorf("a minute later, its state is %q", s)
		}
	})
}

func TestNodesReconnectAfterAPartition(t *testing.T) {
	for _, c := range []struct {
		size, isolated int
		length         time.Duration
	}{{5, 2, 10 * time.Second}, {5, 2, time.Minute}, {2, 1, 5 * time.Minute}, {5, 1, 15 * time.Minute}, {30, 10, 2 * time.Minute}} {
		t.Run(fmt.Sprintf("%d of %d nodes isolated for %v", c.isolated, c.size, c.length), func(t *testing.T) {
			skipIfLarge(t, c.size)
			simulated(t, func(t *testing.T) {
				network := simnet.New(simnet.Options{Delay: constantDelay(20 * time.Millisecond)})
				nodes := newGroup(t, network, c.size)
				awaitAllKnown(t, 5*time.Second, nodes)
				network.Partition(addrs(nodes[:c.isolated]), addrs(nodes[c.isolated:]))
				time.Sleep(c.length)
				if s := nodes[0].states()[nodes[c.isolated].id]; s.Present() && c.length > 30*time.Second {
					t.Fatalf("the state of an isolated node is %q", s)
				}
				network.Heal()
				limit := 3 * time.Second
				if c.length > 10*time.Minute {
					limit = 7 * time.Second // after 10 minutes, retries are less frequent
				}
				t.Cleanup(func() {
					if t.Failed() {
						for _, n := range nodes {
							t.Logf("%s sees %v", n.id, n.states())
						}
					}
				})
				took := awaitAllKnown(t, limit, nodes)
				t.Logf("all nodes knew each other %v after the partition healed", took)
			})
		})
	}
}

func TestCrashedNodeRejoinsAtANewAddress(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)})
		nodes := newGroup(t, network, 5)
		awaitAllKnown(t, 5*time.Second, nodes)
		old := nodes[3].Address()
		nodes[3].Close()
		nodes[3] = start(t, "node-3", on(network))
		_, err := nodes[3].Join(t.Context(), []string{nodes[0].Address().String()})
		require.NoError(t, err)
		// A node that misses the announcement waits for a state sync with a peer that memberlist picks at random.
		took := testwait.Within(t, time.Minute, "all nodes to know its new address", func() bool {
			for _, n := range nodes {
				if m, _ := n.Member("node-3"); m.State != membership.StateAlive || m.Address == old {
					return false
				}
			}
			return allKnow(nodes)
		})
		t.Logf("all nodes knew its new address after %v", took)
	})
}

func TestNodeThatLeftRejoinsAtANewAddress(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)})
		nodes := newGroup(t, network, 5)
		awaitAllKnown(t, 5*time.Second, nodes)
		require.NoError(t, nodes[3].Leave(t.Context()))
		nodes[3].Close()
		nodes[3] = start(t, "node-3", on(network))
		_, err := nodes[3].Join(t.Context(), []string{nodes[0].Address().String()})
		require.NoError(t, err)
		took := testwait.Within(t, 4*time.Second, "all nodes to know it", func() bool { return allKnow(nodes) })
		t.Logf("all nodes knew it after %v", took)
	})
}

func TestUnreachableSeedIsRetried(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)})
		a := start(t, "a", on(network))
		late := network.Transport()
		network.Partition([]netip.Addr{late.Addr().Addr()})

		n, err := a.Join(t.Context(), []string{late.Addr().String()})
		require.Zero(t, n, "joined nodes")
		require.Error(t, err, "join through an unreachable seed")

		time.Sleep(time.Minute)
		b := start(t, "b", func(o *membership.Options) { o.Transport = late })
		network.Heal()
		// An attempt that has just begun fails after 2 s. The next follows a pause of up to 5 s, in a round up to 1.25 s later.
		took := awaitAllKnown(t, 9*time.Second, []*node{a, b})
		t.Logf("joined after %v", took)
	})
}

func TestSecondNodeWithTheSameNameIsRefused(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)})
		nodes := newGroup(t, network, 3)
		awaitAllKnown(t, 5*time.Second, nodes)
		second := start(t, "other", func(o *membership.Options) { on(network)(o); o.Name = "name-node-1" })
		second.Join(t.Context(), []string{nodes[0].Address().String()})
		time.Sleep(30 * time.Second)
		for _, n := range nodes {
			if m, ok := n.Member("other"); ok {
				t.Errorf("%s accepted it: %+v", n.id, m)
			}
		}
		if n := nodes[0].log.count("with another --name"); n != 1 {
			t.Errorf("logged the remedy %d times, want once:\n%s", n, nodes[0].log)
		}
		// When the first node has left, another one can use its name.
		nodes[1].Leave(t.Context())
		nodes[1].Close()
		second.Join(t.Context(), []string{nodes[0].Address().String()})
		testwait.Within(t, 40*time.Second, "the second node to be accepted", func() bool { return nodes[0].states()["other"] == membership.StateAlive })
	})
}

func TestCopyOfARunningNodeIsRefused(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)})
		nodes := newGroup(t, network, 3)
		awaitAllKnown(t, 5*time.Second, nodes)
		copied := start(t, "node-1", on(network))
		copied.Join(t.Context(), []string{nodes[0].Address().String()})
		for range 10 {
			time.Sleep(30 * time.Second)
			for _, n := range nodes {
				m, _ := n.Member("node-1")
				require.Equal(t, nodes[1].Address(), m.Address, "address of the copied node as seen by %s", n.id)
				require.Equal(t, membership.StateAlive, m.State, "state of the copied node as seen by %s", n.id)
			}
		}
		for _, n := range []*node{nodes[0], copied} {
			c := n.log.count("empty --data-dir")
			assert.GreaterOrEqual(t, c, 1, "times that %s logged the remedy in five minutes:\n%s", n.id, n.log)
			assert.LessOrEqual(t, c, 6, "times that %s logged the remedy in five minutes:\n%s", n.id, n.log)
		}
	})
}

func TestRefuseKeepsANodeOut(t *testing.T) {
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{})
		a := start(t, "a", func(o *membership.Options) {
			on(network)(o)
			o.Refuse = func(m membership.Meta) error {
				if m.ID == "b" {
					return errors.New("node was removed")
				}
				return nil
			}
		})
		b := start(t, "b", on(network))
		b.Join(t.Context(), []string{a.Address().String()})
		time.Sleep(time.Minute)
		if _, ok := a.Member("b"); ok {
			t.Error("a accepted the refused node")
		}

		n := a.log.count("node was removed")
		assert.NotZero(t, n, "times that the reason was logged in a minute:\n%s", a.log)
		assert.LessOrEqual(t, n, 2, "times that the reason was logged in a minute:\n%s", a.log)
	})
}

func TestHeadSpreadsWithoutBroadcasts(t *testing.T) {
	head := membership.Head{Version: 42, Digest: [8]byte{1, 2, 3}}
	simulated(t, func(t *testing.T) {
		network := simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)})
		var changed atomic.Bool
		nodes := []*node{start(t, "node-0", func(o *membership.Options) {
			on(network)(o)
			o.Head = func() membership.Head {
				if changed.Load() {
					return head
				}
				return membership.Head{}
			}
		})}
		for i := range 4 {
			nodes = append(nodes, start(t, fmt.Sprintf("node-%d", i+1), on(network)))
		}
		joinAll(t, nodes)
		awaitAllKnown(t, 5*time.Second, nodes)
		time.Sleep(time.Minute)
		changed.Store(true)
		took := testwait.Within(t, 7*time.Second, "all nodes to receive the new head", func() bool {
			for _, n := range nodes[1:] {
				if m, _ := n.Member("node-0"); m.CatalogVersion != 42 || n.headOf("node-0") != head {
					return false
				}
			}
			return true
		})
		t.Logf("all nodes had the new head after %v", took)
		if nodes[1].sawEvent(membership.EventUpdated, "node-0") {
			t.Error("a new catalog version caused an EventUpdated")
		}

		m, _ := nodes[1].Member("node-0")
		assert.Equal(t, 4*time.Millisecond, m.RTT, "round-trip time")
		assert.False(t, m.LastContact.IsZero(), "the last contact must be recorded")
	})
}

func TestChangedMetadataSpreadsQuickly(t *testing.T) {
	simulated(t, func(t *testing.T) {
		nodes := newGroup(t, simnet.New(simnet.Options{Delay: constantDelay(2 * time.Millisecond)}), 5)
		awaitAllKnown(t, 5*time.Second, nodes)
		for i := range 100 {
			require.NoError(t, nodes[0].SetMeta(func(m *membership.Meta) {
				m.Flags |= membership.FlagDraining
				m.Extra = map[uint16]uint64{7: uint64(i)}
			}))
		}
		took := testwait.Within(t, time.Second, "all nodes to receive the new metadata", func() bool {
			for _, n := range nodes {
				if m, _ := n.Member("node-0"); m.State != membership.StateDraining || m.Extra[7] != 99 {
					return false
				}
			}
			return true
		})
		t.Logf("all nodes had the new metadata after %v", took)

		err := nodes[0].SetMeta(func(m *membership.Meta) { m.Region = string(make([]byte, 600)) })
		m, _ := nodes[0].Member("node-0")
		assert.ErrorIs(t, err, membership.ErrMeta, "SetMeta with too much metadata")
		assert.Equal(t, "north", m.Region, "region after the refused change")
	})
}

func skipIfLarge(t *testing.T, nodes int) {
	if testing.Short() && nodes > 20 {
		t.Skip("runs in make e2e-full: a large cluster")
	}
}

func TestGoneMembersAreListedForADayUnlessForgotten(t *testing.T) {
	simulated(t, func(t *testing.T) {
		nodes := newGroup(t, simnet.New(simnet.Options{}), 3)
		awaitAllKnown(t, 5*time.Second, nodes)
		for _, n := range nodes[1:] {
			nodes[0].Forget(n.id) // has no effect yet
			require.NoError(t, errors.Join(n.Leave(t.Context()), n.Close()))
		}
		time.Sleep(time.Minute)
		nodes[0].Forget("node-1")
		nodes[0].Close() // it would only probe for a day
		time.Sleep(23 * time.Hour)
		assert.Equal(t, map[string]membership.State{"node-0": membership.StateAlive, "node-2": membership.StateLeft}, nodes[0].states(), "members after 23 hours")

		time.Sleep(time.Hour)
		assert.Len(t, nodes[0].Members(), 1, "members after a day")
	})
}
