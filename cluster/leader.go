package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// leader is the leader known to this node. Voters learn it from raft, others from gossip and
// from the responses to their proposals.
type leader struct {
	mu      sync.Mutex // guards the fields below
	id      string
	term    uint64
	changed signal
}

// learn records a leader. One with an older term is ignored. An empty ID means that the term no
// longer has a leader.
func (l *leader) learn(id string, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()

	outdated := term < l.term && id != l.id
	unchanged := term == l.term && id == l.id
	if outdated || unchanged {
		return
	}

	l.id, l.term = id, term
	l.changed.notify()
}

// suspect forgets a leader that didn't respond, so that others are asked. It forgets its term
// too, because gossip may be forged, and the term of the real leader could be lower.
func (l *leader) suspect(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.id == id {
		l.id, l.term = "", 0
	}
}

// current returns the leader, its term, and a channel that is closed when learn changes them.
func (l *leader) current() (id string, term uint64, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.id, l.term, l.changed.next()
}

// Leader returns the ID of the leader known to this node, or "".
func (c *Cluster) Leader() string {
	group := c.raft.group()
	if group != nil {
		id, _ := group.Leader()
		return id
	}

	id, _, _ := c.leader.current()
	return id
}

// leads reports whether this node is the leader.
func (c *Cluster) leads() bool { return c.raft.group() != nil && c.Leader() == c.opts.NodeID }

// errNotLeader is the response to requests that only the leader can process.
var errNotLeader = rpc.Errorf(codeNotLeader, "this node is not the leader")

// Leaderless returns the reason why the configuration can't be changed now, with the remedy, or
// nil while a leader is known. Errors: [member.ErrNotJoined], [member.ErrNoLeader].
func (c *Cluster) Leaderless() error {
	if !c.Known() {
		c.joined.mu.Lock()
		defer c.joined.mu.Unlock()
		if c.joined.failed != nil {
			return fmt.Errorf("%w: %w", member.ErrNotJoined, c.joined.failed)
		}
		return member.ErrNotJoined
	}
	if c.Leader() != "" {
		return nil
	}

	if err := c.blockingDiskFault(); err != nil {
		return remedy.Add(member.ErrNoLeader, "Free some space on the disk of "+c.opts.Name+", or repair it: "+err.Error())
	}

	away := c.unresponsive(isVoter)
	if len(away) == 1 && voterOfPair(c.View(), c.opts.NodeID) != nil {
		return remedy.Add(member.ErrNoLeader, fmt.Sprintf("Start %[1]s again, which is the only voter. If it runs at a new address, restart %[2]s with that in --join. "+
			"Only if %[1]s is permanently lost, stop %[2]s, and run `tallygate recover --lost %[1]s` on its machine", away[0], c.opts.Name))
	}
	if len(away) > 0 {
		lastResort := "Only if most voters are permanently lost, run `tallygate recover` on a remaining one"
		if len(away) == len(c.Voters()) {
			lastResort = "Only if their data is permanently lost, make a `tallygate backup` of node " + c.opts.Name + ", and create a new cluster from it with `tallygate restore`"
		}
		return remedy.Add(member.ErrNoLeader, "Start these voters again: "+strings.Join(away, ", ")+
			". If they run at new addresses, restart this node with one of these in --join. "+lastResort)
	}

	lostLog := c.votes(c.opts.NodeID) && c.raft.group() == nil
	if lostLog && !c.othersHaveQuorum() {
		return remedy.Add(member.ErrNoLeader, "It can't elect one, because this node's vote is needed and its raft data is lost. "+
			"Make a `tallygate backup` of this node, and create a new cluster from it with `tallygate restore`")
	}
	return remedy.Add(member.ErrNoLeader, "try again in a moment")
}

// learnLeader records a member's claim to be the leader. Only claims of voters count, because the
// leader receives other nodes' changes and its confirmations are trusted.
func (c *Cluster) learnLeader(m membership.Member) {
	term := m.Extra[factLeads]
	if term > 0 && m.State.Present() && c.votes(m.ID) {
		c.leader.learn(m.ID, term)
		return
	}

	leaderID, _, _ := c.leader.current()
	if leaderID == m.ID {
		c.leader.suspect(m.ID)
	}
}

// TransferLeadership makes another voter the leader, if this node is the leader and there is
// another one. It is the first step of a planned stop.
func (c *Cluster) TransferLeadership(ctx context.Context) error {
	group := c.raft.group()
	if group == nil || !c.leads() {
		return nil
	}

	another := func(s consensus.Server) bool { return s.Voter && s.ID != c.opts.NodeID }
	if !slices.ContainsFunc(group.Servers(), another) {
		return nil
	}

	if err := group.TransferLeadership(ctx); !errors.Is(err, consensus.ErrNotLeader) {
		return err
	}
	return nil
}

// CommitErr returns why no change succeeds although this node is the leader, or nil.
func (c *Cluster) CommitErr() error {
	group := c.raft.group()
	if group != nil {
		return group.Stuck()
	}
	return nil
}

// blockingDiskFault returns why this node can't write its raft state, if no leader can be elected without it. Otherwise it
// returns nil.
func (c *Cluster) blockingDiskFault() error {
	group := c.raft.group()
	if group == nil || group.DiskFault() == nil || c.Leader() != "" || c.othersHaveQuorum() {
		return nil
	}
	return group.DiskFault()
}
