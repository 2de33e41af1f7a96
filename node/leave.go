package node

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// A node must not take events with it when it leaves. When B leaves:
//
//  1. B drains, and waits until other nodes have its events (leave).
//  2. The leader marks B as leaving in the catalog, and asks B which events only B has (wouldLose).
//  3. If no such events exist, B acknowledges no further event, so that its answer stays true (lastCopy).
//  4. The leader takes B out of the cluster, or refuses with what would be lost (describeLoss).
//
// `tallygate remove B` begins at step 2. If B is down, the leader asks the others whether they have all of its events.

const (
	pathLastCopy = "/v1/last-copy"  // asks a node which events it alone has
	pathHasAllOf = "/v1/has-all-of" // asks a node whether it has all events of another
)

const (
	// shareTimeout is how long a leaving node waits until others have its events.
	shareTimeout       = 30 * time.Second
	forcedShareTimeout = 2 * time.Second

	// copyTimeout is how long the leader then waits for copies that are almost complete.
	copyTimeout = 10 * time.Second

	// handOverPause is the pause between two attempts of a replaced node to hand over its events.
	handOverPause = 5 * time.Second
)

// leave drains this node, waits until others have its events, and takes it out of the cluster.
func (n *listenerLayer) leave(ctx context.Context, force bool) (lost string, err error) {
	n.setDraining(true)

	timeout := shareTimeout
	if force {
		timeout = forcedShareTimeout
	}
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resume := n.analytics.HandOver(waiting)

	earlierDeparture := n.departure.Load()
	lost, err = n.cluster.Leave(ctx, force)
	if err != nil {
		resume()
	}

	// The node is sure that it is still a member only if the leader has asked about its events and then refused. After any other
	// error, such as a lost response, the node may have left without knowing it.
	refused := errors.As(err, new(*member.Refusal))
	wasAsked := n.departure.Load() != earlierDeparture
	if refused && wasAsked {
		n.endDeparture(nil)
	}
	return lost, err
}

// handOverEvents is called if another node took this node's name while this node was down. Once the other nodes have this node's
// events and it has left the cluster, handOverEvents returns the error "reason". It returns nil if ctx ends first.
func (n *listenerLayer) handOverEvents(ctx context.Context, reason error) error {
	n.logger.Error("this node was replaced; it stops when the other nodes have its events", "reason", reason)
	for {
		_, err := n.leave(ctx, false)
		if err == nil {
			return reason
		}
		n.logger.Warn("the other nodes don't have this node's events yet; waiting", "err", err)

		select {
		case <-time.After(handOverPause):
		case refused := <-n.cluster.Failed():
			return refused
		case <-n.quit:
			return reason
		case <-ctx.Done():
			return nil
		}
	}
}

// lastCopyRequest is sent by the leader while it decides on a departure.
type lastCopyRequest struct {
	Version uint64 `json:"version"` // version of the catalog that contains the departure
}

// handleDepartureCalls registers handlers by which the leader asks which nodes have which events.
func (n *clusterLayer) handleDepartureCalls() {
	mux, _ := n.cluster.RPC()

	mux.Handle(pathLastCopy, rpc.Func(0, func(ctx context.Context, in lastCopyRequest) (analytics.LastCopy, error) {
		ctx, cancel := context.WithTimeout(ctx, copyTimeout)
		defer cancel()
		if err := n.publisher.Wait(ctx, in.Version); err != nil {
			return analytics.LastCopy{}, err
		}
		return n.lastCopy(ctx), nil
	}))

	mux.Handle(pathHasAllOf, rpc.Func(0, func(ctx context.Context, node string) (bool, error) {
		return n.analytics.HasAllOf(ctx, node), nil
	}))
}

// unreadableStore is the answer of a node that can't read its database. The leader then asks the other
// analytics nodes whether they have its events.
var unreadableStore = analytics.LastCopy{Stored: true, Unreadable: true}

// lastCopy tells the leader which events only this node has. If the answer allows the node to leave, the answer must stay true,
// so the node acknowledges no further event until it knows that it is still a member.
func (n *clusterLayer) lastCopy(ctx context.Context) analytics.LastCopy {
	resume := n.analytics.Recorder().Refuse()
	_ = n.analytics.Recorder().Flush(ctx) // events that can't be written were never acknowledged
	only := n.analytics.LastCopy(ctx)

	mayGo := only == (analytics.LastCopy{}) || only == unreadableStore
	if !mayGo {
		resume()
		return only
	}

	waiting, stays := context.WithCancel(context.WithoutCancel(ctx))
	n.endDeparture(&stays)
	go func() {
		defer resume()
		n.cluster.AwaitStaying(waiting)
	}()
	return only
}

