package cluster

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
)

// A restore always creates a new cluster. If only one member was lost, the former cluster keeps running
// alongside the new cluster.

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

// OtherCluster returns an error if this node has recently seen another cluster, and the two are probably meant to be one cluster.
func (c *Cluster) OtherCluster(now time.Time) error {
	if !c.otherAtSeed.isRecent(now) && !c.otherGossip.isRecent(now) {
		return nil
	}

	lost := c.lostVoter()
	switch {
	case lost != "":
		return remedy.Add(errors.New("the node was recovered without "+lost+", but a node of another cluster is running, probably "+lost+" with its old data or key"),
			"If "+lost+" runs with its old data, stop it, move its data directory aside, and let it join again with the new cluster key. Repeat here any changes that were made there.")
	case c.otherAtSeed.isRecent(now):
		return errors.New("the node has a cluster of its own, as after a restore, but another cluster runs at an address in its --join")
	case c.Alone() && len(restoredFrom(c.opts.Dir)) > 0:
		return errors.New("the node was restored from a backup, which creates a new cluster, but members of another cluster still contact it")
	}
	return nil
}
