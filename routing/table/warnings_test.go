package table

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// written returns a package with routes in the form "PATH TARGET", all equally old. A path with ^ is a regular expression, and a
// route without a target leads to a file of its own.
func written(lines ...string) *catalog.Package {
	p := &catalog.Package{ID: "p", Owner: "acme", Name: "p", Type: catalog.File}
	for i, line := range lines {
		path, target, ok := strings.Cut(line, " ")
		if !ok {
			target = fmt.Sprintf("/%d/", i)
		}

		r := catalog.Route{ID: fmt.Sprintf("r%03d", i), IncomingPath: path, OutgoingURL: new("https://o.test" + target), CreatedAt: day(1)}
		if !ok {
			r.Counts = new(true) // its target looks like a page
		}
		r.Kind = r.Kind.For(path)
		if strings.Contains(path, "^") {
			r.Kind = catalog.RegexpRoute
		}
		p.Routes = append(p.Routes, r)
	}
	return p
}

func inOrderOfFile(p *catalog.Package) *catalog.Package {
	p.FirstMatch = true
	return p
}

func TestRouteWarnings(t *testing.T) {
	for _, tt := range []struct {
		p    *catalog.Package
		want string // a part of the only warning; empty for none
	}{
		{written("/dl/v* /x"), `/dl/v* of acme/p only matches a literal "*"; write {+rest}`},
		{written("/dl/*/x /x"), `write {name} in the path`},
		{written("/dl/{v} /{v}/*"), `literal "*" in its outgoing URL`},
		{written("/dl/:version /x"), `":version" in its path; write {version}`},
		{written("/dl/* /:splat"), `":splat" in its outgoing URL`},
		{written("^/dl/(.*)$ /$1"), `"$1" in its outgoing URL`},
		{written("^/dl/(?<rest>.*)$ /$rest"), `write {+rest}`},
		{written("/dl/* /$request_uri/"), `"$request_uri"`},
		{written("^/dl/(?<rest>.*)$ /{rest}"), `slashes in {rest} as %2F; write {+rest}`},
		{written("/dl/{+path} /{path}"), `slashes in {path}`},
		{written("/docs/* /index.html"), `appends the rest of the path to /index.html; to send all requests to that file, use the path ^/docs/ with`},

		{written("/core:/stable:/{v}/{+rest} /isv:/core:/{v}/{+rest}"), ""},
		{written("/dl/{+path} /get?file={path}&all=*"), ""},
		{written("^/dl/(?<name>[^/]+)$ /{name}/$value"), ""},
		{written("/* /", "/a/* /docs", "/b/* /v1.2", "/c/* /rocket.js/*"), ""},

		// Exceptions, above or below the general route.
		{written("/dl/latest/{file}", "/dl/{version}/{file}", "/*"), ""},
		{written("/*", "/dl/{version}/{file}", "/dl/latest/{file}"), ""},
		{written("^/(a|b|c|d|e|f)/x$", "/a/x", "/b/x"), ""},
		{written("/{a}/{a}", "/{a}/{b}"), ""},
		{written("/{name}/all.zip /{name}/all.zip", "/rocket/{v} /rocket/{v}"), ""},
		{inOrderOfFile(written("^/dl/(?<v>[a-z0-9.-]+)$", "/dl/{v}")), ""},

		{written("^/dl/(?<v>[12][.][^/]+)/r$", "/dl/{v}/r"), "is never used: /dl/{v}/r serves /dl/1.1.0.0/r, because template routes are tried before regexp routes; to try"},
		{written("/dl/{v}", "/dl/{w}"), "/dl/{w} of acme/p is never used: /dl/{v} serves /dl/1.0.0"},
		{inOrderOfFile(written("/*", "/dl/{v}")), "/dl/{v} of acme/p is never used: /* serves /dl/1.0.0, because it comes first"},
		{written("/{name}/latest", "/rocket/{v}"), "/{name}/latest of acme/p comes first, but /rocket/{v} serves /rocket/latest"},
		{written("^/dl/1[.].*", "/dl/1.{v}/r"), ""},
		{written("^/dl/[12][.].*", "/dl/{v}/r"), "comes first, but /dl/{v}/r serves"},
	} {
		paths := slicesx.Map(tt.p.Routes, func(r catalog.Route) string { return r.IncomingPath })
		got := RouteWarnings(tt.p)
		assert.Len(t, got, min(len(tt.want), 1), "warnings for %q", paths)
		assert.Contains(t, strings.Join(got, ""), tt.want, "warnings for %q", paths)
	}
}

func TestARouteThatServesOnOneDomainGetsNoWarning(t *testing.T) {
	p := inOrderOfFile(written("/*", "/dl/{v}"))
	p.Domains = []catalog.PackageDomain{{Name: "a.test"}, {Name: "b.test"}}
	p.Routes[0].Domain = "a.test"

	assert.Nil(t, RouteWarnings(p), "warnings")
}

func TestAnExportHasTheOlderOfTwoEqualRoutesFirst(t *testing.T) {
	p := written("/b/{v}.zip", `^/v/(?<v>0[.][0-9.]+)/rocket-[^/]+$`, "/a/{v}.zip", `^/v/(?<v>[0-9.]+)/[^/]+[.]zip$`)
	p.Routes[0].CreatedAt, p.Routes[1].CreatedAt = day(2), day(2)

	warnings := RouteWarnings(p)
	require.Len(t, warnings, 1, "warnings")
	assert.Contains(t, warnings[0], "because that route is older", "warning about the file's order")

	got := slicesx.Map(RoutesByPrecedence(p), func(r catalog.Route) string { return r.ID })
	if want := []string{"r000", "r003", "r002", "r001"}; !slices.Equal(got, want) {
		t.Errorf("route IDs by precedence: got %q, want %q", got, want)
	}
}

func TestFirstMatchChoosesThePackageAsBeforeAndThenItsFirstRoute(t *testing.T) {
	paths := []string{"/*", "/a/*", "/a/b/*", "/a/b", "/a/{x}", "/{x}/b", "/{+x}", "/a/{x}?k={y}", "^/a/(?<x>[b1])$", "^.*b$"}
	targets := []string{"/", "/a/", "/a/b", "/a/1", "/c/b", "/a/b/c", "/a/b?k=1&z=2", "/a/%zz"}

	rapid.Check(t, func(t *rapid.T) {
		draw := rapid.SliceOfNDistinct(rapid.SampledFrom(paths), 1, 5, rapid.ID)
		own, other := draw.Draw(t, "own"), written(draw.Draw(t, "other")...)
		other.ID, other.Name = "other", "other"
		path, query, _ := strings.Cut(rapid.SampledFrom(targets).Draw(t, "target"), "?")

		answer := func(pkgs ...*catalog.Package) (id, location string) {
			src := newFakeSource()
			for _, p := range pkgs {
				src.add(p)
			}

			var m Match
			if !build(t, src).Host(ownerHost).Match(path, query, &m) {
				return "", ""
			}
			location, _, _ = m.Location(0)
			return m.Rule.Package.ID, fmt.Sprint(location, m.Vars, m.Extra)
		}

		id, want := answer(written(own...), other)
		for i := 0; id == "p" && i < len(own); i++ {
			alone := written(own...)
			alone.Routes = alone.Routes[i : i+1]
			if found, location := answer(alone); found != "" {
				want = location
				break
			}
		}

		gotID, got := answer(inOrderOfFile(written(own...)), other)
		require.Equal(t, id, gotID, "chosen package")
		require.Equal(t, want, got, "location")
	})
}
