package imports

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// This file implements one rule:
//
//	A line belongs to the first import that brought it, until that import is undone or the line is corrected.
//
// If lines may be stored already, the run looks them up in a store. The run's decision enters the spool as
// ordinary events, so all stores agree.

// entry is an event in a batch.
type entry struct {
	*event.Event

	ownID    bool // the line states its own unique ID, which may occur in other files too
	retracts bool // see [Line.Retracted]

	response Response
}

// settle counts the entries of the batch, and returns the events to write.
func (r *run) settle() (events []*event.Event, err error) {
	if err := r.checkMonths(r.batch); err != nil {
		return nil, err
	}

	var stored map[int]lookup.Row
	if r.mayBeStored() {
		if stored, err = r.findStored(r.batch); err != nil {
			return nil, err
		}
	}

	outdated := r.outdatedEntries(stored)
	for i, e := range r.batch {
		if outdated[i] {
			r.tally.sum.LeftOut[Repeated]++
			continue
		}

		row, exists := stored[i]
		if exists && !r.replaces(e.Event, row) {
			e.Event = asStored(e.Event, row)
			r.count(e, true)
			continue
		}

		if exists {
			r.supersede(e.Event, row)
		}
		r.count(e, false)
		events = append(events, e.Event)
	}
	return events, nil
}

// outdatedEntries returns the indexes of entries that have a stored row, and that a newer entry of the batch with the same
// unique ID replaces. Only the newest version of a line is compared with the row. Otherwise, repeating an unchanged file would
// take the row away from its first import.
func (r *run) outdatedEntries(stored map[int]lookup.Row) map[int]bool {
	if r.q.AccessLog {
		return nil
	}

	outdated, latest := map[int]bool{}, map[uint64]int{}
	for _, i := range slices.Sorted(maps.Keys(stored)) {
		key := hashOf(r.batch[i].Event)
		other, repeats := latest[key]
		switch {
		case !repeats:
			latest[key] = i
		case isGreater(r.batch[other].ID, r.batch[i].ID):
			outdated[i] = true
		default:
			outdated[other], latest[key] = true, i
		}
	}
	return outdated
}

// mayBeStored reports whether lines of the batch may be stored already, and must be looked up.
func (r *run) mayBeStored() bool {
	switch {
	case r.q.Store == nil || len(r.batch) == 0:
		return false
	case r.q.AccessLog: // unless an import was undone, the event IDs let the first import win; see [eventIDs]
		return len(r.q.Undone) > 0
	}
	return r.related.overlap || r.hasIDs
}

// checkMonths returns a [*MissingMonthError] if an entry is in one of [Request.MissingMonths].
func (r *run) checkMonths(batch []entry) error {
	for _, month := range r.q.MissingMonths {
		if slices.ContainsFunc(batch, func(e entry) bool { return month.Contains(e.Time) }) {
			return &MissingMonthError{month.From}
		}
	}
	return nil
}

// findStored looks up a batch in the store, and returns the rows that it finds, by the entry's index in the batch.
func (r *run) findStored(batch []entry) (map[int]lookup.Row, error) {
	events := slicesx.Map(batch, func(e entry) *event.Event { return e.Event })

	var rows []lookup.Row
	err := r.retry(func(ctx context.Context) (err error) {
		rows, err = r.q.Store.FindRows(ctx, events)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoStore, err)
	}

	// A line has several rows if it was imported again with a new key. Prefer a row that isn't undone.
	stored := map[int]lookup.Row{}
	for _, row := range r.rowsOfSameLines(events, rows) {
		e := events[row.Event]
		other, found := stored[row.Event]
		isBetter := !found || r.isUndone(e, other) && !r.isUndone(e, row)
		if isBetter {
			stored[row.Event] = row
			r.noteSeries(e, row)
		}
	}
	return stored, nil
}

// replaces reports whether an event should replace the stored row of the same line.
func (r *run) replaces(e *event.Event, row lookup.Row) bool {
	series, _ := event.SplitLineID(e.UniqueID)
	foundByIDAlone := series == "" && row.UniqueID != e.UniqueID && row.UniqueID != event.RowPrefix+event.FormatID(e.ID)

	switch {
	case foundByIDAlone: // the event is an export of the row, and contains less than the row
		return false
	case r.hasWritten(row), r.corrected[hashOf(e)]:
		return true // the body repeats the unique ID, and the store may not have read the first occurrence yet
	case r.isUndone(e, row):
		exportedAsExcluded := r.q.Rules.IsUndone(e) || e.Uncounted == event.Excluded
		return !exportedAsExcluded
	case !row.Differs, r.related.has(row):
		return false
	case e.ID == row.ID: // the event comes from a table; our own exports differ from their rows only by what they omit
		return !row.Served && !event.Reimported(e.ImportID)
	}
	return isGreater(e.ID, row.ID) // an old export must not revert a correction
}

// supersede changes an event so that every store keeps it instead of a row: see store.Row.isLater.
func (r *run) supersede(e *event.Event, row lookup.Row) {
	isOurs := r.hasWritten(row)
	if r.isUndone(e, row) {
		r.tally.sum.TakenOver++
	}
	if row.Differs && !isOurs && !r.q.AccessLog {
		r.corrected[hashOf(e)] = true
	}

	// An unchanged line that only moves to this import keeps its event ID, because exports contain that ID.
	onlyMoves := !row.Differs && !isOurs && !r.corrected[hashOf(e)]
	if onlyMoves || isGreater(row.ID, e.ID) {
		e.ID = row.ID
	}

	e.UniqueID = row.UniqueID
	if e.Imported < row.Imported { // another node's clock may be ahead
		e.Imported = row.Imported + "+" // stores compare these times as strings, so the suffix sorts later
	}
}

// hasWritten reports whether this import is the last in a row's list of imports. Earlier entries don't count, because an import
// in another cluster may have had the same ID.
func (r *run) hasWritten(row lookup.Row) bool {
	return r.state.RecordedAs != "" && strings.HasSuffix(row.ImportID, r.state.RecordedAs)
}

func isGreater(a, b [16]byte) bool { return bytes.Compare(a[:], b[:]) > 0 }

// isUndone reports whether an event's stored row belongs to an undone import. It asks the rules, because the
// store may not have marked the row yet.
func (r *run) isUndone(e *event.Event, row lookup.Row) bool {
	return len(r.q.Undone) > 0 && r.q.Rules.IsUndone(asStored(e, row))
}

// asStored returns a copy of an event with the time, imports and address exclusion of its stored row, so that exclusions treat
// the copy like the row.
func asStored(e *event.Event, row lookup.Row) *event.Event {
	c := *e
	c.Time, c.ImportID, c.Exclusion = row.Time, row.ImportID, ""
	if row.ByAddress {
		c.Exclusion = event.ByCIDR
	}
	return &c
}
