package peers

import "context"

// A node that is down can't be asked whether it holds the last copy of some events. So before it is removed, the running stores
// compare themselves with the coverage that the node last reported to a [Survey].

// lastAnswer is another store's coverage when it last answered a survey.
type lastAnswer struct {
	Coverage
	// accountedFor lists the nodes whose departure doesn't invalidate the answer; [CatchUp.HasStoreOf] explains why a departure
	// can. If the answer is from node B, then node C is accounted for in three cases:
	//
	//   - C leaves, B answers. The answer includes whatever B got from C.
	//   - B stops, C is seen running, C leaves. C can't have relied on B, which was down. If B returns, its next answer
	//     replaces this one.
	//   - This store has the events of C, too: see [CatchUp.Vouch].
	accountedFor map[string]bool
}

// recordSurvey keeps the answers of a survey for [CatchUp.HasStoreOf]. The caller must have obtained the list of nodes before
// starting the survey.
func (c *CatchUp) recordSurvey(nodes []Peer, others []Other) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// An answer includes what the store got from nodes that were already gone.
	for _, other := range others {
		gone := map[string]bool{}
		for _, p := range nodes {
			gone[p.ID] = p.gone()
		}
		c.lastAnswers[other.ID] = lastAnswer{Coverage: other.Coverage, accountedFor: gone}
	}

	for _, p := range nodes {
		if !p.Unheard {
			c.storeless[p.ID] = !p.Analytics
		}
	}

	// If a node is still running after another node's store has stopped, it can't hand its events over to that store when it
	// leaves. So its departure won't invalidate the stopped store's last answer.
	for _, node := range nodes {
		last, answered := c.lastAnswers[node.ID]
		storeRuns := node.Alive && node.Analytics
		if !answered || storeRuns {
			continue
		}
		for _, p := range nodes {
			if p.Alive {
				last.accountedFor[p.ID] = true
			}
		}
	}
}

// HasStoreOf reports whether this store contains everything in the store of a node that can't be asked. It also returns true if
// that node has no store.
//
// It relies on the node's last answer, unless another node's departure may have outdated the answer. For example, B answers, and
// then stores C's last events. C leaves because B has them, and B stops. This store contains everything in B's answer, but
// removing B would lose C's last events.
func (c *CatchUp) HasStoreOf(ctx context.Context, node string) bool {
	ours, err := c.Coverage(ctx)

	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		return false
	}

	last, answered := c.lastAnswers[node]
	if !answered {
		p, listed := findPeer(c.opts.Peers.Nodes(), node)
		mayHaveStore := p.Analytics || (p.Unheard && !c.storeless[node])
		return !listed || !mayHaveStore
	}

	if !ours.Planned().Contains(last.Planned()) {
		return false
	}
	for _, p := range c.opts.Peers.Nodes() {
		if p.ID != node && p.gone() && !last.accountedFor[p.ID] {
			return false
		}
	}
	return true
}

// Vouch notes that this store contains all events of a node that is about to be removed. That removal then doesn't invalidate the
// last answers of other nodes that are down.
func (c *CatchUp) Vouch(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, last := range c.lastAnswers {
		last.accountedFor[node] = true
	}
}
