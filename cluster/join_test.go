package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// awaitRefusal waits until the cluster refuses a node, and returns the reason.
func awaitRefusal(t *testing.T, opts Options) string {
	t.Helper()
	n, err := tryStart(t, opts)
	if err == nil {
		err = n.Joined(testContext(t))
	}
	var refused *member.Refusal
	if !errors.As(err, &refused) {
		t.Fatalf("the node was not refused: %v", err)
	}
	return refused.Reason
}

func TestJoinRefusalsContainARemedy(t *testing.T) {
	t.Parallel()
	seed := start(t, testOptions(t, "n1"))
	other := start(t, testOptions(t, "m1"))
	tests := map[string]struct {
		change func(*Options)
		want   []string
	}{
		"key of another cluster": {
			func(o *Options) { o.KeyFile = filepath.Join(other.opts.Dir, keyFileName) },
			[]string{"another cluster", "--cluster-key-file"},
		},
		"name in use": {
			func(o *Options) { o.Name = "n1" },
			[]string{`"n1"`, "choose another --name"},
		},
		"no key": {
			func(o *Options) { o.KeyFile = "" },
			[]string{"cluster.key", "any member"},
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			opts := joinOptions(t, seed, "n2", "eu")
			tt.change(&opts)
			reason := awaitRefusal(t, opts)
			for _, want := range tt.want {
				if !strings.Contains(reason, want) {
					t.Errorf("the reason doesn't contain %q: %s", want, reason)
				}
			}
		})
	}

	t.Run("directory with a catalog", func(t *testing.T) {
		other := start(t, testOptions(t, "x"))
		other.stop()
		opts := joinOptions(t, seed, "x", "eu")
		opts.Dir, opts.NodeID = other.opts.Dir, other.opts.NodeID
		for _, gone := range []string{"keys", keyFileName} { // like a directory from before clusters were supported
			require.NoError(t, os.RemoveAll(filepath.Join(opts.Dir, gone)))
		}
		assert.Regexp(t, "a catalog|of a separate cluster", awaitRefusal(t, opts))
	})

	t.Run("member with the key of another cluster", func(t *testing.T) {
		other := start(t, testOptions(t, "y"))
		other.stop()
		opts := other.opts
		opts.KeyFile = filepath.Join(seed.opts.Dir, keyFileName)
		assert.Contains(t, awaitRefusal(t, opts), "this node belongs to cluster")
	})

	t.Run("key without --join", func(t *testing.T) {
		opts := testOptions(t, "z")
		key, err := keys.ReadKey(filepath.Join(seed.opts.Dir, keyFileName))
		require.NoError(t, err)
		require.NoError(t, key.Write(filepath.Join(opts.Dir, keyFileName)))
		assert.Contains(t, awaitRefusal(t, opts), "--join")
	})
}

func TestRemovedNodeCannotReturn(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		leader := awaitLeader(t, nodes)
		followers := others(nodes, leader)
		kept, gone := followers[0], followers[1]
		_, _, err := kept.Remove(testContext(t), gone.opts.Name, false)
		require.NoError(t, err)
		err = awaitFailure(t, gone)
		var refused *member.Refusal
		require.ErrorAs(t, err, &refused, "why the removed node stopped")
		assert.Contains(t, refused.Reason, "a different, empty --data-dir", "why the removed node stopped")

		gone.stop()
		rest := []*node{leader, kept}
		awaitStable(t, rest, 1)
		kept.write("later")

		again := gone.restart(func(o *Options) { o.Join = []string{kept.ClusterAddress()} })
		err = awaitFailure(t, again)
		require.ErrorAs(t, err, &refused, "why the removed node stopped after a restart")
		assert.Contains(t, refused.Reason, "a different, empty --data-dir", "why the removed node stopped after a restart")

		if ids := kept.Removed(); !slices.Equal(ids, []string{gone.ID()}) {
			t.Errorf("removed nodes: %q", ids)
		}
		if again.View().Organization("later") != nil {
			t.Error("the removed node received a change")
		}
		for _, n := range rest {
			for _, m := range n.Roster() {
				if m.ID == gone.opts.NodeID {
					t.Errorf("%s lists the removed node as %s", n.opts.Name, m.State)
				}
			}
		}
		if _, _, err := kept.Remove(testContext(t), "unknown", false); !errors.Is(err, member.ErrUnknownMember) {
			t.Errorf("removing an unknown node: %v", err)
		}
	})
}

