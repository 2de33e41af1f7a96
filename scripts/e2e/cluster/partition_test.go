package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestIsolatedRegionKeepsServingAndReconnects(t *testing.T) {
	harness.Long(t, "waits for a partition to be detected")
	c := startCluster(t, fiveNodes)
	c.awaitMembers(5, 5)
	ctx := context.Background()
	c.nodes[0].createOrganization(t)
	_, err := c.nodes[0].write(ctx, "steady", "before")
	require.NoError(t, err)
	c.awaitEqualCatalogs()
	for _, m := range c.nodes {
		require.NoError(t, m.awaitRedirect(ctx, "steady", "before"))
	}

	l := startLoad(t, c.nodes, "steady", false)
	const region = "ap"
	isolated := c.nodes[4]
	c.wan.Isolate(region, true)
	start := time.Now()
	// The others accept writes, and the isolated region serves its last catalog.
	changes := 0
	for changes < shortOrLong(20, 600) {
		attempt, cancel := context.WithTimeout(ctx, harness.Patience)
		if _, err := c.nodes[changes%4].write(attempt, fmt.Sprint("new", changes%10), fmt.Sprint("v", changes)); err != nil {
			t.Errorf("write outside of the isolated region: %v", err)
		}
		cancel()
		changes++
		got, err := isolated.location(ctx, "steady")
		require.NoError(t, err, "redirect in the isolated region")
		require.Equal(t, "http://origin.acme.test/before/1", got, "redirect in the isolated region")
	}
	all := c.nodes
	c.nodes = all[:4]
	c.awaitDead(isolated.name)
	c.nodes = all
	got, err := isolated.location(ctx, "new0")
	require.NoError(t, err, "request for a new package in the isolated region")
	assert.Empty(t, got, "the isolated region received a change")

	c.wan.Isolate(region, false)
	healed := time.Now()
	c.awaitEqualCatalogs()
	equal := time.Since(healed)
	c.awaitMembers(5, 5)
	l.end(t)
	report(t, "region isolated for %v under %d downloads and %d changes: 0 failed downloads; equal catalogs %v after reconnecting",
		healed.Sub(start).Round(time.Second), l.served.Load(), changes, equal.Round(10*time.Millisecond))
	c.awaitEvents(l.served.Load(), "steady")
}

// awaitEvents waits until every analytics node has stored exactly one event per download.
func (c *testCluster) awaitEvents(downloads int64, p string) {
	c.t.Helper()
	for _, m := range c.running() {
		harness.WaitFor(c.t, fmt.Sprintf("%d rows on %s", downloads, m.name), func() error {
			rows, err := m.TrySQL(fmt.Sprintf("SELECT count(*) n, count(DISTINCT id) d FROM events WHERE package = '%s' AND user_agent = 'curl/8.5.0'", p))
			if err != nil {
				return err
			}
			n, d := int64(rows[0]["n"].(float64)), int64(rows[0]["d"].(float64))
			require.LessOrEqual(c.t, n, downloads, "stored events on %s must not exceed the downloads", m.name)
			require.Equal(c.t, d, n, "%s must have one row for each event ID", m.name)

			if n != downloads {
				return fmt.Errorf("%d rows", n)
			}
			return nil
		})
	}
}
