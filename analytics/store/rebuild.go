package store

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"slices"
)

// Rebuild fills a store from copies of its archive files and of its recent days. o.Dir may have the result of
// [Store.WriteTotals] as its database. The paths are below [IncomingFolder], and have the folders of
// archive files. read is called after each file, with the error if it is damaged; an error of read ends the work.
//
// The files may be from different moments. So a row may be in several of them, of which the first counts,
// or may have been replaced or have expired since its file was written.
func Rebuild(ctx context.Context, o Options, paths []string, read func(path string, damage error) error) error {
	err := with(ctx, o, func(s *Store) error {
		for _, path := range paths {
			err := s.insertFile(ctx, filepath.Join(s.IncomingDir(), filepath.FromSlash(path)))
			if err != nil && (ctx.Err() != nil || !mayBeDamage(err)) {
				return err
			}
			if err := read(path, err); err != nil {
				return err
			}
		}

		if err := s.setAsideCorrections(ctx); err != nil {
			return err
		}
		return run(ctx, s.writer, derivedFromRows...)
	})
	if err != nil {
		return err
	}

	// Opening the store again reads what was derived, and lists the unique IDs.
	return with(ctx, o, func(s *Store) error { return s.writeSurplus(ctx) })
}

// insertFile adds the rows of a file that the table lacks.
func (s *Store) insertFile(ctx context.Context, name string) error {
	file := "read_parquet(" + literal(name) + ", hive_partitioning = true, hive_types = {'owner': 'VARCHAR', 'month': 'VARCHAR'})"

	columns, err := column[string](ctx, s.writer, "SELECT column_name FROM (DESCRIBE FROM "+file+")")
	if err != nil {
		return err
	}
	version := int64(schemaVersion)
	if !slices.Contains(columns, addedColumns[0]) {
		version = 7
	}

	// With a constant period, DuckDB compares the file with a small part of the table.
	var oldest, newest sql.NullInt64
	if err := s.writer.QueryRowContext(ctx, "SELECT epoch_us(min(time)), epoch_us(max(time)) FROM "+file).Scan(&oldest, &newest); err != nil {
		return err
	}
	stored := "SELECT incarnation, sequence, position FROM events_raw WHERE time BETWEEN " + timestamp(oldest.Int64) + " AND " + timestamp(newest.Int64)

	// A join keeps no order and may hold whole rows, so it only finds the numbers of those to leave out.
	return run(ctx, s.writer,
		`CREATE OR REPLACE TEMP TABLE repeated AS SELECT file_row_number AS row FROM `+file+` f SEMI JOIN (`+stored+`) s
			ON f.incarnation::UUID = s.incarnation AND f.sequence::UBIGINT = s.sequence AND f.position = s.position`,
		`INSERT INTO events_raw BY NAME SELECT `+fromFile(version)+` FROM `+file+`
			WHERE file_row_number NOT IN (FROM repeated) AND time::DATE NOT IN (`+expiredDays+`)`)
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
				SELECT rowid AS row, hash(unique_id, package_id, pixel_id) AS key FROM events_raw WHERE unique_id IS NOT NULL AND key %% %d = %d)
			QUALIFY row_number() OVER (PARTITION BY key ORDER BY row) > 1`, parts, part))
	}
	statements = append(statements,
		"CREATE TABLE surplus AS FROM events_raw WHERE rowid IN (FROM corrections)",
		"DELETE FROM events_raw WHERE rowid IN (FROM corrections)")
	return run(ctx, s.writer, statements...)
}

// derivedFromRows fills the tables that writes would have kept up to date.
var derivedFromRows = []string{
	`INSERT INTO unrolled_days SELECT DISTINCT time::DATE FROM events_raw`,
	`INSERT INTO offsets SELECT stream, incarnation, max(sequence), now()::TIMESTAMP
		FROM (SELECT stream, incarnation, sequence FROM events_raw UNION ALL SELECT stream, incarnation, sequence FROM surplus) GROUP BY stream, incarnation`,
	`INSERT INTO names SELECT *, owner, package, pixel FROM (
		SELECT DISTINCT owner, package_id, package, pixel_id, pixel FROM events_raw EXCEPT SELECT owner, package_id, package, pixel_id, pixel FROM names)`,
	`DROP TABLE unique_ids`,
}