// awaitAdmission waits until members have admitted a node, which fails if it was refused.
func awaitAdmission(t *testing.T, n *node) {
	t.Helper()
	select {
	case <-n.admitted:
	case err := <-n.Failed():
		t.Fatalf("%s was refused: %v", n.opts.Name, err)
	case <-time.After(testwait.Timeout):
		t.Fatalf("%s was not admitted", n.opts.Name)
	}
}

func TestStrangerAtASeedKeepsNoMemberOut(t *testing.T) {
	t.Parallel()
	tests := map[string]func(t *testing.T, gone *node, rest []*node) *node{
		"it lost its disk and created a cluster": func(t *testing.T, gone *node, _ []*node) *node {
			opts := withoutData(t, gone)
			opts.KeyFile = ""
			return start(t, opts)
		},
		"it missed a rotation": func(t *testing.T, gone *node, rest []*node) *node {
			require.NoError(t, rest[0].RotateKey(testContext(t), true))
			return gone.restart(func(o *Options) { o.KeyFile = "" })
		},
	}
	for name, stranger := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testwait.Simulate(t, func(t *testing.T) {
				nodes := newReplaceable(t, time.Hour)
				nodes[0].stop()
				at := stranger(t, nodes[0], nodes[1:])
				for _, join := range [][]string{{at.GossipAddress()}, nil} {
					nodes[1].stop()
					nodes[1] = nodes[1].restart(func(o *Options) { o.Join = join })
					awaitAdmission(t, nodes[1])
				}
				nodes[1].write("later")
			})
		})
	}
}

// In a cluster of two, the other node is the only seed.
func TestOnlyVoterContinuesBesideAStranger(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		voter, other := newPair(t)
		other.stop()
		testwait.Until(t, "the other node to be reported as missing", voter.missesMembers)
		assert.ErrorContains(t, voter.RotateKey(testContext(t), false), "would keep the old key: "+other.opts.Name)
		require.NoError(t, voter.RotateKey(testContext(t), true))
		outdated := other.restart(func(o *Options) { o.KeyFile = "" })
		var refused *member.Refusal
		err := awaitFailure(t, outdated)
		require.ErrorAs(t, err, &refused, "why the node that missed the rotation stopped")
		assert.Contains(t, refused.Reason, "copy", "why the node that missed the rotation stopped")

		voter.stop()
		voter = voter.restart(func(o *Options) { o.Join = []string{outdated.GossipAddress()} })
		voter.write("later")
		testwait.For(t, "an answer of the seed", func() error {
			voter.joined.mu.Lock()
			defer voter.joined.mu.Unlock()
			if voter.joined.failed == nil {
				return errors.New("none yet")
			}
			return nil
		})
		select {
		case err := <-voter.Failed():
			t.Errorf("the voter with the current key stopped with: %v", err)
		default:
		}
	})
}

func TestCopyOfARunningNodeIsRefused(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		leader := awaitLeader(t, nodes)
		follower := others(nodes, leader)[0]
		copyOf := func(n *node) Options {
			opts := n.opts
			opts.Dir, opts.GossipListen, opts.ClusterListen = t.TempDir(), loopback.FreeAddress(), loopback.FreeAddress()
			if out, err := exec.Command("cp", "-a", n.opts.Dir+"/.", opts.Dir).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			return opts
		}
		for name, n := range map[string]*node{"a voter": follower, "the leader": leader} {
			copied := start(t, copyOf(n))
			var refused *member.Refusal
			require.ErrorAs(t, awaitFailure(t, copied), &refused, "why the copy of %s stopped", name)
			assert.Contains(t, refused.Reason, n.ClusterAddress(), "why the copy of %s stopped", name)
			assert.Contains(t, refused.Reason, "an empty --data-dir", "why the copy of %s stopped", name)
			copied.stop()
		}
		awaitStable(t, nodes, 3)

		follower.stop()
		moved := start(t, copyOf(follower))
		awaitStable(t, append(others(nodes, follower), moved), 3)
	})
}

