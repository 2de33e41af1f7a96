package cluster

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/waitlock"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// admitAttempts limits how often an admission is decided again because of concurrent changes.
const admitAttempts = 5

// admissions is the leader's state for admitting nodes. Admissions run concurrently: each is a conditional
// change of the catalog, so raft orders them.
type admissions struct {
	// format is held for reading while a node's record is proposed, and for writing while the catalog's format is raised.
	// Otherwise, the leader could find that all members read a newer format, admit B of the previous
	// release, and then switch to a format that B can't read.
	format waitlock.Mutex
}

// handleJoin handles the request of a node that has proven to have the cluster key. The leader
// admits it; other members forward the request to the leader.
func (c *Cluster) handleJoin(ctx context.Context, in rpc.JoinRequest) (rpc.JoinAnswer, error) {
	if in.ClusterID != c.ring.Key().ClusterID {
		return rpc.JoinAnswer{}, rpc.Errorf(rpc.CodeOtherCluster,
			"this is cluster %s, but the node belongs to cluster %s; set --join to a member of its own cluster, or start it with an empty --data-dir",
			c.ring.Key().ClusterID, in.ClusterID)
	}

	offset := in.Clock.Sub(c.now()) // measured here, because forwarding the request takes time
	offset = distanceFromMedian(offset, c.clockOffsets(ctx))

	if c.Leader() == "" {
		node := c.returningMember(in)
		if node != nil {
			c.contactReturning(in)
			if out, ok := c.certifyStranded(in, node); ok {
				return out, nil
			}
		}
	}

	var out rpc.JoinAnswer
	err := c.retryOnLeader(ctx, func() (err error) {
		out, err = c.admit(ctx, in, offset)
		return err
	}, func(ctx context.Context, peer rpc.Peer) error {
		return c.client.Call(ctx, peer, pathAdmit, admission{in, offset}, &out)
	})
	if err != nil && ctx.Err() != nil {
		err = rpc.Errorf(rpc.CodeUnavailable, "%v; the node keeps trying", err)
	}
	return out, err
}

// returningMember returns the member that a request is from, or nil if it is from another node.
func (c *Cluster) returningMember(in rpc.JoinRequest) *catalog.Node {
	node := c.View().NodeByID(in.NodeID)
	if node == nil || node.State != catalog.NodeMember {
		return nil
	}

	key, err := keys.RequestKey(in.CSR)
	if err != nil || !key.Equal(ed25519.PublicKey(node.PublicKey)) {
		return nil
	}
	return node
}

// certifyStranded issues a certificate without a leader, and reports whether it did.
//
// Suppose that voter B is off during a forced rotation, and its operator gives it the new key. Voter C fails. A needs B's vote to
// become the leader, but rejects B's certificate, which is from the old authority.
func (c *Cluster) certifyStranded(in rpc.JoinRequest, node *catalog.Node) (rpc.JoinAnswer, bool) {
	key := c.ring.Key()
	if !in.Stranded || !node.Voter || in.KeyGeneration != key.Newest() {
		return rpc.JoinAnswer{}, false
	}

	cert, err := c.certify(node, in.CSR) // fails unless this node is a voter
	answer := rpc.JoinAnswer{
		ClusterID:       key.ClusterID,
		Certificate:     cert,
		Authorities:     c.ring.Authorities(),
		OnlyCertificate: true,
	}
	return answer, err == nil
}

// contactReturning contacts the gossip port of a member that asks to be admitted while there is no leader. After all nodes have
// restarted at new addresses, this is how voters find each other, so that they can elect a leader.
func (c *Cluster) contactReturning(in rpc.JoinRequest) {
	if c.isRunning(in.NodeID) {
		return
	}

	c.work.Go(func() {
		if _, err := c.gossip.Join(c.ctx, []string{in.GossipAddress}); err != nil && c.ctx.Err() == nil {
			c.log.Debug("cannot reach the gossip port of a returning member", "peer", in.NodeID, "err", err)
		}
	})
}

