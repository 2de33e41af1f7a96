//go:build cgo && unix

package cli

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/datadir/restore"
)

func TestARestoreSaysWhichEventsItGivesUp(t *testing.T) {
	var command restoreCommand
	var stderr strings.Builder
	result := &restore.Result{GivenUp: map[string]int64{"2026-03": 2}}

	command.describeRestore(&environment{stdout: io.Discard, stderr: &stderr}, result)

	const want = "a month file for 2026-03 is missing, and this backup lacks at least 2 events"
	if !strings.Contains(stderr.String(), want) {
		t.Errorf("stderr of a restore that gives up events: got %q, want it to contain %q", stderr.String(), want)
	}
}

func TestARestoreNamesOnlyThePausedSettingsThatExist(t *testing.T) {
	store := catalog.NewStore()
	ops := []catalog.Op{{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "lost", Authorities: [][]byte{{1}}, Format: catalog.Format}}}
	for _, kind := range []string{"heartbeat", "archive"} {
		ops = append(ops, catalog.Op{Secret: &catalog.Secret{ID: kind, Name: catalog.Safeguards + kind, Sealed: []byte{1}}})
	}
	for _, op := range ops {
		result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, op))
		require.NoError(t, result.Err())
	}

	assert.Equal(t, "archive, heartbeat", pausedSettings(store.View()), "paused settings")
}
