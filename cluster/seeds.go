package cluster

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/membership"
)

// seeds returns the addresses at which other members may run: those in --join and the last known
// ones. Host names are resolved here, because one name may stand for all members, including this
// node.
func (c *Cluster) seeds(ctx context.Context) []string {
	var seeds []string
	add := func(s string) {
		if !slices.Contains(seeds, s) {
			seeds = append(seeds, s)
		}
	}

	for _, seed := range c.opts.Join {
		addresses, err := membership.Resolve(ctx, seed)
		if err != nil {
			add(seed) // the attempt to join reports an invalid address
		}
		for _, at := range addresses {
			if !c.isSelf(at) {
				add(at.String())
			}
		}
	}

	for _, p := range c.peers.all() {
		if at, err := netip.ParseAddrPort(cmp.Or(p.Cluster, p.Gossip)); err == nil && !c.isSelf(at) {
			add(at.String())
		}
	}

	if len(seeds) == 0 && !c.Known() {
		for _, m := range c.nearest() { // members that have contacted this node
			add(m.Address.String())
		}
	}
	return seeds
}

// rejoin makes a restarted member rejoin the gossip at the last known addresses. It needs no
// leader.
func (c *Cluster) rejoin(ctx context.Context) error {
	if c.ring.Certificate() == nil || !c.Known() {
		return suture.ErrDoNotRestart // keepJoined joins the gossip once the node is admitted
	}

	var addresses []string
	for _, p := range c.peers.all() {
		if p.Gossip != "" && c.isMember(p.ID) {
			addresses = append(addresses, p.Gossip)
		}
	}

	if len(addresses) > 0 {
		if _, err := c.gossip.Join(ctx, addresses); err != nil && ctx.Err() == nil {
			c.log.Debug("no member responds at its last known address", "err", err)
		}
	}
	return suture.ErrDoNotRestart
}
