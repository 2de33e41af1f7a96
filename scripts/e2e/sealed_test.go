package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// A node whose own store has never deleted a day still refuses a month that another node's archive has sealed.
func TestNoNodeImportsIntoASealedMonth(t *testing.T) {
	t.Parallel()
	harness.Long(t, "restarts a node until it has sealed a month")
	now := time.Now().UTC()
	month := time.Date(now.Year()-1, now.Month(), 1, 12, 0, 0, 0, time.UTC)
	importAt := func(n *harness.Node, at time.Time) error {
		file := filepath.Join(t.TempDir(), "events.ndjson")
		require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `{"$time": %q, "$package": "rocket"}`+"\n", at.Format(time.RFC3339)), 0o600))
		_, err := n.Try("import", file, "--owner", "acme")
		return err
	}

	listeners := clusterListeners(t)
	archiving := harness.StartNode(t, append(listeners, "--name", "archiving", "--retention", "90d", "--archive-url", t.TempDir(), "--archive-retention", "0", "--log-level", "debug")...)
	archiving.Apply("organizations: [{name: acme}]\npackages: [{owner: acme, name: rocket, type: npm}]")
	require.NoError(t, importAt(archiving, month))
	awaitLog(t, archiving.Log, month.Format(time.DateOnly)+" to ") // its totals

	// Two days later, one start moves the month to a file, and the next one seals it.
	archiving.ChangeOptions(func(o *harness.NodeOptions) { o.ClockAhead = 48 * time.Hour })
	archiving.Stop()
	archiving.Start()
	awaitLog(t, archiving.Log, "month="+month.Format("2006-01"))
	archiving.Stop()
	archiving.Start()
	awaitSealedMonth(t, archiving)

	archiving.ChangeOptions(func(o *harness.NodeOptions) { o.ClockAhead = 0 })
	archiving.Stop()
	archiving.Start()
	awaitSealedMonth(t, archiving)

	// The peer reads the stream, so its store knows nothing of the seal.
	peer := harness.StartNode(t, "--name", "peer", "--retention", "90d", "--join", listeners[1], "--cluster-key-file", filepath.Join(archiving.Dir, "cluster.key"))
	harness.WaitFor(t, "the peer to import into the month after", func() error { return importAt(peer, month.AddDate(0, 1, 0)) })

	err := importAt(peer, month.AddDate(0, 0, 10))
	assert.ErrorContains(t, err, "the totals of its day are final", "an import into an empty day of the sealed month")
}

func awaitLog(t *testing.T, log func() string, text string) {
	t.Helper()
	harness.WaitFor(t, "the log to have "+text, func() error {
		if !strings.Contains(log(), text) {
			return fmt.Errorf("got %s", log())
		}
		return nil
	})
}

func awaitSealedMonth(t *testing.T, n *harness.Node) {
	t.Helper()
	harness.WaitFor(t, "a sealed month", func() error {
		if status := n.Run("status", "--output", "json"); !strings.Contains(status, `"sealed_months"`) {
			return errors.New(status)
		}
		return nil
	})
}
