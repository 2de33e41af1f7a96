package store

import (
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/duckdb/duckdb-go/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

// onDay returns a message with one event at noon on a day in November 2026.
func onDay(sequence uint64, day int) Message {
	at := time.Date(2026, 11, day, 12, 0, 0, 0, time.UTC)
	return Message{Node: "n", Incarnation: [16]byte{1}, Sequence: sequence, Events: []*event.Event{{
		ID: event.NewID(at), Time: at, Type: event.BinaryDownload, Owner: "acme", PackageID: "p", SourceID: [16]byte{9}, Countable: true,
	}}}
}

// rolledDays returns the downloads of each day in November that has rollups.
func rolledDays(t *testing.T, s *Store) map[int]int {
	t.Helper()
	found := map[int]int{}
	err := each(t.Context(), s.engine.instance(), `SELECT day(d.day), coalesce(sum(h.downloads), 0)::INTEGER FROM rolled_days d
		LEFT JOIN rollup_hours h ON h.day = d.day GROUP BY d.day`, func(rows *sql.Rows) error {
		var day, n int
		err := rows.Scan(&day, &n)
		found[day] = n
		return err
	})
	require.NoError(t, err)
	return found
}

func TestDaysAreRolledUpAfterTheirEnd(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, onDay(1, 10), onDay(2, 11))
	for _, c := range []struct {
		now    time.Time
		rolled bool
		days   int
	}{
		{time.Date(2026, 11, 10, 23, 59, 0, 0, time.UTC), false, 0},
		{time.Date(2026, 11, 11, 0, 30, 0, 0, time.UTC), false, 0}, // late events may still arrive
		{time.Date(2026, 11, 11, 1, 30, 0, 0, time.UTC), true, 1},
		{time.Date(2026, 11, 11, 1, 30, 0, 0, time.UTC), false, 1},
		{time.Date(2026, 11, 12, 1, 30, 0, 0, time.UTC), true, 2},
	} {
		rolled, err := s.Roll(t.Context(), c.now)
		require.NoError(t, err, "at %v", c.now)
		assert.Equal(t, c.rolled, rolled, "a day was rolled up at %v", c.now)
		assert.Len(t, rolledDays(t, s), c.days, "days with rollups at %v", c.now)
	}
}

func TestLateRowsUpdateRollups(t *testing.T) {
	now := time.Date(2026, 11, 20, 0, 0, 0, 0, time.UTC)
	s := open(t, Options{})
	mustWrite(t, s, onDay(1, 10), onDay(2, 11))
	repeat(t, s.Roll, now)
	mustWrite(t, s, onDay(3, 10))
	require.Equal(t, map[int]int{11: 1}, rolledDays(t, s), "rolled-up downloads by day after a late row")

	s = restart(t, s) // it must find the pending days
	rolled, err := s.Roll(t.Context(), now)
	require.NoError(t, err)
	require.True(t, rolled, "the late row's day was rolled up after a restart")

	got := rolledDays(t, s)
	require.Len(t, got, 2, "days with rollups after rolling up again")
	assert.Equal(t, 2, got[10], "rolled-up downloads of the late row's day")

	rolled, err = s.Roll(t.Context(), now)
	assert.NoError(t, err)
	assert.False(t, rolled, "rolled up although no day is pending")
}

func TestRollupIsRepeatedAfterConcurrentWrites(t *testing.T) {
	now := time.Date(2026, 11, 20, 0, 0, 0, 0, time.UTC)
	var s *Store
	late := 0
	s = open(t, Options{Fault: func(step string) error {
		if step == "rolling" && late > 0 {
			late--
			mustWrite(t, s, onDay(uint64(10-late), 10))
		}
		return nil
	}})
	mustWrite(t, s, onDay(1, 10))
	late = 2
	for i, want := range []int{0, 0, 1} {
		_, err := s.Roll(t.Context(), now)
		require.NoError(t, err)
		assert.Len(t, rolledDays(t, s), want, "days with rollups after attempt %d", i)
	}
	if got := rolledDays(t, s); got[10] != 3 {
		t.Errorf("downloads by day %v, want 3 on day 10", got)
	}
}

