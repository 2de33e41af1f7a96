package store

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// Imports can set $unique_id to send events again after a failure, or to correct them. Of several
// events with the same unique ID and package or pixel, the last received one is kept: the one with
// the greatest ID, a UUID created when it was received, or else with the greatest position in the
// streams. Rows of an export keep their IDs, so the time of their import comes between these. This is a
// maximum in a total order, so it doesn't depend on the order of arrival or on repetitions.

// uniqueKey is a unique ID and its scope: a package, a pixel, or the owner if there is neither. The
// owner isn't part of the other scopes, because owners can be renamed and packages transferred.
type uniqueKey struct{ owner, packageID, pixelID, uniqueID string }

func (r *Row) unique() uniqueKey {
	key := uniqueKey{"", clean(r.PackageID), clean(r.PixelID), comparableID(r.UniqueID)}
	if key.packageID == "" && key.pixelID == "" {
		key.owner = clean(r.Owner)
	}
	return key
}

// comparableID returns a text that is equal for a unique ID and its [event.HashedID]. The many IDs of logged lines are never hashed.
func comparableID(uniqueID string) string {
	if strings.HasPrefix(uniqueID, event.LoggedPrefix) {
		return clean(uniqueID)
	}
	return event.HashedID(clean(uniqueID))
}

// Expressions about the unique ID of a row e. comparableIDOfRow is its comparableID.
const (
	hasHashedID       = `regexp_full_match(e.unique_id, '` + event.HashedPrefix + `[0-9a-f]{32}')`
	comparableIDOfRow = `(CASE WHEN starts_with(e.unique_id, '` + event.LoggedPrefix + `') OR ` + hasHashedID + ` THEN e.unique_id
		ELSE '` + event.HashedPrefix + `' || md5(e.unique_id) END)`
)

// isLater reports whether a row was received after another with the same unique ID.
func (r *Row) isLater(other *Row) bool {
	return cmp.Or(
		bytes.Compare(r.ID[:], other.ID[:]),
		strings.Compare(r.Imported, other.Imported),
		r.order.compareInStreams(other.order),
	) > 0
}

// replace keeps only the last of the new and stored rows with each unique ID. It adds the chains of
// pulls from which rows were removed to touched.
func (w *write) replace(ctx context.Context, tx *sql.Tx, touched map[pullKey]*span) error {
	winners := map[uniqueKey]*Row{}
	for _, r := range w.rows {
		if r.UniqueID == "" {
			continue
		}
		key := r.unique()
		if other := winners[key]; other == nil || r.isLater(other) {
			winners[key] = r
		}
	}
	gone, err := w.stored(ctx, tx, winners, touched)
	if err != nil {
		return err
	}
	before := len(w.rows)
	w.rows = slices.DeleteFunc(w.rows, func(r *Row) bool { return r.UniqueID != "" && winners[r.unique()] != r })
	w.result.Replaced = before - len(w.rows) + len(gone)
	w.store.metrics.replaced.Add(float64(w.result.Replaced))
	return w.remove(ctx, tx, gone)
}

// remove removes stored rows from the table or from their files.
func (w *write) remove(ctx context.Context, tx *sql.Tx, gone []storedRow) error {
	if len(gone) == 0 {
		return nil
	}
	lo, hi, err := w.mark(ctx, tx, gone)
	if err != nil {
		return err
	}
	if err := w.archivedMarked(ctx, tx, lo, hi, false); err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, `DELETE FROM events_raw USING marked m
		WHERE events_raw.time = m.time AND events_raw.incarnation = m.incarnation
		AND events_raw.sequence = m.sequence AND events_raw.position = m.position
		AND events_raw.time BETWEEN make_timestamp(?::BIGINT) AND make_timestamp(?::BIGINT)`, lo, hi)
	return err
}

// Reading the unique IDs of all rows would take longer with each stored event. So the table unique_ids has a short
// hash of each, with the day of the row. It may have entries whose rows are gone. RollMonth sorts the entries of a
// finished month, so that DuckDB can skip most of them.

// uniqueTable makes unique_ids from the rows, when a database is upgraded.
// The hash is that of [Row.uniqueEntry].
const uniqueTable = `CREATE TABLE unique_ids AS SELECT DISTINCT CASE WHEN ` + hasHashedID + `
		THEN regexp_replace(unique_id, '.*:.{8}(..)(..)(..)(..).*', '0x\4\3\2\1')::UINTEGER
		ELSE (md5_number_upper(unique_id) >> 32)::UINTEGER END AS hash, time::DATE AS day
	FROM events_all e WHERE unique_id IS NOT NULL ORDER BY ALL`

// uniqueEntry is a row of unique_ids. The day is in days since 1970.
type uniqueEntry struct {
	hash uint32
	day  int64
}

func (r *Row) uniqueEntry() uniqueEntry {
	sum := event.SumOfID(clean(r.UniqueID))
	return uniqueEntry{binary.LittleEndian.Uint32(sum[4:]), dayOf(r.order.time)}
}

// listedUniques returns the entries of unique_ids that have the hash of one of some entries.
func listedUniques(ctx context.Context, db database, wanted []uniqueEntry) (listed []uniqueEntry, err error) {
	hashes := slicesx.Join(wanted, ",", func(e uniqueEntry) string { return strconv.FormatUint(uint64(e.hash), 10) })

	err = each(ctx, db, `SELECT hash, (day - DATE '1970-01-01')::BIGINT FROM unique_ids SEMI JOIN (SELECT unnest(?::UINTEGER[]) AS hash) USING (hash)`, func(rows *sql.Rows) error {
		var e uniqueEntry
		err := rows.Scan(&e.hash, &e.day)
		listed = append(listed, e)
		return err
	}, "["+hashes+"]")
	return listed, err
}

