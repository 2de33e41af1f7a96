package cluster

import (
	"context"
	"errors"

	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// Paths of the leader's requests that change whether a node is a voter.
const (
	pathPromote = "/v1/voter/promote"
	pathDemote  = "/v1/voter/demote"
)

// voterRequest promotes or demotes a node. It carries the node's new certificate and, for a promotion, the keys that only voters
// hold. The leader's first request contains no certificate, and the node answers with a certificate request.
type voterRequest struct {
	Certificate []byte   `json:"certificate,omitempty"`
	Authorities [][]byte `json:"authorities,omitempty"` // trusted ones, DER
	Signers     [][]byte `json:"signers,omitempty"`     // private keys of authorities, encrypted with the cluster key

	// CatalogVersion is the version at which the leader decided.
	CatalogVersion uint64 `json:"catalog_version,omitempty"`
}

type voterAnswer struct {
	CSR   []byte `json:"csr,omitempty"`
	Index uint64 `json:"index"`           // see [consensus.Consensus.Progress]
	Bytes uint64 `json:"bytes,omitempty"` // likewise
}

func progressOf(group *consensus.Consensus) (a voterAnswer) {
	a.Index, a.Bytes = group.Progress()
	return a
}

// handlePromotion starts raft on this node, so that the leader can add it.
func (c *Cluster) handlePromotion(ctx context.Context, in voterRequest) (voterAnswer, error) {
	if err := c.fromVoter(ctx); err != nil {
		return voterAnswer{}, err
	}
	if err := c.raft.dropUnusable(in.CatalogVersion); err != nil {
		return voterAnswer{}, err
	}

	// Voters with an older catalog would reject a certificate from before this node last lost its vote.
	id := c.ring.Identity()
	group := c.raft.group()
	hasVoterCertificate := id.Voter && c.checkVote(id) == nil
	if group != nil && hasVoterCertificate && c.ring.Authority() != nil {
		return progressOf(group), nil
	}

	if len(in.Certificate) == 0 {
		csr, err := c.ring.CSR()
		return voterAnswer{CSR: csr}, err
	}

	if err := c.addAuthorities(in.Signers); err != nil {
		return voterAnswer{}, err
	}
	if err := errors.Join(c.ring.SetAuthorities(in.Authorities), c.ring.SetCertificate(in.Certificate)); err != nil {
		return voterAnswer{}, err
	}
	c.reportKey() // a rotation may be waiting for this certificate
	c.dropConnections()

	if err := c.raft.open(true); err != nil {
		return voterAnswer{}, err
	}
	c.log.Info("joined the consensus group as a future voter")
	return progressOf(c.raft.group()), nil
}

// handleDemotion stops raft on this node and deletes what only voters have.
func (c *Cluster) handleDemotion(ctx context.Context, in voterRequest) (voterAnswer, error) {
	if err := c.fromVoter(ctx); err != nil {
		return voterAnswer{}, err
	}

	// A delayed request from a former leader must not delete a log that the current leader relies on.
	self := c.View().NodeByID(c.opts.NodeID)
	votesInNewerCatalog := self != nil && self.Voter && in.CatalogVersion < self.Version
	if votesInNewerCatalog {
		return voterAnswer{}, rpc.Errorf(rpc.CodeUnavailable, "the request is outdated: this node is a voter in a newer catalog")
	}

	if len(in.Certificate) == 0 {
		if c.raft.group() != nil {
			c.log.Info("leaving the consensus group")
		}
		if err := c.raft.leave(true); err != nil {
			return voterAnswer{}, err
		}
		csr, err := c.ring.CSR()
		return voterAnswer{CSR: csr}, err
	}

	err := errors.Join(c.ring.SetAuthorities(in.Authorities), c.ring.SetCertificate(in.Certificate))
	c.reportKey()
	c.dropConnections()
	return voterAnswer{}, err
}

// dropConnections closes all connections, so that new ones use the new certificate.
func (c *Cluster) dropConnections() {
	for _, m := range c.nearest() {
		c.client.Forget(m.ID)
	}
}
