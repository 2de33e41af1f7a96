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
//	peers.json           last known addresses of other members
package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// Cluster is this node's part in the cluster. It is safe for concurrent use.
type Cluster struct {
	opts    Options
	log     *slog.Logger
	started time.Time

	ring   *keys.Keyring
	sealer *keys.Sealer

	listener net.Listener // of the cluster port
	host     netip.Addr   // as other nodes reach it
	address  string       // of the cluster port, as other nodes reach it
	mux      *rpc.Mux
	client   *rpc.Client
	gossip   *membership.Membership
	peers    *peers

	deltas   *replication.Log
	replica  *replication.Replica
	progress progress

	contradicts atomic.Bool // the raft state differs from the served view; the next write repairs that
	diverged    atomic.Bool // whether that has happened since the start

	lostDisk  atomic.Bool   // see suspectLostDisk
	otherKey  atomic.Bool   // members have sent gossip that this node's key can't decrypt
	nameTaken atomic.Bool   // gossip of a node was rejected because of its name; see findLeader
	ledAt     atomic.Uint64 // the catalog's version when this node last began to lead, with its log applied

	raft   raftMember
	duties []consensus.Duty
	leader leader

	rotating  sync.Mutex             // starts one rotation at a time
	wrapping  sync.Mutex             // guards against encrypting the data keys concurrently
	forced    atomic.Int64           // generation of a rotation that ignores absent members
	departing sync.Mutex             // removes one node at a time
	outgoing  outgoingNode           // gets no vote
	leaving   atomic.Bool            // this node has asked to leave the cluster
	accepted  atomic.Bool            // the leader accepted this node's certificate just before it asked to leave
	replaced  atomic.Pointer[string] // ID of the only voter while it is leaving, otherwise nil
	admitting sync.RWMutex           // held for writing while the format is raised, so that no node is admitted

	joined       joinedState
	admitted     chan struct{} // closed when the cluster has admitted this node
	admittedOnce sync.Once
	failed       chan error    // the reason why this node can't continue; capacity 1
	replacedBy   chan error    // see Replaced; capacity 1
	woken        chan struct{} // wakes the watch
	watched      signal        // after each check of the watch
	common       atomic.Int32  // see CommonFormat; 0: not known yet
	joinAgain    chan struct{}
	renewNow     chan struct{}

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	work   sync.WaitGroup
	undo   []func() error // run by Close in reverse order
	once   sync.Once
	err    error // returned by Close
}

// Duty is a task that only the leader runs. See [consensus.Duty].
type Duty = consensus.Duty

// Open starts this node's part of the cluster: keys, listeners and the data on disk. It returns
// once the node serves its last known catalog, without waiting for other nodes. A cluster of
// one is then writable; any other node is once it has found the leader. Only a node that joins
// for the first time has no catalog yet: wait for [Cluster.Joined].
//
// The caller supervises [Cluster.Services]. Errors: a *[Refusal] with the remedy, and errors of
// the listeners, the disk and keys.
func Open(opts Options) (_ *Cluster, err error) {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Cluster{
		opts: opts, log: opts.Logger.With("component", "cluster"), started: time.Now(),
		admitted: make(chan struct{}), failed: make(chan error, 1), replacedBy: make(chan error, 1),
		woken: make(chan struct{}, 1), renewNow: make(chan struct{}, 1), joinAgain: make(chan struct{}, 1),
		deltas: replication.NewLog(0, 0),
	}
	c.raft.c = c
	c.ctx, c.cancel = context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close(context.Background()))
		}
	}()

	if err := os.MkdirAll(opts.Dir, 0o700); err != nil {
		return nil, err
	}
	if exists(filepath.Join(opts.Dir, restoringFileName)) {
		return nil, &Refusal{fmt.Sprintf("restoring a backup into %s was interrupted; run `tallygate restore` again before you start the node", opts.Dir)}
	}
	kind, err := c.openKeys()
	if err != nil {
		return nil, err
	}
	c.sealer = keys.NewSealer(c.ring)
	if kind == firstNode && c.ring.Certificate() == nil {
		if err := c.beginCreation(); err != nil {
			return nil, err
		}
	}
	if err := c.openCatalog(); err != nil {
		return nil, err
	}
	if c.creating() {
		if len(opts.Join) > 0 {
			return nil, &Refusal{fmt.Sprintf("the first start in %s began to create a new cluster, and didn't finish. To finish it, start once without --join. To join another cluster, start with an empty --data-dir and a copy of a member's %s", opts.Dir, keyFileName)}
		}
		kind = firstNode
	}
	if err := c.openNetwork(); err != nil {
		return nil, err
	}
	if err := c.openDuties(); err != nil {
		return nil, err
	}
	if err := consensus.FinishRemoval(opts.Dir); err != nil {
		return nil, err
	}
	hasLog := consensus.Exists(opts.Dir)
	if kind == firstNode && !hasLog && c.Known() {
		kind = restart // it has lost files; a new log would replace its catalog by an empty one
	}
	if kind == firstNode || kind == restart && hasLog {
		if err := c.raft.reopen(); err != nil {
			return nil, err
		}
	}
	if kind == firstNode || c.Alone() {
		if err := c.initSingleNode(); err != nil {
			return nil, err
		}
	}
	if err := c.endCreation(); err != nil {
		return nil, err
	}
	if c.Known() {
		c.updateCommonFormat()
	}
	return c, nil
}

