package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive/delta"
	"github.com/tallygate/tallygate/analytics/archive/engines"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

// fakeStore is a store with generated month files.
type fakeStore struct {
	Store
	dir  string
	list []store.MonthFile
}

func (m *fakeStore) MonthFilesDir() string                           { return m.dir }
func (m *fakeStore) ExportDir() string                               { return m.dir }
func (m *fakeStore) MonthFiles() []store.MonthFile                   { return m.list }
func (m *fakeStore) RecentDays(context.Context) ([]store.Day, error) { return nil, nil }

func (m *fakeStore) Summary(context.Context) (status.Summary, error)     { return status.Summary{}, nil }
func (m *fakeStore) Positions(context.Context) ([]store.Position, error) { return nil, nil }
func (m *fakeStore) TotalsStamp(context.Context) (string, error)         { return "0123456789abcdef", nil }

func (m *fakeStore) VerifyFile(context.Context, string, string) error { return nil }

func (m *fakeStore) HealFile(context.Context, string, func(io.Writer) error) error { return nil }

func (m *fakeStore) HoldRows(bool) error      { return nil }
func (m *fakeStore) HoldFor(string) error     { return nil }
func (m *fakeStore) HeldFor() (string, error) { return "", nil }

func (m *fakeStore) CurrentNames(context.Context) (map[report.Subject]report.Subject, error) {
	return nil, nil
}

func (m *fakeStore) WriteTotals(context.Context) (string, error) {
	path := filepath.Join(m.dir, "totals")
	return path, os.WriteFile(path, []byte("totals"), 0o600)
}

// eventFiles returns the files of an archive, without those that only a restore or the table reads.
func eventFiles(t *testing.T, dir string) []string {
	t.Helper()
	return slices.DeleteFunc(listFiles(t, dir), func(name string) bool { return strings.HasPrefix(name, restoreDir) || isOfTable(name) })
}

func isOfTable(name string) bool {
	return strings.HasPrefix(name, delta.LogDir) || strings.HasPrefix(name, daysDir) || strings.HasPrefix(name, engines.NamesDir)
}

func (m *fakeStore) add(t *testing.T, n int, size int) {
	t.Helper()
	name := fmt.Sprintf("owner=acme/month=2026-%02d/01a20f0a-4ea3-7f26-bf1b-%012d.parquet", n%12+1, n)
	full := filepath.Join(m.dir, filepath.FromSlash(name))
	require.NoError(t, os.MkdirAll(filepath.Dir(full), 0o700))
	content := []byte(strings.Repeat(fmt.Sprintf("%08d", n), size/8))
	require.NoError(t, os.WriteFile(full, content, 0o600))
	m.list = append(m.list, store.MonthFile{Path: name, Rows: 1, Bytes: int64(len(content)), SHA256: fmt.Sprintf("%x", sha256.Sum256(content))})
}

// check compares the bucket with the files.
func (m *fakeStore) check(t *testing.T, to Destination) {
	t.Helper()
	present, err := to.List(t.Context(), "owner=")
	require.NoError(t, err)
	assert.Len(t, present, len(m.list), "month files in the bucket")

	for _, f := range m.list {
		want, err := os.ReadFile(filepath.Join(m.dir, filepath.FromSlash(f.Path)))
		require.NoError(t, err)
		got, err := to.Read(t.Context(), f.Path)
		require.NoError(t, err, "reading %s from the bucket", f.Path)
		assert.Equal(t, string(want), string(got), "content of %s in the bucket", f.Path)
	}
}

// hookedDestination calls before ahead of each change. If before returns an error, the change
// fails.
type hookedDestination struct {
	Destination
	before func(name string) error
}

func (h *hookedDestination) Add(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	if err := h.before(name); err != nil {
		return err
	}
	return h.Destination.Add(ctx, name, from, size)
}

