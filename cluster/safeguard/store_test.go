package safeguard

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// unsealed lets a secret move between catalogs, as a restore does with the data keys.
type unsealed struct{}

func (unsealed) Seal(_ *catalog.View, _ string, plain []byte) ([]byte, error)  { return plain, nil }
func (unsealed) Open(_ *catalog.View, _ string, sealed []byte) ([]byte, error) { return sealed, nil }

func apply(store *catalog.Store, op catalog.Op) error {
	result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, op))
	return result.Err()
}

func newCatalog(t *testing.T, clusterID string) *catalog.Store {
	t.Helper()
	store := catalog.NewStore()
	cluster := &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: clusterID, Authorities: [][]byte{{1}}, Format: catalog.Format}
	require.NoError(t, apply(store, catalog.Op{Cluster: cluster}))
	return store
}

func TestASettingIsPausedInAnotherClusterUntilItIsSavedThere(t *testing.T) {
	original, restored := newCatalog(t, "original"), newCatalog(t, "restored")
	monitor := Heartbeat{URL: "https://monitor.test/ping"}

	got, err := Load[Heartbeat](original.View(), unsealed{})
	require.NoError(t, err)
	require.Nil(t, got, "setting in an empty catalog")
	require.False(t, got.InUse(), "a missing setting is in use")

	for _, step := range []struct {
		name    string
		savedIn *catalog.Store
		paused  bool
	}{
		{"saved in another cluster", original, true},
		{"saved again", restored, false},
	} {
		op, err := Save(step.savedIn.View(), unsealed{}, monitor)
		require.NoError(t, err)
		require.NoError(t, apply(restored, op))

		got, err := Load[Heartbeat](restored.View(), unsealed{})
		require.NoError(t, err, step.name)
		assert.Equal(t, monitor, got.Value, "%s: loaded setting", step.name)
		assert.Equal(t, !step.paused, got.InUse(), "%s: the setting is in use", step.name)

		if apply(restored, op) == nil {
			t.Errorf("%s: a change that was planned on an older catalog was accepted", step.name)
		}
	}
}
