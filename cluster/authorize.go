package cluster

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

var (
	errRemoved  = errors.New("the node was removed from the cluster")
	errLeft     = errors.New("the node has left the cluster")
	errOtherKey = errors.New("the node's private key has changed")
	errUnseated = errors.New("the node is no longer a voter")
)

// allowed returns an error if a node with a valid certificate must be rejected. A node that is
// not in this catalog yet was admitted a moment ago, because only the leader can have issued
// its certificate.
func (c *Cluster) allowed(peer keys.NodeIdentity) error {
	view := c.View()
	n := view.NodeByID(peer.ID)
	if n == nil {
		return nil
	}

	// The peer may have left and returned while this node was cut off, so that this catalog still lists it as left. It is
	// accepted if its certificate is newer than the catalog, or if the leader has named it as a voter.
	hasLeft := n.State == catalog.NodeLeft && !c.votes(peer.ID) && peer.AsOf <= view.Version()

	switch {
	case n.State == catalog.NodeRemoved:
		return errRemoved
	case hasLeft:
		return errLeft
	case !peer.PublicKey.Equal(ed25519.PublicKey(n.PublicKey)):
		return errOtherKey
	}
	return nil
}

// checkGossip rejects gossip of nodes that are not members in the catalog. Unknown nodes are accepted,
// because they may have been admitted a moment ago.
func (c *Cluster) checkGossip(m membership.Meta) error {
	view := c.replica.View()
	known := view.NodeByID(m.ID)
	if known != nil {
		if known.State == catalog.NodeRemoved {
			return fmt.Errorf("node %s was removed", m.ID)
		}
		return nil
	}

	n := view.NodeByName(m.Name)
	if n != nil && !c.votes(m.ID) { // if the sender is a voter, this node's catalog is merely outdated
		c.nameTaken.Store(true)
		return fmt.Errorf("node %s has the name %q, which belongs to node %s", m.ID, m.Name, n.ID)
	}
	return nil
}

// votes reports whether a node may belong to the consensus group. If the local catalog predates this node's admission, or doesn't
// list the given node, the voters that the leader named at the admission count too. All voters in an outdated catalog may be gone.
func (c *Cluster) votes(id string) bool {
	view := c.View()
	n := view.NodeByID(id)
	if n != nil && n.Voter {
		return true
	}

	named, version := c.joined.latest()
	outdated := n == nil || view.Version() < version
	return outdated && slices.Contains(named, id)
}

// checkVote rejects raft connections from a former voter that was off when it lost its vote, and so still holds
// a voter's certificate. A certificate issued after that loss is accepted: this node's catalog may be outdated,
// and the current voters must be able to reach it.
func (c *Cluster) checkVote(peer keys.NodeIdentity) error {
	n := c.View().NodeByID(peer.ID)
	lostVote := n != nil && !n.Voter && n.Unseated > 0
	if lostVote && peer.AsOf <= n.Unseated {
		return errUnseated
	}
	return nil
}

// fromVoter rejects requests of nodes that are not voters.
func (c *Cluster) fromVoter(ctx context.Context) error {
	peer := rpc.PeerFrom(ctx)
	if !peer.Voter || !c.votes(peer.ID) {
		return rpc.Errorf(rpc.CodeForbidden, "node %s is not a voter", peer.ID)
	}
	return nil
}

// ServerTLS returns the configuration for a listener that only accepts members.
func (c *Cluster) ServerTLS() *tls.Config {
	return c.ring.ServerTLS(keys.TLSOptions{Allowed: c.allowed})
}

// ClientTLS returns the configuration for connections to a node's listener that uses [Cluster.ServerTLS].
func (c *Cluster) ClientTLS(node string) *tls.Config {
	return c.ring.ClientTLS(node, keys.TLSOptions{Allowed: c.allowed})
}
