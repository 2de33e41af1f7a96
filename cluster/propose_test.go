package cluster

import (
	"context"
	"errors"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

func TestProposeWaitsUntilTheNodeServesTheChange(t *testing.T) {
	t.Parallel()
	var committed, served atomic.Uint64
	stale := errors.New("the table is stale")
	opts := testOptions(t, "n1")
	opts.OnCommit = func(view *catalog.View, _ []catalog.Change) { committed.Store(view.Version()) }
	opts.Serves = func(_ context.Context, version uint64) error {
		served.Store(version)
		return stale
	}
	n := start(t, opts)
	result, err := n.Propose(testContext(t), organization("acme"))
	assert.ErrorIs(t, err, stale)
	assert.EqualValues(t, 2, result.Version, "version of the result")
	assert.EqualValues(t, 2, committed.Load(), "version passed to OnCommit")
	assert.EqualValues(t, 2, served.Load(), "version passed to Serves")

	result, err = n.Propose(testContext(t), organization("acme"))
	require.NoError(t, err, "a refused command must not wait to be served")
	assert.Error(t, result.Err(), "a taken name must be refused")

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	assert.NoError(t, n.AwaitView(ended, 2), "AwaitView must not wait for the current version")
	assert.Error(t, n.AwaitView(ended, 3), "AwaitView must wait for the next version")

	n.stop()
	if _, err := n.Propose(testContext(t), organization("late")); !errors.Is(err, member.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

func TestRequestsThatNeedAVoterOrTheLeader(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		leader := start(t, testOptions(t, "n1"))
		edge := joinWithoutVote(t, leader, "edge")
		awaitStable(t, []*node{leader, edge}, 1)
		for _, tt := range []struct {
			from, to *node
			path     string
			in       any
			code     string
		}{
			{from: edge, to: leader, path: pathPromote, code: rpc.CodeForbidden},
			{from: edge, to: leader, path: pathDemote, code: rpc.CodeForbidden},
			{from: edge, to: leader, path: pathAuthorities, code: rpc.CodeForbidden},
			{from: edge, to: leader, path: pathNextAuthority, code: rpc.CodeForbidden},
			{from: edge, to: leader, path: pathDepart, in: departure{Node: leader.ID(), State: catalog.NodeLeft}, code: rpc.CodeForbidden},
			{from: edge, to: leader, path: pathDepart, in: departure{Node: "unknown", State: catalog.NodeRemoved}, code: codeUnknown},
			{from: leader, to: edge, path: pathDepart, in: departure{Node: edge.ID(), State: catalog.NodeRemoved}, code: codeNotLeader},
			{from: leader, to: edge, path: pathAdmit, code: codeNotLeader},
			{from: leader, to: edge, path: pathCertificate, code: codeNotLeader},
			{from: leader, to: edge, path: pathRotate, code: codeNotLeader},
			{from: leader, to: edge, path: pathPropose, code: codeNotLeader},
		} {
			var err error
			testwait.Until(t, "a response", func() bool {
				err = tt.from.client.Call(testContext(t), rpc.Peer{ID: tt.to.ID()}, tt.path, tt.in, nil)
				return !errors.Is(err, rpc.ErrUnreachable)
			})
			if rpc.CodeOf(err) != tt.code {
				t.Errorf("%s on %s: got %v, want %s", tt.path, tt.to.opts.Name, err, tt.code)
			}
		}

		// Commands that no leader would take are not retried.
		for description, want := range map[string]error{"\xff": catalog.ErrCommandDamaged, strings.Repeat("x", catalog.MaxCommandBytes): consensus.ErrTooLarge} {
			cmd := organization("acme")
			cmd.Ops[0].Organization.Description = description
			if _, err := edge.Propose(testContext(t), cmd); !errors.Is(err, want) {
				t.Errorf("error of proposing a damaged or oversized command: got %v, want %v", err, want)
			}
		}

		require.NoError(t, edge.RotateKey(testContext(t), false))
		assert.False(t, edge.ring.Identity().Voter, "a rotation must not give a nonvoter a voter's certificate")
		assert.Empty(t, edge.sealedAuthorities(), "authority keys on a nonvoter after a rotation")
	})
}

func TestVoterForwardsAProposalOnce(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		command, err := catalog.EncodeCommand(organization("acme"))
		require.NoError(t, err)
		testwait.ForAssertions(t, "the leader's decision", func(check *assert.Assertions) {
			follower := others(nodes, awaitLeader(t, nodes))[0]
			_, err := follower.handleProposals(t.Context(), proposals{Forwarded: true})
			if !check.Equal(codeNotLeader, rpc.CodeOf(err), "code for a forwarded proposal: %v", err) {
				return
			}

			d, err := follower.handleProposals(testContext(t), proposals{Commands: [][]byte{command}})
			if !check.NoError(err, "a proposal to a follower") {
				return
			}
			check.NotEqual(follower.ID(), d.Leader, "node that decided")
			check.NotZero(d.Each[0].Version, "version of the change")
			check.Equal(member.RoleVoter, follower.Role(), "role of the follower")
		})

		leader := awaitLeader(t, nodes)
		_, term := leader.raft.group().Leader()
		testwait.For(t, "a transfer", func() error { return leader.TransferLeadership(testContext(t)) })
		if _, err := leader.ProposeAs(t.Context(), term, organization("late")); !errors.Is(err, consensus.ErrNotLeader) {
			t.Errorf("a duty's write after the transfer: %v", err)
		}
	})
}

