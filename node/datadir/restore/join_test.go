package restore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// catalogAfter returns a catalog with two owners, after a command for each operation.
func catalogAfter(t *testing.T, ops ...catalog.Op) *catalog.View {
	t.Helper()
	owners := []catalog.Op{
		{Organization: &catalog.Organization{ID: catalog.NewID(), Name: "acme"}},
		{Organization: &catalog.Organization{ID: catalog.NewID(), Name: "umbra"}},
	}

	s := catalog.NewStore()
	for _, op := range append(owners, ops...) {
		result, _ := s.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local"}, op))
		require.Empty(t, result.Errors, "errors of the setup")
	}
	return s.View()
}

func TestOnlyPackagesThatNoCatalogTellsApartAreJoined(t *testing.T) {
	put := func(id, owner, name string) catalog.Op {
		return catalog.Op{Package: &catalog.Package{ID: id, Owner: owner, Name: name, Type: catalog.NPM}}
	}
	next := put("next", "acme", "anvil")
	deletion := catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "first"}}
	nextDeletion := catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "next"}}
	first := catalogAfter(t, put("first", "acme", "anvil"))

	for name, c := range map[string]struct {
		ops            []catalog.Op
		same, distinct int
	}{
		"created on a new server":    {ops: []catalog.Op{next}, same: 1},
		"the same ID":                {ops: []catalog.Op{put("first", "acme", "anvil")}},
		"another owner":              {ops: []catalog.Op{put("next", "umbra", "anvil")}},
		"deleted on one server":      {ops: []catalog.Op{next, nextDeletion}, same: 1},
		"deleted under another name": {ops: []catalog.Op{next, put("next", "acme", "classic"), nextDeletion}},
		"deleted with the same ID":   {ops: []catalog.Op{put("first", "acme", "anvil"), deletion}},
		"renamed":                    {ops: []catalog.Op{put("first", "acme", "classic"), next}, distinct: 1},
		"transferred":                {ops: []catalog.Op{put("first", "umbra", "classic"), next}, distinct: 1},
		"renamed and deleted":        {ops: []catalog.Op{put("first", "acme", "classic"), deletion, next}, distinct: 1},
	} {
		other := catalogAfter(t, c.ops...)
		for _, views := range [][2]*catalog.View{{first, other}, {other, first}} {
			same, distinct := pairsOf(views[0], views[1])
			assert.Len(t, same, c.same, "%s: joined packages", name)
			assert.Len(t, distinct, c.distinct, "%s: distinct packages", name)
		}
	}

	renamed := catalogAfter(t, put("first", "acme", "classic"), next, nextDeletion)
	for _, views := range [][2]*catalog.View{{first, renamed}, {renamed, first}} {
		if same, _ := pairsOf(views[0], views[1]); len(same) > 0 {
			t.Error("a renamed package is joined with the deleted next holder of its name")
		}
	}
}
