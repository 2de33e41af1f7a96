package table

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestConflicts(t *testing.T) {
	for _, tt := range []struct {
		name   string
		others []catalog.Route // of another package on the host
		routes []catalog.Route // of the package to check
		want   []string
	}{
		{
			name: "none", others: routes(route("/a/{v}")), routes: routes(route("/b/{v}")),
		},
		{
			name: "longer literal prefix", others: routes(route("/f/{v}")), routes: routes(route("/f/app-{v}.zip")),
			want: []string{"/f/app-{v}.zip and /f/{v} on " + ownerHost + "/f/app-x.zip: template /f/app-{v}.zip serves it: the selected one starts with more literal text (7 bytes instead of 3)"},
		},
		{
			name: "two routes of one package", routes: routes(route("/f/{v}"), route("/f/{w}")),
		},
		{
			name: "same query parameter", others: routes(route("/f?k=1{&v}")), routes: routes(route("/f?k={w}")),
			want: []string{"/f?k={w} and /f?k=1{&v} on " + ownerHost + "/f?k=1&v=x: template /f?k=1{&v} serves it: the selected one has more literal characters (5 instead of 3)"},
		},
		{
			name: "fewer variables", others: routes(route("/f/{v}-{w}")), routes: routes(route("/f/{v}-{v}")),
			want: []string{"/f/{v}-{v} and /f/{v}-{w} on " + ownerHost + "/f/x-x: template /f/{v}-{v} serves it: the selected one has fewer variables (1 instead of 2)"},
		},
		{
			name: "different values of a query parameter", others: routes(route("/f?k=1")), routes: routes(route("/f?k=2")),
		},
		{
			name: "variable across segments", others: routes(route("/{+p}.zip")), routes: routes(route("/f/{v}/x.zip")),
			want: []string{"/f/{v}/x.zip and /{+p}.zip on " + ownerHost + "/f/x/x.zip: template /f/{v}/x.zip serves it: the selected one starts with more literal text (3 bytes instead of 1)"},
		},
		{
			name: "template and regular expression", others: routes(route("/f/{v}.zip")), routes: routes(regexpRoute("^/f/(?<v>[0-9.]+)\\.zip$")),
			want: []string{"^/f/(?<v>[0-9.]+)\\.zip$ and /f/{v}.zip on " + ownerHost + "/f/1.zip: template /f/{v}.zip serves it: template routes are tried before regexp routes; the other one is never used there"},
		},
		{
			name: "two regular expressions", others: routes(regexpRoute("^/f/(?<v>[0-9]+)")), routes: routes(regexpRoute("/(?<v>[0-9]+)")),
			want: []string{"/(?<v>[0-9]+) and ^/f/(?<v>[0-9]+) on " + ownerHost + "/f/1: regexp ^/f/(?<v>[0-9]+) serves it: the selected one starts with more literal text (3 bytes instead of 1)"},
		},
		{
			name: "a catch-all conflicts with catch-alls only", others: routes(route("/a/{v}"), catchAll("/a/*")),
			routes: routes(catchAll("/a/*", "https://o.test/"), catchAll("/*")),
			want:   []string{"/a/* and /a/* on " + ownerHost + "/a/: catch-all of acme/other serves it: both are equally specific and equally old, so the smaller ID is selected; the other one is never used there"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			src := newFakeSource().add(file("other", tt.others))
			pkg := file("p", tt.routes)
			for _, known := range []bool{false, true} {
				if known {
					src.add(pkg)
				}
				var got []string
				found, _ := mustBuild(t, src).Conflicts(pkg)
				for _, c := range found {
					got = append(got, fmt.Sprintf("%s and %s on %s: %s", c.Rule.Pattern, c.Other.Pattern, c.Sample, c.Wins))
				}
				if strings.Join(got, "\n") != strings.Join(tt.want, "\n") {
					t.Errorf("package in the table %v:\ngot  %s\nwant %s", known, strings.Join(got, "\n     "), strings.Join(tt.want, "\n     "))
				}
			}
		})
	}
}

