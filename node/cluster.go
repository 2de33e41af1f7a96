package node

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"syscall"
	"time"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/node/version"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table/publish"
)

// askTimeout is the timeout of calls to other nodes that are answered from memory.
const askTimeout = 2 * time.Second

// openCluster starts this node's part of the cluster, and passes each change of the catalog to the parts that
// follow it.
func (n *clusterLayer) openCluster(origins *origin.Pool, publisher *publish.Publisher) (*cluster.Cluster, error) {
	watched := publish.NewFailover(origins.Watch)
	onCommit := func(view *catalog.View, changes []catalog.Change) {
		publisher.Offer(view, changes)
		watched.Commit(view, changes)
		if started := n.serving.get(); started != nil {
			started.namesChanged(changes) // changes before the node serves can be skipped: startup and the leader's duties check all names
		}
		n.networksChanged(view, changes)
		n.analytics.Identify(view, changes)
		n.confirmed.Commit(changes, time.Now())
	}

	s := n.settings.Cluster
	c, err := cluster.Open(cluster.Options{
		Dir:     n.settings.DataDir,
		NodeID:  n.id,
		Name:    n.settings.Name,
		Region:  n.settings.Region,
		Version: version.Version,

		KeyFile:       s.KeyFile,
		Join:          s.Join,
		GossipListen:  s.GossipListen,
		ClusterListen: s.Listen,
		Advertise:     s.Advertise,

		NeverVote: s.NeverVote,
		Analytics: n.settings.Analytics,
		DNS:       n.settings.DNS.Listen != "",
		Public:    n.settings.DNS.Public,

		OnCommit:  onCommit,
		Serves:    publisher.Wait,
		Vitals:    n.vitals,
		WouldLose: n.wouldLose,
		Unshared:  n.analytics.Unshared,
		Duties:    n.leaderDuties(),

		Logger:     n.logger,
		Registerer: n.registry,
	})
	if err != nil {
		return nil, err
	}
	n.stack.Push("cluster", c.Close)
	return c, nil
}

// announcePorts publishes the ports of this node's listeners to the other nodes.
func (n *listenerLayer) announcePorts() {
	n.cluster.SetPorts(cluster.Ports{
		Gateway: n.portForMembers(n.GatewayAddress()),
		Admin:   n.portForMembers(n.AdminAddress()),
		NATS:    n.portForMembers(n.analytics.NATSAddress()),
	})
}

// portForMembers returns the port of a listener, or zero if it is only reachable from this machine and other members
// run elsewhere.
func (n *clusterLayer) portForMembers(address string) uint16 {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return 0
	}

	ip, err := netip.ParseAddr(host)
	onlyLocal := err == nil && ip.IsLoopback()
	if onlyLocal && !n.cluster.Address().IsLoopback() {
		return 0
	}

	number, _ := strconv.ParseUint(port, 10, 16)
	return uint16(number)
}

// vitals returns this node's figures for other members.
func (n *storageLayer) vitals() member.Vitals {
	started := n.serving.get()
	if started == nil {
		return member.Vitals{}
	}
	v := member.Vitals{Ready: allOK(started.Ready())}

	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	spool := n.analytics.Status(ctx).Spool
	v.Unshipped = spool.Unshipped
	v.OldestUnshipped = spool.Oldest

	var disk syscall.Statfs_t
	if err := syscall.Statfs(n.settings.DataDir, &disk); err == nil {
		v.DiskFree = disk.Bavail * uint64(disk.Bsize)
		v.DiskTotal = disk.Blocks * uint64(disk.Bsize)
	}
	return v
}

// clusterAdmin adapts the cluster to the interface of the API.
type clusterAdmin struct {
	*cluster.Cluster
	n *listenerLayer
}

// SetDraining implements [admin.Cluster].
func (a clusterAdmin) SetDraining(on bool) { a.n.setDraining(on) }

// Remove implements [admin.Cluster]. In an outdated catalog, the name may belong to a node that is removed already.
func (a clusterAdmin) Remove(ctx context.Context, node string, force bool) (gone *catalog.Node, lost string, err error) {
	if err := a.CatchUp(ctx); err != nil {
		return nil, "", err
	}
	return a.Cluster.Remove(ctx, node, force)
}

// Leave implements [admin.Cluster].
func (a clusterAdmin) Leave(ctx context.Context, force bool) (lost string, err error) {
	wasDraining := a.n.draining.Load()
	lost, err = a.n.leave(ctx, force)
	if err != nil {
		a.n.setDraining(wasDraining)
		return "", err
	}

	close(a.n.quit)
	return lost, nil
}

// call sends a request to another node, and waits for its response until the timeout.
func (n *clusterLayer) call(ctx context.Context, timeout time.Duration, node, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	_, client := n.cluster.RPC()
	return client.Call(ctx, rpc.Peer{ID: node}, path, in, out)
}
