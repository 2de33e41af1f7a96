package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"reflect"
	"slices"
	"strconv"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// If judging a row in Go changes it, the row is removed from the table or from its month file, and the new version is appended to
// the table.

// rewrite judges the selected rows in Go.
func (s *Store) rewrite(ctx context.Context, p *pass, selected report.Statement) error {
	parts, err := s.findSlices(ctx, selected)
	if err != nil {
		return err
	}

	checked := map[string]bool{}
	for _, part := range parts {
		if f, ok := s.folder.monthFiles.Load().files[part.file]; ok && !checked[f.path] {
			if err := s.folder.checkBeforeRewrite(ctx, f); err != nil {
				return err
			}
			checked[f.path] = true
		}

		err := s.correct(ctx, p, func(w *write, tx *sql.Tx, touched map[pullKey]*span) error {
			return w.judgeStale(ctx, tx, part, selected, touched)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// judgeStale judges stored rows again, and rewrites those that change. Rows that join or leave a chain of pulls become the new rows
// of the write, so that the write decides again which requests count. The chains that rows leave are added to the map "touched".
func (w *write) judgeStale(ctx context.Context, tx *sql.Tx, part slice, selected report.Statement, touched map[pullKey]*span) error {
	number := "row"
	if part.file == "" {
		number = "rowid"
	}
	from := w.store.rowsOf(part, selected)
	rows, err := readRows(ctx, tx, number, from.Text, from.Args...)
	if err != nil {
		return err
	}

	var changed, sameChain []*Row
	for i := range rows {
		r := &rows[i]
		if w.monthFiles.expired.contains(r.order.time) { // an expired row stays in its file until the whole month expires
			continue
		}

		before, recorded := *r.Event, r.recorded
		before.Variables = slices.Clone(r.Variables)
		chain, wasPull := r.pull()
		w.store.judging.judgeRow(r)
		if r.recorded == recorded && reflect.DeepEqual(r.Event, &before) {
			continue
		}

		changed = append(changed, r)
		_, isPull := r.pull()
		if isPull == wasPull {
			sameChain = append(sameChain, r)
			continue
		}

		w.rows = append(w.rows, r)
		if wasPull {
			touch(touched, chain, r.order.time)
		}
	}
	if len(changed) == 0 {
		return nil
	}

	if err := w.removeStale(ctx, tx, part, changed); err != nil {
		return err
	}
	w.result.Corrected = len(changed)
	return w.appendRows(ctx, tx, sameChain)
}

// removeStale removes rows of the slice from the table or from their file.
func (w *write) removeStale(ctx context.Context, tx *sql.Tx, part slice, rows []*Row) error {
	for _, r := range rows {
		w.touched[dayOf(r.order.time)] = true
	}

	if part.file == "" {
		numbers := slicesx.Join(rows, ",", func(r *Row) string { return strconv.FormatInt(r.number, 10) })
		_, err := tx.ExecContext(ctx, `DELETE FROM events_raw WHERE time >= `+timestamp(part.from)+` AND time < `+timestamp(part.to)+`
			AND rowid IN (SELECT unnest(?::BIGINT[]))`, "["+numbers+"]")
		return err
	}

	err := appendTo(w.store.engine.writer, "", "archive_gone", len(rows), func(i int, buf []driver.Value) []driver.Value {
		return append(buf, part.file, rows[i].number)
	})
	if err != nil {
		return err
	}
	return w.noteGone(ctx, tx, part.file)
}
