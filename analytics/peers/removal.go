package peers

import "context"

// A node that is down can't say whether it has the last copy of some events. So before it is removed, the running stores
// judge by what it answered earlier.

// lastAnswer is what another store had when it last answered a survey.
type lastAnswer struct {
	Coverage
	// accountedFor has the nodes whose departure doesn't make the answer useless. See [CatchUp.HasStoreOf] for the
	// danger. If the answer is from B, then C is accounted for in three cases:
	//
	//   - C leaves, B answers. The answer includes whatever B got from C.
	//   - B stops, C is seen running, C leaves. C can't have relied on B, which was down. If B returns, its next answer
	//     replaces this one.
	//   - This store has the events of C, too: see [CatchUp.Vouch].
	accountedFor map[string]bool
}

// recordSurvey keeps the answers of a survey for [CatchUp.HasStoreOf]. The nodes must have been listed before the survey.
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

	// A node that still runs after a store has stopped can't rely on that store when it leaves.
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

// HasStoreOf reports whether this store contains that of a node which can't be asked, or that node has none.
//
// It relies on the node's last answer, unless a departure may have outdated that. B answers, B stores the last events of C,
// C leaves because B has them, B stops. This store contains all that B answered, but removing B would lose those events.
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

// Vouch notes that this store has the events of a node that is about to be removed. So they are no reason
// to keep another node that is down.
func (c *CatchUp) Vouch(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, last := range c.lastAnswers {
		last.accountedFor[node] = true
	}
}
