package cluster

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/membership"
)

// awaitContact reports why a node with an empty data directory and without --join is waiting. Its key file shows that a cluster
// already exists, so the node must not create a new cluster. The members look for such nodes; see searchEmpty.
func (c *Cluster) awaitContact() {
	err := fmt.Errorf("the key file %s belongs to an existing cluster, and this node's data directory is empty. It waits for a member that contacts it: "+
		"set --join to a member to speed this up. If no node has the cluster's data any more, restore a backup, or delete the key file to create a new cluster", c.keyPath())
	if c.otherKey.Load() {
		err = fmt.Errorf("the key file %s is outdated: members of the cluster contact this node, but use another key. "+
			"Replace the file by a copy of the current cluster.key from the data directory of a member, and restart this node", c.keyPath())
	}

	if c.joined.setFailed(err) {
		c.log.Error("waiting for the cluster", "err", err)
	}
}

// searchEvery is the interval at which members look for nodes with an empty data directory.
const searchEvery = 2 * time.Second

// searchEmpty contacts the addresses of members that are away. An empty node without --join may run
// there, which has no other way to find the cluster.
func (c *Cluster) searchEmpty(ctx context.Context) error {
	for c.await(ctx, c.missesMembers) && loop.Sleep(ctx, searchEvery) == nil {
		if !c.Known() || c.leaving.Load() {
			continue
		}
		for _, at := range c.vacantAddresses(ctx) {
			if err := c.gossip.Contact(ctx, at); err == nil {
				c.log.Debug("contacted a node at the address of one that is away", "address", at)
			}
		}
	}
	return ctx.Err()
}

// missesMembers reports whether any member doesn't respond.
func (c *Cluster) missesMembers() bool {
	return len(c.unresponsive(anyNode)) > 0
}

// vacantAddresses returns the addresses at which members that are away may run: their last known ones, and those
// in --join that no running member has.
func (c *Cluster) vacantAddresses(ctx context.Context) []netip.AddrPort {
	if !c.missesMembers() {
		return nil
	}

	var list []netip.AddrPort
	for _, seed := range c.opts.Join {
		addresses, _ := membership.Resolve(ctx, seed) // unknown hosts are skipped
		list = append(list, addresses...)
	}
	for _, p := range c.peers.all() {
		if at, err := netip.ParseAddrPort(p.Gossip); err == nil {
			list = append(list, at)
		}
	}

	taken := make(map[netip.AddrPort]bool)
	for _, m := range c.gossip.Members() {
		if m.State.Present() {
			taken[m.Address] = true
		}
	}
	return slices.DeleteFunc(list, func(at netip.AddrPort) bool {
		skip := taken[at]
		taken[at] = true // drops later duplicates
		return skip || c.isSelf(at)
	})
}
