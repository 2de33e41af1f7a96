package store

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

// Rows are stored in the table events_raw and, for old months, in month files. Three views
// cover both. They are recreated in the transaction that moves rows, so that a reader always
// finds each row exactly once:
//
//	events_archived  the rows in files that are still valid, with their file and position
//	events_all       events_raw and events_archived together, for reports
//	events_recorded  the public columns, with names as they were recorded
//
// The view events, for operators, has current names (names.go). The view events_exported is events_recorded with what an
// import needs to bring a row back as it was.
//
// Each month is a separate branch with its time range. The planner removes the branches that a
// statement doesn't need, without opening their files.

// publicColumns are the columns of the view events.
var publicColumns = columnsWhere(event.Columns, (*event.Column).Public)

// rowColumns are all columns in the order of views and files: the public ones first.
var rowColumns = slices.Concat(publicColumns, columnsWhere(event.Columns, func(c *event.Column) bool { return !c.Public() }))

func columnsWhere(columns []*event.Column, keep func(*event.Column) bool) []*event.Column {
	return slices.DeleteFunc(slices.Clone(columns), func(c *event.Column) bool { return !keep(c) })
}

// columnNames returns a select list.
func columnNames(columns []*event.Column) string {
	return slicesx.Join(columns, ", ", func(c *event.Column) string { return c.Name })
}

// fileTypes maps the table's column types to the types that Parquet files use instead. Spark can't read Parquet's UUIDs, and
// doesn't read its unsigned 64-bit integers as numbers.
var fileTypes = map[string]string{"UUID": "BLOB", "UINTEGER": "BIGINT", "UBIGINT": "BIGINT"}

// FileColumn is a column of the Parquet files, with its type in DuckDB.
type FileColumn struct{ Name, Type string }

// FileColumns returns the columns of new Parquet files, including owner, which is stored in the path. Older files lack the columns
// that later versions have added.
func FileColumns() []FileColumn {
	return slicesx.Map(rowColumns, func(c *event.Column) FileColumn { return FileColumn{c.Name, cmp.Or(fileTypes[c.Type], c.Type)} })
}

// toFile returns the select list for the columns of a file. The owner is part of the path, as in
// Hive.
func toFile() string {
	var list []string
	for _, c := range rowColumns {
		if fileType, ok := fileTypes[c.Type]; ok {
			list = append(list, c.Name+"::"+fileType+" AS "+c.Name)
		} else if c.Name != "owner" {
			list = append(list, c.Name)
		}
	}
	return strings.Join(list, ", ")
}

// hiveOptions make read_parquet take the owner and the month from the names of folders.
const hiveOptions = "hive_partitioning = true, hive_types = {'owner': 'VARCHAR', 'month': 'VARCHAR'}"

// checkFolders returns an error if the path dir contains a folder named COLUMN=VALUE, such as version=2. With hiveOptions, DuckDB
// would set that column to that value in every row, and it can't be told to look only at the last folders of a path.
func checkFolders(dir string) error {
	addedByReader := []string{"month", "filename", "file_index", "file_row_number"}

	for folder := range strings.SplitSeq(filepath.ToSlash(dir), "/") {
		name, _, isPair := strings.Cut(strings.ToLower(folder), "=")
		isColumn := event.ColumnNamed(name) != nil || slices.Contains(addedByReader, name)
		if isPair && isColumn {
			return fmt.Errorf("the folder %q in its path would be read as the %s of stored events; "+
				"rename that folder, or give --data-dir a symbolic link whose path has no \"=\"", folder, name)
		}
	}
	return nil
}

// parquetFile returns the SQL table expression that reads one Parquet file, and takes owner and month from its folder names.
func parquetFile(name string) string {
	return "read_parquet(" + sqltext.Quote(name) + ", " + hiveOptions + ")"
}

// fromFile returns the select list that converts a file's columns back to the table's types. version is the file's schema
// version; columns that were added later are NULL.
func fromFile(version int64) string {
	return slicesx.Join(rowColumns, ", ", func(c *event.Column) string {
		switch {
		case version < c.Since:
			return "NULL::" + c.Type + " AS " + c.Name
		case fileTypes[c.Type] != "":
			return c.Name + "::" + c.Type + " AS " + c.Name
		default:
			return c.Name
		}
	})
}

// contractColumns returns the select list of the view events_recorded.
func contractColumns() string {
	return slicesx.Join(publicColumns, ", ", func(c *event.Column) string {
		switch c.Name {
		case "counted":
			return report.Counted + " AS counted"
		case "uncounted":
			return report.Uncounted + " AS uncounted"
		default:
			return c.Name
		}
	})
}

// viewStatements returns the statements that create the views of the table and the month files.
func (set *monthFileSet) viewStatements(dir string) []string {
	columns := columnNames(rowColumns)
	return []string{
		"CREATE OR REPLACE VIEW events_archived AS " + set.validRows(dir),
		"CREATE OR REPLACE VIEW events_all AS SELECT " + columns + " FROM events_raw UNION ALL SELECT " + columns + " FROM events_archived",
		"CREATE OR REPLACE VIEW events_recorded AS SELECT " + contractColumns() + " FROM events_all",
	}
}

