package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
)

func TestErrorsWithoutALeaderNameMissingVoters(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		last := nodes[2]
		nodes[0].stop()
		nodes[1].stop()
		testwait.For(t, "the node to notice", func() error {
			if err := last.Leaderless(); !strings.Contains(fmt.Sprint(err), "n1, n2") {
				return errors.Join(errors.New("not yet"), err)
			}
			return nil
		})
		now, w := time.Now(), &watch{c: last.Cluster}
		for _, after := range []time.Duration{0, leaderlessAfter - 1, leaderlessAfter} {
			w.checkLeader(now.Add(after))
			if w.logged != (after == leaderlessAfter) {
				t.Errorf("after %v: logged=%v", after, w.logged)
			}
		}
		_, _, removal := last.Remove(t.Context(), "n1", false) // without a deadline
		_, change := last.Propose(t.Context(), organization("acme"))
		_, leave := last.Leave(t.Context(), false)
		for what, err := range map[string]error{"change": change, "remove": removal, "leave": leave, "rotate": last.RotateKey(t.Context(), false)} {
			require.ErrorIs(t, err, member.ErrNoLeader, what)
			assert.ErrorContains(t, err, "n1, n2", what)
			assert.Equal(t, 1, strings.Count(err.Error(), member.ErrNoLeader.Error()), "%s: occurrences of %q in %q", what, member.ErrNoLeader, err)
		}
	})
}

// The timeout for a cluster without a quorum must not interrupt an election.
func TestChangesWithoutADeadlineSurviveAnElection(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := threeVoters(t)
		leader := awaitLeader(t, nodes)
		followers := others(nodes, leader)
		for _, n := range followers {
			n.Cluster.opts.stuckTimeout = time.Nanosecond
		}
		require.NoError(t, leader.raft.leave(false)) // stops without a transfer of leadership
		for i, n := range followers {
			if _, err := n.Propose(t.Context(), organization(fmt.Sprintf("org-%d", i))); err != nil {
				t.Errorf("a change on %s during an election: %v", n.opts.Name, err)
			}
		}
	})
}

func TestNodeWithTheLastCopyOfEventsMustBeForcedToLeave(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		var nodes []*node
		for i, name := range []string{"n1", "n2"} {
			opts := testOptions(t, name)
			if i > 0 {
				opts = joinOptions(t, nodes[0], name, "eu")
			}
			opts.WouldLose = func(_ context.Context, n *catalog.Node) (lost, remedy string) {
				return "node " + n.Name + " has 5 events", "wait"
			}
			nodes = append(nodes, start(t, opts))
		}
		awaitStable(t, nodes, 1)
		var loses member.LosesEvents
		_, err := nodes[1].Leave(testContext(t), false)
		require.ErrorAs(t, err, &loses, "leave")
		assert.Equal(t, "node n2 has 5 events; wait, or use --force to lose them", loses.Reason, "reason for refusing to leave")

		if _, _, err := nodes[0].Remove(testContext(t), "n2", false); !errors.As(err, &loses) {
			t.Errorf("remove: %v", err)
		}

		lost, err := nodes[1].Leave(testContext(t), true)
		require.NoError(t, err, "forced leave")
		assert.Equal(t, "node n2 has 5 events", lost, "what a forced leave loses")
	})
}

func TestReadyExplainsWhyANodeCannotJoin(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		address := loopback.FreeAddress()
		port, err := listen(address)
		require.NoError(t, err)
		page := &http.Server{Handler: http.NotFoundHandler()}
		go page.Serve(port)
		defer page.Close()

		opts := joinOptions(t, start(t, testOptions(t, "n1")), "n2", "eu")
		opts.Join = []string{address}
		n := start(t, opts)
		testwait.For(t, "the reason", func() error {
			if err := n.Ready(); !errors.Is(err, member.ErrNotJoined) || !strings.Contains(err.Error(), "not the gossip or cluster port") {
				return fmt.Errorf("ready: %w", err)
			}
			return nil
		})
		var refused *member.Refusal
		_, err = n.Leave(t.Context(), false)
		require.ErrorAs(t, err, &refused, "leaving before the node has joined")
		assert.Contains(t, refused.Reason, "stop it instead", "leaving before the node has joined")
	})
}

