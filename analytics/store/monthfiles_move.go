package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// Old months are moved to month files: Parquet, in one directory per owner and month (Hive layout),
// sorted by package and time, so that the history of a package is a small part of a file. Files
// never change. A late row is stored in the table. A changed row of a file is recorded in
// archive_gone by its position and, unless it is deleted, stored in the table. The files of
// such a month are rewritten at a quiet time. Exclusions and erasures replace a file by a copy (corrections_files.go).
//
// A move is crash-safe at every step:
//
//  1. files are written under new names, from a snapshot of the rows and without blocking the
//     writer, then synced with their directories;
//  2. one transaction, if no write has changed the month since, records the files, deletes the
//     rows from the table and recreates the views;
//  3. replaced files are deleted once no reader can be using them.
//
// A crash before step 2 leaves files that were not recorded yet; a crash after it leaves files
// that are no longer needed. Both have a marker file (see deletableSuffix) and are deleted at the next
// start. Other files that are not recorded belong to another database, and are kept.

const (
	// rowGroupSize is the number of rows in a row group, the smallest unit that a statement reads. With little memory, a group is
	// only an eighth of a file, because it stays in memory until it is written.
	rowGroupSize = 32768
	// quietBeforeMove is the time without writes to a month before it is moved.
	quietBeforeMove = 10 * time.Minute
	// minRewriteAge is the minimum age of files that are rewritten.
	minRewriteAge = 24 * time.Hour
	// replacedFileGrace is how long a replaced file is kept for running queries.
	replacedFileGrace = time.Hour
	// monthFilesFolder is the name of [Store.MonthFilesDir].
	monthFilesFolder = "parquet"
	// NullOwner is Hive's name for NULL.
	NullOwner = "__HIVE_DEFAULT_PARTITION__"
)

// ownerMonth is one month of an owner.
type ownerMonth struct {
	owner sql.NullString
	month int64
}

// MoveMonth moves an owner's month to files if it is old enough at the given time, or rewrites its files if any of their rows
// have changed. It returns false if there was nothing to do. [Store.Serve] calls it.
func (s *Store) MoveMonth(ctx context.Context, now time.Time) (moved bool, err error) {
	j := &move{store: s, now: now}
	err = s.engine.admit(ctx, needsRewrite, func() (err error) {
		s.deleteRetired(now)

		j.candidates, err = s.monthsToMove(ctx, now)
		if err != nil || len(j.candidates) == 0 {
			return err
		}

		moved, err = s.runJob(ctx, j)
		return errors.Join(err, s.folder.deleteFiles(j.written))
	})
	if err != nil {
		return false, fmt.Errorf("move events to month files: %w", err)
	}
	return moved, nil
}

// move is the job of [Store.MoveMonth]. Each of its steps writes one file.
type move struct {
	store      *Store
	now        time.Time
	candidates []ownerMonth

	ownerMonth
	began time.Time
	old   []file // the files that the move replaces

	chunks  []chunk
	next    int    // the first chunk without a file
	written []file // files that are written, but not recorded yet
}

func (j *move) needs() needs { return needsBulkQuery }

func (j *move) plan() bool {
	for _, p := range j.candidates {
		if j.store.mayMove(p, j.now) {
			j.ownerMonth, j.old, j.began = p, j.store.folder.filesOf(p), time.Now()
			return true
		}
	}
	return false
}

func (j *move) work(ctx context.Context, conn *sql.Conn) (err error) {
	if j.next == 0 {
		if err := j.store.folder.checkBeforeRewrite(ctx, j.old...); err != nil {
			return err
		}

		j.chunks, err = j.store.folder.chunks(ctx, conn, j.ownerMonth)
		if err != nil || len(j.chunks) == 0 { // all rows of the old files may be gone
			return fileError("plan month files", j.dir(), err)
		}
	}

	f, err := j.store.folder.writeChunk(ctx, conn, j.ownerMonth, j.chunks[j.next])
	if err != nil {
		return err
	}
	j.written = append(j.written, f)
	j.next++
	return nil
}

func (j *move) commit(ctx context.Context, _ *sql.Conn, changed daySet) (more bool, err error) {
	if changed.hasMonth(j.month) {
		return false, nil
	}

	// If the month already has files, they are all replaced in one transaction at the end. Otherwise, each new file is recorded
	// separately, so that the writer waits only briefly.
	more = j.next < len(j.chunks)
	if more && len(j.old) > 0 {
		return true, nil
	}

	// A commit may succeed despite an error, so the files stay. The next start removes them if they aren't recorded.
	s, written := j.store, j.written
	j.written = nil
	if err := s.recordMove(ctx, j.ownerMonth, j.old, written, j.chunks[j.next-len(written):j.next]); err != nil || more {
		return more, fileError("record month files", j.dir(), err)
	}

	elapsed := time.Since(j.began)
	s.metrics.moveDuration.Observe(elapsed.Seconds())
	s.log.Info("moved a month of events to month files", "owner", j.owner.String, "month", monthName(j.month), "files", len(j.chunks), "elapsed", elapsed)
	return false, nil
}