func TestFailedRollupsAreRepeated(t *testing.T) {
	now := time.Date(2026, 11, 20, 0, 0, 0, 0, time.UTC)
	for _, step := range []string{"rolling", "rolled"} {
		s := open(t, Options{Fault: once(step, fail)})
		mustWrite(t, s, onDay(1, 10))
		_, err := s.Roll(t.Context(), now)
		assert.Error(t, err, "rollup with a fault at %q", step)
		assert.Empty(t, rolledDays(t, s), "days with rollups after a fault at %q", step)

		_, err = s.Roll(t.Context(), now)
		require.NoError(t, err, "second attempt after a fault at %q", step)
		assert.Len(t, rolledDays(t, s), 1, "days with rollups after a fault at %q and a second attempt", step)
	}
}

// A client that was offline sends its events one by one.
func TestLateEventsAreRolledUpTogether(t *testing.T) {
	s := open(t, Options{})
	yesterday := time.Now().Add(-24 * time.Hour)
	mustWrite(t, s, message(1, pullOf("img", 1, yesterday)))
	now := yesterday.Add(48 * time.Hour)
	roll := func(want bool) {
		t.Helper()
		rolled, err := s.roll(t.Context(), now, 1)
		require.NoError(t, err)
		assert.Equal(t, want, rolled, "the day was rolled up")
	}
	roll(true)
	for sequence := uint64(2); sequence < 5; sequence++ {
		s.engine.dirty = true // as after a failed write
		mustWrite(t, s, message(sequence, pullOf("img", byte(sequence), yesterday)))
		roll(false)
	}
	for day, a := range s.pace.attempts {
		a.at = a.at.Add(-lateWait)
		s.pace.attempts[day] = a
	}
	roll(true)
	roll(false)
	expectRows(t, s, "SELECT sum(downloads) FROM daily", "4")
}

func TestRollupsWaitForAnImportButNotForEver(t *testing.T) {
	var p pace
	began := time.Now()
	p.noteLate(1, began)
	if p.awaitsImport(began, quietTime) {
		t.Error("one late event is taken for an import")
	}

	for elapsed := time.Duration(0); elapsed < 2*maxImportWait; elapsed += quietTime / 2 {
		now := began.Add(elapsed)
		p.noteLate(lateRows, now)
		if got, want := p.awaitsImport(now, quietTime), elapsed < maxImportWait; got != want {
			t.Fatalf("after %v of an import: waits %t, want %t", elapsed, got, want)
		}
		if p.awaitsImport(now.Add(quietTime), quietTime) {
			t.Fatalf("still waits after an import of %v has ended", elapsed)
		}
	}
}

// A gateway without downloads has no next write that would read the state again.
func TestRollupsContinueAfterAFailureWithoutWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, Options{})
		mustWrite(t, s, message(1, pullOf("img", 1, time.Now().AddDate(0, 0, -2))))
		s.engine.dirty = true

		serve(t, s)
		time.Sleep(2 * quietTime)
		synctest.Wait()
		expectRows(t, s, "SELECT count(*) FROM rolled_days", "1")
	})
}

// mustRoll rolls up once, as Serve does, and checks which days of November then have rollups.
func mustRoll(t *testing.T, s *Store, want ...int) {
	t.Helper()
	_, err := s.roll(t.Context(), time.Date(2026, 12, 1, 2, 0, 0, 0, time.UTC), 1)
	require.NoError(t, err)
	if got := slices.Sorted(maps.Keys(rolledDays(t, s))); !slices.Equal(got, want) {
		t.Fatalf("days with rollups: %v, want %v", got, want)
	}
}

func TestDaysAreRolledUpTogetherNewestFirst(t *testing.T) {
	s := open(t, Options{RollRows: 4})
	for i, day := range []int{3, 9, 1, 5, 5, 5, 5, 5, 8, 2, 6} {
		mustWrite(t, s, onDay(uint64(i+1), day))
	}
	mustRoll(t, s, 6, 8, 9)
	mustRoll(t, s, 5, 6, 8, 9) // too large to share
	mustRoll(t, s, 1, 2, 3, 5, 6, 8, 9)
	if got, want := rolledDays(t, s), map[int]int{1: 1, 2: 1, 3: 1, 5: 5, 6: 1, 8: 1, 9: 1}; !maps.Equal(got, want) {
		t.Errorf("downloads by day %v, want %v", got, want)
	}
}

func TestAChangedDayDoesNotDelayOthers(t *testing.T) {
	var s *Store
	sequence := uint64(3)
	s = open(t, Options{Fault: func(step string) error {
		if step == "rolling" {
			sequence++
			mustWrite(t, s, onDay(sequence, 2))
		}
		return nil
	}})
	mustWrite(t, s, onDay(1, 1), onDay(2, 2), onDay(3, 3))
	mustRoll(t, s)
	mustRoll(t, s, 1, 3)
}

