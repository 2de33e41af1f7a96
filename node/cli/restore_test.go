//go:build cgo && unix

package cli

import (
	"io"
	"strings"
	"testing"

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
