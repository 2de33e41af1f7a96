package durable

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestWriteFileLeavesAPrivateFileOrNothing(t *testing.T) {
	dir := t.TempDir()
	path, blocked := filepath.Join(dir, "file"), filepath.Join(dir, "directory")
	require.NoError(t, errors.Join(os.WriteFile(path, []byte("older"), 0o644), WriteFile(path, []byte("new")), os.Mkdir(blocked, 0o700)))
	b, _ := os.ReadFile(path)
	info, err := os.Stat(path)
	require.NoError(t, err)
	assert.Equal(t, "-rw-------", info.Mode().Perm().String(), "permissions")
	assert.Equal(t, "new", string(b), "content")

	assert.Error(t, WriteFile(blocked, nil), "replacing a directory")

	require.NoError(t, Remove(path))
	require.NoError(t, Remove(path), "removing a missing file")
	left, _ := os.ReadDir(dir)
	assert.Len(t, left, 1, "only the directory must be left")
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
	require.NoError(t, ReadJSON(path, &got), "missing file")
	assert.Equal(t, 1, got, "value after reading a missing file")

	require.NoError(t, WriteJSON(path, 2))
	require.NoError(t, ReadJSON(path, &got))
	assert.Equal(t, 2, got, "value read back")

	assert.Error(t, WriteJSON(path, func() {}), "writing a function")
	assert.Error(t, ReadJSON(path, new(string)), "reading a number into a string")
	assert.Error(t, ReadJSON(dir, &got), "reading a directory")
	assert.Error(t, Remove(dir), "removing a directory that isn't empty")
}
