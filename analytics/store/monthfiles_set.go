package store

import (
	"context"
	"database/sql"
	"maps"
	"slices"
)

// file is a month file.
type file struct {
	path           string // below MonthFilesDir, with slashes
	owner          sql.NullString
	month          int64
	rows, bytes    int64
	oldest, newest int64 // microseconds
	created        int64
	version        int64  // schema version of the file's columns; 0 means older than 8
	sum            string // see checksumOf; empty until a file from before version 13 is verified
	missing        bool   // recorded, but missing or damaged
}

// monthFileSet is the state of the month files in memory. It is immutable once it is in [monthFolder.monthFiles].
type monthFileSet struct {
	files   map[string]file // by path
	gone    map[string]bool // files with rows in archive_gone
	expired dayRanges       // days whose rows are deleted from the table, and hidden in files
}

// clone returns a copy in which files may be added and removed.
func (set *monthFileSet) clone() *monthFileSet {
	return &monthFileSet{files: maps.Clone(set.files), gone: maps.Clone(set.gone), expired: set.expired}
}

func (set *monthFileSet) remove(path string) {
	delete(set.files, path)
	delete(set.gone, path)
}

// sorted returns the files in the order of their paths.
func (set *monthFileSet) sorted() (list []file) {
	for _, path := range slices.Sorted(maps.Keys(set.files)) {
		list = append(list, set.files[path])
	}
	return list
}

// isPartial reports whether a file is missing.
func (set *monthFileSet) isPartial() bool {
	return slices.ContainsFunc(set.sorted(), func(f file) bool { return f.missing })
}

// has reports whether a readable month file may contain rows in [lo, hi].
func (set *monthFileSet) has(lo, hi int64) bool {
	for _, f := range set.files {
		overlaps := f.oldest <= hi && lo <= f.newest
		if overlaps && !f.missing {
			return true
		}
	}
	return false
}

// lacks reports whether rows of a day may be in files that are missing.
func (set *monthFileSet) lacks(day int64) bool {
	for _, f := range set.files {
		if f.missing && f.covers(day) {
			return true
		}
	}
	return false
}

// readMonthFiles reads the recorded files and the expired days.
func readMonthFiles(ctx context.Context, db database) (*monthFileSet, error) {
	set := &monthFileSet{files: map[string]file{}, gone: map[string]bool{}}

	const files = `SELECT file, owner, epoch_us(oldest), epoch_us(newest), rows, bytes, epoch_us(created), coalesce(version, 0), coalesce(sha256, '') FROM archive_files`
	err := each(ctx, db, files, func(rows *sql.Rows) error {
		var f file
		err := rows.Scan(&f.path, &f.owner, &f.oldest, &f.newest, &f.rows, &f.bytes, &f.created, &f.version, &f.sum)
		f.month = monthOf(f.oldest)
		set.files[f.path] = f
		return err
	})
	if err != nil {
		return nil, err
	}

	gone, err := column[string](ctx, db, `SELECT DISTINCT file FROM archive_gone`)
	if err != nil {
		return nil, err
	}
	for _, path := range gone {
		set.gone[path] = true
	}

	expired, err := column[int64](ctx, db, `SELECT (day - DATE '1970-01-01')::BIGINT FROM rolled_days WHERE expired`)
	set.expired = newDayRanges(expired)
	return set, err
}