func TestNodeWithAnOlderKeyGetsTheNextOneWhenItJoins(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		leader := start(t, testOptions(t, "n1"))
		opts := joinOptions(t, leader, "n2", "eu")
		opts.KeyFile = filepath.Join(t.TempDir(), keyFileName)
		require.NoError(t, leader.ring.Key().Write(opts.KeyFile))
		joining, err := Open(opts) // without its services, it doesn't get the key from the catalog
		require.NoError(t, err)
		defer joining.Close(context.Background())

		// A member that is away keeps the rotation in its first stage.
		next, authority, err := leader.ring.Key().Rotate()
		require.NoError(t, err)
		cl := *leader.View().Cluster()
		cl.Rotation = &catalog.KeyRotation{Generation: 2, Stage: catalog.RotationTrust, Sealed: leader.ring.Key().SealNext(next)}
		require.NoError(t, leader.ring.SetAuthority(authority))
		result, err := leader.Propose(testContext(t), leader.command(catalog.Op{Node: memberNamed("away")}, catalog.Op{Cluster: &cl}))
		require.NoError(t, errors.Join(err, result.Err()))
		testwait.Until(t, "the leader's next key", func() bool { return leader.ring.Key().Holds(2) })

		testwait.For(t, "the admission", func() error { return joining.join(testContext(t), leader.ClusterAddress()) })

		key := joining.ring.Key()
		assert.Equal(t, next.Generations, key.Generations, "key generations of the new node")
		assert.Equal(t, 1, key.Generation(), "generation in use")
	})
}

func TestDecisionOfTheLeaderReachesTheCaller(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		n := start(t, testOptions(t, "n1"))
		for code, each := range map[string][]decision{
			rpc.CodeInternal: nil,
			rpc.CodeTooLarge: {{Failed: rpc.Errorf(rpc.CodeTooLarge, "split it")}},
		} {
			n.mux.Handle(pathPropose, rpc.Func(0, func(context.Context, proposals) (decisions, error) {
				return decisions{Each: each, Leader: "next", Term: 99}, nil
			}))
			testwait.Until(t, code, func() bool {
				_, err := n.proposeTo(testContext(t), rpc.Peer{ID: n.ID()}, nil)
				return rpc.CodeOf(err) == code
			})
		}

		id, term, _ := n.leader.current()
		assert.Equal(t, "next", id, "leader learned from the response")
		assert.EqualValues(t, 99, term, "term learned from the response")
	})
}

