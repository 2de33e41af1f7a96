package store

import (
	"context"
	"database/sql"
	"fmt"
)

// A store can be rebuilt from its rows, except for the totals of expired days, the records of imports, the tags of images and
// the last names of deleted packages. These are copied as a database without rows, which is upgraded like any other (rebuild.go).

// TotalsStamp returns 16 hexadecimal digits that change whenever [Store.WriteTotals] would write different content. It ignores the
// counts of a followed log, which change all the time.
func (s *Store) TotalsStamp(ctx context.Context) (stamp string, err error) {
	err = s.read(ctx, func(conn *sql.Conn) error {
		return conn.QueryRowContext(ctx, `SELECT format('{:016x}', hash(
			(SELECT sum(hash(day, downloads, views, events)) FROM rolled_days LEFT JOIN rollup_owner_hours USING (day) WHERE expired),
			(SELECT sum(hash(id, subjects, finished, CASE WHEN resumable OR NOT finished THEN updated END)) FROM imports),
			(SELECT sum(hash(image_tags)) FROM image_tags),
			(SELECT sum(hash(names)) FROM names)))`).Scan(&stamp)
	})
	return stamp, err
}

// WriteTotals writes the totals of expired days, the records of imports, the tags and the names to a new file, and returns its path. The
// caller removes it.
func (s *Store) WriteTotals(ctx context.Context) (path string, err error) {
	ctx, done := s.Disposable(ctx)
	defer done()

	fill := func(conn *sql.Conn, to string) error {
		tables, err := dayTables(ctx, conn)
		if err != nil {
			return err
		}

		var statements []string
		for _, table := range []string{"names", "imports", "image_tags"} {
			statements = append(statements, "INSERT INTO "+to+"."+table+" FROM "+table)
		}
		for _, table := range tables {
			statements = append(statements, "INSERT INTO "+to+"."+table+" BY NAME FROM "+table+" WHERE day IN ("+expiredDays+")")
		}
		return run(ctx, conn, statements...)
	}

	path, err = s.writeDatabaseInTurn(ctx, fill)
	if err != nil {
		return "", fmt.Errorf("copy the totals of expired days: %w", err)
	}
	return path, nil
}

// expiredDays selects the days of which only totals are left.
const expiredDays = `SELECT day FROM rolled_days WHERE expired`

// isUnexpired is the condition for rows whose day hasn't expired.
const isUnexpired = `time::DATE NOT IN (` + expiredDays + `)`

// dayTables returns the tables with the totals of days, and with their state.
func dayTables(ctx context.Context, conn *sql.Conn) ([]string, error) {
	return column[string](ctx, conn, `SELECT table_name FROM duckdb_columns() WHERE database_name = current_database() AND column_name = 'day'
		AND (starts_with(table_name, 'rollup_') OR table_name IN ('rolled_days', 'unrolled_days', 'fold_edges'))`)
}
