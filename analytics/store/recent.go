package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// Day selects an owner's events of one day that are in no month file.
type Day struct {
	Start   time.Time
	Path    string    // in the same folders as a month file, with the date as the file name
	Changed time.Time // the day's events haven't changed since this time; zero if unknown
	// Corrects is true if the month's files still contain rows that were changed or replaced. The day may then duplicate rows in
	// these files until the files are rewritten, usually a day later.
	Corrects bool

	condition  string        // selects the day's rows
	rows       int64         // number of rows when the day was listed
	monthFiles *monthFileSet // the month files when the day was listed
}

// ErrMoved is returned by [Store.WriteDay] if the events may be in month files by now.
var ErrMoved = errors.New("the month files have changed meanwhile")

// RecentDays returns each owner's days with rows in the table. Together with the month files, they contain all events.
// [Day.Corrects] explains when an event is in both.
func (s *Store) RecentDays(ctx context.Context) (list []Day, err error) {
	set := s.folder.monthFiles.Load()
	if set == nil {
		return nil, s.Err()
	}

	hasFiles := map[ownerMonth]bool{}
	hasGoneRows := map[ownerMonth]bool{}
	for path, f := range set.files {
		p := ownerMonth{f.owner, f.month}
		hasFiles[p] = true
		if set.gone[path] {
			hasGoneRows[p] = true
		}
	}

	add := func(rows *sql.Rows) error {
		var p ownerMonth
		var start, count int64
		var built sql.NullInt64
		if err := rows.Scan(&p.owner, &start, &count, &built); err != nil {
			return err
		}
		p.month = monthOf(start)

		d := Day{
			Start:      time.UnixMicro(start).UTC(),
			Path:       path.Join(p.dir(), time.UnixMicro(start).UTC().Format(time.DateOnly)+".parquet"),
			Corrects:   hasGoneRows[p],
			condition:  p.between(start, start+microDay),
			rows:       count,
			monthFiles: set,
		}

		// Any write removes its day from rolled_days, so a day that is still listed there hasn't changed since its totals were
		// built. That doesn't hold for a month with files, because moving rows from the table to a file doesn't rebuild the totals.
		if built.Valid && !hasFiles[p] {
			d.Changed = time.UnixMicro(built.Int64)
		}
		list = append(list, d)
		return nil
	}

	const query = `SELECT owner, epoch_us(day::TIMESTAMP), n, epoch_us(built)
		FROM (SELECT owner, time::DATE AS day, count(*) AS n FROM events_raw GROUP BY ALL) LEFT JOIN rolled_days USING (day)
		WHERE owner IS DISTINCT FROM '` + NullOwner + `' ORDER BY ALL`
	err = s.read(ctx, func(conn *sql.Conn) error { return each(ctx, conn, query, add) })
	if err != nil {
		return nil, err
	}
	return list, s.engine.awaitWriter(ctx)
}

// WriteDay writes the events of a day to a Parquet file in [Store.ExportDir], with the columns of
// month files.
func (s *Store) WriteDay(ctx context.Context, day Day, file string) (rows int64, err error) {
	write := func(conn *sql.Conn) (err error) {
		rows, err = execCount(ctx, conn, s.copyOfDay(day, file))
		return err
	}
	if err := s.readWith(ctx, needsBulkQuery, write); err != nil {
		return rows, fileError("write day file", day.Path, err)
	}

	if err := s.engine.awaitWriter(ctx); err != nil {
		return rows, err
	}
	if s.folder.monthFiles.Load() != day.monthFiles {
		return rows, ErrMoved
	}
	return rows, nil
}

// copyOfDay returns the statement that writes a day to a file.
//
// Sorting makes the same events produce the same file, which the archive's table then needn't copy again. Large days are written
// unsorted, because sorting them, or even preserving their order, takes minutes and all memory.
func (s *Store) copyOfDay(day Day, file string) string {
	query := "SELECT " + toFile() + " FROM events_raw WHERE " + day.condition
	options := s.opts.parquetOptions() + ", USE_TMP_FILE false"

	if day.rows <= s.opts.FileRows {
		query += " ORDER BY package_id, time"
	} else {
		options += ", PRESERVE_ORDER false"
	}
	return fmt.Sprintf("COPY (%s) TO %s (%s)", query, sqltext.Quote(file), options)
}

// awaitWriter waits until the set of month files in memory matches the last commit. A move or an expiry commits first, and updates
// the set afterwards. In between, rows are gone from the table although the set looks unchanged.
func (e *engine) awaitWriter(ctx context.Context) error {
	if err := e.mu.LockContext(ctx); err != nil {
		return err
	}
	e.mu.Unlock()
	return nil
}

// read runs f with a connection for statements that may need much memory and disk.
func (s *Store) read(ctx context.Context, f func(conn *sql.Conn) error) error {
	return s.readWith(ctx, needsQuery, f)
}

func (s *Store) readWith(ctx context.Context, n needs, f func(conn *sql.Conn) error) error {
	ctx, done := s.Disposable(ctx)
	defer done()

	err := s.engine.admit(ctx, n, func() error { return report.ReadOnly(ctx, s, f) })
	if err != nil {
		return fmt.Errorf("read events: %w", errors.Join(context.Cause(ctx), err))
	}
	return nil
}
