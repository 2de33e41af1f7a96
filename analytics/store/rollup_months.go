package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// The unique counts of a year are spread over its days, which mostly contain the same sources,
// because pseudonyms are valid for a month. So the days of a finished month are merged into
// one, by the same rules as for days: without blocking the writer, committed only if no write
// has changed the month since, and invalidated by a later write that does.

// RollMonth merges the unique counts of one month that ended at least an hour before now and
// whose days are all rolled up. It returns false if there is none. [Store.Serve] calls it.
func (s *Store) RollMonth(ctx context.Context, now time.Time) (rolled bool, err error) {
	month, conn, epoch, err := s.beginMonth(ctx, now)
	if err != nil || conn == nil {
		return false, err
	}
	ctx, end := s.background(ctx, conn)
	defer func() { err = end(err) }()
	if err := mergeMonth(ctx, conn, month); err != nil {
		return false, fmt.Errorf("roll up month %s: %w", monthName(month), err)
	}
	if err := s.reach("rolling month"); err != nil {
		return false, err
	}
	if err := s.mu.LockContext(ctx); err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	changed := s.days.monthChanged || s.days.rollingMonth != month || s.dirty || s.closed || s.epoch != epoch
	s.days.rollingMonth = noMonth
	if changed {
		return true, nil // rolled back; it is tried again
	}
	if err := runUnlessLost(func() error { return run(ctx, conn, "COMMIT") }); err != nil {
		s.dirty = true // the commit may have succeeded, so read the state again
		return false, fmt.Errorf("roll up month %s: %w", monthName(month), err)
	}
	s.days.months[month] = true
	return true, s.reach("rolled month")
}

// beginMonth chooses a month and begins its transaction while no write is under way.
func (s *Store) beginMonth(ctx context.Context, now time.Time) (month int64, conn *sql.Conn, epoch int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.days.rollingMonth = noMonth
	db := s.instance()
	if s.closed || s.dirty || db == nil {
		return 0, nil, 0, nil
	}
	present := monthOf(now.Add(-report.RollAfter).UnixMicro())
	month = noMonth
	waiting := map[int64]bool{}
	for day := range s.days.waiting {
		waiting[monthOf(day*microDay)] = true
	}
	for day := range s.days.rolled {
		if m := monthOf(day * microDay); m < present && m > month && !waiting[m] && !s.days.months[m] {
			month = m
		}
	}
	if month == noMonth {
		return 0, nil, 0, nil
	}
	if conn, err = begin(ctx, db, "BEGIN TRANSACTION"); err != nil {
		return 0, nil, 0, err
	}
	s.days.rollingMonth, s.days.monthChanged = month, false
	return month, conn, s.epoch, nil
}

func mergeMonth(ctx context.Context, conn *sql.Conn, month int64) error {
	within := fmt.Sprintf("day >= %[1]s AND day < %[1]s + INTERVAL 1 MONTH", monthDate(month))
	err := run(ctx, conn, append(sortUniques(within),
		"DELETE FROM rollup_month_uniques WHERE month = "+monthDate(month),
		"INSERT INTO rolled_months VALUES ("+monthDate(month)+")",
	)...)
	if err != nil {
		return err
	}
	start, _ := monthBounds(month)
	var list [][]driver.Value
	var key group
	var sources, endpoints *report.Uniques
	finish := func() error {
		if sources == nil {
			return nil
		}
		row, err := key.row(start, sources, endpoints)
		list = append(list, row)
		return err
	}
	// Read one group after the other to have only one in memory.
	err = each(ctx, conn, `SELECT scope, coalesce(owner, ''), coalesce(package_id, ''), origin_ids, endpoint_ids FROM rollup_uniques
		WHERE `+within+` ORDER BY ALL`, func(rows *sql.Rows) error {
		var next group
		var o, e []byte
		if err := rows.Scan(&next.name, &next.owner, &next.packageID, &o, &e); err != nil {
			return err
		}
		if sources == nil || next != key {
			if err := finish(); err != nil {
				return err
			}
			key, sources, endpoints = next, report.NewMerged(), report.NewMerged()
		}
		return errors.Join(sources.Merge(o), endpoints.Merge(e))
	})
	if err = errors.Join(err, finish()); err != nil {
		return err
	}
	return appendTo(conn, "", "rollup_month_uniques", len(list), func(i int, _ []driver.Value) []driver.Value { return list[i] })
}
