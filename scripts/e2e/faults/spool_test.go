package faults

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// mustSendEvents sends events one after the other, so that each is a batch.
func mustSendEvents(t *testing.T, n *harness.Node, events int) {
	t.Helper()
	for i := range events {
		if got := sendEvent(t, n, fmt.Sprint(i)); got != http.StatusOK {
			t.Fatalf("event %d: got status %d, want 200", i, got)
		}
	}
}

// startWith starts a stopped node with other arguments.
func startWith(n *harness.Node, args ...string) {
	n.ChangeOptions(func(o *harness.NodeOptions) { o.Args = args })
	n.Start()
}

// awaitStoredOrLost waits until a number of events is either stored or counted as lost.
func awaitStoredOrLost(t *testing.T, n *harness.Node, events int) (lost int) {
	t.Helper()
	harness.WaitFor(t, "all events to be stored or counted as lost", func() error {
		var status struct {
			Recording struct{ Streams []struct{ Events, Lost int } }
		}
		if err := n.Call(http.MethodGet, "/v1/status", nil, &status); err != nil {
			return err
		}

		streams := status.Recording.Streams
		if len(streams) != 1 || streams[0].Events+streams[0].Lost != events {
			return fmt.Errorf("streams in the node's status: got %+v, want one whose stored and lost events add up to %d", streams, events)
		}
		lost = streams[0].Lost
		return nil
	})
	return lost
}

func TestEventsOfADamagedSpoolAreCountedLoggedAndShown(t *testing.T) {
	harness.NeedsSandbox(t)
	n := harness.StartNode(t, "--name", "one", "--no-analytics")
	n.Apply(catalog)
	mustSendEvents(t, n, 40)
	n.Kill()

	files, err := filepath.Glob(filepath.Join(n.Dir, "spool/nats/jetstream/*/streams/*/msgs/1.blk"))
	require.NoError(t, err)
	require.Len(t, files, 1, "files of the spool")

	data, err := os.ReadFile(files[0])
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(files[0], data[:len(data)/2], 0o600))

	startWith(n, "--name", "one")
	lost := awaitStoredOrLost(t, n, 40)
	if !strings.Contains(n.Log(), "the spool lacks acknowledged events") {
		t.Error("the loss isn't logged")
	}
	if _, metrics := n.GetAdmin("/metrics"); !strings.Contains(metrics, fmt.Sprintf("tallygate_ingest_lost_messages_total %d\n", lost)) {
		t.Errorf("the metrics don't count %d lost messages", lost)
	}
	harness.WaitFor(t, "the problem to be shown", func() error {
		if out := n.Run("status"); !strings.Contains(out, fmt.Sprintf("destroyed %d batches of events in the spool of one", lost)) {
			return fmt.Errorf("status:\n%s", out)
		}
		return nil
	})
}

func TestEventsThatASyncIntervalCostsAreCounted(t *testing.T) {
	harness.NeedsSandbox(t)
	disk := harness.NewDisk(t)
	n := harness.StartNodeWith(t, harness.NodeOptions{Dir: disk.Dir, Args: []string{"--no-analytics", "--spool-sync", "1h"}})
	n.Apply(catalog)
	mustSendEvents(t, n, 40)

	harness.Command(t, "sync", filepath.Join(n.Dir, "spool/acknowledged")) // as the node does within a second
	harness.CutPower(map[*harness.Node]*harness.Disk{n: disk})
	startWith(n)
	t.Logf("%d of 40 events are lost", awaitStoredOrLost(t, n, 40))
}

// Earlier releases synced the spool every two minutes by default.
func TestSpoolThatHadASyncIntervalSurvivesAPowerCut(t *testing.T) {
	harness.NeedsSandbox(t)
	for _, later := range []int{0, 20} {
		disk, gateway := harness.NewDisk(t), []string{"--no-analytics"}
		n := harness.StartNodeWith(t, harness.NodeOptions{Dir: disk.Dir, Args: slices.Concat(gateway, []string{"--spool-sync", "2m"})})
		n.Apply(catalog)
		mustSendEvents(t, n, 20)
		n.Kill()

		startWith(n, gateway...)
		mustSendEvents(t, n, later)
		harness.CutPower(map[*harness.Node]*harness.Disk{n: disk})

		startWith(n)
		if lost := awaitStoredOrLost(t, n, 20+later); lost > 0 {
			t.Errorf("%d of %d events are lost", lost, 20+later)
		}
	}
}
