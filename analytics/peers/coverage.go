package peers

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/durable"
)

// Coverage describes which events a store has.
type Coverage struct {
	Positions []store.Position `json:"positions"`
	Gaps      []ingest.Gap     `json:"gaps"`
	Partial   bool             `json:"partial,omitempty"` // files of old events are missing, so it can't be copied

	// Nodes may differ in their retention.
	KeptSince    time.Time `json:"-"`                      // only of this node's store; see [store.Store.KeptSince]
	DeletesUntil time.Time `json:"deletes_until,omitzero"` // see [store.Store.DeletesUntil]
}

// expiryLag is by how much stores with the same retention may differ in what they delete.
const expiryLag = 3 * 24 * time.Hour

// keepsLonger reports whether another store deletes days that this one keeps.
func (c Coverage) keepsLonger(other Coverage) bool {
	return c.DeletesUntil.Add(expiryLag).Before(other.DeletesUntil)
}

// outlasts reports whether a store keeps rows of a time for which another one deletes them.
func (c Coverage) outlasts(other Coverage) bool {
	return !c.KeptSince.IsZero() && c.KeptSince.Before(other.DeletesUntil)
}

// comparison is the result of [compare].
type comparison int

const (
	nothingLacking comparison = iota // the other has nothing that we can't read
	notYetKnown                      // a stream hasn't been opened yet
	helps                            // its copy has all that we have, and more
	neitherHasAll                    // both lack something that the other has
)

// compare compares another store's coverage with ours. streams are those that we read, and gone
// reports whether a node's stream will no longer be read here.
func compare(ours, theirs Coverage, streams map[string]ingest.Status, gone func(node string) bool) (comparison, string) {
	lacking, wait := "", false
	for _, p := range theirs.Positions {
		lacks, known := lacks(ours, p, streams, gone)
		wait = wait || !known
		if lacks {
			lacking = fmt.Sprintf("events of node %s", p.Node)
		}
	}
	for _, g := range ours.Gaps {
		if fills(theirs, g) {
			lacking = fmt.Sprintf("events of node %s from %d to %d", g.Node, g.From, g.To-1)
		}
	}
	if ours.Partial && !theirs.Partial {
		lacking = "files of old events"
	}
	if lacking == "" {
		if wait {
			return notYetKnown, ""
		}
		return nothingLacking, ""
	}
	if theirs.Partial {
		return neitherHasAll, lacking + "; files of old events are missing there"
	}
	if ours.outlasts(theirs) {
		return neitherHasAll, lacking + "; events before " + theirs.DeletesUntil.Format(time.DateOnly) + " are deleted there, by a shorter --retention"
	}
	for _, p := range ours.Positions {
		if position(theirs, p.Node, p.Incarnation) >= p.Sequence {
			continue
		}
		s, open := streams[p.Node]
		if !open || s.Segments == nil || s.Error != "" {
			return notYetKnown, "" // or the node is away: its stream may have what they lack
		}
		// They would read on at the first message that they lack, if it is there.
		if next := position(theirs, p.Node, p.Incarnation) + 1; next < s.First || !reaches(s.Segments, p) {
			return neitherHasAll, lacking
		}
	}
	for _, g := range theirs.Gaps {
		if !covers(ours.Gaps, g) && position(ours, g.Node, "") > 0 {
			return neitherHasAll, lacking
		}
	}
	return helps, lacking
}

// lacks reports whether our store lacks events up to a position, and can no longer read them. known is
// false until the stream has been opened.
func lacks(ours Coverage, theirs store.Position, streams map[string]ingest.Status, gone func(string) bool) (lacks, known bool) {
	last := position(ours, theirs.Node, theirs.Incarnation)
	if last >= theirs.Sequence {
		return false, true
	}
	if s := streams[theirs.Node]; s.Segments != nil {
		return !reaches(s.Segments, theirs), true // otherwise, the rest will be read, or is recorded as a gap
	}
	left := gone(theirs.Node)
	return left, left || last > 0
}

// position returns the last stored sequence of an incarnation, or of any if it is "".
func position(c Coverage, node, incarnation string) (sequence uint64) {
	for _, p := range c.Positions {
		if p.Node == node && (p.Incarnation == incarnation || incarnation == "") {
			sequence = max(sequence, p.Sequence)
		}
	}
	return sequence
}

