package table

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestHosts(t *testing.T) {
	src := newFakeSource()
	domain := func(owner, name string, state catalog.DomainState) {
		id := owner + "@" + name
		src.domains[id] = &catalog.Domain{ID: id, Owner: owner, Name: name, State: state}
	}
	add := func(id, owner string, domains ...string) {
		p := file(id, routes(route("/"+id)), domains...)
		p.Owner = owner
		src.add(p)
	}
	add("own", "acme")
	add("asserted", "acme", "asserted.test")
	add("pending", "acme", "pending.test")
	add("failing", "acme", "failing.test")
	add("unclaimed", "acme", "unclaimed.test")
	add("mine", "acme", "both.test")
	add("theirs", "bolt", "both.test")
	add("named", "acme", "acme.gateway.base.test")
	add("squat", "bolt", "acme.gateway.base.test", "static.base.test", "base.test", "carol.gateway.base.test", "dave.docker.base.test")
	domain("acme", "asserted.test", catalog.Asserted)
	domain("acme", "pending.test", catalog.Pending)
	domain("acme", "failing.test", catalog.Failing)
	domain("acme", "empty.test", catalog.Verified)
	domain("acme", "staticxbase.test", catalog.Verified)
	domain("acme", "both.test", catalog.Pending)
	domain("bolt", "both.test", catalog.Verified)
	domain("bolt", "acme.gateway.base.test", catalog.Verified)
	domain("bolt", "carol.gateway.base.test", catalog.Verified)
	domain("bolt", "dave.docker.base.test", catalog.Asserted)
	domain("bolt", "static.base.test", catalog.Asserted)
	domain("bolt", "base.test", catalog.Asserted)
	src.add(&catalog.Package{ID: "img", Owner: "acme", Type: catalog.Docker, Image: &catalog.Image{Repository: "a/b"}})
	tab := mustBuild(t, src)

	for _, tt := range []struct {
		name, host  string
		owner, kind string // no kind: the host is not served
		path        string // a path that is served; empty: not checked
	}{
		{name: "a package without domains is on the owner's host", host: ownerHost, owner: "acme", kind: "gateway-host", path: "/own"},
		{name: "a package may name the owner's host as a domain", host: ownerHost, owner: "acme", kind: "gateway-host", path: "/named"},
		{name: "an image is on the image host", host: "acme.docker.base.test", owner: "acme", kind: "docker-host"},
		{name: "a domain added by an operator is served", host: "asserted.test", owner: "acme", kind: "custom", path: "/asserted"},
		{name: "a pending domain is not served", host: "pending.test"},
		{name: "a failing domain is served", host: "failing.test", owner: "acme", kind: "custom", path: "/failing"},
		{name: "a domain that was not added", host: "unclaimed.test"},
		{name: "a domain without packages", host: "empty.test", owner: "acme", kind: "custom"},
		{name: "the owner who verified a domain serves it", host: "both.test", owner: "bolt", kind: "custom", path: "/theirs"},
		{name: "another owner's host can't be verified", host: "carol.gateway.base.test"},
		{
			name: "an operator can assign an unused owner's host",
			host: "dave.docker.base.test", owner: "bolt", kind: "custom", path: "/squat",
		},
		{name: "the pixel host has no owner", host: "static.base.test", kind: "static-host"},
		{name: "the base domain has no owner", host: "base.test", kind: "base-host"},
		{name: "unknown owner", host: "eve.gateway.base.test"},
		{name: "unknown label", host: "acme.other.base.test"},
		{name: "too many labels", host: "a.acme.gateway.base.test"},
		{name: "a name that only ends like the base domain", host: "staticxbase.test", owner: "acme", kind: "custom"},
		{name: "unknown domain", host: "stranger.test"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := tab.Host(tt.host)
			if tt.kind == "" {
				assert.Nil(t, h, "%s must not be served", tt.host)
				return
			}

			require.NotNil(t, h, "%s must be served", tt.host)
			assert.Equal(t, tt.host, h.Name(), "Name")
			assert.Equal(t, tt.owner, h.Owner(), "Owner")
			assert.Equal(t, tt.kind, h.Kind().String(), "Kind")

			if tt.path != "" && !h.Match(tt.path, "", new(Match)) {
				t.Errorf("%s does not serve %s", tt.host, tt.path)
			}
		})
	}
	if h := tab.Host("both.test"); h.Match("/mine", "", new(Match)) {
		t.Error("rules of the owner who has not verified the domain are served")
	}
	if h := tab.Host(ownerHost); h.Match("/squat", "", new(Match)) {
		t.Error("rules of another owner are served on an owner's host")
	}
}

