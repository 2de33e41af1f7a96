package voters

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/consensus"
)

// fakeCluster is a Cluster and a Group. It records the calls and returns the errors in fails.
type fakeCluster struct {
	members []Candidate
	servers []consensus.Server
	commit  uint64
	fails   map[string]error                      // by call
	applied func(n int) (index uint64, err error) // result of the nth call of Progress
	bytes   func(n int) uint64                    // bytes received at that call; nil means none
	polls   int                                   // calls of Progress
	calls   []string
}

func (s *fakeCluster) call(name string) error {
	s.calls = append(s.calls, name)
	return s.fails[name]
}

func (s *fakeCluster) Candidates() []Candidate     { return slices.Clone(s.members) }
func (s *fakeCluster) Servers() []consensus.Server { return s.servers }
func (s *fakeCluster) Status() consensus.Status    { return consensus.Status{CommitIndex: s.commit} }

func (s *fakeCluster) member(id string) *Candidate {
	return &s.members[slices.IndexFunc(s.members, func(c Candidate) bool { return c.ID == id })]
}

func (*fakeCluster) AwaitOthers(context.Context) {}

func (s *fakeCluster) Promote(_ context.Context, id string) error {
	return s.setOpen("promote", id, true)
}

func (s *fakeCluster) Demote(_ context.Context, id string) error {
	return s.setOpen("demote", id, false)
}

func (s *fakeCluster) setOpen(call, id string, open bool) error {
	err := s.call(call + " " + id)
	if err == nil {
		s.member(id).Open = open
	}
	return err
}

func (s *fakeCluster) SetVoter(_ context.Context, term uint64, id string, voter bool) error {
	if term != 7 {
		return errors.New("wrong term")
	}
	name := "unmark " + id
	if voter {
		name = "mark " + id
	}
	err := s.call(name)
	if err == nil {
		s.member(id).Marked = voter
	}
	return err
}

func (s *fakeCluster) Progress(context.Context, string) (index, bytes uint64, err error) {
	s.polls++
	if s.bytes != nil {
		bytes = s.bytes(s.polls)
	}
	index, err = s.applied(s.polls)
	return index, bytes, err
}

func (s *fakeCluster) AddNonvoter(_ context.Context, id, address string) error {
	err := s.call("add " + id + " at " + address)
	if err == nil {
		s.servers = append(s.servers, consensus.Server{ID: id, Address: address})
	}
	return err
}

func (s *fakeCluster) AddVoter(_ context.Context, id, address string) error {
	if address != s.member(id).Address {
		return errors.New("wrong address")
	}
	err := s.call("vote " + id)
	for i := range s.servers {
		if s.servers[i].ID == id && err == nil {
			s.servers[i].Voter = true
		}
	}
	return err
}

func (s *fakeCluster) RemoveServer(_ context.Context, id string) error {
	err := s.call("remove " + id)
	if err == nil {
		s.servers = slices.DeleteFunc(s.servers, func(o consensus.Server) bool { return o.ID == id })
	}
	return err
}

func (s *fakeCluster) TransferLeadership(_ context.Context, to ...string) error {
	return s.call("transfer " + to[0])
}

// runManager runs a manager for some virtual time on the cluster that text describes.
func runManager(t *testing.T, text string, lasts time.Duration, change func(*fakeCluster)) *fakeCluster {
	t.Helper()
	s := &fakeCluster{commit: 1000, fails: make(map[string]error), applied: func(int) (uint64, error) { return 1000, nil }}
	synctest.Test(t, func(t *testing.T) {
		self, members, servers := parseCluster(text)
		for i := range members {
			members[i].Since = time.Now().Add(-time.Hour)
		}
		s.members, s.servers = members, servers
		if change != nil {
			change(s)
		}
		m, err := NewManager(Options{Planner: Planner{Self: self}, Cluster: s, Group: func() Group { return s }})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), lasts)
		defer cancel()
		assert.ErrorIs(t, m.Run(ctx, 7), context.DeadlineExceeded)
	})
	return s
}