func (h *hookedDestination) Replace(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	if err := h.before(name); err != nil {
		return err
	}
	return h.Destination.Replace(ctx, name, from, size)
}

// withoutSummary spares a round its most expensive query. The summary is only shown to people, and decides nothing.
type withoutSummary struct{ Store }

func (withoutSummary) Summary(context.Context) (status.Summary, error) { return status.Summary{}, nil }

// newArchive returns an archive whose lists have an empty summary.
func newArchive(t *testing.T, to Destination, node string, s Store, kept time.Duration) *Archive {
	return newArchiveWithSummary(t, to, node, withoutSummary{s}, kept)
}

func newArchiveWithSummary(t *testing.T, to Destination, node string, s Store, kept time.Duration) *Archive {
	a := NewArchive(Options{
		Destination: to, Node: node, Dir: t.TempDir(), Store: s, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	return withNodeRetention(a, kept)
}

// withSettings changes the retentions, as a restart of the node would.
func withSettings(a *Archive, s retention.Settings) *Archive {
	a.opts.Retention = retention.Open(retention.Options{
		Settings: s, Dir: a.opts.Dir, Clock: func(time.Time) (time.Time, error) { return a.opts.Now(), nil },
	})
	return a
}

// withNodeRetention changes the node's retention at once. The archive keeps what it has stored.
func withNodeRetention(a *Archive, kept time.Duration) *Archive {
	return withSettings(a, retention.Settings{Node: &kept})
}

// settle makes a round, and another when no query of the table reads the files that the first has replaced.
func settle(t *testing.T, a *Archive) {
	t.Helper()
	require.NoError(t, a.Sync(t.Context()))

	a.opts.Now = func() time.Time { return time.Now().Add(2 * delta.Grace) }
	defer func() { a.opts.Now = time.Now }()
	require.NoError(t, a.Sync(t.Context()))
}

func TestSyncCopiesAndRemovesFiles(t *testing.T) {
	s3, _ := newBucket(t)
	writes, fail := 0, ""
	to := &hookedDestination{s3, func(name string) error {
		if name != listFile && !isOfTable(name) {
			writes++
		}
		if fail != "" && strings.Contains(name, fail) {
			return errTest
		}
		return nil
	}}
	m := &fakeStore{dir: t.TempDir()}
	m.add(t, 1, 1000)
	m.add(t, 2, 2000)
	a := newArchive(t, to, "n1", m, 0)
	require.NoError(t, a.Sync(t.Context()))
	m.check(t, to)

	// After a restart, nothing is copied again. Another node must not write to the bucket.
	writes = 0
	require.NoError(t, newArchive(t, to, "n1", m, 0).Sync(t.Context()))
	assert.Zero(t, writes, "writes after a restart")

	assert.ErrorIs(t, newArchive(t, to, "n2", m, 0).Sync(t.Context()), ErrOther, "another node")
	assert.Zero(t, writes, "writes of another node")

	// If copying a file fails, no file is removed.
	m.list = m.list[1:]
	for n := 3; n < 7; n++ {
		m.add(t, n, 5000)
	}
	fail = "000000000005"
	assert.ErrorIs(t, a.Sync(t.Context()), errTest)
	st := a.Status()
	assert.Equal(t, 4, st.Files, "copied files after a failed copy")
	assert.Equal(t, 1, st.Pending, "pending files after a failed copy")
	assert.NotEmpty(t, st.Error, "error in the status after a failed copy")
	assert.False(t, st.Updated.IsZero(), "the status has lost the time of the last update")

	present, err := to.List(t.Context(), "owner=")
	require.NoError(t, err)
	assert.Len(t, present, 5, "month files in the bucket after a failed copy")

	fail, writes = "", 0
	require.NoError(t, a.Sync(t.Context()))
	assert.Equal(t, 1, writes, "writes in the round after the failure")

	settle(t, a)
	m.check(t, to)

	// An incomplete object is replaced.
	require.NoError(t, s3.Replace(t.Context(), m.list[1].Path, strings.NewReader("short"), 5))
	require.NoError(t, a.Sync(t.Context()))
	m.check(t, to)

	// Other files are kept, and so are copies of files that the node has lost.
	require.NoError(t, s3.Add(t.Context(), "owner=acme/notes.txt", strings.NewReader("x"), 1))
	m.list[0].Missing, m.list[0].Bytes = true, 0
	require.NoError(t, a.Sync(t.Context()))
	for _, name := range []string{"owner=acme/notes.txt", m.list[0].Path} {
		if _, err := to.Read(t.Context(), name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOnlyOneNodeCopiesToABucket(t *testing.T) {
	s3, _ := newBucket(t)
	// Both nodes check for a claim before either writes its own.
	var arrived sync.WaitGroup
	arrived.Add(2)
	var n atomic.Int32
	to := &hookedDestination{s3, func(name string) error {
		if name == claimFile && n.Add(1) <= 2 {
			arrived.Done()
			arrived.Wait()
		}
		return nil
	}}
	errs := make(chan error)
	for _, node := range []string{"n1", "n2"} {
		m := &fakeStore{dir: t.TempDir()}
		m.add(t, 1, 1000)
		a := newArchive(t, to, node, m, 0)
		go func() { errs <- a.Sync(t.Context()) }()
	}
	one, other := <-errs, <-errs
	if one != nil {
		one, other = other, one
	}
	require.NoError(t, one, "one of the two nodes must succeed")
	assert.ErrorIs(t, other, ErrOther, "the other node")
}

// A database that can't be opened has no files, and a new one has different files.
func TestSyncKeepsObjectsWhenTheStoreIsEmpty(t *testing.T) {
	to, _ := newBucket(t)
	m := &fakeStore{dir: t.TempDir()}
	for n := range 3 {
		m.add(t, n, 1000)
	}
	copyAll := func(retention time.Duration) {
		t.Helper()
		settle(t, newArchive(t, to, "n1", m, retention))
	}
	copyAll(0)
	all := m.list
	m.list = nil
	copyAll(100 * 365 * 24 * time.Hour)
	m.list = all
	m.check(t, to)

	// A rewritten month replaces the old file, even if it was rewritten before a restart.
	m.list = all[1:]
	m.add(t, 12, 1000) // the same month as the first file
	copyAll(0)
	m.check(t, to)

	// Not if the node has lost the new file.
	all = slices.Clone(m.list)
	m.add(t, 24, 1000)
	m.list = m.list[3:]
	m.list[0].Missing = true
	copyAll(0)
	m.list = all
	m.check(t, to)
}

func TestArchiveIsCopiedRegularlyAndSoonAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, _ := newDirectory(t)
		m, begun := &fakeStore{dir: t.TempDir()}, time.Now()
		m.add(t, 1, 800)
		a := newArchive(t, &hookedDestination{to, func(string) error {
			if time.Since(begun) < 6*time.Minute {
				return errTest
			}
			return nil
		}}, "n1", m, 0)
		go a.Serve(t.Context())
		for _, want := range []struct {
			minute int
			status.Archive
		}{
			{9, status.Archive{Pending: 1, Error: "write _tallygate.json: test", FailingSince: begun}},
			{29, status.Archive{Files: 1, Updated: begun.Add(10*time.Minute + firstRetry)}},
			{31, status.Archive{Files: 1, Updated: begun.Add(30*time.Minute + firstRetry)}},
		} {
			time.Sleep(time.Duration(want.minute)*time.Minute - time.Since(begun))
			if got := a.Status(); fmt.Sprint(got) != fmt.Sprint(want.Archive) {
				t.Errorf("after %d minutes: got %+v, want %+v", want.minute, got, want.Archive)
			}
		}
	})
}

func openStore(t *testing.T, o store.Options) *store.Store {
	t.Helper()
	o.Dir, o.Threads, o.MemoryLimit, o.Logger = cmp.Or(o.Dir, t.TempDir()), 1, 256<<20, slog.New(slog.NewTextHandler(t.Output(), nil))
	s, err := store.Open(o)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })
	return s
}

