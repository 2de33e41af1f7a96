package restore

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/store"
)

func TestGapsOfTheSpoolAreInstalledWithTheStatistics(t *testing.T) {
	r := &run{backup: &opened{}, storeDir: t.TempDir(), staged: t.TempDir(), gaps: []ingest.Gap{{Node: "n1", From: 3, To: 8}}}
	require.NoError(t, store.Create(t.Context(), r.storeIn(r.staged)))
	require.NoError(t, r.installStatistics())

	gaps, err := peers.OpenGaps(filepath.Join(r.storeDir, peers.GapsFile))
	require.NoError(t, err)
	assert.Equal(t, r.gaps, gaps.List(), "installed gaps")
	assert.NotEmpty(t, gaps.Lacks(), "description of what the store lacks")
}
