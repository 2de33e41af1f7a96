package store

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/tallygate/tallygate/analytics/judge"
	"github.com/tallygate/tallygate/routing/event"
)

// Copies are the files from which [Rebuild] makes a store. They may be from different moments. So a row may be in
// several of them, of which the first counts, or may have been replaced or have expired since its file was written.
type Copies struct {
	// Paths are below [IncomingFolder], and have the folders of archive files.
	Paths []string

	// Until has positions up to which the files have every row. Set it if the streams still exist. The store then
	// ends there, because it would get later rows a second time. Otherwise, it has all rows of the files.
	Until []Position

	// Read is called after each file, with whether all its rows were taken, or with the error if it is damaged.
	// An error of Read ends the work.
	Read func(path string, whole bool, damage error) error
}

// Rebuild fills a store from copies of its archive files and of its recent days. o.Dir may have the result of
// [Store.WriteTotals] as its database.
func Rebuild(ctx context.Context, o Options, c Copies) error {
	err := with(ctx, o, func(s *Store) error {
		for _, p := range c.Until {
			if _, err := s.writer.ExecContext(ctx, `INSERT INTO offsets VALUES ($1, $2::UUID, $3, now()::TIMESTAMP)`, p.Node, p.Incarnation, p.Sequence); err != nil {
				return err
			}
		}

		for _, path := range c.Paths {
			whole, err := s.insertFile(ctx, filepath.Join(s.IncomingDir(), filepath.FromSlash(path)), c.Until != nil)
			if err != nil && (ctx.Err() != nil || !mayBeDamage(err)) {
				return err
			}
			if err := c.Read(path, whole, err); err != nil {
				return err
			}
		}

		if err := s.setAsideCorrections(ctx); err != nil {
			return err
		}
		if c.Until == nil {
			if err := run(ctx, s.writer, positionsOfRows); err != nil {
				return err
			}
		}
		return run(ctx, s.writer, derivedFromRows...)
	})
	if err != nil {
		return err
	}

	// Opening the store again reads what was derived, and lists the unique IDs.
	return with(ctx, o, func(s *Store) error { return s.writeSurplus(ctx) })
}

// insertFile adds the rows of a file that the table lacks. With cut, it leaves out those after the store's
// positions, and reports whether there were none.
func (s *Store) insertFile(ctx context.Context, name string, cut bool) (whole bool, err error) {
	file := parquetFile(name)

	columns, err := column[string](ctx, s.writer, "SELECT column_name FROM (DESCRIBE FROM "+file+")")
	if err != nil {
		return false, err
	}
	var version int64
	for _, c := range event.Columns {
		if slices.Contains(columns, c.Name) {
			version = max(version, c.Since)
		}
	}

	// With a constant period, DuckDB compares the file with a small part of the table.
	var oldest, newest sql.NullInt64
	if err := s.writer.QueryRowContext(ctx, "SELECT epoch_us(min(time)), epoch_us(max(time)) FROM "+file).Scan(&oldest, &newest); err != nil {
		return false, err
	}
	stored := "SELECT incarnation, sequence, position FROM events_raw WHERE time BETWEEN " + timestamp(oldest.Int64) + " AND " + timestamp(newest.Int64)

	// A join may hold whole rows, so it only finds the numbers of those to leave out.
	err = run(ctx, s.writer, `CREATE OR REPLACE TEMP TABLE left_out AS SELECT file_row_number AS row FROM `+file+` f SEMI JOIN (`+stored+`) s
		ON f.incarnation::UUID = s.incarnation AND f.sequence::UBIGINT = s.sequence AND f.position = s.position`)
	if err != nil {
		return false, err
	}

	var later int64
	if cut {
		// A row with a unique ID stays: it may have replaced an earlier one, and counts once if it comes again.
		res, err := s.writer.ExecContext(ctx, `INSERT INTO left_out SELECT file_row_number FROM `+file+` f
			LEFT JOIN offsets o ON f.incarnation::UUID = o.incarnation WHERE f.unique_id IS NULL AND f.sequence > coalesce(o.sequence, 0)`)
		if err == nil {
			later, err = res.RowsAffected()
		}
		if err != nil {
			return false, err
		}
	}

	return later == 0, run(ctx, s.writer, `INSERT INTO events_raw BY NAME SELECT `+fromFile(version)+` FROM `+file+`
		WHERE file_row_number NOT IN (FROM left_out) AND time::DATE NOT IN (`+expiredDays+`)`)
}

// setAsideCorrections moves rows to the table surplus until no two with the same unique ID are left. Writing
// them from there decides which one stays. To need little memory, it compares a part of the IDs at a time.
func (s *Store) setAsideCorrections(ctx context.Context) error {
	var rows int64
	if err := s.writer.QueryRowContext(ctx, `SELECT count(unique_id) FROM events_raw`).Scan(&rows); err != nil {
		return err
	}

	statements := []string{"CREATE TEMP TABLE corrections (row BIGINT)"}
	parts := rows/(4*s.opts.RollRows) + 1
	for part := range parts {
		// Two different IDs with the same hash only make a row take the slower way.
		statements = append(statements, fmt.Sprintf(`INSERT INTO corrections SELECT row FROM (
				SELECT rowid AS row, hash(`+comparableIDOfRow+`, package_id, pixel_id) AS key FROM events_raw e WHERE unique_id IS NOT NULL AND key %% %d = %d)
			QUALIFY row_number() OVER (PARTITION BY key ORDER BY row) > 1`, parts, part))
	}
	statements = append(statements,
		"CREATE TABLE surplus AS FROM events_raw WHERE rowid IN (FROM corrections)",
		"DELETE FROM events_raw WHERE rowid IN (FROM corrections)")
	return run(ctx, s.writer, statements...)
}

// positionsOfRows lets each stream continue after its last row.
const positionsOfRows = `INSERT INTO offsets SELECT stream, incarnation, max(sequence), now()::TIMESTAMP
	FROM (SELECT stream, incarnation, sequence FROM events_raw UNION ALL SELECT stream, incarnation, sequence FROM surplus) GROUP BY stream, incarnation`

// derivedFromRows fills the tables that writes would have kept up to date.
var derivedFromRows = []string{
	`INSERT INTO unrolled_days SELECT DISTINCT time::DATE FROM events_raw`,
	`INSERT INTO names SELECT *, owner, package, pixel FROM (
		SELECT DISTINCT owner, package_id, package, pixel_id, pixel FROM events_raw EXCEPT SELECT owner, package_id, package, pixel_id, pixel FROM names)`,
	`DROP TABLE unique_ids`,
	`INSERT INTO unjudged VALUES (` + literal(encodeScope(judge.Judged)) + `)`, // the files are from different moments
	`INSERT INTO unjudged VALUES (` + literal(encodeScope(judge.Excluded)) + `)`,
}
