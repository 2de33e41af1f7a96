package node

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/node/version"
	"github.com/tallygate/tallygate/routing/table/publish"
)

// clientPatience is how long a stop waits for the gateway's clients to disconnect.
const clientPatience = 2 * time.Second

// handOverTimeout limits how long a stopping node waits for another one to become the leader.
// After that, the others elect one.
const handOverTimeout = 3 * time.Second

// openCluster starts this node's part of the cluster. Changes of the catalog are passed to the
// routing table and the origins' health checks.
func (n *Node) openCluster() (err error) {
	watched := publish.NewFailover(n.origins.Watch)
	s := n.settings.Cluster
	duties, err := n.duties()
	if err != nil {
		return err
	}
	n.cluster, err = cluster.Open(cluster.Options{
		Dir: n.settings.DataDir, NodeID: n.id, Name: n.settings.Name, Region: n.settings.Region,
		Version: version.Version, KeyFile: s.KeyFile, Join: s.Join,
		GossipListen: s.GossipListen, ClusterListen: s.Listen, Advertise: s.Advertise,
		NeverVote: s.NeverVote, Analytics: n.settings.Analytics, DNS: n.settings.DNS.Listen != "", Public: n.settings.DNS.Public,
		OnCommit: func(view *catalog.View, changes []catalog.Change) {
			n.publisher.Offer(view, changes)
			watched.Commit(view, changes)
			n.certificatesChanged(changes)
			n.networksChanged(view, changes)
			n.analytics.Identify(view, changes)
			n.confirmed.Commit(changes, time.Now())
		},
		OnFormat: n.format.Store, Serves: n.publisher.Wait,
		Vitals: n.vitals, WouldLose: n.wouldLose, Unshared: n.analytics.Unshared,
		Duties: append(duties,
			cluster.Duty{Name: "certificates", Run: n.issueCertificates},
			cluster.Duty{Name: "domains", Run: n.verifyDomains},
			cluster.Duty{Name: "notifications", Run: n.sendNotifications},
			cluster.Duty{Name: "files", Run: n.checkFiles},
			cluster.Duty{Name: "releases", Run: n.readReleases},
			cluster.Duty{Name: "apt repositories", Run: n.signRepositories},
			cluster.Duty{Name: "public counts", Run: n.readCounters}),
		Logger: n.logger, Registerer: n.registry,
	})
	if err != nil {
		return err
	}
	n.stack.Push("cluster", n.cluster.Close)
	n.serveAnalytics()
	return nil
}

// clusterAdmin adapts the cluster to the interface of the API.
type clusterAdmin struct {
	*cluster.Cluster
	n *Node
}

// SetDraining implements [admin.Cluster].
func (a clusterAdmin) SetDraining(on bool) { a.n.setDraining(on) }

// Remove implements [admin.Cluster]. In an old catalog, the name may belong to a node that is removed already.
func (a clusterAdmin) Remove(ctx context.Context, node string, force bool) (gone *catalog.Node, lost string, err error) {
	if err := a.CatchUp(ctx); err != nil {
		return nil, "", err
	}
	return a.Cluster.Remove(ctx, node, force)
}

// announce publishes the ports of this node's listeners to the other nodes.
func (n *Node) announce() {
	n.up.Store(true)
	n.cluster.SetPorts(cluster.Ports{
		Gateway: n.port(n.GatewayAddress()), Admin: n.port(n.AdminAddress()), NATS: n.port(n.analytics.NATSAddress()),
	})
}

// port returns the port of a listener, or zero if it is only reachable from this machine and other members
// run elsewhere.
func (n *Node) port(address string) uint16 {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return 0
	}
	if a, err := netip.ParseAddr(host); err == nil && a.IsLoopback() && !n.cluster.Address().IsLoopback() {
		return 0
	}
	number, _ := strconv.ParseUint(port, 10, 16)
	return uint16(number)
}

