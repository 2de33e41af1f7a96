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
	"github.com/tallygate/tallygate/routing/event"
)

// Rows are stored in the table events_raw and, for old months, in Parquet files. Three views
// cover both. They are recreated in the transaction that moves rows, so that a reader always
// finds each row exactly once:
//
//	events_archived  the rows in files that are still valid, with their file and position
//	events_all       the table and those, for reports
//	events_recorded  the columns of the contract, with names as they were recorded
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

// fileTypes has the types that files have in place of those of the table. Spark reads
// neither Parquet's UUID nor, as a number, its unsigned 64-bit integers.
var fileTypes = map[string]string{"UUID": "BLOB", "UINTEGER": "BIGINT", "UBIGINT": "BIGINT"}

// FileColumn is a column of files, with its type in DuckDB.
type FileColumn struct{ Name, Type string }

// FileColumns returns the columns of new files, and the owner, which is in their path. Older files lack the last ones.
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

// checkFolders fails for a directory below a folder such as version=2. With hiveOptions, DuckDB would give every row of a
// file that value, and has no option to read only the last folders of a path.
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

// parquetFile returns the table of one file that is in the folders of month files.
func parquetFile(name string) string {
	return "read_parquet(" + literal(name) + ", " + hiveOptions + ")"
}

// fromFile returns the select list that converts the columns of files back to those of the table,
// for a version of the schema.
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
func (a *monthFileSet) viewStatements(dir string) []string {
	columns := columnNames(rowColumns)
	type branch struct{ month, version int64 }
	branches := map[branch][]file{}
	for _, f := range a.files {
		if !f.missing {
			at := branch{f.month, f.version}
			branches[at] = append(branches[at], f)
		}
	}
	order := slices.SortedFunc(maps.Keys(branches), func(a, b branch) int {
		return cmp.Or(cmp.Compare(a.month, b.month), cmp.Compare(a.version, b.version))
	})
	prefix := dir + string(filepath.Separator)
	var b strings.Builder
	b.WriteString("CREATE OR REPLACE VIEW events_archived AS SELECT ''::VARCHAR AS file, 0::BIGINT AS row, " + columns + " FROM events_raw WHERE false")
	for _, at := range order {
		files := branches[at]
		slices.SortFunc(files, func(f, g file) int { return strings.Compare(f.path, g.path) })
		fmt.Fprintf(&b, " UNION ALL SELECT substr(f.filename, %d) AS file, f.file_row_number AS row, ", len([]rune(prefix))+1)
		b.WriteString(fromFile(at.version) + " FROM read_parquet([")
		var gone []string // files with such rows. The list keeps the join small after a correction of many months
		for i, f := range files {
			if i > 0 {
				b.WriteString(", ")
			}
			b.WriteString(literal(filepath.Join(dir, filepath.FromSlash(f.path))))
			if a.gone[f.path] {
				gone = append(gone, literal(f.path))
			}
		}
		lo, hi := monthBounds(at.month)
		b.WriteString("], " + hiveOptions + ") f WHERE time >= " + timestamp(lo) + " AND time < " + timestamp(hi))
		for _, r := range a.expired.within(lo, hi) {
			// Expired rows are excluded here. The file is deleted when the whole month has expired.
			switch {
			case r.first*microDay <= lo:
				b.WriteString(" AND time >= " + timestamp(r.end*microDay))
			case r.end*microDay >= hi:
				b.WriteString(" AND time < " + timestamp(r.first*microDay))
			default:
				b.WriteString(" AND (time < " + timestamp(r.first*microDay) + " OR time >= " + timestamp(r.end*microDay) + ")")
			}
		}
		if len(gone) > 0 {
			b.WriteString(" AND NOT EXISTS (SELECT 1 FROM archive_gone g WHERE g.file IN (" + strings.Join(gone, ", ") + ")")
			b.WriteString(" AND g.row = f.file_row_number AND g.file = substr(f.filename, " + fmt.Sprint(len([]rune(prefix))+1) + "))")
		}
	}
	return []string{
		b.String(),
		"CREATE OR REPLACE VIEW events_all AS SELECT " + columns + " FROM events_raw UNION ALL SELECT " + columns + " FROM events_archived",
		"CREATE OR REPLACE VIEW events_recorded AS SELECT " + contractColumns() + " FROM events_all",
	}
}

// makeReportViews creates the views that don't depend on the files in events_recorded.
func makeReportViews(ctx context.Context, db database, names *report.Names) error {
	// For reports on what is after all files.
	views := [][2]string{
		{"events_recent", "SELECT " + columnNames(rowColumns) + " FROM events_raw"},
		{"events_exported", "SELECT " + report.UncountedIfIncluded + " AS uncounted_if_included, exclusion, import_id, " + contractColumns() + " FROM events_all"},
		{"events", "SELECT * FROM " + names.Today("events_recorded", "package", "pixel")},
	}
	for _, v := range names.SQLViews() {
		views = append(views, [2]string{v.Name, v.SQL})
	}
	for _, v := range views {
		if _, err := db.ExecContext(ctx, "CREATE OR REPLACE VIEW "+v[0]+" AS "+v[1]); err != nil {
			return fmt.Errorf("make view %s: %w", v[0], err)
		}
	}
	return nil
}

// makeViews creates the views for a set of month files.
func (s *Store) makeViews(ctx context.Context, db database, a *monthFileSet) error {
	if err := run(ctx, db, a.viewStatements(s.MonthFilesDir())...); err != nil {
		return fmt.Errorf("make views: %w", err)
	}
	return nil
}
