package table

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// formatExplanation returns an explanation as text. Candidates are marked with "*" if they
// were selected, "+" if they match, and "-" otherwise.
func formatExplanation(e Explanation) string {
	var b strings.Builder
	for _, c := range e.Candidates {
		mark := "-"
		switch {
		case c.Wins:
			mark = "*"
		case c.Matches:
			mark = "+"
		}
		fmt.Fprintf(&b, "%s %s %s: %s", mark, c.Kind, c.Pattern, c.Why)
		for _, v := range c.Variables {
			fmt.Fprintf(&b, " %s=%s", v.Name, v.Value)
		}
		b.WriteByte('\n')
	}
	return b.String() + e.Summary + "\n" + e.Location
}

func TestExplain(t *testing.T) {
	src := newFakeSource().addDomain("acme", "dl.test").addDomain("acme", "py.test").addDomain("acme", "mirror.test")
	src.domains["bolt@bolt.test"] = &catalog.Domain{ID: "bolt@bolt.test", Name: "bolt.test", Owner: "bolt", State: catalog.Pending}
	old := route("/f/{v}", "https://o.test/old/{v}")
	old.CreatedAt = day(1)
	src.add(file("p", routes(
		route("/f/app-{v}.zip", "https://o.test/app/{v}.zip"),
		route("/f/{v}.zip", "https://o.test/{v}.zip"),
		route("/f/{w}", "https://o.test/{w}"), old,
		route("/f/app-{v}.zip?beta=1", "https://o.test/beta/{v}.zip"),
		regexpRoute("^/f/(?<name>[a-z]+)-", "https://o.test/re/{name}"),
		catchAll("/f/*", "https://o.test/all/*"),
		route("/q{?v}", "https://o.test/x/{v}"),
		route("/none"),
	), "dl.test", ownerHost))
	events := &catalog.Package{ID: "e", Owner: "acme", Name: "e", Type: catalog.Event, Routes: routes(route("/events"))}
	image := &catalog.Package{ID: "i", Owner: "acme", Name: "i", Type: catalog.Docker, Image: &catalog.Image{Repository: "acme/app", Registry: "r.test"}}
	python := &catalog.Package{
		ID: "py", Owner: "acme", Name: "py", Type: catalog.Python, Index: &catalog.PythonProject{Project: "rocket", RepositoryURL: "https://o.test/simple/"},
		Domains: []catalog.PackageDomain{{Name: ownerHost}, {Name: "py.test"}, {Name: "mirror.test"}},
	}
	src.add(file("c", routes(catchAll("/*", "https://o.test/*")), "py.test"))
	src.add(file("m", routes(catchAll("/simple/*", "https://m.test/simple/*")), "mirror.test"))
	src.add(events).add(image).add(python)
	src.add(&catalog.Package{ID: "b", Owner: "bolt", Name: "b", Type: catalog.File, Domains: []catalog.PackageDomain{{Name: "bolt.test"}}, Routes: routes(route("/x"))})
	src.collections["c"] = &catalog.Collection{ID: "c", Owner: "acme", Pattern: "acme/*", Registry: "r.test"}
	src.pixels["px"] = &catalog.Pixel{ID: "px", Owner: "acme", Domains: []string{"dl.test"}}
	tab := mustBuild(t, src)

	for _, tt := range []struct{ name, method, url, want string }{
		{
			"several matches", "GET", "https://DL.test.:443/f/app-1.zip", `
- template /f/app-{v}.zip?beta=1: It does not match: the query parameter beta is missing.
* template /f/app-{v}.zip: Selected. v=1
+ template /f/{v}.zip: It also matches, but the selected one starts with more literal text (7 bytes instead of 3). v=app-1
+ template /f/{v}: It also matches, but the selected one starts with more literal text (7 bytes instead of 3). v=app-1.zip
+ template /f/{w}: It also matches, but the selected one starts with more literal text (7 bytes instead of 3). w=app-1.zip
+ regexp ^/f/(?<name>[a-z]+)-: It also matches, but the selected one starts with more literal text (7 bytes instead of 3). name=app
+ catch-all /f/*: It also matches, but the selected one starts with more literal text (7 bytes instead of 3).
The template /f/app-{v}.zip of acme/p serves it. 6 routes match; compared with the next one, /f/{v}.zip, the selected one starts with more literal text (7 bytes instead of 3).
https://o.test/app/1.zip`,
		},
		{
			"age decides", "GET", "dl.test/f/x", `
* template /f/{v}: Selected. v=x
+ template /f/{w}: It also matches, but the selected one is older (2026-01-01 00:00:00 instead of 2026-01-02 00:00:00). w=x
+ catch-all /f/*: It also matches, but template routes are tried before catch-all routes.
The template /f/{v} of acme/p serves it. 3 routes match; compared with the next one, /f/{w}, the selected one is older (2026-01-01 00:00:00 instead of 2026-01-02 00:00:00).
https://o.test/old/x`,
		},
		{"nothing matches", "GET", "dl.test/g", "\nNo route of dl.test matches, so the response is 404.\n"},
		{"no outgoing URL", "GET", "dl.test/none", `
* template /none: Selected. It has no outgoing URL, so the response is 200.
The template /none of acme/p serves it. No other route matches.
`},
		{"invalid location", "GET", "dl.test/q?v=..", `
* template /q{?v}: Selected. v=..
The template /q{?v} of acme/p serves it. No other route matches. But the request can't be redirected (expand "https://o.test/x/{v}": a variable would add "." or ".." as a segment of the outgoing path), so the response is 404.
`},
		{"events", "POST", ownerHost + "/events", `
* event /events: Selected. It accepts events by POST.
The event /events of acme/e serves it. No other route matches.
`},
		{"a Python project", "GET", ownerHost + "/simple/Rocket/", `
* python /simple/rocket/: Selected.
The python /simple/rocket/ of acme/py serves it. No other route matches.
`},
		{"an unknown Python project", "GET", ownerHost + "/simple/skates/", "\nThe package index has no project with this name, so the response is 404.\n"},
		{"an unknown Python project on a host with a catch-all", "GET", "py.test/simple/skates/", `
+ catch-all /*: It also matches, but the package index is tried first.
The package index has no project with this name, so the response is 404.
`},
		{"an unknown Python project with a route of its own", "GET", "mirror.test/simple/skates/", `
* catch-all /simple/*: Selected.
The catch-all /simple/* of acme/m serves it. No other route matches.
https://m.test/simple/skates/`},
		{"a known Python project with a route of its own", "GET", "mirror.test/simple/rocket/", `
* python /simple/rocket/: Selected.
+ catch-all /simple/*: It also matches, but python routes are tried before catch-all routes.
The python /simple/rocket/ of acme/py serves it. 2 routes match; compared with the next one, /simple/*, python routes are tried before catch-all routes.
`},
		{"the package index", "GET", ownerHost + "/simple/", "\nThe package index returns its list of projects.\n"},
		{"an image before a collection", "GET", "acme.docker.base.test/v2/acme/app/manifests/latest", `
* image acme/app: Selected.
+ collection acme/*: It also matches, but image routes are tried before collection routes.
The image acme/app of acme/i serves it. 2 routes match; compared with the next one, acme/*, image routes are tried before collection routes.
`},
		{"an unknown image", "GET", "acme.docker.base.test/v2/bolt/app/manifests/latest", "\nNo image or collection on acme.docker.base.test matches bolt/app, so the response is NAME_UNKNOWN.\n"},
		{"the registry itself", "GET", "acme.docker.base.test/v2/", "\nThis host only serves the registry, under /v2/.\n"},
		{"a pixel", "GET", "dl.test/a.png?x-pxid=px", "\nThis is a tracking pixel, which is served before any route.\n"},
		{"an install event", "POST", "base.test/package-event/install", "\nThis is an npm install event, which is handled before any route.\n"},
		{"an install event by ID", "POST", "dl.test/package-event/install/1", "\nThis is an npm install event, which is handled before any route.\n"},
		{"an install event by GET", "GET", "dl.test/package-event/install", "\nNo route of dl.test matches, so the response is 404.\n"},
		{"an install event at the image host", "POST", "acme.docker.base.test/package-event/install", "\nThis host only serves the registry, under /v2/.\n"},
		{"an install event at the pixel host", "POST", "static.base.test/package-event/install", "\nThis host only serves tracking pixels, at /a.png?x-pxid=ID.\n"},
		{"a pixel without an ID", "GET", "dl.test/a.png", "\nNo route of dl.test matches, so the response is 404.\n"},
		{"a host without pixels", "GET", ownerHost + "/a.png?x-pxid=px", "\nNo route of " + ownerHost + " matches, so the response is 404.\n"},
		{"a route at the root", "GET", "py.test", "\n* catch-all /*: Selected.\nThe catch-all /* of acme/c serves it. No other route matches.\nhttps://o.test/"},
		{"the base domain", "GET", "base.test/", "\nThe base domain serves badges, npm install events and the status page. Routes don't apply to it.\n"},
		{"a domain that is not verified", "GET", "bolt.test/x", "\nbolt.test is not served: bolt has packages there, but the domain is neither verified nor added by an operator.\n"},
		{"an owner without packages", "GET", "bolt.gateway.base.test/", "\nbolt.gateway.base.test is not served: bolt has nothing to serve on its gateway-host.\n"},
		{"an unknown host", "GET", "stranger.test/", "\nstranger.test is not served: it is neither a host of the gateway nor a domain that an owner has added.\n"},
		{"a host in Unicode", "GET", "Bücher.test/", "\nxn--bcher-kva.test is not served: it is neither a host of the gateway nor a domain that an owner has added.\n"},
		{"no URL", "GET", "http://%zz/", "\nThis is not a URL. Use a host and a path, such as https://dl.example.com/app/1.0.\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, want := formatExplanation(tab.Explain(tt.method, tt.url, nil)), tt.want[1:]
			assert.Equal(t, want, got, "explanation")
		})
	}
}

