package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSameDisk(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(dir, "share")
	require.NoError(t, os.Symlink("/dev", link))

	for path, want := range map[string]bool{dir: true, t.TempDir(): true, link: false, filepath.Join(dir, "missing"): false} {
		if got := SameDisk(dir, path); got != want {
			t.Errorf("%s: got %t, want %t", path, got, want)
		}
	}
}