func TestNodeThatLeftCanRejoin(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		leaver := awaitLeader(t, nodes)
		_, err := leaver.Leave(testContext(t), false)
		require.NoError(t, err)
		assert.NoDirExists(t, filepath.Join(leaver.opts.Dir, "raft"), "a node that left must delete its raft log")
		assert.Nil(t, leaver.ring.Authority(), "a node that left must delete the authority")

		leaver.stop()
		rest := others(nodes, leaver)
		awaitStable(t, rest, 1)
		rest[0].write("meanwhile")

		n := rest[1].View().NodeByID(leaver.opts.NodeID)
		assert.Equal(t, catalog.NodeLeft, n.State, "state of the node that left")
		assert.False(t, n.Voter, "a node that left must not be a voter")
		assert.NotZero(t, n.Unseated, "catalog version at which the node lost its vote")

		awaitState := func(want member.State) {
			t.Helper()
			testwait.For(t, "state "+string(want), func() error {
				for _, m := range rest[0].Roster() {
					if m.ID == leaver.opts.NodeID && m.State != want {
						return fmt.Errorf("%s is %s, want %s", m.Name, m.State, want)
					}
				}
				return nil
			})
		}
		awaitState(member.StateLeft)
		back := leaver.restart(nil)
		awaitStable(t, append(rest, back), 3)
		// A stopped node stays a member: others wait for its events, and keep those that it must
		// receive.
		back.stop()
		awaitState(member.StateStopped)
	})
}

// newPair returns a cluster of two nodes, of which one is a voter.
func newPair(t *testing.T) (voter, other *node) {
	t.Helper()
	nodes := newCluster(t, "eu", "us")
	awaitStable(t, nodes, 1)
	voter = awaitLeader(t, nodes)
	if voter == nodes[0] {
		return voter, nodes[1]
	}
	return voter, nodes[0]
}

// whenVoterResponds repeats a departure that was refused because the remaining voter was silent. The leader waits
// only three seconds for it, which is too short on a very busy machine. Any other error fails the test.
func whenVoterResponds(t *testing.T, depart func() error) {
	t.Helper()
	testwait.For(t, "a response of the remaining voter", func() error {
		err := depart()
		if err != nil {
			require.ErrorContains(t, err, "could not elect a leader", "only a silent voter may prevent the departure")
		}
		return err
	})
}

// While the other node replaces the voter, there are briefly two voters. The duty that manages
// voters must not remove one of them.
func TestOnlyVoterOfTwoNodesLeaves(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		leaver, other := newPair(t)
		for i := range 100 { // the other node must catch up first
			leaver.write(fmt.Sprintf("acme-%d", i))
		}
		whenVoterResponds(t, func() error {
			_, err := leaver.Leave(testContext(t), false)
			return err
		})
		leaver.stop()
		awaitStable(t, []*node{other}, 1)
		other.write("after")
	})
}

// The node that requests the removal becomes a voter first, which closes its connections.
func TestOnlyVoterOfTwoNodesIsRemoved(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		gone, other := newPair(t)
		whenVoterResponds(t, func() error {
			_, _, err := other.Remove(testContext(t), gone.opts.NodeID, false)
			return err
		})
		gone.stop()
		awaitStable(t, []*node{other}, 1)
		other.write("after")
	})
}

// The first response may be lost because the cluster closes the connections of the node that left.
func TestLeaveCanBeRepeated(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		leaver, other := nodes[0], nodes[1]
		if leaver == awaitLeader(t, nodes) {
			leaver, other = other, leaver
		}
		for range 2 {
			_, err := leaver.Leave(testContext(t), false)
			require.NoError(t, err)
			leaver.dropConnections()
		}
		leaver.stop()
		// A new machine with the same name replaces it in the list.
		next := start(t, joinOptions(t, nodes[2], leaver.opts.Name, "eu"))
		awaitStable(t, []*node{other, nodes[2], next}, 3)
		if list := next.Members(testContext(t)); len(list) != 3 {
			t.Errorf("got %d members, want 3: %+v", len(list), list)
		}
	})
}