// repeat takes a step of maintenance until there is nothing to do.
func repeat(t *testing.T, step func(context.Context, time.Time) (bool, error), now time.Time) (err error) {
	for more := true; more && err == nil; {
		more, err = step(t.Context(), now)
	}
	return err
}

// expectEvents checks that the files below dir have each of n events once.
func expectEvents(t *testing.T, what, dir string, n int) {
	t.Helper()
	db, err := sql.Open("duckdb", "?threads=1")
	require.NoError(t, err)
	defer db.Close()

	var files []string
	for _, name := range eventFiles(t, dir) {
		if strings.HasSuffix(name, ".parquet") {
			files = append(files, "'"+filepath.Join(dir, name)+"'")
		}
	}

	var rows, events int
	err = db.QueryRowContext(t.Context(), `SELECT count(*), count(DISTINCT id) FROM read_parquet([`+strings.Join(files, ", ")+`], hive_partitioning = true) WHERE owner IN ('acme', 'other')`).Scan(&rows, &events)
	require.NoError(t, err, what)
	assert.Equal(t, n, rows, "%s: rows in the archive", what)
	assert.Equal(t, n, events, "%s: distinct events in the archive", what)
}

// While events are written, moved and rewritten in the store, the files in the bucket contain each
// event once, with the same columns.
func TestBucketContainsEachEventOnce(t *testing.T) {
	s := openStore(t, store.Options{})
	now := time.Now().UTC()
	sequence := uint64(0)
	write := func(owner string, times ...time.Time) {
		t.Helper()
		var events []*event.Event
		for _, at := range times {
			sequence++
			events = append(events, &event.Event{ID: [16]byte{15: byte(sequence)}, Time: at, Type: event.BinaryDownload, Owner: owner, PackageID: "p", Countable: true})
		}
		_, err := s.Write(t.Context(), []store.Message{{Node: "n", Incarnation: [16]byte{1}, Sequence: sequence, Events: events}})
		require.NoError(t, err)
	}
	to, dir := newDirectory(t)
	a := newArchive(t, to, "n1", s, 0)
	check := func(what string, files int) {
		t.Helper()
		if err := a.Sync(t.Context()); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		list := slices.DeleteFunc(eventFiles(t, dir), func(name string) bool { return name == claimFile })
		if len(list) != files {
			t.Errorf("%s: %d files, want %d: %v", what, len(list), files, list)
		}
		expectEvents(t, what, dir, int(sequence))
	}
	old := now.AddDate(0, -6, 0)
	write("acme", old, old.Add(time.Second), now)
	write("other", now)
	check("new events", 3)
	write("acme", now)
	check("a later event of the same day", 3)
	require.NoError(t, repeat(t, s.MoveMonth, now.AddDate(0, 0, 2)))
	require.Len(t, s.MonthFiles(), 1, "month files")
	check("after a month was moved", 3)
	write("acme", old.Add(time.Minute))
	check("a late event of that month", 4)

	// A finished day is written again only if its events have changed.
	yesterday := now.AddDate(0, 0, -1)
	write("acme", yesterday)
	rolledYesterday := func() (day store.Day) {
		t.Helper()
		require.NoError(t, repeat(t, s.Roll, now.AddDate(0, 0, 1)))
		list, err := s.RecentDays(t.Context())
		require.NoError(t, err)
		for _, day = range list {
			if strings.Contains(day.Path, yesterday.Format(time.DateOnly)) {
				return day
			}
		}
		t.Fatalf("no day %v in %v", yesterday, list)
		return day
	}
	check("an event of yesterday", 5)
	name := filepath.Join(dir, recentDir, rolledYesterday().Path)
	check("the totals of yesterday", 5)
	for later, rewritten := range map[time.Duration]bool{2 * clockSkew: false, clockSkew / 2: true} {
		written := time.Now().Add(later)
		require.NoError(t, os.Chtimes(name, written, written))
		before, err := os.Stat(name)
		require.NoError(t, err)

		check("no new events", 5)
		after, err := os.Stat(name)
		require.NoError(t, err)
		assert.Equal(t, rewritten, !os.SameFile(before, after), "a file dated %v from now is rewritten", later)
	}
	write("acme", yesterday)
	check("a late event of yesterday", 5)
}

