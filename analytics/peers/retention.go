package peers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/ingest"
)

// A store's position also passes events that it drops or deletes, and that a store with a longer retention would keep. So
// the position of a store with a shorter retention counts only if no member can do better. This file applies that rule
// to nodes that leave, and to copies, which take over the positions of their source.

// Longer returns the IDs of the members that this node knows to have a longer retention than a store.
func (m *Manager) Longer(store string) []string { return m.opts.Owner.Longer(store) }

// Awaited returns "" if a store's position proves that the events in a leaving node's spool are kept. Otherwise, it
// returns the name of a remaining member with a longer retention. longer is the store's [Coverage.Longer].
func (m *Manager) Awaited(store string, longer []string, leaving string) string {
	nodes := m.opts.Peers.Nodes()
	for _, id := range slices.Concat(longer, m.Longer(store)) {
		if i := slices.IndexFunc(nodes, func(p Peer) bool { return p.ID == id && !p.gone() }); i >= 0 && id != leaving {
			return nodes[i].label()
		}
	}
	return ""
}

// retainsFrom returns the first day within the store's retention, also for older versions.
func (c Coverage) retainsFrom() time.Time {
	if len(c.Expired) == 0 {
		return c.DeletesUntil
	}
	return c.RetainsFrom
}

// keepsLonger reports whether a store keeps rows that another one deletes, or would if it had them.
func (c Coverage) keepsLonger(other Coverage) bool {
	return c.outlasts(other) || c.retainsFrom().Add(expiryLag).Before(other.retainsFrom())
}

// longestFirst is the order in which stores are copied.
func longestFirst(a, b Other) int {
	return cmp.Or(a.retainsFrom().Compare(b.retainsFrom()), a.DeletesUntil.Compare(b.DeletesUntil))
}

// checkLastResort returns an error if a store has a shorter retention than ours, and a member may have events that a
// copy of it would skip. reading is true if our readers are still getting such events from streams.
func (c *CatchUp) checkLastResort(ours Coverage, from Other, nodes []Peer, others []Other, streams []ingest.Status) (reading bool, err error) {
	if !ours.keepsLonger(from.Coverage) {
		return false, nil
	}
	const unreachable = "it has a shorter --retention, and node %s, which may have older events, is not responding; start or remove that node"
	if name := c.silent(nodes, append([]Other{from}, others...)); name != "" {
		return false, fmt.Errorf(unreachable, name)
	}
	for _, o := range others {
		if o.ID == from.ID || longestFirst(o, from) >= 0 || !o.keepsLonger(from.Coverage) {
			continue
		}
		if reason, _ := needs(ours, o.Coverage, streams, func(node string) bool { return c.gone(nodes, node) }); reason != "" {
			return false, fmt.Errorf("it has a shorter --retention than node %s, which must be copied first", o.label())
		}
	}
	for _, missing := range ours.missing(from.Coverage) {
		for _, g := range without(missing, ours.Gaps) {
			if i := openStream(streams, g.Node); i >= 0 {
				reading = reading || willRead(streams[i], g)
			} else if i := slices.IndexFunc(nodes, func(p Peer) bool { return p.ID == g.Node && p.readable() }); i >= 0 {
				return false, fmt.Errorf(unreachable, nodes[i].label())
			}
		}
	}
	return reading, nil
}

// awaitLastResort repeats [CatchUp.checkLastResort] for a received copy, until the readers have passed its positions.
func (c *CatchUp) awaitLastResort(ctx context.Context, from Other) error {
	for {
		nodes, streams := c.opts.Peers.Nodes(), c.opts.Manager.Streams()
		ours, err := c.Coverage(ctx)
		if err != nil || !ours.keepsLonger(from.Coverage) {
			return err
		}
		others := Survey(ctx, c.opts.Caller, nodes, c.opts.Self)
		if reading, err := c.checkLastResort(ours, from, nodes, others, streams); !reading {
			return err
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
