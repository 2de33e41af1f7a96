package history

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestANameFollowsItsPackageUntilAnotherTakesIt(t *testing.T) {
	store := catalog.NewStore()
	named := func(id, owner, name string) catalog.Op {
		return catalog.Put(&catalog.Package{ID: id, Owner: owner, Name: name, Type: catalog.Hackage})
	}
	organization := func(id, name string) catalog.Op { return catalog.Put(&catalog.Organization{ID: id, Name: name}) }

	var names FormerNames
	for _, step := range []struct {
		what string
		ops  []catalog.Op
		want string // the ID of wind/kite
	}{
		{"created", []catalog.Op{organization("w", "wind"), organization("s", "sea"), named("first", "wind", "kite")}, "first"},
		{"its owner is renamed", []catalog.Op{organization("w", "storm")}, "first"},
		{"renamed", []catalog.Op{named("first", "storm", "sail")}, "first"},
		{"its owner is renamed again", []catalog.Op{organization("w", "gale")}, "first"},
		{"renamed again, and transferred", []catalog.Op{named("first", "sea", "boat")}, "first"},
		{"the name is taken", []catalog.Op{named("second", "gale", "kite")}, "second"},
		{"that package is renamed", []catalog.Op{named("second", "gale", "wing")}, "second"},
		{"the name is taken again", []catalog.Op{named("third", "gale", "kite")}, "third"},
		{"that package is deleted", []catalog.Op{{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "third"}}}, ""},
	} {
		result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, step.ops...))
		require.NoError(t, result.Err(), step.what)

		assert.Same(t, store.View().Package(step.want), names.Package(store.View(), "wind", catalog.Hackage, "kite"), step.what)
		assert.Nil(t, names.Package(store.View(), "wind", catalog.NPM, "kite"), "%s: another type", step.what)
	}
}
