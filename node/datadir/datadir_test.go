package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/peers"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func TestDirectoryOfARunningNodeIsNotChanged(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	lock, err := Lock(dir)
	require.NoError(t, err)
	info, err := os.Stat(dir)
	require.NoError(t, err)
	assert.Equal(t, "-rwx------", info.Mode().Perm().String(), "permissions of the directory")

	_, second := Lock(dir)
	restore := Change(dir, func() error { return nil })
	_, recovery := Recover(dir, nil, nil)
	for name, err := range map[string]error{"second node": second, "restore": restore, "recovery": recovery} {
		assert.ErrorContains(t, err, "in use by another node", name)
	}
	lock.Close()
	// The second time shows that a failure releases the directory.
	for range 2 {
		_, err := Recover(dir, nil, nil)
		require.Error(t, err, "recovery without a log")
		assert.NotContains(t, err.Error(), "in use", "recovery without a log")
	}
}

func TestNodeIDIsNeverReplaced(t *testing.T) {
	dir := t.TempDir()
	first, err := NodeID(dir)
	require.NoError(t, err)
	assert.NotEmpty(t, first, "new ID")

	again, err := NodeID(dir)
	require.NoError(t, err)
	assert.Equal(t, first, again, "ID at the second call")

	write(t, filepath.Join(dir, "node.id"), "")
	id, err := NodeID(dir)
	assert.ErrorContains(t, err, "restore the file", "damaged file: got the ID %q", id)
}

func TestHasAllEvents(t *testing.T) {
	dir := t.TempDir()
	for _, step := range []struct {
		file string
		want bool
	}{{"other", false}, {"events.duckdb", true}, {peers.IncompleteFile, false}} {
		write(t, filepath.Join(dir, "analytics", step.file), "")
		assert.Equal(t, step.want, HasAllEvents(dir), "HasAllEvents after writing %s", step.file)
	}
}
