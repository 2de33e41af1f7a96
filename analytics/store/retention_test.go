package store

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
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
		n, err := s.Expire(t.Context(), now)
		require.NoError(t, err)
		require.Equal(t, want, n, "expired days")
	}
	expire(0) // days without rollups are kept
	repeat(t, s.Roll, now)
	n, err := s.Expire(t.Context(), time.Now())
	require.NoError(t, err)
	require.Zero(t, n, "days that expired within the grace period")

	expire(1)
	expire(0)
	for sequence := uint64(2); sequence < 4; sequence++ {
		r := mustWrite(t, s, message(sequence, pullOf("img", 3, old), pullOf("img", byte(sequence+2), time.Now())))
		assert.Equal(t, 1, r.Expired, "events of message %d dropped as expired", sequence)
		assert.Len(t, r.Rows, 1, "stored rows of message %d", sequence)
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
		n, err := s.Expire(t.Context(), c.now)
		require.NoError(t, err, "at %v", c.now)
		assert.Equal(t, c.want, n, "expired days at %v", c.now)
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
		_, err := s.Expire(t.Context(), now)
		require.NoError(t, err)
		assert.Len(t, s.MonthFiles(), files, "month files after the expiry at %v", now)
		expectRows(t, s, `SELECT day(time), counted FROM events ORDER BY time`, days)
	}
	expire(now, "10,true; 31,true", 1)
	periods, ok := s.ExpiredPeriods()
	require.True(t, ok, "the expired periods are known")
	assert.Equal(t, []Period{{From: march(1), To: march(2)}}, periods, "expired periods")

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
		n, err := s.Expire(t.Context(), now)
		require.NoError(t, err)
		require.Equal(t, 1, n, "expired days")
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
		since, err := s.KeptSince(t.Context(), at)
		assert.NoError(t, err, "at %v", at)
		assert.WithinDuration(t, want, since, 0, "KeptSince at %v", at)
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
		got := query(t, s, `SELECT unique_id FROM events ORDER BY ALL`)
		assert.Equal(t, "april; kept; march", got, "events %s", when)
		assert.True(t, s.Expired(march(1)), "the first day is expired %s", when)
	}
	for uniqueID, day := range map[string]int{"expired": 1, "march": 10, "kept": 11, "april": 40} {
		write(uniqueID, march(day))
	}
	repeat(t, s.MoveMonth, now)
	write("march", time.Now())
	repeat(t, s.Roll, now)
	n, err := s.Expire(t.Context(), now)
	require.NoError(t, err)
	require.Equal(t, 1, n, "expired days")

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
		n, err := s.Expire(t.Context(), now)
		assert.NoError(t, err, when)
		assert.Equal(t, want, n, "expired days %s", when)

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
	require.NoError(t, err)

	got, err := s.DayTotals(t.Context(), march(5))
	require.NoError(t, err)
	slices.SortFunc(got, func(a, b DayTotal) int { return a.Day.Compare(b.Day) })
	want := []DayTotal{{Day: march(1), Events: 3, Expired: true}, {Day: march(3), Events: 3}, {Day: march(4), Events: 3}}
	assert.Equal(t, want, got, "totals by day")

	since, err := s.KeptSince(t.Context(), now.Add(-time.Hour))
	assert.NoError(t, err)
	assert.WithinDuration(t, march(3), since, 0, "KeptSince must be the day without rollups")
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
