package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Kinds of damage that keep a file's size, and its first and last bytes.
var damages = map[string]func(content []byte){
	"a bit that DuckDB doesn't notice": func(b []byte) { b[bytes.LastIndex(b, []byte("DuckDB"))] ^= 1 },
	"a sector of the rows":             func(b []byte) { clear(b[4:516]) },
	"a sector of the footer":           func(b []byte) { clear(b[len(b)-2000 : len(b)-8]) },
}

// damageFile changes the first month file, and returns its path and what it had.
func damageFile(t *testing.T, s *Store, kind string) (path string, intact []byte) {
	t.Helper()
	path = s.MonthFiles()[0].Path
	intact, err := os.ReadFile(s.folder.fileName(path))
	require.NoError(t, err)

	damaged := slices.Clone(intact)
	damages[kind](damaged)
	require.NoError(t, os.WriteFile(s.folder.fileName(path), damaged, 0o600))
	return path, intact
}

func fetching(content []byte) func(io.Writer) error {
	return func(w io.Writer) error { return errOf(w.Write(content)) }
}

func TestADamagedFileIsMissingUntilAVerifiedOneReplacesIt(t *testing.T) {
	s := openWithMonthFiles(t, Options{}, 1)
	for kind := range damages {
		path, intact := damageFile(t, s, kind)
		if _, _, err := s.Snapshot(t.Context()); !errors.Is(err, ErrMissing) {
			t.Errorf("%s: a copy for another node: %v, want %v", kind, err, ErrMissing)
		}
		s = restart(t, s)
		expectRows(t, s, "SELECT count(*) FROM events", "1")

		other := slices.Clone(intact)
		other[10]++
		err := s.HealFile(t.Context(), path, fetching(other))
		assert.ErrorIs(t, err, ErrDamaged, "%s: healing with a damaged copy", kind)
		assert.True(t, s.Partial(), "%s: the file is still missing after healing with a damaged copy", kind)

		require.NoError(t, s.HealFile(t.Context(), path, fetching(intact)))
		expectRows(t, s, "SELECT count(DISTINCT e::VARCHAR) FROM events e", "2")
		if files := filesIn(t, s); len(files) != 1 {
			t.Errorf("%s: files: %q, want one", kind, files)
		}
	}
}

func TestARunningStoreNoticesWhatHappensToItsFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openWithMonthFiles(t, Options{}, 1)
		path, intact := damageFile(t, s, "a bit that DuckDB doesn't notice")
		serve(t, s)
		expectAfter := func(d time.Duration, events string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			expectRows(t, s, "SELECT count(*) FROM events", events)
		}
		putBack := func() {
			require.NoError(t, os.WriteFile(s.folder.fileName(path), intact, 0o600))
			expectAfter(presenceInterval, "2")
		}

		expectAfter(0, "1")
		putBack()

		require.NoError(t, os.Remove(s.folder.fileName(path)))
		expectAfter(presenceInterval, "1")
		putBack()

		damageFile(t, s, "a sector of the rows")
		if _, err := s.Hash(t.Context()); err == nil {
			t.Fatal("the damaged file can be read")
		}
		expectAfter(0, "1")
	})
}

func TestDamageIsNotRewrittenWithANewChecksum(t *testing.T) {
	s := openWithMonthFiles(t, Options{}, 1)
	damageFile(t, s, "a bit that DuckDB doesn't notice")
	mustWrite(t, s, message(2, downloadOf("late", s.MonthFiles()[0].Oldest)))

	if _, err := s.MoveMonth(t.Context(), time.Now().AddDate(0, 0, 2)); !errors.Is(err, ErrDamaged) {
		t.Errorf("the move returned %v, want %v", err, ErrDamaged)
	}
}

