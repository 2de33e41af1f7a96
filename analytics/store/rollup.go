package store

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/analytics/report"
)

// Finished days (UTC) are rolled up without blocking the writer: counts are read in a separate
// transaction, which is committed while no write is in progress, and only if none has changed
// the day since. A later write to the day removes it from the list of rolled days in the same
// transaction. So a transaction that reads the list, the rollups and the rows always sees them
// in agreement.

// lateWait is the time between two rollups of a day, so that late events that arrive one by one don't
// make the node compute it all the time. It ends early after lateRows late events of any days, as in an
// import.
const (
	lateWait = 10 * time.Minute
	lateRows = 1000
)

// rollDays is the maximum number of days that are rolled up together.
const rollDays = 92

const microDay = int64(24 * time.Hour / time.Microsecond)

// dayOf returns the number of days since 1970 for a time in microseconds.
func dayOf(us int64) int64 {
	day := us / microDay
	if us%microDay < 0 {
		day--
	}
	return day
}

// finished returns the first day since 1970 that can't be rolled up at now.
func finished(now time.Time) int64 { return dayOf(now.Add(-report.RollAfter).UnixMicro()) }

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

// pace limits how often and how much is rolled up. Unlike days, it isn't read from the database.
type pace struct {
	attempts map[int64]attempt // the last one of this process, by day
	late     int64             // rows of finished days that this process has written
	rows     int64             // Options.RollRows, or fewer for a while after a failure
}

// attempt is the start of a rollup, and pace.late at that time.
type attempt struct {
	at   time.Time
	late int64
}

// delays reports whether a day was rolled up too recently. See lateWait.
func (p *pace) delays(day int64) bool {
	a, ok := p.attempts[day]
	return ok && time.Since(a.at) < lateWait && p.late-a.late < lateRows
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
	return d, d.list(ctx, conn)
}

