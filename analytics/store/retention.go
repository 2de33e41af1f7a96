package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// Rows older than the retention are deleted; rollups are kept. A day expires as a whole, after its rollups have existed for
// expireGrace, which leaves time to finish an import of old events. One transaction marks the day, deletes its rows from the table
// and hides its rows in month files. A file is deleted when all of its days have expired, at most a month later.
//
// Whether a pull in the first minute after an expired day counts depends on the last minute of that day, so the pulls of that last
// minute are kept in fold_edges until the next day expires.
const (
	expireGrace = 24 * time.Hour
	expireDays  = 31 // maximum number of days that expire in one transaction
	// startGrace is how long a node in a cluster waits after its start before days expire. Events that other nodes recorded while
	// it was down must arrive first, or the final totals would lack them.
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

	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	if !s.canExpire() {
		return 0, nil
	}

	firstRetained := dayOf(s.RetainsFrom(now).UnixMicro())
	if !s.hasUnexpiredDayBefore(firstRetained) {
		return 0, nil
	}
	list, err := s.daysToExpire(ctx, firstRetained, now)
	if err != nil || len(list) == 0 {
		return 0, err
	}

	if err := s.expire(ctx, list); err != nil {
		return 0, err
	}
	return len(list), nil
}

// hasUnexpiredDayBefore reports whether a day before limit has rollups and hasn't expired. The caller holds mu.
func (s *Store) hasUnexpiredDayBefore(limit int64) bool {
	expired := s.folder.monthFiles.Load().expired
	for day := range s.days.rolled {
		if day < limit && !expired.contains(day*microDay) {
			return true
		}
	}
	return false
}

// expiryTime returns the time from which the retention is counted back. ok is false if no rows may expire at present.
func (s *Store) expiryTime(now time.Time) (_ time.Time, ok bool) {
	justStarted := now.Sub(s.started).Abs() < startGrace
	awaitsOthers := justStarted && s.opts.Clustered != nil && s.opts.Clustered()
	if s.retention() <= 0 || awaitsOthers {
		return now, false
	}

	now, doubt := s.opts.Clock(now) // Clock itself logs why the time may be wrong
	return now, doubt == nil
}

// canExpire reports whether the store is ready to delete rows. The caller holds mu.
func (s *Store) canExpire() bool {
	if !s.engine.isReady() {
		return false
	}
	for j := range s.running {
		if _, ok := j.(*monthRollup); ok { // both would delete from unique_ids, and conflict
			return false
		}
	}
	return s.isJudged() // the totals of an expired day can't be corrected
}

// Expired reports whether events with this time are older than the retention, so that new ones are
// dropped. It doesn't wait for writes.
func (s *Store) Expired(t time.Time) bool {
	set := s.folder.monthFiles.Load()
	return set != nil && set.expired.contains(t.UnixMicro())
}

// Period is a period of whole days in UTC, without the end.
type Period = lookup.Period

// ExpiredPeriods returns the periods for which [Store.Expired] is true, in order. ok is false while the
// database can't be read. It doesn't wait for writes.
func (s *Store) ExpiredPeriods() (list []Period, ok bool) {
	set := s.folder.monthFiles.Load()
	if set == nil {
		return nil, false
	}

	list = []Period{}
	for _, r := range set.expired {
		list = append(list, Period{From: time.UnixMicro(r.first * microDay).UTC(), To: time.UnixMicro(r.end * microDay).UTC()})
	}
	return list, true
}

// RetainsFrom returns the first day that isn't older than the retention at now. It is zero without a retention.
func (s *Store) RetainsFrom(now time.Time) time.Time {
	retention := s.retention()
	if retention <= 0 {
		return time.Time{}
	}
	return now.Add(-retention).UTC().Truncate(24 * time.Hour)
}

func (s *Store) retention() time.Duration {
	if s.opts.CurrentRetention != nil {
		return s.opts.CurrentRetention()
	}
	return s.opts.Retention
}