func TestJoinRequestAndAnswerDescribeBothNodes(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		leader := start(t, testOptions(t, "n1"))
		leader.meet(t, membership.Meta{ID: "stranger"})
		opts := joinOptions(t, leader, "n2", "us")
		opts.NeverVote, opts.Version, opts.Unshared = true, "1.2.3", func() bool { return true }
		joining, err := Open(opts)
		require.NoError(t, err)
		defer joining.Close(context.Background())

		var last atomic.Pointer[rpc.JoinRequest]
		leader.mux.HandleJoin(rpc.JoinFunc(leader.ring, func(_ context.Context, in rpc.JoinRequest) (rpc.JoinAnswer, error) {
			last.Store(&in)
			return rpc.JoinAnswer{}, errNotLeader
		}))
		testwait.Until(t, "the request", func() bool { return rpc.CodeOf(joining.join(testContext(t), leader.ClusterAddress())) == codeNotLeader })

		in, id := *last.Load(), leader.ring.Key().ClusterID
		want := rpc.JoinRequest{
			ClusterID: id, KeyGeneration: 1, NodeID: opts.NodeID, Name: "n2", Region: "us", CSR: in.CSR, Version: "1.2.3",
			Formats: rpc.Formats{Min: 1, Max: catalog.Format}, Clock: in.Clock, Voter: "never", Started: joining.started.UTC(),
			GossipAddress: opts.GossipListen, ClusterAddress: opts.ClusterListen, Unshared: true,
		}
		assert.Equal(t, want, in, "join request")
		assert.False(t, in.Clock.Before(in.Started), "the request's clock, %v, is before the node's start at %v", in.Clock, in.Started)

		for range 2 { // a repeated request changes nothing
			out, err := leader.admit(testContext(t), in, 0)
			require.NoError(t, err)
			if want := (rpc.JoinAnswer{
				ClusterID: id, Certificate: out.Certificate, Authorities: leader.ring.Authorities(), CatalogVersion: 2, Clock: out.Clock,
				Formats: rpc.Formats{Min: 1, Max: leader.View().Format()},
				Members: []rpc.JoinMember{{ID: leader.ID(), Name: "n1", Region: "eu", Voter: true, GossipAddress: leader.GossipAddress(), ClusterAddress: leader.ClusterAddress()}},
			}); !reflect.DeepEqual(out, want) {
				t.Errorf("the leader's answer to the join request: got %+v, want %+v", out, want)
			}
		}
	})
}

func TestWhichErrorsAreRetriedAndWhichStopANode(t *testing.T) {
	code := func(code string) error { return rpc.Errorf(code, "%s", code) }
	for want, errs := range map[string][]error{
		"retried": {
			consensus.ErrNotLeader, consensus.ErrClosed, rpc.ErrUnreachable, rpc.ErrRefused, rpc.ErrWrongNode, context.DeadlineExceeded, context.Canceled, member.ErrNoLeader,
			code(codeNotLeader), code(rpc.CodeUnavailable), code(rpc.CodeInternal), code(rpc.CodeUnknownPath),
			proposalError(consensus.ErrNotLeader), proposalError(consensus.ErrClosed),
		},
		"returned": {
			consensus.ErrTooLarge, catalog.ErrCommandDamaged, member.ErrClosed, code(rpc.CodeForbidden), code(codeQuorum), code(codeReplacing),
			rpc.AsError(proposalError(consensus.ErrTooLarge)), rpc.AsError(proposalError(catalog.ErrCommandDamaged)), rpc.AsError(proposalError(catalog.ErrCommandFormat)),
		},
		"stops": {
			code(rpc.CodeWrongKey), code(rpc.CodeOtherCluster), code(rpc.CodeNameTaken), code(rpc.CodeRemoved), code(rpc.CodeOtherKey), code(rpc.CodeCopy),
			code(rpc.CodeClockOff), code(rpc.CodeVersion), keys.ErrPin, keys.ErrUntrusted, keys.ErrOtherCluster,
		},
	} {
		for _, err := range errs {
			assert.Equal(t, want == "retried", retryable(err), "whether the error is retried: %v", err)
			assert.Equal(t, want == "stops", refusalOf(err) != nil, "whether the error stops the node: %v", err)
		}
	}
}
