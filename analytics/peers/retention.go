package peers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// A store's position also advances past events that it drops or deletes as too old, but that a store with a longer retention
// would keep. So the position of a store with a shorter retention doesn't prove that an event is safe. Such a position is
// accepted as proof only if no member with a longer retention can supply the event. This file applies that rule to nodes that
// leave, and to copies, which take over the positions of their source.

// reportedRetention returns the retentions that this node's readers report with their positions. Nodes that want to leave use the
// planned retention, so they already take a pending shorter retention into account.
func (m *Manager) reportedRetention() (planned, inForce time.Duration) {
	return cmp.Or(m.opts.Retention.Planned(), spool.Forever), cmp.Or(m.opts.Retention.InForce(), spool.Forever)
}

// Planned returns the coverage as if a pending shorter retention already applied. It is used to decide whether a node may leave,
// because the remaining store is about to delete the rows beyond that retention.
func (c Coverage) Planned() Coverage {
	if c.WillRetainFrom.IsZero() {
		return c
	}

	c.RetainsFrom = c.WillRetainFrom
	c.DeletesUntil = timex.Latest(c.DeletesUntil, c.WillRetainFrom)
	c.KeptSince = timex.Latest(c.KeptSince, c.WillRetainFrom.AddDate(0, 0, 1)) // see [store.Store.KeptSince]
	return c
}

// Longer returns the IDs of the members that this node knows to have a longer retention than the node whose ID is given.
func (m *Manager) Longer(store string) []string { return m.opts.Owner.Longer(store) }

// Awaited returns "" if a store's position proves that the events in a leaving node's spool are kept. Otherwise, it returns the
// name of a remaining member with a longer retention. The parameter "longer" is the store's [Coverage.Longer].
//
// For example, node A keeps a year, B a month, and the spool of C has imported events of last spring. B reads them and drops them.
// If C left on the strength of B's position, A would never get them. See TestShorterRetentionIsNoCopyOfASpool in analytics.
func (m *Manager) Awaited(store string, longer []string, leaving string) string {
	nodes := m.opts.Peers.Nodes()
	for _, id := range slices.Concat(longer, m.Longer(store)) {
		p, listed := findPeer(nodes, id)
		if listed && !p.gone() && id != leaving {
			return p.label()
		}
	}
	return ""
}

// keepsLonger reports whether this store or its archive keeps rows that the other store deletes, or would delete if it had them.
func (c Coverage) keepsLonger(other Coverage) bool {
	archivesDeletedDays := c.holdsRows && len(other.Expired) > 0
	return archivesDeletedDays || c.outlasts(other) || c.RetainsFrom.Add(expiryLag).Before(other.RetainsFrom)
}

// longestFirst sorts stores by retention, the longest first. Stores are copied in this order.
func longestFirst(a, b Other) int {
	return cmp.Or(a.RetainsFrom.Compare(b.RetainsFrom), a.DeletesUntil.Compare(b.DeletesUntil))
}

// checkLastResort returns an error if the store to be copied has a shorter retention than ours, and a member may have events that
// we would skip by copying that store. The result "reading" is true if our readers are still getting such events from streams.
//
// For example, we keep a year, and B a month. A copy of B moves our positions past messages whose events B has deleted. From then
// on our readers skip these messages, although a stream may still have them. So we first get all that we can elsewhere. See
// TestShorterRetentionIsCopiedLast, and TestCopyOfAShorterRetentionSkipsNoEvents in analytics.
func (c *CatchUp) checkLastResort(ours Coverage, from Other, nodes []Peer, others []Other, streams []status.Stream) (reading bool, err error) {
	if !ours.keepsLonger(from.Coverage) {
		return false, nil
	}

	// All other stores must answer.
	const unreachable = "it keeps events for a shorter time, and node %s, which may have older events, is not responding; start or remove that node"
	silent := c.silentMember(nodes, append([]Other{from}, others...))
	if silent != "" {
		return false, fmt.Errorf(unreachable, silent)
	}

	// Stores with a longer retention must be copied first.
	abandoned := func(node string) bool { return c.streamAbandoned(nodes, node) }
	for _, other := range others {
		isBetter := other.ID != from.ID && longestFirst(other, from) < 0 && other.keepsLonger(from.Coverage)
		if !isBetter {
			continue
		}
		reason, _ := needsCopy(ours, other.Coverage, streams, abandoned, c.incarnationLost)
		if reason != "" || ours.needsFilesOf(other.Coverage) {
			return false, fmt.Errorf("it has a shorter --retention than node %s, which must be copied first", other.label())
		}
	}

	// Messages that are still in a member's stream must be read from the stream.
	for _, missing := range ours.missing(from.Coverage) {
		for _, unread := range without(missing, ours.Gaps) {
			if stream, ok := openStream(streams, unread.Node); ok {
				reading = reading || willRead(stream, unread)
				continue
			}
			if p, ok := findPeer(nodes, unread.Node); ok && p.readable() {
				return false, fmt.Errorf(unreachable, p.label())
			}
		}
	}
	return reading, nil
}

// awaitLastResort repeats [CatchUp.checkLastResort] for a received copy, until our readers have passed the copy's positions.
func (c *CatchUp) awaitLastResort(ctx context.Context, from Other) error {
	for {
		nodes, streams := c.opts.Peers.Nodes(), c.opts.Manager.Streams()
		ours, err := c.Coverage(ctx)
		if err != nil || !ours.keepsLonger(from.Coverage) {
			return err
		}

		others := Survey(ctx, c.opts.Caller, nodes, c.opts.Self)
		reading, err := c.checkLastResort(ours, from, nodes, others, streams)
		if !reading {
			return err
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Unproven returns the messages whose events the store may lack although its positions have passed them. These are its gaps, and
// the messages that it has skipped since the node started, by copying a store with a shorter retention. An archive may contain
// more events from these messages than the store does.
func (c *CatchUp) Unproven() []ingest.Gap {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append(c.opts.Gaps.List(), c.unproven...)
}

// noteUnproven remembers the messages that our store skips by installing a copy with a shorter retention. Call it before the copy
// is installed.
func (c *CatchUp) noteUnproven(ours, theirs Coverage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ours.keepsLonger(theirs) {
		c.unproven = append(c.unproven, ours.missing(theirs)...)
	}
}
