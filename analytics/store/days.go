package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// days is the state of the rollups in memory.
type days struct {
	rolled  map[int64]bool
	waiting map[int64]time.Time // days with rows but without rollups, with the time of the last write; zero if before the start
	months  map[int64]bool      // months whose unique counts are merged
}

// hasRowsOrRollups reports whether anything is stored for a day.
func (d *days) hasRowsOrRollups(day int64) bool {
	_, isWaiting := d.waiting[day]
	return isWaiting || d.rolled[day]
}

// readDays reads which days have rollups, and which have only rows. Writes are blocked in the
// meantime.
func readDays(ctx context.Context, conn *sql.Conn) (days, error) {
	d := days{rolled: map[int64]bool{}, waiting: map[int64]time.Time{}, months: map[int64]bool{}}
	addWaiting := func(day int64) { d.waiting[day] = time.Time{} }

	sources := []struct {
		query string
		add   func(n int64)
	}{
		{"SELECT (year(month) * 12 + month(month) - 1)::BIGINT FROM rolled_months", func(month int64) { d.months[month] = true }},
		{"SELECT (day - DATE '1970-01-01')::BIGINT FROM rolled_days", func(day int64) { d.rolled[day] = true }},
		{"SELECT (day - DATE '1970-01-01')::BIGINT FROM unrolled_days", addWaiting},
		// Add each day that a month file covers, unless the day is rolled up. If such a day has no rows, it gets empty rollups.
		{`SELECT DISTINCT d FROM (SELECT unnest(range((oldest::DATE - DATE '1970-01-01')::BIGINT, (newest::DATE - DATE '1970-01-01')::BIGINT + 1)) AS d FROM archive_files)
			WHERE DATE '1970-01-01' + d::INTEGER NOT IN (SELECT day FROM rolled_days)`, addWaiting},
	}
	for _, source := range sources {
		numbers, err := column[int64](ctx, conn, source.query)
		if err != nil {
			return d, err
		}
		for _, n := range numbers {
			source.add(n)
		}
	}

	return d, d.saveWaiting(ctx, conn)
}

// saveWaiting writes d.waiting to the table unrolled_days, which reports read. It does nothing if the table is up to date.
func (d *days) saveWaiting(ctx context.Context, conn *sql.Conn) error {
	listed, err := column[int64](ctx, conn, "SELECT (day - DATE '1970-01-01')::BIGINT AS n FROM unrolled_days ORDER BY n")
	if err != nil {
		return err
	}
	waiting := slices.Sorted(maps.Keys(d.waiting))
	if slices.Equal(listed, waiting) {
		return nil
	}

	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // after a commit, there is nothing to roll back

	if _, err := tx.ExecContext(ctx, "DELETE FROM unrolled_days"); err != nil {
		return err
	}
	err = appendTo(conn, "", "unrolled_days", len(waiting), func(i int, buf []driver.Value) []driver.Value {
		return append(buf, time.UnixMicro(waiting[i]*microDay).UTC())
	})
	if err != nil {
		return err
	}
	return tx.Commit()
}

// invalidateRollups marks the days and months that a write changes as having no rollups.
func (w *write) invalidateRollups(ctx context.Context, tx *sql.Tx) error {
	d := &w.store.days
	var newlyWaiting, rolledDays, rolledMonths []string
	for day := range w.touched {
		month := monthOf(day * microDay)
		if _, ok := d.waiting[day]; !ok {
			newlyWaiting = append(newlyWaiting, "("+dayDate(day)+")")
		}
		if d.rolled[day] {
			rolledDays = append(rolledDays, "day = "+dayDate(day))
		}
		if d.months[month] {
			rolledMonths = append(rolledMonths, "month = "+monthDate(month))
		}
	}

	var statements []string
	if len(newlyWaiting) > 0 {
		statements = append(statements, "INSERT INTO unrolled_days VALUES "+strings.Join(newlyWaiting, ", "))
	}
	if len(rolledDays) > 0 {
		statements = append(statements, "DELETE FROM rolled_days WHERE "+strings.Join(rolledDays, " OR "))
	}
	if len(rolledMonths) > 0 {
		statements = append(statements, "DELETE FROM rolled_months WHERE "+strings.Join(rolledMonths, " OR "))
	}
	return run(ctx, tx, statements...)
}

// countByDay returns the number of rows for each day since 1970. The parameter "from" is a FROM clause without the keyword.
func countByDay(ctx context.Context, db database, from report.Statement) (map[int64]int64, error) {
	days := map[int64]int64{}
	err := each(ctx, db, "SELECT (time::DATE - DATE '1970-01-01')::BIGINT, count(*) FROM "+from.Text+" GROUP BY 1", func(rows *sql.Rows) error {
		var day, n int64
		err := rows.Scan(&day, &n)
		days[day] = n
		return err
	}, from.Args...)
	return days, err
}

// dayRange is the range [first, end) of days since 1970.
type dayRange struct{ first, end int64 }

// dayRanges is a sorted list of ranges that neither overlap nor touch.
type dayRanges []dayRange

// newDayRanges returns the ranges that cover some days. It sorts the days.
func newDayRanges(days []int64) (list dayRanges) {
	slices.Sort(days)
	for _, day := range days {
		last := len(list) - 1
		if last >= 0 && day <= list[last].end {
			list[last].end = max(list[last].end, day+1)
			continue
		}
		list = append(list, dayRange{day, day + 1})
	}
	return list
}

// days returns each day of the ranges, in order.
func (l dayRanges) days() (list []int64) {
	for _, r := range l {
		for day := r.first; day < r.end; day++ {
			list = append(list, day)
		}
	}
	return list
}

// contains reports whether a time is in one of the days.
func (l dayRanges) contains(us int64) bool {
	day := dayOf(us)
	i, _ := slices.BinarySearchFunc(l, day, func(r dayRange, day int64) int {
		if r.end <= day {
			return -1
		}
		return 1
	})
	return i < len(l) && l[i].first <= day
}

// within returns the ranges that overlap [lo, hi).
func (l dayRanges) within(lo, hi int64) (list []dayRange) {
	for _, r := range l {
		if r.first*microDay < hi && lo < r.end*microDay {
			list = append(list, r)
		}
	}
	return list
}
