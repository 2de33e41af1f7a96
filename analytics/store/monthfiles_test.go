package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

// openWithMonthFiles returns a store with one event on each of n days whose months moved to files, and
// one current event in the table.
func openWithMonthFiles(t *testing.T, o Options, n int) *Store {
	t.Helper()
	s := open(t, o)
	base := time.Now().UTC().AddDate(0, -8, 0)
	var events []*event.Event
	for i := range n {
		e := pullOf(fmt.Sprintf("img%d", i%3), byte(i+1), base.AddDate(0, 0, i))
		e.Owner = "acme"
		events = append(events, e)
	}
	events = append(events, pullOf("img", 1, time.Now()))
	mustWrite(t, s, message(1, events...))
	repeat(t, s.MoveMonth, time.Now().AddDate(0, 0, 2))
	return s
}

func TestOldMonthsMoveToFilesInHiveLayout(t *testing.T) {
	s := openWithMonthFiles(t, Options{}, 9)
	expectRows(t, s, `SELECT (SELECT count(*) FROM events_raw), (SELECT count(*) FROM events_archived), (SELECT count(*) FROM events)`, "1,9,10")
	for _, f := range s.MonthFiles() {
		assert.Regexp(t, `^owner=acme/month=20`, f.Path, "path of a month file")
		assert.False(t, f.Missing, "%s is missing", f.Path)
		assert.True(t, f.Current, "%s is current", f.Path)

		name := sqltext.Quote(filepath.Join(s.MonthFilesDir(), f.Path))
		columns := query(t, s, `SELECT string_agg(name || ' ' || coalesce(type, '') || ' ' || coalesce(logical_type, ''), ', ' ORDER BY name) FROM parquet_schema(`+name+`) WHERE name IN ('id', 'owner', 'sequence', 'time')`)
		const want = "id BYTE_ARRAY , sequence INT64 , time INT64 TimestampType(isAdjustedToUTC=0, unit=TimeUnit(MILLIS=<null>, MICROS=MicroSeconds(), NANOS=<null>))"
		assert.Equal(t, want, columns, "Parquet columns")

		if got := query(t, s, `SELECT count(*) FROM (SELECT package_id, lag(package_id) OVER (ORDER BY file_row_number) AS before FROM read_parquet(`+name+`, file_row_number = true)) WHERE before > package_id`); got != "0" {
			t.Errorf("%s packages aren't in order", got)
		}
		if got := query(t, s, `SELECT DISTINCT compression FROM parquet_metadata(`+name+`)`); got != "ZSTD" {
			t.Errorf("compression %s, want ZSTD", got)
		}
	}
}

func TestLargePackagesAreSplitByTime(t *testing.T) {
	s := open(t, Options{FileRows: 3})
	begin := time.Date(2024, 3, 31, 12, 0, 0, 0, time.UTC)
	var events []*event.Event
	for i, image := range []string{"a", "b", "b", "b", "b", "b", "b", "b", "c", "d"} {
		e := pullOf(image, byte(i), begin.Add(time.Duration(i)*time.Hour))
		e.Owner = "acme"
		events = append(events, e)
	}
	mustWrite(t, s, message(1, events...))
	repeat(t, s.MoveMonth, time.Now().Add(48*time.Hour))
	got := query(t, s, `SELECT string_agg(packages, ' ' ORDER BY packages) FROM (SELECT string_agg(package_id, '' ORDER BY time) AS packages FROM events_archived GROUP BY file)`)
	if want := "a b bbb bbb cd"; got != want {
		t.Errorf("files with rows of %q, want %q", got, want)
	}
	// All files of the month are replaced at once, also if they were written while the clock was ahead.
	mustExec(t, s, `UPDATE archive_files SET created = created + INTERVAL 1 YEAR`)
	s = restart(t, s)
	mustWrite(t, s, message(2, &event.Event{Time: begin.Add(-time.Hour), Owner: "acme", PackageID: "e"}))
	st, err := s.Status(t.Context())
	require.NoError(t, err)
	assert.WithinDuration(t, begin.Add(-time.Hour), st.Oldest, 0, "oldest event")
	assert.WithinDuration(t, begin.Add(9*time.Hour), st.Newest, 0, "newest event")

	repeat(t, s.MoveMonth, time.Now().Add(48*time.Hour))
	st, err = s.Status(t.Context())
	require.NoError(t, err)
	assert.EqualValues(t, 11, st.Events, "events after a late row")
	assert.EqualValues(t, 11, st.MonthFiles.Rows, "rows in month files after a late row")
	assert.Equal(t, 5, st.MonthFiles.Files, "month files after a late row")
	assert.Equal(t, dirSize(s.MonthFilesDir()), st.MonthFiles.Bytes, "bytes of month files after a late row")
}

