package cluster

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// A restore always creates a new cluster. If only one member was lost, the former cluster continues beside it.

const (
	otherClusterEvery = 15 * time.Second
	sightingLasts     = time.Minute
)

// sighting is when something was last seen. It is safe for concurrent use.
type sighting struct{ at atomic.Pointer[time.Time] }

func (s *sighting) note() { s.at.Store(new(time.Now())) }

func (s *sighting) isRecent(now time.Time) bool {
	at := s.at.Load()
	return at != nil && now.Sub(*at) < sightingLasts
}

// watchOtherCluster notes that another cluster runs at the seeds, and looks again for as long as this node is alone.
func (c *Cluster) watchOtherCluster(ctx context.Context) error {
	isStranger := func(seed string) bool { return fromStranger(c.join(ctx, seed)) }

	c.otherAtSeed.note()
	for loop.Sleep(ctx, otherClusterEvery) == nil && c.Alone() {
		if slices.ContainsFunc(c.seeds(ctx), isStranger) {
			c.otherAtSeed.note()
		}
	}
	return ctx.Err()
}

// onOtherCluster is called when gossip of another cluster arrives.
func (c *Cluster) onOtherCluster() {
	c.otherGossip.note()
	c.suspectLostDisk()
}

// OtherCluster returns an error if a cluster runs to which this node probably should belong, or nil.
func (c *Cluster) OtherCluster(now time.Time) error {
	switch {
	case c.otherAtSeed.isRecent(now):
		return errors.New("the node has a cluster of its own, as after a restore, but another cluster runs at an address in its --join")
	case c.otherGossip.isRecent(now) && c.Alone() && len(restoredFrom(c.opts.Dir)) > 0:
		return errors.New("the node was restored from a backup, which creates a new cluster, but members of another cluster still contact it")
	}
	return nil
}
