package restore

import (
	"path/filepath"
	"slices"
	"testing"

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
	if !slices.Equal(gaps.List(), r.gaps) || gaps.Lacks() == "" {
		t.Errorf("got the gaps %+v, and the store lacks %q", gaps.List(), gaps.Lacks())
	}
}
