package voters

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/cluster/consensus"
)

var noon = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

// parseCluster reads the description of a cluster, one word per node:
//
//	[*+-]ID@REGION[:flags]
//
// The first character is * for the leader (a voter), + for a voter and - for a nonvoter. The
// region ? means that the node is not a member. Flags:
//
//	d  dead for a second            x  dead for an hour
//	y  alive for a second           n  must never vote
//	i  incompatible                 r  resting after a failure
//	q  draining                     o  runs raft though not a voter
//	l  voter without a raft log     u  voter that the catalog doesn't list
//	m  nonvoter that the catalog lists as a voter
func parseCluster(text string) (self string, members []Candidate, servers []consensus.Server) {
	for word := range strings.FieldsSeq(text) {
		word, flags, _ := strings.Cut(word, ":")
		name, region, _ := strings.Cut(strings.TrimLeft(word, "*+-"), "@")
		voter := word[0] == '*' || word[0] == '+'
		if word[0] == '*' {
			self = name
		}
		if voter || word[0] == '-' {
			servers = append(servers, consensus.Server{ID: name, Voter: voter})
		}
		if region == "?" {
			continue
		}
		has := func(flag string) bool { return strings.Contains(flags, flag) }
		c := Candidate{
			ID: name, Region: region, Address: name + ":7947",
			Alive: !has("x") && !has("d"), Since: noon.Add(-time.Hour),
			Never: has("n"), Compatible: !has("i"), Resting: has("r"), Draining: has("q"),
			Marked: voter != has("u") && !has("m") || !voter && has("m"), Open: has("o") || voter && !has("l"),
		}
		if has("d") || has("y") {
			c.Since = noon.Add(-time.Second)
		}
		members = append(members, c)
	}
	return self, members, servers
}

