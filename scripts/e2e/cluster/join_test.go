package cluster

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

var long = flag.Bool("long", false, "run the long tests: more changes, more kills, longer partitions")

// shortOrLong returns the second value if the tests run with -long.
func shortOrLong(short, full int) int {
	if *long {
		return full
	}
	return short
}

func TestFiveNodesJoinOneSeedAndServeEveryChange(t *testing.T) {
	// The origin can't be reached, so each change would first wait for the trial of its new destination.
	c := startCluster(t, fiveNodes, "--no-check-files")
	start := time.Now() // the fifth node is up
	c.awaitMembers(5, 5)
	report(t, "five nodes joined by one seed: all are voters and known to each other %v after the fifth was up", time.Since(start).Round(10*time.Millisecond))
	c.nodes[0].createOrganization(t)
	c.awaitEqualCatalogs()
	for _, delay := range []time.Duration{0, 100 * time.Millisecond} {
		c.wan.SetPaths(harness.Path{Delay: delay})
		c.propagate(delay, shortOrLong(5, 200))
	}
	c.awaitEqualCatalogs()
}

// propagate writes to one node after the other and measures how long each change takes to be served
// by every node.
func (c *testCluster) propagate(delay time.Duration, changes int) {
	t := c.t
	t.Helper()
	var all, last []time.Duration // one for each change and node, one for each change
	for i := range changes {
		ctx, cancel := context.WithTimeout(context.Background(), harness.Patience)
		value := fmt.Sprintf("%v-%d", delay, i)
		node := c.nodes[i%len(c.nodes)]
		start := time.Now()
		type arrival struct {
			node string
			took time.Duration
		}
		arrived := make(chan arrival, len(c.nodes))
		for _, m := range c.nodes {
			go func() {
				assert.NoError(t, m.awaitRedirect(ctx, "moving", value))
				arrived <- arrival{m.name, time.Since(start).Round(time.Millisecond)}
			}()
		}
		if _, err := node.write(ctx, "moving", value); err != nil {
			t.Errorf("change %d on %s: %v", i, node.name, err)
			cancel()
		}
		answered := time.Since(start).Round(time.Millisecond)
		slowest := time.Duration(0)
		var each []string
		for range c.nodes {
			a := <-arrived
			each = append(each, fmt.Sprint(a.node, " ", a.took))
			all = append(all, a.took)
			slowest = max(slowest, a.took)
		}
		last = append(last, slowest)
		if slowest > time.Second {
			t.Logf("%s: change %d on %s, acknowledged after %v, served by %v", time.Now().Format("05.000"), i, node.name, answered, each)
		}
		cancel()
		if t.Failed() {
			return
		}
	}
	report(t, "%d changes on all nodes in turn, %v one-way delay between regions: served by one node p50 %v, p99 %v; by all nodes p50 %v, p99 %v, max %v", changes, delay,
		quantile(all, .5), quantile(all, .99), quantile(last, .5), quantile(last, .99), quantile(last, 1))
}

// quantile sorts d and returns a quantile of it.
func quantile(d []time.Duration, q float64) time.Duration {
	slices.Sort(d)
	return d[min(int(q*float64(len(d))), len(d)-1)].Round(time.Millisecond)
}
