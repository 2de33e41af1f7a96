package catalog

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"flag"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "update the results in the stored log")

// logResult is a command of a stored log with its result. Without a command, it is the state
// after all commands before it, and the next one starts with an empty catalog.
type logResult struct {
	Command *Command `json:"command,omitempty"`
	Version uint64   `json:"version"`
	Errors  []Code   `json:"errors,omitempty"`
	State   string   `json:"state,omitempty"` // SHA-256 of the snapshot, without the audit trail
}

// Each voter applies the log on its own, and again when it starts. If two builds with the same
// format had different results, their catalogs would diverge.
//
// So if this test fails, a rule or an encoding has changed. Increase [Format], keep the old rule
// for commands of the old format, and add a log of the new format. Only before the first release
// may the results be updated:
//
//	make test PACKAGE=cluster/catalog ARGS='-run TestStoredLogGivesTheSameResults -update'
func TestStoredLogGivesTheSameResults(t *testing.T) {
	const path = "testdata/format-1.jsonl"
	stored, err := os.ReadFile(path)
	require.NoError(t, err)
	s := NewStore()
	var now bytes.Buffer
	write := json.NewEncoder(&now)
	read := json.NewDecoder(bytes.NewReader(stored))
	read.DisallowUnknownFields()
	for read.More() {
		var want logResult
		require.NoError(t, read.Decode(&want))
		got := logResult{Command: want.Command}
		if want.Command == nil {
			got.Version, got.State = s.View().Version(), stateOf(t, s.View())
			s = NewStore()
		} else {
			r, _ := s.Apply(recoded(t, want.Command))
			got.Version, got.Errors = r.Version, codes(r.Errors)
		}
		require.NoError(t, write.Encode(got))
		if *update {
			continue
		}

		cmd, _ := json.Marshal(want.Command)
		require.Equal(t, want.Errors, got.Errors, "errors of the command %s", cmd)
		require.Equal(t, want.Version, got.Version, "version after the command %s", cmd)
		require.Equal(t, want.State, got.State, "hash of the state at version %d", want.Version)
	}
	if *update {
		require.NoError(t, os.WriteFile(path, now.Bytes(), 0o600))
	}
}

// stateOf returns the SHA-256 of a snapshot without the audit trail.
func stateOf(t *testing.T, v *View) string {
	t.Helper()
	bare := *v
	bare.audit = auditTrail{}
	hash := sha256.New()
	require.NoError(t, bare.WriteSnapshot(hash))
	return hex.EncodeToString(hash.Sum(nil))
}
