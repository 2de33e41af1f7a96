package imports

import (
	"cmp"
	"sort"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/routing/event"
)

// When an import ends, all lines of its file count. They keep counting until an import is undone, or the database is replaced
// by a database that may lack rows: see [Request.Checked]. After such a change, a run looks up the lines that it would skip. It
// stores the undone and missing lines again. It leaves the other lines alone, because they may have been corrected.

// recheck looks up the lines of a span that a run skips.
type recheck struct {
	*run
	followed *Match

	// origin is the import that stored the current line: recheck.followed, or one of that import's bases.
	origin *Match

	batch      []entry
	restorable []bool // for each entry: whether it is known to have been stored, under a known unique ID
	size       int    // total bytes of the batch's lines
}

// recheckOf returns a recheck if lines of i may no longer count, and nil otherwise. On a nil recheck, add and flush do nothing.
func (r *run) recheckOf(i *Match) *recheck {
	if r.q.Store == nil || i.Checked == r.q.Checked {
		return nil
	}
	return &recheck{run: r, followed: i}
}

// add queues a skipped line. Lines are held back until their span has been compared, unless the span is too long to fit in memory.
func (c *recheck) add(next record) error {
	e := next.event
	if c == nil || e == nil { // without an event, the line failed before, has expired, or belongs to another owner by now
		return nil
	}
	if len(c.batch) >= maxRecords || c.size > maxHeld {
		if err := c.flush(); err != nil {
			return err
		}
	}

	series := c.seriesOf(next.line)
	ownID := e.UniqueID != ""
	if !ownID {
		e.UniqueID = event.LineID(cmp.Or(series, uuid.Nil.String()), next.line)
	}
	c.trace(e)

	_, sameSubject := c.origin.Parts[e.Subject()]
	c.restorable = append(c.restorable, series != "" && sameSubject && c.origin.Checked != "")
	c.batch = append(c.batch, entry{Event: e, ownID: ownID})
	c.size += len(next.text)
	return nil
}

// seriesOf sets c.origin, and returns the series of a line, or "" if the series is unknown. Call it with ascending line numbers.
func (c *recheck) seriesOf(line int64) string {
	if c.origin == nil || c.origin.spanOf(line).Series == "" || c.origin.spanOf(line).Cut {
		c.origin = c.followed
	}

	for range len(c.related.imports) { // bounded, because states from partitioned nodes may extend each other in a cycle
		base := c.related.imports[c.origin.Extends]
		if base == nil || c.origin.spanOf(line).Series != "" {
			break
		}
		c.origin = base
	}
	return c.origin.spanOf(line).Series
}

// spanOf returns the span that contains a line, or the zero span.
func (i *Import) spanOf(line int64) Span {
	at := sort.Search(len(i.Spans), func(n int) bool { return i.Spans[n].Lines >= line })
	if at == len(i.Spans) {
		return Span{}
	}
	return i.Spans[at]
}

// flush stores the lines that are undone or missing.
func (c *recheck) flush() error {
	if c == nil || len(c.batch) == 0 {
		return nil
	}
	if err := c.checkMonths(c.batch); err != nil {
		return err
	}
	stored, err := c.findStored(c.batch)
	if err != nil {
		return err
	}

	var events []*event.Event
	for i, e := range c.batch {
		row, exists := stored[i]
		isRepeated := e.ownID && c.tally.has(e.Event) // an earlier line with the same unique ID was stored again
		switch {
		case exists && (isRepeated || c.isUndone(e.Event, row)) && c.replaces(e.Event, row):
			c.supersede(e.Event, row)
		case exists || !c.restorable[i]:
			continue
		}

		c.count(e, false)
		events = append(events, e.Event)
	}

	c.batch, c.restorable, c.size = nil, nil, 0
	c.retaken += int64(len(events))
	c.m.metrics.events.Add(float64(len(events)))
	return c.write(events)
}
