package store

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

// Most copied files share no rows with other files, so their rows needn't be compared. Such copies of month files become month
// files again, and day files are loaded in bulk. Only the remaining files go through [Store.insertFile].

// copiedFile is one of [Copies.Paths].
type copiedFile struct {
	file         // file.path is relative to IncomingDir
	name  string // full path on disk
	later bool   // the file contains rows after [Copies.Until]
	taken bool   // the file's rows were added to the store
}

// byMonth groups paths by month, oldest first. Loading them in this order lets reports skip most of the table.
func (s *Store) byMonth(paths []string) [][]*copiedFile {
	months := map[string][]*copiedFile{}
	for _, p := range paths {
		month := path.Base(path.Dir(p))
		months[month] = append(months[month], &copiedFile{path: p, name: filepath.Join(s.IncomingDir(), filepath.FromSlash(p))})
	}
	return slicesx.Map(slices.Sorted(maps.Keys(months)), func(month string) []*copiedFile { return months[month] })
}

// nameList returns the names of files as a list in SQL.
func nameList(files []*copiedFile) string {
	return "[" + slicesx.Join(files, ", ", func(f *copiedFile) string { return sqltext.Quote(f.name) }) + "]"
}

// copiedRows returns the SQL table expression that reads the files.
func copiedRows(files []*copiedFile) string {
	return "read_parquet(" + nameList(files) + ", " + hiveOptions + ")"
}

// takeWholeFiles adds a month's files to the store if they share no row with another file, and contain no row after c.Until. It
// marks these files as taken. Even after an error, the store contains no row from an unmarked file.
func (s *Store) takeWholeFiles(ctx context.Context, c Copies, files []*copiedFile) error {
	if err := s.describeCopies(ctx, files, c.Until != nil); err != nil {
		return err
	}
	overlapping, err := s.ownersWithRepeatedRows(ctx, files)
	if err != nil {
		return err
	}

	var load []*copiedFile
	for _, f := range files {
		if f.later || overlapping[f.owner] {
			continue
		}

		isMonthFile := c.IsMonth(f.path) && f.rows > 0 && monthOf(f.newest) == f.month
		keepable := isMonthFile && !s.folder.monthFiles.Load().hidesRowsOf(f.file)
		if !keepable {
			load = append(load, f)
			continue
		}
		if err := s.keepFile(ctx, f.name, f.file); err != nil {
			return err
		}
		f.taken = true
	}
	return s.loadTogether(ctx, load)
}

// describeCopies sets each file's schema version, owner, row count and period. If cut is true, it also notes whether the file
// contains rows after the store's positions.
func (s *Store) describeCopies(ctx context.Context, files []*copiedFile, cut bool) error {
	versions, err := s.versionsOf(ctx, files)
	if err != nil {
		return err
	}
	for _, f := range files {
		f.version = versions[f.name]
	}

	rows := copiedRows(files) + " f"
	later := "false"
	if cut {
		rows += withPositions
		later = isAfterPositions
	}
	query := `SELECT f.file_index, any_value(owner), count(*), epoch_us(min(time)), epoch_us(max(time)), bool_or(` + later + `) FROM ` + rows + ` GROUP BY 1`

	return each(ctx, s.engine.writer, query, func(rows *sql.Rows) error {
		var i int
		var found copiedFile
		if err := rows.Scan(&i, &found.owner, &found.rows, &found.oldest, &found.newest, &found.later); err != nil {
			return err
		}

		f := files[i]
		f.owner = found.owner
		f.month = monthOf(found.oldest)
		f.rows = found.rows
		f.oldest, f.newest = found.oldest, found.newest
		f.later = found.later
		return nil
	})
}