// A duty hangs while the node loses its vote, and gets it again.
func TestStuckDutyIsReported(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		release := make(chan struct{})
		var hung, other atomic.Int64
		opts := testOptions(t, "n1")
		opts.Duties = []Duty{
			{Name: "hanging", Run: func(context.Context, uint64) error { hung.Add(1); <-release; return errors.New("late") }},
			{Name: "other", Run: func(ctx context.Context, _ uint64) error { other.Add(1); <-ctx.Done(); return ctx.Err() }},
		}
		n := start(t, opts)
		t.Cleanup(func() { close(release) }) // before the node stops
		started := func(times int64) {
			t.Helper()
			testwait.For(t, "the duties", func() error {
				if hung.Load() != 1 || other.Load() != times {
					return fmt.Errorf("the hanging one was started %d times, the other one %d times", hung.Load(), other.Load())
				}
				return nil
			})
		}
		started(1)
		later := time.Now().Add(time.Hour)
		if err := n.stuckDuties(later); err != nil {
			t.Errorf("while the node leads: %v", err)
		}
		require.NoError(t, n.raft.leave(false))
		assert.ErrorContains(t, n.stuckDuties(later), "(hanging)", "after the node has lost its vote")

		since := n.duties[len(n.duties)-2].StoppingSince()
		assert.NoError(t, n.stuckDuties(since.Add(stuckAfter-1)), "the duty must not be reported before %v", stuckAfter)
		assert.Error(t, n.stuckDuties(since.Add(stuckAfter)), "the duty must be reported after %v", stuckAfter)

		require.NoError(t, n.raft.open(false))
		started(2)
	})
}

func TestLeaderOfTheLatestTermIsBelieved(t *testing.T) {
	t.Parallel()
	c := newIdle(t, voterNamed("a"), voterNamed("b"))
	for i, tt := range []struct {
		id    string
		term  uint64 // 0: it doesn't lead
		state membership.State
		want  string
	}{
		{id: "a", term: 5, state: membership.StateAlive, want: "a"},
		{id: "b", term: 4, state: membership.StateAlive, want: "a"},
		{id: "b", term: 0, state: membership.StateAlive, want: "a"},
		{id: "b", term: 6, state: membership.StateSuspect, want: "b"},
		{id: "b", term: 6, state: membership.StateDead, want: ""},
		{id: "a", term: 5, state: membership.StateAlive, want: "a"},
		{id: "a", term: 0, state: membership.StateAlive, want: ""},
		{id: "a", term: 9, state: membership.StateAlive, want: "a"},
		{id: "a", term: 3, state: membership.StateAlive, want: "a"}, // the higher term was forged
		{id: "b", term: 4, state: membership.StateAlive, want: "b"},
	} {
		c.learnLeader(membership.Member{ID: tt.id, Extra: map[uint16]uint64{factLeads: tt.term}, State: tt.state})
		if got := c.Leader(); got != tt.want {
			t.Errorf("step %d: the leader is %q, want %q", i, got, tt.want)
		}
	}

	c.leader.learn("b", 7)
	assert.ErrorIs(t, c.timeoutError(context.DeadlineExceeded), member.ErrLate, "timeout while there is a leader")
	assert.Equal(t, []string{"b", "a"}, c.Voters(), "voters, with the leader first")
}

func TestQuorumNeedsMoreThanHalfOfTheVoters(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		c := newIdle(t, voterNamed("self"), voterNamed("a"), memberNamed("edge"))
		check := func(voters string, lost, others bool) {
			t.Helper()
			assert.Equal(t, lost, c.withoutQuorum(), "%s voters running: whether the quorum is lost", voters)
			assert.Equal(t, others, c.othersHaveQuorum(), "%s voters running: whether the others could have a quorum", voters)
		}
		check("one of two", true, false)
		c.set(t, catalog.Op{Node: voterNamed("b")})
		check("one of three", true, true)
		c.meet(t, membership.Meta{ID: "a"})
		check("two of three", false, true)
		assert.ErrorContains(t, c.Leaderless(), "Start these voters again: b.")
		assert.ErrorContains(t, c.Leaderless(), "tallygate recover")
		assert.ErrorContains(t, newIdle(t, memberNamed("self"), voterNamed("a")).Leaderless(), "tallygate recover --lost ")
		assert.ErrorContains(t, newIdle(t, memberNamed("self"), memberNamed("b"), voterNamed("a")).Leaderless(), "tallygate restore") // no voter is left
		c.meet(t, membership.Meta{ID: "b"})
		assert.ErrorContains(t, c.Leaderless(), "try again in a moment")
		assert.ErrorContains(t, newIdle(t, voterNamed("self")).Leaderless(), "its raft data is lost")
		assert.ErrorContains(t, newIdle(t, memberNamed("self")).Leaderless(), "try again in a moment")

		// Each time without a leader is logged.
		now, w := time.Now(), &watch{c: c}
		w.checkLeader(now)
		w.checkLeader(now.Add(leaderlessAfter))
		c.leader.learn("edge", 1)
		w.checkLeader(now)
		assert.False(t, w.logged, "with a leader, the watch must forget that it has logged the lack of one")
		assert.True(t, w.leaderless.IsZero(), "with a leader, the watch still reports no leader since %v", w.leaderless)
	})
}
