package table

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const ownerHost = "acme.gateway.base.test"

func TestRequestLocations(t *testing.T) {
	for _, tt := range []struct {
		name   string
		routes []catalog.Route
		url    string // path and query
		want   string // "200": a route without an outgoing URL; "": no route
	}{
		{
			"a template redirects with its variables", routes(route("/f/{v}/app-{v}.zip", "https://o.test/{v}.zip")),
			"/f/1.0/app-1.0.zip", "https://o.test/1.0.zip",
		},
		{"a route without an outgoing URL returns 200", routes(route("/f/{v}")), "/f/1", "200"},
		{"no route", routes(route("/f/{v}")), "/g/1", ""},
		{"a regular expression must match something", routes(regexpRoute("(?<v>[0-9]*)")), "/a", ""},
		{"the longest path for a regular expression", routes(regexpRoute("^/a")), "/" + strings.Repeat("a", 2047), "200"},
		{"a longer one", routes(regexpRoute("^/a")), "/" + strings.Repeat("a", 2048), ""},
		{"a regular expression that ignores case", routes(regexpRoute("(?i)^/abc")), "/aBc", "200"},
		{"many segments", routes(route("/a/{+v}"), route("/b"), route("/c"), route("/d"), route("/e")), strings.Repeat("/a", 70), "200"},
		{
			"{v} percent-encodes once", routes(route("/f/{v}", "https://o.test/{v}")),
			"/f/a%20b%2Fc%25+%c3%a9", "https://o.test/a%20b%2Fc%25%2B%C3%A9",
		},
		{
			"{+v} keeps reserved and encoded characters except a plus", routes(route("/f/{+v}", "https://o.test/{+v}")),
			"/f/a+b/c%2Bd%2Fe%3Ff%20g%252F,h?a=b+c", "https://o.test/a%2Bb/c%2Bd%2Fe%3Ff%20g%252F,h?a=b+c",
		},
		{
			"a signature may cover a plus", routes(route("/f/{+v}", "https://o.test/{+v}")),
			"/f/a+b?Key-Pair-Id=1&Signature=c", "https://o.test/a+b?Key-Pair-Id=1&Signature=c",
		},
		{
			"{+v} in, {v} out", routes(route("/f/{+v}", "https://o.test/{v}")),
			"/f/really+nice%2Fx", "https://o.test/really%2Bnice%2Fx",
		},
		{
			"{v} in, {+v} out", routes(route("/f/{v}", "https://o.test/{+v}")),
			"/f/a%2Fb", "https://o.test/a/b",
		},
		{
			"other query parameters are passed on unchanged", routes(route("/f/{v}", "https://o.test/{v}")),
			"/f/1?a=b+c%2f&&d&e=é", "https://o.test/1?a=b+c%2f&d&e=%C3%A9",
		},
		{
			"parameters of the template are not passed on", routes(route("/f{?v}", "https://o.test/{v}")),
			"/f?a=1&v=2&b=3", "https://o.test/2?a=1&b=3",
		},
		{
			"the outgoing URL's own parameters win", routes(route("/f/{v}", "https://o.test/?t=own&v={v}")),
			"/f/1?t=theirs&%74=x&u=2&v=3", "https://o.test/?t=own&v=1&u=2",
		},
		{
			"parameters are added before the fragment", routes(route("/f/{v}", "https://o.test/x#{v}")),
			"/f/1?a=1", "https://o.test/x?a=1#1",
		},
		{
			"a variable can't leave the path", routes(route("/f{?v}", "https://o.test/a/{v}/b")),
			"/f?v=..", `expand "https://o.test/a/{v}/b": a variable would add "." or ".." as a segment of the outgoing path`,
		},
		{
			"a variable can't change the host", routes(route("/f/{+v}", "https://o.test/{+v}")),
			"/f//evil.test", "https://o.test//evil.test",
		},
		{
			"the longest literal prefix wins", routes(
				route("/f/{v}.zip", "https://o.test/short"), route("/f/app-{v}", "https://o.test/long")),
			"/f/app-1.zip", "https://o.test/long",
		},
		{
			"then the most literal characters", routes(
				route("/f/{v}", "https://o.test/few"), route("/f/{v}.zip", "https://o.test/many")),
			"/f/app-1.zip", "https://o.test/many",
		},
		{
			"a required parameter counts as literal", routes(
				route("/f/{v}", "https://o.test/few"), route("/f/{v}?k=1", "https://o.test/many")),
			"/f/1?k=1", "https://o.test/many",
		},
		{
			"then the fewest variables", routes(
				route("/f/{v}-{w}", "https://o.test/two"), route("/f/{v}-{v}", "https://o.test/one")),
			"/f/1-1", "https://o.test/one",
		},
		{
			"then age", routes(
				catalog.Route{ID: "a", IncomingPath: "/f/{v}", CreatedAt: day(9)},
				catalog.Route{ID: "b", IncomingPath: "/f/{w}", OutgoingURL: new("https://o.test/old"), CreatedAt: day(8)}),
			"/f/1", "https://o.test/old",
		},
		{
			"a more specific template that does not match is skipped", routes(
				route("/f/app-{v}?k=1", "https://o.test/long"), route("/f/{v}", "https://o.test/short")),
			"/f/app-1", "https://o.test/short",
		},
		{
			"a catch-all with a longer literal prefix than a template", routes(
				route("/{v}/{w}", "https://o.test/file"), catchAll("/events/*", "https://o.test/event")),
			"/events/beta", "https://o.test/event/beta",
		},
		{
			"a catch-all leaves a more specific template", routes(
				route("/docs/{v}.zip", "https://o.test/zip"), catchAll("/docs/*", "https://o.test/docs")),
			"/docs/1.zip", "https://o.test/zip",
		},
		{
			"a catch-all below a regular expression's beginning", routes(
				regexpRoute("^/(?<v>.*)", "https://o.test/re"), catchAll("/docs/*", "https://o.test/docs")),
			"/docs/1", "https://o.test/docs/1",
		},
		{
			"regular expressions after templates, in order of age", routes(
				regexpRoute("/f/(?<v>[0-9]+)", "https://o.test/re/{v}"), route("/f/{v}/x", "https://o.test/t/{v}")),
			"/f/1/x", "https://o.test/t/1",
		},
		{
			"a regular expression may match any part of the path", routes(
				regexpRoute("/packages/(?<name>.*)-(?<version>[0-9].*)", "https://o.test/{name}/{version}")),
			"/x/packages/some-package-0.1.2.4-head", "https://o.test/some-package/0.1.2.4-head",
		},
		{
			"a regular expression gets the decoded path", routes(
				regexpRoute("^/(?P<v>[a-zé ]+)$", "https://o.test/{v}")),
			"/a%20%C3%A9", "https://o.test/a%20%C3%A9",
		},
		{
			"an optional group is undefined", routes(
				regexpRoute("^/a(?:/(?<b>.+))?$", "https://o.test{/b}{?b}")),
			"/a", "https://o.test",
		},
		{
			"a catch-all keeps path and query except for a plus in the path", routes(
				catchAll("/docs/*", "https://o.test/d/*")),
			"/docs/a%2fb/%41//c+d?x=%2f&&y+z", "https://o.test/d/a%2fb/%41//c%2Bd?x=%2f&&y+z",
		},
		{
			"the longest catch-all wins", routes(
				catchAll("/*", "https://o.test/all"),
				catchAll("/a/b/*", "https://o.test/ab"),
				catchAll("/a/*", "https://o.test/a")),
			"/a/b/c", "https://o.test/ab/c",
		},
		{
			"a catch-all comes after routes that begin like it", routes(
				catchAll("/a/*", "https://o.test/all"),
				regexpRoute("^/a/(?<v>.*)", "https://o.test/re")),
			"/a/b", "https://o.test/re",
		},
		{
			"a catch-all accepts malformed escapes", routes(
				catchAll("/*", "https://o.test/*")),
			"/a%zz", "https://o.test/a%zz",
		},
		{
			"a catch-all's own parameters win", routes(
				catchAll("/*", "https://o.test/*?t=1")),
			"/a?t=2&u=3", "https://o.test/a?t=1&u=3",
		},
		{"a catch-all without an outgoing URL", routes(catchAll("/*")), "/a", "200"},
		{
			"an encoded slash does not separate", routes(
				route("/f/{v}/x", "https://o.test/two"), route("/f/{v}", "https://o.test/{v}")),
			"/f/1%2Fx", "https://o.test/1%2Fx",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tab := mustBuild(t, newFakeSource().add(file("p", tt.routes)))
			path, query, _ := strings.Cut(tt.url, "?")
			if got, _ := get(t, tab, ownerHost, path, query); got != tt.want {
				t.Errorf("%s: got location %q, want %q", tt.url, got, tt.want)
			}
		})
	}
}

