package safeguard

import (
	"testing"
	"time"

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

	if got, err := Load[Heartbeat](original.View(), unsealed{}); got != nil || got.InUse() || err != nil {
		t.Fatalf("an empty catalog: got %+v and %v, want nothing", got, err)
	}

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
		if err != nil || got.Value != monitor || got.InUse() == step.paused {
			t.Errorf("%s: got %+v and %v, want %+v, paused: %t", step.name, got, err, monitor, step.paused)
		}
		if apply(restored, op) == nil {
			t.Errorf("%s: a change that was planned on an older catalog was accepted", step.name)
		}
	}
}
