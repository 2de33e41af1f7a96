package durable

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWriteFileLeavesAPrivateFileOrNothing(t *testing.T) {
	dir := t.TempDir()
	path, blocked := filepath.Join(dir, "file"), filepath.Join(dir, "directory")
	require.NoError(t, errors.Join(os.WriteFile(path, []byte("older"), 0o644), WriteFile(path, []byte("new")), os.Mkdir(blocked, 0o700)))
	b, _ := os.ReadFile(path)
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 || string(b) != "new" {
		t.Errorf("got %q, %v, %v", b, info, err)
	}
	if WriteFile(blocked, nil) == nil {
		t.Error("replaced a directory")
	}
	err := errors.Join(Remove(path), Remove(path))
	if left, _ := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("got %v, and the entries %v; want only the directory", err, left)
	}
}

func TestLockIsExclusiveUntilItIsClosed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	for range 2 {
		held, err := Lock(path)
		require.NoError(t, err)
		if _, err := Lock(path); err == nil {
			t.Error("locked twice")
		}
		held.Close()
	}
}

func TestOnlyAMissingJSONFileIsNoError(t *testing.T) {
	dir, got := t.TempDir(), 1
	path := filepath.Join(dir, "file")
	if err := ReadJSON(path, &got); err != nil || got != 1 {
		t.Errorf("missing file: got %d, %v", got, err)
	}
	if err := errors.Join(WriteJSON(path, 2), ReadJSON(path, &got)); err != nil || got != 2 {
		t.Errorf("got %d, %v; want 2", got, err)
	}
	if WriteJSON(path, func() {}) == nil || ReadJSON(path, new(string)) == nil || ReadJSON(dir, &got) == nil || Remove(dir) == nil {
		t.Error("an error is lost")
	}
}