func TestLateRowsMoveToFilesAfterADay(t *testing.T) {
	s := openWithMonthFiles(t, Options{}, 3)
	files := len(s.MonthFiles())
	late := pullOf("img0", 99, time.Now().UTC().AddDate(0, -8, 0))
	late.Owner = "acme"
	mustWrite(t, s, message(2, late))
	repeat(t, s.MoveMonth, time.Now().Add(23*time.Hour))
	expectRows(t, s, `SELECT (SELECT count(*) FROM events_raw), (SELECT count(*) FROM events)`, "2,5")

	moved, err := s.MoveMonth(t.Context(), time.Now().Add(25*time.Hour))
	require.NoError(t, err)
	require.True(t, moved, "the late row was moved after a day")

	got := query(t, s, `SELECT (SELECT count(*) FROM events_raw), (SELECT count(*) FROM events)`)
	assert.Equal(t, "1,5", got, "rows in the database, and all rows, a day later")
	assert.Len(t, s.MonthFiles(), files, "month files a day later")

	// The replaced file stays for a while, because queries may still be reading it.
	repeat(t, s.MoveMonth, time.Now().Add(30*time.Minute))
	assert.Len(t, filesIn(t, s), files+2, "files on disk, with the replaced file and its marker")
	repeat(t, s.MoveMonth, time.Now().Add(time.Hour))
	assert.Len(t, filesIn(t, s), files, "files on disk after the grace period")
}

func TestLeftoverFilesAreRemovedAtStart(t *testing.T) {
	s := openWithMonthFiles(t, Options{}, 3)
	leftover := filepath.Join(s.MonthFilesDir(), "owner=x", "month=2026-01", "a.parquet")
	require.NoError(t, os.MkdirAll(filepath.Dir(leftover), 0o700))
	for _, name := range []string{leftover + deletableSuffix, leftover} { // what an interrupted move leaves
		require.NoError(t, os.WriteFile(name, []byte("half"), 0o600))
	}
	s = restart(t, s)
	_, err := os.Stat(filepath.Dir(filepath.Dir(leftover)))
	assert.ErrorIs(t, err, os.ErrNotExist, "the folder of the leftover file must be removed")

	expectRows(t, s, `SELECT count(*) FROM events`, "4")
	if aside, _ := filepath.Glob(s.MonthFilesDir() + ".*"); len(aside) > 0 {
		t.Errorf("moved aside: %q", aside)
	}
}

func TestMonthFilesMayBeBehindASymbolicLink(t *testing.T) {
	s := openWithMonthFiles(t, Options{}, 3)
	mustClose(t, s)

	otherDisk := filepath.Join(t.TempDir(), "files")
	require.NoError(t, errors.Join(os.Rename(s.MonthFilesDir(), otherDisk), os.Symlink(otherDisk, s.MonthFilesDir())))
	expectRows(t, open(t, s.opts), `SELECT count(*) FROM events`, "4")
}