func TestPlan(t *testing.T) {
	long := time.Time{}
	just := noon.Add(-time.Second)
	for name, tc := range map[string]struct {
		cluster string
		changed time.Time
		want    string // action and node ID
		reason  string // substring
	}{
		"one node is the only voter":                                {"*a@r1", long, "nothing", "there is 1 voter, as intended"},
		"two nodes keep one voter":                                  {"*a@r1 b@r2", long, "nothing", ""},
		"three nodes have three voters":                             {"*a@r1 b@r1 c@r1", just, "add-nonvoter b", "3 members can be voters"},
		"nodes in other regions are preferred":                      {"*a@r1 b@r1 c@r2", just, "add-nonvoter c", ""},
		"a nonvoter in the group is promoted":                       {"*a@r1 -b@r1 c@r1", just, "promote b", ""},
		"two voters get a third":                                    {"*a@r1 +b@r1 c@r1", just, "add-nonvoter c", ""},
		"all three nodes are voters":                                {"*a@r1 +b@r1 +c@r1", just, "nothing", ""},
		"four nodes have three voters":                              {"*a@r1 +b@r1 +c@r1 d@r1", long, "nothing", ""},
		"five nodes have five voters":                               {"*a@r1 +b@r1 +c@r1 d@r1 e@r1", just, "add-nonvoter d", ""},
		"six nodes have five voters":                                {"*a@r1 +b@r1 +c@r1 +d@r1 +e@r1 f@r1", long, "nothing", ""},
		"a node that must never vote doesn't count":                 {"*a@r1 b@r1:n c@r1", long, "nothing", ""},
		"an incompatible node doesn't count":                        {"*a@r1 b@r1:i c@r1", long, "nothing", ""},
		"a draining node doesn't count":                             {"*a@r1 b@r1:q c@r1", long, "nothing", ""},
		"a node that failed recently is skipped":                    {"*a@r1 b@r1:r c@r1 d@r1", long, "add-nonvoter c", ""},
		"no second voter without a third":                           {"*a@r1 b@r1:r c@r1", long, "nothing", ""},
		"an unneeded nonvoter is demoted":                           {"*a@r1 -b@r1 c@r1:x", long, "demote b", "not needed"},
		"a dead nonvoter is removed":                                {"*a@r1 -b@r1:d c@r1 d@r1", long, "remove b", "stopped"},
		"a nonvoter that isn't a member is removed":                 {"*a@r1 -b@? c@r1 d@r1", long, "remove b", "no longer a member"},
		"an even number of voters is reduced":                       {"*a@r1 +b@r1", long, "demote b", ""},
		"the surplus voter is one of the region with most":          {"*a@r1 +b@r2 +c@r2 +d@r3", long, "demote c", ""},
		"a dead voter stays for the grace period":                   {"*a@r1 +b@r1 +c@r1:d d@r1", long, "nothing", ""},
		"a dead voter is replaced after the grace period":           {"*a@r1 +b@r1 +c@r1:x d@r1", long, "add-nonvoter d", "replaces c: it has not responded since 11:00:00 UTC"},
		"the replacement is promoted":                               {"*a@r1 +b@r1 +c@r1:x -d@r1", just, "promote d", "it replaces a voter"},
		"a replaced dead voter is removed":                          {"*a@r1 +b@r1 +c@r1:x +d@r1", just, "remove c", "not responded"},
		"a dead voter stays if there is no candidate":               {"*a@r1 +b@r1 +c@r1:x", long, "nothing", "c stays a voter because no other member is ready"},
		"a node that was just seen is no candidate":                 {"*a@r1 +b@r1 +c@r1:x d@r1:d", long, "nothing", ""},
		"two dead of five are replaced one by one":                  {"*a@r1 +b@r1 +c@r1 +d@r1:x +e@r1:x f@r1 g@r1", long, "add-nonvoter f", ""},
		"five voters stay five when two die":                        {"*a@r1 +b@r1 +c@r1 +d@r1:x +e@r1:x", long, "nothing", "stays"},
		"no voter is removed without a live majority":               {"*a@r1 +b@r1:d +c@r1:d +d@r1 -e@r1", long, "nothing", "too few"},
		"a voter that lost its log is replaced":                     {"*a@r1 +b@r1 +c@r1:l d@r1", long, "add-nonvoter d", "replaces c: it has lost its raft log"},
		"without a candidate, a voter that lost its log is demoted": {"*a@r1 +b@r1 +c@r1:l", long, "demote c", "lost its raft log"},
		"a demoted voter is added again":                            {"*a@r1 +b@r1 c@r1", just, "add-nonvoter c", ""},
		"a voter that just started may not have reported its log":   {"*a@r1 +b@r1 +c@r1:ly", long, "nothing", ""},
		"a new voter may not have reported its log":                 {"*a@r1 +b@r1 +c@r1:l", just, "nothing", ""},
		"a voter without a log stays if a majority needs it":        {"*a@r1 +b@r1:x +c@r1:l", long, "nothing", "too few"},
		"a voter that left the cluster is replaced":                 {"*a@r1 +b@r1 +c@? d@r1", long, "add-nonvoter d", "no longer a member of the cluster"},
		"a voter that left is removed if there is no candidate":     {"*a@r1 +b@r1 +c@?", long, "remove c", ""},
		"a voter that must no longer vote is replaced":              {"*a@r1 +b@r1 +c@r1:n d@r1", long, "add-nonvoter d", "--voter never"},
		"a leader that must no longer vote transfers leadership":    {"*a@r1:n +b@r1 +c@r1 +d@r1", long, "transfer b", "no longer be a voter"},
		"a draining leader transfers leadership":                    {"*a@r1:q +b@r1 +c@r1", long, "transfer b", "draining"},
		"leadership is not transferred to a draining node":          {"*a@r1:q +b@r1:q +c@r1", long, "transfer c", "draining"},
		"a draining leader stays if it is the only voter":           {"*a@r1:q b@r1", long, "nothing", ""},
		"three regions have one voter each":                         {"*a@r1 +b@r1 +c@r2 d@r3", long, "add-nonvoter d", "distributed better"},
		"voters are not moved right after a change":                 {"*a@r1 +b@r1 +c@r2 d@r3", just, "nothing", ""},
		"voters are not moved to a node that was just seen":         {"*a@r1 +b@r1 +c@r2 d@r3:y", long, "nothing", ""},
		"voters are not moved while one is dead":                    {"*a@r1 +b@r1 +c@r2:d d@r3", long, "nothing", ""},
		"the surplus voter of a region is demoted":                  {"*a@r1 +b@r1 +c@r2 +d@r3", long, "demote b", ""},
		"two regions share three voters":                            {"*a@r1 +b@r1 +c@r1 d@r2", long, "add-nonvoter d", "r2"},
		"no five voters if three would be in one region":            {"*a@r1 +b@r2 +c@r3 d@r1 e@r1", long, "nothing", ""},
		"a region with three of five voters loses two":              {"*a@r1 +b@r1 +c@r1 +d@r2 +e@r3", long, "demote c", ""},
		"five voters in three regions, at most two in each":         {"*a@r1 +b@r2 +c@r3 d@r1 e@r2", just, "add-nonvoter d", ""},
		"of equal voters, a draining one is demoted":                {"*a@r1 +b@r1:q +c@r1 +d@r1", long, "demote b", ""},
		"voters are not moved while one is new":                     {"*a@r1 +b@r1:y +c@r2 d@r3", long, "nothing", ""},
		"leadership stays if all voters are draining":               {"*a@r1:q +b@r1:q +c@r1:q", long, "nothing", ""},
		"leadership doesn't go to a dead voter":                     {"*a@r1:q +b@r1:d +c@r1", long, "transfer c", ""},
		"a voter is listed in the catalog":                          {"*a@r1:u", long, "mark a", ""},
		"an interrupted demotion is completed":                      {"*a@r1 b@r1:m", long, "unmark b", "the catalog lists it"},
		"a nonvoter that still runs raft closes it":                 {"*a@r1 b@r1:o", long, "unmark b", "runs raft"},
		"a dead node closes raft only after its return":             {"*a@r1 b@r1:ox", long, "nothing", ""},
		"a candidate that runs raft keeps it open":                  {"*a@r1 +b@r1 c@r1:o", long, "add-nonvoter c", ""},
		"a dead voter may be listed before the leader":              {"+a@r1:x *b@r1 +c@r1 d@r1", long, "add-nonvoter d", ""},
		"no voter is added without a live majority":                 {"*a@r1 +b@r1:x +c@r1:x d@r1 e@r1", long, "nothing", ""},
		"voters are not moved as soon as a region fails":            {"*a@r1 +b@r2 +c@r3:d d@r1", long, "nothing", ""},
		"a failed region's voter is replaced in another region":     {"*a@r1 +b@r2 +c@r3:x d@r1 e@r2", long, "add-nonvoter d", "replaces c"},
		"a voter moves back when its region returns":                {"*a@r1 +b@r2 +d@r1 c@r3", long, "add-nonvoter c", "distributed better"},
		"incompatible voters are left alone":                        {"*a@r1:i +b@r1:i +c@r1 d@r1", long, "nothing", ""},
		"a surplus voter is demoted if a live majority remains":     {"*a@r1 +b@r1 +c@r1:n +d@r1:d", long, "demote c", ""},
		"a live voter stays if a majority needs it":                 {"*a@r1 +b@r1 +c@r1:n +d@r1:d +e@r1:d", long, "nothing", "none can be removed until more of them respond"},
		"no node is promoted while there are too many voters":       {"*a@r1 +b@r1 +c@r1 +d@r1:x -e@r1", long, "demote e", "not needed"},
		"the leader never counts as a voter without a log":          {"*a@r1:l +b@r1 +c@r1", long, "nothing", "as intended"},
		"a nonvoter that failed recently is not promoted":           {"*a@r1 +b@r1 -c@r1:r d@r1", long, "demote c", "not needed"},
		"a leader that isn't a member replaces itself":              {"*a@? +b@r1 +c@r1 d@r1", long, "add-nonvoter d", ""},
		"a leader that isn't a member transfers leadership last":    {"*a@? +b@r1 +c@r1 +d@r1", long, "transfer b", ""},
	} {
		t.Run(name, func(t *testing.T) {
			self, members, servers := parseCluster(tc.cluster)
			step := Planner{Self: self}.Plan(members, servers, tc.changed, noon)
			got := strings.TrimSpace(string(step.Action) + " " + step.NodeID)
			assert.Equal(t, tc.want, got, "step for %q, with the reason %q", tc.cluster, step.Reason)
			assert.Contains(t, step.Reason, tc.reason, "reason for the step")

			slices.Reverse(members)
			slices.Reverse(servers)
			if again := (Planner{Self: self}).Plan(members, servers, tc.changed, noon); again != step {
				t.Errorf("with the nodes in reverse order: %s", again)
			}
		})
	}
}

