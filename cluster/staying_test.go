package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// The leader commits a departure after the node has stopped waiting for its answer.
func TestNodeThatLeftWithoutKnowingItJoinsAgain(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		leader := start(t, testOptions(t, "n1"))
		opts := joinOptions(t, leader, "n2", "eu")
		other := start(t, opts)
		awaitStable(t, []*node{leader, other}, 1)
		other.leaving.Store(true)
		_, err := leader.removeNode(testContext(t), departure{Node: opts.NodeID, State: catalog.NodeLeft})
		require.NoError(t, err)

		// Clear the flag just before AwaitStaying's first check. Otherwise, the node would rejoin during the pause and hide a fault.
		time.AfterFunc(departTimeout+reportTimeout-time.Millisecond, func() { other.leaving.Store(false) })
		other.AwaitStaying(testContext(t))
		if !leader.isMember(opts.NodeID) {
			t.Error("the node takes events again, although it is not a member, so no other node reads them")
		}
	})
}
