package peers

import (
	"cmp"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/store"
)

// Coverage describes which events a store has: the messages of each incarnation up to its position, except
// those in gaps. It only grows, as long as the store exists.
type Coverage struct {
	Positions []store.Position `json:"positions"`
	Gaps      []ingest.Gap     `json:"gaps"`
	Partial   bool             `json:"partial,omitempty"` // month files are missing, so the store can't be copied
	Lack      Lack             `json:"lack"`              // see [CatchUp.Incomplete]

	// Nodes may differ in their retention.
	KeptSince    time.Time `json:"kept_since,omitzero"`    // the first day with rows in the retention, or else the present time
	DeletesUntil time.Time `json:"deletes_until,omitzero"` // see [store.Store.DeletesUntil]
	// DeletesUntil is derived from RetainsFrom and Expired.
	RetainsFrom time.Time      `json:"retains_from,omitzero"`
	Expired     []store.Period `json:"expired,omitempty"`
	// Retention is the retention in force; zero means forever.
	Retention time.Duration `json:"retention"`
	// WillRetainFrom is what RetainsFrom would be under a shorter retention that doesn't apply yet. It is zero if no such change
	// is pending.
	WillRetainFrom time.Time `json:"will_retain_from,omitzero"`
	// Longer lists the IDs of the members that are known to have a longer retention.
	Longer []string `json:"longer,omitempty"`

	// These fields are set only for this node's own store.
	filesLost      int64     // see [store.Store.FilesLost]
	holdsRows      bool      // see [store.Store.HoldsRows]
	missingHeldRow time.Time // see [store.Store.OldestMissingHeldRow]
}

// Contains reports whether this store contains, and will keep, all events of the other store. Only then may the other store be
// given up. It doesn't compare the totals of expired days; see [CatchUp.TotalsAreIn].
func (c Coverage) Contains(other Coverage) bool {
	return !c.Partial && !other.outlasts(c) && len(c.missing(other)) == 0
}

// IsBehind reports whether a store lacks messages that another one has read.
func (c Coverage) IsBehind(other Coverage) bool { return len(c.missing(other)) > 0 }

// needsFilesOf reports whether this store lacks month files while the other store has all of its files.
func (c Coverage) needsFilesOf(other Coverage) bool { return c.Partial && !other.Partial }

// expiryLag is how far apart the last deleted days of two stores may be although their retention is the same.
const expiryLag = 3 * 24 * time.Hour

// outlasts reports whether this store keeps rows of a period that the other store deletes.
func (c Coverage) outlasts(other Coverage) bool {
	if c.KeptSince.Before(other.RetainsFrom) {
		return true
	}

	// Ignore periods that both stores have deleted. For example, both delete March, their retention is raised, and January is
	// imported. Each store then keeps rows from before a period that the other has deleted, but neither outlasts the other.
	for _, deleted := range other.Expired {
		if c.KeptSince.Before(deleted.To) && !c.hasDeleted(deleted) {
			return true
		}
	}
	return false
}

// hasDeleted reports whether all of a period has expired in the store.
func (c Coverage) hasDeleted(period store.Period) bool {
	return slices.ContainsFunc(c.Expired, func(expired store.Period) bool {
		return !expired.From.After(period.From) && !expired.To.Before(period.To)
	})
}

// missing returns the messages that another store has and this one doesn't.
func (c Coverage) missing(other Coverage) (list []ingest.Gap) {
	holes := c.holes(other)
	for _, p := range other.Positions {
		passed := ingest.Gap{Node: p.Node, Incarnation: p.Incarnation, From: 1, To: p.Sequence + 1}
		for _, hole := range holes[p.Node] {
			if g, ok := overlap(hole, passed); ok {
				list = append(list, without(g, other.Gaps)...)
			}
		}
	}
	return list
}

// holes returns, by node, this store's gaps and the ranges in which the other store is ahead of this one.
func (c Coverage) holes(other Coverage) map[string][]ingest.Gap {
	holes := map[string][]ingest.Gap{}
	for _, g := range c.Gaps {
		holes[g.Node] = append(holes[g.Node], g)
	}

	type incarnation struct{ node, id string }
	ours := map[incarnation]uint64{}
	for _, p := range c.Positions {
		ours[incarnation{p.Node, p.Incarnation}] = p.Sequence
	}

	for _, p := range other.Positions {
		last := ours[incarnation{p.Node, p.Incarnation}]
		if last < p.Sequence {
			ahead := ingest.Gap{Node: p.Node, Incarnation: p.Incarnation, From: last + 1, To: p.Sequence + 1}
			holes[p.Node] = append(holes[p.Node], ahead)
		}
	}
	return holes
}

// commonGaps returns the gaps that remain when two stores are merged.
func commonGaps(a, b Coverage) (list []ingest.Gap) {
	others := b.holes(a)
	for node, holes := range a.holes(b) {
		for _, hole := range holes {
			for _, other := range others[node] {
				if g, ok := overlap(hole, other); ok {
					list = append(list, g)
				}
			}
		}
	}
	return joinGaps(list)
}

// overlap returns the messages that are in both ranges. A range without an incarnation applies to all incarnations.
func overlap(a, b ingest.Gap) (_ ingest.Gap, ok bool) {
	both := ingest.Gap{
		Node:        a.Node,
		Incarnation: cmp.Or(a.Incarnation, b.Incarnation),
		From:        max(a.From, b.From),
		To:          min(a.To, b.To),
	}
	sameIncarnation := b.Incarnation == "" || b.Incarnation == both.Incarnation
	return both, a.Node == b.Node && sameIncarnation && both.From < both.To
}

// overlapsAny reports whether some messages of a range are in one of the gaps.
func overlapsAny(gaps []ingest.Gap, messages ingest.Gap) bool {
	return slices.ContainsFunc(gaps, func(gap ingest.Gap) bool {
		_, ok := overlap(gap, messages)
		return ok
	})
}

// without returns the parts of a range that are in none of the gaps.
func without(whole ingest.Gap, gaps []ingest.Gap) []ingest.Gap {
	parts := []ingest.Gap{whole}
	for _, gap := range gaps {
		var rest []ingest.Gap
		for _, part := range parts {
			if cut, ok := overlap(part, gap); ok {
				after := part
				part.To, after.From = cut.From, cut.To
				rest = append(rest, after)
			}
			rest = append(rest, part)
		}
		parts = slices.DeleteFunc(rest, func(g ingest.Gap) bool { return g.From == g.To })
	}
	return parts
}

// countMessages returns the number of messages in some ranges.
func countMessages(list []ingest.Gap) (n uint64) {
	for _, g := range list {
		n += g.To - g.From
	}
	return n
}
