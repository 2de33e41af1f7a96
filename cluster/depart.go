package cluster

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/cluster/lib/waitlock"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

const pathDepart = "/v1/depart"

// departTimeout limits one attempt of the leader to remove a node.
const departTimeout = 20 * time.Second

// Codes of the leader's refusals of a departure.
const (
	codeUnknown     = "unknown_member"
	codeLosesEvents = "loses_events"
	codeQuorum      = "quorum"
)

// departure is a request to remove a node, or a node's own request to leave.
type departure struct {
	Node  string            `json:"node"` // name or ID
	State catalog.NodeState `json:"state"`
	// Keep makes the leader refuse if events would be lost.
	Keep bool `json:"keep,omitempty"`
}

// departed is the response to a departure.
type departed struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Lost string `json:"lost,omitempty"` // the events that no other node has, if any
}

// departures is the leader's state for taking nodes out of the cluster.
type departures struct {
	// mu is held for a whole departure, even while the leader waits for other nodes. Suppose that B and C hold the only copies of
	// some events, and both ask to leave. If the leader checked C before B had left, each would count on the other's copy.
	mu waitlock.Mutex

	// The departure in progress writes these, and the duty "voters" reads them.
	outgoing  outgoingNode           // must not be made a voter
	onlyVoter atomic.Pointer[string] // ID of the only voter while it is leaving, otherwise nil
}

// outgoingNode is the node that the leader is taking out of the cluster.
type outgoingNode struct {
	mu waitlock.Mutex // guards id; also held while any node is being made a voter
	id string         // empty while no node is being taken out
}

func (o *outgoingNode) set(id string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.id = id
}

func (c *Cluster) handleDeparture(ctx context.Context, d departure) (departed, error) {
	if d.State == catalog.NodeLeft && rpc.PeerFrom(ctx).ID != d.Node {
		return departed{}, rpc.Errorf(rpc.CodeForbidden, "only the node itself can leave; use `tallygate remove` for others")
	}

	// Don't use the request's context. This request may cause the calling node to become a voter, and a promotion closes that
	// node's connections. The node then repeats the request, which waits for this attempt to finish.
	return c.removeNode(c.ctx, d)
}

// removeNode removes a node, on the leader. It is removed from the consensus group first, so that it
// never counts towards a majority after it has gone.
func (c *Cluster) removeNode(ctx context.Context, d departure) (departed, error) {
	group := c.raft.group()
	if group == nil || !c.leads() {
		return departed{}, errNotLeader
	}

	c.departures.mu.Lock()
	defer c.departures.mu.Unlock()
	defer c.departures.onlyVoter.Store(nil)

	n := c.findNode(d.Node)
	if n == nil {
		return departed{}, rpc.Errorf(codeUnknown, "%v: %q", member.ErrUnknownMember, d.Node)
	}
	out := departed{ID: n.ID, Name: n.Name}
	if n.State == d.State {
		return out, nil
	}

	// If a node left with `leave`, its events were checked at that time. A node that was replaced while it was away may still
	// hold events that no other node has read.
	mayHaveEvents := n.State == catalog.NodeMember || c.hasSuccessor(n)
	if c.opts.WouldLose != nil && mayHaveEvents {
		var remedy string
		out.Lost, remedy = c.opts.WouldLose(ctx, n)
		if out.Lost != "" && d.Keep {
			return out, rpc.Errorf(codeLosesEvents, "%s", losesEvents(out.Lost, remedy))
		}
	}

	ctx, cancel := context.WithTimeout(ctx, departTimeout)
	defer cancel()
	c.departures.outgoing.set(n.ID)
	defer c.departures.outgoing.set("")

	if err := c.removeVoter(ctx, group, n); err != nil {
		return out, err
	}
	if d.State == catalog.NodeRemoved {
		c.notifyRemoved(ctx, n.ID)
	}
	if err := c.commitDeparture(ctx, n.ID, d.State); err != nil {
		return out, err
	}

	c.log.Info("node removed from the cluster", "peer", n.ID, "name", n.Name, "state", string(d.State), "lost", out.Lost)
	return out, nil
}

