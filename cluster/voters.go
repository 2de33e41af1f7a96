package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/consensus/voters"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// clusterAdapter implements [voters.Cluster] on the leader.
type clusterAdapter struct{ c *Cluster }

// Candidates implements [voters.Cluster].
func (a clusterAdapter) Candidates() []voters.Candidate {
	var list []voters.Candidate
	for n := range a.c.View().Nodes() {
		if n.State == catalog.NodeMember {
			list = append(list, a.candidate(n))
		}
	}
	return list
}

// candidate describes a member by its record and its gossip.
func (a clusterAdapter) candidate(n *catalog.Node) voters.Candidate {
	c := a.c
	v := voters.Candidate{
		ID:     n.ID,
		Name:   n.Name,
		Region: n.Region,
		Marked: n.Voter,
		Since:  c.started,
	}

	if m, ok := c.gossip.Member(n.ID); ok {
		v.Alive = m.State == membership.StateAlive || m.State == membership.StateDraining
		v.Since = m.Since
		v.Never = !m.Roles.Has(membership.RoleEligible)
		v.Open = m.Roles.Has(membership.RoleVoter)
		v.Draining = m.State == membership.StateDraining
		written := c.View().Format() // a node that can't read this format must not be a voter
		v.Compatible = m.Formats[0] <= written && written <= m.Formats[1]
		v.Address = withPort(m.Address, m.ClusterPort)
	}

	leaving := c.departures.onlyVoter.Load()
	if leaving != nil && *leaving == n.ID {
		v.Never = true // see awaitSecondVoter
	}

	if n.ID == c.opts.NodeID {
		v.Alive = true
		v.Compatible = true
		v.Open = c.raft.group() != nil
		v.Address = c.address
		v.Since = c.started
	}
	return v
}

// AwaitOthers implements [voters.Cluster].
func (a clusterAdapter) AwaitOthers(ctx context.Context) {
	a.c.await(ctx, func() bool { return len(a.Candidates()) > 1 })
}

// Promote implements [voters.Cluster].
func (a clusterAdapter) Promote(ctx context.Context, id string) error {
	if id == a.c.opts.NodeID {
		return nil
	}
	return a.changeRole(ctx, pathPromote, id, true)
}

// Demote implements [voters.Cluster].
func (a clusterAdapter) Demote(ctx context.Context, id string) error {
	if id == a.c.opts.NodeID {
		return errors.New("the leader can't remove itself from the voters")
	}
	return a.changeRole(ctx, pathDemote, id, false)
}

// changeRole sends two requests: one for the node's certificate request, and one with its new
// certificate.
func (a clusterAdapter) changeRole(ctx context.Context, path, id string, voter bool) error {
	c, peer := a.c, rpc.Peer{ID: id}
	in := voterRequest{CatalogVersion: c.View().Version()}

	var first voterAnswer
	if err := c.client.Call(ctx, peer, path, in, &first); err != nil || len(first.CSR) == 0 {
		return err
	}

	node := c.View().NodeByID(id)
	if node == nil || node.State != catalog.NodeMember {
		return fmt.Errorf("node %s is not a member", id)
	}
	as := *node
	as.Voter = voter
	cert, err := c.certify(&as, first.CSR)
	if err != nil {
		return err
	}

	in.Certificate, in.Authorities = cert, c.ring.Authorities()
	if voter {
		in.Signers = c.sealedAuthorities()
	}
	return c.client.Call(ctx, peer, path, in, nil)
}

// SetVoter implements [voters.Cluster].
func (a clusterAdapter) SetVoter(ctx context.Context, term uint64, id string, voter bool) error {
	view := a.c.View()
	node := view.NodeByID(id)
	if node == nil || voter && node.Voter {
		return nil
	}

	next := *node
	next.Voter = voter
	if !voter { // even if the node wasn't a voter yet, it has a voter's certificate
		next.Unseated = view.Version()
	}

	result, err := a.c.ProposeAs(ctx, term, a.c.command(catalog.Op{Node: &next, IfVersion: &node.Version}))
	if err != nil {
		return err
	}
	return result.Err()
}

// Progress implements [voters.Cluster]. It repeats the promotion if the node no longer has a voter's certificate or keys, for
// example because the cluster key was rotated while the node was catching up.
func (a clusterAdapter) Progress(ctx context.Context, id string) (index, bytes uint64, err error) {
	var out voterAnswer
	err = a.c.client.Call(ctx, rpc.Peer{ID: id}, pathPromote, voterRequest{}, &out)
	if err == nil && len(out.CSR) > 0 {
		err = a.Promote(ctx, id)
	}
	return out.Index, out.Bytes, err
}

// guardedGroup is the group that the manager changes. It checks each new voter again, because a node may leave after the manager
// has planned a step and before the step is taken.
type guardedGroup struct {
	*consensus.Consensus
	c *Cluster
}

// AddVoter refuses a node that has left or is leaving. If such a node became the second of two voters, its departure would cost
// the group its majority permanently. During a rotation, the node first gets the new authority.
func (g guardedGroup) AddVoter(ctx context.Context, id, address string) error {
	if err := g.c.shareRotation(ctx, id); err != nil {
		return fmt.Errorf("send the new certificate authority: %w", err)
	}

	outgoing := &g.c.departures.outgoing
	outgoing.mu.Lock()
	defer outgoing.mu.Unlock()
	if id == outgoing.id || !g.c.isMember(id) {
		return errLeft
	}
	return g.Consensus.AddVoter(ctx, id, address)
}

// newManager returns the manager that chooses the voters.
func (c *Cluster) newManager() (*voters.Manager, error) {
	return voters.NewManager(voters.Options{
		Planner:    voters.Planner{Self: c.opts.NodeID, Grace: c.opts.Grace},
		Cluster:    clusterAdapter{c},
		Group:      func() voters.Group { return guardedGroup{c.raft.group(), c} },
		Logger:     c.opts.Logger,
		Registerer: c.opts.Registerer,
	})
}
