package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// Old months are moved to month files: Parquet, in one directory per owner and month (Hive layout),
// sorted by package and time, so that the history of a package is a small part of a file. Files
// never change. A late row is stored in the table. A changed row of a file is recorded in
// archive_gone by its position and, unless it is deleted, stored in the table. The files of
// such a month are rewritten at a quiet time. An exclusion replaces a file by a copy (corrections_exclude_files.go).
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
	// rowGroupSize is the number of rows in a row group, the smallest unit that a statement reads.
	// With little memory, it is an eighth of a file, because a group is in memory until it is
	// written.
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

// moveState tells a move about the writes before and during it.
type moveState struct {
	month        int64               // that is being moved, or noMonth
	monthChanged bool                // a write has changed it since the move began
	lastWrite    map[int64]time.Time // by month
}

// noteWrite notes that a write changes rows of a month.
func (m *moveState) noteWrite(month int64, now time.Time) {
	m.lastWrite[month] = now
	if month == m.month {
		m.monthChanged = true
	}
}

// MoveMonth moves an owner's month to files if it is old enough at now, or rewrites its files if
// enough of their rows have changed. It returns false if there was nothing to do. [Store.Serve]
// calls it.
func (s *Store) MoveMonth(ctx context.Context, now time.Time) (moved bool, err error) {
	s.rewriting.Lock()
	defer s.rewriting.Unlock()
	s.deleteRetired(now)

	candidates, err := s.monthsToMove(ctx, now)
	if err != nil || len(candidates) == 0 {
		return false, err
	}
	p, conn, epoch, err := s.beginMove(ctx, candidates, now)
	if err != nil || conn == nil {
		return false, err
	}
	start := time.Now()
	ctx, end := s.background(ctx, conn)
	defer func() { err = end(err) }()

	chunks, err := s.chunks(ctx, conn, p)
	if err != nil {
		return false, moveError(err)
	}
	old := s.filesOf(p)

	var written []file
	var ranges []chunk
	for i, c := range chunks {
		f, err := s.writeChunkInTurn(ctx, conn, p, c)
		if err != nil {
			return false, errors.Join(moveError(err), s.deleteFiles(written))
		}
		written = append(written, f)
		ranges = append(ranges, c)

		// Old files are replaced all at once. Without any, each chunk is committed separately, so that the
		// writer only waits for a short time.
		isLast := i == len(chunks)-1
		if len(old) > 0 && !isLast {
			continue
		}

		done, err := s.commitMove(ctx, p, epoch, old, written, ranges)
		if err != nil {
			// The commit may have succeeded despite the error, so keep the files. The next start
			// removes them if they aren't recorded.
			return false, moveError(err)
		}
		if !done {
			return true, s.deleteFiles(written)
		}
		written, ranges = nil, nil
	}

	allRowsAreGone := len(chunks) == 0 && len(old) > 0
	if allRowsAreGone {
		if _, err := s.commitMove(ctx, p, epoch, old, nil, nil); err != nil {
			return false, moveError(err)
		}
	}

	s.metrics.moveDuration.Observe(time.Since(start).Seconds())
	s.log.Info("moved a month of events to month files", "owner", p.owner.String, "month", monthName(p.month), "files", len(chunks), "elapsed", time.Since(start))
	return true, nil
}

func moveError(err error) error { return fmt.Errorf("move events to month files: %w", err) }

// monthsToMove returns the months that have something to move at now. It doesn't block the writer.
// In a database that has no files yet, it reads all rows.
func (s *Store) monthsToMove(ctx context.Context, now time.Time) (list []ownerMonth, err error) {
	db := s.instance()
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
	if err != nil {
		return nil, moveError(err)
	}
	return list, nil
}

// moveBefore returns the time before which rows leave the table at now.
func (s *Store) moveBefore(now time.Time) int64 {
	limit, _ := monthBounds(monthOf(now.UnixMicro()) - int64(s.opts.MonthsInDatabase))
	if s.opts.MonthsInDatabase < 0 {
		limit = minTime // files from before that setting are still rewritten, because they may have erased values
	}

	if s.holding.Load() { // months expire only from files
		retained, _ := monthBounds(s.firstRetainedMonth(now))
		limit = max(limit, retained)
	}
	return limit
}

