package store

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// openArchived returns a store with one event on each of n days whose months moved to files, and
// one current event in the table.
func openArchived(t *testing.T, o Options, n int) *Store {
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
	repeat(t, s.Archive, time.Now().AddDate(0, 0, 2))
	return s
}

func TestOldMonthsMoveToFilesInHiveLayout(t *testing.T) {
	s := openArchived(t, Options{}, 9)
	if got := query(t, s, `SELECT (SELECT count(*) FROM events_raw), (SELECT count(*) FROM events_archived), (SELECT count(*) FROM events)`); got != "1,9,10" {
		t.Errorf("rows in the table, in files and in total: %s, want 1,9,10", got)
	}
	for _, f := range s.Archived() {
		if !strings.HasPrefix(f.Path, "owner=acme/month=20") || f.Missing || !f.Current {
			t.Errorf("%+v", f)
		}
		name := literal(filepath.Join(s.ArchiveDir(), f.Path))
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
	s := open(t, Options{ArchiveRows: 3})
	begin := time.Date(2024, 3, 31, 12, 0, 0, 0, time.UTC)
	var events []*event.Event
	for i, image := range []string{"a", "b", "b", "b", "b", "b", "b", "b", "c", "d"} {
		e := pullOf(image, byte(i), begin.Add(time.Duration(i)*time.Hour))
		e.Owner = "acme"
		events = append(events, e)
	}
	mustWrite(t, s, message(1, events...))
	repeat(t, s.Archive, time.Now().Add(48*time.Hour))
	got := query(t, s, `SELECT string_agg(packages, ' ' ORDER BY packages) FROM (SELECT string_agg(package_id, '' ORDER BY time) AS packages FROM events_archived GROUP BY file)`)
	if want := "a b bbb bbb cd"; got != want {
		t.Errorf("files with rows of %q, want %q", got, want)
	}
}

func TestLateRowsMoveToFilesAfterADay(t *testing.T) {
	s := openArchived(t, Options{}, 3)
	files := len(s.Archived())
	late := pullOf("img0", 99, time.Now().UTC().AddDate(0, -8, 0))
	late.Owner = "acme"
	mustWrite(t, s, message(2, late))
	for now, want := range map[time.Duration]string{0: "2,5", 11 * time.Minute: "2,5"} {
		if moved, err := s.Archive(t.Context(), time.Now().Add(now)); err != nil || moved {
			t.Errorf("after %v: %v, %v", now, moved, err)
		}
		if got := query(t, s, `SELECT (SELECT count(*) FROM events_raw), (SELECT count(*) FROM events)`); got != want {
			t.Errorf("after %v: %s, want %s", now, got, want)
		}
	}
	if moved, err := s.Archive(t.Context(), time.Now().Add(25*time.Hour)); err != nil || !moved {
		t.Fatal(moved, err)
	}
	if got := query(t, s, `SELECT (SELECT count(*) FROM events_raw), (SELECT count(*) FROM events)`); got != "1,5" || len(s.Archived()) != files {
		t.Errorf("a day later: %s, %d files, want %d", got, len(s.Archived()), files)
	}
	// The replaced file stays for a while, because queries may still be reading it.
	count := func() (n int) {
		names, err := filepath.Glob(filepath.Join(s.ArchiveDir(), "*", "*", "*.parquet"))
		if err != nil {
			t.Fatal(err)
		}
		return len(names)
	}
	if n := count(); n != files+1 {
		t.Errorf("%d files on disk", n)
	}
	repeat(t, s.Archive, time.Now().Add(27*time.Hour))
	if n := count(); n != files {
		t.Errorf("%d files on disk after the grace period", n)
	}
}

func TestLeftoverFilesAreRemovedAtStart(t *testing.T) {
	dir := t.TempDir()
	s := openArchived(t, Options{Dir: dir}, 3)
	leftover := filepath.Join(s.ArchiveDir(), "owner=x", "month=2026-01", "a.parquet")
	if err := os.MkdirAll(filepath.Dir(leftover), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{leftover + deletableSuffix, leftover} { // what an interrupted move leaves
		if err := os.WriteFile(name, []byte("half"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	s = open(t, Options{Dir: dir})
	if _, err := os.Stat(filepath.Dir(filepath.Dir(leftover))); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
	if got := query(t, s, `SELECT count(*) FROM events`); got != "4" {
		t.Errorf("%s rows, want 4", got)
	}
}

func TestFilesOfAnotherDatabaseAreKept(t *testing.T) {
	for name, before := range map[string]func(*testing.T, *Store){ // prepares the other database
		"a new one": func(*testing.T, *Store) {},
		"an older one": func(t *testing.T, s *Store) {
			mustWrite(t, s, message(1, pullOf("img", 1, time.Now())))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, older := t.TempDir(), ""
			s := open(t, Options{Dir: dir})
			before(t, s)
			if err := s.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			if name == "an older one" {
				older = s.Path() + ".old"
				content, err := os.ReadFile(s.Path())
				if err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(older, content, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			s = open(t, Options{Dir: dir})
			e := pullOf("img", 2, time.Now().AddDate(0, -8, 0))
			mustWrite(t, s, message(2, e))
			repeat(t, s.Archive, time.Now().AddDate(0, 0, 2))
			files := s.Archived()
			if err := s.Close(t.Context()); err != nil || len(files) != 1 {
				t.Fatal(files, err)
			}
			if err := os.Remove(s.Path()); err != nil {
				t.Fatal(err)
			}
			if older != "" {
				if err := os.Rename(older, s.Path()); err != nil {
					t.Fatal(err)
				}
			}
			var log strings.Builder
			s = open(t, Options{Dir: dir, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			kept, err := filepath.Glob(s.ArchiveDir() + ".unrecorded-*/" + files[0].Path)
			if err != nil || len(kept) != 1 || !strings.Contains(log.String(), "moved archive files aside") {
				t.Errorf("kept %q, %v, log: %s", kept, err, log.String())
			}
			if left, err := os.ReadDir(s.ArchiveDir()); err != nil || len(left) != 0 {
				t.Errorf("remaining files %v, %v", left, err)
			}
		})
	}
}

func TestMissingAndDamagedFilesAreReported(t *testing.T) {
	for name, damage := range map[string]func(string) error{
		"removed":   os.Remove,
		"truncated": func(name string) error { return os.Truncate(name, 100) },
		"changed": func(name string) error {
			st, err := os.Stat(name)
			if err != nil {
				return err
			}
			return os.WriteFile(name, make([]byte, st.Size()), 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := openArchived(t, Options{Dir: dir}, 3)
			f := s.Archived()[0]
			full := filepath.Join(s.ArchiveDir(), f.Path)
			content, err := os.ReadFile(full)
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := damage(full); err != nil {
				t.Fatal(err)
			}
			var log strings.Builder
			s = open(t, Options{Dir: dir, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			if !strings.Contains(log.String(), "level=ERROR") || !strings.Contains(log.String(), f.Path) {
				t.Errorf("log: %s", log.String())
			}
			if st, err := s.Status(t.Context()); err != nil || st.Archived.Missing != 1 || st.Events != 4-f.Rows {
				t.Errorf("%+v, %v", st, err)
			}
			mustWrite(t, s, message(2, pullOf("img", 2, time.Now())))
			repeat(t, s.Archive, time.Now().Add(48*time.Hour))
			repeat(t, s.Roll, time.Now().Add(48*time.Hour))
			if path, _, err := s.Snapshot(t.Context()); !errors.Is(err, ErrMissing) {
				t.Errorf("Snapshot without the missing rows: %q, %v", path, err)
			}
			if err := s.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := os.MkdirAll(filepath.Dir(full), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(full, content, 0o600); err != nil {
				t.Fatal(err)
			}
			s = open(t, Options{Dir: dir})
			if got := query(t, s, `SELECT count(*) FROM events`); got != "5" {
				t.Errorf("%s rows after the file was restored, want 5", got)
			}
			repeat(t, s.Roll, time.Now().Add(48*time.Hour))
			if got := query(t, s, `SELECT sum(downloads) FROM rollup_hours`); got != "5" {
				t.Errorf("%s downloads in rollups after the file was restored, want 5", got)
			}
		})
	}
}

func TestSnapshotsIncludeArchivedRows(t *testing.T) {
	s := openArchived(t, Options{}, 6)
	path, contents, err := s.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := query(t, s, `SELECT count(*), max(time) FROM events`)
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	other := openArchived(t, Options{}, 2)
	received, err := other.Receive(f)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := other.Verify(t.Context(), received, contents); err != nil {
		t.Fatal(err)
	}
	if err := other.Restore(t.Context(), received, func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	check := func(when string) {
		t.Helper()
		if got := query(t, other, `SELECT count(*), max(time) FROM events`); got != want {
			t.Errorf("%s: %s, want %s", when, got, want)
		}
		a, err := s.Hash(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if b, err := other.Hash(t.Context()); err != nil || a != b {
			t.Errorf("%s: hash %s, want %s, %v", when, b, a, err)
		}
	}
	check("after restoring")
	repeat(t, other.Archive, time.Now().Add(48*time.Hour))
	check("after moving to files")
}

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
	if got := query(t, s, `SELECT (SELECT count(*) FROM events), (SELECT sum(downloads) FROM daily), (SELECT count(*) FROM rolled_days WHERE expired)`); got != "3,4,1" {
		t.Errorf("rows, downloads including rollups, expired days: %s, want 3,4,1", got)
	}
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
	if _, err := s.writer.ExecContext(t.Context(), `UPDATE rolled_days SET built = built + INTERVAL 3 YEAR`); err != nil {
		t.Fatal(err)
	}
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
	if n := query(t, s, "SELECT count(*) FROM events"); n != "1" {
		t.Errorf("%s events are left, want 1", n)
	}
}