func TestTotalsAreNotComputedFromADamagedFile(t *testing.T) {
	s := openWithMonthFiles(t, Options{}, 1)
	repeat(t, s.Roll, time.Now())
	damageFile(t, s, "a bit that DuckDB doesn't notice")
	mustWrite(t, s, message(2, downloadOf("late", s.MonthFiles()[0].Oldest)))

	if _, err := s.Roll(t.Context(), time.Now()); !errors.Is(err, ErrDamaged) {
		t.Errorf("the rollup returned %v, want %v", err, ErrDamaged)
	}
}

func TestOlderFilesTakeTheChecksumOfTheArchive(t *testing.T) {
	s := openWithMonthFiles(t, Options{HasArchive: true}, 1)
	listed := s.MonthFiles()[0].SHA256
	downgradeTo12(t, s)
	path, _ := damageFile(t, s, "a bit that DuckDB doesn't notice")
	s = restart(t, s)

	require.NoError(t, s.VerifyFiles(t.Context()))
	require.NoError(t, s.VerifyFile(t.Context(), path, listed))
	f := s.MonthFiles()[0]
	assert.True(t, f.Missing, "the damaged file counts as missing")
	assert.Equal(t, listed, f.SHA256, "checksum of the file")
}

func TestARestoreKeepsTheDatabaseOfADamagedFile(t *testing.T) {
	for kind, hasChecksum := range map[string]bool{"a sector of the rows": true, "a sector of the footer": false} {
		s := openWithMonthFiles(t, Options{}, 1)
		backup := newCopies(t, s).rebuild()
		mustWrite(t, s, message(2, downloadOf("after the backup", time.Now())))
		if !hasChecksum {
			downgradeTo12(t, s)
		}
		damageFile(t, s, kind)

		expectRows(t, restoreInto(t, s, backup), "SELECT count(DISTINCT e::VARCHAR) FROM events e", "3")
	}
}

func TestEachFileIsVerifiedWithinAMonth(t *testing.T) {
	for files, perDay := range map[int]int{2: 2, 20: 7, 600: 20} {
		sizes := map[string]int64{}
		for i := range files {
			sizes[fmt.Sprint(i)] = 10_000_000
		}

		dir, seen := t.TempDir(), map[string]bool{}
		for range 30 {
			next := openFileWatch(dir, nil).takeTurn(sizes)
			if len(next) != perDay {
				t.Fatalf("%d of %d files have their turn, want %d", len(next), files, perDay)
			}
			for _, name := range next {
				seen[name] = true
			}
		}
		if len(seen) != files {
			t.Errorf("%d of %d files were verified", len(seen), files)
		}
	}
}

func TestADamagedFileThatNoBackupReplacesIsNotGivenUp(t *testing.T) {
	s, emptyBackup := openWithMonthFiles(t, Options{}, 1), open(t, Options{})
	path, _ := damageFile(t, s, "a bit that DuckDB doesn't notice")
	mustClose(t, s)
	mustClose(t, emptyBackup)

	require.NoError(t, AddTo(t.Context(), s.opts, emptyBackup.opts.Dir))
	loss, err := GivenUp(t.Context(), s.opts, emptyBackup.opts.Dir)
	require.NoError(t, err)
	assert.Equal(t, []string{s.folder.fileName(path)}, loss.Files, "damaged files that the backup doesn't replace")
}

func TestAReadableCopyWithAWrongChecksumReplacesNothing(t *testing.T) {
	s := openWithMonthFiles(t, Options{}, 1)
	path, copied := damageFile(t, s, "a sector of the rows")
	require.NoError(t, s.VerifyFiles(t.Context()))
	before, err := checksumOf(s.folder.fileName(path))
	require.NoError(t, err)

	damages["a bit that DuckDB doesn't notice"](copied)
	if err := s.HealFile(t.Context(), path, fetching(copied)); !errors.Is(err, ErrDamaged) {
		t.Errorf("error of healing a file from a copy with a wrong checksum: got %v, want %v", err, ErrDamaged)
	}
	after, err := checksumOf(s.folder.fileName(path))
	require.NoError(t, err)
	assert.Equal(t, before, after, "checksum of the file, which must not be replaced")
}
