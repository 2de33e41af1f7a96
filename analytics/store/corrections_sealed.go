package store

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// Erasures also apply to files that exist only in an archive, without loading them into the database. Go judges the rows and
// writes a patch: one line of JSON per row, with the texts that change. DuckDB then reads the file and the patch side by side, and
// writes a copy. So the copy keeps the file's columns, whatever its schema version, and all other values pass through untouched.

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
	x := &fileErasure{FileEraser: e, from: from, patch: from + ".patch", names: s.Names(ctx), patched: map[string]bool{}}
	defer func() { err = errors.Join(err, os.RemoveAll(x.patch)) }()

	if err := s.read(ctx, func(conn *sql.Conn) error { return x.describe(ctx, conn) }); err != nil {
		return 0, err
	}
	if err := x.writePatch(ctx); err != nil {
		return 0, err
	}
	if x.changed == 0 || to == "" {
		return x.changed, nil
	}

	write := func(conn *sql.Conn) error {
		if err := run(ctx, conn, x.copyTo(to)); err != nil {
			return err
		}
		return x.compare(ctx, conn, to)
	}
	return x.changed, s.readWith(ctx, needsBulkQuery, write)
}

// fileErasure is the state of one call of [FileEraser.Erase].
type fileErasure struct {
	FileEraser
	from, patch string // paths
	names       *report.Names

	columns []string // the file's columns
	version int64    // the file's schema version
	rows    int64

	patched map[string]bool // columns that change in any row
	changed int64           // number of rows that change
	bytes   int64           // total length of the new values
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
	return "read_parquet(" + literal(name) + ", hive_partitioning = false)"
}

// rowPatch maps the changed columns of a row to their new values. An empty string stands for NULL.
type rowPatch map[string]string

// writePatch judges the rows of the file, a slice at a time.
func (x *fileErasure) writePatch(ctx context.Context) error {
	f, err := os.OpenFile(x.patch, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()

	buffer := bufio.NewWriter(f)
	lines := json.NewEncoder(buffer)
	for first := int64(0); first < x.rows; first += x.Store.opts.JudgeRows {
		end := min(first+x.Store.opts.JudgeRows, x.rows)
		rows, err := x.readErasable(ctx, first, end)
		if err != nil {
			return err
		}

		patches := slices.Repeat([]rowPatch{{}}, int(end-first))
		for i := range rows {
			patches[rows[i].number-first] = x.eraseRow(&rows[i])
		}
		for _, patch := range patches {
			if err := lines.Encode(patch); err != nil {
				return err
			}
		}
	}
	return errors.Join(buffer.Flush(), f.Close())
}

// readErasable returns the rows with numbers in [first, end) that an erasure may change.
func (x *fileErasure) readErasable(ctx context.Context, first, end int64) (rows []Row, err error) {
	var from report.Statement
	from.Add("(SELECT file_row_number AS row, " + fromFile(x.version) + " FROM " + parquetFile(x.from) + ")")
	from.Add(fmt.Sprintf(" WHERE row >= %d AND row < %d AND (false", first, end))
	for _, scope := range x.Rules.ErasureScopes() {
		from.Add(" OR ("+scope.Condition+")", slicesx.Map(scope.Args, func(arg string) any { return arg })...)
	}
	from.Add(")")

	err = x.Store.read(ctx, func(conn *sql.Conn) (err error) {
		rows, err = readRows(ctx, conn, "row", from.Text, from.Args...)
		return err
	})
	return rows, err
}

// eraseRow applies the erasures to a row, adds the changes to the counters, and returns the row's patch.
func (x *fileErasure) eraseRow(r *Row) rowPatch {
	before := *r
	before.Event = new(*r.Event)
	r.recorded = x.Rules.EraseFinal(r.Event, x.names.Owner(r.subject()), r.recorded)
	r.ReplaceTexts(clean) // erasing a value may split a UTF-8 character

	patch := rowPatch{}
	for _, c := range tableColumns {
		isText := c.text != nil || c.fromText != ""
		if isText && c.value(r) != c.value(&before) {
			patch[c.Name], _ = c.value(r).(string)
			x.patched[c.Name] = true
			x.bytes += int64(len(patch[c.Name]))
		}
	}

	if len(patch) > 0 {
		x.changed++
	}
	return patch
}

// withPatch returns a FROM clause, without the keyword, that joins each row f of the file with its patch p.
func (x *fileErasure) withPatch() string {
	types := slicesx.Join(slices.Sorted(maps.Keys(x.patched)), ", ", func(name string) string { return literal(name) + ": 'VARCHAR'" })

	// If most lines are empty objects, DuckDB would guess that each line is the value of a single column.
	const options = "format = 'newline_delimited', records = true, auto_detect = false, hive_partitioning = false"
	patch := "read_json(" + literal(x.patch) + ", " + options + ", columns = {" + types + "})"
	return withoutFolders(x.from) + " f POSITIONAL JOIN " + patch + " p"
}

// newValue returns the expression for a column of the copy.
func (x *fileErasure) newValue(name string) string {
	if !x.patched[name] {
		return "f." + name
	}

	value := "p." + name
	if name == "variables" {
		value = strings.ReplaceAll(variablesFromText, name, value)
	}
	return fmt.Sprintf("CASE WHEN p.%[1]s IS NULL THEN f.%[1]s WHEN p.%[1]s <> '' THEN %s END", name, value)
}

// copyTo returns the statement that writes the copy.
func (x *fileErasure) copyTo(to string) string {
	values := slicesx.Join(x.columns, ", ", func(name string) string { return x.newValue(name) + " AS " + name })
	return fmt.Sprintf("COPY (SELECT %s FROM %s) TO %s (%s)", values, x.withPatch(), literal(to), x.Store.opts.parquetOptions())
}

// compare verifies that the copy contains each row of the original at the same position, and differs only by the patch.
func (x *fileErasure) compare(ctx context.Context, conn *sql.Conn, to string) error {
	isChanged := slicesx.Join(x.columns, " OR ", func(name string) string { return "c." + name + " IS DISTINCT FROM f." + name })
	isWrong := slicesx.Join(x.columns, " OR ", func(name string) string { return "c." + name + " IS DISTINCT FROM " + x.newValue(name) })
	size := slicesx.Join(slices.Sorted(maps.Keys(x.patched)), " + ", func(name string) string { return "coalesce(strlen(p." + name + "), 0)" })
	query := fmt.Sprintf("SELECT count(c.time), count(*) FILTER (%s), count(*) FILTER (%s), sum(%s)::BIGINT FROM %s POSITIONAL JOIN %s c",
		isChanged, isWrong, size, x.withPatch(), withoutFolders(to))

	var rows, changed, wrong, bytes int64
	if err := conn.QueryRowContext(ctx, query).Scan(&rows, &changed, &wrong, &bytes); err != nil {
		return err
	}

	if bytes != x.bytes {
		return fmt.Errorf("the copy has %d bytes of new values, not %d", bytes, x.bytes)
	}
	if rows != x.rows || changed != x.changed || wrong > 0 {
		return fmt.Errorf("the copy has %d of %d rows, %d of %d changes, and %d wrong rows", rows, x.rows, changed, x.changed, wrong)
	}
	return nil
}
