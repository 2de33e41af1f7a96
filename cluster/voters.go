package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/consensus/voters"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// raftMember runs raft while this node belongs to the consensus group. A node can join and
// leave the group while it runs.
type raftMember struct {
	c *Cluster

	current atomic.Pointer[consensus.Consensus] // nil if this node doesn't run raft

	mu   sync.Mutex // held during a change; guards the fields below
	stop context.CancelFunc
	work sync.WaitGroup // tasks that run with raft
}

// group returns nil if this node doesn't run raft.
func (s *raftMember) group() *consensus.Consensus { return s.current.Load() }

// open starts raft: with a new group, or as a member of the group on disk. If join is true, it
// waits for a leader to add this node.
func (s *raftMember) open(join bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.group() != nil {
		return nil
	}
	return s.start(join)
}

// start starts raft, which isn't running. mu is held.
func (s *raftMember) start(join bool) error {
	c := s.c
	voterState := &voterState{c: c}
	transport := rpc.NewRaftTransport(c.mux, c.client, c.opts.NodeID, c.address, consensus.NewLogger(c.log))
	opts := consensus.Options{
		Dir: c.opts.Dir, NodeID: c.opts.NodeID, Store: catalog.NewStore(), Known: c.replica.View(),
		OnApplied: voterState.applied, OnCommit: voterState.committed,
		Transport: transport,
		Join:      join, StallTimeout: c.opts.stall,
		Logger: c.opts.Logger, Registerer: c.opts.Registerer,
	}
	if c.opts.wrapTransport != nil {
		opts.Transport = c.opts.wrapTransport(transport)
	}

	group, err := consensus.Open(opts)
	if err != nil {
		return errors.Join(err, transport.Close())
	}
	ctx, stop := context.WithCancel(c.ctx)
	s.stop = stop
	s.current.Store(group)
	c.announceRole()
	s.work.Go(func() { s.follow(ctx, group) })
	s.work.Go(func() {
		if err := group.RunDuties(ctx, c.duties); err != nil && ctx.Err() == nil && !errors.Is(err, consensus.ErrClosed) {
			c.log.Error("leader duties are not running", "err", err)
		}
	})
	return nil
}

// leave stops raft. If forget is true, it also deletes what only voters have: the log, and the
// authority's private key.
func (s *raftMember) leave(forget bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	end := (*consensus.Consensus).Suspend
	if forget {
		end = (*consensus.Consensus).Close
	}
	err := s.halt(end)

	if forget {
		err = errors.Join(err, consensus.Remove(s.c.opts.Dir), s.c.ring.DropAuthority())
	}
	if err != nil {
		return fmt.Errorf("leave the consensus group: %w", err)
	}
	return nil
}

// halt stops raft with end, if it runs. mu is held.
func (s *raftMember) halt(end func(*consensus.Consensus) error) error {
	group := s.group()
	if group == nil {
		return nil
	}

	s.stop()
	s.work.Wait()
	err := end(group)

	s.current.Store(nil)
	s.c.replica.Follow()
	s.c.replica.Resume()
	s.c.announceRole()
	return err
}

