package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/cluster/rpc"
)

const pathDepart = "/v1/depart"

// departTimeout limits one attempt of the leader to remove a node.
const departTimeout = 20 * time.Second

// departure is a request to remove a node, or of a node to leave.
type departure struct {
	Node  string            `json:"node"` // name or ID
	State catalog.NodeState `json:"state"`
	// Keep makes the leader refuse if events would be lost. Older versions don't send it.
	Keep bool `json:"keep,omitempty"`
}

type departed struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Lost string `json:"lost,omitempty"` // the events that no other node has, if any
}

// Leave takes this node out of the cluster until it is started again with the same data
// directory. The process must stop afterwards. Without force, it fails while no other node has
// this one's events. lost describes the events that are lost. Errors: a *[Refusal],
// [ErrNoLeader], ctx's.
func (c *Cluster) Leave(ctx context.Context, force bool) (lost string, err error) {
	if !c.Known() {
		return "", &Refusal{"this node has not joined a cluster yet, so it can't leave one; stop it instead"}
	}
	if c.Alone() {
		return "", &Refusal{"this is the only node of its cluster, so it can't leave; stop it instead"}
	}
	// The leader checks this again, but can only guess if it doesn't reach this node, and doesn't if the node has left already.
	if self := c.View().NodeByID(c.opts.NodeID); !force && self != nil && c.opts.WouldLose != nil {
		if lost, remedy := c.opts.WouldLose(ctx, self); lost != "" {
			return "", LosesEvents{&Refusal{losesEvents(lost, remedy)}}
		}
	}
	var out departed
	// A node that has left is refused, but so is one whose certificate has expired.
	asking, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	if c.Refresh(asking) == nil {
		c.accepted.Store(true)
	}
	c.leaving.Store(true)
	if err := c.depart(ctx, departure{Node: c.opts.NodeID, State: catalog.NodeLeft, Keep: !force}, &out); err != nil {
		c.leaving.Store(false)
		if errors.As(err, new(*Refusal)) {
			c.accepted.Store(false) // it certainly hasn't left
		}
		return "", err
	}
	c.log.Info("this node has left the cluster", "lost", out.Lost)
	return out.Lost, c.raft.leave(true)
}

// AwaitStaying is for a node that the leader has just asked about its events, in order to take it out of the cluster.
// It returns when that attempt has ended and the node is a member, or when ctx ends or the node stops. A node that
// has left without learning so from [Cluster.Leave] joins again.
func (c *Cluster) AwaitStaying(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	for pause := cmp.Or(c.opts.patience, departTimeout+reportTimeout); loop.Sleep(ctx, pause) == nil; pause = searchEvery {
		asking, cancel := context.WithTimeout(ctx, reportTimeout)
		err := c.recheckIfRefused(c.Refresh(asking))
		cancel()
		if !c.isMember(c.opts.NodeID) {
			c.recheck()
		} else if err == nil {
			return
		}
	}
}

// Remove permanently removes another node, given by name or ID. From then on, all nodes reject
// its certificate. Without force, it fails while no other node has its events. lost describes
// the events that are lost. Errors: [ErrUnknownMember], a *[Refusal], [ErrNoLeader], ctx's.
func (c *Cluster) Remove(ctx context.Context, node string, force bool) (gone *catalog.Node, lost string, err error) {
	n := c.find(node)
	switch {
	case n == nil:
		return nil, "", fmt.Errorf("%w: %q", ErrUnknownMember, node)
	case n.ID == c.opts.NodeID:
		return nil, "", &Refusal{"a node can't remove itself; run `tallygate leave` on it, or `tallygate remove` on another node"}
	case n.State == catalog.NodeRemoved:
		return n, "", nil
	}
	var out departed
	if err := c.depart(ctx, departure{Node: n.ID, State: catalog.NodeRemoved, Keep: !force}, &out); err != nil {
		return nil, "", err
	}
	removed := *n
	removed.State = catalog.NodeRemoved
	return &removed, out.Lost, nil
}

