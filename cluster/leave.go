package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// Leave takes this node out of the cluster until it is started again with the same data
// directory. The process must stop afterwards. Without force, it fails while no other node has
// this one's events. lost describes the events that are lost. Errors: a *[member.Refusal],
// [member.ErrNoLeader], ctx's error.
func (c *Cluster) Leave(ctx context.Context, force bool) (lost string, err error) {
	if !c.Known() {
		return "", &member.Refusal{Reason: "this node has not joined a cluster yet, so it can't leave one; stop it instead"}
	}
	if c.Alone() {
		return "", &member.Refusal{Reason: "this is the only node of its cluster, so it can't leave; stop it instead"}
	}

	// Check whether events would be lost. The leader checks too, but it can only guess if it doesn't reach this node, and it
	// skips the check if the node has left already.
	self := c.View().NodeByID(c.opts.NodeID)
	if !force && self != nil && c.opts.WouldLose != nil {
		lost, remedy := c.opts.WouldLose(ctx, self)
		if lost != "" {
			return "", member.LosesEvents{Refusal: &member.Refusal{Reason: losesEvents(lost, remedy)}}
		}
	}

	// Find out whether the leader accepts this node's certificate; see leftUnanswered.
	asking, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	if c.Refresh(asking) == nil {
		c.certAccepted.Store(true)
	}

	c.leaving.Store(true)
	var out departed
	request := departure{Node: c.opts.NodeID, State: catalog.NodeLeft, Keep: !force}
	if err := c.depart(ctx, request, &out); err != nil {
		c.leaving.Store(false)
		if errors.As(err, new(*member.Refusal)) {
			c.certAccepted.Store(false) // the request was refused, so this node certainly hasn't left
		}
		return "", err
	}

	c.log.Info("this node has left the cluster", "lost", out.Lost)
	return out.Lost, c.raft.leave(true)
}

// leftUnanswered reports whether the error of a call to the leader shows that this node has left.
//
// Suppose that B asks to leave. The leader commits that, but the response is lost with the connection. B asks again, and the
// leader refuses its certificate. The leader also refuses expired certificates, so the refusal proves the departure only if B's
// own catalog shows that B has left, or if the leader accepted the certificate earlier.
func (c *Cluster) leftUnanswered(err error) bool {
	return errors.Is(err, rpc.ErrRefused) && (c.certAccepted.Load() || !c.isMember(c.opts.NodeID))
}

// AwaitStaying waits until it is clear that this node stays in the cluster. Call it after the leader has asked
// about the node's events, which the leader does before it takes a node out. It returns when the leader's attempt
// has ended and this node is still a member, or when ctx ends or the node stops. If the node was marked as left
// although [Cluster.Leave] didn't report success, it joins again.
func (c *Cluster) AwaitStaying(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()

	pause := departTimeout + reportTimeout
	for loop.Sleep(ctx, pause) == nil {
		pause = searchEvery

		asking, cancel := context.WithTimeout(ctx, reportTimeout)
		err := c.recheckIfRefused(c.Refresh(asking))
		cancel()

		if !c.isMember(c.opts.NodeID) {
			c.recheckAdmission()
		} else if err == nil {
			return
		}
	}
}

// Remove permanently removes another node, given by name or ID. From then on, all nodes reject
// its certificate. Without force, it fails while no other node has its events. lost describes
// the events that are lost. Errors: [member.ErrUnknownMember], a *[member.Refusal], [member.ErrNoLeader], ctx's error.
func (c *Cluster) Remove(ctx context.Context, node string, force bool) (gone *catalog.Node, lost string, err error) {
	n := c.findNode(node)
	switch {
	case n == nil:
		return nil, "", fmt.Errorf("%w: %q", member.ErrUnknownMember, node)
	case n.ID == c.opts.NodeID:
		return nil, "", &member.Refusal{Reason: "a node can't remove itself; run `tallygate leave` on it, or `tallygate remove` on another node"}
	case n.State == catalog.NodeRemoved:
		return n, "", nil
	}

	var out departed
	request := departure{Node: n.ID, State: catalog.NodeRemoved, Keep: !force}
	if err := c.depart(ctx, request, &out); err != nil {
		return nil, "", err
	}

	removed := *n
	removed.State = catalog.NodeRemoved
	return &removed, out.Lost, nil
}

// findNode returns a node by its name or ID. If no member has the name, it returns the last node that had the name, even if that
// node was removed. That way, repeating a removal never removes an earlier node of the same name.
func (c *Cluster) findNode(node string) *catalog.Node {
	view := c.View()
	n := cmp.Or(view.NodeByName(node), view.NodeByID(node))
	if n != nil {
		return n
	}

	var found *catalog.Node
	for n := range view.Nodes() {
		if n.Name == node && (found == nil || n.Version > found.Version) {
			found = n
		}
	}
	return found
}

// depart asks the leader, which may be this node, to take a node out of the cluster.
func (c *Cluster) depart(ctx context.Context, d departure, out *departed) error {
	return c.callLeader(ctx, pathDepart, d, out, func() (err error) {
		*out, err = c.removeNode(ctx, d)
		return err
	})
}