// awaitFailure waits until a node fails, and returns the error.
func awaitFailure(t *testing.T, n *node) error {
	t.Helper()
	select {
	case err := <-n.Failed():
		return err
	case <-time.After(testwait.Timeout):
		t.Fatalf("%s did not fail", n.opts.Name)
		return nil
	}
}

func TestWhenStrangersAtTheSeedsStopANode(t *testing.T) {
	t.Parallel()
	key, other, down, busy := rpc.Errorf(rpc.CodeWrongKey, "key"), rpc.Errorf(rpc.CodeOtherCluster, "other"), rpc.ErrUnreachable, rpc.Errorf(rpc.CodeUnavailable, "busy")
	fresh, alone := newIdle(t), newIdle(t, voterNamed("self"))
	member, onlyVoter := newIdle(t, memberNamed("self"), voterNamed("a")), newIdle(t, voterNamed("self"), memberNamed("a"))
	serving := newIdle(t, voterNamed("self"))
	serving.set(t, organization("acme").Ops[0], catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "p", Type: catalog.File}})
	for name, tt := range map[string]struct {
		c              *Cluster
		failed         []error
		alone, refused bool
	}{
		"new node, seeds down":                   {c: fresh, failed: []error{down}},
		"new node, a stranger and a seed down":   {c: fresh, failed: []error{down, other}, refused: true},
		"new node, a stranger and a busy member": {c: fresh, failed: []error{key, busy}},
		"single node without packages":           {c: alone, failed: []error{other}, refused: true},
		"single node with packages":              {c: serving, failed: []error{other}, alone: true},
		"member, all have another key":           {c: member, failed: []error{key, keys.ErrPin}, refused: true},
		"member, another key and a seed down":    {c: member, failed: []error{key, down}},
		"member, another cluster":                {c: member, failed: []error{other}},
		"only voter, all have another key":       {c: onlyVoter, failed: []error{key}},
	} {
		alone, refused := tt.c.decideStrangers(tt.failed)
		assert.Equal(t, tt.alone, alone, "%s: whether the node continues alone", name)
		assert.Equal(t, tt.refused, refused != nil, "%s: whether the node stops; the refusal is %v", name, refused)
	}

	// Only a new, empty cluster suggests a lost disk.
	for c, want := range map[*Cluster]error{alone: errLostDisk, serving: nil, member: nil} {
		c.suspectLostDisk()
		if !errors.Is(c.Ready(), want) {
			t.Errorf("after gossip of another cluster: got %v, want %v", c.Ready(), want)
		}
	}
}

func TestWhereANodeLooksForMembers(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		c := newIdle(t, memberNamed("self"), memberNamed("away"), memberNamed("runs"))
		runs := c.meet(t, membership.Meta{ID: "runs", ClusterPort: 7}).Address().String()
		c.opts.Join = []string{c.GossipAddress(), c.ClusterAddress(), "127.0.0.1:1", runs, "127.0.0.1:1"}
		c.peers.list = []member.Peer{{ID: "away", Gossip: "127.0.0.1:2", Cluster: "127.0.0.1:3"}, {ID: "here", Gossip: c.GossipAddress()}, {ID: "runs", Gossip: runs}}
		if got, want := c.seeds(t.Context()), []string{"127.0.0.1:1", runs, "127.0.0.1:3"}; !slices.Equal(got, want) {
			t.Errorf("the seeds are %q, want %q", got, want)
		}
		if got := fmt.Sprint(c.vacantAddresses(t.Context())); got != "[127.0.0.1:1 127.0.0.1:2]" {
			t.Errorf("an empty node may run at %s", got)
		}
		c.peers.list[2].Cluster = "127.0.0.1:4" // gossip is newer
		for id, want := range map[string]string{"self": c.ClusterAddress(), "runs": "127.0.0.1:7", "away": "127.0.0.1:3", "unknown": ""} {
			got, err := c.resolve(id)
			assert.Equal(t, want, got, "address of node %q", id)
			assert.Equal(t, want == "", err != nil, "whether resolving node %q fails; the error is %v", id, err)
		}
		c.set(t, catalog.Op{Node: listed("away", "away", catalog.NodeLeft)})
		if len(c.vacantAddresses(t.Context())) > 0 {
			t.Error("the node searches although no member is away")
		}
	})
}