func TestHostsWithLongNames(t *testing.T) {
	name := "a-domain-name-that-does-not-fit-beside-the-flags.of-a-host.test"
	tab := mustBuild(t, newFakeSource().addDomain("acme", name).add(file("p", routes(route("/a")), name)))

	h := tab.Host(name)
	require.NotNil(t, h, "%s must be served", name)
	assert.Equal(t, name, h.Name(), "Name")

	if h := tab.Host(name[1:]); h != nil {
		t.Errorf("Host(%s) = %v, want nil", name[1:], h.Name())
	}
}

func TestNoOwnerHostsWithoutBaseDomain(t *testing.T) {
	tab, err := Build(newFakeSource().addDomain("acme", "dl.test").add(file("a", routes(route("/a")))).add(file("b", routes(route("/b")), "dl.test")), Options{})
	require.NoError(t, err)
	assert.Nil(t, tab.Host("acme.gateway."), "the owner's host must not be served")
	assert.Nil(t, tab.Host(""), "the empty name must not be served")
	assert.NotNil(t, tab.Host("dl.test"), "the custom domain must be served")
}

func TestBaseDomainMustBeNormalized(t *testing.T) {
	for _, base := range []string{"Base.test", "base.test.", ".base.test", "base.test:8080", "https://base.test"} {
		if _, err := Build(newFakeSource(), Options{BaseDomain: base}); err == nil {
			t.Errorf("base domain %q: got no error", base)
		}
	}
}

func TestRoutesAndFilesOfOneDomain(t *testing.T) {
	only := route("/only")
	only.Domain = "two.test"
	src := newFakeSource().addDomain("acme", "one.test").addDomain("acme", "two.test").
		add(file("p", routes(only, route("/both")), "one.test", "two.test"))
	python := &catalog.Package{
		ID: "py", Owner: "acme", Type: catalog.Python, Domains: []catalog.PackageDomain{{Name: "one.test"}, {Name: "two.test"}},
		Index: &catalog.PythonProject{Project: "rocket", Files: []catalog.PythonFile{
			{FileName: "a.whl", Domain: "two.test"}, {FileName: "b.whl", Domain: "two.test"},
		}},
	}
	tab := mustBuild(t, src.add(python))
	one, two := tab.Host("one.test"), tab.Host("two.test")

	m := new(Match)
	assert.False(t, one.Match("/only", "", m), "one.test must not serve /only")
	assert.True(t, one.Match("/both", "", m), "one.test must serve /both")
	assert.True(t, two.Match("/only", "", m), "two.test must serve /only")

	assert.Nil(t, one.Python("rocket"), "the project must not be listed on a domain without its files")
	assert.False(t, one.HasPython(), "a domain without files must have no package index")

	if two.Python("rocket") == nil {
		t.Error("a project is not listed on the domain of its files")
	}
}

func TestPythonProjectsAreSorted(t *testing.T) {
	src := newFakeSource()
	for _, name := range []string{"rocket", "rocket-skates", "acme", "zeppelin", "rock"} {
		p := &catalog.Package{ID: name, Owner: "acme", Type: catalog.Python, Index: &catalog.PythonProject{Project: name, RepositoryURL: "https://o.test/"}}
		src.add(p)
	}
	older := &catalog.Package{ID: "z", Owner: "acme", Type: catalog.Python, Index: &catalog.PythonProject{Project: "rock"}}
	younger := src.packages["rock"]
	older.CreatedAt, younger.CreatedAt = day(1), day(2)
	h := mustBuild(t, src.add(older)).Host(ownerHost)
	var names []string
	for r := range h.PythonProjects() {
		names = append(names, r.Package.Index.Project)
	}
	if want := []string{"acme", "rock", "rocket", "rocket-skates", "zeppelin"}; !slices.Equal(names, want) {
		t.Errorf("got projects %v, want %v", names, want)
	}
	if h.Python("rock").Package != older {
		t.Error("the newer of two packages serves the project, want the older")
	}
	if h.Python("none") != nil {
		t.Error("got a rule for an unknown project")
	}
}

func TestPixels(t *testing.T) {
	src := newFakeSource().addDomain("acme", "px.test").addDomain("acme", "dl.test")
	src.pixels["1"] = &catalog.Pixel{ID: "1", Owner: "acme", Domains: []string{"px.test"}}
	src.pixels["2"] = &catalog.Pixel{ID: "2", Owner: "bolt", Domains: []string{"dl.test"}}
	tab := mustBuild(t, src)
	for host, want := range map[string]bool{"px.test": true, "dl.test": false, "static.base.test": true, "base.test": false} {
		if got := tab.Host(host).HasPixels(); got != want {
			t.Errorf("%s: got HasPixels %v, want %v", host, got, want)
		}
	}

	assert.Same(t, src.pixels["1"], tab.Pixel("1"), "pixel 1")
	assert.Nil(t, tab.Pixel("3"), "pixel with an unknown ID")
}

