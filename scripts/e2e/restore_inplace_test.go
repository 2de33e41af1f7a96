package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestTheOnlyServerGoesOnAfterARestoreInPlace(t *testing.T) {
	t.Parallel()
	const downloads = "SELECT count(*)::INTEGER FROM downloads"

	for name, losesDatabase := range map[string]bool{"with its database": false, "without its database": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			archive, backup := t.TempDir(), filepath.Join(t.TempDir(), "backup")
			passphrase := writeTemp(t, "passphrase", "correct horse battery\n")
			flags := []string{"--archive-url", archive, "--archive-passphrase-file", passphrase}
			download := func(n *harness.Node) {
				n.Get("GET", "get.acme.test", "/dl/1.0/linux.tgz")
				n.AwaitEvents()
			}

			// The backup has one download, and the archive two.
			n := archivedNode(t, flags...)
			n.Run("backup", backup, "--passphrase-file", passphrase)
			download(n)
			restartWith(n, flags...)
			awaitRound(t, n)

			want := 2
			if !losesDatabase {
				download(n) // only the node has this one
				want++
			}
			n.Stop()
			if losesDatabase {
				require.NoError(t, os.RemoveAll(filepath.Join(n.Dir, "analytics")))
				require.NoError(t, os.RemoveAll(filepath.Join(n.Dir, "spool")))
			}

			n.Run("restore", backup, "--replace", "--passphrase-file", passphrase)
			n = harness.StartNodeWith(t, harness.NodeOptions{Dir: n.Dir, Args: flags})
			awaitRound(t, n)
			health, _ := n.Try("health", "-o", "json") // fails for a critical problem
			assert.NotContains(t, health, "safeguards-paused")
			assert.Equal(t, losesDatabase, strings.Contains(health, "archive-unmerged"), "whether the archive has more than the node:\n%s", health)
			n.Stop()

			elsewhere := &harness.Node{Dir: t.TempDir()}
			_, err := elsewhere.Try("restore", archive, "--passphrase-file", passphrase)
			require.NoError(t, err)
			assert.EqualValues(t, want, harness.StartNodeWith(t, harness.NodeOptions{Dir: elsewhere.Dir}).Count(downloads), "downloads in the archive")
		})
	}
}