func TestFewerDaysAreRolledUpIfMemoryIsShort(t *testing.T) {
	s := open(t, Options{Fault: once("rolling", func() error { return &duckdb.Error{Type: duckdb.ErrorTypeOutOfMemory} })})
	mustWrite(t, s, onDay(1, 1), onDay(2, 2), onDay(3, 3))
	mustRoll(t, s)
	mustRoll(t, s, 3)
	mustRoll(t, s, 1, 2, 3)
}

// Files of several packages are imported one after the other, and each has the same days.
func TestImportsEndTheWaitBetweenRollups(t *testing.T) {
	s := open(t, Options{})
	at := time.Now().AddDate(0, 0, -3)
	for sequence := uint64(1); sequence <= 2; sequence++ {
		m := message(sequence)
		for range lateRows {
			m.Events = append(m.Events, &event.Event{Time: at, Type: event.BinaryDownload, Owner: "acme", Countable: true})
		}
		mustWrite(t, s, m)
		rolled, err := s.roll(t.Context(), time.Now(), 1)
		require.NoError(t, err, "import %d", sequence)
		assert.True(t, rolled, "rolled up right after import %d", sequence)
	}
}

func TestAFailingDayDoesNotDelayOthers(t *testing.T) {
	s := open(t, Options{RollRows: 1, Fault: once("rolling", fail)})
	mustWrite(t, s, onDay(1, 1), onDay(2, 2))
	_, err := s.roll(t.Context(), time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), 1)
	assert.Error(t, err, "rollup with a fault")

	mustRoll(t, s, 1)
}

func TestMonthsAreMergedWhenAllTheirDaysAreFinal(t *testing.T) {
	s, end := open(t, Options{}), time.Date(2026, 12, 1, 1, 0, 0, 0, time.UTC)
	merge := func(now time.Time, want string) {
		t.Helper()
		repeat(t, s.RollMonth, now)
		expectRows(t, s, `SELECT scope, origins FROM rollup_month_uniques SEMI JOIN rolled_months USING (month) ORDER BY scope`, want)
	}
	visit := func(sequence uint64, day int, source byte) {
		m := onDay(sequence, day)
		m.Events[0].SourceID = [16]byte{source}
		mustWrite(t, s, m)
	}
	visit(1, 1, 1)
	visit(2, 30, 1)
	repeat(t, s.Roll, end.Add(-time.Second))
	merge(end, "") // the last day has no rollups
	repeat(t, s.Roll, end)
	merge(end.Add(-time.Second), "")
	s.opts.Fault = once("rolling month", func() error {
		visit(3, 2, 2)
		mustWrite(t, s, message(1, pullOf("img", 1, end))) // of another month
		return nil
	})
	merge(end, "")
	repeat(t, s.Roll, end)
	merge(end, "all,2; owner,2; package,2")
	s = restart(t, s)
	visit(4, 3, 3)
	merge(end, "")
	repeat(t, s.Roll, end)
	merge(end, "all,3; owner,3; package,3")
}

// A write that seems to fail may be stored. When it is repeated, the store forgets which days have changed.
func TestRollupsIncludeWritesThatWereRepeatedMeanwhile(t *testing.T) {
	s, end := open(t, Options{}), time.Date(2026, 12, 1, 1, 0, 0, 0, time.UTC)
	visit := func(n byte) []Message {
		m := onDay(uint64(n), 10)
		m.Events[0].SourceID, m.Events[0].EndpointID = [16]byte{n - 1}, [16]byte{n} // the first has no source
		return []Message{m}
	}
	mustWrite(t, s, visit(1)...)
	for i, step := range []string{"rolling", "rolling month"} {
		s.opts.Fault = once(step, func() error {
			s.opts.Fault = once("committed", fail)
			_, err := s.Write(t.Context(), visit(byte(i+2)))
			assert.Error(t, err, "write with a fault during %q", step)

			mustWrite(t, s, visit(byte(i+2))...)
			return nil
		})
		for range 2 {
			repeat(t, s.Roll, end)
			repeat(t, s.RollMonth, end)
		}
		expectRows(t, s, `SELECT origins, endpoints FROM rollup_month_uniques SEMI JOIN rolled_months USING (month) WHERE scope = 'all'`, fmt.Sprint(i+1, ",", i+2))
		mustExec(t, s, `DELETE FROM rolled_months`)
		s = restart(t, s)
	}
}
