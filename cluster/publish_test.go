package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/replication"
)

// After the next write, the node serves the group's catalog again, but an operator must still
// check it.
func TestDivergenceIsReportedUntilARestart(t *testing.T) {
	after := func(names ...string) *catalog.View {
		store := catalog.NewStore()
		for _, name := range names {
			result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true},
				catalog.Op{Organization: &catalog.Organization{ID: name, Name: name}}))
			require.NoError(t, result.Err())
		}
		return store.View()
	}
	replica, err := replication.Open(replication.Options{ClusterID: catalog.NewID()})
	require.NoError(t, err)
	c := &Cluster{replica: replica}
	own := &voterState{c: c}
	for _, step := range []struct {
		view     *catalog.View
		ready    error
		diverged bool
	}{
		{view: after("a"), ready: nil, diverged: false},
		{view: after("b"), ready: replication.ErrDiverged, diverged: true},
		{view: after("b", "c"), ready: nil, diverged: true},
	} {
		own.committed(step.view, nil)
		assert.ErrorIs(t, c.Ready(), step.ready, "readiness at version %d", step.view.Version())
		assert.Equal(t, step.diverged, c.diverged.Load(), "whether a divergence is reported at version %d", step.view.Version())
	}
}

// When a voter returns, raft may need 10 s to send it the first entry.
func TestVoterFollowsGossipWithoutRaft(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		leader := awaitLeader(t, nodes)
		voter := others(nodes, leader)[0]
		require.NoError(t, voter.raft.group().Close())
		leader.write("acme")
		testwait.Until(t, "the change to arrive", func() bool { return voter.View().Organization("acme") != nil })
	})
}
