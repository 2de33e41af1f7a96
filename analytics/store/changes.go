package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/duckdb/duckdb-go/v2"
)

// A write can change stored rows in two ways: a late request of a pull changes which rows count, or a new row replaces the stored
// row with the same unique ID.

// storedRow identifies a stored row that a write changes or removes. The field "counted" is the new value for the column of that
// name.
type storedRow struct {
	order   order
	counted bool
}

// mark writes the positions of rows to the temporary table "marked", which later statements join. It notes the rows' days as
// changed, and returns their earliest and latest time.
func (w *write) mark(ctx context.Context, tx *sql.Tx, rows []storedRow) (lo, hi int64, err error) {
	const create = `CREATE OR REPLACE TEMP TABLE marked (time TIMESTAMP, incarnation UUID, sequence UBIGINT, position INTEGER, counted BOOLEAN)`
	if _, err := tx.ExecContext(ctx, create); err != nil {
		return 0, 0, err
	}

	lo, hi = maxTime, minTime
	for _, r := range rows {
		lo, hi = min(lo, r.order.time), max(hi, r.order.time)
		w.touched[dayOf(r.order.time)] = true
	}

	err = appendTo(w.store.engine.writer, "temp", "marked", len(rows), func(i int, buf []driver.Value) []driver.Value {
		o := rows[i].order
		return append(buf, time.UnixMicro(o.time).UTC(), duckdb.UUID(o.incarnation), o.sequence, o.position, rows[i].counted)
	})
	return lo, hi, err
}

// recountStored updates the column "counted" of stored rows. The statement includes the rows' time range, so that DuckDB can skip
// most of the table.
func (w *write) recountStored(ctx context.Context, tx *sql.Tx) error {
	w.changed = slices.DeleteFunc(w.changed, func(r storedRow) bool { return w.monthFiles.expired.contains(r.order.time) })
	if len(w.changed) == 0 {
		return nil
	}

	lo, hi, err := w.mark(ctx, tx, w.changed)
	if err != nil {
		return err
	}
	if err := w.takeMarkedFromFiles(ctx, tx, lo, hi, true); err != nil {
		return err
	}

	w.store.metrics.recounted.Add(float64(len(w.changed)))
	_, err = tx.ExecContext(ctx, `UPDATE events_raw SET counted = m.counted FROM marked m
		WHERE events_raw.time = m.time AND events_raw.incarnation = m.incarnation
		AND events_raw.sequence = m.sequence AND events_raw.position = m.position
		AND events_raw.time BETWEEN make_timestamp(?::BIGINT) AND make_timestamp(?::BIGINT)`, lo, hi)
	return err
}

// takeMarkedFromFiles hides the marked rows that are in month files, by listing them in archive_gone. If the parameter "keep" is
// true, it inserts them into events_raw with their new value of "counted". Later statements of the transaction see the change.
func (w *write) takeMarkedFromFiles(ctx context.Context, tx *sql.Tx, lo, hi int64, keep bool) error {
	if !w.monthFiles.has(lo, hi) {
		return nil
	}

	const same = `a.time = m.time AND a.incarnation = m.incarnation AND a.sequence = m.sequence AND a.position = m.position`
	find := fmt.Sprintf(`CREATE OR REPLACE TEMP TABLE marked_in_files AS SELECT a.* REPLACE (m.counted AS counted)
		FROM events_archived a JOIN marked m ON %s WHERE a.time BETWEEN %s AND %s`, same, timestamp(lo), timestamp(hi))
	if _, err := tx.ExecContext(ctx, find); err != nil {
		return err
	}
	files, err := column[string](ctx, tx, `SELECT DISTINCT file FROM marked_in_files`)
	if err != nil || len(files) == 0 {
		return err
	}

	if _, err := tx.ExecContext(ctx, `INSERT INTO archive_gone SELECT file, row FROM marked_in_files`); err != nil {
		return err
	}
	if keep {
		if _, err := tx.ExecContext(ctx, `INSERT INTO events_raw BY NAME SELECT * EXCLUDE (file, row) FROM marked_in_files`); err != nil {
			return err
		}
		w.store.judging.leftFiles = true
	}
	return w.noteGone(ctx, tx, files...)
}

// noteGone records that archive_gone lists rows of the given files. If any of the files had no such rows before, it recreates the
// views, so that they hide those rows.
func (w *write) noteGone(ctx context.Context, tx *sql.Tx, files ...string) error {
	gone := maps.Clone(w.monthFiles.gone)
	for _, name := range files {
		gone[name] = true
	}
	if len(gone) == len(w.monthFiles.gone) {
		return nil
	}

	w.monthFiles = &monthFileSet{files: w.monthFiles.files, gone: gone, expired: w.monthFiles.expired}
	return w.store.folder.makeViews(ctx, tx, w.monthFiles)
}
