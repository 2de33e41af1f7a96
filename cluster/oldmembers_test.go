package cluster

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
)

// pretendToRead makes a node announce that it reads formats up to the given one, and waits until CheckMembers would see that.
func (n *node) pretendToRead(format int) {
	n.t.Helper()
	n.announce(func(m *membership.Meta) { m.Formats[1], m.Version = format, "v0.5.0" })
	testwait.Until(n.t, "the announced format", func() bool {
		key := n.ring.Key()
		for _, m := range membership.Peek(testContext(n.t), dial, key, key.ClusterID, []string{n.GossipAddress()}) {
			if m.ID == n.ID() {
				return m.Formats[1] == format
			}
		}
		return false
	})
}

func TestNodeDoesNotStartBesideMembersThatAreTooOld(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		seed := start(t, testOptions(t, "n1"))
		opts := joinOptions(t, seed, "n2", "eu")

		seed.pretendToRead(catalog.OldestFormat)
		require.NoError(t, CheckMembers(testContext(t), opts), "start while a member runs the previous release")

		seed.pretendToRead(catalog.OldestFormat - 1)
		var refusal *member.Refusal
		require.ErrorAs(t, CheckMembers(testContext(t), opts), &refusal, "start while a member runs an older release")
		assert.Contains(t, refusal.Reason, "n1 (v0.5.0). Stop all nodes")

		written, err := os.ReadDir(opts.Dir)
		require.NoError(t, err)
		assert.Empty(t, written, "files in the data directory")
		assert.Len(t, seed.gossip.Members(), 1, "members that the seed knows")

		seed.stop()
		assert.NoError(t, CheckMembers(testContext(t), opts), "after the old member has stopped")
	})
}

func TestOldMemberThatReturnsStopsNoUpgradedNode(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		old := start(t, testOptions(t, "n1"))
		upgraded := joinWithoutVote(t, old, "n2")
		old.pretendToRead(1)
		assert.NoError(t, CheckMembers(testContext(t), joinOptions(t, old, "n3", "eu")), "a new node")

		old.pretendToRead(catalog.Format)
		testwait.Until(t, "the stored format of n1", func() bool { return upgraded.peers.get(old.ID()).Format == catalog.Format })
		upgraded.stop()
		old.pretendToRead(1)
		assert.NoError(t, CheckMembers(testContext(t), upgraded.opts), "restart of a node that has already seen upgraded members")
	})
}

func TestRunningNodeStopsBesideOldMembersOnlyWhileTheCatalogIsOld(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		n := start(t, testOptions(t, "n1"))
		old := joinWithoutVote(t, n, "n2")
		old.pretendToRead(1)
		testwait.Until(t, "n1 to see the old member", func() bool {
			m, _ := n.gossip.Member(old.ID())
			return m.Formats[1] == 1
		})

		n.checkOldMembers(n.View())
		require.Empty(t, n.Failed(), "reasons to stop with a current catalog")

		oldCatalog, _ := catalog.NewStore().View().Preview(catalog.Actor{Kind: "local"}, time.Now(), []catalog.Op{
			{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "c", Authorities: [][]byte{{1}}, Format: 1}},
		})
		n.checkOldMembers(oldCatalog)
		require.Len(t, n.Failed(), 1, "reasons to stop with an old catalog")
		assert.ErrorContains(t, <-n.Failed(), "n2 (v0.5.0)")
	})
}
