package cluster

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestOnlyAnUpgradedNodeAnnouncesANewerFormat(t *testing.T) {
	t.Parallel()
	for isUpgraded, want := range map[bool]int{false: 0, true: 1} {
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		require.NoError(t, err)
		opts := testOptions(t, "n1")
		opts.Logger = slog.New(slog.NewTextHandler(log, nil))

		n := start(t, opts)
		n.stop()
		if isUpgraded {
			require.NoError(t, os.Remove(filepath.Join(opts.Dir, firstFormatFile)))
		}

		n = n.restart(nil)
		cmd := organization("acme")
		cmd.Format = catalog.Format
		result, err := n.Propose(testContext(t), cmd)
		require.NoError(t, errors.Join(err, result.Err()))
		n.stop()
		n.restart(nil).stop()

		logged, err := os.ReadFile(log.Name())
		require.NoError(t, errors.Join(err, log.Close()))
		if got := strings.Count(string(logged), "data=catalog"); got != want {
			t.Errorf("upgraded: %t: got %d announcements, want %d:\n%s", isUpgraded, got, want, logged)
		}
	}
}