// world applies steps at once, as a manager without failures would.
type world struct {
	self    string
	members []Candidate
	servers []consensus.Server
	changed time.Time
	now     time.Time
}

func (w *world) member(id string) *Candidate {
	if i := slices.IndexFunc(w.members, func(c Candidate) bool { return c.ID == id }); i >= 0 {
		return &w.members[i]
	}
	return nil
}

func (w *world) countVoters() (voters, live int) {
	for _, s := range w.servers {
		if s.Voter {
			voters++
			if m := w.member(s.ID); m != nil && m.Alive {
				live++
			}
		}
	}
	return voters, live
}

func (w *world) apply(t *rapid.T, step Step) {
	i := slices.IndexFunc(w.servers, func(s consensus.Server) bool { return s.ID == step.NodeID })
	m := w.member(step.NodeID)
	before, liveBefore := w.countVoters()
	switch step.Action {
	case AddNonvoter:
		require.Negative(t, i, "the added node is already a server: %s", step)
		require.NotNil(t, m, "the added node must be a member: %s", step)
		require.True(t, m.Alive, "the added node must be alive: %s", step)
		require.False(t, m.Never, "the added node must be allowed to vote: %s", step)

		w.servers, m.Open = append(w.servers, consensus.Server{ID: step.NodeID}), true
	case Promote:
		w.servers[i].Voter, m.Marked = true, true
	case Remove, Demote:
		if step.NodeID == w.self {
			t.Fatalf("the leader removes itself: %s", step)
		}
		if step.Action == Demote && !m.Alive {
			t.Fatalf("a dead node can't be demoted: %s", step)
		}
		w.servers = slices.Delete(w.servers, i, i+1)
		if m != nil {
			m.Marked, m.Open = false, m.Open && !m.Alive
		}
	case Mark:
		m.Marked = true
	case Unmark:
		m.Marked, m.Open = false, false
	case Transfer:
		require.True(t, m.Alive, "the next leader must be alive: %s", step)
		require.True(t, w.servers[i].Voter, "the next leader must be a voter: %s", step)

		w.self = step.NodeID
	}
	voters, live := w.countVoters()
	if liveBefore >= quorum(before) && live < quorum(voters) {
		t.Fatalf("%s leaves only %d of %d voters live", step, live, voters)
	}
	if voters != before && live < quorum(voters) {
		t.Fatalf("%s changes the voters without a quorum: %d of %d live", step, live, voters)
	}
	w.changed = w.now
}