func TestConflictsOfImagesAndProjects(t *testing.T) {
	image := func(id string) *catalog.Package {
		return &catalog.Package{ID: id, Owner: "acme", Name: id, Type: catalog.Docker, Image: &catalog.Image{Name: "app", Repository: "acme/" + id, Registry: "r.test"}}
	}
	python := func(id string) *catalog.Package {
		return &catalog.Package{ID: id, Owner: "acme", Name: id, Type: catalog.Python, Index: &catalog.PythonProject{Project: "rocket"}}
	}
	tab := mustBuild(t, newFakeSource().add(image("i1")).add(python("p1")))
	for pkg, want := range map[*catalog.Package]string{
		image("i2"):  "acme.docker.base.test/v2/app/manifests/latest",
		python("p2"): ownerHost + "/simple/rocket/",
	} {
		got, _ := tab.Conflicts(pkg)
		require.Len(t, got, 1, "%s: conflicts", pkg.ID)
		assert.Equal(t, want, got[0].Sample, "%s: sample request", pkg.ID)
	}
	want := [2]RuleRef{{"image", "acme", "id", "i2", "", "app"}, {"template", "acme", "id", "p", "p-0", "/a"}}
	i, p := image("i2"), file("p", routes(route("/a")))
	i.ID, p.ID = "id", "id"
	if got := [2]RuleRef{compilePackage(i, nil)[0].ref(), compilePackage(p, nil)[0].ref()}; got != want {
		t.Errorf("rules of an image and a file package (kind, owner, package ID, package, route ID, pattern): got %v, want %v", got, want)
	}
}

func TestConflictsOnUnverifiedDomain(t *testing.T) {
	src := newFakeSource().add(file("other", routes(route("/f/{v}")), "new.test"))
	if got, _ := mustBuild(t, src).Conflicts(file("p", routes(route("/f/{w}")), "new.test")); len(got) != 1 {
		t.Errorf("got conflicts %+v, want one", got)
	}
	elsewhere := file("p", routes(route("/f/{w}")), "new.test", "other.test")
	elsewhere.Routes[0].Domain = "other.test"
	if got, _ := mustBuild(t, src).Conflicts(elsewhere); len(got) != 0 {
		t.Errorf("got conflicts %+v with a route of another domain, want none", got)
	}
	bolt := file("p", routes(route("/f/{w}")), "new.test")
	bolt.Owner = "bolt"
	if got, _ := mustBuild(t, src).Conflicts(bolt); len(got) != 0 {
		t.Errorf("got conflicts %+v with another owner's package, want none", got)
	}
}

func TestConflictsBetweenPackages(t *testing.T) {
	p := file("p", routes(route("/f/{v}"), route("/f/{w}"), route("/g/1")))
	src := newFakeSource().add(p).add(file("q", routes(route("/g/{v}"))))

	got := mustBuild(t, src).ConflictsWithOthers(p)
	require.Len(t, got, 1, "conflicts with other packages")
	assert.Equal(t, "/g/{v}", got[0].Other.Pattern, "route of the other package")

	if got := mustBuild(t, src).ExportWarnings(nil); got != nil {
		t.Errorf("got %q, although no age decides between packages", got)
	}
	tab := mustBuild(t, src.add(file("r", routes(route("/g/{w}")))))
	for owner, want := range map[string]int{"acme": 1, "bolt": 0} {
		if got := tab.ExportWarnings([]string{owner}); len(got) != want {
			t.Errorf("%s: got %q, want %d warnings", owner, got, want)
		}
	}
	for i := range maxTies {
		src.add(file(fmt.Sprint(i), routes(route("/g/{w}"))))
	}

	warnings := mustBuild(t, src).ExportWarnings(nil)
	require.Len(t, warnings, maxTies+1, "warnings up to the limit, and a note about the rest")
	assert.Contains(t, warnings[maxTies], "were not checked", "the note about the rest")
}

func TestASCIIHost(t *testing.T) {
	for text, want := range map[string]string{
		"HTTPS://Bücher.test:8443/Ü?a=B": "https://xn--bcher-kva.test:8443/Ü?a=B", "bücher.test/a": "xn--bcher-kva.test/a",
		"http://[::1]:8090/a": "http://[::1]:8090/a", "/a": "/a", "https://kim:Pw@a.test": "https://kim:Pw@a.test",
	} {
		if got := ASCIIHost(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
