package faults

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestDownloadsContinueWithDamagedEventFiles kills a node, damages the end of a file and restarts
// the node. It must restore the events from its other files.
func TestDownloadsContinueWithDamagedEventFiles(t *testing.T) {
	harness.NeedsSandbox(t)
	for _, tt := range []struct {
		name, files string // files is a pattern in the data directory
		damage      func(data []byte) []byte
	}{
		{"write-ahead log truncated", "analytics/events.duckdb.wal", func(data []byte) []byte { return data[:len(data)-len(data)/3] }},
		{"spool truncated", "spool/nats/jetstream/*/streams/*/msgs/*.blk", func(data []byte) []byte { return data[:len(data)-100] }},
		{"garbage at the end of the spool", "spool/nats/jetstream/*/streams/*/msgs/*.blk", func(data []byte) []byte { return append(data[:len(data)-100], strings.Repeat("garbage", 20)...) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := harness.StartNode(t)
			n.Apply(catalog)
			const events = 100
			for i := range events {
				if got := sendEvent(t, n, fmt.Sprint(i)); got != http.StatusOK {
					t.Fatalf("event %d: got status %d, want 200", i, got)
				}
			}
			n.AwaitEvents()
			n.Kill()
			found, err := filepath.Glob(filepath.Join(n.Dir, tt.files))
			require.NoError(t, err)
			require.NotEmpty(t, found, "files that match %s", tt.files)

			for _, path := range found {
				data, err := os.ReadFile(path)
				if err == nil {
					err = os.WriteFile(path, tt.damage(data), 0o600)
				}
				require.NoError(t, err)
			}
			n.Start()
			checkDownload(t, n)
			harness.WaitFor(t, "all events to be restored", func() error {
				checkDownload(t, n)
				rows, err := n.TrySQL("select count(*) n, count(distinct id) d from events where type = 'event'")
				if err != nil {
					return err
				}
				if rows[0]["n"] != float64(events) || rows[0]["d"] != float64(events) {
					return fmt.Errorf("stored events (n) and their distinct IDs (d): got %v, want both to be %d", rows, events)
				}
				return nil
			})
			if got := sendEvent(t, n, "after"); got != http.StatusOK {
				t.Errorf("event after the restart: got status %d, want 200", got)
			}
		})
	}
}
