package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/consensus/voters"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

func TestFutureVoterRenewsItsCertificateAsAVoter(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us")
		awaitStable(t, nodes, 1)
		leader, future := nodes[0], nodes[1]
		testwait.For(t, "a voter's certificate", func() error { // the leader soon removes a member that it doesn't need
			if err := errors.Join(leader.raft.group().AddNonvoter(testContext(t), future.opts.NodeID, future.address), future.renew(testContext(t))); err != nil {
				return err
			}
			if !future.ring.Identity().Voter {
				return errors.New("it got a replica's certificate")
			}
			return nil
		})
	})
}

func TestPromotionIsRepeatedForANodeWithoutAVotersCertificate(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		leader := awaitLeader(t, nodes)
		other := nodes[(slices.Index(nodes, leader)+1)%3]
		csr, err := other.ring.CSR()
		require.NoError(t, err)
		replica := *leader.View().NodeByID(other.opts.NodeID)
		replica.Voter = false
		cert, err := leader.certify(&replica, csr)
		require.NoError(t, err)
		require.NoError(t, other.ring.SetCertificate(cert))

		testwait.For(t, "the node to report progress", func() error {
			index, _, err := clusterAdapter{leader.Cluster}.Progress(testContext(t), other.opts.NodeID)
			if err == nil && index == 0 {
				err = errors.New("it is at index 0")
			}
			return err
		})
		if !other.ring.Identity().Voter {
			t.Error("the node still has a replica's certificate")
		}
	})
}

func TestLateDemotionKeepsTheLogOfAVoter(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		sender, voter := nodes[0], nodes[1]
		late := voterRequest{CatalogVersion: voter.View().NodeByID(voter.opts.NodeID).Version - 1}
		testwait.For(t, "the request to be rejected as outdated", func() error {
			err := sender.client.Call(testContext(t), rpc.Peer{ID: voter.opts.NodeID}, pathDemote, late, nil)
			require.Error(t, err, "an outdated demotion must be rejected")
			require.True(t, consensus.Exists(voter.opts.Dir), "the voter must keep its log")

			if rpc.CodeOf(err) != rpc.CodeUnavailable {
				return err
			}
			return nil
		})
	})
}

// The successor starts raft before the leader has the next key. The leader is gone before the successor
// fetches the authority, and deletes its own copy.
func TestRotationEndsAfterTheOnlyVoterHasLeft(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		first := start(t, testOptions(t, "n1"), "cluster watch")
		second := start(t, joinOptions(t, first, "n2", "eu"), "cluster authorities")
		awaitStable(t, []*node{first, second}, 1)
		begun, err := first.beginRotation(testContext(t), false)
		require.NoError(t, err)
		left := make(chan error, 1)
		go func() {
			_, err := first.Leave(testContext(t), false)
			left <- err
		}()
		testwait.Until(t, "the successor to start raft", func() bool {
			first.watched.notify()
			return second.raft.group() != nil
		})
		first.work.Go(func() { _ = (&watch{c: first.Cluster}).serve(first.ctx) })
		require.NoError(t, <-left)
		first.stop()
		testwait.Until(t, "the end of the rotation", func() bool { return second.View().Cluster().KeyGeneration == begun.Generation })
	})
}

func TestGossipDecidesWhoMayBecomeAVoter(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		c := newIdle(t, voterNamed("self"), memberNamed("away"), memberNamed("draining"), memberNamed("old"), listed("left", "left", catalog.NodeLeft))
		c.meet(t, membership.Meta{ID: "draining", Roles: membership.RoleEligible | membership.RoleVoter, Flags: membership.FlagDraining, Formats: [2]int{1, catalog.Format}, ClusterPort: 1})
		c.meet(t, membership.Meta{ID: "old", Formats: [2]int{1, catalog.Format - 1}, ClusterPort: 2})
		want := []voters.Candidate{
			{ID: "away", Name: "away", Region: "eu"},
			{ID: "draining", Name: "draining", Region: "eu", Address: "127.0.0.1:1", Alive: true, Compatible: true, Draining: true, Open: true},
			{ID: "old", Name: "old", Region: "eu", Address: "127.0.0.1:2", Alive: true, Never: true},
			{ID: "self", Name: "self", Region: "eu", Address: c.address, Alive: true, Compatible: true, Marked: true},
		}
		testwait.For(t, "the candidates", func() error {
			got := clusterAdapter{c}.Candidates()
			for i := range got {
				if got[i].Since.Before(c.started) {
					t.Errorf("%s has its state since before this node's start", got[i].ID)
				}
				got[i].Since = time.Time{}
			}
			if !slices.Equal(got, want) {
				return fmt.Errorf("candidates for voter: got %+v, want %+v", got, want)
			}
			return nil
		})

		c.departures.onlyVoter.Store(new("draining"))
		got := (clusterAdapter{c}).Candidates()
		assert.True(t, got[1].Never, "the leaving voter must be excluded from voting: %+v", got[1])
		assert.False(t, got[3].Never, "the remaining node must be allowed to vote: %+v", got[3])
	})
}