func TestVariableOverrides(t *testing.T) {
	src := newFakeSource().add(file("p", routes(route("/a"))))
	org := &catalog.Organization{ID: "o", Name: "acme", VariableOverrides: map[string]string{"ver": "version"}}
	tab := mustBuild(t, src)
	_, m := get(t, tab, ownerHost, "/a", "")
	if m.Rule.Overrides != nil {
		t.Errorf("got overrides %v, want none", m.Rule.Overrides)
	}
	src = src.clone()
	src.orgs["acme"] = org
	tab = tab.Update(src, []catalog.Change{{Kind: catalog.KindOrganization, ID: "o", After: org}})
	if _, m = get(t, tab, ownerHost, "/a", ""); m.Rule.Overrides["ver"] != "version" {
		t.Errorf("after the update: got overrides %v", m.Rule.Overrides)
	}

	assert.Equal(t, "version", tab.Overrides("acme")["ver"], "acme's override of ver")
	assert.Nil(t, tab.Overrides("bolt"), "bolt's overrides")

	renamed := &catalog.Organization{ID: "o", Name: "apex", VariableOverrides: org.VariableOverrides}
	src = src.clone()
	src.orgs = map[string]*catalog.Organization{"apex": renamed}
	tab = tab.Update(src, []catalog.Change{{Kind: catalog.KindOrganization, ID: "o", Before: org, After: renamed}})
	if _, m = get(t, tab, ownerHost, "/a", ""); m.Rule.Overrides != nil {
		t.Errorf("the former name has kept the overrides %v", m.Rule.Overrides)
	}
}

func TestInvalidRouteDoesNotAffectOthers(t *testing.T) {
	src := newFakeSource().add(file("p", routes(route("/{"), route("/b")))).add(file("q", routes(route("/c"))))
	tab := build(t, src)
	for _, path := range []string{"/b", "/c"} {
		if got, _ := get(t, tab, ownerHost, path, ""); got != "200" {
			t.Errorf("%s: got %q, want 200", path, got)
		}
	}
	corrected := file("p", routes(route("/a"), route("/b")))
	fixed := tab.Update(src.clone().add(corrected), []catalog.Change{{Kind: catalog.KindPackage, ID: "p", Before: src.packages["p"], After: corrected}})
	if got, _ := get(t, fixed, ownerHost, "/a", ""); got != "200" {
		t.Errorf("corrected route: got %q, want 200", got)
	}
}

func TestHostsOfAFormerName(t *testing.T) {
	src := newFakeSource().add(file("p", routes(route("/a"))))
	src.former = map[string]string{"apex": "acme", "gone": ""}
	tab := mustBuild(t, src)

	h := tab.Host("apex.gateway.base.test")
	require.NotNil(t, h, "the host of acme's former name must be served")
	assert.Equal(t, "acme", h.Owner(), "owner of the host of acme's former name")

	for _, name := range []string{"gone.gateway.base.test", "apex.docker.base.test", "apex.test"} {
		if h := tab.Host(name); h != nil {
			t.Errorf("%s: got the host of %s, want none", name, h.Owner())
		}
	}
}

