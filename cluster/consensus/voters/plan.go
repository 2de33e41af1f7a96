// Package voters decides which nodes belong to the consensus group, and changes the group
// accordingly.
//
// [Planner.Plan] is the decision: a pure function of the members, the group and the time, which
// returns the next single step and its reason. [Manager] carries out the steps, as a duty of
// the leader.
//
// The rules:
//
//   - One voter for one or two members (two voters would stop if either failed), three for
//     three or four, five for more. Even numbers only occur temporarily.
//   - Voters are distributed over regions as evenly as possible. If there are members in three
//     or more regions, no region has a majority, even if that means three voters instead of
//     five.
//   - A voter that is dead for longer than the grace period is replaced, if there is a
//     candidate. Otherwise it remains a voter: a group only becomes smaller when members leave,
//     not when they die.
//   - The new voter is added before the old one is removed, and a removal requires a majority
//     of live voters among the remaining ones.
//   - Voters are moved only for a better distribution if the cluster is stable.
//
// So if two of five voters are lost and there is no other node, the group can't lose a third
// until nodes are added or the lost ones are removed.
//
// # Why not raft-autopilot
//
//   - It removes a failed server half a second after the failure, and also removes servers that
//     gossip hasn't reported yet. Here a replacement is added first.
//   - It promotes servers one at a time and can stop at an even number. It can't replace one
//     voter by another, which is necessary to distribute them over regions.
//   - It doesn't apply its stabilization time after a change of leader.
//   - A voter here also needs keys, and an entry in the catalog that makes its signature valid.
//     Planning these steps together lets a new leader finish them after a crash.
//   - A pure function can be tested with random clusters: no step leaves the group without a
//     live majority, and the number of steps is finite.
package voters

import (
	"fmt"
	"time"

	"github.com/tallygate/tallygate/cluster/consensus"
)

// Candidate is a member of the cluster, as seen by the leader. Nodes that left or were removed
// are not candidates.
type Candidate struct {
	ID      string
	Name    string // used in Step.Reason; default: the ID
	Region  string
	Address string // of its raft transport

	Alive bool
	Since time.Time // of the last change of Alive

	Never      bool // it must not be a voter (--voter never), or is leaving
	Compatible bool // it can read the format of the catalog's commands
	Draining   bool // it is about to stop, so it must not become a voter or the leader
	Resting    bool // it recently failed to become a voter or the leader, so it is skipped for a while

	Marked bool // the catalog lists it as a voter
	Open   bool // it announced that raft is running
}

// Action is the kind of a step.
type Action string

// The steps.
const (
	Nothing     Action = "nothing"
	AddNonvoter Action = "add-nonvoter" // start raft on the node, without a vote
	Promote     Action = "promote"      // give a nonvoter a vote when it has caught up
	Demote      Action = "demote"       // remove a live member from the group
	Remove      Action = "remove"       // remove a dead or former member from the group
	Transfer    Action = "transfer"     // make another voter the leader
	Mark        Action = "mark"         // record in the catalog that a node is a voter
	Unmark      Action = "unmark"       // finish an interrupted demotion
)

// Step is what to do next, and why.
type Step struct {
	Action Action
	NodeID string // for Transfer: the next leader
	Reason string // for the log
}

func (s Step) String() string { return fmt.Sprintf("%s %s: %s", s.Action, s.NodeID, s.Reason) }

// DefaultGrace is the default of [Planner.Grace].
const DefaultGrace = 10 * time.Second

const (
	stableAfter  = 30 * time.Second       // how long the cluster must be stable before voters are moved for a better distribution
	settledAfter = 500 * time.Millisecond // how long a member must be alive before it may become a voter
)

// Planner contains what the steps depend on, in addition to members and group.
type Planner struct {
	Self string // this node, the leader

	Grace time.Duration // how long a voter must be dead before it is replaced; 0: DefaultGrace
}

// Plan returns the next single step. The parameter "changed" is the time of the previous step, or zero if that step was long ago.
// Plan does no I/O, and its result doesn't depend on the order of the lists.
func (p Planner) Plan(members []Candidate, servers []consensus.Server, changed, now time.Time) Step {
	s := p.survey(members, servers, changed, now)
	if live := s.live(s.voters); live < quorum(len(s.voters)) {
		return Step{Action: Nothing, Reason: fmt.Sprintf("only %d of %d voters respond, too few for any change", live, len(s.voters))}
	}
	for _, next := range []func() (Step, bool){
		s.mark, s.nonvoters, s.shrink, s.grow, s.replace, s.unmark, s.spread, s.lead,
	} {
		if step, ok := next(); ok {
			return step
		}
	}
	return Step{Action: Nothing, Reason: s.rest()}
}

// Target is the number of voters for a number of members that may be voters.
func Target(members int) int {
	switch {
	case members >= 5:
		return 5
	case members >= 3:
		return 3
	default:
		return 1
	}
}

// mark plans to record a voter in the catalog if it isn't listed as a voter yet. Until then, other nodes reject its signatures.
func (s *survey) mark() (Step, bool) {
	for _, v := range s.voters {
		if v.member != nil && !v.member.Marked {
			return s.step(Mark, v, "it has a vote that is not in the catalog yet"), true
		}
	}
	return Step{}, false
}