// validRows returns the query of the view events_archived.
func (set *monthFileSet) validRows(dir string) string {
	// The first branch has no rows. It gives the view its columns while there are no files.
	branches := []string{"SELECT ''::VARCHAR AS file, 0::BIGINT AS row, " + columnNames(rowColumns) + " FROM events_raw WHERE false"}
	for _, files := range set.filesByBranch() {
		branches = append(branches, set.branchQuery(dir, files))
	}
	return strings.Join(branches, " UNION ALL ")
}

// filesByBranch groups the files that aren't missing by month and version, in that order, and sorts each group by path.
func (set *monthFileSet) filesByBranch() (groups [][]file) {
	type branch struct{ month, version int64 }
	byBranch := map[branch][]file{}
	for _, f := range set.files {
		if !f.missing {
			key := branch{f.month, f.version}
			byBranch[key] = append(byBranch[key], f)
		}
	}

	keys := slices.SortedFunc(maps.Keys(byBranch), func(a, b branch) int {
		return cmp.Or(cmp.Compare(a.month, b.month), cmp.Compare(a.version, b.version))
	})
	for _, key := range keys {
		files := byBranch[key]
		slices.SortFunc(files, func(a, b file) int { return strings.Compare(a.path, b.path) })
		groups = append(groups, files)
	}
	return groups
}

// branchQuery returns a query for the valid rows of files with the same month and version.
func (set *monthFileSet) branchQuery(dir string, files []file) string {
	prefix := dir + string(filepath.Separator)
	recordedPath := fmt.Sprintf("substr(f.filename, %d)", len([]rune(prefix))+1)
	names := slicesx.Join(files, ", ", func(f file) string { return sqltext.Quote(filepath.Join(dir, filepath.FromSlash(f.path))) })
	lo, hi := monthBounds(files[0].month)

	query := "SELECT " + recordedPath + " AS file, f.file_row_number AS row, " + fromFile(files[0].version) +
		" FROM read_parquet([" + names + "], " + hiveOptions + ") f"

	// Join only the entries of archive_gone for this branch's files, which keeps the join small after a correction of many months.
	// With NOT EXISTS instead of ANTI JOIN, DuckDB would keep the position of every row of the files in memory.
	var withGoneRows []string
	for _, f := range files {
		if set.gone[f.path] {
			withGoneRows = append(withGoneRows, sqltext.Quote(f.path))
		}
	}
	if len(withGoneRows) > 0 {
		query += " ANTI JOIN (FROM archive_gone WHERE file IN (" + strings.Join(withGoneRows, ", ") + ")) g" +
			" ON g.row = f.file_row_number AND g.file = " + recordedPath
	}

	// Expired rows are excluded here. The file is deleted when the whole month has expired.
	query += " WHERE time >= " + timestamp(lo) + " AND time < " + timestamp(hi)
	for _, days := range set.expired.within(lo, hi) {
		query += " AND " + outsideOf(days, lo, hi)
	}
	return query
}

// outsideOf returns an SQL condition that excludes the given days. It assumes that the rows are already limited to [lo, hi).
func outsideOf(days dayRange, lo, hi int64) string {
	first, end := days.first*microDay, days.end*microDay
	switch {
	case first <= lo:
		return "time >= " + timestamp(end)
	case end >= hi:
		return "time < " + timestamp(first)
	default:
		return "(time < " + timestamp(first) + " OR time >= " + timestamp(end) + ")"
	}
}

// makeReportViews creates the views for reports, exports and SQL. They name no month files, so they needn't be recreated when the
// files change.
func makeReportViews(ctx context.Context, db database, names *report.Names) error {
	type view struct{ name, query string }
	views := []view{
		{"events_recent", "SELECT " + columnNames(rowColumns) + " FROM events_raw"}, // for reports on periods after the last month file
		{"events_exported", "SELECT " + report.UncountedIfIncluded + " AS uncounted_if_included, exclusion, import_id, " + contractColumns() + " FROM events_all"},
		{"events", "SELECT * FROM " + names.Today("events_recorded", "package", "pixel")},
	}
	for _, v := range names.SQLViews() {
		views = append(views, view{v.Name, v.SQL})
	}

	for _, v := range views {
		if _, err := db.ExecContext(ctx, "CREATE OR REPLACE VIEW "+v.name+" AS "+v.query); err != nil {
			return fmt.Errorf("make view %s: %w", v.name, err)
		}
	}
	return nil
}

// makeViews creates the views for a set of month files.
func (m *monthFolder) makeViews(ctx context.Context, db database, set *monthFileSet) error {
	if err := run(ctx, db, set.viewStatements(m.opts.monthFilesDir())...); err != nil {
		return fmt.Errorf("make views: %w", err)
	}
	return nil
}
