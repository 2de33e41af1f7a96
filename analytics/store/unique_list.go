package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duckdb/duckdb-go/v2"
	"github.com/google/uuid"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// Searching all rows for a unique ID would get slower with each stored event. So the table unique_ids lists a hash of each unique
// ID, with the day of its row. The table may contain duplicates, and entries whose rows are gone.

// idKind limits which entries a lookup reads. Entries of a kind are mostly adjacent, so DuckDB skips the others.
type idKind uint8

const (
	// otherID is any unique ID that doesn't come from an access log. Its row can be on any day. RollMonth sorts these entries by
	// hash, so that a search for a few IDs reads little.
	otherID idKind = 0
	// loggedID is the ID of a row that was imported straight from an access log. The ID is a hash that includes the line's time,
	// so it can recur only on the same day.
	loggedID idKind = 1
	// copiedID looks like a loggedID, but arrived another way, such as through an export. The row's time may have changed on the way.
	copiedID idKind = 2
	// unlisted is a marker entry: the table was built while month files were missing, so it lacks their IDs.
	unlisted idKind = 3
)

// uniqueEntry is a row of unique_ids. The day is in days since 1970.
type uniqueEntry struct {
	kind idKind
	hash uint64
	day  int64
}

func (r *Row) uniqueEntry() uniqueEntry {
	sum := event.SumOfID(r.UniqueID)
	return uniqueEntry{r.idKind(), binary.BigEndian.Uint64(sum[:]), dayOf(r.order.time)}
}

func (r *Row) idKind() idKind {
	const versionOfLogs = 8 // see eventIDs in package imports

	switch {
	case !strings.HasPrefix(r.UniqueID, event.LoggedPrefix):
		return otherID
	case uuid.UUID(r.ID).Version() == versionOfLogs && !event.Reimported(r.ImportID):
		return loggedID
	default:
		return copiedID
	}
}

// uniqueTable makes unique_ids from the rows, with the values of [Row.uniqueEntry].
var uniqueTable = fmt.Sprintf(`CREATE OR REPLACE TABLE unique_ids AS SELECT
		CASE WHEN NOT starts_with(unique_id, '`+event.LoggedPrefix+`') THEN %[1]d
			WHEN (id::VARCHAR)[15] = '8' AND NOT contains(coalesce(import_id, ''), ' ') THEN %[2]d
			ELSE %[3]d END::UTINYINT AS kind,
		('0x' || left(if(`+hasHashedID+`, right(unique_id, 32), md5(unique_id)), 16))::UBIGINT AS hash,
		time::DATE AS day
	FROM events_all e WHERE unique_id IS NOT NULL ORDER BY kind, if(kind = %[1]d, hash, 0), day`, otherID, loggedID, copiedID)

// completeUniques builds the table unique_ids after an upgrade or a restore. If month files were missing at that time, it builds
// the table again once they are back.
func (s *Store) completeUniques(ctx context.Context) error {
	usable, err := s.uniqueTableIsUsable(ctx)
	if err != nil || usable {
		return err
	}

	noteMissingFiles := fmt.Sprintf("INSERT INTO unique_ids (kind) SELECT %d WHERE %t", unlisted, s.Partial())
	return run(ctx, s.engine.writer, "BEGIN", uniqueTable, noteMissingFiles, "COMMIT")
}

// uniqueTableIsUsable reports whether unique_ids exists, and is as complete as it can be.
func (s *Store) uniqueTableIsUsable(ctx context.Context) (bool, error) {
	// duckdb_columns() wouldn't fail without the table, but it binds all of DuckDB's own views, which takes 20 ms at each start.
	var hasKinds bool
	err := s.engine.writer.QueryRowContext(ctx, `SELECT EXISTS (FROM pragma_table_info('unique_ids') WHERE name = 'kind')`).Scan(&hasKinds)
	if fault, ok := errors.AsType[*duckdb.Error](err); ok && fault.Type == duckdb.ErrorTypeCatalog {
		return false, nil
	}
	if err != nil || !hasKinds {
		return false, err
	}
	if s.Partial() {
		return true, nil
	}

	var isComplete bool
	err = s.engine.writer.QueryRowContext(ctx, fmt.Sprintf(`SELECT NOT EXISTS (FROM unique_ids WHERE kind = %d)`, unlisted)).Scan(&isComplete)
	return isComplete, err
}

