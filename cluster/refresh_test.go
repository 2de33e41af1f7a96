package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

func TestCatchUpWaitsForAnElection(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		leader := awaitLeader(t, nodes)
		edge := joinWithoutVote(t, leader, "edge")
		leader.write("acme")
		require.NoError(t, leader.raft.leave(false)) // stops without a transfer of leadership

		for _, n := range append(others(nodes, leader), edge) {
			require.NoError(t, n.CatchUp(t.Context()))
			if n.View().Organization("acme") == nil {
				t.Errorf("%s lacks a confirmed change", n.opts.Name)
			}
		}
	})
}

func TestNodeThatIsCutOffCannotCatchUp(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		voter := start(t, testOptions(t, "n1"))
		edge := joinWithoutVote(t, voter, "edge")
		edge.stop()
		voter.write("acme")
		voter.stop()

		edge = edge.restart(nil)
		err := edge.CatchUp(t.Context())
		assert.ErrorIs(t, err, member.ErrOutdated)
		require.ErrorIs(t, err, member.ErrNoLeader)
		assert.NotContains(t, err.Error(), "applied", "the error must not speak of a change")

		if _, err := edge.leaderVersion(t.Context(), nil); err == nil {
			t.Error("a node without a vote passes its own version off as the leader's")
		}
	})
}

func TestRejectedChangeIsNotCalledApplied(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		voter := start(t, testOptions(t, "n1"))
		edge := joinWithoutVote(t, voter, "edge")
		edge.stop()
		voter.write("acme")
		edge = start(t, edge.opts, "catalog replica") // it gets no change

		propose := func(name string) (rejected bool, err error) {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			result, err := edge.Propose(ctx, organization(name))
			return result.Err() != nil, err
		}
		testwait.For(t, "a rejection", func() error {
			rejected, err := propose("acme")

			if rejected {
				require.NoError(t, err, "a rejected change must not also return an error")
			} else {
				require.Error(t, err, "a taken name was accepted")
			}

			return err
		})
		testwait.Until(t, "a change that is applied elsewhere", func() bool {
			_, err := propose(fmt.Sprint("org-", time.Now().UnixMilli()))
			return errors.Is(err, member.ErrNotServed)
		})
	})
}

func TestReturningNodeGetsChangesFromANodeWithoutAVote(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		voter := start(t, testOptions(t, "n1"))
		neighbor, away := joinWithoutVote(t, voter, "neighbor"), joinWithoutVote(t, voter, "away")
		awaitStable(t, []*node{voter, neighbor, away}, 1)
		away.stop()
		voter.write("acme")
		require.NoError(t, neighbor.CatchUp(t.Context()))
		voter.stop()

		away = away.restart(nil)
		testwait.Until(t, "the change", func() bool { return away.View().Organization("acme") != nil })
	})
}

// endlessHandover is a transport on which a request to take over hangs until it is closed.
type endlessHandover struct {
	*rpc.RaftTransport
	asked  *atomic.Bool
	closed chan struct{}
	once   sync.Once
}

func (e *endlessHandover) TimeoutNow(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
	e.asked.Store(true)
	<-e.closed
	return io.ErrClosedPipe
}

func (e *endlessHandover) Close() error {
	e.once.Do(func() { close(e.closed) })
	return e.RaftTransport.Close()
}

func TestLeaderThatRefusesAllChangesRecovers(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		var asked atomic.Bool
		var nodes []*node
		for _, name := range []string{"n1", "n2", "n3"} {
			opts := testOptions(t, name)
			if len(nodes) > 0 {
				opts = joinOptions(t, nodes[0], name, "eu")
			}
			opts.wrapTransport = func(trans *rpc.RaftTransport) raft.Transport {
				return &endlessHandover{RaftTransport: trans, asked: &asked, closed: make(chan struct{})}
			}
			nodes = append(nodes, start(t, opts))
		}
		awaitStable(t, nodes, 3)

		var leader *node
		testwait.Until(t, "a transfer that hangs", func() bool {
			leader = awaitLeader(t, nodes)
			_ = leader.TransferLeadership(t.Context()) // it fails
			return asked.Load()
		})
		wedged := leader.raft.group()

		leader.write("acme")
		if leader.raft.group() == wedged && leader.leads() {
			t.Error("the leader accepted a change without a restart of raft")
		}
		awaitStable(t, nodes, 3)
		require.NoError(t, leader.CommitErr())
	})
}