func TestEventPathTakesPrecedenceOverShorterPrefix(t *testing.T) {
	events := &catalog.Package{ID: "e", Owner: "acme", Name: "telemetry", Type: catalog.Event, Routes: routes(catalog.Route{IncomingPath: "/events/{channel}"})}
	tab := mustBuild(t, newFakeSource().add(events).add(file("p", routes(route("/{version}/{file}", "https://o.test/{version}/{file}")))))
	for path, want := range map[string]string{"/events/beta": "telemetry", "/1.2/beta": "p"} {
		m := new(Match)
		require.True(t, tab.Host(ownerHost).Match(path, "", m), "a route must match %s", path)
		assert.Equal(t, want, m.Rule.Package.Name, "package that serves %s", path)
	}
}

func TestFileOfARequest(t *testing.T) {
	for _, tt := range []struct {
		incoming, outgoing, url string
		path                    string
		chosen                  bool
	}{
		{incoming: "/dl/{file}", outgoing: "/files/{file}", url: "/dl/a.zip", path: "/dl/a.zip", chosen: true},
		{incoming: "/dl/{version}", outgoing: "/files/{version}.zip", url: "/dl/1.2", path: "/dl/1.2"},
		{incoming: "/dl/a.{ext}", outgoing: "/a.{ext}", url: "/dl/a.zip", path: "/dl/a.zip"},
		{incoming: "/dl/a.{extension}", outgoing: "/a.{extension}", url: "/dl/a.zip", path: "/dl/a.zip"},
		{incoming: "/dl/{file}?from={x}", outgoing: "/files/{file}", url: "/dl/a.zip?from=1", path: "/dl/a.zip", chosen: true},
		{incoming: "/get?v={version}", outgoing: "/a.zip", url: "/get?v=1.2", path: "/a.zip"},
		{incoming: "/get?v={version}", outgoing: "/{version}", url: "/get?v=1.zip", path: "/1.zip"},
		{incoming: "/dl/*", outgoing: "/*", url: "/dl/a.zip", path: "/dl/a.zip", chosen: true},
		{incoming: "^/dl/(?<file>.+)$", outgoing: "/{file}", url: "/dl/a.zip", path: "/dl/a.zip", chosen: true},
		{incoming: "^/dl/(?<version>.+)$", outgoing: "/{version}", url: "/dl/1.2", path: "/dl/1.2"},
		{incoming: `^/dl/(?<file>.+)\.zip$`, outgoing: "/{file}", url: "/dl/a.zip", path: "/dl/a.zip"},
		{incoming: "^/dl/(app|x(?<file>.+))$", outgoing: "/x", url: "/dl/app", path: "/dl/app"},
		{incoming: "^/dl/(app|x(?<file>.+))$", outgoing: "/x", url: "/dl/xa.zip", path: "/dl/xa.zip", chosen: true},
		{incoming: "^/dl/(?<file>.+?)/?$", outgoing: "/{file}", url: "/dl/a", path: "/dl/a", chosen: true},
		{incoming: "^/(mac|win)/(?<edition>.+)$", outgoing: "/{edition}.zip", url: "/mac/pro", path: "/mac/pro"},
		{incoming: "^/(?<name>.+)$", outgoing: "/{name}.zip", url: "/admin", path: "/admin", chosen: true},
		{incoming: "^/download/?$", outgoing: "/a.zip", url: "/download", path: "/download"},
		{incoming: "^/old/.*", outgoing: "/a.zip", url: "/old/x.php", path: "/old/x.php", chosen: true},
		{incoming: "/get/{edition}", outgoing: "/a-{edition}.zip", url: "/get/pro", path: "/get/pro"},
		{incoming: "/get/{edition}", outgoing: "/a-{edition}.zip", url: "/get/x.php", path: "/get/x.php", chosen: true},
		{incoming: "/get/{id}", outgoing: "/get.php?id={id}", url: "/get/7", path: "/get/7"},
		{incoming: "/get/{id}", outgoing: "/get{?id}", url: "/get/7", path: "/get/7"},
		{incoming: "/go/{topic}", outgoing: "/faq#{topic}", url: "/go/tls", path: "/go/tls"},
		{incoming: "/dl/{name}", outgoing: "/a-{name}", url: "/dl/b", path: "/dl/b", chosen: true},
		{incoming: "/dl/{name}", outgoing: "/files{/name}", url: "/dl/b", path: "/dl/b", chosen: true},
		{incoming: "/dl/{name}", outgoing: "/{name}?raw=1", url: "/dl/b", path: "/dl/b", chosen: true},
		{incoming: "/{dir}/get/{name}", outgoing: "/{name}.zip", url: "/a/get/b", path: "/a/get/b"},
		{incoming: "/{dir}/{name}", outgoing: "/{name}.zip", url: "/a/b", path: "/a/b", chosen: true},
		{incoming: "/{a}-{b}", outgoing: "/{b}.zip", url: "/wp-admin", path: "/wp-admin", chosen: true},
		{incoming: "^/dl/(?<shell>zsh|bash)$", outgoing: "/{shell}", url: "/dl/zsh", path: "/dl/zsh"},
		{incoming: "^/dl/(app|tool)$", outgoing: "/x", url: "/dl/app", path: "/dl/app"},
		{incoming: "/get?v={version}", outgoing: "/files/a-{version}.zip?x=1", url: "/get?v=1.2", path: "/files/a-1.2.zip"},
		{incoming: "/get?f={file}", outgoing: "/files/{file}", url: "/get?f=a.zip", path: "/files/a.zip", chosen: true},
		{incoming: "/get?f={file}", outgoing: "/files/{file}.zip", url: "/get?f=a.tar", path: "/files/a.tar.zip"},
		{incoming: "/get?f={file}", outgoing: "/files/{file}", url: "/get?f=1234", path: "/files/1234"},
		{incoming: "/get?f={file}", outgoing: "/get.php?file={file}&x=1", url: "/get?f=a.zip", path: "a.zip", chosen: true},
		{incoming: "/get?f={file}", outgoing: "/{file}/download", url: "/get?f=a.zip", path: "a.zip", chosen: true},
		{incoming: "/get?f={file}", outgoing: "/{file}/app.deb", url: "/get?f=a.zip", path: "/a.zip/app.deb", chosen: true},
	} {
		r := kind(catalog.RouteKind("").For(tt.incoming), route(tt.incoming, "https://o.test"+tt.outgoing))
		if tt.incoming[0] == '^' {
			r.Kind = catalog.RegexpRoute
		}
		path, query, _ := strings.Cut(tt.url, "?")
		location, m := get(t, mustBuild(t, newFakeSource().add(file("p", routes(r)))), ownerHost, path, query)
		got := m.File(path, location)
		assert.Equal(t, tt.path, got.Path, "%s through %s to %s: Path", tt.url, tt.incoming, tt.outgoing)
		assert.Equal(t, tt.chosen, got.Chosen, "%s through %s to %s: Chosen", tt.url, tt.incoming, tt.outgoing)
	}
}

