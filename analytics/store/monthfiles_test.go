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

	"github.com/stretchr/testify/require"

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
		if !strings.HasPrefix(f.Path, "owner=acme/month=20") || f.Missing || !f.Current {
			t.Errorf("%+v", f)
		}
		name := literal(filepath.Join(s.MonthFilesDir(), f.Path))
		if got := query(t, s, `SELECT string_agg(name || ' ' || coalesce(type, '') || ' ' || coalesce(logical_type, ''), ', ' ORDER BY name) FROM parquet_schema(`+name+`) WHERE name IN ('id', 'owner', 'sequence', 'time')`); got !=
			"id BYTE_ARRAY , sequence INT64 , time INT64 TimestampType(isAdjustedToUTC=0, unit=TimeUnit(MILLIS=<null>, MICROS=MicroSeconds(), NANOS=<null>))" {
			t.Errorf("Parquet columns: %s", got)
		}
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
	if st, err := s.Status(t.Context()); err != nil || !st.Oldest.Equal(begin.Add(-time.Hour)) || !st.Newest.Equal(begin.Add(9*time.Hour)) {
		t.Errorf("status %+v, %v", st, err)
	}
	repeat(t, s.MoveMonth, time.Now().Add(48*time.Hour))
	if st, err := s.Status(t.Context()); err != nil || st.Events != 11 || st.MonthFiles.Rows != 11 || st.MonthFiles.Files != 5 || st.MonthFiles.Bytes != dirSize(s.MonthFilesDir()) {
		t.Errorf("after a late row: status %+v, %v", st, err)
	}
}

func TestLateRowsMoveToFilesAfterADay(t *testing.T) {
	s := openWithMonthFiles(t, Options{}, 3)
	files := len(s.MonthFiles())
	late := pullOf("img0", 99, time.Now().UTC().AddDate(0, -8, 0))
	late.Owner = "acme"
	mustWrite(t, s, message(2, late))
	repeat(t, s.MoveMonth, time.Now().Add(23*time.Hour))
	expectRows(t, s, `SELECT (SELECT count(*) FROM events_raw), (SELECT count(*) FROM events)`, "2,5")
	if moved, err := s.MoveMonth(t.Context(), time.Now().Add(25*time.Hour)); err != nil || !moved {
		t.Fatal(moved, err)
	}
	if got := query(t, s, `SELECT (SELECT count(*) FROM events_raw), (SELECT count(*) FROM events)`); got != "1,5" || len(s.MonthFiles()) != files {
		t.Errorf("a day later: %s, %d files, want %d", got, len(s.MonthFiles()), files)
	}
	// The replaced file stays for a while, because queries may still be reading it.
	repeat(t, s.MoveMonth, time.Now().Add(30*time.Minute))
	if n := len(filesIn(t, s)); n != files+2 { // with its marker
		t.Errorf("%d files on disk", n)
	}
	repeat(t, s.MoveMonth, time.Now().Add(time.Hour))
	if n := len(filesIn(t, s)); n != files {
		t.Errorf("%d files on disk after the grace period", n)
	}
}

