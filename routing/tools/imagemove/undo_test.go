package imagemove_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/tools/imagemove"
)

// images is a catalog in which acme has a package for each location.
type images struct {
	*catalog.Store
	t   *testing.T
	now time.Time
}

func newImages(t *testing.T, locations ...string) *images {
	c := &images{catalog.NewStore(), t, time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)}
	c.apply("", catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}},
		catalog.Op{Package: &catalog.Package{ID: "sdk", Owner: "acme", Name: "sdk", Type: catalog.NPM}})
	for _, location := range locations {
		registry, repository, _ := strings.Cut(location, "/")
		name := location[strings.LastIndexByte(location, '/')+1:]
		c.apply("", catalog.Op{Package: &catalog.Package{ID: name, Owner: "acme", Name: name, Type: catalog.Docker, Image: &catalog.Image{Registry: registry, Repository: repository}}})
	}
	return c
}

func (c *images) apply(request string, ops ...catalog.Op) {
	c.t.Helper()
	result, _ := c.Apply(catalog.NewCommand(c.now, catalog.Actor{Kind: "local", Name: "ann", Operator: true, RequestID: request}, ops...))
	require.NoError(c.t, result.Err())
}

func TestPlacesOfImages(t *testing.T) {
	view := newImages(t, "ghcr.io/acme/a", "quay.io/acme/b", "quay.io/acme/c", "quay.io/acme-inc/d").View()
	if got, want := imagemove.Prefixes(view, "acme"), []imagemove.Prefix{{"quay.io", 3}, {"quay.io/acme", 2}, {"ghcr.io/acme", 1}, {"quay.io/acme-inc", 1}}; !reflect.DeepEqual(got, want) {
		t.Errorf("prefixes of acme's images (name, images): got %v, want %v", got, want)
	}

	got := imagemove.At(view, "acme", "quay.io/acme")
	require.Len(t, got, 2, "images at quay.io/acme")
	assert.Equal(t, "b", got[0].Name, "first image")
	assert.Equal(t, "c", got[1].Name, "second image")
}

func TestUndoBringsBackImagesThatWereNotChangedSince(t *testing.T) {
	c := newImages(t, "docker.io/acme/a", "docker.io/acme/b", "docker.io/acme/c")
	edit := func(id string, change func(*catalog.Package)) {
		p := *c.View().Package(id)
		p.Image = new(*p.Image)
		change(&p)
		c.apply("", catalog.Op{Package: &p})
	}
	edit("a", func(p *catalog.Package) {
		p.Image.Mirrors = []catalog.Mirror{{Origin: "copy.test/acme/a", For: []string{"CN"}}}
	})
	before := c.View().Package("a").Image
	var ops []catalog.Op
	for _, p := range imagemove.At(c.View(), "acme", "docker.io") {
		ops = append(ops, catalog.Op{Package: imagemove.Plan{From: "docker.io/acme", To: "ghcr.io/inc"}.Moved(p)})
	}
	c.apply(imagemove.Request+"1", ops...)
	edit("a", func(p *catalog.Package) { p.Name = "renamed" })
	edit("b", func(p *catalog.Package) { p.Image.Repository = "inc/other" })
	c.apply("", catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "c"}})

	type state struct {
		name            string
		changed, undone bool
	}
	recent := func(when string, want []state) *imagemove.Move {
		t.Helper()
		moves := imagemove.Recent(c.View(), "acme", c.now)
		require.Len(t, moves, 1, "%s: recent moves", when)
		require.Equal(t, "ann", moves[0].By, "%s: author of the move", when)

		var got []state
		for _, image := range moves[0].Images {
			got = append(got, state{name: image.Name, changed: image.Changed, undone: image.Undone})
		}
		require.Equal(t, want, got, "%s: images of the move", when)
		return moves[0]
	}
	m := recent("before the undo", []state{{name: "renamed"}, {name: "b", changed: true}, {name: "c", changed: true}})

	undo := m.Undo()
	require.Len(t, undo, 1, "changes that undo the move")
	require.NotNil(t, undo[0].IfVersion, "the undo must fail if another change comes first")

	c.apply(imagemove.UndoRequest+"1", undo...)
	p := c.View().Package("a")
	assert.Equal(t, before, p.Image, "image after the undo")
	assert.Equal(t, "renamed", p.Name, "name after the undo")

	var directions []string
	for e := range c.View().Audit(catalog.AuditQuery{Owner: "acme", Kind: catalog.KindPackage}) {
		if direction := imagemove.Direction(e); direction != "" {
			directions = append(directions, direction)
		}
	}
	assert.Equal(t, []string{"back to Docker Hub", "to ghcr.io", "to ghcr.io", "to ghcr.io"}, directions, "directions in the audit log")

	c.now = m.Until().Add(-time.Second)
	recent("after the undo", []state{{name: "renamed", changed: true, undone: true}, {name: "b", changed: true}, {name: "c", changed: true}})

	c.now = m.Until().Add(time.Second)
	assert.Empty(t, imagemove.Recent(c.View(), "acme", c.now), "recent moves after the time to undo has passed")
}

func TestMovesAreSeparateAndEndWithATransfer(t *testing.T) {
	c := newImages(t, "docker.io/acme/a", "docker.io/acme/b", "docker.io/c")
	if got, want := imagemove.Prefixes(c.View(), "acme"), []imagemove.Prefix{{"docker.io", 3}, {"docker.io/acme", 2}}; !reflect.DeepEqual(got, want) {
		t.Errorf("prefixes of acme's images before any move (name, images): got %v, want %v", got, want)
	}
	for _, id := range []string{"a", "b"} {
		c.apply(imagemove.Request+id, catalog.Op{Package: imagemove.Plan{From: "docker.io", To: "ghcr.io"}.Moved(c.View().Package(id))})
	}
	p := *c.View().Package("a")
	p.Owner = "orbit"
	c.apply("", catalog.Op{Organization: &catalog.Organization{ID: "other", Name: "orbit"}}, catalog.Op{Package: &p})

	moves := imagemove.Recent(c.View(), "acme", c.now)
	require.Len(t, moves, 2, "recent moves")
	require.Len(t, moves[0].Undo(), 1, "changes that undo the move of b")
	require.Equal(t, "ghcr.io", moves[0].Images[0].After.Registry, "registry of b after its move")

	a := moves[1].Images[0]
	assert.Equal(t, "a", a.Name, "name of the transferred image")
	assert.Nil(t, a.Package, "the former owner must not see the transferred package")
	assert.Empty(t, moves[1].Undo(), "the former owner must not be able to undo the move")
}
