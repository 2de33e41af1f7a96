package voters

import (
	"cmp"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/consensus"
)

// node is a member of the cluster, of the group, or of both.
type node struct {
	id     string
	member *Candidate // nil if it is not a member of the cluster
	lost   bool       // it responds and has a vote, but has had no log for a while
}

func (n *node) name() string {
	if n.member != nil && n.member.Name != "" {
		return n.member.Name
	}
	return n.id
}

func (n *node) region() string {
	if n.member == nil {
		return ""
	}
	return n.member.Region
}

func (n *node) alive() bool { return n.member != nil && n.member.Alive && !n.lost }

// survey is the prepared input of a plan.
type survey struct {
	planner      Planner
	changed, now time.Time

	nodes     map[string]*node
	voters    []*node // sorted by ID, like the other lists
	followers []*node // in the group, without a vote
	outside   []*node // members that are not in the group

	eligible int // members that may be voters
	target   int // how many voters there should be
	spreads  bool
}

func (p Planner) survey(members []Candidate, servers []consensus.Server, changed, now time.Time) *survey {
	p.Grace = cmp.Or(p.Grace, DefaultGrace)

	s := &survey{planner: p, changed: changed, now: now, nodes: make(map[string]*node)}
	for _, m := range members {
		s.nodes[m.ID] = &node{id: m.ID, member: &m}
	}

	inGroup := make(map[string]bool)
	for _, server := range servers {
		n := s.nodes[server.ID]
		if n == nil {
			n = &node{id: server.ID}
			s.nodes[server.ID] = n
		}
		inGroup[n.id] = true
		if server.Voter {
			n.lost = s.hasNoLog(n)
			s.voters = append(s.voters, n)
		} else {
			s.followers = append(s.followers, n)
		}
	}

	for id, n := range s.nodes {
		if !inGroup[id] {
			s.outside = append(s.outside, n)
		}
	}

	for _, list := range [][]*node{s.voters, s.followers, s.outside} {
		slices.SortFunc(list, func(a, b *node) int { return cmp.Compare(a.id, b.id) })
	}
	s.setTarget()
	return s
}

// hasNoLog reports whether a voter runs without raft because its log was damaged. A new voter, or
// one that is starting, may not have announced raft yet.
func (s *survey) hasNoLog(n *node) bool {
	runsWithoutRaft := n.alive() && !n.member.Open
	if !runsWithoutRaft || n.id == s.planner.Self {
		return false
	}

	justStarted := s.now.Sub(n.member.Since) < s.planner.Grace
	groupJustChanged := s.now.Sub(s.changed) < s.planner.Grace
	return !justStarted && !groupJustChanged
}

// setTarget sets the number of voters. It grows with the members that are ready, and doesn't shrink
// when voters die.
func (s *survey) setTarget() {
	votes := make(map[string]bool)
	for _, v := range s.voters {
		votes[v.id] = true
	}

	all := 0 // members that are ready, plus all voters, dead or alive
	capacity := make(map[string]int)
	regions := make(map[string]bool)
	for id, n := range s.nodes {
		m := n.member
		if m == nil || m.Never {
			continue
		}
		if !votes[id] && !s.ready(n) {
			continue
		}

		recentlyAlive := m.Alive || s.now.Sub(m.Since) < s.planner.Grace
		if recentlyAlive {
			regions[m.Region] = true
		}
		all++
		capacity[m.Region]++
		if m.Alive {
			s.eligible++
		}
	}

	s.spreads = len(regions) >= 3
	s.target = Target(all)
	if len(s.voters) < s.target {
		odd := len(s.voters) - 1 + len(s.voters)%2
		s.target = max(Target(s.eligible), odd)
	}

	if s.spreads && s.target == 5 {
		fit := 0 // how many voters are available if no region gets more than two
		for _, n := range capacity {
			fit += min(n, 2)
		}
		if fit < 5 {
			s.target = 3
		}
	}
}

// removalReason is a reason to remove a voter, the most important last.
type removalReason int

const (
	none removalReason = iota
	dead
	lost
	unwanted
	gone
)

func (s *survey) removalReason(n *node) removalReason {
	switch m := n.member; {
	case m == nil:
		return gone
	case m.Never:
		return unwanted
	case n.lost:
		return lost
	case !m.Alive && s.now.Sub(m.Since) >= s.planner.Grace:
		return dead
	default:
		return none
	}
}

