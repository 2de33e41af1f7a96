package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const serviceUser = 54321

// linkedAnalytics returns a data directory of serviceUser, and the folder of root to which its analytics folder is a link.
func linkedAnalytics(t *testing.T) (dir, disk string) {
	dir, disk = t.TempDir(), t.TempDir()
	if err := os.Chown(dir, serviceUser, serviceUser); err != nil {
		t.Skip("needs root")
	}
	require.NoError(t, os.Symlink(disk, filepath.Join(dir, "analytics")))
	return dir, disk
}

func assertOwner(t *testing.T, want int, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		info, err := os.Lstat(filepath.Join(dir, name))
		require.NoError(t, err)
		assert.EqualValues(t, want, statOf(info).Uid, "owner of %s", name)
	}
}

func TestOnlyNewFilesOfALinkedFolderAreHandedOver(t *testing.T) {
	dir, disk := linkedAnalytics(t)
	elsewhere := t.TempDir()
	on := func(name string) string { return filepath.Join(disk, name) }

	for _, path := range []string{on("secret"), on("log"), on("moved"), on("replaced"), on("private/key"), on("own/secret"), filepath.Join(elsewhere, "secret")} {
		write(t, path, "root's")
	}
	require.NoError(t, errors.Join(os.Chown(disk, serviceUser, serviceUser), os.Chown(on("own"), serviceUser, serviceUser)))

	failure := errors.New("the disk is full")
	err := Change(dir, func() error {
		require.NoError(t, os.Remove(on("replaced")))
		for _, name := range []string{"analytics/replaced", "analytics/months/2026/a.parquet", "analytics/own/new", "node.id"} {
			write(t, filepath.Join(dir, name), "restored")
		}
		require.NoError(t, os.Rename(on("moved"), on("months/moved")))

		// Others are at work, too.
		write(t, on("log"), "another line")
		write(t, on("private/new"), "root's")
		write(t, filepath.Join(elsewhere, "new"), "root's")
		require.NoError(t, errors.Join(os.Symlink(elsewhere, on("link")), os.Link(filepath.Join(elsewhere, "secret"), on("hard-link"))))
		return failure
	})
	require.ErrorIs(t, err, failure)

	assertOwner(t, serviceUser, dir, "node.id")
	assertOwner(t, serviceUser, disk, "replaced", "months", "months/2026", "months/2026/a.parquet", "own/new")
	assertOwner(t, 0, disk, "secret", "log", "months/moved", "private", "private/key", "private/new", "own/secret")
	assertOwner(t, 0, elsewhere, ".", "secret", "new")
}

func TestALinkToAFolderOfRootHandsNothingOver(t *testing.T) {
	dir, disk := linkedAnalytics(t)
	write(t, filepath.Join(disk, "secret"), "root's")

	require.NoError(t, Change(dir, func() error { return os.WriteFile(filepath.Join(dir, "analytics", "new"), nil, 0o600) }))
	assertOwner(t, 0, disk, ".", "secret", "new")
}

func TestALinkThatIsChangedMeanwhileIsNotFollowed(t *testing.T) {
	dir, disk := linkedAnalytics(t)
	elsewhere, link := t.TempDir(), filepath.Join(dir, "analytics")
	write(t, filepath.Join(elsewhere, "secret"), "root's")
	require.NoError(t, errors.Join(os.Chown(disk, serviceUser, serviceUser), os.Chown(elsewhere, serviceUser, serviceUser)))

	require.NoError(t, Change(dir, func() error { return errors.Join(os.Remove(link), os.Symlink(elsewhere, link)) }))
	assertOwner(t, 0, elsewhere, "secret")
}
