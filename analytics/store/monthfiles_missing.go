package store

import (
	"context"
	"slices"
	"time"
)

// While a month file is missing, its rows can't be judged again or compared with new rows. So imports must leave out the file's
// days. These days also don't expire, because that would make their totals final.

// skippedFiles returns the files that are known to be missing or damaged. The views leave them out.
func (m *monthFolder) skippedFiles() []file {
	return m.filesWhere(func(f file) bool { return f.missing })
}

// SkippedMonths returns the months of the files that the views leave out, such as 2026-03, in order.
func (s *Store) SkippedMonths() (months []string) {
	for _, month := range monthsOf(s.folder.skippedFiles()) {
		months = append(months, month.From.Format("2006-01"))
	}
	return months
}

// missingFiles returns [monthFolder.skippedFiles], plus the files that have disappeared or changed their size since the last check.
func (m *monthFolder) missingFiles() []file {
	return m.filesWhere(func(f file) bool { return f.missing || fileSize(m.fileName(f.path)) != f.bytes })
}

func (m *monthFolder) allFiles() []file { return m.filesWhere(func(file) bool { return true }) }

func (m *monthFolder) filesWhere(matches func(file) bool) (list []file) {
	set := m.monthFiles.Load()
	if set == nil {
		return nil
	}

	for _, f := range set.files {
		if matches(f) {
			list = append(list, f)
		}
	}
	return list
}

// MissingMonths returns the calendar months that have a missing file, in order. It looks at every file, and doesn't wait for writes.
func (s *Store) MissingMonths() []Period { return monthsOf(s.folder.missingFiles()) }

// monthsOf returns the calendar months of files, in order.
func monthsOf(files []file) (months []Period) {
	for _, f := range files {
		year, month, _ := time.UnixMicro(f.oldest).UTC().Date()
		first := time.Date(year, month, 1, 0, 0, 0, 0, time.UTC)
		months = append(months, Period{From: first, To: first.AddDate(0, 1, 0)})
	}

	slices.SortFunc(months, func(a, b Period) int { return a.From.Compare(b.From) })
	return slices.Compact(months)
}

// expectedRows returns, for each owner's month that lacks a file, the number of rows including the missing rows. It leaves out
// months with expired days, because the number of expired rows in a missing file is unknown.
func (s *Store) expectedRows(ctx context.Context) (map[ownerMonth]int64, error) {
	expected := map[ownerMonth]int64{}
	for _, f := range s.folder.missingFiles() {
		if s.folder.hasExpiredDays(f.month) {
			continue
		}

		rows, err := currentRows(ctx, s.engine.instance(), f)
		if err != nil {
			return nil, err
		}
		expected[ownerMonth{f.owner, f.month}] += rows
	}

	for p := range expected {
		readable, err := s.countRows(ctx, p)
		if err != nil {
			return nil, err
		}
		expected[p] += readable
	}
	return expected, nil
}

func (m *monthFolder) hasExpiredDays(month int64) bool {
	return len(m.monthFiles.Load().expired.within(monthBounds(month))) > 0
}

// countRows returns the number of readable rows in an owner's month.
func (s *Store) countRows(ctx context.Context, p ownerMonth) (rows int64, err error) {
	err = s.engine.instance().QueryRowContext(ctx, "SELECT count(*) FROM events_all WHERE "+p.between(monthBounds(p.month))).Scan(&rows)
	return rows, err
}

// withoutMissing removes the days of missing files from a list.
func (m *monthFolder) withoutMissing(days []int64) []int64 {
	for _, f := range m.missingFiles() {
		days = slices.DeleteFunc(days, f.covers)
	}
	return days
}

// covers reports whether the file may have rows of a day.
func (f file) covers(day int64) bool { return dayOf(f.oldest) <= day && day <= dayOf(f.newest) }

// filesOfViews returns the files that a transaction sees, and marks those as missing that its views leave out. The set in memory may
// differ, because a file may have been lost or healed since the transaction began.
func filesOfViews(ctx context.Context, db database) (*monthFileSet, error) {
	set, err := readMonthFiles(ctx, db)
	if err != nil {
		return nil, err
	}

	leftOut, err := column[string](ctx, db, `SELECT file FROM archive_files, duckdb_views()
		WHERE database_name = current_database() AND view_name = 'events_archived' AND NOT contains(sql, file)`)
	for _, path := range leftOut {
		f := set.files[path]
		f.missing = true
		set.files[path] = f
	}
	return set, err
}
