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

// This file is the home of one rule:
//
//	A line belongs to the first import that brought it, until that is undone or the line is corrected.
//
// Where lines may be stored already, the run asks a store. What it decides enters the spool as ordinary events, so all
// stores agree.

// entry is an event in a batch.
type entry struct {
	*event.Event

	ownID    bool // its line has a unique ID, which another file may have too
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

// outdatedEntries returns the indexes of the stored entries that another one of the batch replaces. Only the last
// version of a line is compared with its row, or an unchanged file would take the row from its first import.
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

// mayBeStored reports whether the store has to be asked for the lines of the batch.
func (r *run) mayBeStored() bool {
	switch {
	case r.q.Store == nil || len(r.batch) == 0:
		return false
	case r.q.AccessLog: // otherwise, the IDs of its events decide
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

// findStored returns the rows of the entries that have one, by their index.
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

	// A line may have several rows, if it was imported with a new key. One that counts is enough.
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

// replaces reports whether an event takes the place of the row of its line.
func (r *run) replaces(e *event.Event, row lookup.Row) bool {
	series, _ := event.SplitLineID(e.UniqueID)
	foundByIDAlone := series == "" && row.UniqueID != e.UniqueID && row.UniqueID != event.RowPrefix+event.FormatID(e.ID)

	switch {
	case foundByIDAlone: // an export of the row, which knows less than the row
		return false
	case r.hasWritten(row), r.corrected[hashOf(e)]:
		return true // the body has the unique ID twice, and the store may not have read the first one yet
	case r.isUndone(e, row):
		exportedAsExcluded := r.q.Rules.IsUndone(e) || e.Uncounted == event.Excluded
		return !exportedAsExcluded
	case !row.Differs, r.related.has(row):
		return false
	case e.ID == row.ID: // from a table. Our own exports differ from their rows only by what they leave out
		return !row.Served && !event.Reimported(e.ImportID)
	}
	return isGreater(e.ID, row.ID) // so an old export reverts no correction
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

	// A line that only moves to this import keeps its ID, which exports have.
	onlyMoves := !row.Differs && !isOurs && !r.corrected[hashOf(e)]
	if onlyMoves || isGreater(row.ID, e.ID) {
		e.ID = row.ID
	}

	e.UniqueID = row.UniqueID
	if e.Imported < row.Imported { // by another node's clock
		e.Imported = row.Imported + "+" // these are compared as texts, so a longer one is later
	}
}

// hasWritten reports whether this import is the last that a row came with. An earlier one may have had the same ID in
// another cluster.
func (r *run) hasWritten(row lookup.Row) bool {
	return r.state.RecordedAs != "" && strings.HasSuffix(row.ImportID, r.state.RecordedAs)
}

func isGreater(a, b [16]byte) bool { return bytes.Compare(a[:], b[:]) > 0 }

// isUndone reports whether the row of an event is of an undone import. The store may not have marked it yet.
func (r *run) isUndone(e *event.Event, row lookup.Row) bool {
	return len(r.q.Undone) > 0 && r.q.Rules.IsUndone(asStored(e, row))
}

// asStored returns a copy of an event that exclusions treat like its row.
func asStored(e *event.Event, row lookup.Row) *event.Event {
	c := *e
	c.Time, c.ImportID, c.Exclusion = row.Time, row.ImportID, ""
	if row.ByAddress {
		c.Exclusion = event.ByCIDR
	}
	return &c
}