func TestLeftoverFilesAreRemovedAtStart(t *testing.T) {
	s := openWithMonthFiles(t, Options{}, 3)
	leftover := filepath.Join(s.MonthFilesDir(), "owner=x", "month=2026-01", "a.parquet")
	require.NoError(t, os.MkdirAll(filepath.Dir(leftover), 0o700))
	for _, name := range []string{leftover + deletableSuffix, leftover} { // what an interrupted move leaves
		require.NoError(t, os.WriteFile(name, []byte("half"), 0o600))
	}
	s = restart(t, s)
	if _, err := os.Stat(filepath.Dir(filepath.Dir(leftover))); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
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
		if err != nil || len(kept) != 1 || !strings.Contains(log.String(), "moved month files aside") {
			t.Errorf("older %v: kept %q, %v, log: %s", older, kept, err, log.String())
		}
		if left, err := os.ReadDir(s.MonthFilesDir()); err != nil || len(left) != 0 {
			t.Errorf("older %v: remaining files %v, %v", older, left, err)
		}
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
		log.Reset()
		s = restart(t, s)
		if !strings.Contains(log.String(), "level=ERROR") || !strings.Contains(log.String(), f.Path) || err != nil {
			t.Errorf("%s: %v, log: %s", damage, err, log.String())
		}
		if st, err := s.Status(t.Context()); err != nil || !slices.Equal(st.MonthFiles.MissingMonths, []string{f.Oldest.Format("2006-01")}) || st.MonthFiles.Missing != 1 || st.Events != 4-f.Rows {
			t.Errorf("%s: %+v, %v", damage, st, err)
		}
	}
	late := pullOf("img", 2, f.Oldest) // its month must not be rewritten without the missing rows
	late.Owner = "acme"
	mustWrite(t, s, message(2, late))
	repeat(t, s.MoveMonth, time.Now().Add(48*time.Hour))
	repeat(t, s.Roll, time.Now().Add(48*time.Hour))
	if path, _, err := s.Snapshot(t.Context()); !errors.Is(err, ErrMissing) || dirSize(s.ExportDir()) > 0 {
		t.Errorf("Snapshot without the missing rows: %q, %v, %d bytes are left", path, err, dirSize(s.ExportDir()))
	}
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
		if _, c, err := s.SnapshotOfReadable(t.Context()); err != nil || c.Rows != 1 {
			t.Errorf("after the move: %d rows, %v", c.Rows, err)
		}
		if rolled, err := s.Roll(t.Context(), time.Now()); !rolled || err != nil {
			t.Errorf("not rolled up after the move: %v", err)
		}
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
		if err := <-ended; err != nil || len(filesIn(t, s)) > 0 {
			t.Errorf("files %q, %v", filesIn(t, s), err)
		}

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
	if _, err := s.MoveMonth(t.Context(), time.Now().Add(time.Hour)); err != nil || len(filesIn(t, s)) > 0 {
		t.Errorf("files %q, %v", filesIn(t, s), err)
	}
	s.opts.Fault = once("month file written", fail)
	if _, err := s.MoveMonth(t.Context(), time.Now().Add(time.Hour)); err == nil || len(filesIn(t, s)) > 0 {
		t.Errorf("after a failure: files %q, %v", filesIn(t, s), err)
	}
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
		current := !slices.ContainsFunc(s.MonthFiles(), func(f MonthFile) bool { return !f.Current })
		got := fmt.Sprintf("%s of %d events; %d rows in %d files, current: %v", query(t, s, `SELECT count(*) FROM events`), st.Events, st.MonthFiles.Rows, st.MonthFiles.Files, current)
		if got != want || err != nil {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
	write(1, "a", at)
	write(2, "b", at.Add(time.Hour))
	repeat(t, s.MoveMonth, time.Now().AddDate(0, 0, 2))
	write(3, "a", time.Now())
	expect("2 of 2 events; 2 rows in 1 files, current: false")
	s = restart(t, s)
	expect("2 of 2 events; 2 rows in 1 files, current: false")
	if st, _ := s.Status(t.Context()); !st.Oldest.Equal(at) || st.Newest.Year() == at.Year() {
		t.Errorf("events from %v to %v", st.Oldest, st.Newest)
	}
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
	if !strings.Contains(plan, "ANTI") || strings.Contains(plan, "DELIM") {
		t.Errorf("the plan is\n%s", plan)
	}
}

func TestFilesCoverTheirFirstAndLastMoment(t *testing.T) {
	const oldest, newest = 2 * microDay, 4*microDay - 1
	for _, missing := range []bool{false, true} {
		a := monthFileSet{files: map[string]file{"f": {oldest: oldest, newest: newest, missing: missing}}}
		for at, within := range map[int64]bool{oldest - 1: false, oldest: true, newest: true, newest + 1: false} {
			if has, lacks := a.has(at, at), a.lacks(dayOf(at)); has != (within && !missing) || lacks != (within && missing) {
				t.Errorf("missing %v, at %d: has %v, lacks %v", missing, at, has, lacks)
			}
		}
	}
}

