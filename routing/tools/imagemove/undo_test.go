package imagemove_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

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
		t.Errorf("got %v, want %v", got, want)
	}
	if got := imagemove.At(view, "acme", "quay.io/acme"); len(got) != 2 || got[0].Name != "b" || got[1].Name != "c" {
		t.Errorf("got %v, want b and c", got)
	}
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
	recent := func(want string) *imagemove.Move {
		t.Helper()
		moves, got := imagemove.Recent(c.View(), "acme", c.now), ""
		for _, m := range moves {
			got += m.By + ":"
			for _, image := range m.Images {
				got += fmt.Sprintf(" %s %t %t", image.Name, image.Changed, image.Undone)
			}
		}
		if got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
		return append(moves, nil)[0]
	}
	m := recent("ann: renamed false false b true false c true false")

	undo := m.Undo()
	if len(undo) != 1 || undo[0].IfVersion == nil {
		t.Fatalf("got %+v, want one change that fails if another comes first", undo)
	}
	c.apply(imagemove.UndoRequest+"1", undo...)
	if p := c.View().Package("a"); !reflect.DeepEqual(p.Image, before) || p.Name != "renamed" {
		t.Errorf("got %s at %+v, want %+v", p.Name, p.Image, before)
	}
	var directions []string
	for e := range c.View().Audit(catalog.AuditQuery{Owner: "acme", Kind: catalog.KindPackage}) {
		if direction := imagemove.Direction(e); direction != "" {
			directions = append(directions, direction)
		}
	}
	if got := strings.Join(directions, ", "); got != "back to Docker Hub"+strings.Repeat(", to ghcr.io", 3) {
		t.Errorf("the audit log has %s", got)
	}
	c.now = m.Until().Add(-time.Second)
	recent("ann: renamed true true b true false c true false")
	c.now = m.Until().Add(time.Second)
	recent("")
}

func TestMovesAreSeparateAndEndWithATransfer(t *testing.T) {
	c := newImages(t, "docker.io/acme/a", "docker.io/acme/b", "docker.io/c")
	if got, want := imagemove.Prefixes(c.View(), "acme"), []imagemove.Prefix{{"docker.io", 3}, {"docker.io/acme", 2}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for _, id := range []string{"a", "b"} {
		c.apply(imagemove.Request+id, catalog.Op{Package: imagemove.Plan{From: "docker.io", To: "ghcr.io"}.Moved(c.View().Package(id))})
	}
	p := *c.View().Package("a")
	p.Owner = "orbit"
	c.apply("", catalog.Op{Organization: &catalog.Organization{ID: "other", Name: "orbit"}}, catalog.Op{Package: &p})
	moves := imagemove.Recent(c.View(), "acme", c.now)
	if len(moves) != 2 || len(moves[0].Undo()) != 1 || moves[0].Images[0].After.Registry != "ghcr.io" {
		t.Fatalf("got %+v, want two moves, and to undo that of b", moves)
	}
	if a := moves[1].Images[0]; a.Name != "a" || a.Package != nil || len(moves[1].Undo()) > 0 {
		t.Errorf("the former owner has %+v", a)
	}
}