// vitals returns this node's figures for other members.
func (n *Node) vitals() cluster.Vitals {
	v := cluster.Vitals{Ready: n.up.Load()}
	if !v.Ready {
		return v
	}
	for _, c := range n.Ready() {
		v.Ready = v.Ready && c.OK
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	recording := n.analytics.Status(ctx)
	v.Unshipped, v.OldestUnshipped = recording.Spool.Unshipped, recording.Spool.Oldest
	var disk syscall.Statfs_t
	if err := syscall.Statfs(n.settings.DataDir, &disk); err == nil {
		v.DiskFree, v.DiskTotal = disk.Bavail*uint64(disk.Bsize), disk.Blocks*uint64(disk.Bsize)
	}
	return v
}

const (
	pathLastCopy = "/v1/last-copy"  // asks a node which events it alone has
	pathHasAllOf = "/v1/has-all-of" // asks a node whether it has all events of another
)

const (
	// sharing is how long a leaving node waits until others have its events.
	sharing       = 30 * time.Second
	sharingForced = 2 * time.Second
	// copying is how long the leader then waits for copies that are almost complete.
	copying = 10 * time.Second
	// askTimeout is the timeout of requests that are answered from memory.
	askTimeout = 2 * time.Second
)

// lastCopyRequest is sent by the leader while it holds its lock for departures.
type lastCopyRequest struct {
	Version uint64 `json:"version"` // version of the catalog that contains the departure
}

// serveDepartures registers handlers by which the leader asks which nodes have which events.
func (n *Node) serveDepartures() {
	mux, _ := n.cluster.RPC()
	mux.Handle(pathLastCopy, rpc.Func(0, func(ctx context.Context, in lastCopyRequest) (analytics.LastCopy, error) {
		ctx, cancel := context.WithTimeout(ctx, copying)
		defer cancel()
		if err := n.publisher.Wait(ctx, in.Version); err != nil {
			return analytics.LastCopy{}, err
		}
		return n.lastCopy(ctx), nil
	}))
	mux.Handle(pathHasAllOf, rpc.Func(0, func(ctx context.Context, node string) (bool, error) { return n.analytics.HasAllOf(ctx, node), nil }))
}

// lastCopy tells the leader which events only this node has. If the answer lets it go, the node keeps it true: it
// acknowledges no event until it knows that it is still a member.
func (n *Node) lastCopy(ctx context.Context) analytics.LastCopy {
	resume := n.analytics.Recorder().Refuse()
	_ = n.analytics.Recorder().Flush(ctx) // what it can't write wasn't acknowledged
	only := n.analytics.LastCopy(ctx)
	if only != (analytics.LastCopy{}) && only != unreadableStore {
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

// endDeparture ends the wait that the last call of [Node.lastCopy] began. next ends the following one, and may be nil.
func (n *Node) endDeparture(next *context.CancelFunc) {
	if stays := n.departure.Swap(next); stays != nil {
		(*stays)()
	}
}

// unreadableStore is the answer of a node that can't read its database. The leader then asks the other
// analytics nodes whether they have its events.
var unreadableStore = analytics.LastCopy{Stored: true, Unreadable: true}

// wouldLose checks whether events would be lost if a node is removed. See [cluster.Options].
func (n *Node) wouldLose(ctx context.Context, node *catalog.Node) (lost, remedy string) {
	_, client := n.cluster.RPC()
	call := func(id, path string, timeout time.Duration, in, out any) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return client.Call(ctx, rpc.Peer{ID: id}, path, in, out)
	}
	present, complete, storing := false, false, []cluster.Member(nil)
	for _, m := range n.cluster.Roster() {
		switch {
		case !m.State.Present():
		case m.ID == node.ID:
			present = true
		case m.Analytics:
			storing = append(storing, m)
			complete = complete || m.Events == cluster.EventsComplete
		}
	}
	var only analytics.LastCopy
	answered := node.ID == n.id
	if answered { // another node takes this one out of the cluster, and asks again
		waiting, cancel := context.WithTimeout(ctx, copying)
		defer cancel()
		only = n.analytics.LastCopy(waiting)
	} else if present {
		answered = call(node.ID, pathLastCopy, copying+time.Second, lastCopyRequest{n.cluster.View().Version()}, &only) == nil
	}
	if answered && only != unreadableStore {
		return describe(node.Name, only, storing)
	}
	for _, m := range storing {
		var all bool
		if err := call(m.ID, pathHasAllOf, askTimeout, node.ID, &all); err == nil && all {
			return "", ""
		}
	}
	if answered {
		return describe(node.Name, only, storing)
	}
	lost = "node " + node.Name + " is not responding and may have events that no other node has stored"
	if !complete {
		lost = "node " + node.Name + " is not responding and may have the last complete copy of all events"
	}
	return lost, "start it again"
}

// describe returns a message about the events that only one node has, and how to save them. storing has the
// other nodes that store events.
func describe(name string, only analytics.LastCopy, storing []cluster.Member) (lost, remedy string) {
	if only == (analytics.LastCopy{}) {
		return "", ""
	}
	if only.Unopened {
		return "node " + name + " can't open its spool, which may have events that no other node has stored",
			"correct the cause that `tallygate status` shows there"
	}
	if only.Unused {
		return "node " + name + " has a database from before --no-analytics, which may have events that no other node has",
			"start it with analytics until another node has copied them"
	}
	if only.Unreadable {
		return "node " + name + " can't read its database, which may have events that no other node has",
			"correct the cause that `tallygate status` shows there"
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
	remedy = "first start another node that stores events, and wait until `tallygate members` shows its events as complete"
	if only.Awaited != "" {
		remedy = "wait until " + only.Awaited + " runs and has stored them (nodes with a shorter --retention don't count)"
	} else if len(storing) > 0 {
		remedy = "wait until " + storing[0].Name + " has copied them"
		if only.Events > 0 {
			remedy += " (it can't if its --retention is shorter)"
		} else if only.Stored {
			remedy += " (it can't for days of which it keeps only some events)"
		}
	}
	return "node " + name + " has " + strings.Join(parts, " and "), remedy
}

// Leave implements [admin.Cluster].
func (a clusterAdmin) Leave(ctx context.Context, force bool) (lost string, err error) {
	drained := a.n.draining.Load()
	if lost, err = a.n.leave(ctx, force); err != nil {
		a.n.setDraining(drained)
		return "", err
	}
	close(a.n.quit)
	return lost, nil
}

// leave drains this node, waits until others have its events, and takes it out of the cluster.
func (n *Node) leave(ctx context.Context, force bool) (lost string, err error) {
	n.setDraining(true)
	patience := sharing
	if force {
		patience = sharingForced
	}
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	resume, earlier := n.analytics.HandOver(waiting), n.departure.Load()
	if lost, err = n.cluster.Leave(ctx, force); err != nil {
		resume()
	}
	// Only a refusal of the leader that has just asked this node shows that it hasn't left.
	if errors.As(err, new(*cluster.Refusal)) && n.departure.Load() != earlier {
		n.endDeparture(nil)
	}
	return lost, err
}

// handOverPause is the pause between two attempts to hand over this node's events.
const handOverPause = 5 * time.Second

// handOverEvents is called if another node took this one's name while it was away. It returns reason when the
// other nodes have its events and it has left the cluster, or nil if ctx ends earlier.
func (n *Node) handOverEvents(ctx context.Context, reason error) error {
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
