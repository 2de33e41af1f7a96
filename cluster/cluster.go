// Package cluster combines the parts of a cluster into one value for a node: keys, the port
// between nodes, gossip, the consensus group and replication. It transports the catalog's
// commands, and doesn't handle downloads.
//
// A node is either a voter, which runs raft with the catalog as its state machine, or a
// replica, which gets signed commands by gossip or from a peer. Nodes change between the two
// while they serve, so all other packages read one view, [Cluster.View], whose
// version never decreases.
//
// Files, all under Options.Dir:
//
//	cluster.key          the cluster key: nodes that have it may join
//	keys/                this node's key, certificate and trusted authorities
//	raft/                log and snapshots of a voter
//	replica/             a replica's copy of the catalog
//	creating             ID of a new cluster, until the first start has succeeded
//	restored             IDs of the clusters that were restored or replaced here
//	peers.json           last known addresses and catalog formats of other members
package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// Cluster is this node's part in the cluster. It is safe for concurrent use.
//
// Its fields are grouped by their owner: the code that changes them. Anybody may read the atomic ones.
type Cluster struct {
	// Set by Open, and constant afterwards.
	opts     Options
	log      *slog.Logger
	started  time.Time
	listener net.Listener // of the cluster port
	host     netip.Addr   // as other nodes reach it
	address  string       // of the cluster port, as other nodes reach it
	duties   []consensus.Duty

	// Parts that guard their own state.
	ring    *keys.Keyring
	sealer  *keys.Sealer
	mux     *rpc.Mux
	client  *rpc.Client
	gossip  *membership.Membership
	peers   *peers
	deltas  *replication.Log
	replica *replication.Replica
	raft    raftMember
	leader  leader

	// Owned by the callbacks of the replica and of raft's state machine (view.go).
	progress    progress
	contradicts atomic.Bool // the raft state differs from the served view; the next write repairs that
	diverged    atomic.Bool // whether the field "contradicts" has been true at any time since the start

	// Owned by the callbacks of gossip (gossip.go).
	otherGossip sighting    // of another cluster
	lostDisk    atomic.Bool // see suspectLostDisk
	otherKey    atomic.Bool // members have sent gossip that this node's key can't decrypt
	nameTaken   atomic.Bool // gossip of a node was rejected because of its name; findLeader resets it

	// Owned by the service "cluster admission" (join.go).
	joinAgain    chan struct{} // wakes the service
	joined       joinedState
	otherAtSeed  sighting      // of another cluster
	admitted     chan struct{} // closed when the cluster has admitted this node
	admittedOnce sync.Once
	replacedBy   chan error // see Replaced; capacity 1
	failed       chan error // why this node can't continue; capacity 1; the watch sends too

	// Owned by the service "cluster call-back" and its handler (callback.go).
	failedCall atomic.Pointer[failedCall]

	viewFormat int // of the last view, or 0; owned by viewChanged

	// Owned by the service "cluster watch" (watch.go).
	woken       chan struct{} // wakes the service
	watched     signal        // notified after each check
	allUpgraded atomic.Bool   // Open sets it too

	// Owned by the service "cluster certificate" (certificates.go).
	renewNow chan struct{} // wakes the service

	// Owned by Leave, on the node that leaves (leave.go).
	leaving      atomic.Bool // this node has asked to leave the cluster
	certAccepted atomic.Bool // the leader accepted this node's certificate just before it asked to leave

	// Owned by the leader's decisions, which run in the goroutine of the request or duty that needs them.
	admissions admissions
	departures departures
	rotations  rotations

	// Owned by the duty "data-keys" (datakeys.go).
	ledAt atomic.Uint64 // the catalog's version when this node last began to lead, with its log applied

	// Owned by Open and Close.
	ctx       context.Context // canceled by Close
	cancel    context.CancelFunc
	work      sync.WaitGroup
	undo      []func() error // run by Close in reverse order
	closeOnce sync.Once
	closeErr  error
}

// Sealer encrypts and decrypts the catalog's secrets.
func (c *Cluster) Sealer() *keys.Sealer { return c.sealer }

// Keyring returns this node's key material.
func (c *Cluster) Keyring() *keys.Keyring { return c.ring }

// Address returns the IP address at which other nodes reach this one.
func (c *Cluster) Address() netip.Addr { return c.host }

// GossipAddress returns the address of the gossip port, as other nodes reach it.
func (c *Cluster) GossipAddress() string { return c.gossip.Address().String() }

// ClusterAddress returns the address of the cluster port, for raft and calls between nodes.
func (c *Cluster) ClusterAddress() string { return c.address }

// ID returns this node's ID.
func (c *Cluster) ID() string { return c.opts.NodeID }

// Ready returns the reason why the catalog that this node serves may be outdated, or nil while
// it follows the cluster.
func (c *Cluster) Ready() error {
	switch {
	case !c.Known():
		return c.Leaderless()
	case c.contradicts.Load():
		return replication.ErrDiverged
	case c.lostDisk.Load() && c.View().Count(catalog.KindPackage) == 0:
		return errLostDisk
	}

	group := c.raft.group()
	if group != nil {
		return group.Status().Err
	}
	return nil
}

func (c *Cluster) onClose(f func() error) { c.undo = append(c.undo, f) }

// leaveTimeout limits how long Close waits until gossip has announced the stop.
const leaveTimeout = time.Second

// Close announces the stop to the members and closes raft, the ports and the files, in this order.
// Call it after the services have ended. Further calls return the same error.
func (c *Cluster) Close(ctx context.Context) error {
	c.closeOnce.Do(func() { c.closeErr = c.shutDown(ctx) })
	return c.closeErr
}

func (c *Cluster) shutDown(ctx context.Context) error {
	if c.gossip != nil && c.othersRun() {
		ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
		if err := c.gossip.Leave(ctx); err != nil {
			c.log.Debug("cannot notify members that this node is stopping", "err", err)
		}
		cancel()
	}

	failed := c.raft.leave(false)
	c.cancel()

	for _, undo := range slices.Backward(c.undo) {
		if err := undo(); err != nil && !errors.Is(err, net.ErrClosed) {
			failed = errors.Join(failed, err)
		}
	}

	c.work.Wait()
	return failed
}