// notifyRemoved makes a running node request its admission again, which is how it learns of its removal. The node can only be
// contacted before the removal is committed. A node that doesn't respond is rejected when it returns.
func (c *Cluster) notifyRemoved(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()

	if err := c.client.Call(ctx, rpc.Peer{ID: id}, pathRecheck, nil, nil); err != nil {
		c.log.Info("cannot notify the removed node", "peer", id, "err", err)
	}
}

// commitDeparture writes a node's new state to the catalog, and that it has no vote.
func (c *Cluster) commitDeparture(ctx context.Context, id string, state catalog.NodeState) error {
	for range admitAttempts {
		current := c.View().NodeByID(id)
		next := *current
		next.Voter, next.State = false, state
		if current.Voter {
			next.Unseated = c.View().Version()
		}

		result, err := c.commit(ctx, c.command(catalog.Op{Node: &next, IfVersion: &current.Version}))
		if err != nil {
			return rpc.Errorf(codeNotLeader, "%v", err)
		}
		if len(result.Errors) == 0 {
			return nil
		}
	}
	return rpc.Errorf(rpc.CodeUnavailable, "the node was changed at the same time; try again")
}

// hasSuccessor reports whether another node took the name of one that has left.
func (c *Cluster) hasSuccessor(n *catalog.Node) bool {
	for other := range c.View().Nodes() {
		if other.Name == n.Name && other.Version > n.Version {
			return true
		}
	}
	return false
}

func losesEvents(lost, remedy string) string {
	return lost + "; " + remedy + ", or use --force to lose them"
}

// removeVoter removes a node from the consensus group, if it belongs to it.
func (c *Cluster) removeVoter(ctx context.Context, group *consensus.Consensus, n *catalog.Node) error {
	member, onlyVoter := false, true
	for _, s := range group.Servers() {
		if s.ID == n.ID {
			member = true
		} else if s.Voter {
			onlyVoter = false
		}
	}
	if !member {
		return nil
	}

	if onlyVoter {
		if err := c.awaitSecondVoter(ctx, group, n); err != nil {
			return err
		}
	}

	var err error
	if n.ID != c.opts.NodeID {
		err = group.RemoveServer(ctx, n.ID)
	} else {
		err = handOverLeadership(ctx, group, n.ID)
	}

	var few *consensus.SilentVotersError
	switch {
	case errors.As(err, &few):
		silent := strings.Join(c.namesOf(few.Silent), " and ")
		return rpc.Errorf(codeQuorum, "without %s, the cluster would have %s and could not elect a leader, because %s doesn't respond; start it again, or remove it first if it is permanently lost",
			n.Name, text.Count(few.Voters, "voter", "voters"), silent)
	case err != nil:
		return rpc.Errorf(codeNotLeader, "%v", err)
	}
	return nil
}

// handOverLeadership makes another voter the leader, so that the new leader can remove this node. The function always returns an
// error, which makes the caller ask the next leader.
func handOverLeadership(ctx context.Context, group *consensus.Consensus, self string) error {
	if err := group.CheckRemoval(ctx, self); err != nil {
		return err
	}

	err := group.TransferLeadership(ctx)
	if err == nil || errors.Is(err, consensus.ErrNotLeader) {
		return errors.New("leadership was transferred")
	}
	return err
}

// awaitSecondVoter is called when the only voter leaves. It waits until there is a second voter that can take over as leader. The
// duty "voters" adds that voter, because it treats the leaving node as ineligible until the departure has ended.
func (c *Cluster) awaitSecondVoter(ctx context.Context, group *consensus.Consensus, leaving *catalog.Node) error {
	c.departures.onlyVoter.Store(&leaving.ID)

	for {
		for _, s := range group.Servers() {
			if s.Voter && s.ID != leaving.ID {
				return nil
			}
		}
		if loop.Sleep(ctx, retryFirst) != nil {
			return rpc.Errorf(rpc.CodeUnavailable, "no other node could replace it as a voter yet; see the log of %s", leaving.Name)
		}
	}
}
