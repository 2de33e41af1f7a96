package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// slice is a part of the stored rows that one transaction judges.
type slice struct {
	file     string // path of a month file, or "" for the table events_raw
	from, to int64  // [from, to): times in microseconds or, in a file, row numbers
	rows     int64  // number of rows that the pass selects

	// If one hour of the table has too many rows, they are divided by hash into several slices. These fields hold this slice's
	// index and the number of slices.
	part, parts int64
}

// findSlices divides the selected rows into slices of about [Options.JudgeRows] rows. The table's slices come before the files'
// slices, so that rows which a correction moves from a file to the table aren't read twice.
func (s *Store) findSlices(ctx context.Context, selected report.Statement) (list []slice, err error) {
	limit := s.opts.JudgeRows
	var counts report.Statement
	counts.Add(fmt.Sprintf(`SELECT '' AS file, epoch_us(date_trunc('hour', time)) AS first, first + %d, count(*) FROM events_raw WHERE %s GROUP BY first`,
		time.Hour.Microseconds(), selected.Text), selected.Args...)
	counts.Add(fmt.Sprintf(` UNION ALL SELECT file, row - row %% %[1]d AS first, first + %[1]d, count(*) FROM events_archived WHERE %s GROUP BY file, first
		ORDER BY file, first`, max(1, limit/4), selected.Text), selected.Args...)

	add := func(rows *sql.Rows) error {
		var next slice
		if err := rows.Scan(&next.file, &next.from, &next.to, &next.rows); err != nil {
			return err
		}

		if len(list) > 0 {
			last := &list[len(list)-1]
			if last.file == next.file && last.rows+next.rows <= limit {
				last.to = next.to
				last.rows += next.rows
				return nil
			}
		}

		next.parts = (next.rows + limit - 1) / limit
		for part := range next.parts {
			next.part = part
			list = append(list, next)
		}
		return nil
	}

	err = s.scan(ctx, func(conn *sql.Conn) error { return each(ctx, conn, counts.Text, add, counts.Args...) })
	return list, err
}

// oncePerFile removes all but the first slice of each file, because a file is copied once, however many of its slices change.
func oncePerFile(parts []slice) []slice {
	return slices.CompactFunc(parts, func(a, b slice) bool { return a.file != "" && a.file == b.file })
}

// inTable returns the condition for a slice of the table.
func (sl slice) inTable() string {
	return fmt.Sprintf("time >= %s AND time < %s AND hash(incarnation, sequence, position) %% %d = %d",
		timestamp(sl.from), timestamp(sl.to), sl.parts, sl.part)
}

// numberedRows returns a subquery for all rows of a file, with each row's position in the column "row". It reads the file
// directly, because the views would join the file with all of archive_gone.
func (m *monthFolder) numberedRows(f file) string {
	return "(SELECT file_row_number AS row, " + fromFile(f.version) + " FROM " + parquetFile(m.fileName(f.path)) + ")"
}

// rowsOf returns a FROM clause, without the keyword, for the selected rows of a slice.
func (s *Store) rowsOf(sl slice, selected report.Statement) (from report.Statement) {
	if sl.file == "" {
		from.Add("events_raw WHERE " + sl.inTable())
	} else {
		within := fmt.Sprintf("row >= %d AND row < %d", sl.from, sl.to)
		from.Add(s.folder.numberedRows(s.folder.monthFiles.Load().files[sl.file]) + " WHERE " + within)
		from.Add(" AND row NOT IN (SELECT row FROM archive_gone WHERE file = " + sqltext.Quote(sl.file) + " AND " + within + ")")
	}
	from.Add(" AND "+selected.Text, selected.Args...)
	return from
}
