package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/container"
)

// localCatalog is a catalog without consensus.
type localCatalog struct{ *catalog.Store }

func (a localCatalog) Propose(_ context.Context, cmd *catalog.Command) (catalog.Result, error) {
	result, _ := a.Apply(cmd)
	return result, nil
}

func TestCollectionCreatesOnePackagePerImage(t *testing.T) {
	store := localCatalog{catalog.NewStore()}
	col := &catalog.Collection{
		ID: "c", Owner: "acme", Pattern: "acme/*", Domain: "cr.acme.dev", Registry: "quay.io", AlwaysProxy: true, PlainHTTP: true,
		AllowPrivatePulls: true,
	}
	setUp := catalog.NewCommand(time.Now(), localOperator,
		catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}},
		catalog.Op{Domain: &catalog.Domain{ID: "d", Name: "cr.acme.dev", Owner: "acme", State: catalog.Asserted}},
		catalog.Op{Collection: col})
	result, _ := store.Propose(t.Context(), setUp)
	require.Empty(t, result.Errors, "errors of the setup")

	// Several nodes handle the first pull, one of them with an outdated view.
	old := store.View()
	for _, view := range []func() *catalog.View{store.View, store.View, func() *catalog.View { return old }} {
		c := collected{catalog: staleCatalog{store, view}, node: "n", ids: new(atomic.Pointer[catalog.IDs])}
		require.NoError(t, c.Create(t.Context(), firstPull(col, "acme/rocket")))
	}
	made := store.View().PackageByName("acme", catalog.Docker, "acme/rocket")
	require.NotNil(t, made, "package after the first pull")
	assert.Equal(t, "quay.io", made.Image.Registry, "Image.Registry")
	assert.Equal(t, "acme/rocket", made.Image.Repository, "Image.Repository")
	assert.True(t, made.Image.AlwaysProxy, "Image.AlwaysProxy")
	assert.True(t, made.Image.PlainHTTP, "Image.PlainHTTP")
	assert.True(t, made.Image.AllowPrivatePulls, "Image.AllowPrivatePulls")
	require.Len(t, made.Domains, 1, "domains")
	assert.Equal(t, "cr.acme.dev", made.Domains[0].Name, "domain")

	c := collected{catalog: store, node: "n", ids: new(atomic.Pointer[catalog.IDs])}
	if id := c.ID(col, "acme/rocket"); id != made.ID {
		t.Errorf("pulls are recorded for %s, but the package is %s", id, made.ID)
	}
	err := c.Create(t.Context(), firstPull(&catalog.Collection{ID: "gone", Owner: "acme"}, "acme/x"))
	require.NoError(t, err, "deleted collection")
	assert.Nil(t, store.View().PackageByName("acme", catalog.Docker, "acme/x"), "package of a deleted collection")

	if _, refused := errors.AsType[*catalog.Error](c.Create(t.Context(), firstPull(col, "Not/A/Name"))); !refused {
		t.Error("an invalid name wasn't refused")
	}
	wider := *col
	wider.Pattern = "**"
	for pulled, want := range map[container.FirstPull]bool{
		firstPull(col, "acme/new"): true, firstPull(col, "acme/rocket"): false, firstPull(&wider, "other/new"): false,
	} {
		if got := c.Missing(pulled); got != want {
			t.Errorf("Missing(%v) = %t, want %t", pulled, got, want)
		}
	}
	// Someone creates the package first, and a node that is behind doesn't know yet.
	behind := store.View()
	own := &catalog.Package{ID: "own", Owner: "acme", Name: "acme/own", Type: catalog.Docker, Image: &catalog.Image{Registry: "quay.io", Repository: "acme/own"}}
	store.Apply(catalog.NewCommand(time.Now(), localOperator, catalog.Op{Package: own}))
	require.NoError(t, collected{catalog: staleCatalog{store, func() *catalog.View { return behind }}, ids: c.ids}.Create(t.Context(), firstPull(col, "acme/own")))
	store.Apply(catalog.NewCommand(time.Now(), localOperator, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "own"}}))
	if id := c.ID(col, "acme/own"); id != "own" {
		t.Errorf("pulls of a deleted package are recorded for %s, want its former ID", id)
	}
}

func firstPull(col *catalog.Collection, repository string) container.FirstPull {
	return container.FirstPull{Owner: col.Owner, Collection: col.ID, Pattern: col.Pattern, Repository: repository}
}

func TestFirstPullsAreSavedInAFile(t *testing.T) {
	c := collected{file: filepath.Join(t.TempDir(), "first-pulls.json")}
	for _, want := range [][]container.FirstPull{nil, {{Owner: "acme", Collection: "c", Pattern: "acme/*", Repository: "acme/a"}}, nil} {
		require.NoError(t, c.Save(want))
		got, err := c.Load()
		require.NoError(t, err)
		if !slices.Equal(got, want) {
			t.Errorf("loaded the first pulls %v, want %v", got, want)
		}
	}
}

// staleCatalog is a catalog with another view.
type staleCatalog struct {
	localCatalog
	view func() *catalog.View
}

func (b staleCatalog) View() *catalog.View { return b.view() }

func TestPackagesOfCollectionsAreLimited(t *testing.T) {
	store := localCatalog{catalog.NewStore()}
	col := &catalog.Collection{ID: "c", Owner: "acme", Pattern: "acme/*", Registry: "quay.io"}
	ops := []catalog.Op{{Organization: &catalog.Organization{ID: "o", Name: "acme"}}, {Collection: col}, {Package: &catalog.Package{ID: "p", Owner: "acme", Name: "no-image", Type: catalog.File}}}
	for i := range maxCollected - 1 {
		name := fmt.Sprintf("acme/app-%d", i)
		ops = append(ops, catalog.Op{Package: &catalog.Package{
			ID: name, Owner: "acme", Name: name, Type: catalog.Docker,
			Image: &catalog.Image{Registry: "quay.io", Repository: name},
		}})
	}
	for len(ops) > 0 {
		n := min(len(ops), 500)
		result, _ := store.Propose(t.Context(), catalog.NewCommand(time.Now(), localOperator, ops[:n]...))
		require.Empty(t, result.Errors, "errors of the setup")

		ops = ops[n:]
	}
	c := collected{catalog: store, node: "n", ids: new(atomic.Pointer[catalog.IDs])}
	require.NoError(t, c.Create(t.Context(), firstPull(col, "acme/the-last")))
	if err := c.Create(t.Context(), firstPull(col, "acme/one-more")); !errors.Is(err, errTooManyImages) {
		t.Errorf("error of creating a collection's package beyond the limit: got %v, want %v", err, errTooManyImages)
	}
}
