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
	"github.com/tallygate/tallygate/cluster/lib/waitlock"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// raftMember runs raft while this node belongs to the consensus group. A node can join and
// leave the group while it runs.
type raftMember struct {
	c *Cluster

	current atomic.Pointer[consensus.Consensus] // nil if this node doesn't run raft

	mu   waitlock.Mutex // held during a change; guards the fields below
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

// reopen starts raft from the log on disk. If the log is damaged and the other voters have a
// majority, the node continues without a vote until they add it again.
func (s *raftMember) reopen() error {
	// If the other voters have a majority, wait to be added to their group. This node may have been added and then stopped before
	// it learned of that, and it must not create a group of its own.
	err := s.open(s.c.othersHaveQuorum())
	if errors.Is(err, consensus.ErrDamaged) && s.c.othersHaveQuorum() {
		return s.c.resetRaft(err)
	}
	return err
}

// start starts raft, which isn't running. mu is held.
func (s *raftMember) start(join bool) error {
	c := s.c
	voterState := &voterState{c: c}
	transport := rpc.NewRaftTransport(c.mux, c.client, c.opts.NodeID, c.address, consensus.NewLogger(c.log))
	opts := consensus.Options{
		Dir:        c.opts.Dir,
		NodeID:     c.opts.NodeID,
		Store:      catalog.NewStore(),
		Known:      c.replica.View(),
		OnApplied:  voterState.applied,
		OnCommit:   voterState.committed,
		Transport:  transport,
		Join:       join,
		Logger:     c.opts.Logger,
		Registerer: c.opts.Registerer,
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
		err := group.RunDuties(ctx, c.duties)
		if err != nil && ctx.Err() == nil && !errors.Is(err, consensus.ErrClosed) {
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

// halt stops raft by calling end, if raft is running. mu is held.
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

// restartIfWedged restarts raft with the same files if raft is stuck in a way that only a restart fixes ([consensus.ErrWedged]).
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

// dropUnusable deletes files of an earlier membership that would keep this node from joining the group: snapshots without a log,
// or a log from before a recovery. raft would continue such a log without the recovery's snapshot, and this node would stay in
// the lost history. version is the leader's catalog version.
func (s *raftMember) dropUnusable(version uint64) error {
	group := s.group()
	fromBeforeRecovery := group != nil && catalog.Renumberings(group.Status().CatalogVersion) < catalog.Renumberings(version)
	if fromBeforeRecovery {
		return s.leave(true)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.group() != nil || consensus.Exists(s.c.opts.Dir) {
		return nil
	}
	return consensus.Remove(s.c.opts.Dir)
}

// follow passes each change of the leader on to the Cluster, the replica and gossip, until ctx ends.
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
			// When the leader returns, raft may not send missing entries for 10 s, because raft backs off after each failure. In
			// the meantime, let the replica get changes from other nodes.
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

// othersHaveQuorum reports whether the group has a majority without this node, as far as the
// catalog on this node's disk knows.
func (c *Cluster) othersHaveQuorum() bool {
	all := c.Voters()
	others := len(all)
	if slices.Contains(all, c.opts.NodeID) {
		others--
	}
	return others > len(all)/2
}

// resetRaft makes a voter whose log can't be read continue without a vote. It must not vote
// with an older or an empty log, because that could undo entries that it had confirmed. The
// leader notices that it doesn't run raft, removes it from the group and adds it again.
func (c *Cluster) resetRaft(damage error) error {
	path, err := consensus.SetAside(c.opts.Dir)
	if err != nil {
		return errors.Join(damage, err)
	}
	c.log.Error("moved damaged raft data aside; fetching it again from the other voters", "path", path, "err", damage)
	return nil
}