// list writes the days with rows but without rollups to a table, for reports. It does nothing if the table
// has them already.
func (d *days) list(ctx context.Context, conn *sql.Conn) error {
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

// markChanged updates the days that a committed write has changed.
func (d *days) markChanged(touched map[int64]bool) {
	now := time.Now()
	for day := range touched {
		delete(d.rolled, day)
		delete(d.months, monthOf(day*microDay))
		d.waiting[day] = now
	}
}

// invalidateRollups marks the days and months that a write changes as having no rollups.
func (w *write) invalidateRollups(ctx context.Context, tx *sql.Tx) error {
	defer w.noteMonths()
	last, over := int64(-1<<62), finished(time.Now())
	for _, r := range w.rows {
		day := dayOf(r.order.time)
		if day != last {
			w.touched[day] = true
			last = day
		}
		if day < over {
			w.pace.late++
		}
	}
	var days, months, fresh []string
	for day := range w.touched {
		month := monthOf(day * microDay)
		if w.days.rolling.first <= day && day < w.days.rolling.end {
			w.days.changed[day] = true
		}
		w.days.monthChanged = w.days.monthChanged || month == w.days.rollingMonth
		if _, listed := w.days.waiting[day]; !listed {
			fresh = append(fresh, fmt.Sprintf("(DATE '1970-01-01' + %d)", day))
		}
		if w.days.rolled[day] {
			days = append(days, fmt.Sprintf("day = DATE '1970-01-01' + %d", day))
		}
		if w.days.months[month] {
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

// Roll rolls up the newest days that ended at least an hour before now: one, or as many as
// [Options.RollRows] allows. It returns false if there is none, or if other statements use the memory.
func (s *Store) Roll(ctx context.Context, now time.Time) (rolled bool, err error) {
	return s.roll(ctx, now, 0)
}

// roll is [Store.Roll] for days without writes for some time. During an import, the next write
// would make the rollup useless. If quiet isn't zero, it also leaves out days that were rolled up recently:
// until then, reports read their rows.
func (s *Store) roll(ctx context.Context, now time.Time, quiet time.Duration) (rolled bool, err error) {
	select {
	case s.heavy <- struct{}{}:
		defer s.heavy.Unlock()
	default: // don't hold up checkpoints
		return false, nil
	}
	b, conn, err := s.beginRoll(ctx, now, quiet)
	if err != nil || conn == nil {
		return false, err
	}
	ctx, end := s.background(ctx, conn)
	done := false
	defer func() { err = end(err, done) }()
	if err = b.limit(ctx, conn); err == nil {
		err = b.compute(ctx, conn)
	}
	if err != nil {
		err = fmt.Errorf("roll up %s: %w", b, err)
	} else {
		err = s.opts.Fault("rolling")
	}

	if err := s.mu.LockContext(ctx); err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	changed := slices.DeleteFunc(slices.Clone(b.days), func(day int64) bool { return !s.days.changed[day] })
	reloaded := s.epoch != b.epoch || s.dirty || s.closed
	s.days.rolling = dayRange{}
	note := func(days []int64) {
		for _, day := range days {
			s.pace.attempts[day] = b.attempt
		}
	}
	switch {
	case err != nil && len(b.days) > 1: // fewer days need less memory, or leave out the one that fails
		s.pace.rows = b.rows / 2
		if errors.Is(report.MemoryError(err), report.ErrMemory) {
			return true, nil
		}
		return false, err
	case err != nil:
		note(b.days) // so that older days get their turn
		return false, err
	case len(changed) > 0 || reloaded:
		note(changed)    // so that they don't hold up the others again
		return true, nil // rolled back; it is tried again
	}
	note(b.days)
	if err := s.opts.Fault("rolled"); err != nil {
		return false, err
	}
	done = true
	if err := runUnlessLost(func() error { return run(ctx, conn, "COMMIT") }); err != nil {
		s.dirty = true // the commit may have succeeded, so read the state again
		return false, fmt.Errorf("roll up %s: %w", b, err)
	}
	s.pace.rows = min(s.pace.rows+s.opts.RollRows/16+1, s.opts.RollRows)
	elapsed := time.Since(b.at)
	for _, day := range b.days {
		delete(s.days.waiting, day)
		s.days.rolled[day] = true
		s.metrics.rolled.Observe(elapsed.Seconds() / float64(len(b.days)))
	}
	s.log.Debug("days rolled up", "days", b.String(), "elapsed", elapsed)
	return true, nil
}

// batch is days that are rolled up together. Each rollup takes some 25 statements, and after an import
// in random order, it reads all imported rows.
type batch struct {
	attempt
	days  []int64 // newest first; no other day between them has rows or rollups
	rows  int64   // their maximum; after limit, their number if there are several days
	epoch int
}

func (b *batch) bounds() (first, end int64) { return b.days[len(b.days)-1], b.days[0] + 1 }

func (b *batch) String() string {
	date := func(day int64) string { return time.UnixMicro(day * microDay).UTC().Format(time.DateOnly) }
	first, end := b.bounds()
	return date(first) + " to " + date(end-1)
}

// beginRoll chooses days and begins their transaction while no write is running.
func (s *Store) beginRoll(ctx context.Context, now time.Time, quiet time.Duration) (b *batch, conn *sql.Conn, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.instance() == nil {
		return nil, nil, nil
	}
	if err := s.ensureOpen(ctx); err != nil { // the next write, which would do it, may be far away
		return nil, nil, err
	}
	s.days.rolling = dayRange{}
	files := s.archive.Load()
	due := func(day int64) bool {
		written, ok := s.days.waiting[day]
		if !ok || day >= finished(now) || time.Since(written) < quiet || quiet > 0 && s.pace.delays(day) {
			return false
		}
		// Totals without the rows of a missing file would remain after it is restored. But days
		// without totals can't expire.
		return !files.lacks(day) || s.opts.Retention > 0 && day < dayOf(now.Add(-s.opts.Retention).UnixMicro())
	}
	newest := noDay // it is asked for most
	for day := range s.days.waiting {
		if day > newest && due(day) {
			newest = day
		}
	}
	if newest == noDay {
		return nil, nil, nil
	}
	b = &batch{attempt: attempt{time.Now(), s.pace.late}, days: []int64{newest}, rows: s.pace.rows, epoch: s.epoch}
	for day := newest - 1; day > newest-rollDays; day-- {
		if due(day) {
			b.days = append(b.days, day)
		} else if _, waiting := s.days.waiting[day]; waiting || s.days.rolled[day] {
			break
		}
	}
	if conn, err = begin(ctx, s.instance(), "BEGIN TRANSACTION"); err != nil {
		return nil, nil, err
	}
	s.days.rolling.first, s.days.rolling.end = b.bounds()
	s.days.changed = map[int64]bool{}
	return b, conn, nil
}

const noDay = int64(-1 << 62)

// limit removes the oldest days until the others have fewer than b.rows rows, or one is left.
func (b *batch) limit(ctx context.Context, conn *sql.Conn) error {
	if len(b.days) == 1 {
		return nil
	}
	first, end := b.bounds()
	counts := map[int64]int64{}
	err := each(ctx, conn, `SELECT (time::DATE - DATE '1970-01-01')::BIGINT, count(*) FROM events_all
		WHERE time >= `+timestamp(first*microDay)+` AND time < `+timestamp(end*microDay)+` GROUP BY ALL`, func(rows *sql.Rows) error {
		var day, n int64
		err := rows.Scan(&day, &n)
		counts[day] = n
		return err
	})
	n, rows := 1, counts[b.days[0]]
	for ; n < len(b.days) && rows+counts[b.days[n]] < b.rows; n++ {
		rows += counts[b.days[n]]
	}
	b.days, b.rows = b.days[:n], rows
	return err
}

// compute writes the rollups of the days, and lists them as rolled.
func (b *batch) compute(ctx context.Context, conn *sql.Conn) error {
	first, end := b.bounds()
	within := fmt.Sprintf("day >= DATE '1970-01-01' + %d AND day < DATE '1970-01-01' + %d", first, end)
	statements := report.RollupStatements(first, end)
	left := false
	if err := conn.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM rollup_hours WHERE "+within+")").Scan(&left); err != nil {
		return err
	} else if left {
		statements = append(report.UnrollStatements(first, end), statements...)
	}
	statements = append(statements,
		report.Statement{Text: "INSERT INTO rolled_days SELECT day, now()::TIMESTAMP, false FROM unrolled_days WHERE " + within},
		report.Statement{Text: "DELETE FROM unrolled_days WHERE " + within})
	for _, stmt := range statements {
		if _, err := conn.ExecContext(ctx, stmt.Text, stmt.Args...); err != nil {
			return err
		}
	}
	return rollUniques(ctx, conn, first, end)
}

// scope selects unique counts: of all events, of an owner, or of a package. An owner's events
// without a package belong to a package without an ID.
type scope struct{ name, owner, packageID string }

// rollUniques counts the unique sources and endpoints of each day in [first, end), and creates their
// sketches.
func rollUniques(ctx context.Context, conn *sql.Conn, first, end int64) error {
	type dayScope struct {
		day int64
		scope
	}
	type pair struct{ sources, endpoints report.DayUniques }
	scopes := map[dayScope]*pair{}
	of := func(key dayScope) *pair {
		p := scopes[key]
		if p == nil {
			p = &pair{}
			scopes[key] = p
		}
		return p
	}
	stmt := report.UniquesStatement(first, end)
	var day int64
	var owner, packageID sql.NullString
	var source, endpoint sql.Null[duckdb.UUID]
	err := each(ctx, conn, stmt.Text, func(rows *sql.Rows) error {
		if err := rows.Scan(&day, &owner, &packageID, &source, &endpoint); err != nil {
			return err
		}
		p := of(dayScope{day, scope{"package", owner.String, packageID.String}})
		if source.Valid {
			p.sources.Add(source.V)
		}
		if endpoint.Valid {
			p.endpoints.Add(endpoint.V)
		}
		return nil
	}, stmt.Args...)
	if err != nil {
		return err
	}
	for key, p := range maps.Clone(scopes) {
		for _, wider := range [...]scope{{"all", "", ""}, {"owner", key.owner, ""}} {
			sum := of(dayScope{key.day, wider})
			sum.sources.Include(&p.sources)
			sum.endpoints.Include(&p.endpoints)
		}
	}
	var list [][]driver.Value
	// Sorted, so that DuckDB can skip the days that a report doesn't need.
	for _, key := range slices.SortedFunc(maps.Keys(scopes), func(a, b dayScope) int { return cmp.Compare(a.day, b.day) }) {
		p := scopes[key]
		row, err := key.row(key.day*microDay, &p.sources, &p.endpoints)
		if err != nil {
			return err
		}
		list = append(list, row)
		delete(scopes, key) // to free its memory
	}
	return appendTo(conn, "", "rollup_uniques", len(list), func(i int, _ []driver.Value) []driver.Value { return list[i] })
}

// uniques is a [report.DayUniques] or a [report.Uniques].
type uniques interface {
	Count() (n int64, exact bool)
	Encode() ([]byte, error)
}

// row returns a row of the tables with unique counts, for the day or month that starts at a time
// in microseconds.
func (s scope) row(start int64, sources, endpoints uniques) ([]driver.Value, error) {
	sourceIDs, failed := sources.Encode()
	endpointIDs, failedToo := endpoints.Encode()
	nSources, _ := sources.Count()
	nEndpoints, _ := endpoints.Count()
	return []driver.Value{
		time.UnixMicro(start).UTC(), s.name, text(s.owner), text(s.packageID), nSources, nEndpoints, sourceIDs, endpointIDs,
	}, errors.Join(failed, failedToo)
}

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
	done := false
	defer func() { err = end(err, done) }()
	if err := mergeMonth(ctx, conn, month); err != nil {
		return false, fmt.Errorf("roll up month %s: %w", monthName(month), err)
	}
	if err := s.opts.Fault("rolling month"); err != nil {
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
	done = true
	if err := runUnlessLost(func() error { return run(ctx, conn, "COMMIT") }); err != nil {
		s.dirty = true // the commit may have succeeded, so read the state again
		return false, fmt.Errorf("roll up month %s: %w", monthName(month), err)
	}
	s.days.months[month] = true
	return true, s.opts.Fault("rolled month")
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

// monthDate returns the first day of a month as SQL.
func monthDate(month int64) string { return "DATE '" + monthName(month) + "-01'" }

func mergeMonth(ctx context.Context, conn *sql.Conn, month int64) error {
	within := fmt.Sprintf("day >= %[1]s AND day < %[1]s + INTERVAL 1 MONTH", monthDate(month))
	for _, stmt := range []string{
		"DELETE FROM rollup_month_uniques WHERE month = " + monthDate(month),
		"INSERT INTO rolled_months VALUES (" + monthDate(month) + ")",
		// Sorted, a lookup reads only a small part of the month.
		"CREATE OR REPLACE TEMP TABLE sorted_ids AS SELECT * FROM unique_ids WHERE " + within + " ORDER BY hash",
		"DELETE FROM unique_ids WHERE " + within,
		"INSERT INTO unique_ids FROM sorted_ids",
		"DROP TABLE sorted_ids",
	} {
		if _, err := conn.ExecContext(ctx, stmt); err != nil {
			return err
		}
	}
	start, _ := monthBounds(month)
	var list [][]driver.Value
	var key scope
	var sources, endpoints *report.Uniques
	finish := func() error {
		if sources == nil {
			return nil
		}
		row, err := key.row(start, sources, endpoints)
		list = append(list, row)
		return err
	}
	// Read one scope after the other to have only one in memory.
	err := each(ctx, conn, `SELECT scope, coalesce(owner, ''), coalesce(package_id, ''), origin_ids, endpoint_ids FROM rollup_uniques
		WHERE `+within+` ORDER BY ALL`, func(rows *sql.Rows) error {
		var next scope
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
