package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// leader is the leader known to this node. Voters learn it from raft, others from gossip and
// from the responses to their proposals.
type leader struct {
	mu      sync.Mutex // guards the fields below
	id      string
	term    uint64
	changed signal
}

// learn records a leader. One with an older term is ignored. An empty ID means that the term no
// longer has a leader.
func (l *leader) learn(id string, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term < l.term && id != l.id || l.id == id && l.term == term {
		return
	}
	l.id, l.term = id, term
	l.changed.notify()
}

// suspect forgets a leader that didn't respond, so that others are asked. It forgets its term
// too, because gossip may be forged, and the term of the real leader could be lower.
func (l *leader) suspect(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.id == id {
		l.id, l.term = "", 0
	}
}

func (l *leader) now() (id string, term uint64, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.id, l.term, l.changed.next()
}

// Leader returns the ID of the leader known to this node, or "".
func (c *Cluster) Leader() string {
	if group := c.raft.group(); group != nil {
		id, _ := group.Leader()
		return id
	}
	id, _, _ := c.leader.now()
	return id
}

// leads reports whether this node is the leader.
func (c *Cluster) leads() bool { return c.raft.group() != nil && c.Leader() == c.opts.NodeID }

// errNotLeader is the response to requests that only the leader can process.
var errNotLeader = rpc.Errorf(codeNotLeader, "this node is not the leader")

// Leaderless returns the reason why the configuration can't be changed now, with the remedy, or
// nil while a leader is known. Errors: [ErrNotJoined], [ErrNoLeader].
func (c *Cluster) Leaderless() error {
	if !c.Known() {
		c.joined.mu.Lock()
		defer c.joined.mu.Unlock()
		if c.joined.failed != nil {
			return fmt.Errorf("%w: %w", ErrNotJoined, c.joined.failed)
		}
		return ErrNotJoined
	}
	if c.Leader() != "" {
		return nil
	}
	if away := c.unresponsive(func(n *catalog.Node) bool { return n.Voter }); len(away) > 0 {
		remedy := "Only if most voters are permanently lost, run `tallygate recover` on a remaining one"
		if len(away) == len(c.Voters()) {
			remedy = "Only if their data is permanently lost, make a `tallygate backup` of node " + c.opts.Name + ", and create a new cluster from it with `tallygate restore`"
		}
		return fmt.Errorf("%w. Start these voters again: %s. If they run at new addresses, restart this node with one of these in --join. %s", ErrNoLeader, strings.Join(away, ", "), remedy)
	}
	if c.votes(c.opts.NodeID) && c.raft.group() == nil && !c.othersHaveQuorum() {
		return fmt.Errorf("%w. It can't elect one, because this node's vote is needed and its raft data is lost. Make a `tallygate backup` of this node, and create a new cluster from it with `tallygate restore`", ErrNoLeader)
	}
	return fmt.Errorf("%w; try again in a moment", ErrNoLeader)
}

// timeoutError returns the error for a caller that has stopped waiting for the leader. last is the
// error of the last attempt.
func (c *Cluster) timeoutError(last error) error {
	switch err := c.Leaderless(); {
	case err == nil:
		return fmt.Errorf("%w (%w)", ErrLate, last)
	case errors.Is(last, ErrNoLeader):
		return err
	default:
		return fmt.Errorf("%w (%w)", err, last)
	}
}

// learnLeader records a member's claim to be the leader. Only claims of voters count, because the
// leader receives other nodes' changes and its confirmations are trusted.
func (c *Cluster) learnLeader(m membership.Member) {
	if term := m.Extra[factLeads]; term > 0 && m.State.Present() && c.votes(m.ID) {
		c.leader.learn(m.ID, term)
		return
	}
	if id, _, _ := c.leader.now(); id == m.ID {
		c.leader.suspect(m.ID)
	}
}

// askLeader calls local if this node is the leader, and otherwise remote with the leader. During an
// election, it repeats that until ctx ends.
func (c *Cluster) askLeader(ctx context.Context, local func() error, remote func(context.Context, rpc.Peer) error) error {
	for pause := retryFirst; ; pause = min(2*pause, retryMax) {
		_, _, changed := c.leader.now()
		var err error
		if c.leads() {
			err = local()
		} else {
			err = c.askVoters(ctx, changed, remote)
		}
		if err == nil || !retryable(err) {
			return err
		}
		select {
		case <-time.After(pause):
		case <-changed:
		case <-c.ctx.Done():
			return ErrClosed
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), context.Canceled) {
				return context.Cause(ctx)
			}
			return c.timeoutError(err)
		}
	}
}