func (s *survey) explainRemoval(n *node) string {
	switch s.removalReason(n) {
	case gone:
		return "it is no longer a member of the cluster"
	case unwanted:
		return "it runs with --voter never"
	case lost:
		return "it has lost its raft log"
	case dead:
		return "it has not responded since " + n.member.Since.UTC().Format(time.TimeOnly) + " UTC"
	default:
		return "the other voters are sufficient and better distributed over regions"
	}
}

// ready reports whether a member may become a voter now.
func (s *survey) ready(n *node) bool {
	m := n.member
	if m == nil || !m.Alive {
		return false
	}

	mayVote := !m.Never && m.Compatible
	isAvailable := !m.Draining && !m.Resting
	hasSettled := s.now.Sub(m.Since) >= settledAfter
	return mayVote && isAvailable && hasSettled
}

// stable reports whether neither the group nor its voters have changed for a while.
func (s *survey) stable() bool {
	if s.now.Sub(s.changed) < stableAfter {
		return false
	}
	return !slices.ContainsFunc(s.voters, func(v *node) bool { return !v.alive() || s.now.Sub(v.member.Since) < stableAfter })
}

// cost rates a set of voters. Fields are compared in order; less is better.
type cost struct {
	flaws    [gone + 1]int // number of voters for each removalReason
	majority int           // how many voters must move so that each region holds only a minority
	uneven   int           // sum of the squares of the voters in each region
}

func (a cost) compare(b cost) int {
	for f := gone; f > none; f-- {
		if c := cmp.Compare(a.flaws[f], b.flaws[f]); c != 0 {
			return c
		}
	}
	return cmp.Or(cmp.Compare(a.majority, b.majority), cmp.Compare(a.uneven, b.uneven))
}

func (a cost) better(b cost) bool { return a.compare(b) < 0 }

// cost rates a set of voters. If size isn't 0, it first drops the worst voters until only that many remain.
func (s *survey) cost(set []*node, size int) cost {
	for size > 0 && len(set) > size {
		set = without(set, s.worst(set))
	}

	var c cost
	regions := make(map[string]int)
	for _, n := range set {
		c.flaws[s.removalReason(n)]++
		if n.member != nil {
			regions[n.region()]++
		}
	}

	for _, n := range regions {
		c.uneven += n * n
		if s.spreads {
			c.majority += max(0, n-(len(set)-1)/2)
		}
	}
	return c
}

// worst returns the voter to remove first, so that the remaining ones are distributed best.
// Among equal ones, it prefers a voter that doesn't respond, then a draining one, and the
// leader last.
func (s *survey) worst(set []*node) *node {
	rank := func(n *node) int {
		switch {
		case !n.alive():
			return 0
		case n.id == s.planner.Self:
			return 3
		case n.member.Draining:
			return 1
		default:
			return 2
		}
	}

	return slices.MinFunc(set, func(a, b *node) int {
		return cmp.Or(
			s.cost(without(set, a), 0).compare(s.cost(without(set, b), 0)),
			cmp.Compare(rank(a), rank(b)),
			-cmp.Compare(a.id, b.id),
		)
	})
}

// best returns the member to make a voter next, or nil if none is ready.
func (s *survey) best() *node {
	candidates := slices.DeleteFunc(slices.Clone(s.outside), func(n *node) bool { return !s.ready(n) })
	if len(candidates) == 0 {
		return nil
	}
	size := max(s.target, len(s.voters))
	return slices.MinFunc(candidates, func(a, b *node) int {
		return cmp.Or(
			s.cost(with(s.voters, a), size).compare(s.cost(with(s.voters, b), size)),
			cmp.Compare(a.id, b.id),
		)
	})
}

// successor returns the voter that should become the leader next, or nil.
func (s *survey) successor(voters []*node) *node {
	unfit := func(v *node) bool { return !v.alive() || v.member.Resting || s.removalReason(v) != none }
	alive := slices.DeleteFunc(slices.Clone(voters), unfit)
	if len(alive) == 0 {
		return nil
	}

	draining := func(n *node) int {
		if n.member.Draining {
			return 1
		}
		return 0
	}
	return slices.MinFunc(alive, func(a, b *node) int {
		return cmp.Or(cmp.Compare(draining(a), draining(b)), cmp.Compare(a.id, b.id))
	})
}

func (s *survey) live(set []*node) int {
	n := 0
	for _, v := range set {
		if v.alive() {
			n++
		}
	}
	return n
}

func quorum(voters int) int { return voters/2 + 1 }

func with(set []*node, n *node) []*node { return append(slices.Clone(set), n) }

func without(set []*node, n *node) []*node {
	return slices.DeleteFunc(slices.Clone(set), func(o *node) bool { return o == n })
}