func TestFilesOfAnotherDatabaseAreKept(t *testing.T) {
	for _, older := range []bool{false, true} { // otherwise a new one
		var log strings.Builder
		s := open(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		mustClose(t, s)
		backup, err := os.ReadFile(s.Path())
		s = openWithMonthFiles(t, s.opts, 1)
		mustClose(t, s)
		file := s.MonthFiles()[0].Path
		if older {
			err = errors.Join(err, os.WriteFile(s.Path(), backup, 0o600))
		} else { // the marker isn't about the new database
			err = errors.Join(err, os.Remove(s.Path()), os.WriteFile(s.folder.fileName(file)+deletableSuffix, nil, 0o600))
		}
		require.NoError(t, err)
		s = open(t, s.opts)
		kept, err := filepath.Glob(s.MonthFilesDir() + ".unrecorded-*/" + file)
		require.NoError(t, err)
		assert.Len(t, kept, 1, "files moved aside (older database: %v)", older)
		assert.Contains(t, log.String(), "moved month files aside", "log (older database: %v)", older)

		left, err := os.ReadDir(s.MonthFilesDir())
		require.NoError(t, err, "older database: %v", older)
		assert.Empty(t, left, "files left in place (older database: %v)", older)
	}
}

func TestMissingAndDamagedFilesAreReported(t *testing.T) {
	var log strings.Builder
	s := openWithMonthFiles(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, 3)
	f := s.MonthFiles()[0]
	name := s.folder.fileName(f.Path)
	content, err := os.ReadFile(name)
	require.NoError(t, err)
	for damage, left := range map[string][]byte{"removed": nil, "shortened": slices.Concat(content[:50], content[60:]), "changed": make([]byte, len(content))} {
		if err = os.RemoveAll(name); left != nil {
			err = errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, left, 0o600))
		}
		require.NoError(t, err, damage)

		log.Reset()
		s = restart(t, s)
		assert.Contains(t, log.String(), "level=ERROR", "log with a %s file", damage)
		assert.Contains(t, log.String(), f.Path, "log with a %s file", damage)

		st, err := s.Status(t.Context())
		require.NoError(t, err, damage)
		assert.Equal(t, []string{f.Oldest.Format("2006-01")}, st.MonthFiles.MissingMonths, "missing months with a %s file", damage)
		assert.Equal(t, 1, st.MonthFiles.Missing, "missing files with a %s file", damage)
		assert.Equal(t, 4-f.Rows, st.Events, "events with a %s file", damage)
	}

	late := pullOf("img", 2, f.Oldest) // its month must not be rewritten without the missing rows
	late.Owner = "acme"
	mustWrite(t, s, message(2, late))
	repeat(t, s.MoveMonth, time.Now().Add(48*time.Hour))
	repeat(t, s.Roll, time.Now().Add(48*time.Hour))
	_, _, err = s.Snapshot(t.Context())
	assert.ErrorIs(t, err, ErrMissing, "snapshot without the missing rows")
	assert.Zero(t, dirSize(s.ExportDir()), "bytes left by the refused snapshot")

	require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, content, 0o600)))
	s = restart(t, s)
	repeat(t, s.Roll, time.Now().Add(48*time.Hour))
	expectRows(t, s, `SELECT (SELECT count(*) FROM events), sum(downloads) FROM rollup_hours`, "5,5")
}

func TestSnapshotsIncludeRowsOfMonthFiles(t *testing.T) {
	s, other := openWithMonthFiles(t, Options{}, 6), openWithMonthFiles(t, Options{}, 2)
	replaceBy(t, other, s)
	if files, _ := filepath.Glob(other.MonthFilesDir() + "*/*"); len(files) > 0 {
		t.Errorf("files of the replaced database are left: %q", files)
	}
	for _, when := range []string{"after restoring", "after moving to files"} {
		if got, want := mustHash(t, other), mustHash(t, s); got != want {
			t.Errorf("%s: hash %s, want %s", when, got, want)
		}
		repeat(t, other.MoveMonth, time.Now().Add(48*time.Hour))
	}
}

func TestMonthsMoveWhenTheyAreOldAndQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it is 1 January 2000
		s := open(t, Options{})
		november := time.Date(1999, 11, 1, 0, 0, 0, 0, time.UTC)
		mustWrite(t, s, message(1, pullOf("old", 1, november.Add(-time.Microsecond)), pullOf("recent", 1, november)))
		move := func(after time.Duration, want string) {
			t.Helper()
			repeat(t, s.MoveMonth, time.Now().Add(after))
			expectRows(t, s, `SELECT package_id FROM events_archived`, want)
		}
		move(10*time.Minute-1, "")
		s.opts.MonthsInDatabase = -1
		move(10*time.Minute, "")
		s.opts.MonthsInDatabase = 2
		move(10*time.Minute, "old")
	})
}