func TestWhatComesBeforeARoute(t *testing.T) {
	for _, tt := range []struct{ route, path, want string }{
		{"/*", "/v2", "images"},
		{"/*", "/v2/", "images"},
		{"/*", "/v2/_token", "images"},
		{"/*", "/v2/a/manifests/1", "images"},
		{"/*", "/v2/a/blobs/x", "images"},
		{"/*", "/v2/a/tags/list", "images"},
		{"/*", "/v2/a/referrers/x", "images"},
		{"/a", "/v2/rocket.tgz", "images"},
		{"/*", "/v2/rocket.tgz", "route"},
		{"/*", "/v2/docs/tags", "route"},
		{"/*", "/v2x", "route"},
		{"/*", "/a/manifests/1", "route"},
		{"/a", "/install.sh", "installer"},
		{"/a", "/install/p.ps1", "installer"},
		{"/{version}/{file}", "/install/p.sh", "installer"},
		{"/{file}", "/install.sh", "route"},
		{"/install/{file}", "/install/p.sh", "route"},
		{"/install.sh", "/install.sh", "exact route"},
		{"/install/*", "/install/p.sh", "route"},
		{"/*", "/install.sh", "installer"},
		{"/*", "/install/p.sh", "installer"},
		{"/*", "/install/other.sh", "route"},
		{"/a", "/install/.sh", ""},
		{"/a", "/installp.sh", ""},
		{"/a", "/install/p", ""},
		{"/{version}/{file}", "/apt/key", "apt"},
		{"/apt/{file}", "/apt/key", "route"},
		{"/apt/*", "/apt/key", "route"},
		{"/*", "/apt/key", "apt"},
		{"/*", "/rpm/key", "rpm"},
		{"/rpm/*", "/rpm/key", "route"},
		{"/a", "/aptitude", ""},
		{"/{a}/{b}", "/simple/rocket", "index"},
		{"/simple/{b}", "/simple/rocket", "route"},
		{"/*", "/simple", "index"},
		{"/simple/*", "/simple/", "index"},
		{"/simple/*", "/simple/R%6Fcket/", "index"},
		{"/*", "/simpler", "route"},
		{"/token", "/token", "exact route"},
		{"/t{oken}", "/token", "route"},
		{"/docs/*", "/docs/", "route"},
	} {
		p := file("p", routes(kind(catalog.RouteKind("").For(tt.route), route(tt.route))), "dl.test")
		p.Installer, p.Apt, p.RPM = &catalog.Installer{Main: new(true)}, true, true
		python := file("py", nil, "dl.test")
		python.Type, python.Index = catalog.Python, &catalog.PythonProject{Project: "rocket"}
		tab := mustBuild(t, newFakeSource().addDomain("acme", "dl.test").add(p).add(python).add(image("app", "dl.test")))
		h, m, got := tab.Host("dl.test"), new(Match), ""
		switch matched := h.Match(tt.path, "", m); {
		case h.ServesImages(tt.path, "", new(Match)):
			got = "images"
		case h.ServesIndex(tt.path, m.Rule):
			got = "index"
		case tab.Installer(h, tt.path, m.Rule) == p:
			got = "installer"
		case tab.Repository(h, tt.path, m.Rule) != nil:
			got = string(RepositoryOf(tt.path))
		case h.HasRoute(tt.path):
			got = "exact route"
		case matched:
			got = "route"
		}
		assert.Equal(t, tt.want, got, "what serves %s, with the route %s", tt.path, tt.route)

		hides := tab.RouteHidesInstaller("dl.test", tt.path)
		if got != "images" && got != "index" {
			assert.Equal(t, strings.HasSuffix(got, "route"), hides, "whether the route %s hides an installer at %s", tt.route, tt.path)
		}
	}
}

func TestHostsFollowTheAddress(t *testing.T) {
	src := newFakeSource().add(file("p", routes(route("/a")))).add(file("q", routes(route("/a")), "unverified.test"))
	tab, err := Build(src, Options{BaseDomain: catalog.LocalBase, Reserved: func(_ *catalog.Address, path string) bool { return path == "/admin" }})
	require.NoError(t, err)
	src.address = &catalog.Address{Name: "new.test", Former: []string{"old.test"}}
	tab = tab.Update(src, []catalog.Change{})
	assert.Same(t, src.address, tab.Address(), "Address")
	assert.Equal(t, "new.test", tab.BaseDomain(), "BaseDomain")
	assert.Equal(t, []string{"old.test", catalog.LocalBase}, tab.FormerBases(), "FormerBases")

	var names []string
	for _, h := range tab.Hosts() {
		names = append(names, h.Name()+h.Domain())
	}

	assert.IsNonDecreasing(t, names, "hosts must be sorted")
	assert.Contains(t, names, "acme.gateway.new.test", "hosts")
	assert.NotContains(t, fmt.Sprint(names), "unverified", "hosts")

	assert.True(t, tab.Reserves("new.test", "/admin"), "/admin must be reserved at the address")
	assert.True(t, tab.Reserves("old.test", "/admin"), "/admin must be reserved at the former address")
	assert.False(t, tab.Reserves("new.test", "/a"), "/a must not be reserved")
	assert.False(t, tab.Reserves("acme.gateway.new.test", "/admin"), "/admin must not be reserved at an owner's host")
}

func TestRoutesBelowThePackageIndex(t *testing.T) {
	python := file("py", nil, "py.test")
	python.Type, python.Index = catalog.Python, &catalog.PythonProject{Project: "rocket"}
	tab := mustBuild(t, newFakeSource().addDomain("acme", "py.test").addDomain("acme", "dl.test").add(python).
		add(file("p", routes(regexpRoute("^/simple/rocket/x"), catchAll("/*")), "py.test", "dl.test")))
	for url, want := range map[string]bool{"py.test/simple/rocket/": true, "py.test/simple/rocket/x": false, "dl.test/simple/rocket/": false} {
		host, path, _ := strings.Cut(url, "/")
		if _, m := get(t, tab, host, "/"+path, ""); tab.Host(host).ServesIndex("/"+path, m.Rule) != want {
			t.Errorf("%s: want the index to serve it: %v", url, want)
		}
	}
}
