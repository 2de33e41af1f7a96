package cluster

import (
	"testing"
	"time"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestNoWriteIsLostWhenTheLeaderIsKilled(t *testing.T) {
	harness.Long(t, "waits for several elections")
	c := startCluster(t, fiveNodes)
	c.awaitMembers(5, 5)
	c.nodes[0].createOrganization(t)
	c.awaitEqualCatalogs()

	h, stop := c.startHistory(8)
	var gaps []time.Duration
	for range shortOrLong(3, 10) {
		leader := c.leader()
		leader.Kill()
		killed := time.Now()
		c.awaitWriteAfter(h, killed)
		gaps = append(gaps, h.timeToNextWrite(killed))
		leader.Start()
		c.awaitMembers(5, 5)
	}
	stop()
	c.awaitEqualCatalogs()

	h.check(t, c.nodes[0].finalValues(t))
	report(t, "leader killed %d times: writes resumed after median %v, worst %v", len(gaps), quantile(gaps, .5), quantile(gaps, 1))
}
