package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestErasuresAndRetentionSurviveARestore(t *testing.T) {
	t.Parallel()
	const client, hasPhone = "203.0.113.20", "map_contains(variables, 'phone')"
	n := correctedNode{harness.StartNode(t, "--retention", "900d"), t}
	n.Apply(correctionsCatalog)
	n.download("/dl/2.0?phone=555-0142", client, 3)

	file := filepath.Join(t.TempDir(), "before.backup")
	n.Run("backup", file, "--no-passphrase")
	n.Run("create", "erasure", "acme", "package=rocket", "variable=phone", "--yes")

	// The node doesn't run between the last two restores.
	for i, flags := range [][]string{{"--statistics-only"}, {"--replace", "--replace"}} {
		n.Stop()
		for _, flag := range flags {
			n.prints("restore "+file+" "+flag, "--retention 900d")
		}
		changeDatabase(t, n.Node, "SELECT error('a row has the erased variable') FROM events_raw WHERE "+hasPhone)

		n.Start()
		n.download("/dl/2.0?phone=555-0199", client, 1)
		n.awaitRows(4+i, "NOT "+hasPhone)
	}
}

func TestRestoreNamesTheExclusionsThatItEnds(t *testing.T) {
	t.Parallel()
	n := correctedNode{harness.StartNode(t), t}
	n.Apply(correctionsCatalog)

	file := filepath.Join(t.TempDir(), "before.backup")
	n.Run("backup", file, "--no-passphrase")
	n.Run("create", "exclusion", "acme", "query=client=curl&version=0.0", "--yes")

	n.Stop()
	out, err := exec.CommandContext(t.Context(), harness.Binary(), "restore", file, "--replace", "--data-dir", n.Dir).CombinedOutput()

	const want = "tallygate create exclusion acme query='client=curl&version=0.0'"
	require.NoError(t, err, "restore printed:\n%s", out)
	assert.Contains(t, string(out), want, "output of restore")
}