// askVoters calls remote with the leader, or with the nearest voters while it is unknown. It stops
// when another node becomes the leader, because the old one may never answer.
func (c *Cluster) askVoters(ctx context.Context, changed <-chan struct{}, remote func(context.Context, rpc.Peer) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		select {
		case <-changed:
		case <-c.ctx.Done():
		case <-ctx.Done():
		}
	}()
	err := ErrNoLeader
	for _, peer := range c.leaderCandidates() {
		err = remote(ctx, peer)
		switch {
		case err == nil || !retryable(err):
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		}
		c.leader.suspect(peer.ID)
	}
	return err
}

// leaderCandidates returns the leader if it is known, and otherwise the three nearest voters.
func (c *Cluster) leaderCandidates() []rpc.Peer {
	id := c.Leader()
	var voters []rpc.Peer
	for _, m := range c.nearest() {
		peer := rpc.Peer{ID: m.ID, Address: withPort(m.Address, m.ClusterPort)}
		switch {
		case m.ID == id:
			return []rpc.Peer{peer}
		case c.votes(m.ID):
			voters = append(voters, peer)
		}
	}
	return voters[:min(len(voters), 3)]
}

// callLeader sends an operator's request to the leader, or calls local if this node is the leader.
// It gives up when there is no leader for a while. Errors: a *[Refusal], [ErrNoLeader], ctx's.
func (c *Cluster) callLeader(ctx context.Context, path string, in, out any, local func() error) error {
	ctx, cancel := c.whileElectable(ctx)
	defer cancel()
	err := c.askLeader(ctx, local, func(ctx context.Context, peer rpc.Peer) error {
		err := c.client.Call(ctx, peer, path, in, out)
		if !c.leaving.Load() {
			return err
		}
		if errors.As(err, new(*rpc.Error)) {
			c.accepted.Store(true)
		}
		if errors.Is(err, rpc.ErrRefused) && (c.accepted.Load() || !c.isMember(c.opts.NodeID)) {
			return nil // this node has left, and the response was lost with the connection
		}
		return err
	})
	var refused *rpc.Error
	switch {
	case !errors.As(err, &refused) || retryable(err):
		return err
	case refused.Code == codeLosesEvents:
		return LosesEvents{&Refusal{refused.Message}}
	}
	return &Refusal{refused.Message}
}

// whileElectable returns a context that ends with [ErrNoLeader] when there was no leader for 15 s,
// or for 3 s if too few voters respond to elect one.
func (c *Cluster) whileElectable(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for led := time.Now(); loop.Sleep(ctx, retryMax) == nil; {
			timeout := proposeTimeout
			if c.withoutQuorum() {
				timeout = cmp.Or(c.opts.patience, stuckTimeout)
			}
			if c.Leader() != "" {
				led = time.Now()
			} else if time.Since(led) > timeout {
				cancel(ErrNoLeader)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// withoutQuorum reports whether there is no leader, and too few voters respond to elect one. A normal
// election ends in seconds, so changes wait for it.
func (c *Cluster) withoutQuorum() bool {
	if c.Leader() != "" {
		return false
	}
	voters := len(c.Voters())
	away := len(c.unresponsive(func(n *catalog.Node) bool { return n.Voter }))
	return voters > 0 && voters-away <= voters/2
}

// TransferLeadership makes another voter the leader, if this node is the leader and there is
// another one. It is the first step of a planned stop.
func (c *Cluster) TransferLeadership(ctx context.Context) error {
	group := c.raft.group()
	if group == nil || !c.leads() {
		return nil
	}
	another := func(s consensus.Server) bool { return s.Voter && s.ID != c.opts.NodeID }
	if !slices.ContainsFunc(group.Servers(), another) {
		return nil
	}
	if err := group.TransferLeadership(ctx); !errors.Is(err, consensus.ErrNotLeader) {
		return err
	}
	return nil
}

// CommitErr returns why no change succeeds although this node is the leader, or nil.
func (c *Cluster) CommitErr() error {
	if group := c.raft.group(); group != nil {
		return group.Stuck()
	}
	return nil
}

// stuckAfter is how long a duty may take to end before it is reported.
const stuckAfter = 10 * time.Second

// StuckDuties returns an error that names the leader's duties that should have ended and still run, with
// the remedy, or nil if there are none.
func (c *Cluster) StuckDuties() error { return c.stuckDuties(time.Now()) }

func (c *Cluster) stuckDuties(now time.Time) error {
	var names []string
	var oldest time.Time
	for i := range c.duties {
		since := c.duties[i].StoppingSince()
		if since.IsZero() || now.Sub(since) < stuckAfter {
			continue
		}
		names = append(names, c.duties[i].Name)
		if oldest.IsZero() || since.Before(oldest) {
			oldest = since
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("a task of the leader hangs (%s): it should have ended at %s UTC, when this node stopped being the leader. Restart this node. Until then, nobody does this work while it leads",
		strings.Join(names, ", "), oldest.UTC().Format(time.DateTime))
}
