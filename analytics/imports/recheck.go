package imports

import (
	"cmp"
	"sort"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/routing/event"
)

// When an import ends, all lines of its file count. That stays so until an import is undone, or the database is
// replaced by one that may lack rows: see [Request.Checked]. After that, a run looks up the lines that it skips.
// It stores those that are undone or missing, and leaves the others alone, because they may have been corrected.

// recheck looks up the lines of a span that a run skips.
type recheck struct {
	*run
	followed *Match

	// origin is the import that had the current line as its own: the followed one, or one that it extends.
	origin *Match

	batch      []entry
	restorable []bool // of each entry: whether it is known to have been stored, and under which ID
	size       int    // of their lines
}

// recheckOf returns a recheck if lines of an import may no longer count, or else nil, whose methods do nothing.
func (r *run) recheckOf(i *Match) *recheck {
	if r.q.Store == nil || i.Checked == r.q.Checked {
		return nil
	}
	return &recheck{run: r, followed: i}
}

// add adds a skipped line. Lines are held back until their span is compared, unless it is too long for that.
func (c *recheck) add(next record) error {
	e := next.event
	if c == nil || e == nil { // the line has failed before, or has expired or left the owner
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

// seriesOf sets c.origin, and returns the series of a line, or "" if that is unknown. Lines must ascend.
func (c *recheck) seriesOf(line int64) string {
	if c.origin == nil || c.origin.spanOf(line).Series == "" || c.origin.spanOf(line).Cut {
		c.origin = c.followed
	}

	for range len(c.related.imports) { // states of nodes that were apart may extend each other
		base := c.related.imports[c.origin.Extends]
		if base == nil || c.origin.spanOf(line).Series != "" {
			break
		}
		c.origin = base
	}
	return c.origin.spanOf(line).Series
}

// spanOf returns the span that has a line, or the zero span.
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
		isRepeated := e.ownID && c.tally.has(e.Event) // an earlier line with its unique ID was stored again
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
