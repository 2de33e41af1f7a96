package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus/voters"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// A node that lost its data directory returns under its name with a new identity, so that it never votes
// with an empty log for the voter that it was. It replaces its predecessor, the node that had the name. If
// that returns after all, it hands over its events under another name, and stops.

// codeReplacing is the code of the response to a node that may join when its predecessor has been away
// for long enough.
const codeReplacing = "replacing"

// replacePredecessor runs on the leader. It takes the node whose name a new node has out of the cluster, if
// it is away. The grace period is longer than a restart, so that a second machine with the same name
// doesn't replace a node that is being upgraded.
func (c *Cluster) replacePredecessor(ctx context.Context, in rpc.JoinRequest) error {
	old := c.View().NodeByName(in.Name)
	if old == nil || old.ID == in.NodeID || in.CatalogVersion > 0 || c.View().NodeByID(in.NodeID) != nil || c.responds(ctx, old.ID) {
		return nil
	}
	grace := 2 * cmp.Or(c.opts.Grace, voters.DefaultGrace)
	if away := c.awayFor(old.ID); away < grace {
		return rpc.Errorf(codeReplacing, "the name %q belongs to a node (%s) that was running a moment ago. This node replaces it when it has been away for %v, and keeps trying",
			in.Name, old.ID, grace)
	}
	// Don't use the request's context: the new node repeats its request.
	out, err := c.removeNode(c.ctx, departure{Node: old.ID, State: catalog.NodeLeft})
	if err != nil {
		return rpc.Errorf(codeReplacing, "cannot replace the node (%s) that had the name %q yet: %v", old.ID, in.Name, err)
	}
	c.log.Warn("a new node replaces one that is away. Events that only the old one has are lost, unless it returns with its data directory",
		"name", in.Name, "old", old.ID, "new", in.NodeID, "lost", out.Lost)
	return nil
}

// responds reports whether a node is running, even if gossip hasn't noticed that yet.
func (c *Cluster) responds(ctx context.Context, id string) bool {
	if id == c.opts.NodeID {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	return c.client.Call(ctx, rpc.Peer{ID: id}, pathReport, nil, nil) == nil
}

// awayFor returns how long gossip has considered a node to be away, or zero if it doesn't.
func (c *Cluster) awayFor(id string) time.Duration {
	since := c.started // it was away before
	if m, ok := c.gossip.Member(id); ok {
		if m.State.Present() {
			return 0
		}
		since = m.Since
	}
	return time.Since(since)
}

// replacedName returns the name under which a replaced node hands over its events.
func replacedName(in rpc.JoinRequest) string {
	return in.Name + replacedSuffix(in.NodeID)
}

func replacedSuffix(id string) string { return "-replaced-" + id[max(0, len(id)-6):] }

// decideReplaced decides about a node that returns after another one has taken its name. It returns the
// node's new record if it may hand over its events, or nil if the current one is correct.
func decideReplaced(in rpc.JoinRequest, key ed25519.PublicKey, known, successor *catalog.Node) (*catalog.Node, *rpc.Error) {
	if !in.Unshared && known.State == catalog.NodeLeft || !bytes.Equal(known.PublicKey, key) {
		return nil, rpc.Errorf(rpc.CodeNameTaken, "%s", replacedReason(known, successor))
	}
	node := *known
	node.Name, node.Region, node.State = replacedName(in), in.Region, catalog.NodeMember
	if known.Name == node.Name && known.Region == node.Region && known.State == node.State {
		return nil, nil
	}
	return &node, nil
}

// isReplaced reports whether a node was replaced by the one that has its name.
func isReplaced(in rpc.JoinRequest, known, successor *catalog.Node) bool {
	return known != nil && successor != nil && successor.ID != known.ID &&
		(known.State == catalog.NodeLeft || known.State == catalog.NodeMember && known.Name == replacedName(in))
}

func replacedReason(known, successor *catalog.Node) string {
	return fmt.Sprintf("while this node (%s) was away, another one (%s, region %s) took its name %q. "+
		"To use this machine as an additional node, start it with another --name. To use it instead of that node, stop that one, "+
		"run `tallygate remove %[4]s` on a member, and start this one again. Otherwise, delete its data directory",
		known.ID, successor.ID, successor.Region, successor.Name)
}

// setReplaced makes this node hand over its events under the name that the leader gave it.
func (c *Cluster) setReplaced(answer rpc.JoinAnswer) {
	c.announce(func(m *membership.Meta) {
		m.Name = answer.Name
		m.Roles &^= membership.RoleEligible
	})
	select {
	case c.replacedBy <- &Refusal{answer.Replaced}:
	default: // already known
	}
}

// Replaced returns a channel with the reason why this node must leave the cluster: another one
// took its name while it was away. Until then, other nodes read its events.
func (c *Cluster) Replaced() <-chan error { return c.replacedBy }

// awaitContact explains why an empty node without --join waits. Its key file shows that the cluster exists, so
// it must not create another one. The members look for it; see searchEmpty.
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

// searchEvery is the interval at which nodes look for empty ones.
const searchEvery = 2 * time.Second

// searchEmpty contacts the addresses of members that are away. An empty node without --join may run
// there, which has no other way to find the cluster.
func (c *Cluster) searchEmpty(ctx context.Context) error {
	for c.await(ctx, c.missesMembers) && loop.Sleep(ctx, searchEvery) == nil {
		if !c.Known() || c.leaving.Load() {
			continue
		}
		for _, at := range c.vacant(ctx) {
			if err := c.gossip.Contact(ctx, at); err == nil {
				c.log.Debug("contacted a node at the address of one that is away", "address", at)
			}
		}
	}
	return ctx.Err()
}

// missesMembers reports whether any member doesn't respond.
func (c *Cluster) missesMembers() bool {
	return len(c.unresponsive(func(*catalog.Node) bool { return true })) > 0
}

// vacant returns the addresses at which members that are away may run: their last known ones, and those
// in --join that no running member has.
func (c *Cluster) vacant(ctx context.Context) []netip.AddrPort {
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
		again := taken[at]
		taken[at] = true
		return again || c.isSelf(at)
	})
}