// openCatalog opens the catalog on disk.
func (c *Cluster) openCatalog() (err error) {
	clusterID := c.ring.Key().ClusterID
	c.peers = openPeers(c.opts.Dir)
	c.replica, err = replication.Open(replication.Options{
		Dir: c.opts.Dir, ClusterID: clusterID, Log: c.deltas, OnCommit: c.viewChanged,
		NodeID: c.opts.NodeID, Sign: c.ring.Sign, Gossip: broadcasts{c}, Fetch: fetcher{c},
		Logger: c.opts.Logger, Registerer: c.opts.Registerer,
	})
	if err != nil {
		return err
	}
	c.onClose(c.replica.Close)
	return nil
}

// openNetwork opens the two ports. It doesn't contact other nodes.
func (c *Cluster) openNetwork() (err error) {
	if c.host, err = advertised(c.opts.Advertise, c.opts.GossipListen); err != nil {
		return err
	}
	if c.listener, err = net.Listen("tcp", c.opts.ClusterListen); err != nil {
		return fmt.Errorf("--cluster-listen %s: %w", c.opts.ClusterListen, err)
	}
	c.onClose(c.listener.Close)
	c.address = withPort(netip.AddrPortFrom(c.host, 0), portOf(c.listener.Addr()))
	c.client = rpc.NewClient(rpc.ClientOptions{
		Keyring: c.ring, Allowed: c.allowed, Resolve: c.resolve, Logger: c.opts.Logger, Registerer: c.opts.Registerer,
	})
	c.onClose(c.client.Close)
	c.mux = rpc.NewMux(rpc.MuxOptions{
		Keyring: c.ring, Allowed: c.allowed, Votes: c.checkVote, Logger: c.opts.Logger, Registerer: c.opts.Registerer,
	})
	c.onClose(c.mux.Close)
	if err := c.newGossip(); err != nil {
		return err
	}
	c.onClose(c.gossip.Close)
	c.registerHandlers()
	c.work.Go(func() {
		if err := c.mux.Serve(c.ctx, c.listener); err != nil && c.ctx.Err() == nil {
			c.log.Error("the cluster listener is closed", "err", err)
		}
	})
	return nil
}

// initSingleNode updates the catalog of a cluster of one at its start: it adds the cluster's and
// this node's records if they are missing, and updates the node's name, region and address.
func (c *Cluster) initSingleNode() error {
	group := c.raft.group()
	if group == nil || len(group.Servers()) != 1 {
		return nil // its log is lost, or the catalog on disk doesn't include the other voters yet
	}
	ctx, cancel := context.WithTimeout(c.ctx, aloneTimeout)
	defer cancel()
	view := c.View()
	var ops []catalog.Op
	if view.Cluster() == nil {
		ops = append(ops, catalog.Op{IfVersion: new(uint64), Cluster: &catalog.Cluster{
			ID: catalog.ClusterObject, ClusterID: c.ring.Key().ClusterID,
			KeyGeneration: c.ring.Key().Generation(), Authorities: c.ring.Authorities(),
		}})
		if view.Count(catalog.KindDataKey) == 0 { // later, a duty creates it
			ops = append(ops, catalog.Op{DataKey: c.sealer.NewDataKey(), IfVersion: new(uint64)})
		}
	}
	known := view.NodeByID(c.opts.NodeID)
	node := &catalog.Node{
		ID: c.opts.NodeID, Name: c.opts.Name, Region: c.opts.Region, State: catalog.NodeMember,
		PublicKey: c.ring.PublicKey(), Voter: true,
	}
	if known == nil || known.Name != node.Name || known.Region != node.Region || known.State != node.State || !known.Voter {
		if known != nil {
			node.Meta = known.Meta
		}
		ops = append(ops, catalog.Op{Node: node, IfVersion: versionOf(known)})
	}
	if len(ops) > 0 {
		result, err := group.Propose(ctx, c.command(ops...))
		if err = errors.Join(err, result.Err()); err != nil {
			return fmt.Errorf("save the cluster's first node: %w", err)
		}
	}
	servers := group.Servers()
	if len(servers) == 1 && servers[0].Address != c.address {
		if err := group.AddVoter(ctx, c.opts.NodeID, c.address); err != nil {
			return fmt.Errorf("save this node's address: %w", err)
		}
	}
	return nil
}

// aloneTimeout limits the writes of a cluster of one at its start.
const aloneTimeout = 30 * time.Second

