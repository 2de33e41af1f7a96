package datadir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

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
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("others can read the directory: %v, %v", info, err)
	}
	_, second := Lock(dir)
	restore := Change(dir, func() error { return nil })
	_, recovery := Recover(dir, nil, nil)
	for name, err := range map[string]error{"second node": second, "restore": restore, "recovery": recovery} {
		if err == nil || !strings.Contains(err.Error(), "in use by another node") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	lock.Close()
	// The second time shows that a failure releases the directory.
	for range 2 {
		if _, err := Recover(dir, nil, nil); err == nil || strings.Contains(err.Error(), "in use") {
			t.Errorf("recovery without a log: got %v", err)
		}
	}
}

func TestNodeIDIsNeverReplaced(t *testing.T) {
	dir := t.TempDir()
	first, err := NodeID(dir)
	if again, _ := NodeID(dir); err != nil || first == "" || again != first {
		t.Errorf("got %q and then %q, %v", first, again, err)
	}
	write(t, filepath.Join(dir, "node.id"), "")
	if id, err := NodeID(dir); err == nil || !strings.Contains(err.Error(), "restore the file") {
		t.Errorf("damaged file: got %q, %v", id, err)
	}
}

func TestHasAllEvents(t *testing.T) {
	dir := t.TempDir()
	for _, step := range []struct {
		file string
		want bool
	}{{"other", false}, {"events.duckdb", true}, {peers.IncompleteFile, false}} {
		if write(t, filepath.Join(dir, "analytics", step.file), ""); HasAllEvents(dir) != step.want {
			t.Errorf("with %s: got %t", step.file, !step.want)
		}
	}
}