// versionsOf derives each file's schema version from its columns. The result is keyed by the full path on disk.
func (s *Store) versionsOf(ctx context.Context, files []*copiedFile) (map[string]int64, error) {
	versions := map[string]int64{}
	err := each(ctx, s.engine.writer, "SELECT file_name, name FROM parquet_schema("+nameList(files)+")", func(rows *sql.Rows) error {
		var name, column string
		err := rows.Scan(&name, &column)

		c := event.ColumnNamed(column)
		if c != nil { // parquet_schema also lists the inner fields of a map, which aren't columns
			versions[name] = max(versions[name], c.Since)
		}
		return err
	})
	return versions, err
}

// ownersWithRepeatedRows reports for which owners the same row may be in two of the files. That happens if a day file corrects a
// month file, or if there are files from both before and after a move or a rewrite.
func (s *Store) ownersWithRepeatedRows(ctx context.Context, files []*copiedFile) (map[sql.NullString]bool, error) {
	byOwner := map[sql.NullString][]*copiedFile{}
	for _, f := range files {
		byOwner[f.owner] = append(byOwner[f.owner], f)
	}

	owners := map[sql.NullString]bool{}
	for owner, owned := range byOwner {
		if !periodsOverlap(owned) {
			continue
		}

		repeated, err := s.findRepeated(ctx, "SELECT hash(incarnation, concat(sequence, ' ', position)) AS key FROM "+copiedRows(owned))
		if err != nil {
			return nil, err
		}
		owners[owner] = repeated
	}
	return owners, nil
}

// periodsOverlap reports whether two of the files cover the same time. It sorts them.
func periodsOverlap(files []*copiedFile) bool {
	slices.SortFunc(files, func(a, b *copiedFile) int { return cmp.Compare(a.oldest, b.oldest) })
	for i := 1; i < len(files); i++ {
		if files[i].oldest <= files[i-1].newest {
			return true
		}
	}
	return false
}

// findRepeated runs the query keys, and writes the duplicates in its column key to the temporary table repeated. It reports
// whether it found any. To save memory, it compares a part of the keys at a time.
func (s *Store) findRepeated(ctx context.Context, keys string) (found bool, err error) {
	if err := run(ctx, s.engine.writer, "CREATE OR REPLACE TEMP TABLE keys AS "+keys, "CREATE OR REPLACE TEMP TABLE repeated (key UBIGINT)"); err != nil {
		return false, err
	}
	parts, err := s.partsFor(ctx, "keys")
	if err != nil {
		return false, err
	}

	var statements []string
	for part := range parts {
		statements = append(statements, fmt.Sprintf("INSERT INTO repeated SELECT key FROM keys WHERE key %% %d = %d GROUP BY key HAVING count(*) > 1", parts, part))
	}
	if err := run(ctx, s.engine.writer, append(statements, "DROP TABLE keys")...); err != nil {
		return false, err
	}

	err = s.engine.writer.QueryRowContext(ctx, "SELECT EXISTS (FROM repeated)").Scan(&found)
	return found, err
}

// partsFor returns how many parts are needed so that the hashes of each part fit into memory. rows is a FROM clause without the keyword.
func (s *Store) partsFor(ctx context.Context, rows string) (int64, error) {
	var n int64
	err := s.engine.writer.QueryRowContext(ctx, "SELECT count(*) FROM "+rows).Scan(&n)
	return n/(4*s.opts.RollRows) + 1, err
}

// loadTogether inserts the files' rows into the table, skipping expired days. It combines files of the same schema version into
// one statement, up to [Options.FileRows] rows.
func (s *Store) loadTogether(ctx context.Context, files []*copiedFile) error {
	for len(files) > 0 {
		version := files[0].version
		rows := files[0].rows
		n := 1
		for n < len(files) && files[n].version == version && rows+files[n].rows <= s.opts.FileRows {
			rows += files[n].rows
			n++
		}

		err := run(ctx, s.engine.writer, "INSERT INTO events_raw BY NAME SELECT "+fromFile(version)+" FROM "+copiedRows(files[:n])+" WHERE "+isUnexpired)
		if err != nil {
			return err
		}

		for _, f := range files[:n] {
			f.taken = true
		}
		files = files[n:]
	}
	return nil
}
