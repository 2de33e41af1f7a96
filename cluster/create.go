package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// creatingPath returns the path of a file that contains the ID of a new cluster until its first start has succeeded. After a
// failed start, the node would otherwise look like a voter that has lost its log, which must never create a new log.
func (c *Cluster) creatingPath() string { return filepath.Join(c.opts.Dir, "creating") }

// beginCreation marks the cluster as unfinished, and issues its first certificate.
func (c *Cluster) beginCreation() error {
	if err := durable.WriteFile(c.creatingPath(), []byte(c.ring.Key().ClusterID)); err != nil {
		return err
	}
	return c.signSelf()
}

// creating reports whether this node has begun to create its cluster, and has no catalog yet. It compares cluster IDs, so that a
// marker file from before a restore doesn't count: a restored cluster has a new ID.
func (c *Cluster) creating() bool {
	id, _ := os.ReadFile(c.creatingPath()) // usually missing
	return string(id) == c.ring.Key().ClusterID && !c.Known()
}

// endCreation deletes the marker file that beginCreation wrote, if it exists.
func (c *Cluster) endCreation() error {
	if !exists(c.creatingPath()) {
		return nil
	}
	return durable.Remove(c.creatingPath())
}

// pausedFileName marks a data directory for [CreatePaused].
const pausedFileName = "create-paused"

// CreatePaused makes a cluster that is created in a data directory begin with [catalog.Setup.Paused].
func CreatePaused(dir string) error {
	return durable.WriteFile(filepath.Join(dir, pausedFileName), nil)
}

// aloneTimeout limits how long a single-node cluster may take to update its catalog at startup.
const aloneTimeout = 30 * time.Second

// initSingleNode updates the catalog of a cluster of one at its start: it adds the cluster's and
// this node's records if they are missing, and updates the node's name, region and address.
func (c *Cluster) initSingleNode() error {
	group := c.raft.group()
	if group == nil || len(group.Servers()) != 1 {
		return nil // this node has lost its raft log, or the catalog on disk doesn't include the other voters yet
	}

	ctx, cancel := context.WithTimeout(c.ctx, aloneTimeout)
	defer cancel()

	view := c.View()
	ops := append(c.clusterRecordOps(view), c.ownRecordOps(view)...)
	if len(ops) > 0 {
		result, err := c.commit(ctx, c.command(ops...))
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

// clusterRecordOps returns the operations that add the cluster's record, or none if it exists.
func (c *Cluster) clusterRecordOps(view *catalog.View) []catalog.Op {
	if view.Cluster() != nil {
		return nil
	}

	record := &catalog.Cluster{
		ID:            catalog.ClusterObject,
		ClusterID:     c.ring.Key().ClusterID,
		KeyGeneration: c.ring.Key().Generation(),
		Authorities:   c.ring.Authorities(),
		Format:        cmp.Or(c.opts.firstFormat, catalog.Format),
	}
	ops := []catalog.Op{{Cluster: record, IfVersion: new(uint64)}}

	if view.Count(catalog.KindDataKey) == 0 { // in a running cluster, maintainDataKeys creates a missing data key
		ops = append(ops, catalog.Op{DataKey: c.sealer.NewDataKey(), IfVersion: new(uint64)})
	}
	if exists(filepath.Join(c.opts.Dir, pausedFileName)) {
		setup := view.Setup()
		setup.Paused = true
		ops = append(ops, setup.Op())
	}
	return ops
}

// ownRecordOps returns the operation that lists this node as a voter, or none if its record is correct.
func (c *Cluster) ownRecordOps(view *catalog.View) []catalog.Op {
	node := &catalog.Node{
		ID:        c.opts.NodeID,
		Name:      c.opts.Name,
		Region:    c.opts.Region,
		State:     catalog.NodeMember,
		PublicKey: c.ring.PublicKey(),
		Voter:     true,
	}

	known := view.NodeByID(c.opts.NodeID)
	if known != nil {
		if known.Voter && sameListing(known, node) {
			return nil
		}
		node.Meta = known.Meta
	}
	return []catalog.Op{{Node: node, IfVersion: versionOf(known)}}
}
