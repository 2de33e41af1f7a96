//go:build unix

package durable

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRootGivesAwayOnlyTheDirectoriesThatItCreates(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const nodeUser = 12345
	data, elsewhere := t.TempDir(), t.TempDir()
	created, link := filepath.Join(data, "a", "b"), filepath.Join(data, "link")
	require.NoError(t, errors.Join(os.Chown(data, nodeUser, nodeUser), os.Symlink(elsewhere, link), MkdirAll(created, 0o755), MkdirAll(link, 0o755)))

	for dir, want := range map[string]uint32{created: nodeUser, filepath.Dir(created): nodeUser, elsewhere: 0} {
		var got syscall.Stat_t
		require.NoError(t, syscall.Stat(dir, &got), dir)
		assert.Equal(t, want, got.Uid, "owner of %s", dir)
	}
}
