package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// onlyVersion is the value of DeltasRequest.From that asks only for the newest version number, without any deltas.
const onlyVersion = math.MaxUint64

// CatchUp waits until this node serves all changes that the cluster had confirmed when it was called. Call it before you plan a
// change based on [Cluster.View]: with an outdated catalog, there may seem to be nothing to do. Like [Cluster.Propose], it waits
// up to 15 s for an election, and 3 s while too few voters respond. Errors: [member.ErrOutdated] with the cause and the remedy, ctx's error.
func (c *Cluster) CatchUp(ctx context.Context) error {
	if err := c.blockingDiskFault(); err != nil {
		return c.outdated(ctx, err)
	}

	waiting, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	waiting, cancel = c.whileElectable(waiting)
	defer cancel()

	var version uint64
	err := c.retryOnLeader(waiting, func() (err error) {
		version, err = c.confirmedVersion(waiting)
		return err
	}, func(ctx context.Context, peer rpc.Peer) (err error) {
		version, err = c.askVersion(ctx, peer)
		return c.recheckIfRefused(err)
	})
	if err != nil {
		return c.outdated(ctx, err)
	}

	c.replica.Announce(version, nil, c.Leader())
	if err := c.awaitServed(waiting, version); err != nil {
		return c.outdated(ctx, fmt.Errorf("it has version %d, and the leader %d", c.View().Version(), version))
	}
	return nil
}

// outdated returns the error of [Cluster.CatchUp] for a caller with the context ctx.
func (c *Cluster) outdated(ctx context.Context, cause error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	if err := c.blockingDiskFault(); err != nil {
		return fmt.Errorf("%w: %w: %w", member.ErrOutdated, member.ErrDiskFails, err)
	}
	if err := c.Leaderless(); err != nil {
		return fmt.Errorf("%w: %w", member.ErrOutdated, err)
	}

	if errors.Is(cause, member.ErrLate) { // ErrLate's message refers to a change, but none was proposed
		cause = errors.New("the leader did not respond in time")
	}
	return fmt.Errorf("%w: %w; try again, or use another node", member.ErrOutdated, cause)
}

// Refresh is like [Cluster.CatchUp], for callers that can continue with an outdated catalog: it asks once, and doesn't wait for
// an election. Errors: [member.ErrNoLeader], the error of the call to the leader, and ctx's error.
func (c *Cluster) Refresh(ctx context.Context) error {
	if c.leads() {
		_, err := c.confirmedVersion(ctx)
		return err
	}

	_, _, changed := c.leader.current()
	if c.Leader() == "" {
		return member.ErrNoLeader
	}
	var version uint64
	err := c.askVoters(ctx, changed, func(ctx context.Context, peer rpc.Peer) (err error) {
		version, err = c.askVersion(ctx, peer)
		return err
	})
	if err != nil {
		return err
	}

	c.replica.Announce(version, nil, c.Leader())
	return c.progress.wait(ctx, version)
}

// confirmedVersion returns the catalog's version if a majority confirms that this node is the leader. It returns the same errors
// as [consensus.Consensus.ConfirmLeadership].
func (c *Cluster) confirmedVersion(ctx context.Context) (uint64, error) {
	group := c.raft.group()
	if group == nil {
		return 0, consensus.ErrNotLeader
	}
	if err := group.ConfirmLeadership(ctx); err != nil {
		return 0, err
	}
	return c.View().Version(), nil
}

// askVersion asks a voter for the leader's version.
func (c *Cluster) askVersion(ctx context.Context, voter rpc.Peer) (uint64, error) {
	var latest replication.DeltasAnswer
	err := c.client.Call(ctx, voter, replication.DeltasPath, replication.DeltasRequest{From: onlyVersion}, &latest)
	return latest.Version, err
}

// leaderVersion answers the request of askVersion. The caller may not know of an election yet, so a follower asks
// its leader. That node leads, or follows the leader of a later term, so requests can't go in a circle.
func (c *Cluster) leaderVersion(ctx context.Context, group *consensus.Consensus) (latest replication.DeltasAnswer, err error) {
	if group == nil {
		return latest, errNotLeader
	}

	id, _ := group.Leader()
	switch id {
	case "":
		err = consensus.ErrNotLeader
	case c.opts.NodeID:
		latest.Version, err = c.confirmedVersion(ctx)
	default:
		latest.Version, err = c.askVersion(ctx, rpc.Peer{ID: id})
	}
	return latest, proposalError(err)
}
