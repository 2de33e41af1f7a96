package store

import (
	"context"
	"database/sql"
	"fmt"
	"path"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// Copies are the files from which [Rebuild] makes a store. The files may have been written at different times. If a row is in
// several files, the first file wins. A row may also have been replaced, or have expired, since its file was written.
type Copies struct {
	// Paths are relative to [IncomingFolder], and use the same owner and month folders as month files.
	Paths []string

	// IsMonth reports whether a path names a month file rather than a day file. The store may move a month file into its own directory.
	IsMonth func(path string) bool

	// Until lists the stream positions up to which the files contain every row. Set it if the streams still exist: the store then
	// leaves out later rows, because the streams will deliver them again. If Until is nil, the store takes all rows of the files.
	Until []Position

	// Read is called after each file. leftOut lists, for each stream, the last position that was left out because of Until. damage
	// is set if the file is damaged. If Read returns an error, the rebuild stops.
	Read func(path string, leftOut []Position, damage error) error
}

// Rebuild fills a store from copies of its month files and of its recent days. o.Dir may already contain a database that
// [Store.WriteTotals] has written.
func Rebuild(ctx context.Context, o Options, c Copies) error {
	return withStore(ctx, o, func(s *Store) error {
		for _, p := range c.Until {
			_, err := s.engine.writer.ExecContext(ctx, `INSERT INTO offsets VALUES ($1, $2::UUID, $3, now()::TIMESTAMP)`, p.Node, p.Incarnation, p.Sequence)
			if err != nil {
				return fmt.Errorf("store positions: %w", err)
			}
		}

		for _, files := range s.byMonth(c.Paths) {
			if err := s.rebuildMonth(ctx, c, files); err != nil {
				return err
			}
		}
		return fileError("finish rebuilt database", s.Path(), s.finishRebuild(ctx, c))
	})
}

// finishRebuild derives the rest of the store from the rows of all files.
func (s *Store) finishRebuild(ctx context.Context, c Copies) error {
	if err := s.useRecordedFiles(ctx); err != nil {
		return err
	}

	if err := s.setAsideCorrections(ctx); err != nil {
		return err
	}
	if c.Until == nil {
		if err := run(ctx, s.engine.writer, positionsOfRows); err != nil {
			return err
		}
	}
	if err := run(ctx, s.engine.writer, derivedFromRows...); err != nil {
		return err
	}

	// This also lists the unique IDs, the companies, and the days of files.
	if err := s.reload(ctx); err != nil {
		return err
	}
	if err := s.writeSurplus(ctx); err != nil {
		return err
	}
	return run(ctx, s.engine.writer, "CHECKPOINT")
}

// rebuildMonth adds the rows of a month's files to the store.
func (s *Store) rebuildMonth(ctx context.Context, c Copies, files []*copiedFile) error {
	endsWork := func(err error) bool {
		if err == nil {
			return false
		}
		return ctx.Err() != nil || !mayBeDamage(err)
	}

	// Ignore errors that suggest damage. The loop below reads the remaining files one by one, and finds the damaged file.
	if err := s.takeWholeFiles(ctx, c, files); endsWork(err) {
		return fmt.Errorf("load the files of %s: %w", path.Base(path.Dir(files[0].path)), err)
	}

	for _, f := range files {
		var err error
		var leftOut []Position
		if !f.taken {
			leftOut, err = s.insertFile(ctx, f, c.Until != nil)
		}
		if endsWork(err) {
			return fileError("load file", f.path, err)
		}
		if err := c.Read(f.path, leftOut, err); err != nil {
			return err
		}
	}
	return nil
}

// withPositions joins the files' rows, aliased f, with the store's stream positions. isAfterPositions then selects the rows to
// leave out. A row with a unique ID is never left out: it may have replaced an earlier row, and it counts only once even if its
// stream delivers it again.
const (
	withPositions    = ` LEFT JOIN offsets o ON f.incarnation::UUID = o.incarnation`
	isAfterPositions = `f.unique_id IS NULL AND f.sequence > coalesce(o.sequence, 0)`
)

// insertFile inserts the rows of a file that the table lacks. If cut is true, it leaves out rows after the store's positions, and
// returns the last position that it left out in each stream.
func (s *Store) insertFile(ctx context.Context, f *copiedFile, cut bool) (leftOut []Position, err error) {
	file := parquetFile(f.name)

	versions, err := s.versionsOf(ctx, []*copiedFile{f})
	if err != nil {
		return nil, err
	}

	// With a constant period, DuckDB compares the file with a small part of the table.
	var oldest, newest sql.NullInt64
	if err := s.engine.writer.QueryRowContext(ctx, "SELECT epoch_us(min(time)), epoch_us(max(time)) FROM "+file).Scan(&oldest, &newest); err != nil {
		return nil, err
	}
	stored := "SELECT incarnation, sequence, position FROM events_raw WHERE time BETWEEN " + timestamp(oldest.Int64) + " AND " + timestamp(newest.Int64)

	// A join may keep whole rows in memory, so this join only collects the numbers of the rows to leave out.
	err = run(ctx, s.engine.writer, `CREATE OR REPLACE TEMP TABLE left_out AS SELECT file_row_number AS row FROM `+file+` f SEMI JOIN (`+stored+`) s
		ON f.incarnation::UUID = s.incarnation AND f.sequence::UBIGINT = s.sequence AND f.position = s.position`)
	if err != nil {
		return nil, err
	}

	if cut {
		later := ` FROM ` + file + ` f` + withPositions + ` WHERE ` + isAfterPositions
		if err := run(ctx, s.engine.writer, `INSERT INTO left_out SELECT file_row_number`+later); err != nil {
			return nil, err
		}

		leftOut, err = queryPositions(ctx, s.engine.writer, `SELECT f.stream, f.incarnation::UUID::VARCHAR, max(f.sequence)::UBIGINT`+later+` GROUP BY ALL`)
		if err != nil {
			return nil, err
		}
	}

	return leftOut, run(ctx, s.engine.writer, `INSERT INTO events_raw BY NAME SELECT `+fromFile(versions[f.name])+` FROM `+file+`
		WHERE file_row_number NOT IN (FROM left_out) AND `+isUnexpired)
}

// keyOfUniqueID is a hash of the unique ID of a row e. A collision is harmless: it only sends a row through the table surplus,
// which is slower.
const keyOfUniqueID = `hash(` + comparableIDOfRow + `, package_id, pixel_id)`

// setAsideCorrections leaves one row for each unique ID in place, and moves the other rows with that ID to the table surplus.
// writeSurplus later decides which row stays. To save memory, it compares a part of the IDs at a time.
func (s *Store) setAsideCorrections(ctx context.Context) error {
	repeated, err := s.findRepeated(ctx, "SELECT "+keyOfUniqueID+" AS key FROM events_all e WHERE unique_id IS NOT NULL")
	if err != nil {
		return err
	}
	if !repeated {
		return run(ctx, s.engine.writer, "CREATE TABLE surplus AS FROM events_raw WHERE false")
	}

	corrected, err := column[string](ctx, s.engine.writer, `SELECT DISTINCT file FROM events_archived e
		WHERE unique_id IS NOT NULL AND `+keyOfUniqueID+` IN (FROM repeated) ORDER BY file`)
	if err != nil {
		return err
	}
	if err := s.loadFiles(ctx, corrected); err != nil {
		return err
	}

	parts, err := s.partsFor(ctx, "events_raw WHERE unique_id IS NOT NULL")
	if err != nil {
		return err
	}

	statements := []string{"CREATE TEMP TABLE corrections (row BIGINT)"}
	for part := range parts {
		statements = append(statements, fmt.Sprintf(`INSERT INTO corrections SELECT row FROM (
				SELECT rowid AS row, `+keyOfUniqueID+` AS key FROM events_raw e WHERE unique_id IS NOT NULL AND key %% %d = %d)
			QUALIFY row_number() OVER (PARTITION BY key ORDER BY row) > 1`, parts, part))
	}
	statements = append(statements,
		"CREATE TABLE surplus AS FROM events_raw WHERE rowid IN (FROM corrections)",
		"DELETE FROM events_raw WHERE rowid IN (FROM corrections)")
	return run(ctx, s.engine.writer, statements...)
}

// positionsOfRows sets each stream's position to its last stored row, so that reading resumes after that row.
const positionsOfRows = `INSERT INTO offsets SELECT stream, incarnation, max(sequence), now()::TIMESTAMP
	FROM (SELECT stream, incarnation, sequence FROM events_all UNION ALL SELECT stream, incarnation, sequence FROM surplus) GROUP BY stream, incarnation`

// derivedFromRows fills the tables that writes would have kept up to date.
var derivedFromRows = []string{
	`INSERT INTO unrolled_days SELECT DISTINCT time::DATE FROM events_raw`,
	`INSERT INTO names SELECT *, owner, package, pixel FROM (
		SELECT DISTINCT owner, package_id, package, pixel_id, pixel FROM events_all EXCEPT SELECT owner, package_id, package, pixel_id, pixel FROM names)`,
	addTagsOfRows("events_all"),
	`DROP TABLE unique_ids`,
	`DELETE FROM company_names`, // readCompanies scans the month files only if this table is empty
	`INSERT INTO unjudged VALUES (` + sqltext.Quote(encodeScope(corrections.Judged)) + `)`, // the files may have been judged by different rules
	`INSERT INTO unjudged VALUES (` + sqltext.Quote(encodeScope(corrections.Excluded)) + `)`,
}
