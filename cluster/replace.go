package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus/voters"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// A node that lost its data directory returns under its old name but with a new identity, so that it can never cast its former
// vote with an empty log. It replaces its predecessor, the node that had the name. If the predecessor returns after all, it hands
// over its events under another name, and stops.

// codeReplacing is the code of the response to a node that may join when its predecessor has been away
// for long enough.
const codeReplacing = "replacing"

// replacePredecessor runs on the leader. If a new node uses the name of a member that is away, it takes that
// member out of the cluster. The grace period is longer than a restart, so that a second machine with the same
// name doesn't replace a node that is being upgraded.
func (c *Cluster) replacePredecessor(ctx context.Context, in rpc.JoinRequest) error {
	old := c.View().NodeByName(in.Name)
	if old == nil || old.ID == in.NodeID {
		return nil
	}
	isNew := in.CatalogVersion == 0 && c.View().NodeByID(in.NodeID) == nil
	if !isNew || c.responds(ctx, old.ID) {
		return nil
	}

	grace := 2 * cmp.Or(c.opts.Grace, voters.DefaultGrace)
	if c.awayFor(old.ID) < grace {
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
	since := c.started // if gossip doesn't know the node, it has been away since this node started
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

// decideReplaced decides whether to admit a node that returns after another node has taken its name. If the node may join to hand
// over its events, the result is its updated record, or nil if the stored record needs no change.
func decideReplaced(in rpc.JoinRequest, key ed25519.PublicKey, known, successor *catalog.Node) (*catalog.Node, *rpc.Error) {
	nothingToHandOver := !in.Unshared && known.State == catalog.NodeLeft
	if nothingToHandOver || !bytes.Equal(known.PublicKey, key) {
		return nil, rpc.Errorf(rpc.CodeNameTaken, "%s", replacedReason(known, successor))
	}

	node := *known
	node.Name, node.Region, node.State = replacedName(in), in.Region, catalog.NodeMember
	if sameListing(known, &node) {
		return nil, nil
	}
	return &node, nil
}

// isReplaced reports whether a node was replaced by the one that has its name.
//
// Suppose that B is away, and an empty node takes its name: B's record is marked as left. B returns with events, and is a member
// again under its replacedName until it has handed them over. In both states, it counts as replaced.
func isReplaced(in rpc.JoinRequest, known, successor *catalog.Node) bool {
	if known == nil || successor == nil || successor.ID == known.ID {
		return false
	}

	handsOver := known.State == catalog.NodeMember && known.Name == replacedName(in)
	return known.State == catalog.NodeLeft || handsOver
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
	case c.replacedBy <- &member.Refusal{Reason: answer.Replaced}:
	default: // already known
	}
}

// Replaced returns a channel with the reason why this node must leave the cluster: another node took its name while it was away.
// Until this node has left, other nodes read its events.
func (c *Cluster) Replaced() <-chan error { return c.replacedBy }
