package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// Server is a member of the consensus group.
type Server struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"` // otherwise it gets the log, but has no vote
}

// Servers returns the members of the group as this node knows them. On the leader, the latest
// change may not be committed yet.
func (c *Consensus) Servers() []Server {
	return servers(c.raft.GetConfiguration().Configuration())
}

// anyVoter returns the ID of any voter that this member knows of, for [transport.admitCandidate]. It returns "" until this member
// has caught up and takes part in elections. Before that, a candidate may still list this member as a voter from an earlier
// membership, and rely on log entries that this member no longer has.
func (c *Consensus) anyVoter() string {
	if !c.electing.Load() {
		return ""
	}
	for _, s := range c.Servers() {
		if s.Voter {
			return s.ID
		}
	}
	return ""
}

func servers(conf raft.Configuration) []Server {
	return slicesx.Map(conf.Servers, func(s raft.Server) Server {
		return Server{ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter}
	})
}

// AddNonvoter adds a node that gets the log and has no vote, or changes the address of a member.
// Only the leader can. It returns when the change is committed.
//
// All methods that change the group may return [ErrNotLeader], [ErrClosed] or ctx's error. After ErrNotLeader or ctx's error, the
// change may still take effect.
func (c *Consensus) AddNonvoter(ctx context.Context, id, address string) error {
	return c.change(ctx, "add nonvoter", id, func(timeout time.Duration) raft.Future {
		return c.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), 0, timeout)
	})
}

// AddVoter gives a node a vote, whether it is a member or not, or changes its address. Writes may
// have to wait for a new voter until it has caught up: add it without a vote first. See
// AddNonvoter for the errors.
func (c *Consensus) AddVoter(ctx context.Context, id, address string) error {
	return c.change(ctx, "add voter", id, func(timeout time.Duration) raft.Future {
		return c.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(address), 0, timeout)
	})
}

// RemoveServer removes a member from the group. The member may not learn about it; pre-vote
// prevents it from disrupting the others. Before the leader can be removed, its leadership must
// be transferred. See AddNonvoter and CheckRemoval for the errors.
func (c *Consensus) RemoveServer(ctx context.Context, id string) error {
	c.removing.Lock() // two concurrent removals could each pass the check, and together cost the group its majority
	defer c.removing.Unlock()
	if err := c.CheckRemoval(ctx, id); err != nil {
		return err
	}
	return c.change(ctx, "remove server", id, func(timeout time.Duration) raft.Future {
		return c.raft.RemoveServer(raft.ServerID(id), 0, timeout)
	})
}

// SilentVotersError is the reason why a voter can't be removed: too few of the others respond to elect a leader. Undoing the
// removal would also take a majority, so the group could never change again.
type SilentVotersError struct {
	Voters int      // that would remain
	Silent []string // IDs of those that don't respond
}

func (e *SilentVotersError) Error() string {
	return fmt.Sprintf("the group would have %s and could not elect a leader, because these don't respond: %s", text.Count(e.Voters, "voter", "voters"), strings.Join(e.Silent, ", "))
}

// answerTimeout is how long [Consensus.CheckRemoval] waits for the remaining voters to respond.
const answerTimeout = 3 * time.Second

// CheckRemoval contacts the voters that would remain if the given member were removed. It returns a *[SilentVotersError] unless a
// majority of them responds. It doesn't rely on earlier contacts, because a voter that has just crashed must not count. It may
// also return [ErrClosed] or ctx's error.
func (c *Consensus) CheckRemoval(ctx context.Context, id string) error {
	var rest []Server
	votes := false
	for _, s := range c.Servers() {
		switch {
		case s.ID == id:
			votes = s.Voter
		case s.Voter:
			rest = append(rest, s)
		}
	}
	if !votes {
		return nil
	}

	callCtx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	responses := make(chan string, len(rest))
	for _, s := range rest {
		go func() {
			if s.ID == string(c.id) || c.responds(callCtx, s) {
				responses <- s.ID
			}
		}()
	}

	e := &SilentVotersError{Voters: len(rest)}
	for _, s := range rest {
		e.Silent = append(e.Silent, s.ID)
	}

	tolerated := (len(rest) - 1) / 2
	for len(e.Silent) > tolerated {
		select {
		case id := <-responses:
			e.Silent = slices.DeleteFunc(e.Silent, func(silent string) bool { return silent == id })
		case <-callCtx.Done():
			return cmp.Or[error](ctx.Err(), e)
		case <-c.closing:
			return ErrClosed
		}
	}
	return nil
}

// responds calls a voter until it responds or ctx ends. It sends an entry-less request of term zero, which
// raft answers without any effect.
func (c *Consensus) responds(ctx context.Context, s Server) bool {
	for ctx.Err() == nil {
		err := c.within(ctx, func() error {
			request := raft.AppendEntriesRequest{ProtocolVersion: raft.ProtocolVersionMax}
			return c.trans.Transport.AppendEntries(raft.ServerID(s.ID), raft.ServerAddress(s.Address), &request, new(raft.AppendEntriesResponse))
		})
		if err == nil {
			return true
		}
		_ = loop.Sleep(ctx, 100*time.Millisecond)
	}
	return false
}

func (c *Consensus) change(ctx context.Context, what, id string, start func(timeout time.Duration) raft.Future) error {
	var timeout time.Duration // zero: none
	if deadline, ok := ctx.Deadline(); ok {
		if timeout = time.Until(deadline); timeout <= 0 {
			return context.DeadlineExceeded
		}
	}
	if err := c.within(ctx, func() error { return start(timeout).Error() }); err != nil {
		return fmt.Errorf("%s %s: %w", what, id, err)
	}
	return nil
}

// raftError translates errors of raft's futures.
func raftError(err error) error {
	switch {
	case errors.Is(err, raft.ErrRaftShutdown):
		return ErrClosed
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost),
		errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrAbortedByRestore):
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return context.DeadlineExceeded
	default:
		return err
	}
}