// With little memory, they would fail together. The bubble's clock advances only while the snapshot waits.
func TestSnapshotsAndRollupsWaitForTheFileOfAMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, Options{MemoryLimit: 256_000_000})
		mustWrite(t, s, message(1, pullOf("img", 1, time.Now().AddDate(-1, 0, 0))))

		var besideMove error
		s.opts.Fault = once("writing month file", func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if rolled, err := s.Roll(ctx, time.Now()); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the rollup ran during the move: %v, %v", rolled, err)
			}

			ctx, cancel = context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, _, besideMove = s.SnapshotOfReadable(ctx)
			return nil
		})
		repeat(t, s.MoveMonth, time.Now().Add(time.Hour))

		if !errors.Is(besideMove, context.DeadlineExceeded) {
			t.Errorf("the snapshot didn't wait: %v", besideMove)
		}
		_, c, err := s.SnapshotOfReadable(t.Context())
		require.NoError(t, err, "after the move")
		assert.EqualValues(t, 1, c.Rows, "rows in a snapshot after the move")

		rolled, err := s.Roll(t.Context(), time.Now())
		assert.NoError(t, err)
		assert.True(t, rolled, "rolled up after the move")
	})
}

// Closing waits for the connection of the move.
func TestAMoveThatWaitsForItsTurnEndsWithTheDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, Options{MemoryLimit: 256_000_000})
		mustWrite(t, s, message(1, pullOf("img", 1, time.Now().AddDate(-1, 0, 0))))
		occupy(s, needsBulk)

		ended := make(chan error)
		go func() {
			_, err := s.MoveMonth(t.Context(), time.Now().Add(time.Hour))
			ended <- err
		}()
		synctest.Wait()

		s.engine.cancelInstance() // as closing does first
		require.NoError(t, <-ended)
		assert.Empty(t, filesIn(t, s), "files left by the interrupted move")

		s = restart(t, s)
		repeat(t, s.MoveMonth, time.Now().Add(time.Hour))
		expectRows(t, s, `SELECT count(*) FROM events_archived`, "1")
	})
}

// The write changes whether the pull in the new file counts, but not the number of rows in its chunk.
func TestAMoveIsRepeatedAfterAWriteToItsMonth(t *testing.T) {
	s, at := open(t, Options{}), time.Date(2024, 3, 5, 0, 0, 0, 0, time.UTC)
	first, late := message(1, pullOf("img", 1, at)), message(2, pullOf("img", 1, at.Add(-time.Second)))
	current := message(3, pullOf("img", 1, time.Now()))
	late.Events[0].Owner = "other"
	mustWrite(t, s, first)
	s.opts.Fault = once("month file written", func() error {
		mustWrite(t, s, late)
		mustWrite(t, s, current)
		return nil
	})
	_, err := s.MoveMonth(t.Context(), time.Now().Add(time.Hour))
	require.NoError(t, err)
	assert.Empty(t, filesIn(t, s), "files left by a move during which the month changed")

	s.opts.Fault = once("month file written", fail)
	_, err = s.MoveMonth(t.Context(), time.Now().Add(time.Hour))
	assert.Error(t, err, "a move with a fault")
	assert.Empty(t, filesIn(t, s), "files left by the failed move")

	repeat(t, s.MoveMonth, time.Now().Add(time.Hour))
	expectRows(t, s, `SELECT count(*) FROM events_archived`, "2")
	compare(t, s, first, late, current)
}