// TestExplainAgreesWithMatch checks that explanations have the location to which the gateway
// redirects.
func TestExplainAgreesWithMatch(t *testing.T) {
	tab := mustBuild(t, newFakeSource().add(file("p", routes(
		route("/a/{v}", "https://o.test/1/{v}"), route("/a/{v}.zip", "https://o.test/2/{v}"), route("/{+p}", "https://o.test/3/{+p}"),
		route("/{x}/{y}", "https://o.test/4/{x}"), route("/a/b", "https://o.test/5"), route("/a/b?c={d}", "https://o.test/6/{d}"),
	))))
	for _, u := range []string{"/a/b", "/a/b?c=1", "/a/x.zip", "/a/x", "/b/x", "/b/x/y", "/", "/a/%2F"} {
		path, query, _ := strings.Cut(u, "?")
		want, _ := get(t, tab, ownerHost, path, query)
		if got := tab.Explain("GET", "https://"+ownerHost+u, nil).Location; got != want {
			t.Errorf("%s: Match gives location %q, Explain %q", u, want, got)
		}
	}
}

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

func TestExplainMirrors(t *testing.T) {
	image := &catalog.Package{ID: "i", Owner: "acme", Name: "i", Type: catalog.Docker, Image: &catalog.Image{
		Repository: "acme/app", Registry: "r.test", Mirrors: []catalog.Mirror{{For: []string{"AS64500"}, Origin: "r.cn"}},
	}}
	tab := mustBuild(t, newFakeSource().add(file("p", routes(mirrored(route("/f/{v}", "https://o.test/{v}"), "https://o.cn/{v}")))).add(image))
	const file, pull = "https://" + ownerHost + "/f/1", "https://acme.docker.base.test/v2/acme/app/manifests/1"
	for _, tt := range []struct {
		url    string
		client *catalog.Place
		want   string // end of the summary, then the location
	}{
		{file, nil, "Clients from CN get a mirror. https://o.test/1"},
		{file, &catalog.Place{Country: "CN"}, "This client gets the mirror for CN. https://o.cn/1"},
		{file, &catalog.Place{Country: "DE"}, "No mirror is for this client. https://o.test/1"},
		{file, &catalog.Place{Addr: netip.IPv6Loopback()}, "No mirror is for this client, whose country is unknown. https://o.test/1"},
		{file, &catalog.Place{Addr: netip.IPv6Loopback(), Country: "DE"}, "No mirror is for this client. https://o.test/1"},
		{pull, &catalog.Place{ASN: 64500}, "This client gets the mirror for AS64500: r.cn. "},
	} {
		e := tab.Explain("GET", tt.url, tt.client)
		if got := e.Summary + " " + e.Location; !strings.HasSuffix(got, tt.want) {
			t.Errorf("%s from %+v: got %s, want %s", tt.url, tt.client, got, tt.want)
		}
	}
	down := map[string]string{"https o.cn": "is down (timeout)", "https r.cn": "answered 429"}
	tab.opts.Problem = func(_, scheme, host string) string { return down[scheme+" "+host] }
	for url, want := range map[string]string{
		file: " o.cn is down (timeout). So this client gets the general origin. https://o.test/1",
		pull: " r.cn answered 429. So this client gets the general origin: r.test. ",
	} {
		e := tab.Explain("GET", url, &catalog.Place{Country: "CN", ASN: 64500})
		if got := e.Summary + " " + e.Location; !strings.HasSuffix(got, want) {
			t.Errorf("%s while mirrors are down: got %s, want %s", url, got, want)
		}
	}
	tab.opts.Located = func() bool { return false }
	if got := tab.Explain("GET", file, &catalog.Place{Country: "DE"}).Summary; !strings.Contains(got, "no network database") {
		t.Errorf("without a network database: got %s", got)
	}
	down["https o.test"] = "is down"
	if got := tab.Explain("GET", file, &catalog.Place{Country: "CN"}).Location; got != "https://o.cn/1" {
		t.Errorf("all origins down: got location %s, want https://o.cn/1", got)
	}
}

