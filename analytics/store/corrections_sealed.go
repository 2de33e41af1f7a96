package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

// Erasures also apply to files that exist only in an archive, without loading them into the database. Go judges the rows and
// writes a [filePatch]. The copy keeps the file's columns, whatever its schema version.

// FileEraser applies erasures to Parquet files of events that aren't part of the store.
type FileEraser struct {
	Store *Store
	Rules *corrections.Rules
}

// Erase returns how many rows the erasures change in the file at the path "from". If any row changes and the path "to" isn't
// empty, Erase writes a copy without the erased values to that path, and verifies the copy against the original.
//
// Both paths must be below [Store.ExportDir], and must not have been used before. Like a month file, the original must be in
// folders that name its owner and month.
func (e FileEraser) Erase(ctx context.Context, from, to string) (changed int64, err error) {
	s := e.Store
	patch := &filePatch{path: from + ".patch", original: withoutFolders(from)}
	x := &fileErasure{FileEraser: e, from: from, names: s.Names(ctx)}
	defer func() { err = errors.Join(err, os.RemoveAll(patch.path)) }()

	if err := s.read(ctx, func(conn *sql.Conn) error { return x.describe(ctx, conn) }); err != nil {
		return 0, err
	}

	patch.rows = x.rows
	read := func(first, end int64) ([]Row, error) { return x.readErasable(ctx, first, end) }
	if err := patch.write(s.opts.JudgeRows, read, x.eraseRow); err != nil {
		return 0, err
	}
	if patch.changed == 0 || to == "" {
		return patch.changed, nil
	}

	write := func(conn *sql.Conn) error {
		statement := fmt.Sprintf("COPY %s TO %s (%s)", patch.patchedRows(x.columns), sqltext.Quote(to), s.opts.parquetOptions())
		if err := run(ctx, conn, statement); err != nil {
			return err
		}
		return patch.compare(ctx, conn, withoutFolders(to), x.columns)
	}
	return patch.changed, s.readWith(ctx, needsBulkQuery, write)
}

// fileErasure is the state of one call of [FileEraser.Erase].
type fileErasure struct {
	FileEraser
	from  string // path
	names *report.Names

	columns []string // the file's columns
	version int64    // the file's schema version
	rows    int64
}

// describe reads the columns of the file and the number of its rows.
func (x *fileErasure) describe(ctx context.Context, conn *sql.Conn) (err error) {
	x.columns, err = column[string](ctx, conn, "SELECT column_name FROM (DESCRIBE FROM "+withoutFolders(x.from)+")")
	if err != nil {
		return err
	}

	for _, name := range x.columns {
		c := event.ColumnNamed(name)
		if c == nil { // the unknown column might contain an erased value
			return fmt.Errorf("the file has the unknown column %q; install a newer version", name)
		}
		x.version = max(x.version, c.Since)
	}
	return conn.QueryRowContext(ctx, "SELECT count(*) FROM "+withoutFolders(x.from)).Scan(&x.rows)
}

// withoutFolders returns the SQL table expression that reads a Parquet file without deriving columns from its folder names.
func withoutFolders(name string) string {
	return "read_parquet(" + sqltext.Quote(name) + ", hive_partitioning = false)"
}

// readErasable returns the rows with numbers in [first, end) that an erasure may change.
func (x *fileErasure) readErasable(ctx context.Context, first, end int64) (rows []Row, err error) {
	var from report.Statement
	from.Add("(SELECT file_row_number AS row, " + fromFile(x.version) + " FROM " + parquetFile(x.from) + ")")
	from.Add(fmt.Sprintf(" WHERE row >= %d AND row < %d AND (false", first, end))
	for _, scope := range x.Rules.ErasureScopes() {
		addScope(&from, scope)
	}
	from.Add(")")

	err = x.Store.read(ctx, func(conn *sql.Conn) (err error) {
		rows, err = readRows(ctx, conn, "row", from.Text, from.Args...)
		return err
	})
	return rows, err
}

// eraseRow applies the erasures to a row. It returns true, because the patch includes every change.
func (x *fileErasure) eraseRow(r *Row) bool {
	r.recorded = x.Rules.EraseFinal(r.Event, x.names.Owner(r.subject()), r.recorded)
	r.ReplaceTexts(clean) // erasing a value may split a UTF-8 character
	return true
}