// monthsToMove returns the owners' months that are old enough at the given time and still have rows in the table, or whose files
// have entries in archive_gone. It doesn't block the writer. In a database that has no files yet, it reads all rows.
func (s *Store) monthsToMove(ctx context.Context, now time.Time) (list []ownerMonth, err error) {
	db := s.engine.instance()
	if db == nil {
		return nil, nil
	}

	query := `SELECT owner, (year(m) * 12 + month(m) - 1)::BIGINT AS n FROM (
			SELECT owner, date_trunc('month', time) AS m FROM events_raw WHERE time < ` + timestamp(s.moveBefore(now)) + `
			UNION ALL SELECT owner, date_trunc('month', oldest) FROM archive_files SEMI JOIN archive_gone USING (file))
		WHERE owner IS DISTINCT FROM '` + NullOwner + `' GROUP BY owner, n ORDER BY n, owner`
	err = each(ctx, db, query, func(rows *sql.Rows) error {
		var p ownerMonth
		err := rows.Scan(&p.owner, &p.month)
		list = append(list, p)
		return err
	})
	return list, err
}

// moveBefore returns the cutoff for moves, in microseconds since 1970. Rows older than the cutoff are due to move to month files.
func (s *Store) moveBefore(now time.Time) int64 {
	limit, _ := monthBounds(monthOf(now.UnixMicro()) - int64(s.opts.MonthsInDatabase))
	if s.opts.MonthsInDatabase < 0 {
		limit = minTime // move no rows; existing files are still rewritten, because they may contain erased values
	}

	if s.holding.Load() { // a month that is held for an archive can expire only once all its rows are in files
		retained, _ := monthBounds(s.firstRetainedMonth(now))
		limit = max(limit, retained)
	}
	return limit
}

// mayMove reports whether an owner's month may be moved now. The caller holds mu.
func (s *Store) mayMove(p ownerMonth, now time.Time) bool {
	if now.Sub(s.monthWrites[p.month]) < quietBeforeMove {
		return false
	}

	for _, f := range s.folder.filesOf(p) {
		if f.missing { // the file may come back, so leave the month's other files as they are
			return false
		}

		age := now.Sub(time.UnixMicro(f.created)) // negative if the clock was ahead
		if 0 <= age && age < minRewriteAge {
			return false
		}
	}
	return true
}

// filesOf returns the recorded files of an owner's month.
func (m *monthFolder) filesOf(p ownerMonth) (list []file) {
	for _, f := range m.monthFiles.Load().files {
		if f.owner == p.owner && f.month == p.month {
			list = append(list, f)
		}
	}
	return list
}

// recordMove records the written files in place of the old files, and deletes the moved rows from the table. The caller holds mu.
func (s *Store) recordMove(ctx context.Context, p ownerMonth, old, written []file, ranges []chunk) error {
	start := time.Now()
	next := s.folder.monthFiles.Load().clone()
	var rowsAfter int64
	for _, f := range written {
		next.files[f.path] = f
		rowsAfter += f.rows
	}
	for _, f := range old {
		next.remove(f.path)
		if err := s.folder.markDeletable(f); err != nil { // so that the next start deletes it after a crash
			return err
		}
	}

	// Rows of expired days are removed with the old files, so the numbers of rows may differ then.
	dropsExpiredRows := len(old) > 0 && s.folder.hasExpiredDays(p.month)

	err := s.engine.transact(ctx, func(tx *sql.Tx) error {
		for _, f := range written {
			if err := recordFile(ctx, tx, f); err != nil {
				return err
			}
		}

		rowsInFiles, err := unrecordFiles(ctx, tx, old)
		if err != nil {
			return err
		}
		rowsInTable, err := deleteChunks(ctx, tx, p, ranges)
		if err != nil {
			return err
		}

		rowsBefore := rowsInFiles + rowsInTable
		if rowsBefore != rowsAfter && !dropsExpiredRows {
			return fmt.Errorf("%d rows would become %d", rowsBefore, rowsAfter)
		}

		if err := s.folder.makeViews(ctx, tx, next); err != nil {
			return err
		}
		return s.opts.reach("move recorded")
	}, func() { s.folder.monthFiles.Store(next) })
	if err != nil {
		for _, f := range old {
			s.folder.unmarkDeletable(f)
		}
		return err
	}

	s.folder.retire(old)
	for _, f := range written {
		s.folder.unmarkDeletable(f)
	}

	s.metrics.movedRows.Add(float64(rowsAfter))
	s.metrics.moveCommitDuration.Observe(time.Since(start).Seconds())
	s.log.Debug("deleted moved rows from the table", "rows", rowsAfter, "elapsed", time.Since(start))
	return s.opts.reach("move committed")
}

// unrecordFiles deletes the records of files. It returns the number of their rows that weren't in archive_gone.
func unrecordFiles(ctx context.Context, tx *sql.Tx, files []file) (rows int64, err error) {
	for _, f := range files {
		current, err := currentRows(ctx, tx, f)
		if err != nil {
			return 0, err
		}
		rows += current

		for _, table := range []string{"archive_files", "archive_gone"} {
			if _, err := tx.ExecContext(ctx, "DELETE FROM "+table+" WHERE file = ?", f.path); err != nil {
				return 0, err
			}
		}
	}
	return rows, nil
}

// currentRows returns the number of a file's rows that aren't in archive_gone. For the row -1, see [noteErasure].
func currentRows(ctx context.Context, db database, f file) (int64, error) {
	var gone int64
	err := db.QueryRowContext(ctx, `SELECT count(*) FROM archive_gone WHERE file = ? AND row >= 0`, f.path).Scan(&gone)
	return f.rows - gone, err
}

// deleteChunks deletes the rows of chunks from the table, and returns their number.
func deleteChunks(ctx context.Context, tx *sql.Tx, p ownerMonth, chunks []chunk) (rows int64, err error) {
	for _, c := range chunks {
		deleted, err := execCount(ctx, tx, "DELETE FROM events_raw WHERE "+p.where(c))
		if err != nil {
			return 0, err
		}
		rows += deleted
	}
	return rows, nil
}
