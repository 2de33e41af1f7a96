package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/membership"
)

// newGossip opens the gossip port. It doesn't contact other nodes.
func (c *Cluster) newGossip() (err error) {
	key := c.ring.Key()
	c.gossip, err = membership.New(membership.Options{
		NodeID:         c.opts.NodeID,
		Name:           c.opts.Name,
		Bind:           c.opts.GossipListen,
		Listen:         listenGossip,
		Advertise:      c.host,
		Key:            key,
		ClusterLabel:   key.ClusterID,
		Meta:           c.meta(),
		OnStream:       c.mux.ServeConn,
		OnOtherCluster: c.onOtherCluster,
		OnOtherKey:     func() { c.otherKey.Store(true) },
		Events:         c.onEvent,
		Refuse:         c.checkGossip,
		Head:           c.head,
		OnHead: func(from string, h membership.Head) {
			c.replica.Announce(h.Version, h.Digest[:], from)
		},
		Logger:     c.opts.Logger,
		Registerer: c.opts.Registerer,
	})
	if err != nil {
		return fmt.Errorf("--gossip-listen %s: %w", c.opts.GossipListen, err)
	}

	c.gossip.OnBroadcast(kindCatalog, func(m membership.Message) { c.replica.Receive(m.Payload, "") })
	return nil
}

// errLostDisk is returned by Ready while members of another cluster seem to be looking for this node.
var errLostDisk = errors.New("this node has just created a new cluster, but members of another cluster expect a node at its address. " +
	"If it lost its disk, stop it, and start it with an empty --data-dir, --join and a copy of a member's cluster.key. " +
	"If the new cluster is intended, run `tallygate remove` for the old node on one of those members, and restart this one")

// suspectLostDisk is called when gossip from another cluster arrives. Members keep trying to reach a missing member, so this node
// may have belonged to that cluster and lost its disk. If its own cluster is new and has no packages, the node reports that it
// isn't ready. It keeps running, because anyone can send such a packet.
func (c *Cluster) suspectLostDisk() {
	isNew := c.Alone() && c.View().Count(catalog.KindPackage) == 0
	if !isNew || c.lostVoter() != "" {
		return
	}

	logged := c.lostDisk.Swap(true)
	if !logged {
		c.log.Error("this node may have lost its disk", "err", errLostDisk)
	}
}

// onEvent handles a change of a member's state or metadata.
func (c *Cluster) onEvent(e membership.Event) {
	if !e.Member.Self {
		c.learnLeader(e.Member)
		if e.Member.CatalogVersion > 0 {
			c.replica.Announce(e.Member.CatalogVersion, e.Member.Digest[:], e.Member.ID)
		}
	}

	if e.Kind == membership.EventGone {
		c.client.Forget(e.Member.ID) // otherwise, calls in progress would wait for a timeout
	}
	c.wake()
}

// nearest returns the other running members: those in this node's region first, then by round-trip
// time.
func (c *Cluster) nearest() []membership.Member {
	members := slices.DeleteFunc(c.gossip.Members(), func(m membership.Member) bool { return m.Self || !m.State.Present() })

	far := func(m membership.Member) int {
		switch {
		case m.State == membership.StateSuspect:
			return 2
		case m.Region != c.opts.Region:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(members, func(a, b membership.Member) int {
		return cmp.Or(cmp.Compare(far(a), far(b)), cmp.Compare(a.RTT, b.RTT))
	})
	return members
}

// resolve returns the address of a node's cluster port.
func (c *Cluster) resolve(nodeID string) (string, error) {
	if nodeID == c.opts.NodeID {
		return localAddress(c.listener.Addr()), nil
	}

	if c.gossip != nil {
		if m, ok := c.gossip.Member(nodeID); ok {
			address := withPort(m.Address, m.ClusterPort)
			if address != "" {
				return address, nil
			}
		}
	}

	address := c.peers.get(nodeID).Cluster
	if address == "" {
		return "", fmt.Errorf("the address of node %s is unknown", nodeID)
	}
	return address, nil
}