// reaches reports whether a stream has an incarnation up to a position. If the stream lost its end, the next
// incarnation begins at or before it.
func reaches(segments []spool.Segment, p store.Position) bool {
	i := slices.IndexFunc(segments, func(s spool.Segment) bool { return s.Incarnation == p.Incarnation })
	return i >= 0 && (i == len(segments)-1 || p.Sequence < segments[i+1].First)
}

// fills reports whether the other store has at least some of the events in a gap.
func fills(theirs Coverage, gap ingest.Gap) bool {
	return position(theirs, gap.Node, "") >= gap.From && !covers(theirs.Gaps, gap)
}

// covers reports whether a gap lies within one of the list.
func covers(list []ingest.Gap, gap ingest.Gap) bool {
	return slices.ContainsFunc(list, func(g ingest.Gap) bool {
		return g.Node == gap.Node && g.From <= gap.From && g.To >= gap.To
	})
}

// Gaps records, in a file next to the store, which parts of streams were skipped because they
// no longer existed. They determine whether another node's store is worth copying. A second
// file records whether the store is incomplete, because the node that could tell may be down
// after a restart. Safe for concurrent use.
type Gaps struct {
	path string

	mu    sync.Mutex // guards the fields below
	list  []ingest.Gap
	lacks string // events that other nodes have, or may have, and this store doesn't
}

// maxGaps limits the size of the file. Further gaps are joined with their neighbors, which causes an
// unnecessary copy at worst.
const maxGaps = 1000

// OpenGaps reads the files, if they exist.
func OpenGaps(path string) (*Gaps, error) {
	g := &Gaps{path: path}
	lacks, err := os.ReadFile(g.lacksPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the list of missing events: %w", err)
	}
	g.lacks = string(lacks)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &g.list)
	}
	if err != nil {
		return nil, fmt.Errorf("read gaps: %w", err)
	}
	return g, nil
}

// List returns the gaps by node and sequence.
func (g *Gaps) List() []ingest.Gap {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.list)
}

// Add saves another gap.
func (g *Gaps) Add(gap ingest.Gap) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	list := joinGaps(append(slices.Clone(g.list), gap))
	if slices.Equal(list, g.list) {
		return nil
	}
	if err := g.setLacks("events of node " + gap.Node); err != nil {
		return err
	}
	return g.set(list)
}

// IncompleteFile is next to a store that lacks events, and lists them.
const IncompleteFile = "incomplete"

func (g *Gaps) lacksPath() string { return filepath.Join(filepath.Dir(g.path), IncompleteFile) }

// Lacks describes events that other nodes have, or may have, and this store doesn't. It is empty if
// there are none.
func (g *Gaps) Lacks() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lacks
}

// SetLacks saves what the store lacks.
func (g *Gaps) SetLacks(lacks string) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.setLacks(lacks)
}

func (g *Gaps) setLacks(lacks string) (err error) {
	if lacks == g.lacks {
		return nil
	}
	if lacks != "" {
		err = durable.WriteFile(g.lacksPath(), []byte(lacks))
	} else {
		err = durable.Remove(g.lacksPath())
	}
	if err != nil {
		return fmt.Errorf("save the list of missing events: %w", err)
	}
	g.lacks = lacks
	return nil
}

// Set replaces all gaps after a copy.
func (g *Gaps) Set(list []ingest.Gap) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.set(joinGaps(slices.Clone(list)))
}

func (g *Gaps) set(list []ingest.Gap) error {
	text, err := json.Marshal(list)
	if err == nil {
		err = durable.WriteFile(g.path, text)
	}
	if err != nil {
		return fmt.Errorf("save gaps: %w", err)
	}
	g.list = list
	return nil
}

// joinGaps sorts gaps, and joins adjacent ones.
func joinGaps(list []ingest.Gap) []ingest.Gap {
	slices.SortFunc(list, func(a, b ingest.Gap) int {
		return cmp.Or(strings.Compare(a.Node, b.Node), cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	var joined []ingest.Gap
	for _, gap := range list {
		if n := len(joined); n > 0 && joined[n-1].Node == gap.Node && (gap.From <= joined[n-1].To || len(list) > maxGaps) {
			joined[n-1].To = max(joined[n-1].To, gap.To)
			joined[n-1].Beginning = joined[n-1].Beginning || gap.Beginning
			continue
		}
		joined = append(joined, gap)
	}
	return joined
}