func TestManagerTakesStepsInOrder(t *testing.T) {
	for name, tc := range map[string]struct {
		cluster string
		lasts   time.Duration
		change  func(*fakeCluster)
		want    []string
	}{
		"nothing to do": {cluster: "*a@r1", lasts: time.Minute},
		"three voters": {
			cluster: "*a@r1 b@r1 c@r1", lasts: time.Second,
			want: []string{"promote b", "add b at b:7947", "mark b", "vote b", "promote c", "add c at c:7947", "mark c", "vote c"},
		},
		"a voter is listed in the catalog":     {cluster: "*a@r1:u", lasts: time.Second, want: []string{"mark a"}},
		"an interrupted demotion is completed": {cluster: "*a@r1 b@r1:mo", lasts: time.Second, want: []string{"unmark b", "demote b"}},
		"demotion":                             {cluster: "*a@r1 +b@r1", lasts: time.Second, want: []string{"remove b", "unmark b", "demote b"}},
		"a dead voter is removed without a call to it": {
			cluster: "*a@r1 +b@r1 +c@r1 +d@r1:x", lasts: time.Millisecond,
			want: []string{"remove d", "unmark d"},
		},
		"a new leader waits before it replaces dead voters": {cluster: "*a@r1 +b@r1 +c@r1:x d@r1", lasts: 9 * time.Second},
		"dead voters are replaced after the grace period": {
			cluster: "*a@r1 +b@r1 +c@r1:x d@r1", lasts: 11 * time.Second,
			want: []string{"promote d", "add d at d:7947", "mark d", "vote d", "remove c", "unmark c"},
		},
		"a leader that must not vote transfers leadership": {
			cluster: "*a@r1:n +b@r1 +c@r1 +d@r1", lasts: time.Millisecond,
			change: func(s *fakeCluster) { s.fails["transfer b"] = errors.New("not now") },
			want:   []string{"transfer b"},
		},
		"after a failed transfer, another voter is tried, and then none for a while": {
			cluster: "*a@r1:q +b@r1 +c@r1", lasts: minRetry - time.Second,
			change: func(s *fakeCluster) {
				s.fails["transfer b"] = errors.New("no response")
				s.fails["transfer c"] = errors.New("no response")
			},
			want: []string{"transfer b", "transfer c"},
		},
		"a failed promotion is not retried at once": {
			cluster: "*a@r1 +b@r1 c@r1", lasts: 8 * time.Second,
			change: func(s *fakeCluster) {
				s.fails["promote c"] = errors.New("no")
				s.fails["remove b"] = errors.New("no") // until then, b makes the number of voters even
			},
			want: []string{"promote c"},
		},
		"the catalog is changed before the raft configuration": {
			cluster: "*a@r1 +b@r1 -c@r1", lasts: time.Millisecond,
			change: func(s *fakeCluster) { s.fails["mark c"] = errors.New("no") },
			want:   []string{"mark c"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := runManager(t, tc.cluster, tc.lasts, tc.change)
			got := s.calls
			if len(got) > len(tc.want) && tc.change != nil {
				got = got[:len(tc.want)] // ignore the calls after the failure
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("got calls %q, want %q", s.calls, tc.want)
			}
		})
	}
}

func TestNodeIsPromotedOnceItHasCaughtUp(t *testing.T) {
	s := runManager(t, "*a@r1 +b@r1 -c@r1:o", time.Minute, func(s *fakeCluster) {
		s.applied = func(n int) (uint64, error) {
			if n == 3 {
				return 0, errors.New("no response")
			}
			return uint64(10 * n), nil
		}
	})
	assert.Equal(t, 101, s.polls, "calls of Progress")
	assert.Equal(t, []string{"mark c", "vote c"}, s.calls, "calls")
}

// A few entries can be many megabytes. If a node behind a slow link became a voter while it
// receives them, the leader could lose its majority.
func TestNodeIsNotPromotedBeforeTheLastEntry(t *testing.T) {
	const received = int(3 * keepsUp / pollEvery)
	s := runManager(t, "*a@r1 +b@r1 -c@r1:o", time.Minute, func(s *fakeCluster) {
		s.commit = 8
		s.applied = func(n int) (uint64, error) {
			if n < received {
				return 7, nil
			}
			return 8, nil
		}
	})
	assert.Equal(t, received+1, s.polls, "calls of Progress")
	assert.Equal(t, []string{"mark c", "vote c"}, s.calls, "calls")
}

// The pauses are 5, 10, 20, 40, 80 and 160 s, and then 5 minutes.
func TestFailedPromotionIsRetriedEveryFiveMinutes(t *testing.T) {
	for lasts, want := range map[time.Duration]int{14 * time.Second: 1, 16 * time.Second: 2, 24 * time.Second: 2, 31 * time.Minute: 12} {
		s := runManager(t, "*a@r1 +b@r1 +c@r1:x d@r1", lasts, func(s *fakeCluster) { s.fails["promote d"] = errors.New("disk full") })
		if len(s.calls) != want {
			t.Errorf("tried %d times in %s, want %d", len(s.calls), lasts, want)
		}
	}
}

