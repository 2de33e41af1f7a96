package consensus

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Leadership is the group's leader, as known to this node.
type Leadership struct {
	Leader string // node ID, or empty if unknown
	Term   uint64
}

// leadership is the last known leader.
type leadership struct {
	mu          sync.Mutex // guards the fields below
	now         Leadership
	changed     chan struct{}   // closed and replaced at every change
	unreachable map[string]bool // on the leader: the members whose heartbeats fail
}

// Leadership returns the current leader, and a channel that is closed when that changes. Call
// it again to get the new state. Short-lived states may be skipped, but never the latest one.
func (c *Consensus) Leadership() (now Leadership, changed <-chan struct{}) {
	c.lead.mu.Lock()
	defer c.lead.mu.Unlock()
	if now := c.readLeadership(); now != c.lead.now {
		c.lead.now = now
		close(c.lead.changed)
		c.lead.changed = make(chan struct{})
	}
	return c.lead.now, c.lead.changed
}

// Leader returns the ID of the leader and its term. The ID is empty if it is unknown.
func (c *Consensus) Leader() (id string, term uint64) {
	now, _ := c.Leadership()
	return now.Leader, now.Term
}

// LastContact returns the time of the last contact with a leader, which is zero if there was
// none. On the leader, it is now.
func (c *Consensus) LastContact() time.Time {
	if c.raft.State() == raft.Leader {
		return time.Now()
	}
	return c.raft.LastContact()
}

// Unreachable returns the IDs of the members whose heartbeats fail. Only the leader sends
// heartbeats; on other nodes, the list is empty.
func (c *Consensus) Unreachable() []string {
	c.lead.mu.Lock()
	defer c.lead.mu.Unlock()
	return slices.Sorted(maps.Keys(c.lead.unreachable))
}

// readLeadership pairs the leader with its term. raft forgets the leader before it increases the term, so if the term is the same
// before and after reading the leader, that leader belongs to that term.
func (c *Consensus) readLeadership() Leadership {
	for {
		before := c.raft.CurrentTerm()
		_, id := c.raft.LeaderWithID()
		if term := c.raft.CurrentTerm(); term == before {
			return Leadership{Leader: string(id), Term: term}
		}
	}
}

// watchLeader keeps the leadership up to date. It runs from Open until raft has ended.
func (c *Consensus) watchLeader() {
	seen := make(chan raft.Observation, 1) // if it is full, a change is pending already
	observer := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		c.lead.mu.Lock()
		defer c.lead.mu.Unlock()
		switch d := o.Data.(type) {
		case raft.LeaderObservation:
			return true
		case raft.RaftState:
			clear(c.lead.unreachable)
			return true
		case raft.FailedHeartbeatObservation:
			c.lead.unreachable[string(d.PeerID)] = true
		case raft.ResumedHeartbeatObservation:
			delete(c.lead.unreachable, string(d.PeerID))
		}
		return false
	})
	c.raft.RegisterObserver(observer)
	defer c.raft.DeregisterObserver(observer)

	for {
		now, _ := c.Leadership()
		c.metrics.setLeadership(now)
		select {
		case <-seen:
		case <-c.ended:
			c.Leadership()
			return
		}
	}
}

// ErrNoSuccessor is returned by TransferLeadership when no other voter took over.
var ErrNoSuccessor = errors.New("no other voter became leader")

// TransferLeadership makes one of the given voters the leader, or any if none are given. Each voter is tried at most once, and
// only if that voter responds and has the whole log. If all attempts fail, this node remains the leader. Errors: [ErrNotLeader],
// [ErrNoSuccessor], [ErrClosed], ctx's error.
func (c *Consensus) TransferLeadership(ctx context.Context, to ...string) error {
	if c.raft.State() != raft.Leader {
		return ErrNotLeader
	}

	candidates := slices.DeleteFunc(c.Servers(), func(s Server) bool {
		wanted := len(to) == 0 || slices.Contains(to, s.ID)
		return !s.Voter || s.ID == string(c.id) || !wanted
	})

	failed := ErrNoSuccessor
	for len(candidates) > 0 {
		i, err := c.awaitSuccessor(ctx, candidates)
		if errors.Is(err, errSilent) {
			return fmt.Errorf("%w: %w", failed, err)
		}
		if err != nil {
			return err
		}

		s := candidates[i]
		err = c.within(ctx, func() error {
			return c.raft.LeadershipTransferToServer(raft.ServerID(s.ID), raft.ServerAddress(s.Address)).Error()
		})
		if c.raft.State() != raft.Leader {
			c.log.Info("leadership transferred", "peer", s.ID)
			return nil
		}
		if ctx.Err() != nil || errors.Is(err, ErrClosed) {
			return err
		}

		failed = fmt.Errorf("%w: %s: %w", failed, s.ID, err)
		candidates = slices.Delete(candidates, i, i+1)
	}
	return failed
}

// ConfirmLeadership returns when this node's catalog has every change that any leader had acknowledged before the call (Ongaro's
// thesis, section 6.4). A leader that was frozen or cut off may not know of its successor, so a majority of the voters must
// accept a request that was sent after the call began. It returns the same errors as [Consensus.AwaitApplied].
func (c *Consensus) ConfirmLeadership(ctx context.Context) error {
	began := time.Now()
	own, _ := c.Leadership()
	if err := c.AwaitApplied(ctx); err != nil {
		return err
	}

	// VerifyLeader sends heartbeats at once. Its result is no proof, because it also counts members without a vote, and responses
	// to earlier heartbeats.
	if err := c.within(ctx, func() error { return c.raft.VerifyLeader().Error() }); err != nil {
		return err
	}

	return c.awaitResponses(ctx, own, func() bool {
		voters, confirmed := 0, 0
		for _, s := range c.Servers() {
			if !s.Voter {
				continue
			}
			voters++
			if s.ID == string(c.id) || c.trans.responses.of(s.ID).accepted.After(began) {
				confirmed++
			}
		}
		return confirmed > voters/2
	})
}

// awaitResponses waits until a condition about the responses of other members is true. The parameter "own" is this node's
// leadership when the wait begins. Errors: [ErrNotLeader] if that leadership ends, [ErrClosed], and ctx's cause.
func (c *Consensus) awaitResponses(ctx context.Context, own Leadership, condition func() bool) error {
	for {
		responded := c.trans.responses.next()
		met := condition()
		now, changed := c.Leadership()
		if now != own || own.Leader != string(c.id) {
			return ErrNotLeader
		}
		if met {
			return nil
		}

		select {
		case <-responded:
		case <-changed:
		case <-c.closing:
			return ErrClosed
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