const pathAdmit = "/v1/admit"

// admission is a join request that a member forwards to the leader.
type admission struct {
	Request rpc.JoinRequest `json:"request"`
	Offset  time.Duration   `json:"offset"` // how far the node's clock is from the members' median
}

// handleAdmission handles a forwarded join request on the leader.
func (c *Cluster) handleAdmission(ctx context.Context, in admission) (rpc.JoinAnswer, error) {
	if !c.leads() {
		return rpc.JoinAnswer{}, errNotLeader
	}
	return c.admit(ctx, in.Request, in.Offset)
}

// admit decides on the leader whether a node may join, and issues its certificate.
func (c *Cluster) admit(ctx context.Context, in rpc.JoinRequest, offset time.Duration) (rpc.JoinAnswer, error) {
	key, err := keys.RequestKey(in.CSR)
	if err != nil {
		return rpc.JoinAnswer{}, rpc.Errorf(rpc.CodeBadRequest, "%v", err)
	}

	if err := c.checkCompatible(in, offset); err != nil {
		c.log.Info("join refused", "peer", in.NodeID, "reason", err)
		return rpc.JoinAnswer{}, err
	}
	if err := c.checkCopy(ctx, in); err != nil {
		c.log.Warn("rejected a copy of a running node", "peer", in.NodeID, "reason", err)
		return rpc.JoinAnswer{}, err
	}
	if err := c.replacePredecessor(ctx, in); err != nil {
		c.log.Debug("a new node waits", "peer", in.NodeID, "reason", err)
		return rpc.JoinAnswer{}, err
	}

	version, err := c.commitAdmission(ctx, in, key)
	if err != nil {
		return rpc.JoinAnswer{}, err
	}
	if version == 0 {
		return rpc.JoinAnswer{}, rpc.Errorf(rpc.CodeUnavailable, "too many nodes are joining or leaving at once; the node keeps trying")
	}
	return c.admissionAnswer(in, version)
}

// commitAdmission writes a node's record, and returns a version of the catalog that has it. The version is zero
// if every attempt conflicted with another change.
func (c *Cluster) commitAdmission(ctx context.Context, in rpc.JoinRequest, key ed25519.PublicKey) (uint64, error) {
	for range admitAttempts {
		view := c.View()
		node, refused := decideAdmission(view, in, key, c.isRunning)
		if refused != nil {
			c.log.Info("join refused", "peer", in.NodeID, "reason", refused.Message)
			return 0, refused
		}
		if node == nil { // the catalog is already correct
			return view.Version(), c.checkFormat(in)
		}

		op := catalog.Op{Node: node, IfVersion: versionOf(view.NodeByID(node.ID))}
		result, err := c.commitNodeRecord(ctx, in, c.command(op))
		if rpc.CodeOf(err) == rpc.CodeVersion {
			return 0, err
		}
		if err != nil {
			return 0, rpc.Errorf(codeNotLeader, "%v", err)
		}
		if len(result.Errors) == 0 {
			c.log.Info("node admitted", "peer", in.NodeID, "name", in.Name, "region", in.Region, "version", in.Version)
			return result.Version, nil
		}
		// The node was changed concurrently, or the view is outdated: decide again.
	}
	return 0, nil
}

// commitNodeRecord is [Cluster.commit] for the command that admits a node. It fails with [rpc.CodeVersion] if the node
// can't read the catalog's format.
func (c *Cluster) commitNodeRecord(ctx context.Context, in rpc.JoinRequest, cmd *catalog.Command) (catalog.Result, error) {
	group := c.raft.group()
	if group == nil {
		return catalog.Result{}, consensus.ErrNotLeader
	}

	// Each attempt takes the lock itself, because raising the format between two attempts takes it for writing.
	return c.proposeRaisingFormat(ctx, group, func() (catalog.Result, error) {
		c.admissions.format.RLock()
		defer c.admissions.format.RUnlock()

		if err := c.checkFormat(in); err != nil {
			return catalog.Result{}, err
		}
		return group.Propose(ctx, cmd)
	})
}