// RowsBefore returns the number of rows that are older than a time.
func (s *Store) RowsBefore(ctx context.Context, t time.Time) (n int64, err error) {
	db := s.engine.instance()
	if db == nil {
		return 0, ErrUnavailable
	}

	err = db.QueryRowContext(ctx, "SELECT count(*) FROM events_all WHERE time < "+timestamp(t.UnixMicro())).Scan(&n)
	if err != nil {
		return 0, fmt.Errorf("count old events: %w", err)
	}
	return n, nil
}

// DeletesUntil returns the end of the days whose rows were deleted, or will be soon. It returns the zero time if there is no
// retention and no day has expired.
func (s *Store) DeletesUntil(now time.Time) time.Time {
	end := s.RetainsFrom(now)

	expired, _ := s.ExpiredPeriods()
	if len(expired) > 0 && expired[len(expired)-1].To.After(end) {
		return expired[len(expired)-1].To
	}
	return end
}

// KeptSince returns the first day that has rows and is within the retention at now, or the zero time.
func (s *Store) KeptSince(ctx context.Context, now time.Time) (time.Time, error) {
	db := s.engine.instance()
	if db == nil {
		return time.Time{}, ErrUnavailable
	}

	limit := s.RetainsFrom(now) // the query skips this first day, because the nodes' clocks may differ

	var first sql.NullTime
	err := db.QueryRowContext(ctx, `SELECT min(day) FROM (SELECT day FROM rolled_days WHERE NOT expired UNION ALL SELECT day FROM unrolled_days)
		WHERE day > $1`, limit).Scan(&first)
	if err != nil {
		return time.Time{}, fmt.Errorf("find the first day with events: %w", err)
	}
	return first.Time, nil
}

// DayTotal is the number of a day's counted events, plus the events that would count if they weren't excluded.
type DayTotal struct {
	Day     time.Time `json:"day"`
	Events  int64     `json:"events"`
	Expired bool      `json:"expired,omitempty"`

	// For an expired day, Excluded is the number of excluded events, and Judged is the version of the catalog that judged them.
	Excluded int64  `json:"excluded,omitempty"`
	Judged   uint64 `json:"judged,omitempty"`
}