// Services returns the long-running tasks, for a supervisor.
func (c *Cluster) Services() []suture.Service {
	return []suture.Service{
		actor{"catalog replica", c.replica.Serve},
		actor{"cluster watch", (&watch{c: c}).serve},
		actor{"cluster certificate", c.renewCertificates},
		actor{"cluster authorities", c.completeAuthorities},
		actor{"cluster hello", c.keepJoined},
		actor{"cluster gossip", c.rejoin},
		actor{"cluster search", c.searchEmpty},
	}
}

// actor is a named service.
type actor struct {
	name  string
	serve func(context.Context) error
}

func (a actor) String() string                  { return a.name }
func (a actor) Serve(ctx context.Context) error { return a.serve(ctx) }

// rejoin makes a restarted member rejoin the gossip at the last known addresses. It needs no
// leader.
func (c *Cluster) rejoin(ctx context.Context) error {
	if c.ring.Certificate() == nil || !c.Known() {
		return suture.ErrDoNotRestart // keepJoined does it when the node is admitted
	}
	var addresses []string
	for _, p := range c.peers.all() {
		if p.Gossip != "" && c.isMember(p.ID) {
			addresses = append(addresses, p.Gossip)
		}
	}
	if len(addresses) > 0 {
		if _, err := c.gossip.Join(ctx, addresses); err != nil && ctx.Err() == nil {
			c.log.Debug("no member responds at its last known address", "err", err)
		}
	}
	return suture.ErrDoNotRestart
}

// RPC returns the cluster port and a client for it, so that other packages can add their own
// handlers.
func (c *Cluster) RPC() (*rpc.Mux, *rpc.Client) { return c.mux, c.client }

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
	if group := c.raft.group(); group != nil {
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
	c.once.Do(func() {
		if c.gossip != nil && c.others() {
			ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
			if err := c.gossip.Leave(ctx); err != nil {
				c.log.Debug("cannot notify members that this node is stopping", "err", err)
			}
			cancel()
		}
		c.err = c.raft.leave(false)
		c.cancel()
		for i := len(c.undo) - 1; i >= 0; i-- {
			if err := c.undo[i](); err != nil && !errors.Is(err, net.ErrClosed) {
				c.err = errors.Join(c.err, err)
			}
		}
		c.work.Wait()
	})
	return c.err
}

// others reports whether any other member is running.
func (c *Cluster) others() bool {
	for _, m := range c.gossip.Members() {
		if !m.Self && m.State.Present() {
			return true
		}
	}
	return false
}

const (
	pathReport  = "/v1/report"  // returns a node's [Report]
	pathRecheck = "/v1/recheck" // makes a node request its admission again
)

// registerHandlers registers the handlers for requests of other nodes.
func (c *Cluster) registerHandlers() {
	deltas := replication.NewServer(c.deltas, c.replica.View)
	m := c.mux
	m.Handle(replication.DeltasPath, rpc.Func(0, func(ctx context.Context, req replication.DeltasRequest) (replication.DeltasAnswer, error) {
		if req.From == onlyVersion {
			return c.leaderVersion(ctx, c.raft.group())
		}
		return deltas.Deltas(ctx, req)
	}))
	m.Handle(replication.SnapshotPath, rpc.StreamFunc(0, func(ctx context.Context, _ struct{}, w rpc.StreamWriter) error {
		err := deltas.Snapshot(ctx, w)
		if errors.Is(err, replication.ErrBusy) {
			return rpc.Errorf(rpc.CodeUnavailable, "%v", err)
		}
		return err
	}))
	m.Handle(pathPropose, rpc.Func(catalog.MaxCommandBytes+1<<10, c.handleProposals))
	m.Handle(pathAdmit, rpc.Func(0, c.handleAdmission))
	m.Handle(pathCertificate, rpc.Func(0, c.handleCertificate))
	m.Handle(pathPromote, rpc.Func(0, c.handlePromotion))
	m.Handle(pathDemote, rpc.Func(0, c.handleDemotion))
	m.Handle(pathReport, rpc.Func(0, func(context.Context, struct{}) (Report, error) { return c.Report(), nil }))
	m.Handle(pathRecheck, rpc.Func(0, func(context.Context, struct{}) (struct{}, error) { c.recheck(); return struct{}{}, nil }))
	m.Handle(pathDepart, rpc.Func(0, c.handleDeparture))
	m.Handle(pathRotate, rpc.Func(0, c.handleRotation))
	m.Handle(pathNextAuthority, rpc.Func(0, c.handleNextAuthority))
	m.Handle(pathAuthorities, rpc.Func(0, c.handleAuthorities))
	m.HandleJoin(rpc.JoinFunc(c.ring, c.handleJoin))
}

// Stream calls a streaming handler of another node; see [rpc.Client.Stream].
func (c *Cluster) Stream(ctx context.Context, node, path string, in any) (io.ReadCloser, error) {
	return c.client.Stream(ctx, rpc.Peer{ID: node}, path, in)
}