func TestShortLinkWithAnUnknownVersionHasNoLocation(t *testing.T) {
	short := route("/linux.tgz", "https://o.test/{version}/linux.tgz")
	short.Version = "latest"
	tab := mustBuild(t, newFakeSource().addDomain("acme", "dl.test").add(file("rocket", routes(short), "dl.test")))
	tab.opts.Latest = func(*Match) (string, error) { return "", errors.New("timeout") }

	e := tab.Explain("GET", "dl.test/linux.tgz", nil)
	assert.Equal(t, "The version is unknown (timeout).", e.Failure, "explained failure")
	assert.Empty(t, e.Location, "explained location")
}

func TestExplainWhatTheGatewayAnswersItself(t *testing.T) {
	check := kind(catalog.CheckRoute, route("/check/{version}"))
	feed := kind(catalog.CheckRoute, route("/feed/{version}", "https://o.test/feed"))
	p := file("rocket", routes(route("/{version}/{file}", "https://o.test/{version}/{file}"), route("/r/{v}", "https://o.test/{v}"), route("/seen/{version}"), check, feed), "dl.test")
	p.Installer, p.Apt, p.Withdrawn = &catalog.Installer{Main: new(true)}, true, []catalog.Withdrawal{{Version: "1.1", Reason: "Broken."}}
	plain := image("app", "dl.test")
	plain.Image.PlainHTTP = true
	src := newFakeSource().addDomain("acme", "dl.test").add(p).add(plain)
	src.address = &catalog.Address{Name: "dl.test"}
	src.collections["c"] = &catalog.Collection{ID: "c", Owner: "acme", Pattern: "c/*", Domain: "dl.test", Registry: "c.test", PlainHTTP: true}
	src.orgs["acme"] = &catalog.Organization{Name: "acme", VariableOverrides: map[string]string{"v": "version"}}
	tab := mustBuild(t, src)
	tab.opts.Reserved = func(_ *catalog.Address, path string) bool { return path == "/admin/x" }
	tab.opts.Problem = func(id, scheme, host string) string {
		return map[string]string{"app http r.test": "is down", " http c.test": "is down"}[id+" "+scheme+" "+host]
	}
	tab.opts.ApplyWithdrawals = func(_ *Match, _, _, location string) (string, *catalog.Withdrawal) {
		version, _, _ := strings.Cut(strings.TrimPrefix(location, "https://o.test/"), "/")
		return location, p.Withdrawal(version)
	}
	tab.opts.Latest = func(m *Match) (string, error) {
		switch m.Vars[len(m.Vars)-1].Value {
		case "new":
			m.SetVariable("version", "1.2")
			return "1.2", nil
		case "literal":
			return "latest", nil
		case "unknown":
			return "", errors.New("timeout")
		}
		return "", nil
	}
	for url, want := range map[string]string{ // the end of the summary, the package, the selected rule, the location
		"dl.test":                    "the front page of dl.test.",
		"dl.test/admin/x":            "uses this path itself. Routes don't apply to it.",
		"dl.test/install.sh":         "This is the install script of rocket. rocket",
		"dl.test/install/rocket.ps1": "This is the install script of rocket. rocket",
		"dl.test/install/other.sh":   "matches. rocket /{version}/{file} https://o.test/install/other.sh",
		"dl.test/apt/key.asc":        "This path belongs to the apt repository.",
		"dl.test/1.1/a":              "410 Gone, because rocket 1.1 was withdrawn: Broken. rocket /{version}/{file} fails",
		"dl.test/r/1.1":              "withdrawn: Broken. rocket /r/{v} fails",
		"dl.test/1.2/1.1":            "matches. rocket /{version}/{file} https://o.test/1.2/1.1",
		"dl.test/seen/1.1":           "instead of 1). rocket /seen/{version}",
		"dl.test/check/1.1":          "instead of 1). rocket /check/{version}",
		"dl.test/feed/1.1":           "instead of 1). rocket /feed/{version} https://o.test/feed",
		"dl.test/v2/c/x/tags/list":   "c.test is down. c/*",
		"dl.test/latest/new":         "The latest version is 1.2. rocket /{version}/{file} https://o.test/1.2/new",
		"dl.test/latest/literal":     "isn't replaced by a version. rocket /{version}/{file} https://o.test/latest/literal",
		"dl.test/latest/unknown":     "is unknown (timeout). rocket /{version}/{file} https://o.test/latest/unknown",
		"dl.test/v2/app/manifests/1": "r.test is down. app app",
		"dl.test/v2/":                "which the gateway answers itself.",
		"dl.test/v2/rocket.tgz":      "matches. rocket /{version}/{file} https://o.test/v2/rocket.tgz",
		"dl.test/v2/a/manifests/1":   "NAME_UNKNOWN. fails",
		"static.base.test/":          "only serves tracking pixels, at /a.png?x-pxid=ID.",
	} {
		e := tab.Explain("GET", url, nil)
		got := e.Summary
		if e.Package != nil {
			got += " " + e.Package.Name
		}
		for _, c := range e.Candidates {
			if c.Wins {
				got += " " + c.Pattern
			}
		}
		if got = strings.TrimSpace(got + " " + e.Location); e.Fails {
			got += " fails"
		}
		if !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
	if src.orgs["acme"].HideFrontPage = true; !tab.Explain("GET", "dl.test", nil).Fails {
		t.Error("a hidden front page is explained as if it were served")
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

func TestMovedRoutes(t *testing.T) {
	tab := mustBuild(t, newFakeSource().add(file("p", routes(
		route("/{version}/{file}"), catchAll("/docs/*"), catchAll("/*"), route("/dl/{file}"),
	))))
	got := tab.MovedRoutes()
	require.Len(t, got, 1, "only the catch-all that takes paths from a template is reported")
	assert.Contains(t, got[0], "catch-all /docs/* serves it")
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
