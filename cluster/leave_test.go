package cluster

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// Gossip needs seconds to notice a crash. Until then, another voter must not leave: the last one alone
// couldn't elect a leader, not even after the crashed one was removed.
func TestNoVoterLeavesWhileTheOthersHaveNoMajority(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		leader := awaitLeader(t, nodes)
		rest := others(nodes, leader)
		crashed, leaving := rest[0], rest[1]
		require.NoError(t, crashed.mux.Close()) // gossip still responds

		var refused *member.Refusal
		_, err := leaving.Leave(testContext(t), true)
		assert.ErrorAs(t, err, &refused, "leaving while another voter doesn't respond")
		assert.ErrorContains(t, err, crashed.opts.Name+" doesn't respond", "leaving while another voter doesn't respond")

		_, _, err = leader.Remove(testContext(t), leaving.opts.Name, true)
		assert.ErrorAs(t, err, &refused, "removing a voter while another one doesn't respond")
		assert.ErrorContains(t, err, "could not elect a leader", "removing a voter while another one doesn't respond")

		leader.write("during")
		if _, _, err := leader.Remove(testContext(t), crashed.opts.Name, true); err != nil {
			t.Fatalf("the crashed voter can't be removed: %v", err)
		}
		if _, err := leaving.Leave(testContext(t), true); err != nil {
			t.Fatalf("the other one can't leave after that: %v", err)
		}
		leader.write("after")
	})
}

// Of two nodes with each other's last copy of events, only one may leave.
func TestDeparturesAreDecidedOneAtATime(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		var leader *node
		opts := testOptions(t, "n1")
		opts.WouldLose = func(context.Context, *catalog.Node) (lost, remedy string) {
			if leader.departures.mu.TryLock() {
				leader.departures.mu.Unlock()
				t.Error("another departure could be decided at the same time")
			}
			return "some events", "wait"
		}
		leader = start(t, opts)
		other := start(t, joinOptions(t, leader, "n2", "eu"))
		awaitStable(t, []*node{leader, other}, 1)
		_, _, err := leader.Remove(testContext(t), "n2", false)
		assert.ErrorContains(t, err, "some events", "removal without force")

		// A node that the leader has refused to let go is a member like before.
		_, err = other.Leave(testContext(t), false)
		require.ErrorAs(t, err, new(member.LosesEvents), "leaving without force")
		assert.False(t, other.leaving.Load(), "the node must stop leaving after the refusal")
		assert.False(t, other.certAccepted.Load(), "after the refusal, the node must not take a rejected certificate as proof that it has left")

		gone, lost, err := leader.Remove(testContext(t), "n2", true)
		require.NoError(t, err)
		assert.Equal(t, other.ID(), gone.ID, "ID of the removed node")
		assert.Equal(t, catalog.NodeRemoved, gone.State, "state of the removed node")
		assert.Equal(t, "some events", lost, "what the forced removal loses")
		assert.Equal(t, []string{gone.ID}, leader.Removed(), "removed nodes")

		if leader.departures.outgoing.id != "" {
			t.Error("the departure has not ended")
		}
	})
}

// Members refuse the certificate of a node that has left. They also refuse an expired certificate, so a refusal alone
// doesn't prove a departure.
func TestNodeWithAnExpiredCertificateDoesNotBelieveThatItHasLeft(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us", "ap")
		opts := joinOptions(t, nodes[0], "edge", "eu")
		opts.NeverVote = true
		edge := start(t, opts)
		awaitStable(t, append(nodes, edge), 3)
		stopAll(edge, nodes[1], nodes[2])
		expireCertificates(t, nodes[0], fortyDays, edge)
		testwait.Until(t, "the leader to step down", func() bool { return !nodes[0].leads() })
		edge = edge.restart(nil)
		testwait.Until(t, "the node to find a voter", func() bool { return len(edge.leaderCandidates()) > 0 })
		if _, err := edge.Leave(t.Context(), false); err == nil {
			t.Error("the node left a cluster without a leader")
		}
	})
}

func TestNodeJoinsAgainUnlessItIsLeaving(t *testing.T) {
	t.Parallel()
	c := newIdle(t, memberNamed("self"), voterNamed("a"))
	c.leaving.Store(true)
	c.recheckAdmission()
	if len(c.joinAgain) > 0 {
		t.Error("a leaving node asks for its admission")
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := c.Leave(ended, false)
	assert.ErrorContains(t, err, "canceled")
	c.recheckIfRefused(rpc.ErrUnreachable)
	if len(c.joinAgain) > 0 {
		t.Error("an unreachable peer makes the node ask for its admission")
	}
	c.recheckIfRefused(rpc.ErrRefused)
	if len(c.joinAgain) == 0 {
		t.Error("after a failed attempt to leave, a rejected node doesn't ask for its admission")
	}

	c.departures.outgoing.set("a")
	if err := (guardedGroup{c: c}).AddVoter(t.Context(), "a", ""); !errors.Is(err, errLeft) {
		t.Errorf("a vote for a leaving node: %v", err)
	}
}

func TestNameOfSeveralNodesMeansTheLatest(t *testing.T) {
	t.Parallel()
	c := newIdle(t, listed("1", "n", catalog.NodeLeft), listed("3", "n", catalog.NodeLeft), listed("2", "n", catalog.NodeRemoved), listed("0", "n", catalog.NodeLeft))
	assert.Equal(t, "0", c.findNode("n").ID, "node found by name")
	assert.Equal(t, "3", c.findNode("3").ID, "node found by ID")

	// Removing a removed node needs no leader.
	gone, _, err := c.Remove(t.Context(), "2", false)
	require.NoError(t, err, "removing a removed node")
	assert.Equal(t, "2", gone.ID, "ID of the removed node")

	c.set(t, catalog.Op{Node: listed("4", "n", catalog.NodeLeft)})
	c.set(t, catalog.Op{Node: memberNamed("other")})
	last := c.findNode("n")
	assert.Equal(t, "4", last.ID, "node found by name after another one has left")
	assert.False(t, c.hasSuccessor(last), "the latest node of a name must have no successor")
	assert.True(t, c.hasSuccessor(c.findNode("0")), "an earlier node of a name must have a successor")

	if _, _, err := c.Remove(t.Context(), "unknown", false); !errors.Is(err, member.ErrUnknownMember) {
		t.Errorf("removing an unknown node: %v", err)
	}
}
