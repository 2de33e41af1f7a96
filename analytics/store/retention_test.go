package store

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

func TestExpiredRowsAreDeletedAndLateOnesDropped(t *testing.T) {
	var log strings.Builder
	s := open(t, Options{Retention: 30 * 24 * time.Hour, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	old := time.Now().UTC().AddDate(0, 0, -40)
	mustWrite(t, s, message(1, pullOf("img", 1, old), pullOf("img", 2, time.Now())))
	now := time.Now().Add(48 * time.Hour)
	expire := func(want int) {
		t.Helper()
		if n, err := s.Expire(t.Context(), now); err != nil || n != want {
			t.Fatalf("%d days, want %d, %v", n, want, err)
		}
	}
	expire(0) // days without rollups are kept
	repeat(t, s.Roll, now)
	if n, err := s.Expire(t.Context(), time.Now()); err != nil || n != 0 {
		t.Fatalf("%d days expired within the grace period, %v", n, err)
	}
	expire(1)
	expire(0)
	for sequence := uint64(2); sequence < 4; sequence++ {
		if r := mustWrite(t, s, message(sequence, pullOf("img", 3, old), pullOf("img", byte(sequence+2), time.Now()))); r.Expired != 1 || len(r.Rows) != 1 {
			t.Errorf("%+v", r)
		}
	}
	expectRows(t, s, `SELECT (SELECT count(*) FROM events), (SELECT sum(downloads) FROM daily), (SELECT count(*) FROM rolled_days WHERE expired)`, "3,4,1")
	if n := strings.Count(log.String(), "dropped events older than --retention"); n != 1 {
		t.Errorf("logged %d times, want 1", n)
	}
}

// The clock is years ahead for a moment, for example when a laptop wakes up.
func TestWrongClocksDeleteNoEvents(t *testing.T) {
	s := open(t, Options{Retention: 30 * 24 * time.Hour})
	now := time.Now()
	mustWrite(t, s, message(1, pullOf("img", 1, now.AddDate(0, 0, -40)), pullOf("img", 2, now.AddDate(0, 0, -2))))
	repeat(t, s.Roll, now)
	// While the clock was ahead, the days were rolled up again.
	mustExec(t, s, `UPDATE rolled_days SET built = built + INTERVAL 3 YEAR`)
	for _, c := range []struct {
		now  time.Time
		want int
	}{
		{now.AddDate(3, 0, 1), 0},
		{now.AddDate(3, 0, 1), 0},
		{now, 0}, // a day is kept for a day after its rollup
		{now.Add(25 * time.Hour), 1},
		{now.AddDate(0, 2, 0), 0},
	} {
		if n, err := s.Expire(t.Context(), c.now); err != nil || n != c.want {
			t.Errorf("at %v: %d days expired, want %d, %v", c.now, n, c.want, err)
		}
	}
	expectRows(t, s, "SELECT count(*) FROM events", "1")
}

// Days don't always expire in order, because each waits for its rollups. Most days here have no rows.
func TestRowsInFilesExpireDayByDay(t *testing.T) {
	now := time.Now().Add(48 * time.Hour)
	march := func(day int) time.Time { return time.Date(2024, 3, day, 0, 0, 0, 0, time.UTC) }
	s := open(t, Options{Retention: now.Sub(march(31).Add(23 * time.Hour)), Clock: trusted})
	mustWrite(t, s, message(1, pullOf("img", 1, march(1)), pullOf("img", 1, march(11).Add(-time.Second)), pullOf("img", 1, march(31))))
	repeat(t, s.MoveMonth, now)
	repeat(t, s.Roll, now)
	mustExec(t, s, `UPDATE rolled_days SET built = now()::TIMESTAMP + INTERVAL 36 HOURS WHERE day = '2024-03-10'`)
	expire := func(now time.Time, days string, files int) {
		t.Helper()
		if _, err := s.Expire(t.Context(), now); err != nil || len(s.MonthFiles()) != files {
			t.Errorf("%d files, want %d, %v", len(s.MonthFiles()), files, err)
		}
		expectRows(t, s, `SELECT day(time), counted FROM events ORDER BY time`, days)
	}
	expire(now, "10,true; 31,true", 1)
	if periods, ok := s.ExpiredPeriods(); !ok || !slices.Equal(periods, []Period{{From: march(1), To: march(2)}}) {
		t.Errorf("expired: %v, %v", periods, ok)
	}
	for day, want := range map[int]bool{0: false, 1: true, 2: false} {
		if s.Expired(march(day)) != want {
			t.Errorf("day %d has expired: %v", day, !want)
		}
	}
	expire(now.Add(time.Hour), "10,true", 1)
	expire(now.Add(24*time.Hour), "", 0)
	repeat(t, s.MoveMonth, now)
	if files := filesIn(t, s); len(files) > 0 {
		t.Errorf("files are left: %q", files)
	}
	expectRows(t, restart(t, s), `SELECT sum(downloads), (SELECT count(*) FROM events) FROM daily`, "3,0")
}

func TestOnlyTheLastMinuteOfPullsOutlivesItsDay(t *testing.T) {
	now, midnight := time.Now().Add(48*time.Hour), time.Date(2024, 3, 11, 0, 0, 0, 0, time.UTC)
	s := open(t, Options{Retention: now.Sub(midnight), Clock: trusted})
	expire := func(now time.Time) {
		t.Helper()
		repeat(t, s.Roll, now)
		if n, err := s.Expire(t.Context(), now); n != 1 || err != nil {
			t.Fatalf("%d days expired, %v", n, err)
		}
	}
	named := pullOf("img", 3, midnight.Add(-time.Hour))
	named.UniqueID = "u"
	mustWrite(t, s, message(1, named, pullOf("img", 1, midnight.Add(-time.Second))))
	expire(now)
	mustWrite(t, s, message(2, pullOf("img", 1, midnight), pullOf("img", 2, midnight)))
	expectRows(t, s, `SELECT counted FROM events ORDER BY origin_id`, "false; true")
	expectRows(t, s, `SELECT (SELECT count(*) FROM fold_edges), count(*) FROM unique_ids`, "1,0")

	// Exports ask which days are complete.
	for at, want := range map[time.Time]time.Time{now.Add(-time.Second): midnight, now: {}} {
		if since, err := s.KeptSince(t.Context(), at); !since.Equal(want) || err != nil {
			t.Errorf("at %v: kept since %v, %v, want %v", at, since, err, want)
		}
	}
	for days, want := range map[int]time.Time{-5: midnight, 2: midnight.AddDate(0, 0, 2)} {
		if until := s.DeletesUntil(now.Add(time.Duration(24*days+5) * time.Hour)); !until.Equal(want) {
			t.Errorf("%d days later: deletes until %v, want %v", days, until, want)
		}
	}
	expire(now.Add(24 * time.Hour))
	expectRows(t, s, `SELECT count(*) FROM fold_edges`, "0")
}

func TestReplacedRowsOfFilesStayDeletedWhenDaysExpire(t *testing.T) {
	now := time.Now().Add(48 * time.Hour)
	march := func(day int) time.Time { return time.Date(2024, 3, day, 0, 0, 0, 0, time.UTC) }
	s, sequence := open(t, Options{Retention: now.Sub(march(5)), Clock: trusted}), uint64(0)
	write := func(uniqueID string, at time.Time) {
		sequence++
		mustWrite(t, s, message(sequence, &event.Event{Time: at, PackageID: "p", UniqueID: uniqueID}))
	}
	expect := func(when string) {
		t.Helper()
		if got := query(t, s, `SELECT unique_id FROM events ORDER BY ALL`); got != "april; kept; march" || !s.Expired(march(1)) {
			t.Errorf("%s: events %s, expired: %v", when, got, s.Expired(march(1)))
		}
	}
	for uniqueID, day := range map[string]int{"expired": 1, "march": 10, "kept": 11, "april": 40} {
		write(uniqueID, march(day))
	}
	repeat(t, s.MoveMonth, now)
	write("march", time.Now())
	repeat(t, s.Roll, now)
	if n, err := s.Expire(t.Context(), now); n != 1 || err != nil {
		t.Fatalf("%d days expired, %v", n, err)
	}
	expect("after expiry")
	write("april", time.Now())
	expect("after a change of another file")
	repeat(t, s.MoveMonth, now)
	expect("after rewriting the files")
	expectRows(t, s, `SELECT (SELECT count(*) FROM archive_gone), sum(rows) FROM archive_files`, "0,1")
}

func TestExpiryWaitsForOtherWorkOrMakesItStartAgain(t *testing.T) {
	now, first := time.Now().Add(48*time.Hour), time.Date(2024, 3, 1, 0, 0, 0, 0, time.UTC)
	s := open(t, Options{Retention: now.Sub(first) - 24*time.Hour, Clock: trusted})
	mustWrite(t, s, message(1, pullOf("img", 1, first), pullOf("img", 1, first.AddDate(0, 0, 9))))
	repeat(t, s.Roll, now)
	expire := func(when string, want int) error {
		if n, err := s.Expire(t.Context(), now); n != want || err != nil {
			t.Errorf("%s: %d days expired, want %d, %v", when, n, want, err)
		}
		return nil
	}
	s.opts.Clustered, s.started = func() bool { return true }, now.Add(1-startGrace)
	expire("while other nodes may have late events", 0)
	s.opts.Clustered = func() bool { return false }
	s.opts.Fault = once("rolling month", func() error { return expire("while the month is merged", 0) })
	repeat(t, s.RollMonth, now)
	s.opts.Fault = once("month file written", func() error { return expire("during a move", 1) })
	repeat(t, s.MoveMonth, now)
	expectRows(t, s, `SELECT rows, day(oldest) FROM archive_files`, "1,10")
}

func TestFilesAreDeletedOnlyIfAllTheirRowsHaveExpired(t *testing.T) {
	f := file{oldest: 1 * microDay, newest: 3 * microDay}
	for name, c := range map[string]struct {
		days    days
		expired []int64
		want    bool
	}{
		"a day without rows":    {days{}, []int64{1, 3}, true},
		"a day with rollups":    {days{rolled: map[int64]bool{2: true}}, []int64{1, 3}, false},
		"a day without rollups": {days{waiting: map[int64]time.Time{2: {}}}, []int64{1, 3}, false},
		"the first day":         {days{}, []int64{2, 3}, false},
		"the last day":          {days{}, []int64{1, 2}, false},
	} {
		if got := c.days.allExpired(f, newDayRanges(c.expired)); got != c.want {
			t.Errorf("all but %s have expired: %v, want %v", name, got, c.want)
		}
	}
}

// Nodes compare these totals to find out which one lacks events.
func TestDayTotalsHaveTheCountedEventsOfEachDay(t *testing.T) {
	now := time.Now().Add(48 * time.Hour)
	march := func(day int) time.Time { return time.Date(2024, 3, day, 0, 0, 0, 0, time.UTC) }
	s := open(t, Options{Retention: now.Sub(march(3)), Clock: trusted})
	write := func(days ...int) {
		for _, day := range days {
			view, custom := pullOf("img", 1, march(day)), pullOf("img", 1, march(day))
			view.Type, custom.Type = event.PixelFetch, event.Custom
			m := message(1, pullOf("img", 1, march(day)), pullOf("img", 1, march(day)), view, custom) // one pull
			m.Incarnation[0] = byte(day)
			mustWrite(t, s, m)
		}
	}
	write(1, 4, 6)
	repeat(t, s.Roll, now)
	write(3, 5)
	_, err := s.Expire(t.Context(), now)
	got, failed := s.DayTotals(t.Context(), march(5))
	slices.SortFunc(got, func(a, b DayTotal) int { return a.Day.Compare(b.Day) })
	if want := []DayTotal{{Day: march(1), Events: 3, Expired: true}, {Day: march(3), Events: 3}, {Day: march(4), Events: 3}}; !slices.Equal(got, want) || err != nil || failed != nil {
		t.Errorf("got %v, %v, %v, want %v", got, err, failed, want)
	}
	if since, err := s.KeptSince(t.Context(), now.Add(-time.Hour)); !since.Equal(march(3)) || err != nil {
		t.Errorf("kept since %v, %v, want the day without rollups", since, err)
	}
}

func TestARestoreNamesTheArchiveInAnEmptyHoldFile(t *testing.T) {
	dir := t.TempDir()
	for _, archive := range []string{"", "first", "second"} {
		require.NoError(t, Hold(dir, archive))
	}

	if id, err := os.ReadFile(filepath.Join(dir, HoldFile)); string(id) != "first" {
		t.Errorf("held for %q (%v), want first", id, err)
	}
}
