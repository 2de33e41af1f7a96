package cluster

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// A voter that was stopped while it was demoted returns with the certificate of a voter.
func TestVoterCertificateFromBeforeADemotionIsRefused(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		leader := awaitLeader(t, nodes)
		c := leader.Cluster
		var other *catalog.Node
		for n := range c.View().Nodes() {
			if n.ID != leader.opts.NodeID {
				other = n
			}
		}
		old := keys.NodeIdentity{ID: other.ID, Voter: true, AsOf: c.View().Version()}
		if err := c.checkVote(old); err != nil {
			t.Errorf("current voter: %v", err)
		}
		_, term, _ := c.leader.current()
		require.NoError(t, (clusterAdapter{c}).SetVoter(t.Context(), term, other.ID, false))
		demoted := c.View().NodeByID(other.ID)
		if demoted.Unseated < old.AsOf {
			t.Errorf("certificates up to version %d lose their vote, want %d", demoted.Unseated, old.AsOf)
		}
		if !demoted.Voter { // otherwise, it is already a voter again
			if err := c.checkVote(old); !errors.Is(err, errUnseated) {
				t.Errorf("old certificate: %v", err)
			}
		}
		if err := c.checkVote(keys.NodeIdentity{ID: other.ID, Voter: true, AsOf: demoted.Version}); err != nil {
			t.Errorf("new certificate: %v", err)
		}
		awaitStable(t, nodes, 3) // the leader makes it a voter again
	})
}

func TestWatchActsOnTheOwnStateInTheCatalog(t *testing.T) {
	t.Parallel()
	c := newIdle(t, memberNamed("self"))
	w := &watch{c: c}
	w.check()
	if len(c.joinAgain)+len(c.failed) > 0 {
		t.Error("a member joins again, or stops")
	}
	c.set(t, catalog.Op{Node: listed("self", "self", catalog.NodeLeft)})
	w.check()
	assert.Len(t, c.joinAgain, 1, "a replaced node must ask for its admission")
	assert.Empty(t, c.failed, "a replaced node must not stop")

	c.set(t, catalog.Op{Node: listed("self", "self", catalog.NodeRemoved)})
	w.check()
	if len(c.failed) != 1 {
		t.Error("a removed node doesn't stop")
	}
}