// find returns a node by its name or ID. If no member has the name, it is the last node that had it, even
// if that was removed: repeating a removal must not remove its predecessor.
func (c *Cluster) find(node string) *catalog.Node {
	view := c.View()
	if n := view.NodeByName(node); n != nil {
		return n
	}
	if n := view.NodeByID(node); n != nil {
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

func (c *Cluster) depart(ctx context.Context, d departure, out *departed) error {
	return c.callLeader(ctx, pathDepart, d, out, func() (err error) {
		*out, err = c.removeNode(ctx, d)
		return err
	})
}

func (c *Cluster) handleDeparture(ctx context.Context, d departure) (departed, error) {
	if d.State == catalog.NodeLeft && rpc.PeerFrom(ctx).ID != d.Node {
		return departed{}, rpc.Errorf(rpc.CodeForbidden, "only the node itself can leave; use `tallygate remove` for others")
	}
	// Don't use the request's context: the caller may become a voter because of this request, which
	// closes its connections. It then repeats the request and waits for this attempt.
	return c.removeNode(c.ctx, d)
}

// removeNode removes a node, on the leader. It is removed from the consensus group first, so that it
// never counts towards a majority after it has gone.
func (c *Cluster) removeNode(ctx context.Context, d departure) (departed, error) {
	group := c.raft.group()
	if group == nil || !c.leads() {
		return departed{}, errNotLeader
	}
	// One at a time: of two nodes with each other's last copy of events, only one may leave.
	c.departing.Lock()
	defer c.departing.Unlock()
	defer c.replaced.Store(nil)
	n := c.find(d.Node)
	if n == nil {
		return departed{}, rpc.Errorf(codeUnknown, "%v: %q", ErrUnknownMember, d.Node)
	}
	out := departed{ID: n.ID, Name: n.Name}
	if n.State == d.State {
		return out, nil
	}
	// `leave` has already checked the events of a node that ran it. A replaced node may still have unread events.
	if c.opts.WouldLose != nil && (n.State == catalog.NodeMember || c.hasSuccessor(n)) {
		var remedy string
		if out.Lost, remedy = c.opts.WouldLose(ctx, n); out.Lost != "" && d.Keep {
			return out, rpc.Errorf(codeLosesEvents, "%s", losesEvents(out.Lost, remedy))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, departTimeout)
	defer cancel()
	c.outgoing.set(n.ID)
	defer c.outgoing.set("")
	if err := c.removeVoter(ctx, group, n); err != nil {
		return out, err
	}
	if d.State == catalog.NodeRemoved {
		// A running node learns of its removal when it requests its admission again. It can only be
		// asked to do that before the removal. Otherwise, it is rejected when it returns.
		callCtx, cancel := context.WithTimeout(ctx, reportTimeout)
		if err := c.client.Call(callCtx, rpc.Peer{ID: n.ID}, pathRecheck, nil, nil); err != nil {
			c.log.Info("cannot notify the removed node", "peer", n.ID, "err", err)
		}
		cancel()
	}
	for range admitAttempts {
		now := c.View().NodeByID(n.ID)
		next := *now
		if now.Voter {
			next.Unseated = c.View().Version()
		}
		next.Voter, next.State = false, d.State
		result, err := c.commit(ctx, c.command(catalog.Op{Node: &next, IfVersion: &now.Version}))
		if err != nil {
			return out, rpc.Errorf(codeNotLeader, "%v", err)
		}
		if len(result.Errors) == 0 {
			c.log.Info("node removed from the cluster", "peer", n.ID, "name", n.Name, "state", string(d.State), "lost", out.Lost)
			return out, nil
		}
	}
	return out, rpc.Errorf(rpc.CodeUnavailable, "the node was changed at the same time; try again")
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

const (
	codeUnknown     = "unknown_member"
	codeLosesEvents = "loses_events"
)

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
	} else if err = group.CheckRemoval(ctx, n.ID); err == nil {
		// The next leader removes this node.
		if err = group.TransferLeadership(ctx); err == nil || errors.Is(err, consensus.ErrNotLeader) {
			err = errors.New("leadership was transferred")
		}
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

// namesOf returns the names of nodes, or the IDs of unknown ones.
func (c *Cluster) namesOf(ids []string) (names []string) {
	for _, id := range ids {
		if n := c.View().NodeByID(id); n != nil {
			id = n.Name
		}
		names = append(names, id)
	}
	return names
}

const codeQuorum = "quorum"

// awaitSecondVoter waits until there is a second voter that can become the leader when the only one
// leaves. The duty that chooses voters adds one, because the leaving node doesn't count as a
// candidate until the departure has ended.
func (c *Cluster) awaitSecondVoter(ctx context.Context, group *consensus.Consensus, leaving *catalog.Node) error {
	c.replaced.Store(&leaving.ID)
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
