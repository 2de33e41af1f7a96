package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// retryOnLeader calls the function local if this node is the leader. Otherwise, it calls the function remote with the leader as
// the peer. During an election, it keeps retrying until ctx ends.
func (c *Cluster) retryOnLeader(ctx context.Context, local func() error, remote func(context.Context, rpc.Peer) error) error {
	for pause := retryFirst; ; pause = min(2*pause, retryMax) {
		_, _, changed := c.leader.current()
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
			return member.ErrClosed
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), context.Canceled) {
				return context.Cause(ctx)
			}
			return c.timeoutError(err)
		}
	}
}

// askVoters calls the function remote for the leader or, if no leader is known, for the nearest voters. It gives up when the
// leader changes, because the old leader may never answer.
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

	err := member.ErrNoLeader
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
// It gives up when there is no leader for a while. Errors: a *[member.Refusal], [member.ErrNoLeader], ctx's error.
func (c *Cluster) callLeader(ctx context.Context, path string, in, out any, local func() error) error {
	ctx, cancel := c.whileElectable(ctx)
	defer cancel()

	err := c.retryOnLeader(ctx, local, func(ctx context.Context, peer rpc.Peer) error {
		err := c.client.Call(ctx, peer, path, in, out)
		if !c.leaving.Load() {
			return err
		}

		if errors.As(err, new(*rpc.Error)) {
			c.certAccepted.Store(true)
		}
		if c.leftUnanswered(err) {
			return nil
		}
		return err
	})

	var refused *rpc.Error
	switch {
	case !errors.As(err, &refused) || retryable(err):
		return err
	case refused.Code == codeLosesEvents:
		return member.LosesEvents{Refusal: &member.Refusal{Reason: refused.Message}}
	}
	return &member.Refusal{Reason: refused.Message}
}

// timeoutError returns the error for a caller that has stopped waiting for the leader. last is the
// error of the last attempt.
func (c *Cluster) timeoutError(last error) error {
	err := c.Leaderless()
	switch {
	case err == nil:
		return fmt.Errorf("%w (%w)", member.ErrLate, last)
	case errors.Is(last, member.ErrNoLeader):
		return err
	default:
		return fmt.Errorf("%w (%w)", err, last)
	}
}

// whileElectable returns a context that ends with [member.ErrNoLeader] when there was no leader for 15 s,
// or for 3 s if too few voters respond to elect one.
func (c *Cluster) whileElectable(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		lastLed := time.Now()
		for loop.Sleep(ctx, retryMax) == nil {
			timeout := proposeTimeout
			if c.withoutQuorum() {
				timeout = cmp.Or(c.opts.stuckTimeout, stuckTimeout)
			}

			if c.Leader() != "" {
				lastLed = time.Now()
			} else if time.Since(lastLed) > timeout {
				cancel(member.ErrNoLeader)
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
	away := len(c.unresponsive(isVoter))
	return voters > 0 && voters-away <= voters/2
}