func TestStepEndsAtItsFirstFailure(t *testing.T) {
	for cluster, calls := range map[string][]string{
		"*a@r1 +b@r1":               {"remove b", "unmark b"},
		"*a@r1 +b@r1 +c@r1 +d@r1:x": {"remove d"},
		"*a@r1 +b@r1 -c@r1":         {"mark c"},
		"*a@r1 +b@r1 c@r1":          {"promote c"},
	} {
		for i, call := range calls {
			s := runManager(t, cluster, planEvery-time.Millisecond, func(s *fakeCluster) { s.fails[call] = errors.New("no") })
			if !slices.Equal(s.calls, calls[:i+1]) {
				t.Errorf("%s: got calls %q, want none after %s", cluster, s.calls, call)
			}
		}
	}
}

func TestStalledNodeIsDemoted(t *testing.T) {
	s := runManager(t, "*a@r1 +b@r1 +c@r1:n -d@r1", stallTimeout+time.Second, func(s *fakeCluster) {
		s.applied = func(int) (uint64, error) { return 10, nil }
	})
	require.GreaterOrEqual(t, len(s.calls), 3, "number of calls: %q", s.calls)
	assert.Equal(t, []string{"remove d", "unmark d", "demote d"}, s.calls[:3], "first calls")
}

// The node is always a little behind, because its link or disk is too slow for the cluster's changes.
func TestNodeThatNeverKeepsUpIsDemoted(t *testing.T) {
	s := runManager(t, "*a@r1 +b@r1 +c@r1:n -d@r1", catchUpTimeout+time.Second, func(s *fakeCluster) {
		s.applied = func(n int) (uint64, error) {
			s.commit = uint64(1000 + n)
			return uint64(n), nil
		}
	})
	require.GreaterOrEqual(t, len(s.calls), 3, "number of calls: %q", s.calls)
	assert.Equal(t, []string{"remove d", "unmark d", "demote d"}, s.calls[:3], "first calls")
}

// A node applies no entries while it receives a snapshot, which may take minutes.
func TestNodeReceivingASnapshotIsNotStalled(t *testing.T) {
	const polls = int(2 * stallTimeout / pollEvery)
	s := runManager(t, "*a@r1 +b@r1 -c@r1:o", 3*stallTimeout, func(s *fakeCluster) {
		s.bytes = func(n int) uint64 { return uint64(n) }
		s.applied = func(n int) (uint64, error) {
			if n < polls {
				return 0, nil
			}
			return s.commit, nil
		}
	})
	assert.Equal(t, []string{"mark c", "vote c"}, s.calls, "calls")
}

func TestStepsAreCounted(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	m, err := NewManager(Options{Registerer: reg})
	require.NoError(t, err)
	m.metrics.countStep(Promote, nil)
	m.metrics.countStep(Promote, errors.New("no"))
	found, err := reg.Gather()
	require.NoError(t, err)
	require.Len(t, found, 1, "metric families")
	assert.Equal(t, "tallygate_voters_steps_total", found[0].GetName(), "name of the metric")
	assert.Len(t, found[0].GetMetric(), 14, "series")

	for _, m := range found[0].GetMetric() {
		if m.GetLabel()[0].GetValue() == string(Promote) {
			assert.Equal(t, 1.0, m.GetCounter().GetValue(), "steps with the labels %v", m.GetLabel())
		} else {
			assert.Zero(t, m.GetCounter().GetValue(), "steps with the labels %v", m.GetLabel())
		}
	}
	if _, err := NewManager(Options{Registerer: reg}); err == nil {
		t.Error("created a second manager with the same registry")
	}
}

func TestPromotionEndsThePausesOfACandidate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(noon))
		s := &fakeCluster{applied: func(int) (uint64, error) { return 0, nil }}
		_, s.members, s.servers = parseCluster("*a@r1 +b@r1 -c@r1")
		m, err := NewManager(Options{Planner: Planner{Self: "a"}, Cluster: s})
		require.NoError(t, err)
		m.group, m.failures = s, map[string]*failure{"c": {pause: maxRetry}}
		m.failed(Step{Action: Remove, NodeID: "b"}) // a failed removal doesn't count against the node as a candidate

		tookStep := m.plan(t.Context(), 7)
		assert.True(t, tookStep, "the manager must complete a step; its calls were %q", s.calls)
		assert.Empty(t, m.failures, "remembered failures after the calls %q", s.calls)
		assert.WithinDuration(t, time.Now(), m.changed, 0, "time of the last change after the calls %q", s.calls)
	})
}
