package store

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// expectFailure checks that an error wraps its cause, and names its step and its file once each.
func expectFailure(t *testing.T, err, cause error, step, file string) {
	t.Helper()
	if !errors.Is(err, cause) {
		t.Fatalf("the store's error: got %v, want the cause %v", err, cause)
	}
	for _, part := range []string{step, file} {
		if n := strings.Count(err.Error(), part); n != 1 {
			t.Errorf("%q names %q %d times, want once", err, part, n)
		}
	}
}

func TestErrorsOfTheDatabaseNameTheStepAndTheFile(t *testing.T) {
	s := open(t, Options{})
	mustExec(t, s, "DROP TABLE offsets")
	s = restart(t, s)
	expectFailure(t, s.Err(), ErrUnavailable, "read positions", s.Path())

	// Here, DuckDB names the file itself.
	require.NoError(t, os.WriteFile(s.Path(), []byte(strings.Repeat("no database ", 2000)), 0o600))
	_, err := s.Write(t.Context(), []Message{message(1)})
	expectFailure(t, err, ErrUnavailable, "open database", s.Path())
}

func TestErrorsOfMonthFilesNameTheStepAndTheFile(t *testing.T) {
	s := openWithMonthFiles(t, Options{}, 1)
	path, intact := damageFile(t, s, "a bit that DuckDB doesn't notice")
	mustWrite(t, s, message(2, downloadOf("late", s.MonthFiles()[0].Oldest)))
	move := func() error { return errOf(s.MoveMonth(t.Context(), time.Now().AddDate(0, 0, 2))) }
	expectFailure(t, move(), ErrDamaged, "verify month file", path)

	require.NoError(t, os.Remove(s.folder.fileName(path)))
	expectFailure(t, move(), fs.ErrNotExist, "verify month file", path)

	err := s.HealFile(t.Context(), path, fetching(intact[:100]))
	expectFailure(t, err, ErrDamaged, "replace month file", path)
}

func TestErrorsOfTheFileSystemGetTheStepButNoSecondPath(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, downloadOf("old", time.Now().AddDate(-1, 0, 0))))
	require.NoError(t, os.Remove(s.MonthFilesDir()))
	mustClose(t, s)
	err := Install(s.opts.Dir, t.TempDir())
	expectFailure(t, err, fs.ErrNotExist, "move the restored month files", s.MonthFilesDir())

	s = open(t, s.opts)
	require.NoError(t, os.Remove(s.MonthFilesDir()))
	require.NoError(t, os.WriteFile(s.MonthFilesDir(), nil, 0o600))
	_, err = s.MoveMonth(t.Context(), time.Now().AddDate(0, 0, 2))
	expectFailure(t, err, syscall.ENOTDIR, "write month file", s.MonthFilesDir())

	require.NoError(t, os.Mkdir(filepath.Join(s.opts.Dir, HoldFile), 0o700))
	expectFailure(t, errOf(s.HeldFor()), syscall.EISDIR, "read which archive", HoldFile)
}
