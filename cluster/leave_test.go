package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// Gossip needs seconds to notice a crash. Until then, another voter must not leave: the last one alone
// couldn't elect a leader, not even after the crashed one was removed.
func TestNoVoterLeavesWhileTheOthersHaveNoMajority(t *testing.T) {
	t.Parallel()
	nodes := threeVoters(t)
	leader := awaitLeader(t, nodes)
	rest := others(nodes, leader)
	crashed, leaving := rest[0], rest[1]
	require.NoError(t, crashed.mux.Close()) // gossip still responds
	var refused *Refusal
	if _, err := leaving.Leave(testContext(t), true); !errors.As(err, &refused) || !strings.Contains(err.Error(), crashed.opts.Name+" doesn't respond") {
		t.Errorf("%s left while %s doesn't respond: %v", leaving.opts.Name, crashed.opts.Name, err)
	}
	if _, _, err := leader.Remove(testContext(t), leaving.opts.Name, true); !errors.As(err, &refused) || !strings.Contains(err.Error(), "could not elect a leader") {
		t.Errorf("%s was removed: %v", leaving.opts.Name, err)
	}
	leader.write("during")
	if _, _, err := leader.Remove(testContext(t), crashed.opts.Name, true); err != nil {
		t.Fatalf("the crashed voter can't be removed: %v", err)
	}
	if _, err := leaving.Leave(testContext(t), true); err != nil {
		t.Fatalf("the other one can't leave after that: %v", err)
	}
	leader.write("after")
}

// Of two nodes with each other's last copy of events, only one may leave.
func TestDeparturesAreDecidedOneAtATime(t *testing.T) {
	t.Parallel()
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
	if _, _, err := leader.Remove(testContext(t), "n2", false); err == nil || !strings.Contains(err.Error(), "some events") {
		t.Errorf("got %v", err)
	}

	// A node that the leader has refused to let go is a member like before.
	if _, err := other.Leave(testContext(t), false); !errors.As(err, new(LosesEvents)) || other.leaving.Load() || other.certAccepted.Load() {
		t.Errorf("got %v, leaving=%t, accepted=%t", err, other.leaving.Load(), other.certAccepted.Load())
	}
	gone, lost, err := leader.Remove(testContext(t), "n2", true)
	require.NoError(t, err)
	if gone.ID != other.ID() || gone.State != catalog.NodeRemoved || lost != "some events" || !slices.Equal(leader.Removed(), []string{gone.ID}) {
		t.Errorf("got %+v, lost %q, and the removed nodes %q", gone, lost, leader.Removed())
	}
	if leader.departures.outgoing.id != "" {
		t.Error("the departure has not ended")
	}
}

// Others refuse the certificate of a node that has left, but also one that has expired.
func TestNodeWithAnExpiredCertificateDoesNotBelieveThatItHasLeft(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, "eu", "us", "ap")
	opts := joinOptions(t, nodes[0], "edge", "eu")
	opts.NeverVote = true
	edge := start(t, opts)
	awaitStable(t, append(nodes, edge), 3)
	stopAll(edge, nodes[1], nodes[2])
	expireCertificates(t, nodes[0], fortyDays, edge)
	testwait.For(t, "the leader to step down", holds(func() bool { return !nodes[0].leads() }))
	edge = edge.restart(nil)
	testwait.For(t, "the node to find a voter", holds(func() bool { return len(edge.leaderCandidates()) > 0 }))
	if _, err := edge.Leave(t.Context(), false); err == nil {
		t.Error("the node left a cluster without a leader")
	}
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
	wantError(t, err, "canceled")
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
	if c.findNode("n").ID != "0" || c.findNode("3").ID != "3" {
		t.Errorf("found %s by name and %s by ID", c.findNode("n").ID, c.findNode("3").ID)
	}
	if gone, _, err := c.Remove(t.Context(), "2", false); err != nil || gone.ID != "2" { // without a leader
		t.Errorf("removing a removed node: %+v, %v", gone, err)
	}
	c.set(t, catalog.Op{Node: listed("4", "n", catalog.NodeLeft)})
	c.set(t, catalog.Op{Node: memberNamed("other")})
	if last := c.findNode("n"); last.ID != "4" || c.hasSuccessor(last) || !c.hasSuccessor(c.findNode("0")) {
		t.Errorf("found %s by name, or the wrong one has a successor", last.ID)
	}
	if _, _, err := c.Remove(t.Context(), "unknown", false); !errors.Is(err, ErrUnknownMember) {
		t.Errorf("removing an unknown node: %v", err)
	}
}