func TestReplacedRowsLeaveTheirFiles(t *testing.T) {
	s, at := open(t, Options{}), time.Date(2024, 3, 5, 0, 0, 0, 0, time.UTC)
	write := func(sequence uint64, uniqueID string, at time.Time) {
		mustWrite(t, s, message(sequence, &event.Event{ID: [16]byte{byte(sequence)}, Time: at, PackageID: "p", UniqueID: uniqueID}))
	}
	expect := func(want string) {
		t.Helper()
		st, err := s.Status(t.Context())
		require.NoError(t, err)
		current := !slices.ContainsFunc(s.MonthFiles(), func(f MonthFile) bool { return !f.Current })
		got := fmt.Sprintf("%s of %d events; %d rows in %d files, current: %v", query(t, s, `SELECT count(*) FROM events`), st.Events, st.MonthFiles.Rows, st.MonthFiles.Files, current)
		assert.Equal(t, want, got)
	}
	write(1, "a", at)
	write(2, "b", at.Add(time.Hour))
	repeat(t, s.MoveMonth, time.Now().AddDate(0, 0, 2))
	write(3, "a", time.Now())
	expect("2 of 2 events; 2 rows in 1 files, current: false")
	s = restart(t, s)
	expect("2 of 2 events; 2 rows in 1 files, current: false")
	st, _ := s.Status(t.Context())
	assert.WithinDuration(t, at, st.Oldest, 0, "oldest event")
	assert.NotEqual(t, at.Year(), st.Newest.Year(), "year of the newest event")

	repeat(t, s.MoveMonth, time.Now().AddDate(0, 0, 2))
	expect("2 of 2 events; 1 rows in 1 files, current: true")
	write(4, "b", time.Now())
	repeat(t, s.MoveMonth, time.Now().AddDate(0, 0, 2))
	expect("2 of 2 events; 0 rows in 0 files, current: true")
}

// A delim join keeps the keys of all rows of the files, so a backup of a large store would run out of memory.
func TestGoneRowsAreLeftOutWithoutADelimJoin(t *testing.T) {
	s, at := open(t, Options{}), time.Date(2024, 3, 5, 0, 0, 0, 0, time.UTC)
	mustWrite(t, s, message(1, &event.Event{ID: [16]byte{1}, Time: at, PackageID: "p", UniqueID: "a"}))
	repeat(t, s.MoveMonth, time.Now().AddDate(0, 0, 2))
	mustWrite(t, s, message(2, &event.Event{ID: [16]byte{2}, Time: time.Now(), PackageID: "p", UniqueID: "a"}))

	plan := query(t, s, `EXPLAIN SELECT count(*) FROM events_archived`)
	assert.Contains(t, plan, "ANTI", "query plan")
	assert.NotContains(t, plan, "DELIM", "query plan")
}

func TestFilesCoverTheirFirstAndLastMoment(t *testing.T) {
	const oldest, newest = 2 * microDay, 4*microDay - 1
	for _, missing := range []bool{false, true} {
		a := monthFileSet{files: map[string]file{"f": {oldest: oldest, newest: newest, missing: missing}}}
		for at, within := range map[int64]bool{oldest - 1: false, oldest: true, newest: true, newest + 1: false} {
			has, lacks := a.has(at, at), a.lacks(dayOf(at))
			assert.Equal(t, within && !missing, has, "the set has rows (file missing: %v, time %d)", missing, at)
			assert.Equal(t, within && missing, lacks, "the set lacks rows (file missing: %v, time %d)", missing, at)
		}
	}
}

// Other programs find an owner's files by this name.
func TestOwnersAreEscapedInPaths(t *testing.T) {
	if got, want := escape("azAZ09-_./:@[`{"), "azAZ09-_.%2F%3A%40%5B%60%7B"; got != want {
		t.Errorf("owner escaped for a path: got %s, want %s", got, want)
	}
}

func TestRowsOfAllMissingFilesOfAMonthAreGivenUp(t *testing.T) {
	damaged, emptyBackup := open(t, Options{FileRows: 1}), open(t, Options{})
	at := dayOf2024(3, 5)
	mustWrite(t, damaged, message(1, pullOf("a", 1, at), pullOf("b", 2, at), pullOf("c", 3, at)))
	repeat(t, damaged.MoveMonth, time.Now().Add(48*time.Hour))
	if files := damaged.MonthFiles(); len(files) != 3 {
		t.Fatalf("got %d files, want 3", len(files))
	}

	mustClose(t, damaged)
	mustClose(t, emptyBackup)
	require.NoError(t, os.RemoveAll(damaged.MonthFilesDir()))

	loss, err := GivenUp(t.Context(), damaged.opts, emptyBackup.opts.Dir)
	assert.NoError(t, err)
	assert.EqualValues(t, 3, loss.Events["2024-03"], "events of 2024-03 that are given up, in %+v", loss)
}