// beginMove chooses one of the months and begins a transaction while no write is running. It
// returns a nil connection if none is due.
func (s *Store) beginMove(ctx context.Context, list []ownerMonth, now time.Time) (p ownerMonth, conn *sql.Conn, epoch int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.move.month = noMonth
	s.move.monthChanged = false

	db := s.instance()
	if s.closed || s.dirty || db == nil {
		return p, nil, 0, nil
	}
	i := slices.IndexFunc(list, func(p ownerMonth) bool { return s.mayMove(p, now) })
	if i < 0 {
		return p, nil, 0, nil
	}

	conn, err = begin(ctx, db, "BEGIN TRANSACTION READ ONLY")
	if err != nil {
		return p, nil, 0, moveError(err)
	}
	s.move.month = list[i].month
	return list[i], conn, s.epoch, nil
}

// mayMove reports whether an owner's month may be moved now. The caller holds mu.
func (s *Store) mayMove(p ownerMonth, now time.Time) bool {
	if now.Sub(s.move.lastWrite[p.month]) < quietBeforeMove {
		return false
	}

	for _, f := range s.filesOf(p) {
		if f.missing { // it may be restored, so don't change the others
			return false
		}

		age := now.Sub(time.UnixMicro(f.created)) // negative if the clock was ahead
		if 0 <= age && age < minRewriteAge {
			return false
		}
	}
	return true
}

// noMonth means that no month is being moved or rolled up.
const noMonth = int64(-1 << 62)

// filesOf returns the recorded files of an owner's month.
func (s *Store) filesOf(p ownerMonth) (list []file) {
	for _, f := range s.monthFiles.Load().files {
		if f.owner == p.owner && f.month == p.month {
			list = append(list, f)
		}
	}
	return list
}

// chunk selects the rows of an owner's month for one file: those of a range of packages or, if a package has
// too many rows for a file, some hours of one package.
type chunk struct {
	first, last string // packages
	from, to    int64  // microseconds, [from, to)
	rows        int64
}

// dir returns the directory of the files.
func (p ownerMonth) dir() string {
	owner := "owner=" + NullOwner
	if p.owner.Valid {
		owner = OwnerDir(p.owner.String)
	}
	return owner + "/month=" + monthName(p.month)
}

// OwnerDir returns the name of the directory from which engines read this owner back.
func OwnerDir(owner string) string { return "owner=" + escape(owner) }

// where returns the condition for the rows of a chunk.
func (p ownerMonth) where(c chunk) string {
	return fmt.Sprintf("%s AND coalesce(package_id, '') BETWEEN %s AND %s", p.between(c.from, c.to), literal(c.first), literal(c.last))
}

// between returns the condition for the owner's rows in [from, to).
func (p ownerMonth) between(from, to int64) string {
	owner := "owner IS NULL"
	if p.owner.Valid {
		owner = "owner = " + literal(p.owner.String)
	}
	return fmt.Sprintf("%s AND time >= %s AND time < %s", owner, timestamp(from), timestamp(to))
}

// chunks divides an owner's month into files of at most FileRows rows, or of one hour of a package.
func (s *Store) chunks(ctx context.Context, conn *sql.Conn, p ownerMonth) (list []chunk, err error) {
	lo, hi := monthBounds(p.month)

	// Hours only matter for packages that are too large for a file. For the others, the hour is NULL.
	query := fmt.Sprintf(`SELECT p, if(total > %d, h, NULL) AS from_hour, sum(n)::BIGINT FROM (
			SELECT coalesce(package_id, '') AS p, epoch_us(date_trunc('hour', time)) AS h, count(*) AS n, sum(n) OVER (PARTITION BY p) AS total
			FROM events_all WHERE %s GROUP BY p, h)
		GROUP BY p, from_hour ORDER BY p, from_hour`, s.opts.FileRows, p.between(lo, hi))

	err = each(ctx, conn, query, func(rows *sql.Rows) error {
		next := chunk{from: lo, to: hi}
		var hour sql.NullInt64
		if err := rows.Scan(&next.first, &hour, &next.rows); err != nil {
			return err
		}
		next.last = next.first
		if len(list) == 0 {
			list = append(list, next)
			return nil
		}

		previous := &list[len(list)-1]
		samePackage := previous.last == next.first
		bothCoverTheMonth := !hour.Valid && previous.from == lo
		canJoin := samePackage || bothCoverTheMonth
		if canJoin && previous.rows+next.rows <= s.opts.FileRows {
			previous.last = next.last
			previous.rows += next.rows
			return nil
		}

		if samePackage {
			previous.to = hour.Int64
			next.from = hour.Int64
		}
		list = append(list, next)
		return nil
	})
	return list, err
}

