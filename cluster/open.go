package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// Open starts this node's part of the cluster: keys, listeners and the data on disk. It returns once the node serves its last
// known catalog, without waiting for other nodes. A cluster of one is then writable; a node in a larger cluster accepts writes
// once it has found the leader. Only a node that joins for the first time has no catalog yet: wait for [Cluster.Joined].
//
// The caller supervises [Cluster.Services]. Errors: a *[member.Refusal] with the remedy, and errors of
// the listeners, the disk and keys.
func Open(opts Options) (_ *Cluster, err error) {
	c := newUnopened(opts)
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close(context.Background()))
		}
	}()

	if err := os.MkdirAll(opts.Dir, 0o700); err != nil {
		return nil, err
	}
	if exists(filepath.Join(opts.Dir, restoringFileName)) {
		return nil, interruptedRestore(opts.Dir)
	}
	if err := removeSurvivorBackup(opts.Dir); err != nil {
		return nil, err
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
			return nil, &member.Refusal{Reason: fmt.Sprintf("the first start in %s began to create a new cluster, and didn't finish. To finish it, start once without --join. To join another cluster, start with an empty --data-dir and a copy of a member's %s", opts.Dir, keyFileName)}
		}
		kind = firstNode
	}

	if err := c.openNetwork(); err != nil {
		return nil, err
	}
	if err := c.openDuties(); err != nil {
		return nil, err
	}
	if err := c.openRaft(kind); err != nil {
		return nil, err
	}
	if err := c.endCreation(); err != nil {
		return nil, err
	}

	if c.Known() {
		c.updateAllUpgraded(c.View())
	}
	return c, nil
}

// newUnopened returns a Cluster without keys, files or ports. It can be closed.
func newUnopened(opts Options) *Cluster {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}

	c := &Cluster{
		opts:       opts,
		log:        opts.Logger.With("component", "cluster"),
		started:    time.Now(),
		deltas:     replication.NewLog(0, 0),
		joinAgain:  make(chan struct{}, 1),
		admitted:   make(chan struct{}),
		replacedBy: make(chan error, 1),
		failed:     make(chan error, 1),
		woken:      make(chan struct{}, 1),
		renewNow:   make(chan struct{}, 1),
	}
	c.raft.c = c
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// openCatalog opens the catalog on disk.
func (c *Cluster) openCatalog() (err error) {
	clusterID := c.ring.Key().ClusterID
	c.peers = openPeers(c.opts.Dir)

	c.replica, err = replication.Open(replication.Options{
		Dir:        c.opts.Dir,
		ClusterID:  clusterID,
		NodeID:     c.opts.NodeID,
		Log:        c.deltas,
		OnCommit:   c.viewChanged,
		Sign:       c.ring.Sign,
		Gossip:     broadcasts{c},
		Fetch:      fetcher{c},
		Logger:     c.opts.Logger,
		Registerer: c.opts.Registerer,
	})
	if err != nil {
		return err
	}
	c.onClose(c.replica.Close)
	return nil
}

// openNetwork opens the two ports. It doesn't contact other nodes.
func (c *Cluster) openNetwork() (err error) {
	c.host, err = advertised(c.opts.Advertise, c.opts.GossipListen)
	if err != nil {
		return err
	}

	c.listener, err = listen(c.opts.ClusterListen)
	if err != nil {
		return fmt.Errorf("--cluster-listen %s: %w", c.opts.ClusterListen, err)
	}
	c.onClose(c.listener.Close)
	c.address = withPort(netip.AddrPortFrom(c.host, 0), portOf(c.listener.Addr()))

	c.client = rpc.NewClient(rpc.ClientOptions{
		Keyring:    c.ring,
		Allowed:    c.allowed,
		Resolve:    c.resolve,
		Dial:       dial,
		Logger:     c.opts.Logger,
		Registerer: c.opts.Registerer,
	})
	c.onClose(c.client.Close)

	c.mux = rpc.NewMux(rpc.MuxOptions{
		Keyring:    c.ring,
		Allowed:    c.allowed,
		Votes:      c.checkVote,
		Logger:     c.opts.Logger,
		Registerer: c.opts.Registerer,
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

// openRaft starts raft if this node creates the cluster or has a log.
func (c *Cluster) openRaft(kind startKind) error {
	if err := consensus.FinishRemoval(c.opts.Dir); err != nil {
		return err
	}

	hasLog := consensus.Exists(c.opts.Dir)
	if kind == firstNode && !hasLog && c.Known() {
		kind = restart // the node has a catalog but has lost its log; a new log would replace that catalog with an empty one
	}

	wasVoter := kind == restart && hasLog
	if kind == firstNode || wasVoter {
		if err := c.raft.reopen(); err != nil {
			return err
		}
	}

	if kind == firstNode || c.Alone() {
		return c.initSingleNode()
	}
	return nil
}
