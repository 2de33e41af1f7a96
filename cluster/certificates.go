package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

const pathCertificate = "/v1/certificate"

// certificateRequest asks the leader for a certificate of the node that sends it.
type certificateRequest struct {
	CSR []byte `json:"csr"`
}

type certificateAnswer struct {
	Certificate []byte   `json:"certificate"`
	Authorities [][]byte `json:"authorities"`
}

// Intervals of the renewal.
const (
	renewCheck = 5 * time.Second // between checks; short, because the clock may be changed at any time
	renewMax   = time.Minute     // maximum pause after a failure

	// renewAgain is the first pause after a failure. It is short because a rotation waits for each
	// node, and may need two attempts: if the leader still uses the old key, it signs with the old
	// authority.
	renewAgain = time.Second
)

// renewCertificates renews the certificate after two thirds of its lifetime, when it has expired,
// and when the cluster uses another authority.
func (c *Cluster) renewCertificates(ctx context.Context) error {
	retry := renewAgain
	for {
		pause := renewCheck
		if c.ring.Certificate() != nil && c.ring.NeedsRenewal(time.Now()) {
			err := c.renew(ctx)
			switch {
			case err != nil && ctx.Err() == nil:
				c.log.Warn("cannot renew this node's certificate; retrying", "err", err, "expires", c.ring.Certificate().NotAfter)
				pause, retry = retry, min(2*retry, renewMax)
			case c.ring.RenewAt().IsZero():
				pause = renewAgain
			default:
				retry = renewAgain
			}
		}

		select {
		case <-time.After(pause):
		case <-c.renewNow:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// errExpired is returned while this node can't renew its certificate in the usual way.
var errExpired = errors.New("this node's certificate has expired, so other members reject it; requesting a new one with the cluster key")

// renew gets a new certificate from the leader, which may be this node.
//
// The leader rejects expired certificates, and if all nodes were off, there is no leader until the
// voters accept each other. So a voter replaces its own expired certificate, and other nodes join
// again, which only requires the cluster key.
func (c *Cluster) renew(ctx context.Context) error {
	if c.ring.Expired(time.Now()) {
		if c.ring.Authority() == nil {
			c.recheckAdmission()
			return errExpired
		}
		if err := c.signSelf(); err != nil {
			return err
		}
		c.log.Info("expired certificate replaced", "expires", c.ring.Certificate().NotAfter)
		return nil
	}

	csr, err := c.ring.CSR()
	if err != nil {
		return err
	}
	old := c.ring.Certificate()
	out, err := c.requestCertificate(ctx, csr)
	if err != nil {
		if c.ring.RenewAt().IsZero() {
			c.recheckAdmission() // the others may no longer trust the certificate's authority
		}
		return err
	}
	if !old.Equal(c.ring.Certificate()) {
		return errors.New("this node's role changed in the meantime")
	}

	if err := c.ring.SetAuthorities(out.Authorities); err != nil {
		return err
	}
	if err := c.ring.SetCertificate(out.Certificate); err != nil {
		return err
	}

	c.reportKey()
	c.wake()
	c.log.Info("certificate renewed", "expires", c.ring.Certificate().NotAfter)
	return nil
}

// requestCertificate asks the leader once.
func (c *Cluster) requestCertificate(ctx context.Context, csr []byte) (out certificateAnswer, err error) {
	leaderID := c.Leader()
	switch leaderID {
	case c.opts.NodeID:
		return c.issueCertificate(c.opts.NodeID, csr)
	case "":
		return out, member.ErrNoLeader
	}

	err = c.client.Call(ctx, rpc.Peer{ID: leaderID}, pathCertificate, certificateRequest{csr}, &out)
	return out, err
}

// signSelf issues this node's own certificate, which only a voter can do. It is used for the cluster's first certificate, and to
// replace an expired certificate. The replacement grants no more rights than the old certificate, so a node that lost its vote
// while it was down doesn't regain the vote.
func (c *Cluster) signSelf() error {
	csr, err := c.ring.CSR()
	if err != nil {
		return err
	}
	authority := c.ring.Authority()
	if authority == nil {
		return errors.New("this node doesn't have the private key of the cluster's certificate authority")
	}

	id := c.ring.Identity()
	asVoter := id.Voter || c.ring.Certificate() == nil
	cert, err := authority.Sign(csr, id, asVoter, time.Now())
	if err != nil {
		return err
	}
	return c.ring.SetCertificate(cert)
}

// handleCertificate runs on the leader. It issues a certificate to a node whose connection proves
// that it is a member.
func (c *Cluster) handleCertificate(ctx context.Context, in certificateRequest) (certificateAnswer, error) {
	if !c.leads() {
		return certificateAnswer{}, errNotLeader
	}
	return c.issueCertificate(rpc.PeerFrom(ctx).ID, in.CSR)
}

// issueCertificate signs a member's certificate request, on the leader.
func (c *Cluster) issueCertificate(id string, csr []byte) (certificateAnswer, error) {
	node := c.View().NodeByID(id)
	if node == nil || node.State != catalog.NodeMember {
		return certificateAnswer{}, rpc.Errorf(rpc.CodeForbidden, "node %s is not a member", id)
	}

	as := *node
	group := c.raft.group()
	if group != nil && !as.Voter { // a future voter needs a voter's certificate to catch up through raft
		as.Voter = slices.ContainsFunc(group.Servers(), func(s consensus.Server) bool { return s.ID == id })
	}

	cert, err := c.certify(&as, csr)
	if err != nil {
		return certificateAnswer{}, fmt.Errorf("sign a certificate: %w", err)
	}
	return certificateAnswer{Certificate: cert, Authorities: c.ring.Authorities()}, nil
}

// certify signs a node's certificate according to its record in the catalog.
func (c *Cluster) certify(node *catalog.Node, csr []byte) ([]byte, error) {
	authority := c.ring.Authority()
	if authority == nil {
		return nil, rpc.Errorf(rpc.CodeUnavailable, "the leader doesn't have the key of the certificate authority yet; the node keeps trying")
	}

	identity := keys.NodeIdentity{
		ID:        node.ID,
		ClusterID: c.ring.Key().ClusterID,
		PublicKey: node.PublicKey,
		AsOf:      c.View().Version(),
	}
	return authority.Sign(csr, identity, node.Voter, time.Now())
}
