package document

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestAFileHasTheSameEffectAfterAWrongPrune(t *testing.T) {
	const owner = "organizations: [{name: harbor}]\n"
	file := func(more string) string {
		return owner + "packages: [{owner: harbor, name: glider, type: file, routes: []" + more + "}]\n"
	}

	for name, more := range map[string]string{
		"without these keys":        "",
		"with other notes":          ", notes: [{date: 2026-11-02, text: Article}]",
		"with an empty list":        ", notes: []",
		"with another withdrawal":   ", withdrawn: [{version: '2.0', reason: Crashes}]",
		"with an outdated reason":   ", withdrawn: [{version: v1.0, reason: Unknown}]",
		"with an undone withdrawal": ", withdrawn: [{version: '1.1', reason: False alarm}]",
	} {
		t.Run(name, func(t *testing.T) {
			exportAfter := func(prune bool) string {
				w := newTestCatalog(t)
				w.apply(file(", id: g, notes: [{date: 2026-11-01, text: Talk}]" +
					", withdrawn: [{version: '1.0', reason: Leaks a key}, {version: '1.1', reason: False alarm}]"))
				cluster := &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "c", Format: catalog.Format, Authorities: [][]byte{{1}}}
				undo := &catalog.Approval{PackageID: "g", Version: "1.1"}
				result, _ := w.store.Apply(catalog.NewCommand(now, operator, catalog.Op{Cluster: cluster}, catalog.Op{Approve: undo}))
				require.NoError(t, result.Err())

				w.opts.Prune = prune
				w.apply(owner)
				if isDeleted := w.store.View().Package("g") == nil; isDeleted != prune {
					t.Fatalf("deleted: got %t, want %t", isDeleted, prune)
				}

				w.apply(file(more))
				w.applyUnchanged(file(more))
				return w.export()
			}

			got, want := exportAfter(true), exportAfter(false)
			assert.Equal(t, want, got, "exported catalog")
		})
	}
}