// DayTotals returns the totals of the days before a time, in no order. Days without events may be left out.
func (s *Store) DayTotals(ctx context.Context, before time.Time) (list []DayTotal, err error) {
	db := s.engine.instance()
	if db == nil {
		return nil, ErrUnavailable
	}
	end := timestamp(before.UnixMicro())

	// With a constant period, DuckDB doesn't open the files of other months.
	var firstUnrolled time.Time
	err = db.QueryRowContext(ctx, `SELECT coalesce(min(day)::TIMESTAMP, `+end+`) FROM unrolled_days`).Scan(&firstUnrolled)
	if err != nil {
		return nil, fmt.Errorf("read totals: %w", err)
	}

	fromRollups := `SELECT day, (coalesce(sum(downloads + views + events), 0) + coalesce(excluded, 0))::BIGINT, expired, coalesce(excluded, 0), coalesce(judged, 0)
		FROM rolled_days LEFT JOIN rollup_owner_hours USING (day) WHERE day < ` + end + ` GROUP BY day, expired, excluded, judged`
	fromRows := `SELECT time::DATE, count(*) FILTER (counted), false, 0, 0::UBIGINT FROM events_all
		WHERE time >= ` + timestamp(firstUnrolled.UnixMicro()) + ` AND time < ` + end + ` AND time::DATE IN (SELECT day FROM unrolled_days) GROUP BY 1`

	err = each(ctx, db, fromRollups+" UNION ALL "+fromRows, func(rows *sql.Rows) error {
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

// resetFutureRollups sets the build time of rollups to now if it is in the future. Otherwise, a day that was rolled up while the
// clock was ahead couldn't expire until that time.
func (s *Store) resetFutureRollups(ctx context.Context, now time.Time) error {
	if _, err := s.engine.writer.ExecContext(ctx, `UPDATE rolled_days SET built = $1 WHERE built > $1`, now.UTC()); err != nil {
		return fmt.Errorf("expire: %w", err)
	}
	return nil
}

// daysToExpire returns the days before limit that may expire at now, at most expireDays.
func (s *Store) daysToExpire(ctx context.Context, limit int64, now time.Time) ([]int64, error) {
	if err := s.resetFutureRollups(ctx, now); err != nil {
		return nil, err
	}

	list, err := column[int64](ctx, s.engine.writer, fmt.Sprintf(`SELECT (day - DATE '1970-01-01')::BIGINT AS n FROM rolled_days
		WHERE NOT expired AND day < %s AND built <= %s ORDER BY n`, dayDate(limit), timestamp(now.Add(-expireGrace).UnixMicro())))
	if err != nil {
		return nil, fmt.Errorf("expire: %w", err)
	}

	list = s.folder.withoutMissing(list)
	return list[:min(len(list), expireDays)], nil
}

// expire deletes the rows of some days. The caller holds mu.
func (s *Store) expire(ctx context.Context, days []int64) error {
	next, dropped := s.filesAfterExpiry(days)
	statements := append(s.expiryStatements(days, dropped), next.viewStatements(s.MonthFilesDir())...)

	err := s.engine.transact(ctx, func(tx *sql.Tx) error {
		if err := s.listEmptyDays(ctx, tx, days); err != nil {
			return err
		}
		if err := run(ctx, tx, statements...); err != nil {
			return err
		}
		return s.opts.reach("expiring")
	}, func() {
		s.folder.monthFiles.Store(next)
		s.folder.retire(dropped)
		for _, day := range days {
			s.days.rolled[day] = true
		}
		s.engine.epoch++ // a running move must not commit, because its snapshot still contains the deleted rows
	})
	if err != nil {
		return fmt.Errorf("expire: %w", err)
	}

	s.log.Info("events beyond the retention removed", "days", len(days))
	return s.opts.reach("expired")
}

// filesAfterExpiry returns the set of month files as it will be after days have expired, and the files that can then be deleted.
func (s *Store) filesAfterExpiry(days []int64) (next *monthFileSet, dropped []file) {
	present := s.folder.monthFiles.Load()
	next = present.clone()
	next.expired = newDayRanges(slices.Concat(days, present.expired.days()))

	for path, f := range present.files {
		if s.days.allExpired(f, next.expired) {
			dropped = append(dropped, f)
			next.remove(path)
		}
	}
	return next, dropped
}

// expiryStatements returns the statements that mark days as expired, and delete their rows and the records of some files.
func (s *Store) expiryStatements(days []int64, dropped []file) (statements []string) {
	edgeColumns := strings.ReplaceAll(pullColumns, "epoch_us(e.time)", "e.time")
	for _, r := range newDayRanges(slices.Clone(days)) {
		lo, hi := r.first*microDay, r.end*microDay

		// Keep the last minute's pulls only for the last day of the range. Each other day is followed by an expired day.
		keepLastMinute := fmt.Sprintf(`INSERT INTO fold_edges SELECT %s, %s FROM events_all e WHERE %s AND e.time >= %s AND e.time < %s`,
			dayDate(r.end-1), edgeColumns, isPull, timestamp(hi-pullWindow), timestamp(hi))
		deleteRows := fmt.Sprintf(`DELETE FROM events_raw WHERE time >= %s AND time < %s`, timestamp(lo), timestamp(hi))
		statements = append(statements, keepLastMinute, deleteRows)
	}

	dates := slicesx.Join(days, ", ", dayDate)
	statements = append(statements,
		fmt.Sprintf("UPDATE rolled_days SET expired = true, judged = %d WHERE day IN (%s)", s.judging.catalogVersion(), dates),
		"DELETE FROM unique_ids WHERE day IN ("+dates+")",
		"DELETE FROM fold_edges WHERE (day + 1) IN (SELECT day FROM rolled_days WHERE expired)")

	for _, f := range dropped {
		statements = append(statements,
			"DELETE FROM archive_files WHERE file = "+sqltext.Quote(f.path),
			"DELETE FROM archive_gone WHERE file = "+sqltext.Quote(f.path))
	}
	return statements
}

// allExpired reports whether all rows of a file have expired. It ignores days without rows, which may never be marked as expired.
func (d *days) allExpired(f file, expired dayRanges) bool {
	for day := dayOf(f.oldest); day <= dayOf(f.newest); day++ {
		if d.hasRowsOrRollups(day) && !expired.contains(day*microDay) {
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