// sortUniques returns the statements that sort the entries of some days.
func sortUniques(days string) []string {
	entries := fmt.Sprintf("unique_ids WHERE kind = %d AND %s", otherID, days)
	return []string{
		"CREATE OR REPLACE TEMP TABLE sorted_ids AS FROM " + entries + " ORDER BY hash",
		"DELETE FROM " + entries,
		"INSERT INTO unique_ids FROM sorted_ids",
		"DROP TABLE sorted_ids",
	}
}

// candidatesFor returns a query for the entries of unique_ids whose kind and day allow a match with a wanted entry.
func candidatesFor(wanted []uniqueEntry) string {
	var has [unlisted]bool
	first, last := dayOf(maxTime), dayOf(minTime)
	for _, e := range wanted {
		has[e.kind] = true
		if e.kind == loggedID {
			first, last = min(first, e.day), max(last, e.day)
		}
	}

	ofKind := func(kind idKind) string { return fmt.Sprintf("FROM unique_ids WHERE kind = %d", kind) }

	// Always include the copied IDs: an erasure may have replaced one by its hash, and that hash is an otherID when it is imported
	// again.
	parts := []string{ofKind(copiedID)}
	if has[otherID] {
		parts = append(parts, ofKind(otherID))
	}

	switch {
	case has[copiedID]:
		parts = append(parts, ofKind(loggedID))
	case has[loggedID]:
		onTheirDays := " AND day BETWEEN " + dayDate(first) + " AND " + dayDate(last)
		parts = append(parts, ofKind(loggedID)+onTheirDays)
	}
	return strings.Join(parts, " UNION ALL ")
}

// listedUniques returns the entries of unique_ids that have the same hash as a wanted entry.
func listedUniques(ctx context.Context, db database, wanted []uniqueEntry) (listed []uniqueEntry, err error) {
	hashes := slicesx.Join(wanted, ",", func(e uniqueEntry) string { return strconv.FormatUint(e.hash, 10) })
	query := `SELECT kind, hash, (day - DATE '1970-01-01')::BIGINT FROM (` + candidatesFor(wanted) + `)
		SEMI JOIN (SELECT unnest(string_split(?, ','))::UBIGINT AS hash) USING (hash)`

	err = each(ctx, db, query, func(rows *sql.Rows) error {
		var e uniqueEntry
		err := rows.Scan((*uint8)(&e.kind), &e.hash, &e.day)
		listed = append(listed, e)
		return err
	}, hashes)
	return listed, err
}

// onDaysOf returns a condition that selects the rows e on the entries' days. entries must not be empty.
func onDaysOf(entries []uniqueEntry) string {
	within := func(d dayRange) string {
		return "e.time >= " + timestamp(d.first*microDay) + " AND e.time < " + timestamp(d.end*microDay)
	}

	days := newDayRanges(slicesx.Map(entries, func(e uniqueEntry) int64 { return e.day }))
	whole := dayRange{first: days[0].first, end: days[len(days)-1].end}
	return within(whole) + " AND (" + slicesx.Join(days, " OR ", within) + ")"
}

// listUniques adds the unique IDs of new rows to unique_ids. It returns the matching entries that were there before, which may
// belong to stored rows with the same IDs.
func (w *write) listUniques(ctx context.Context, tx *sql.Tx, rows map[uniqueKey]*Row) ([]uniqueEntry, error) {
	entries := make([]uniqueEntry, 0, len(rows))
	for _, r := range rows {
		entries = append(entries, r.uniqueEntry())
	}

	listed, err := listedUniques(ctx, tx, entries)
	if err != nil {
		return nil, err
	}

	isListed := slicesx.Set(listed)
	entries = slices.DeleteFunc(entries, func(e uniqueEntry) bool { return isListed[e] || w.monthFiles.expired.contains(e.day*microDay) })
	err = appendTo(w.store.engine.writer, "", "unique_ids", len(entries), func(i int, buf []driver.Value) []driver.Value {
		e := entries[i]
		return append(buf, uint8(e.kind), e.hash, time.UnixMicro(e.day*microDay).UTC())
	})
	return listed, err
}
