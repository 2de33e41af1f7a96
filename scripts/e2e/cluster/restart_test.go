package cluster

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestRollingRestartUnderLoad(t *testing.T) {
	harness.Long(t, "starts many nodes")
	c := startCluster(t, fiveNodes)
	c.awaitMembers(5, 5)
	ctx := context.Background()
	c.nodes[0].createOrganization(t)
	_, err := c.nodes[0].write(ctx, "steady", "one")
	require.NoError(t, err)
	for _, m := range c.nodes {
		require.NoError(t, m.awaitRedirect(ctx, "steady", "one"))
	}
	l := startLoad(t, c.nodes, "steady", true)
	start := time.Now()
	for _, m := range c.nodes {
		m.Stop()
		m.Start()
		c.awaitMembers(5, 5)
	}
	_, err = c.nodes[2].write(ctx, "after", "one")
	assert.NoError(t, err)
	l.end(t)
	c.awaitEqualCatalogs()
	report(t, "rolling restart of 5 nodes in %v under load: %d downloads, %d of them retried on another node, 0 failed",
		time.Since(start).Round(100*time.Millisecond), l.served.Load(), l.retried.Load())
	c.awaitEvents(l.served.Load(), "steady")
}

func TestNodeWithoutPeersServesItsStoredCatalog(t *testing.T) {
	c := newCluster(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}})
	c.startNode(0, nodeSpec{"eu1", "eu"})
	replica := c.startNode(1, nodeSpec{"us1", "us"}, "--voter", "never")
	ctx := context.Background()
	c.nodes[0].createOrganization(t)
	_, err := c.nodes[0].write(ctx, "steady", "known")
	require.NoError(t, err)
	require.NoError(t, replica.awaitRedirect(ctx, "steady", "known"))
	replica.Stop()
	c.nodes[0].Kill()
	replica.Start()
	assert.NoError(t, replica.awaitRedirect(ctx, "steady", "known"))
	attempt, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if _, err := replica.write(attempt, "steady", "other"); err == nil {
		t.Error("a write succeeded without a leader")
	}
	assert.NoError(t, replica.awaitRedirect(ctx, "steady", "known"))
}