// onDaysOf returns a condition for the rows e on the days of at least one entry.
func onDaysOf(entries []uniqueEntry) string {
	within := func(d dayRange) string {
		return "e.time >= " + timestamp(d.first*microDay) + " AND e.time < " + timestamp(d.end*microDay)
	}

	days := newDayRanges(slicesx.Map(entries, func(e uniqueEntry) int64 { return e.day }))
	whole := dayRange{first: days[0].first, end: days[len(days)-1].end}
	return within(whole) + " AND (" + slicesx.Join(days, " OR ", within) + ")"
}

// listUniques adds the unique IDs of new rows to unique_ids. It returns the entries that may be of other rows with
// these IDs.
func (w *write) listUniques(ctx context.Context, tx *sql.Tx, rows map[uniqueKey]*Row) ([]uniqueEntry, error) {
	fresh := make(map[uniqueEntry]bool, len(rows))
	for _, r := range rows {
		fresh[r.uniqueEntry()] = !w.archive.expired.contains(r.order.time)
	}

	listed, err := listedUniques(ctx, tx, slices.Collect(maps.Keys(fresh)))
	if err != nil {
		return nil, err
	}
	for _, e := range listed {
		delete(fresh, e)
	}

	maps.DeleteFunc(fresh, func(_ uniqueEntry, kept bool) bool { return !kept })
	entries := slices.Collect(maps.Keys(fresh))
	err = appendTo(w.store.writer, "", "unique_ids", len(entries), func(i int, buf []driver.Value) []driver.Value {
		return append(buf, entries[i].hash, time.UnixMicro(entries[i].day*microDay).UTC())
	})
	return listed, err
}

// commonCondition returns a condition that is true for the rows of all keys. With it, DuckDB can
// skip most parts of files, which are sorted by package, because an import is usually for one
// package.
func commonCondition(keys []uniqueKey) string {
	for _, c := range []struct {
		column string
		of     func(uniqueKey) string
	}{
		{"package_id", func(k uniqueKey) string { return k.packageID }},
		{"pixel_id", func(k uniqueKey) string { return k.pixelID }},
		{"owner", func(k uniqueKey) string { return k.owner }},
	} {
		first, last := c.of(keys[0]), c.of(keys[0])
		for _, k := range keys {
			first, last = min(first, c.of(k)), max(last, c.of(k))
		}
		if first != "" {
			return " AND e." + c.column + " BETWEEN " + literal(first) + " AND " + literal(last)
		}
	}
	return ""
}

// stored compares new rows with those in the database. It removes new rows from winners that
// are replaced by stored ones, and returns stored rows that are replaced by new ones.
func (w *write) stored(ctx context.Context, tx *sql.Tx, winners map[uniqueKey]*Row, touched map[pullKey]*span) (gone []storedRow, err error) {
	listed, err := w.listUniques(ctx, tx, winners)
	if err != nil || len(listed) == 0 {
		return nil, err
	}

	const create = `CREATE OR REPLACE TEMP TABLE wanted_unique (owner VARCHAR, package_id VARCHAR, pixel_id VARCHAR, unique_id VARCHAR)`
	if _, err := tx.ExecContext(ctx, create); err != nil {
		return nil, err
	}
	keys := slices.Collect(maps.Keys(winners))
	err = appendTo(w.store.writer, "temp", "wanted_unique", len(keys), func(i int, buf []driver.Value) []driver.Value {
		k := keys[i]
		return append(buf, k.owner, k.packageID, k.pixelID, k.uniqueID)
	})
	if err != nil {
		return nil, err
	}
	err = each(ctx, tx, `SELECT u.owner, u.package_id, u.pixel_id, u.unique_id, coalesce(e.id, '00000000-0000-0000-0000-000000000000'),
			coalesce(e.imported, ''), epoch_us(e.time), e.stream, e.incarnation, e.sequence, e.position,
			e.origin_id, (`+isPull+`)
		FROM events_all e JOIN wanted_unique u ON `+comparableIDOfRow+` = u.unique_id
			AND coalesce(e.package_id, '') = u.package_id AND coalesce(e.pixel_id, '') = u.pixel_id
			AND (e.package_id IS NOT NULL OR e.pixel_id IS NOT NULL OR coalesce(e.owner, '') = u.owner)
		WHERE e.unique_id IS NOT NULL AND `+onDaysOf(listed)+commonCondition(keys), func(rows *sql.Rows) error {
		var key uniqueKey
		var id, incarnation duckdb.UUID
		var source *duckdb.UUID
		var imported string
		var ofPull bool
		var at order
		if err := rows.Scan(&key.owner, &key.packageID, &key.pixelID, &key.uniqueID, &id, &imported,
			&at.time, &at.node, &incarnation, &at.sequence, &at.position, &source, &ofPull); err != nil {
			return err
		}
		at.incarnation = incarnation
		r := winners[key]
		if r == nil {
			return nil
		}
		if !r.isLater(&Row{Event: &event.Event{ID: id, Imported: imported}, order: at}) {
			delete(winners, key)
			return nil
		}
		gone = append(gone, storedRow{order: at})
		if ofPull && source != nil {
			touch(touched, newPullKey(key.packageID, *source), at.time)
		}
		return nil
	})
	return gone, err
}
