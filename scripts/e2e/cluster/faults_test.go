package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// faults are failures of one of three nodes. Each function returns once the node runs again.
var faults = []struct {
	name string
	do   func(c *testCluster, h *history, r *rand.Rand)
}{
	{"leader paused", func(c *testCluster, h *history, _ *rand.Rand) {
		leader := c.leader()
		leader.Pause()
		stopped := time.Now()
		c.awaitWriteAfter(h, stopped)
		leader.Resume() // it still considers itself the leader for a moment
	}},
	{"raft log of a voter truncated", func(c *testCluster, h *history, r *rand.Rand) {
		damaged := c.randomFollower(r)
		damaged.Kill()
		log := filepath.Join(damaged.Options().Dir, "raft", "state.db")
		truncate(c.t, log, r)
		damaged.Start()
		harness.WaitFor(c.t, "the damaged log to be moved away and replaced", func() error {
			found, err := filepath.Glob(filepath.Join(damaged.Options().Dir, "raft.damaged-*"))
			if err != nil || len(found) == 0 {
				return fmt.Errorf("no raft.damaged-* directory: %w", err)
			}
			_, err = os.Stat(log)
			return err
		})
	}},
	{"catalog copy of a node truncated", func(c *testCluster, h *history, r *rand.Rand) {
		damaged := c.randomFollower(r)
		damaged.Kill()
		files, err := filepath.Glob(filepath.Join(damaged.Options().Dir, "replica", "*"))
		require.NoError(c.t, err)
		require.NotEmpty(c.t, files, "%s has no copy of the catalog", damaged.name)

		for _, path := range files {
			truncate(c.t, path, r)
		}
		damaged.Start()
	}},
	{"leader killed", func(c *testCluster, h *history, _ *rand.Rand) {
		leader := c.leader()
		leader.Kill()
		c.awaitWriteAfter(h, time.Now())
		leader.Start()
	}},
}

// Whatever happens to one of three nodes, each acknowledged write takes effect exactly once, and
// the node recovers on its own.
func TestNoWriteIsLostWhenOneNodeFails(t *testing.T) {
	r := rand.New(rand.NewPCG(randomSeed(t), 0))
	c := startCluster(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}})
	c.awaitMembers(3, 3)
	c.nodes[0].createOrganization(t)
	c.awaitEqualCatalogs()
	h, stop := c.startHistory(4)
	for round := range shortOrLong(1, 4) {
		order := r.Perm(len(faults))
		if round == 0 {
			order = []int{0, 1, 2, 3}[:shortOrLong(2, 4)]
		}
		for _, i := range order {
			start := time.Now()
			faults[i].do(c, h, r)
			c.awaitMembers(3, 3)
			report(t, "%s: recovered after %v", faults[i].name, time.Since(start).Round(100*time.Millisecond))
		}
	}
	stop()
	c.awaitEqualCatalogs()
	h.check(t, c.nodes[0].finalValues(t))
}

// awaitWriteAfter waits for a write that is acknowledged after t.
func (c *testCluster) awaitWriteAfter(h *history, t time.Time) {
	c.t.Helper()
	harness.WaitFor(c.t, "a write to be acknowledged", func() error {
		if h.timeToNextWrite(t) == 0 {
			return errors.New("none yet")
		}
		return nil
	})
}

func (c *testCluster) randomFollower(r *rand.Rand) *member {
	c.t.Helper()
	leader := c.leader()
	for {
		if m := c.nodes[r.IntN(len(c.nodes))]; m != leader {
			return m
		}
	}
}

// truncate removes at least half of a file's content.
func truncate(t *testing.T, path string, r *rand.Rand) {
	t.Helper()
	b, err := os.ReadFile(path)
	if b = bytes.TrimRight(b, "\x00"); err == nil && len(b) > 0 { // raft logs are preallocated
		err = os.Truncate(path, r.Int64N(int64(len(b)/2+1)))
	}
	require.NoError(t, err)
}