// A large month is moved in several steps. If the move is interrupted, the bucket still has each event
// once.
func TestBucketContainsEachEventOnceAfterAnInterruptedMove(t *testing.T) {
	written := 0
	s := openStore(t, store.Options{FileRows: 10, Fault: func(step string) error {
		if step == "month file written" {
			if written++; written == 2 {
				return errTest
			}
		}
		return nil
	}})
	now := time.Now().UTC()
	day := now.AddDate(0, -6, 0).Truncate(24 * time.Hour)
	var events []*event.Event
	for i := range 30 {
		events = append(events, &event.Event{
			ID: [16]byte{15: byte(i + 1)}, Time: day.Add(time.Duration(i) * time.Minute), Type: event.BinaryDownload,
			Owner: "acme", PackageID: fmt.Sprintf("p%d", i/10), Countable: true,
		})
	}
	_, err := s.Write(t.Context(), []store.Message{{Node: "n", Incarnation: [16]byte{1}, Sequence: 1, Events: events}})
	require.NoError(t, err)
	require.NoError(t, repeat(t, s.Roll, now))
	to, dir := newDirectory(t)
	a := newArchive(t, to, "n1", s, 0)
	for _, step := range []string{"before the move", "after an interrupted move", "after the move"} {
		settle(t, a)
		expectEvents(t, step, dir, 30)
		for _, name := range listFiles(t, filepath.Join(dir, recentDir)) { // as if they had been written hours after the totals
			later := time.Now().Add(2 * clockSkew)
			require.NoError(t, os.Chtimes(filepath.Join(dir, recentDir, name), later, later))
		}
		err := repeat(t, s.MoveMonth, now.AddDate(0, 0, 2))
		if step == "before the move" {
			require.ErrorIs(t, err, errTest, "the first move must be interrupted")
			require.Len(t, s.MonthFiles(), 1, "month files after the interrupted move")
		}

		copied := filepath.Join(t.TempDir(), "copy")
		for last, ended := 0, false; !ended; last += 2 { // the next copy is interrupted, and the node restarts
			require.NoError(t, errors.Join(os.RemoveAll(copied), os.CopyFS(copied, os.DirFS(dir))))
			again, err := Open(copied, "")
			require.NoError(t, err)
			err = newArchive(t, &stoppingDestination{Destination: again, last: last}, "n1", s, 0).Sync(t.Context())
			ended = err == nil
			settle(t, newArchive(t, again, "n1", s, 0))
			expectEvents(t, fmt.Sprintf("%s, copied up to step %d", step, last), copied, 30)
		}
	}
}

func TestFilesThatAppearDuringASyncAreCopied(t *testing.T) {
	to, _ := newDirectory(t)
	m := &fakeStore{dir: t.TempDir()}
	m.add(t, 1, 800)
	a := newArchive(t, &hookedDestination{to, func(name string) error {
		if name == m.list[0].Path {
			m.add(t, 2, 800)
		}
		return nil
	}}, "n1", m, 0)
	require.NoError(t, a.Sync(t.Context()))
	m.check(t, to)
	st := a.Status()
	assert.Equal(t, 2, st.Files, "copied files")
	assert.Zero(t, st.Pending, "pending files")
}
