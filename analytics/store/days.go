package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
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

	rolling dayRange       // the days that are being rolled up
	changed map[int64]bool // those of them that a write has touched since

	months       map[int64]bool // whose uniques are merged
	rollingMonth int64          // the month that is being merged
	monthChanged bool
}

// readDays reads which days have rollups, and which have only rows. Writes are blocked in the
// meantime.
func readDays(ctx context.Context, conn *sql.Conn) (days, error) {
	d := days{rolled: map[int64]bool{}, waiting: map[int64]time.Time{}, months: map[int64]bool{}, rollingMonth: noMonth}
	wait := func(day int64) { d.waiting[day] = time.Time{} }
	for _, list := range []struct {
		query string
		into  func(n int64)
	}{
		{"SELECT (year(month) * 12 + month(month) - 1)::BIGINT FROM rolled_months", func(month int64) { d.months[month] = true }},
		{"SELECT (day - DATE '1970-01-01')::BIGINT FROM rolled_days", func(day int64) { d.rolled[day] = true }},
		{"SELECT (day - DATE '1970-01-01')::BIGINT FROM unrolled_days", wait},
		// Files may have no rows for a day. Its rollups are then empty.
		{`SELECT DISTINCT d FROM (SELECT unnest(range((oldest::DATE - DATE '1970-01-01')::BIGINT, (newest::DATE - DATE '1970-01-01')::BIGINT + 1)) AS d FROM archive_files)
			WHERE DATE '1970-01-01' + d::INTEGER NOT IN (SELECT day FROM rolled_days)`, wait},
	} {
		numbers, err := column[int64](ctx, conn, list.query)
		if err != nil {
			return d, err
		}
		for _, n := range numbers {
			list.into(n)
		}
	}
	return d, d.saveWaiting(ctx, conn)
}

// saveWaiting writes the days with rows but without rollups to a table, for reports. It does nothing if the table
// has them already.
func (d *days) saveWaiting(ctx context.Context, conn *sql.Conn) error {
	listed, err := column[int64](ctx, conn, "SELECT (day - DATE '1970-01-01')::BIGINT AS n FROM unrolled_days ORDER BY n")
	waiting := slices.Sorted(maps.Keys(d.waiting))
	if err != nil || slices.Equal(listed, waiting) {
		return err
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
	var days, months, fresh []string
	for day := range w.touched {
		month := monthOf(day * microDay)
		if _, listed := w.store.days.waiting[day]; !listed {
			fresh = append(fresh, fmt.Sprintf("(DATE '1970-01-01' + %d)", day))
		}
		if w.store.days.rolled[day] {
			days = append(days, fmt.Sprintf("day = DATE '1970-01-01' + %d", day))
		}
		if w.store.days.months[month] {
			months = append(months, "month = "+monthDate(month))
		}
	}
	if len(fresh) > 0 {
		if _, err := tx.ExecContext(ctx, "INSERT INTO unrolled_days VALUES "+strings.Join(fresh, ", ")); err != nil {
			return err
		}
	}
	for table, lost := range map[string][]string{"rolled_days": days, "rolled_months": months} {
		if len(lost) > 0 {
			if _, err := tx.ExecContext(ctx, "DELETE FROM "+table+" WHERE "+strings.Join(lost, " OR ")); err != nil {
				return err
			}
		}
	}
	return nil
}

// countByDay returns the number of rows for each day since 1970. from is what follows FROM.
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

// dayRange is days since 1970, [first, end).
type dayRange struct{ first, end int64 }

// dayRanges are sorted and don't touch.
type dayRanges []dayRange

func newDayRanges(days []int64) (list dayRanges) {
	slices.Sort(days)
	for _, day := range days {
		if n := len(list); n > 0 && day <= list[n-1].end {
			list[n-1].end = max(list[n-1].end, day+1)
			continue
		}
		list = append(list, dayRange{day, day + 1})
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
