package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/membership"
)

func TestErrorsWithoutALeaderNameMissingVoters(t *testing.T) {
	t.Parallel()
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
	last.Cluster.opts.leaderTimeout = time.Millisecond
	_, _, removal := last.Remove(t.Context(), "n1", false) // without a deadline
	_, change := last.Propose(t.Context(), organization("acme"))
	_, leave := last.Leave(t.Context(), false)
	for what, err := range map[string]error{"change": change, "remove": removal, "leave": leave, "rotate": last.RotateKey(t.Context(), false)} {
		if !errors.Is(err, ErrNoLeader) || !strings.Contains(err.Error(), "n1, n2") || strings.Count(err.Error(), ErrNoLeader.Error()) != 1 {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// The timeout for a cluster without a quorum must not interrupt an election.
func TestChangesWithoutADeadlineSurviveAnElection(t *testing.T) {
	t.Parallel()
	nodes := threeVoters(t)
	leader := awaitLeader(t, nodes)
	followers := others(nodes, leader)
	for _, n := range followers {
		n.Cluster.opts.leaderTimeout = time.Nanosecond
	}
	require.NoError(t, leader.raft.leave(false)) // stops without a transfer of leadership
	for i, n := range followers {
		if _, err := n.Propose(t.Context(), organization(fmt.Sprintf("org-%d", i))); err != nil {
			t.Errorf("%s: %v", n.opts.Name, err)
		}
	}
}

func TestNodeWithTheLastCopyOfEventsMustBeForcedToLeave(t *testing.T) {
	t.Parallel()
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
	var loses LosesEvents
	if _, err := nodes[1].Leave(testContext(t), false); !errors.As(err, &loses) || loses.Reason != "node n2 has 5 events; wait, or use --force to lose them" {
		t.Errorf("leave: %v", err)
	}
	if _, _, err := nodes[0].Remove(testContext(t), "n2", false); !errors.As(err, &loses) {
		t.Errorf("remove: %v", err)
	}
	if lost, err := nodes[1].Leave(testContext(t), true); err != nil || lost != "node n2 has 5 events" {
		t.Errorf("forced leave: %q, %v", lost, err)
	}
}

func TestReadyExplainsWhyANodeCannotJoin(t *testing.T) {
	t.Parallel()
	page := httptest.NewServer(http.NotFoundHandler())
	defer page.Close()
	opts := joinOptions(t, start(t, testOptions(t, "n1")), "n2", "eu")
	opts.Join = []string{page.Listener.Addr().String()}
	n := start(t, opts)
	testwait.For(t, "the reason", func() error {
		if err := n.Ready(); !errors.Is(err, ErrNotJoined) || !strings.Contains(err.Error(), "not the gossip or cluster port") {
			return fmt.Errorf("ready: %w", err)
		}
		return nil
	})
	var refused *Refusal
	if _, err := n.Leave(t.Context(), false); !errors.As(err, &refused) || !strings.Contains(refused.Reason, "stop it instead") {
		t.Errorf("leave: %v", err)
	}
}

// A duty hangs while the node loses its vote, and gets it again.
func TestStuckDutyIsReported(t *testing.T) {
	t.Parallel()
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
	if err := n.stuckDuties(later); err == nil || !strings.Contains(err.Error(), "(hanging)") {
		t.Errorf("got %v", err)
	}
	if since := n.duties[len(n.duties)-2].StoppingSince(); n.stuckDuties(since.Add(stuckAfter-1)) != nil || n.stuckDuties(since.Add(stuckAfter)) == nil {
		t.Errorf("the duty isn't reported after exactly %v", stuckAfter)
	}
	require.NoError(t, n.raft.open(false))
	started(2)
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
		c.learnLeader(membership.Member{Meta: membership.Meta{ID: tt.id, Extra: map[uint16]uint64{factLeads: tt.term}}, State: tt.state})
		if got := c.Leader(); got != tt.want {
			t.Errorf("step %d: the leader is %q, want %q", i, got, tt.want)
		}
	}
	c.leader.learn("b", 7)
	if err := c.timeoutError(context.DeadlineExceeded); !errors.Is(err, ErrLate) || !slices.Equal(c.Voters(), []string{"b", "a"}) {
		t.Errorf("with a leader, a timeout is %v, and the voters are %q", err, c.Voters())
	}
}

func TestQuorumNeedsMoreThanHalfOfTheVoters(t *testing.T) {
	t.Parallel()
	c := newIdle(t, voterNamed("self"), voterNamed("a"), memberNamed("edge"))
	check := func(voters string, lost, others bool) {
		t.Helper()
		if c.withoutQuorum() != lost || c.othersHaveQuorum() != others {
			t.Errorf("%s: without a quorum: %t, the others could have one: %t", voters, c.withoutQuorum(), c.othersHaveQuorum())
		}
	}
	check("one of two", true, false)
	c.set(t, catalog.Op{Node: voterNamed("b")})
	check("one of three", true, true)
	c.meet(t, membership.Meta{ID: "a"})
	check("two of three", false, true)
	wantError(t, c.Leaderless(), "Start these voters again: b.")
	wantError(t, c.Leaderless(), "tallygate recover")
	wantError(t, newIdle(t, memberNamed("self"), voterNamed("a")).Leaderless(), "tallygate recover --lost ")
	wantError(t, newIdle(t, memberNamed("self"), memberNamed("b"), voterNamed("a")).Leaderless(), "tallygate restore") // no voter is left
	c.meet(t, membership.Meta{ID: "b"})
	wantError(t, c.Leaderless(), "try again in a moment")
	wantError(t, newIdle(t, voterNamed("self")).Leaderless(), "its raft data is lost")
	wantError(t, newIdle(t, memberNamed("self")).Leaderless(), "try again in a moment")

	// Each time without a leader is logged.
	now, w := time.Now(), &watch{c: c}
	w.checkLeader(now)
	w.checkLeader(now.Add(leaderlessAfter))
	c.leader.learn("edge", 1)
	w.checkLeader(now)
	if w.logged || !w.leaderless.IsZero() {
		t.Errorf("with a leader, the watch has logged=%t, and no leader since %v", w.logged, w.leaderless)
	}
}