// restartIfWedged starts raft again with the same files if nothing else lets this node accept changes.
// The node serves its catalog meanwhile. If raft doesn't start, the node continues like a voter that lost its log.
func (s *raftMember) restartIfWedged() {
	group := s.group()
	if group == nil || !errors.Is(group.Stuck(), consensus.ErrWedged) {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.group() != group {
		return // this node has lost its vote in the meantime
	}

	s.c.log.Error("restarting raft on this node", "err", consensus.ErrWedged)
	stopped := s.halt((*consensus.Consensus).Close)
	if err := errors.Join(stopped, s.start(true)); err != nil {
		s.c.log.Error("cannot restart raft; restart this node", "err", err)
	}
}

// dropUnusable deletes files of an earlier membership with which this node can't join the group of a
// leader with a catalog version: snapshots without a log, or a log from before a recovery. raft would
// continue that log without the recovery's snapshot, and this node would stay in the lost history.
func (s *raftMember) dropUnusable(version uint64) error {
	if group := s.group(); group != nil && catalog.Renumberings(group.Status().CatalogVersion) < catalog.Renumberings(version) {
		return s.leave(true)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.group() != nil || consensus.Exists(s.c.opts.Dir) {
		return nil
	}
	return consensus.Remove(s.c.opts.Dir)
}

// follow informs the other parts about changes of the leader.
func (s *raftMember) follow(ctx context.Context, group *consensus.Consensus) {
	c := s.c
	for {
		now, changed := group.Leadership()
		c.leader.learn(now.Leader, now.Term)
		if now.Leader == c.opts.NodeID {
			c.replica.Lead(now.Term)
			c.announceLead(now.Term)
		} else {
			c.replica.Follow()
			c.announceLead(0)
		}
		if now.Leader == "" {
			// When the leader returns, raft may not send missing entries for 10 s, because it waits
			// longer after each failure. Until then, other nodes provide the changes.
			c.replica.Resume()
		}
		select {
		case <-changed:
		case <-ctx.Done():
			c.announceLead(0)
			return
		}
	}
}

// Paths of the leader's requests that change whether a node is a voter.
const (
	pathPromote = "/v1/voter/promote"
	pathDemote  = "/v1/voter/demote"
)

// voterRequest contains what a voter needs in addition to other members, or what a former voter gets
// instead. The first request has no certificate, and its response asks for one.
type voterRequest struct {
	Certificate []byte   `json:"certificate,omitempty"`
	Authorities [][]byte `json:"authorities,omitempty"` // trusted ones, DER
	Signers     [][]byte `json:"signers,omitempty"`     // private keys of authorities, encrypted with the cluster key

	// CatalogVersion is the version at which the leader decided. Older versions don't send it.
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
	if group := c.raft.group(); group != nil && id.Voter && c.checkVote(id) == nil && c.ring.Authority() != nil {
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
	// A late request of a former leader must not delete a log that the current one counts on.
	if n := c.View().NodeByID(c.opts.NodeID); n != nil && n.Voter && in.CatalogVersion > 0 && in.CatalogVersion < n.Version {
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

// fromVoter rejects requests of nodes that are not voters.
func (c *Cluster) fromVoter(ctx context.Context) error {
	peer := rpc.PeerFrom(ctx)
	if !peer.Voter || !c.votes(peer.ID) {
		return rpc.Errorf(rpc.CodeForbidden, "node %s is not a voter", peer.ID)
	}
	return nil
}

// clusterAdapter implements [voters.Cluster] on the leader.
type clusterAdapter struct{ c *Cluster }

// Candidates implements [voters.Cluster].
func (a clusterAdapter) Candidates() []voters.Candidate {
	c := a.c
	var list []voters.Candidate
	for n := range c.View().Nodes() {
		if n.State != catalog.NodeMember {
			continue
		}
		v := voters.Candidate{ID: n.ID, Name: n.Name, Region: n.Region, Marked: n.Voter, Since: c.started}
		if m, ok := c.gossip.Member(n.ID); ok {
			v.Alive = m.State == membership.StateAlive || m.State == membership.StateDraining
			v.Since = m.Since
			v.Never = !m.Roles.Has(membership.RoleEligible)
			v.Open = m.Roles.Has(membership.RoleVoter)
			v.Draining = m.State == membership.StateDraining
			written := c.View().Format() // older versions stop voting during an upgrade
			v.Compatible = m.Formats[0] <= written && written <= m.Formats[1]
			v.Address = withPort(m.Address, m.ClusterPort)
		}
		if replaced := c.replaced.Load(); replaced != nil && *replaced == n.ID {
			v.Never = true
		}
		if n.ID == c.opts.NodeID {
			v.Alive, v.Compatible, v.Open, v.Address, v.Since = true, true, c.raft.group() != nil, c.address, c.started
		}
		list = append(list, v)
	}
	return list
}

// AwaitOthers implements [voters.Cluster].
func (a clusterAdapter) AwaitOthers(ctx context.Context) {
	a.c.await(ctx, func() bool { return len(a.Candidates()) > 1 })
}

// Promote implements [voters.Cluster].
func (a clusterAdapter) Promote(ctx context.Context, id string) error {
	if id == a.c.opts.NodeID {
		return nil
	}
	return a.changeRole(ctx, pathPromote, id, true)
}

// Demote implements [voters.Cluster].
func (a clusterAdapter) Demote(ctx context.Context, id string) error {
	if id == a.c.opts.NodeID {
		return errors.New("the leader can't remove itself from the voters")
	}
	return a.changeRole(ctx, pathDemote, id, false)
}

// changeRole sends two requests: one for the node's certificate request, and one with its new
// certificate.
func (a clusterAdapter) changeRole(ctx context.Context, path, id string, voter bool) error {
	c, peer := a.c, rpc.Peer{ID: id}
	in := voterRequest{CatalogVersion: c.View().Version()}
	var first voterAnswer
	if err := c.client.Call(ctx, peer, path, in, &first); err != nil || len(first.CSR) == 0 {
		return err
	}
	node := c.View().NodeByID(id)
	if node == nil || node.State != catalog.NodeMember {
		return fmt.Errorf("node %s is not a member", id)
	}
	as := *node
	as.Voter = voter
	cert, err := c.certify(&as, first.CSR)
	if err != nil {
		return err
	}
	in.Certificate, in.Authorities = cert, c.ring.Authorities()
	if voter {
		in.Signers = c.sealedAuthorities()
	}
	return c.client.Call(ctx, peer, path, in, nil)
}

// SetVoter implements [voters.Cluster].
func (a clusterAdapter) SetVoter(ctx context.Context, term uint64, id string, voter bool) error {
	view := a.c.View()
	node := view.NodeByID(id)
	if node == nil || voter && node.Voter {
		return nil
	}
	next := *node
	next.Voter = voter
	if !voter { // even if the node wasn't a voter yet, it has a voter's certificate
		next.Unseated = view.Version()
	}
	result, err := a.c.ProposeAs(ctx, term, a.c.command(catalog.Op{Node: &next, IfVersion: &node.Version}))
	if err != nil {
		return err
	}
	return result.Err()
}

// Progress implements [voters.Cluster]. It promotes a node again that no longer has what voters need,
// for example because the cluster key was rotated while it caught up.
func (a clusterAdapter) Progress(ctx context.Context, id string) (index, bytes uint64, err error) {
	var out voterAnswer
	err = a.c.client.Call(ctx, rpc.Peer{ID: id}, pathPromote, voterRequest{}, &out)
	if err == nil && len(out.CSR) > 0 {
		err = a.Promote(ctx, id)
	}
	return out.Index, out.Bytes, err
}

// guardedGroup is the group that the manager changes. Its steps are planned before they are taken, and a
// node may leave in between.
type guardedGroup struct {
	*consensus.Consensus
	c *Cluster
}

// AddVoter refuses a node that has left or is leaving. As the second of two voters, it would cost the
// group its majority permanently. During a rotation, the node first gets the new authority.
func (g guardedGroup) AddVoter(ctx context.Context, id, address string) error {
	if err := g.c.shareRotation(ctx, id); err != nil {
		return fmt.Errorf("send the new certificate authority: %w", err)
	}
	g.c.outgoing.mu.Lock()
	defer g.c.outgoing.mu.Unlock()
	if id == g.c.outgoing.id || !g.c.isMember(id) {
		return errLeft
	}
	return g.Consensus.AddVoter(ctx, id, address)
}

// outgoingNode is the node that the leader is taking out of the cluster.
type outgoingNode struct {
	mu sync.Mutex // guards id; held while a node gets a vote
	id string     // empty if there is none
}

func (o *outgoingNode) set(id string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.id = id
}

// votes reports whether a node may belong to the consensus group. While the catalog is older than this
// node's admission, the voters that the leader named count too: all others may be gone.
func (c *Cluster) votes(id string) bool {
	view := c.View()
	n := view.NodeByID(id)
	if n != nil && n.Voter {
		return true
	}
	named, version := c.joined.latest()
	return (n == nil || view.Version() < version) && slices.Contains(named, id)
}

// checkVote rejects raft connections of a former voter that still has its certificate, because it
// was off when it lost its vote. Newer certificates than this node's catalog are accepted, so that
// a voter that was off itself can be reached by the current voters.
func (c *Cluster) checkVote(peer keys.NodeIdentity) error {
	if n := c.View().NodeByID(peer.ID); n != nil && !n.Voter && n.Unseated > 0 && peer.AsOf <= n.Unseated {
		return errUnseated
	}
	return nil
}

func (c *Cluster) openDuties() error {
	manager, err := c.newManager()
	if err != nil {
		return err
	}
	c.duties = append([]Duty{
		manager.Duty(),
		{Name: "data-keys", Run: c.dataKeys},
		{Name: "key-rotation", Run: c.driveRotation},
	}, c.opts.Duties...)
	return c.newMetrics()
}

// newManager returns the manager that chooses the voters.
func (c *Cluster) newManager() (*voters.Manager, error) {
	return voters.NewManager(voters.Options{
		Planner: voters.Planner{Self: c.opts.NodeID, Grace: c.opts.Grace, Settle: c.opts.settle, Stable: c.opts.stable},
		Cluster: clusterAdapter{c}, Group: func() voters.Group { return guardedGroup{c.raft.group(), c} }, Logger: c.opts.Logger, Registerer: c.opts.Registerer,
	})
}
