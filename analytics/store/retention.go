package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/store/lookup"
)

// Rows older than the retention are deleted; rollups are kept. A day expires as a whole, after
// its rollups have existed for expireGrace, so that old events can still be imported before.
// One transaction marks the day, deletes its rows from the table and hides those in files. A
// file is deleted when all of its days have expired, at most a month later.
//
// Whether a pull in the first minute after an expired day counts depends on the last minute of
// that day, so its pulls are kept in fold_edges until the next day expires.
const (
	expireGrace = 24 * time.Hour
	expireDays  = 31 // in one transaction
	// After a start, late events that other nodes have recorded meanwhile get this time to arrive. If
	// their day expired first, its totals would lack them.
	startGrace = time.Hour
)

// Expire deletes the rows of days that are older than the retention at now, and returns the number
// of days. While the clock may be wrong, it deletes nothing. [Store.Serve] calls it.
func (s *Store) Expire(ctx context.Context, now time.Time) (days int, err error) {
	if s.awaitsArchive(now) {
		return 0, nil
	}
	now, ok := s.expiryTime(now)
	if !ok {
		return 0, nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.canExpire() {
		return 0, nil
	}

	limit := dayOf(now.Add(-s.opts.Retention).UnixMicro()) // the first day that has not expired yet
	old, gone := false, s.monthFiles.Load().expired
	for day := range s.days.rolled {
		old = old || day < limit && !gone.contains(day*microDay)
	}
	if !old {
		return 0, nil
	}
	list, err := s.expiring(ctx, limit, now)
	if err != nil || len(list) == 0 {
		return 0, err
	}
	if err := s.expire(ctx, list); err != nil {
		return 0, err
	}
	return len(list), nil
}

// expiryTime returns the time by which rows expire. ok is false if none may.
func (s *Store) expiryTime(now time.Time) (_ time.Time, ok bool) {
	awaitsOthers := now.Sub(s.started).Abs() < startGrace && s.opts.Clustered != nil && s.opts.Clustered()
	if s.opts.Retention <= 0 || awaitsOthers {
		return now, false
	}

	now, doubt := s.opts.Clock(now) // Options.Clock reports it
	return now, doubt == nil
}

// canExpire reports whether the store is ready to delete rows. The caller holds mu.
func (s *Store) canExpire() bool {
	isOpen := !s.closed && !s.dirty && s.writer != nil && s.instance() != nil
	isMerging := s.days.rollingMonth != noMonth // both delete unique_ids
	return isOpen && !isMerging && s.isJudged() // totals can't be corrected
}

// Expired reports whether events with this time are older than the retention, so that new ones are
// dropped. It doesn't wait for writes.
func (s *Store) Expired(t time.Time) bool {
	a := s.monthFiles.Load()
	return a != nil && a.expired.contains(t.UnixMicro())
}

// Period is a period of whole days in UTC, without the end.
type Period = lookup.Period

// ExpiredPeriods returns the periods for which [Store.Expired] is true, in order. ok is false while the
// database can't be read. It doesn't wait for writes.
func (s *Store) ExpiredPeriods() (list []Period, ok bool) {
	a := s.monthFiles.Load()
	if a == nil {
		return nil, false
	}
	list = []Period{}
	for _, r := range a.expired {
		list = append(list, Period{From: time.UnixMicro(r.first * microDay).UTC(), To: time.UnixMicro(r.end * microDay).UTC()})
	}
	return list, true
}

// RetainsFrom returns the first day that isn't older than the retention at now. It is zero without a retention.
func (s *Store) RetainsFrom(now time.Time) time.Time {
	if s.opts.Retention <= 0 {
		return time.Time{}
	}
	return now.Add(-s.opts.Retention).UTC().Truncate(24 * time.Hour)
}

// DeletesUntil returns the end of the days whose rows were deleted, or will be soon. It is zero if there are none.
func (s *Store) DeletesUntil(now time.Time) time.Time {
	end := s.RetainsFrom(now)
	if list, _ := s.ExpiredPeriods(); len(list) > 0 && list[len(list)-1].To.After(end) {
		return list[len(list)-1].To
	}
	return end
}

// KeptSince returns the first day that has rows and is within the retention at now, or the zero time.
func (s *Store) KeptSince(ctx context.Context, now time.Time) (time.Time, error) {
	db := s.instance()
	if db == nil {
		return time.Time{}, ErrUnavailable
	}
	var limit time.Time
	if s.opts.Retention > 0 {
		limit = now.Add(-s.opts.Retention).UTC() // its own day is left out, because clocks differ
	}
	var first sql.NullTime
	err := db.QueryRowContext(ctx, `SELECT min(day) FROM (SELECT day FROM rolled_days WHERE NOT expired UNION ALL SELECT day FROM unrolled_days)
		WHERE day > $1`, limit).Scan(&first)
	return first.Time, err
}

// DayTotal is the number of events of a day that count, or would without exclusions.
type DayTotal struct {
	Day     time.Time `json:"day"`
	Events  int64     `json:"events"`
	Expired bool      `json:"expired,omitempty"`

	// Of an expired day: how many of its events were excluded, and by which version of the catalog.
	Excluded int64  `json:"excluded,omitempty"`
	Judged   uint64 `json:"judged,omitempty"`
}

// DayTotals returns the totals of the days before a time, in no order. Days without events may be left out.
func (s *Store) DayTotals(ctx context.Context, before time.Time) (list []DayTotal, err error) {
	db := s.instance()
	if db == nil {
		return nil, ErrUnavailable
	}
	end := timestamp(before.UnixMicro())
	// With a constant period, DuckDB doesn't open the files of other months.
	var unrolled time.Time
	if err := db.QueryRowContext(ctx, `SELECT coalesce(min(day)::TIMESTAMP, `+end+`) FROM unrolled_days`).Scan(&unrolled); err != nil {
		return nil, fmt.Errorf("read totals: %w", err)
	}
	err = each(ctx, db, `SELECT day, (coalesce(sum(downloads + views + events), 0) + coalesce(excluded, 0))::BIGINT, expired, coalesce(excluded, 0), coalesce(judged, 0)
		FROM rolled_days LEFT JOIN rollup_owner_hours USING (day) WHERE day < `+end+` GROUP BY day, expired, excluded, judged
		UNION ALL SELECT time::DATE, count(*) FILTER (counted), false, 0, 0::UBIGINT FROM events_all
		WHERE time >= `+timestamp(unrolled.UnixMicro())+` AND time < `+end+` AND time::DATE IN (SELECT day FROM unrolled_days) GROUP BY 1`, func(rows *sql.Rows) error {
		var t DayTotal
		err := rows.Scan(&t.Day, &t.Events, &t.Expired, &t.Excluded, &t.Judged)
		list = append(list, t)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read totals: %w", err)
	}
	return list, nil
}

// resetFutureRollups corrects the days that were rolled up while the clock was ahead. They would never be old enough.
func (s *Store) resetFutureRollups(ctx context.Context, now time.Time) error {
	if _, err := s.writer.ExecContext(ctx, `UPDATE rolled_days SET built = $1 WHERE built > $1`, now.UTC()); err != nil {
		return fmt.Errorf("expire: %w", err)
	}
	return nil
}

// expiring returns the days that may expire.
func (s *Store) expiring(ctx context.Context, limit int64, now time.Time) ([]int64, error) {
	if err := s.resetFutureRollups(ctx, now); err != nil {
		return nil, err
	}
	list, err := column[int64](ctx, s.writer, fmt.Sprintf(`SELECT (day - DATE '1970-01-01')::BIGINT AS n FROM rolled_days
		WHERE NOT expired AND day < DATE '1970-01-01' + %d AND built <= %s ORDER BY n`, limit, timestamp(now.Add(-expireGrace).UnixMicro())))
	if err != nil {
		return nil, fmt.Errorf("expire: %w", err)
	}

	list = s.withoutMissing(list)
	return list[:min(len(list), expireDays)], nil
}

// expire deletes the rows of some days. The caller holds mu.
func (s *Store) expire(ctx context.Context, list []int64) error {
	present, next := s.monthFiles.Load(), &monthFileSet{files: map[string]file{}, gone: map[string]bool{}}
	days := append([]int64(nil), list...)
	for _, r := range present.expired {
		for day := r.first; day < r.end; day++ {
			days = append(days, day)
		}
	}
	next.expired = newDayRanges(days)
	var dropped []file
	for name, f := range present.files {
		if s.days.allExpired(f, next.expired) {
			dropped = append(dropped, f)
			continue
		}
		next.files[name] = f
		if present.gone[name] {
			next.gone[name] = true
		}
	}
	var dates []string
	var statements []string
	for _, r := range newDayRanges(append([]int64(nil), list...)) {
		// If the next day expires as well, the last minute of this day isn't needed.
		hi := r.end * microDay
		statements = append(statements, fmt.Sprintf(`INSERT INTO fold_edges SELECT DATE '1970-01-01' + %d, %s FROM events_all e
			WHERE %s AND e.time >= %s AND e.time < %s`, r.end-1, strings.ReplaceAll(pullColumns, "epoch_us(e.time)", "e.time"), isPull, timestamp(hi-pullWindow), timestamp(hi)))
		statements = append(statements, fmt.Sprintf(`DELETE FROM events_raw WHERE time >= %s AND time < %s`, timestamp(r.first*microDay), timestamp(hi)))
	}
	for _, day := range list {
		dates = append(dates, fmt.Sprintf("DATE '1970-01-01' + %d", day))
	}
	statements = append(statements,
		fmt.Sprintf("UPDATE rolled_days SET expired = true, judged = %d WHERE day IN (%s)", s.judging.catalogVersion(), strings.Join(dates, ", ")),
		"DELETE FROM unique_ids WHERE day IN ("+strings.Join(dates, ", ")+")",
		"DELETE FROM fold_edges WHERE (day + 1) IN (SELECT day FROM rolled_days WHERE expired)")
	for _, f := range dropped {
		statements = append(statements, "DELETE FROM archive_files WHERE file = "+literal(f.path), "DELETE FROM archive_gone WHERE file = "+literal(f.path))
	}
	statements = append(statements, next.viewStatements(s.MonthFilesDir())...)
	err := s.transact(ctx, func(tx *sql.Tx) error {
		if err := s.listEmptyDays(ctx, tx, list); err != nil {
			return err
		}
		if err := run(ctx, tx, statements...); err != nil {
			return err
		}
		return s.reach("expiring")
	})
	if err != nil {
		return fmt.Errorf("expire: %w", err)
	}

	s.monthFiles.Store(next)
	s.retire(dropped)
	for _, day := range list {
		s.days.rolled[day] = true
	}
	s.dirty = false
	s.epoch++ // a move that is under way has rows that are gone now

	s.log.Info("events beyond the retention removed", "days", len(list))
	return s.reach("expired")
}

// allExpired reports whether all rows of a file have expired. Days without rows may never do so.
func (d *days) allExpired(f file, expired dayRanges) bool {
	for day := dayOf(f.oldest); day <= dayOf(f.newest); day++ {
		if _, waits := d.waiting[day]; (waits || d.rolled[day]) && !expired.contains(day*microDay) {
			return false
		}
	}
	return expired.contains(f.oldest) && expired.contains(f.newest)
}

// dropExpired drops new rows of expired days, whose totals no longer change. Such rows have already
// been compared with others that have the same unique ID.
func (w *write) dropExpired() {
	before := len(w.rows)
	w.rows = slices.DeleteFunc(w.rows, func(r *Row) bool { return w.monthFiles.expired.contains(r.order.time) })
	w.result.Expired = before - len(w.rows)
}

// countExpired counts dropped rows, and logs them once after each start.
func (s *Store) countExpired(n int) {
	s.metrics.expired.Add(float64(n))
	if !s.loggedExpired {
		s.loggedExpired = true
		s.log.Warn("dropped events older than --retention; further ones are only counted in tallygate_store_expired_rows_total", "events", n)
	}
}