// settle applies steps until none is left, with pauses long enough for every grace period.
func (w *world) settle(t *rapid.T) (last Step) {
	var taken []Step
	for idle := 0; idle < 2; {
		last = Planner{Self: w.self}.Plan(w.members, w.servers, w.changed, w.now)
		if last.Action == Nothing {
			idle++
			w.now = w.now.Add(time.Minute) // longer than any grace period
			continue
		}
		idle = 0
		taken = append(taken, last)
		if len(taken) > 60 {
			t.Fatalf("more than 60 steps: %v", taken)
		}
		w.apply(t, last)
		w.now = w.now.Add(time.Second)
	}
	return last
}

// check checks the number and spread of the voters after the last step.
func (w *world) check(t *rapid.T, last Step) {
	voters, live := w.countVoters()
	if live < quorum(voters) {
		return // without a quorum, no step is possible
	}
	alive := make(map[string]bool)    // regions with live members that may vote
	capacity := make(map[string]int)  // members that may vote, by region
	perRegion := make(map[string]int) // voters, by region
	ready, dead, spare := 0, 0, 0
	for _, m := range w.members {
		voter := slices.Contains(w.servers, consensus.Server{ID: m.ID, Voter: true})
		may := m.Alive && !m.Never && m.Compatible && !m.Draining && !m.Resting
		if may || voter && !m.Never && m.Alive {
			alive[m.Region] = true
		}
		if voter {
			perRegion[m.Region]++
		}
		switch {
		case voter && !m.Never:
			ready++
			capacity[m.Region]++
			if !m.Alive {
				dead++
			}
		case may:
			ready++
			spare++
			capacity[m.Region]++
		}
	}
	if ready == 0 {
		return // the voters stay if no member may vote
	}
	if voters%2 == 0 {
		t.Fatalf("even number of voters, %d: %v %v; %s", voters, w.members, w.servers, last)
	}
	if dead > 0 && spare > 0 && live+1 >= quorum(voters+1) {
		t.Fatalf("%d dead voters stay though %d members could replace them: %v %v; %s", dead, spare, w.members, w.servers, last)
	}
	if dead > 0 {
		return // number and spread depend on the dead voters
	}
	want := Target(ready)
	fit := 0
	for _, n := range capacity {
		fit += min(n, 2)
	}
	if len(alive) >= 3 && want == 5 && fit < 5 {
		want = 3
	}
	if voters != want {
		t.Fatalf("%d voters, want %d: %v %v; %s", voters, want, w.members, w.servers, last)
	}
	if len(alive) >= 3 {
		for r, n := range perRegion {
			if n > voters/2 && voters > 1 {
				t.Fatalf("region %s has %d of %d voters: %v %v; %s", r, n, voters, w.members, w.servers, last)
			}
		}
	}
}