// endDeparture ends the wait that the last call of lastCopy began, during which the node refuses events. It stores next, which
// may be nil, as the function that ends the following wait.
func (n *clusterLayer) endDeparture(next *context.CancelFunc) {
	stays := n.departure.Swap(next)
	if stays != nil {
		(*stays)()
	}
}

// wouldLose checks whether events would be lost if a node is removed. See [cluster.Options].
func (n *clusterLayer) wouldLose(ctx context.Context, node *catalog.Node) (lost, remedy string) {
	present := false
	var storing []member.Member // the other analytics nodes that run
	for _, m := range n.cluster.Roster() {
		switch {
		case !m.State.Present():
		case m.ID == node.ID:
			present = true
		case m.Analytics:
			storing = append(storing, m)
		}
	}

	// The node itself knows best.
	only, answered := n.askLastCopy(ctx, node.ID, present)
	if answered && only != unreadableStore {
		return describeLoss(node.Name, only, storing)
	}

	for _, m := range storing {
		var hasAll bool
		if err := n.call(ctx, askTimeout, m.ID, pathHasAllOf, node.ID, &hasAll); err == nil && hasAll {
			return "", ""
		}
	}
	if answered {
		return describeLoss(node.Name, only, storing)
	}

	anotherIsComplete := slices.ContainsFunc(storing, func(m member.Member) bool { return m.Events == member.EventsComplete })
	if anotherIsComplete {
		return "node " + node.Name + " is not responding and may have events that no other node has stored", "start it again"
	}
	return "node " + node.Name + " is not responding and may have the last complete copy of all events", "start it again"
}

// askLastCopy asks a node which events only it has.
func (n *clusterLayer) askLastCopy(ctx context.Context, node string, present bool) (only analytics.LastCopy, answered bool) {
	if node == n.id {
		// This answer needn't stay true: another node takes this one out of the cluster, and asks again.
		ctx, cancel := context.WithTimeout(ctx, copyTimeout)
		defer cancel()
		return n.analytics.LastCopy(ctx), true
	}
	if !present {
		return only, false
	}

	in := lastCopyRequest{Version: n.cluster.View().Version()}
	err := n.call(ctx, copyTimeout+time.Second, node, pathLastCopy, in, &only)
	return only, err == nil
}

// describeLoss returns a message about the events that only one node has, and how to save them. storing lists the other nodes
// that store events.
func describeLoss(name string, only analytics.LastCopy, storing []member.Member) (lost, remedy string) {
	const seeStatus = "correct the cause that `tallygate status` shows there"
	switch {
	case only == (analytics.LastCopy{}):
		return "", ""
	case only.Unopened:
		return "node " + name + " can't open its spool, which may have events that no other node has stored", seeStatus
	case only.Unused:
		return "node " + name + " has a database from before --no-analytics, which may have events that no other node has",
			"start it with analytics until another node has copied them"
	case only.Unreadable:
		return "node " + name + " can't read its database, which may have events that no other node has", seeStatus
	case only == analytics.LastCopy{Held: true}:
		return "node " + name + " holds old events for its archive, which other nodes delete",
			"wait until the archive has your last import, stop the node, remove analytics/rows-held-for-archive, and start it without --archive-url"
	}

	var parts []string
	switch {
	case only.Events > 0:
		parts = append(parts, "the last complete copy of "+text.Count(only.Events, "event", "events"))
	case only.Stored:
		parts = append(parts, "the last copy of the daily totals in its database")
	}
	if only.Batches > 0 && only.Events == 0 { // otherwise they are included in the number of events
		parts = append(parts, text.Count(only.Batches, "batch", "batches")+" of events that no other node has stored")
	}
	return "node " + name + " has " + strings.Join(parts, " and "), copyRemedy(only, storing)
}

// copyRemedy returns advice on how to copy the events that exist on only one node to another node.
func copyRemedy(only analytics.LastCopy, storing []member.Member) string {
	if only.Awaited != "" {
		return "wait until " + only.Awaited + " runs and has stored them (nodes with a shorter --retention don't count)"
	}
	if len(storing) == 0 {
		return "first start another node that stores events, and wait until `tallygate members` shows its events as complete"
	}

	remedy := "wait until " + storing[0].Name + " has copied them"
	switch {
	case only.Events > 0:
		remedy += " (it can't if its --retention is shorter)"
	case only.Stored:
		remedy += ", which can take ten minutes (it can't for days of which it keeps only some events)"
	}
	return remedy
}