// writeChunkInTurn is [Store.writeChunk] once there is memory for it.
func (s *Store) writeChunkInTurn(ctx context.Context, conn *sql.Conn, p ownerMonth, c chunk) (f file, err error) {
	write := func() (err error) {
		s.checkpointIfDue(ctx) // none is possible while a file or a snapshot is being written
		f, err = s.writeChunk(ctx, conn, p, c)
		return err
	}

	err = s.inBulk(ctx, func() error { return s.Heavy(ctx, write) })
	return f, err
}

// writeChunk writes a chunk to a new file.
func (s *Store) writeChunk(ctx context.Context, conn *sql.Conn, p ownerMonth, c chunk) (file, error) {
	f := file{owner: p.owner, month: p.month, rows: c.rows, created: time.Now().UnixMicro()}
	from := "events_all WHERE " + p.where(c)

	err := conn.QueryRowContext(ctx, "SELECT epoch_us(min(time)), epoch_us(max(time)) FROM "+from).Scan(&f.oldest, &f.newest)
	if err != nil {
		return f, err
	}
	return s.writeFile(ctx, conn, f, report.Statement{Text: from + " ORDER BY package_id, time"})
}

// writeFile writes the rows that f describes to a new file, and makes it durable. from is what follows FROM. It returns
// f with the new path, size and version.
func (s *Store) writeFile(ctx context.Context, conn *sql.Conn, f file, from report.Statement) (_ file, err error) {
	f.path, err = s.newPath(f)
	if err != nil {
		return f, err
	}
	f.version = schemaVersion
	name := s.fileName(f.path)

	defer func() {
		if err != nil {
			err = errors.Join(err, s.deleteFiles([]file{f}))
		}
	}()
	if err := s.markDeletable(f); err != nil {
		return f, err
	}
	if err := s.reach("writing month file"); err != nil {
		return f, err
	}

	statement := fmt.Sprintf(`COPY (SELECT %s FROM %s) TO %s (%s)`, toFile(), from.Text, literal(name), s.parquetOptions())
	written, err := execCount(ctx, conn, statement, from.Args...)
	if err != nil {
		return f, err
	}
	if written != f.rows {
		return f, fmt.Errorf("%d rows were written, not %d", written, f.rows)
	}

	f.bytes, err = syncFile(name)
	if err != nil {
		return f, err
	}
	for _, dir := range []string{filepath.Dir(name), filepath.Dir(filepath.Dir(name)), s.MonthFilesDir()} {
		if err := durable.SyncDir(dir); err != nil {
			return f, err
		}
	}
	return f, s.reach("month file written")
}

// parquetOptions returns the options of COPY for a file of events.
func (s *Store) parquetOptions() string {
	groupSize := max(2048, min(rowGroupSize, s.opts.FileRows/8))
	return fmt.Sprintf("FORMAT parquet, COMPRESSION zstd, ROW_GROUP_SIZE %d", groupSize)
}

// commitMove records new files, and removes the old ones and the rows in the table. It returns
// false if the month was written to in the meantime, or if the database was reopened.
func (s *Store) commitMove(ctx context.Context, p ownerMonth, epoch int, old, written []file, ranges []chunk) (done bool, err error) {
	if err := s.mu.LockContext(ctx); err != nil {
		return false, nil
	}
	defer s.mu.Unlock()
	monthIsUnchanged := s.move.month == p.month && !s.move.monthChanged
	if !monthIsUnchanged || !s.isCurrent(epoch) || s.writer == nil {
		return false, nil
	}

	start := time.Now()
	next := s.monthFiles.Load().clone()
	var rowsAfter int64
	for _, f := range written {
		next.files[f.path] = f
		rowsAfter += f.rows
	}
	for _, f := range old {
		next.remove(f.path)
	}

	// Rows of expired days are removed with the old files, so the numbers of rows may differ then.
	dropsExpiredRows := len(old) > 0 && s.hasExpiredDays(p.month)

	err = s.transact(ctx, func(tx *sql.Tx) error {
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

		if err := s.makeViews(ctx, tx, next); err != nil {
			return err
		}
		return s.reach("move recorded")
	})
	if err != nil {
		return false, err
	}

	s.dirty = false
	s.monthFiles.Store(next)
	s.retire(old)
	for _, f := range written {
		s.unmarkDeletable(f)
	}

	s.metrics.movedRows.Add(float64(rowsAfter))
	s.metrics.moveCommitDuration.Observe(time.Since(start).Seconds())
	s.log.Debug("deleted moved rows from the table", "rows", rowsAfter, "elapsed", time.Since(start))
	return true, s.reach("move committed")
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