// copyTimeout is how long a node may take to confirm that it still runs at its previous
// address.
const copyTimeout = 2 * time.Second

// checkCopy rejects a node that also responds at another address, because it was started
// from a copy of its data directory. Two nodes with one identity would vote twice, and the
// events of one of them would never be read.
func (c *Cluster) checkCopy(ctx context.Context, in rpc.JoinRequest) error {
	at, started := c.address, c.started
	if in.NodeID != c.opts.NodeID {
		at = c.peers.get(in.NodeID).Cluster
		if at == "" || at == in.ClusterAddress {
			return nil
		}

		ctx, cancel := context.WithTimeout(ctx, copyTimeout)
		defer cancel()
		var r member.Report
		if err := c.client.Call(ctx, rpc.Peer{ID: in.NodeID, Address: at}, pathReport, struct{}{}, &r); err != nil {
			return nil // it runs at the new address only
		}
		started = r.Started
	}

	if started.Equal(in.Started) {
		return nil // one node with two addresses
	}
	return rpc.Errorf(rpc.CodeCopy,
		"this node (%s) is already running at %s. To move it, stop it there first. A copied data directory can't be used for a second node; start that one with an empty --data-dir", in.NodeID, at)
}

// checkCompatible rejects nodes with an incompatible version or a wrong clock.
func (c *Cluster) checkCompatible(in rpc.JoinRequest, offset time.Duration) error {
	if !keys.ValidNodeID(in.NodeID) {
		return rpc.Errorf(rpc.CodeBadRequest, "%q is not a node ID; restore the file node.id, or start with an empty --data-dir", in.NodeID)
	}
	if err := c.checkFormat(in); err != nil {
		return err
	}
	return c.checkClock(in, offset)
}

// checkClock rejects a new node whose clock is too far off. For a known node, it only logs the offset; see maxClockOff.
func (c *Cluster) checkClock(in rpc.JoinRequest, offset time.Duration) error {
	if offset.Abs() <= maxClockOff {
		return nil
	}

	known := c.View().NodeByID(in.NodeID)
	if known != nil && known.State != catalog.NodeRemoved {
		c.log.Error("the clock of a node differs from the other members' clocks; correct it", "peer", in.NodeID, "name", known.Name, "offset", offset)
		return nil
	}

	side := "ahead of"
	if offset < 0 {
		side = "behind"
	}
	return rpc.Errorf(rpc.CodeClockOff,
		"the node's clock is %v %s the cluster's, and the limit is %v; correct it, and keep it synchronized with chrony or systemd-timesyncd",
		offset.Abs().Round(time.Millisecond), side, maxClockOff)
}

// checkFormat rejects a node that can't read the format in which the catalog is written.
func (c *Cluster) checkFormat(in rpc.JoinRequest) error {
	written := max(c.View().Format(), catalog.OldestFormat)
	if in.Formats.Min > written || in.Formats.Max < written {
		return rpc.Errorf(rpc.CodeVersion,
			"the node (%s) reads catalog formats %d to %d, but this cluster (%s) writes format %d; upgrade the older one, so that both run the same version",
			in.Version, in.Formats.Min, in.Formats.Max, c.opts.Version, written)
	}
	return nil
}

// removedReason returns the error message for a removed node.
func removedReason(id string) string {
	return fmt.Sprintf("this node (%s) was permanently removed from the cluster. To join as a new node, "+
		"start it with a different, empty --data-dir. Keep the old directory if it may have events that no other node has", id)
}

