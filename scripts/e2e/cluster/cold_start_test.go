package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// startFourNodes starts three voters and a non-voter, each in its own region.
func startFourNodes(t *testing.T) *testCluster {
	t.Helper()
	specs := []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}, {"sa1", "sa"}}
	c := newCluster(t, specs)
	for i, spec := range specs[:3] {
		c.startNode(i, spec)
	}
	c.startNode(3, specs[3], "--voter", "never")
	c.awaitMembers(4, 3)
	c.nodes[0].createOrganization(t)
	c.awaitEqualCatalogs()
	return c
}

// awaitWrites waits until each node accepts a write and all nodes serve it.
func (c *testCluster) awaitWrites(when string) {
	c.t.Helper()
	ctx := context.Background()
	for _, m := range c.running() {
		value := when + "-" + m.name
		harness.WaitFor(c.t, m.name+" to accept a write", func() error {
			_, err := m.write(ctx, "steady", value)
			return err
		})
		for _, other := range c.running() {
			assert.NoError(c.t, other.awaitRedirect(ctx, "steady", value))
		}
	}
}

// After 40 days, all certificates for connections between nodes have expired.
func TestClusterRestartsAfterFortyDays(t *testing.T) {
	harness.Long(t, "starts many nodes")
	c := startFourNodes(t)
	for _, m := range c.nodes {
		m.Stop()
	}
	// The clock of a process can only be changed while it runs. Until then, block all traffic.
	c.wan.SetPaths(harness.Path{Blocked: true})
	for _, m := range c.nodes {
		m.Start()
		m.StepClock(t, 40*24*time.Hour)
	}
	c.wan.SetPaths(harness.Path{})
	start := time.Now()
	c.leader()
	report(t, "4 nodes after 40 days off: leader elected %v after the network was up", time.Since(start).Round(100*time.Millisecond))
	c.awaitMembers(4, 3)
	c.awaitWrites("after-40-days")

	if !*long {
		return
	}
	// One node starts with its clock a year ahead. It can't join, and the others must not be
	// affected.
	skewed := c.nodes[1]
	skewed.Kill()
	c.awaitDead(skewed.name)
	c.wan.SetPaths(harness.Path{Blocked: true})
	skewed.Start()
	skewed.StepClock(t, 365*24*time.Hour)
	harness.WaitFor(t, "the node to replace its expired certificate", func() error {
		if !strings.Contains(skewed.Log(), "expired certificate replaced") {
			return errors.New("not in its log")
		}
		return nil
	})
	c.wan.SetPaths(harness.Path{})
	_, err := c.nodes[0].write(context.Background(), "steady", "without-"+skewed.name)
	assert.NoError(t, err)
	skewed.StepClock(t, 40*24*time.Hour)
	c.awaitMembers(4, 3)
	c.awaitWrites("clock-corrected")
}

func TestClusterRestartsWithNewAddresses(t *testing.T) {
	harness.Long(t, "starts four nodes twice")
	c := startFourNodes(t)
	for _, m := range c.nodes {
		m.Stop()
	}
	var seeds []string
	oldAddress := map[*member]string{}
	for i, m := range c.nodes {
		oldAddress[m] = m.host.Address
		c.wan.Move(m.host, byte(101+i))
		seeds = append(seeds, m.host.Address)
	}
	for _, m := range c.nodes {
		m.ChangeOptions(func(o *harness.NodeOptions) {
			var args []string
			for i := 0; i < len(o.Args); i++ {
				if o.Args[i] == "--join" {
					i++ // skip its value
					continue
				}
				args = append(args, strings.ReplaceAll(o.Args[i], oldAddress[m], m.host.Address))
			}
			o.Args = append(args, "--join", strings.Join(seeds, ","))
		})
	}
	for _, m := range c.nodes {
		m.Start()
	}
	start := time.Now()
	c.leader()
	report(t, "4 nodes at new addresses: leader elected %v after the last one was up", time.Since(start).Round(100*time.Millisecond))
	c.awaitMembers(4, 3)
	c.awaitWrites(fmt.Sprint("at-", seeds[0]))
}
