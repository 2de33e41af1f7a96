package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table/publish"
)

func privateImage(name, registry string, domains ...string) catalog.Op {
	p := &catalog.Package{ID: name, Owner: "acme", Name: name, Type: catalog.Docker, Image: &catalog.Image{Registry: registry, Repository: "acme/" + name}}
	p.Image.AllowPrivatePulls = true
	for _, d := range domains {
		p.Domains = append(p.Domains, catalog.PackageDomain{ID: name + d, Name: d})
	}
	return catalog.Op{Package: p}
}

func TestPasswordsReachOnlyTheirRegistry(t *testing.T) {
	const get, dl = "get.acme.dev", "dl.acme.dev"
	deletion := func(id string) catalog.Op { return catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: id}} }
	collection := catalog.Op{Collection: &catalog.Collection{
		ID: "c", Owner: "acme", Domain: get, Pattern: "wind/*", Registry: "quay.io", AllowPrivatePulls: true,
	}}

	for name, c := range map[string]struct {
		ops                   []catalog.Op
		isRefused, needsForce bool
	}{
		"another name of the registry":    {ops: []catalog.Op{privateImage("kite", "index.docker.io", get)}},
		"another image of the registry":   {ops: []catalog.Op{privateImage("gale", "docker.io", get)}},
		"another registry on its own":     {ops: []catalog.Op{privateImage("gale", "quay.io", dl)}},
		"an image of a host with several": {ops: []catalog.Op{privateImage("gale", "quay.io")}},

		"a move of all images": {ops: []catalog.Op{privateImage("kite", "quay.io", get), privateImage("sail", "quay.io", get)}, needsForce: true},
		"a replacement":        {ops: []catalog.Op{deletion("kite"), deletion("sail"), privateImage("gale", "quay.io", get)}, needsForce: true},
		"a move that repairs":  {ops: []catalog.Op{privateImage("old1", "quay.io")}, needsForce: true},

		"a move of one image":  {ops: []catalog.Op{privateImage("kite", "quay.io", get)}, isRefused: true, needsForce: true},
		"a second registry":    {ops: []catalog.Op{privateImage("gale", "quay.io", get)}, isRefused: true, needsForce: true},
		"one for a collection": {ops: []catalog.Op{collection}, isRefused: true, needsForce: true},
		"a third registry":     {ops: []catalog.Op{privateImage("gale", "docker.io")}, isRefused: true, needsForce: true},
	} {
		t.Run(name, func(t *testing.T) {
			env := newTestEnv(t)
			env.apply(privateImage("kite", "docker.io", get), privateImage("sail", "docker.io", get), privateImage("old1", "ghcr.io"), privateImage("old2", "quay.io"))
			view, cmd := env.catalog.View(), &catalog.Command{Actor: catalog.Actor{Kind: "local", Operator: true}, Ops: c.ops, Time: env.api.opts.Now()}

			assert.Equal(t, c.isRefused, len(publish.Checker{}.Check(view, cmd)) > 0, "refused")
			breaking := effects.Of(t.Context(), effects.Change{Command: cmd, Before: view}).Breaking()
			assert.Equal(t, c.needsForce, len(breaking) == 1, "needs force: %v", breaking.Texts())
		})
	}
}

func TestPrivatePullsRememberTheirRegistry(t *testing.T) {
	public := func(registry string) catalog.Op {
		op := privateImage("kite", registry)
		op.Package.Image.AllowPrivatePulls = false
		return op
	}

	for name, between := range map[string][]catalog.Op{
		"turned off with the move":   {public("quay.io")},
		"turned off before the move": {public("ghcr.io"), public("quay.io")},
		"deleted":                    {{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "kite"}}},
	} {
		env := newTestEnv(t)
		for _, op := range append([]catalog.Op{privateImage("kite", "ghcr.io")}, between...) {
			env.apply(op)
		}

		for registry, want := range map[string]int{"ghcr.io": 0, "quay.io": 1} {
			change := effects.Change{Command: &catalog.Command{Ops: []catalog.Op{privateImage("kite", registry)}}, Before: env.catalog.View()}
			assert.Len(t, effects.Of(t.Context(), change).Breaking(), want, "%s, then %s", name, registry)
		}
	}
}