// Other programs find an owner's files by this name.
func TestOwnersAreEscapedInPaths(t *testing.T) {
	if got, want := escape("azAZ09-_./:@[`{"), "azAZ09-_.%2F%3A%40%5B%60%7B"; got != want {
		t.Errorf("got %s, want %s", got, want)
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
	succeed(t, os.RemoveAll(damaged.MonthFilesDir()))

	loss, err := GivenUp(t.Context(), damaged.opts, emptyBackup.opts.Dir)
	if loss.Events["2024-03"] != 3 || err != nil {
		t.Errorf("got %v, %v; want 3 events of 2024-03", loss, err)
	}
}

func TestADayWhoseRowsWereGivenUpKeepsItsTotalsUntilItChanges(t *testing.T) {
	changed, unchanged, now := dayOf2024(3, 5), dayOf2024(3, 6), time.Now().Add(48*time.Hour)
	const totals = `SELECT string_agg(n, ' ' ORDER BY day) FROM (SELECT day, sum(downloads) AS n FROM rollup_hours GROUP BY day)`

	s := open(t, Options{})
	mustWrite(t, s, message(1, pullOf("a", 1, changed), pullOf("b", 2, changed), pullOf("a", 3, unchanged), pullOf("b", 4, unchanged)))
	repeat(t, s.MoveMonth, now)
	repeat(t, s.Roll, now)
	succeed(t, os.RemoveAll(s.MonthFilesDir()))
	s = restart(t, s)

	path, contents, err := s.SnapshotOfReadable(t.Context())
	succeed(t, err)
	backup, err := os.ReadFile(path)
	succeed(t, err)
	mustClose(t, s)

	restored := s.opts
	restored.Dir = t.TempDir()
	succeed(t, Unpack(t.Context(), restored, bytes.NewReader(backup), contents))
	succeed(t, AddTo(t.Context(), s.opts, restored.Dir))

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
		if n, err := s.Expire(t.Context(), now); n != 1 || err != nil {
			t.Fatalf("%d days expired, %v", n, err)
		}
		mustClose(t, s)
		return s
	}
	damaged, backup := storeWithOneExpiredDay(), storeWithOneExpiredDay()
	succeed(t, os.RemoveAll(damaged.MonthFilesDir()))

	if loss, err := GivenUp(t.Context(), damaged.opts, backup.opts.Dir); len(loss.Events) > 0 || err != nil {
		t.Errorf("a complete backup lacks %v, %v", loss, err)
	}
}

func TestDaysOfMissingFilesDontExpire(t *testing.T) {
	s, now := openWithMonthFiles(t, Options{Retention: 30 * 24 * time.Hour}, 1), time.Now().Add(48*time.Hour)
	repeat(t, s.Roll, now)
	f, aside := s.MonthFiles()[0], filepath.Join(t.TempDir(), "aside")
	name := s.folder.fileName(f.Path)
	require.NoError(t, os.Rename(name, aside))

	for _, when := range []string{"before a restart", "after it"} {
		if n, err := s.Expire(t.Context(), now); n != 0 || err != nil {
			t.Errorf("%s: %d days expired, %v", when, n, err)
		}
		months := s.MissingMonths()
		if len(months) != 1 || months[0].From.Format(time.DateOnly) != f.Oldest.UTC().Format("2006-01")+"-01" {
			t.Errorf("%s: missing months %v", when, months)
		}
		s = restart(t, s)
	}

	require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.Rename(aside, name)))
	s = restart(t, s)
	if n, err := s.Expire(t.Context(), now); n != 1 || err != nil || s.MissingMonths() != nil {
		t.Errorf("with the file: %d days expired, %v; missing months %v", n, err, s.MissingMonths())
	}
}