func TestStepsKeepAQuorumAndEnd(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &world{self: "n0", now: noon}
		n := rapid.IntRange(1, 9).Draw(t, "nodes")
		regions := rapid.IntRange(1, 4).Draw(t, "regions")
		region := func() string { return fmt.Sprint("r", rapid.IntRange(1, regions).Draw(t, "region")) }
		for i := range n {
			w.members = append(w.members, Candidate{
				ID: fmt.Sprint("n", i), Region: region(), Alive: true, Since: noon.Add(-time.Hour), Compatible: true,
			})
		}
		w.servers = []consensus.Server{{ID: "n0", Voter: true}}
		w.members[0].Marked, w.members[0].Open = true, true
		w.check(t, w.settle(t))
		for range rapid.IntRange(0, 6).Draw(t, "events") {
			m := &w.members[rapid.IntRange(0, len(w.members)-1).Draw(t, "node")]
			if m.ID != w.self { // if the leader died, another node would plan
				switch rapid.IntRange(0, 5).Draw(t, "event") {
				case 0, 1:
					m.Alive, m.Since = !m.Alive, w.now
				case 2:
					m.Never = !m.Never
				case 3:
					m.Draining = !m.Draining
				case 4:
					m.Compatible = !m.Compatible
				case 5: // the node is removed from the catalog
					if len(w.members) > 1 {
						w.members = slices.DeleteFunc(w.members, func(c Candidate) bool { return c.ID == m.ID })
					}
				}
			}
			if rapid.Bool().Draw(t, "settle") {
				w.now = w.now.Add(20 * time.Second) // longer than the grace period
				w.check(t, w.settle(t))
			}
		}
		w.now = w.now.Add(20 * time.Second)
		w.check(t, w.settle(t))
	})
}

func TestTarget(t *testing.T) {
	for members, want := range []int{1, 1, 1, 3, 3, 5, 5, 5, 5, 5} {
		if got := Target(members); got != want {
			t.Errorf("%d members: got %d voters, want %d", members, got, want)
		}
	}
}

func TestPlannerWaitsForItsPeriods(t *testing.T) {
	for _, tt := range []struct {
		cluster string // its last node has changed
		planner Planner
		wait    time.Duration
	}{
		{"*a@r1 b@r1 c@r1", Planner{}, 500 * time.Millisecond},
		{"*a@r1 +b@r1 d@r1 +c@r1:x", Planner{}, 10 * time.Second},
		{"*a@r1 +b@r1 d@r1 +c@r1:x", Planner{Grace: time.Minute}, time.Minute},
		{"*a@r1 +b@r1 +c@r2 d@r3", Planner{}, 30 * time.Second},
	} {
		self, members, servers := parseCluster(tt.cluster)
		tt.planner.Self, members[len(members)-1].Since = self, noon
		for after, want := range map[time.Duration]Action{tt.wait - 1: Nothing, tt.wait: AddNonvoter} {
			if got := tt.planner.Plan(members, servers, time.Time{}, noon.Add(after)); got.Action != want {
				t.Errorf("%s after %s: got %s, want %s", tt.cluster, after, got, want)
			}
		}
	}
}
