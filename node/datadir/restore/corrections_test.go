package restore

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func npmPackage(id, name string) catalog.Op {
	return catalog.Op{Package: &catalog.Package{ID: id, Owner: "acme", Name: name, Type: catalog.NPM}}
}

// directoryWith returns a data directory with a catalog and no store.
func directoryWith(t *testing.T, ops ...catalog.Op) string {
	t.Helper()
	dir := t.TempDir()
	_, err := Run(t.Context(), from(backupOf(t, catalogAfter(t, ops...))), Target{Dir: dir})
	require.NoError(t, err)
	return dir
}

func TestReplacingACatalogNamesWhatTheBackupLacks(t *testing.T) {
	for name, c := range map[string]struct {
		later catalog.Op
		want  string
	}{
		"a package":    {npmPackage("q", "rocket"), "until you create them again: acme/rocket"},
		"an exclusion": {catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Query: "client=curl"}}, "tallygate create exclusion acme query="},
		"an erasure":   {catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: "email"}}, "email stays erased from acme/anvil"},
	} {
		dir := directoryWith(t, npmPackage("p", "anvil"), c.later)
		file := backupOf(t, catalogAfter(t, npmPackage("p", "anvil")))

		r, err := Run(t.Context(), from(file), Target{Dir: dir, Replace: true})
		require.NoError(t, err)
		notes := slices.Concat(r.Histories, r.Corrections)
		require.Len(t, notes, 1, "%s: notes", name)
		assert.Contains(t, notes[0], c.want, "%s: note", name)
	}
}

func TestAJoinedPackageTakesItsEventsAndErasuresAlong(t *testing.T) {
	dir := directoryWith(t, npmPackage("p", "anvil"), catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: "email"}})
	require.NoError(t, storeWith(t, filepath.Join(dir, storeFolder), 1, 2).Close(t.Context()))
	file := backupOf(t, catalogAfter(t, npmPackage("first", "anvil")))

	r, err := Run(t.Context(), from(file), Target{Dir: dir, Replace: true})
	require.NoError(t, err)
	require.Len(t, r.Histories, 1, "notes about histories")
	assert.Contains(t, r.Histories[0], "moved 2 events from the ID p to the backup's ID first", "note about the history")

	restored, err := cluster.StoredCatalog(dir)
	require.NoError(t, err)
	got := slices.Collect(restored.ErasuresOf("first"))
	require.Len(t, got, 1, "erasures of the joined package")
	assert.Equal(t, "email", got[0].Variable, "erased variable")

	apart, err := store.UnknownPackages(t.Context(), store.Options{Dir: filepath.Join(dir, storeFolder)}, restored.IDs())
	require.NoError(t, err)
	assert.Empty(t, apart, "events without a package")
}
