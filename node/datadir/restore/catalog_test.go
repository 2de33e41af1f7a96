package restore

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestARestoredClusterIsPausedIfItMayBeACopy(t *testing.T) {
	file := backupOf(t, catalogAfter(t, npmPackage("p", "anvil")))
	for _, resume := range []bool{false, true} {
		dir := t.TempDir()
		for _, target := range []Target{{Dir: dir, Resume: resume}, {Dir: dir, Replace: true}, {Dir: dir, Replace: true, DiscardDecisions: true}} {
			result, err := Run(t.Context(), from(file), target)
			require.NoError(t, err)

			restored, err := cluster.StoredCatalog(dir)
			require.NoError(t, err)
			assert.Equal(t, !resume, restored.Setup().Paused, "paused after %+v", target)
			assert.Equal(t, !resume, result.Paused != "", "the reason after %+v", target)
		}
	}
}

func TestOnlyALaterCatalogOfOneMemberIsNoCopy(t *testing.T) {
	node := func(id string, state catalog.NodeState) catalog.Op {
		key := make([]byte, 32)
		copy(key, id)
		return catalog.Op{Node: &catalog.Node{ID: id, Name: id, Region: "eu", State: state, PublicKey: key}}
	}
	backup := after(t, lastNight(t), node("own", catalog.NodeMember))
	joined := after(t, backup, node("other", catalog.NodeMember))

	for name, c := range map[string]struct {
		former *catalog.View
		want   string
	}{
		"the same":           {backup, ""},
		"a later one":        {after(t, backup, disabled("bo")), ""},
		"a member has left":  {after(t, joined, node("other", catalog.NodeLeft)), ""},
		"two members":        {joined, "the cluster had other members"},
		"this node has left": {after(t, joined, node("own", catalog.NodeLeft)), "the cluster had other members"},
		"paused":             {after(t, backup, catalog.Put(&catalog.Setup{ID: catalog.SetupObject, Paused: true})), "the node was paused already"},
		"another cluster":    {after(t, lastNight(t), node("own", catalog.NodeMember)), "the catalog in the data directory is no later state of the backup's"},
		"an empty directory": {catalog.NewStore().View(), "the data directory had no catalog"},
	} {
		assert.Equal(t, c.want, whyCopy(backup, c.former, "own"), name)
	}
}