func TestADayWhoseRowsWereGivenUpKeepsItsTotalsUntilItChanges(t *testing.T) {
	changed, unchanged, now := dayOf2024(3, 5), dayOf2024(3, 6), time.Now().Add(48*time.Hour)
	const totals = `SELECT string_agg(n, ' ' ORDER BY day) FROM (SELECT day, sum(downloads) AS n FROM rollup_hours GROUP BY day)`

	s := open(t, Options{})
	mustWrite(t, s, message(1, pullOf("a", 1, changed), pullOf("b", 2, changed), pullOf("a", 3, unchanged), pullOf("b", 4, unchanged)))
	repeat(t, s.MoveMonth, now)
	repeat(t, s.Roll, now)
	require.NoError(t, os.RemoveAll(s.MonthFilesDir()))
	s = restart(t, s)

	path, contents, err := s.SnapshotOfReadable(t.Context())
	require.NoError(t, err)
	backup, err := os.ReadFile(path)
	require.NoError(t, err)
	mustClose(t, s)

	restored := s.opts
	restored.Dir = t.TempDir()
	require.NoError(t, Unpack(t.Context(), restored, bytes.NewReader(backup), contents))
	require.NoError(t, AddTo(t.Context(), s.opts, restored.Dir))

	s = open(t, restored)
	repeat(t, s.Roll, now)
	expectRows(t, s, totals, "2 2")

	mustWrite(t, s, message(2, pullOf("c", 5, changed)))
	repeat(t, s.Roll, now)
	expectRows(t, s, totals, "1 2")
}

func TestExpiredRowsOfAMissingFileAreNotGivenUp(t *testing.T) {
	march, now := time.Date(2024, 3, 1, 0, 0, 0, 0, time.UTC), time.Now().Add(48*time.Hour)
	storeWithOneExpiredDay := func() *Store {
		s := open(t, Options{Retention: now.Sub(march.AddDate(0, 0, 10))})
		mustWrite(t, s, message(1, pullOf("img", 1, march), pullOf("img", 2, march.AddDate(0, 0, 20))))
		repeat(t, s.MoveMonth, now)
		repeat(t, s.Roll, now)
		n, err := s.Expire(t.Context(), now)
		require.NoError(t, err)
		require.Equal(t, 1, n, "expired days")

		mustClose(t, s)
		return s
	}
	damaged, backup := storeWithOneExpiredDay(), storeWithOneExpiredDay()
	require.NoError(t, os.RemoveAll(damaged.MonthFilesDir()))

	loss, err := GivenUp(t.Context(), damaged.opts, backup.opts.Dir)
	assert.NoError(t, err)
	assert.Empty(t, loss.Events, "events that a complete backup lacks")
}

func TestDaysOfMissingFilesDontExpire(t *testing.T) {
	s, now := openWithMonthFiles(t, Options{Retention: 30 * 24 * time.Hour}, 1), time.Now().Add(48*time.Hour)
	repeat(t, s.Roll, now)
	f, aside := s.MonthFiles()[0], filepath.Join(t.TempDir(), "aside")
	name := s.folder.fileName(f.Path)
	require.NoError(t, os.Rename(name, aside))

	for _, when := range []string{"before a restart", "after a restart"} {
		n, err := s.Expire(t.Context(), now)
		assert.NoError(t, err, when)
		assert.Zero(t, n, "expired days %s", when)

		months := s.MissingMonths()
		require.Len(t, months, 1, "missing months %s", when)
		assert.Equal(t, f.Oldest.UTC().Format("2006-01")+"-01", months[0].From.Format(time.DateOnly), "start of the missing month %s", when)

		s = restart(t, s)
	}

	require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.Rename(aside, name)))
	s = restart(t, s)
	n, err := s.Expire(t.Context(), now)
	require.NoError(t, err)
	assert.Equal(t, 1, n, "expired days once the file is back")
	assert.Nil(t, s.MissingMonths(), "missing months once the file is back")
}
