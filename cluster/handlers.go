package cluster

import (
	"context"
	"errors"
	"io"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

const (
	pathReport  = "/v1/report"  // returns a node's [Report]
	pathRecheck = "/v1/recheck" // makes a node request its admission again
)

// registerHandlers registers the handlers for requests of other nodes.
func (c *Cluster) registerHandlers() {
	m := c.mux

	// The catalog.
	deltas := replication.NewServer(c.deltas, c.replica.View)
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

	// Members.
	m.Handle(pathAdmit, rpc.Func(0, c.handleAdmission))
	m.Handle(pathDepart, rpc.Func(0, c.handleDeparture))
	m.Handle(pathPromote, rpc.Func(0, c.handlePromotion))
	m.Handle(pathDemote, rpc.Func(0, c.handleDemotion))
	m.Handle(pathCallBack, rpc.Func(0, c.handleCallBack))
	m.Handle(pathReport, rpc.Func(0, func(context.Context, struct{}) (member.Report, error) {
		return c.Report(), nil
	}))
	m.Handle(pathRecheck, rpc.Func(0, func(context.Context, struct{}) (struct{}, error) {
		c.recheckAdmission()
		return struct{}{}, nil
	}))

	// Keys and certificates.
	m.Handle(pathCertificate, rpc.Func(0, c.handleCertificate))
	m.Handle(pathRotate, rpc.Func(0, c.handleRotation))
	m.Handle(pathNextAuthority, rpc.Func(0, c.handleNextAuthority))
	m.Handle(pathAuthorities, rpc.Func(0, c.handleAuthorities))

	// Nodes that authenticate with the cluster key instead of a certificate.
	m.HandleJoin(rpc.JoinFunc(c.ring, c.handleJoin))
}

// RPC returns the cluster port and a client for it, so that other packages can add their own
// handlers.
func (c *Cluster) RPC() (*rpc.Mux, *rpc.Client) { return c.mux, c.client }

// Stream calls a streaming handler of another node; see [rpc.Client.Stream].
func (c *Cluster) Stream(ctx context.Context, node, path string, in any) (io.ReadCloser, error) {
	return c.client.Stream(ctx, rpc.Peer{ID: node}, path, in)
}