// decideAdmission returns the node's new record in the catalog, or nil if the current one is
// correct, or the reason why the node may not join. present reports whether another node is running.
func decideAdmission(view *catalog.View, in rpc.JoinRequest, key ed25519.PublicKey, present func(id string) bool) (*catalog.Node, *rpc.Error) {
	known := view.NodeByID(in.NodeID)
	if known != nil && known.State == catalog.NodeRemoved { // check this before the name, which another node may have taken
		return nil, rpc.Errorf(rpc.CodeRemoved, "%s", removedReason(in.NodeID))
	}

	other := view.NodeByName(in.Name)
	if isReplaced(in, known, other) {
		return decideReplaced(in, key, known, other)
	}
	if other != nil && other.ID != in.NodeID {
		remedy := "choose another --name"
		if !present(other.ID) {
			remedy += fmt.Sprintf(". If that node is permanently lost, first run `tallygate remove %s` on a member", in.Name)
		}
		return nil, rpc.Errorf(rpc.CodeNameTaken, "the name %q belongs to another node (%s, region %s); %s", in.Name, other.ID, other.Region, remedy)
	}

	node := &catalog.Node{
		ID:        in.NodeID,
		Name:      in.Name,
		Region:    in.Region,
		State:     catalog.NodeMember,
		PublicKey: key,
	}
	if known == nil {
		return node, nil
	}
	if !bytes.Equal(known.PublicKey, key) {
		return nil, rpc.Errorf(rpc.CodeOtherKey,
			"the private key of node %s has changed; restore its complete data directory, or start with an empty one", in.NodeID)
	}

	node.Voter, node.Unseated, node.Meta = known.Voter, known.Unseated, known.Meta
	if sameListing(known, node) {
		return nil, nil
	}
	return node, nil
}

// sameListing reports whether two records of a node have the same name, region and state.
func sameListing(a, b *catalog.Node) bool {
	return a.Name == b.Name && a.Region == b.Region && a.State == b.State
}

// admissionAnswer returns the response to an admitted node.
func (c *Cluster) admissionAnswer(in rpc.JoinRequest, version uint64) (rpc.JoinAnswer, error) {
	view := c.View()
	node := view.NodeByID(in.NodeID)
	if node == nil {
		return rpc.JoinAnswer{}, rpc.Errorf(rpc.CodeUnavailable, "the node was admitted but is not visible to the cluster yet; it keeps trying")
	}

	cert, err := c.certify(node, in.CSR)
	if err != nil {
		return rpc.JoinAnswer{}, err
	}
	out := rpc.JoinAnswer{
		ClusterID:      c.ring.Key().ClusterID,
		Certificate:    cert,
		Authorities:    c.ring.Authorities(),
		CatalogVersion: version,
		Clock:          time.Now(),
		Formats:        rpc.Formats{Min: 1, Max: view.Format()},
	}

	successor := view.NodeByName(in.Name)
	if isReplaced(in, node, successor) {
		out.Replaced, out.Name = replacedReason(node, successor), node.Name
	}

	current := c.ring.Key()
	if in.KeyGeneration < current.Newest() {
		// The node has proven that it knows an older generation of the key, so the new key is encrypted with that generation.
		if old, err := current.Using(in.KeyGeneration); err == nil {
			out.SealedKey = old.SealNext(current)
		}
	}

	out.Members = c.membersToContact(view, in.NodeID)
	return out, nil
}

// membersToContact returns the running members whose gossip an admitted node joins.
func (c *Cluster) membersToContact(view *catalog.View, admittedID string) (list []rpc.JoinMember) {
	for _, m := range c.gossip.Members() {
		n := view.NodeByID(m.ID)
		isMember := n != nil && n.State == catalog.NodeMember
		if m.ID == admittedID || !m.State.Present() || !isMember {
			continue
		}

		list = append(list, rpc.JoinMember{
			ID:             m.ID,
			Name:           m.Name,
			Region:         m.Region,
			Voter:          c.votes(m.ID),
			GossipAddress:  m.Address.String(),
			ClusterAddress: withPort(m.Address, m.ClusterPort),
		})
	}
	return list
}
