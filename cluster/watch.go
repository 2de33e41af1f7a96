package cluster

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
)

// watchEvery is the maximum interval between checks. It allows a failed check to be repeated when
// gossip has new information.
const watchEvery = 2 * time.Second

// leaderlessAfter is how long there must be no leader before this is logged. By then, an election
// should have finished, and dead voters are known.
const leaderlessAfter = 10 * time.Second

// watch reacts to changes of nodes and keys in the catalog and in gossip.
type watch struct {
	c       *Cluster
	removed map[string]bool   // nodes whose connections were closed
	demoted map[string]uint64 // by node: catalog.Node.Unseated, when its raft connections were closed
	state   catalog.NodeState // of this node

	lostVoter string // see [Cluster.lostVoter]

	leaderless time.Time // when the current period without a leader began, or zero
	logged     bool      // whether this was logged
}

// serve checks after each change, and regularly.
func (w *watch) serve(ctx context.Context) error {
	w.removed, w.demoted = make(map[string]bool), make(map[string]uint64)
	w.lostVoter = w.c.lostVoter()
	timer := time.NewTimer(0)
	defer timer.Stop()

	for {
		select {
		case <-w.c.woken:
		case <-timer.C:
		case <-ctx.Done():
			return ctx.Err()
		}

		w.check()
		w.c.watched.notify()
		timer.Reset(watchEvery)
	}
}

// wake triggers a check by the watch.
func (c *Cluster) wake() { loop.Wake(c.woken) }

// await waits until a condition about nodes or keys is true, and returns false if ctx ends first.
// Tasks that are rarely needed use it instead of a timer, so that an idle node sleeps.
func (c *Cluster) await(ctx context.Context, condition func() bool) bool {
	return c.watched.await(ctx, condition) && ctx.Err() == nil
}

// check brings this node in line with the catalog and with gossip.
func (w *watch) check() {
	c := w.c
	view := c.View()
	if view.Version() == 0 {
		return
	}

	c.raft.restartIfWedged()
	c.checkOldMembers(view)
	c.updateAllUpgraded(view)

	for n := range view.Nodes() {
		w.checkNode(n)
	}
	w.checkLostVoter(view)
	if view.NodeByID(c.opts.NodeID) == nil && c.caughtUp(view) {
		c.recheckAdmission() // this node's admission was lost in a recovery
	}

	if err := c.followRotation(view); err != nil {
		c.log.Warn("cluster key rotation is waiting for this node", "err", err)
	}

	if c.Leader() == "" {
		c.findLeader()
	}
	w.checkLeader(time.Now())

	if err := c.peers.learn(c.gossip.Members(), c.isMember); err != nil {
		c.log.Warn("cannot save the addresses of members; the next start needs --join", "err", err)
	}
}

// checkNode reacts to a node that has lost its vote, has left or was removed.
func (w *watch) checkNode(n *catalog.Node) {
	c := w.c
	isSelf := n.ID == c.opts.NodeID

	if !n.Voter && n.Unseated > w.demoted[n.ID] {
		w.demoted[n.ID] = n.Unseated
		c.mux.DisconnectRaft(n.ID)
	}

	if isSelf && n.State != w.state {
		w.state = n.State
		if n.State == catalog.NodeLeft { // another node took this node's name while this node was cut off
			c.recheckAdmission()
		}
	}

	if n.State != catalog.NodeRemoved {
		return
	}
	if isSelf {
		c.fail(&member.Refusal{Reason: removedReason(n.ID)})
	} else if !w.removed[n.ID] {
		w.removed[n.ID] = true
		c.mux.Disconnect(n.ID)
		c.client.Forget(n.ID)
		c.gossip.Forget(n.ID)
	}
}

// findLeader looks for a leader that announced itself before this node knew it as a voter. If none of the known
// voters runs, no peer can provide the catalog that lists the leader. This node then requests its admission
// again, because the answer names the current voters.
func (c *Cluster) findLeader() {
	claimed := c.nameTaken.Swap(false) // a node whose gossip was rejected because of its name may be the leader
	voterRuns := false
	for _, m := range c.nearest() {
		voterRuns = voterRuns || c.votes(m.ID)
		if m.State == membership.StateAlive && m.Extra[factLeads] > 0 {
			claimed = true
			c.learnLeader(m)
		}
	}

	if claimed && !voterRuns {
		c.recheckAdmission()
	}
}

// checkLeader logs that there is no leader, and the remedy. raft only logs elections, and only on
// voters.
func (w *watch) checkLeader(now time.Time) {
	err := w.c.Leaderless()
	switch {
	case err == nil:
		if w.logged {
			w.c.log.Info("the cluster has a leader again", "peer", w.c.Leader(), "after", now.Sub(w.leaderless).Round(time.Second))
		}
		w.leaderless, w.logged = time.Time{}, false
	case w.leaderless.IsZero():
		w.leaderless = now
	case !w.logged && now.Sub(w.leaderless) >= leaderlessAfter:
		w.logged = true
		w.c.log.Error("the configuration can't be changed", "err", err)
	}
}