// nonvoters promotes members without a vote if they are still needed, and removes the others.
func (s *survey) nonvoters() (Step, bool) {
	for _, n := range s.followers {
		why, wanted := s.wants(n)
		switch {
		case wanted && s.live(s.voters)+1 >= quorum(len(s.voters)+1):
			return s.step(Promote, n, why), true
		case wanted:
			return Step{}, false // too few voters respond for any change
		case n.member == nil:
			return s.step(Remove, n, "it is no longer a member of the cluster"), true
		case !n.member.Alive:
			return s.step(Remove, n, "it stopped before it became a voter"), true
		default:
			return s.step(Demote, n, "it is not needed as a voter"), true
		}
	}
	return Step{}, false
}

// wants reports whether a nonvoter should get a vote, and why.
func (s *survey) wants(n *node) (why string, wanted bool) {
	if !s.ready(n) {
		return "", false
	}
	switch {
	case len(s.voters) < s.target:
		return s.growth(), true
	case s.cost(with(s.voters, n), len(s.voters)).better(s.cost(s.voters, 0)) && len(s.voters) == s.target:
		return "it replaces a voter that will be removed", true
	}
	return "", false
}

// shrink removes a voter if there are too many.
func (s *survey) shrink() (Step, bool) {
	if len(s.voters) <= s.target {
		return Step{}, false
	}
	worst := s.worst(s.voters)
	rest := without(s.voters, worst)
	if s.live(rest) < quorum(len(rest)) {
		return Step{}, false // too few of the remaining voters are alive to form a majority
	}
	return s.takeOut(worst, rest)
}

// takeOut removes a voter. If it is the leader, another one becomes the leader first.
func (s *survey) takeOut(v *node, rest []*node) (Step, bool) {
	why := s.explainRemoval(v)
	switch {
	case v.id == s.planner.Self:
		to := s.successor(rest)
		if to == nil {
			return Step{}, false
		}
		return s.step(Transfer, to, "this node will no longer be a voter: "+why), true
	case v.member == nil || !v.member.Alive:
		return s.step(Remove, v, why), true
	default:
		return s.step(Demote, v, why), true
	}
}

// grow adds a voter if there are too few.
func (s *survey) grow() (Step, bool) {
	if len(s.voters) >= s.target {
		return Step{}, false
	}
	return s.add(s.growth())
}

func (s *survey) growth() string {
	return fmt.Sprintf("%d members can be voters, so there should be %d voters; there %s", s.eligible, s.target, s.voterCount())
}

// add adds the best candidate as a nonvoter.
func (s *survey) add(why string) (Step, bool) {
	c := s.best()
	if c == nil || s.live(s.voters)+1 < quorum(len(s.voters)+1) {
		return Step{}, false
	}
	return s.step(AddNonvoter, c, why), true
}

// replace adds a candidate to succeed a voter that is gone, dead, or no longer allowed to vote.
func (s *survey) replace() (Step, bool) {
	for _, v := range s.voters {
		if s.removalReason(v) == none {
			continue
		}
		if step, ok := s.add("it replaces " + v.name() + ": " + s.explainRemoval(v)); ok {
			return step, true
		}

		// Without a replacement, v remains a voter, unless it can't vote anyway and only makes a majority harder to reach: it is
		// no longer in the catalog, or has lost its log. A voter without a log can be added again afterwards.
		rest := without(s.voters, v)
		cannotVote := v.member == nil || v.lost
		if cannotVote && s.live(rest) >= quorum(len(rest)) {
			return s.takeOut(v, rest)
		}
	}
	return Step{}, false
}

// unmark finishes interrupted demotions.
func (s *survey) unmark() (Step, bool) {
	for _, n := range s.outside {
		switch {
		case n.member.Marked:
			return s.step(Unmark, n, "it has no vote, but the catalog lists it as a voter"), true
		case n.member.Open && n.member.Alive:
			return s.step(Unmark, n, "it runs raft but is not in the consensus group"), true
		}
	}
	return Step{}, false
}

// spread moves voters for a better distribution over regions while the cluster is stable.
func (s *survey) spread() (Step, bool) {
	if len(s.voters) != s.target || !s.stable() {
		return Step{}, false
	}
	c := s.best()
	if c == nil || s.now.Sub(c.member.Since) < stableAfter {
		return Step{}, false
	}
	if !s.cost(with(s.voters, c), len(s.voters)).better(s.cost(s.voters, 0)) {
		return Step{}, false
	}
	return s.add("voters are distributed better over regions with one in " + c.member.Region)
}

// lead transfers the leadership of a draining leader.
func (s *survey) lead() (Step, bool) {
	self := s.nodes[s.planner.Self]
	if self == nil || self.member == nil || !self.member.Draining {
		return Step{}, false
	}
	to := s.successor(without(s.voters, self))
	if to == nil || to.member.Draining {
		return Step{}, false
	}
	return s.step(Transfer, to, "this node is draining"), true
}

// rest returns the reason why nothing needs to be done.
func (s *survey) rest() string {
	switch {
	case len(s.voters) > s.target:
		return fmt.Sprintf("there are %d voters instead of %d; none can be removed until more of them respond", len(s.voters), s.target)
	case len(s.voters) < s.target:
		return fmt.Sprintf("there %s instead of %d, and no other member is ready", s.voterCount(), s.target)
	}
	for _, v := range s.voters {
		if s.removalReason(v) != none {
			return v.name() + " stays a voter because no other member is ready: " + s.explainRemoval(v)
		}
	}
	return fmt.Sprintf("there %s, as intended", s.voterCount())
}

// voterCount returns "is 1 voter" or "are 3 voters".
func (s *survey) voterCount() string {
	if len(s.voters) == 1 {
		return "is 1 voter"
	}
	return fmt.Sprintf("are %d voters", len(s.voters))
}

func (s *survey) step(a Action, n *node, reason string) Step {
	return Step{Action: a, NodeID: n.id, Reason: reason}
}