func TestMirrorsComeFirstForTheirClients(t *testing.T) {
	tab := mustBuild(t, newFakeSource().add(file("p", routes(mirrored(catchAll("/dl/*", "https://o.test/files/*", "https://f.test/*"), "https://o.cn/*")))))
	for country, want := range map[string]string{"CN": "[o.cn o.test f.test]", "DE": "[o.test f.test]"} {
		_, m := get(t, tab, ownerHost, "/dl/a", "")
		m.Prefer(catalog.Place{Country: country})
		var hosts []string
		for i := range m.Origins() {
			location, host, _ := m.Location(i)
			if hosts = append(hosts, host); m.PathOf(location) != "/dl/a" {
				t.Errorf("PathOf(%s) = %s, want /dl/a", location, m.PathOf(location))
			}
		}

		other := "https://o.test/other"
		assert.Equal(t, want, fmt.Sprint(hosts), "%s: order of the origins", country)
		assert.True(t, m.HasMirrors(), "%s: the route must have mirrors", country)
		assert.Equal(t, other, m.PathOf(other), "%s: path of a URL that the route doesn't lead to", country)
	}

	_, m := get(t, tab, ownerHost, "/dl/a", "")
	m.Prefer(catalog.Place{Country: "CN"})
	assert.True(t, tab.Host(ownerHost).Match("/dl/b", "", m), "a route must match /dl/b")
	assert.Equal(t, 2, m.Origins(), "origins, without the mirror of the previous client")

	_, m = get(t, mustBuild(t, newFakeSource().add(file("p", routes(catchAll("/*", "https://o.test/*?key=1"))))), ownerHost, "/a", "")
	if got := m.PathOf("https://o.test/b"); got != "https://o.test/b" {
		t.Errorf("got %s, although the route would add a query", got)
	}
}
