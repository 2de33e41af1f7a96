package routing_test

import (
	"cmp"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
)

const (
	byCurl    = "User-Agent: curl/7.88.1"
	byUrllib  = "User-Agent: Python-urllib/3.11"
	byFirefox = "User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0"
	byUnknown = "User-Agent: Mozilla/5.0"
)

func leading(path, url string) catalog.Route {
	return catalog.Route{IncomingPath: path, OutgoingURL: &url}
}

func counting(r catalog.Route) catalog.Route {
	r.Counts = new(true)
	return r
}

// eventOf sends a request, and returns its only event.
func (g *testGateway) eventOf(t *testing.T, target string, headers ...string) *event.Event {
	t.Helper()
	g.get(t, target, headers...)
	events := g.recorder.take()
	if len(events) != 1 {
		t.Fatalf("%s has %d events", target, len(events))
	}
	return events[0]
}

func TestWhichFilesCount(t *testing.T) {
	var (
		website  = leading("/*", "https://old.example/*")
		releases = leading("/dl/{version}/{file}", "https://github.com/acme/rocket/releases/download/v{version}/{file}")
		script   = leading("/", "https://files.example/install.sh")
		newest   = leading("/{device}-stable", "https://files.example/{device}-stable")
		edition  = leading("/get/{edition}", "https://files.example/rocket-{edition}.tar.gz")
		channel  = leading("/of/{name}", "https://files.example/{name}/latest")
	)
	const counts = "counts"

	for _, tt := range []struct {
		name                string
		routes              []catalog.Route
		target, agent, want string
	}{
		{"documentation has versions", []catalog.Route{website}, "/1.2/guide.html", byCurl, event.Index},
		{"and so have its fonts", []catalog.Route{website}, "/theme-4.7/icons.woff2", byCurl, event.Index},
		{"a font of a release", []catalog.Route{releases}, "/dl/1.2/Rocket-Bold.otf", byCurl, counts},
		{"a page's script for a scanner", []catalog.Route{website}, "/assets/main.js", byUnknown, event.Index},
		{"a script for a tool", []catalog.Route{website}, "/assets/main.js", byCurl, counts},
		{"a script with a version", []catalog.Route{website}, "/rocket-2.1.js", byUnknown, counts},
		{"a data set for a library", []catalog.Route{website}, "/sets/cities.tsv.gz", byUrllib, counts},
		{"a data set for a browser", []catalog.Route{website}, "/sets/cities.tsv", byFirefox, event.Index},
		{"a note is no data set", []catalog.Route{website}, "/sets/notes.txt", byUrllib, event.Index},
		{"an installer without an extension", []catalog.Route{website}, "/installer", byCurl, counts},
		{"the page about it", []catalog.Route{website}, "/install", byFirefox, event.Index},

		{"a value in a name of the route", []catalog.Route{edition}, "/get/community", byFirefox, counts},
		{"a scanner's guess as the value", []catalog.Route{edition}, "/get/wp-login.php", byUnknown, event.Index},
		{"a campaign link", []catalog.Route{leading("/go/{campaign}", "https://www.example/")}, "/go/spring", byFirefox, counts},
		{"a path without a fixed part", []catalog.Route{leading("/{name}", "https://files.example/{name}.zip")}, "/admin", byUnknown, event.Index},
		{"a value that selects a polled file", []catalog.Route{channel, website}, "/of/heron", byCurl, event.Index},
		{"a file's name on that route", []catalog.Route{channel, website}, "/of/heron.zip", byCurl, counts},

		{"the script at the root", []catalog.Route{script}, "/", byCurl, counts},
		{"a person reads it", []catalog.Route{script}, "/", byFirefox, event.Visit},
		{"a scanner finds it", []catalog.Route{script}, "/", byUnknown, event.Visit},
		{"its owner counts everyone", []catalog.Route{counting(script)}, "/", byFirefox, counts},

		{"a polled file in a package with downloads", []catalog.Route{newest, website}, "/heron-stable", byCurl, event.Index},
		{"a polled file alone", []catalog.Route{newest}, "/heron-stable", byCurl, counts},
		{"its owner counts it", []catalog.Route{counting(newest), website}, "/heron-stable", byCurl, counts},
		{"a build of a channel", []catalog.Route{leading("/mac", "https://files.example/darwin/stable"), website}, "/mac", byCurl, counts},
		{"a build by the origin's query", []catalog.Route{leading("/get", "https://files.example/latest?os=linux"), website}, "/get", byCurl, counts},
		{"a link in a package with downloads", []catalog.Route{leading("/docs", "https://www.example/manual"), website}, "/docs", byFirefox, counts},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := newTestGateway(t, withRoutes(t, tt.routes...), oneMachine(new(time.Now())))
			if got := cmp.Or(g.eventOf(t, tt.target, tt.agent).Uncounted, counts); got != tt.want {
				t.Errorf("whether the request counts, or why not: got %s, want %s", got, tt.want)
			}
		})
	}
}

func TestBrowserWithoutItsHeadersIsAnUnknownClient(t *testing.T) {
	behindProxy := func(o *routing.Options) { o.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")} }
	g := newTestGateway(t, withRoutes(t, leading("/*", "https://old.example/*")), oneMachine(new(time.Now())), behindProxy)
	const overHTTPS, overHTTP = "X-Forwarded-Proto: https", "X-Forwarded-Proto: http"

	for _, tt := range []struct{ name, path, scheme, header, client, sender string }{
		{name: "a browser", path: "/a.zip", scheme: overHTTPS, header: "Sec-Fetch-Mode: navigate", client: "Firefox", sender: "person"},
		{name: "a crawler", path: "/b.zip", scheme: overHTTPS, header: "Accept: */*"},
		{
			name: "a browser over HTTP, where it lacks the header", path: "/c.zip",
			scheme: overHTTP, header: "Accept: */*", client: "Firefox", sender: "person",
		},
	} {
		e := g.eventOf(t, tt.path, byFirefox, tt.scheme, tt.header)
		assert.Equal(t, tt.client, e.Client, "%s: client", tt.name)
		assert.Equal(t, tt.sender, e.Sender, "%s: sender", tt.name)
		assert.True(t, e.Countable, "%s: the download must count, but is uncounted as %q", tt.name, e.Uncounted)
	}

	// A download manager takes over, with the browser's name but without its headers.
	if e := g.eventOf(t, "/a.zip", byFirefox, overHTTPS, "Range: bytes=0-"); e.Uncounted != event.SamePull {
		t.Errorf("the second request for one download is %q", e.Uncounted)
	}
}

func TestHomebrewOnLinuxCounts(t *testing.T) {
	g := newTestGateway(t, withRoutes(t, leading("/*", "https://old.example/*")), oneMachine(new(time.Now())))

	g.ask(t, http.MethodHead, "/rocket-1.2.tgz", "User-Agent: Linuxbrew/4.2.0 (Linux; x86_64 Ubuntu 22.04.3 LTS) curl/7.81.0")

	e := g.recorder.take()[0]
	assert.True(t, e.Countable, "the download must count, but is uncounted as %q", e.Uncounted)
	assert.Equal(t, "Homebrew", e.Client, "Client")
}

func TestCredentialsInAQueryOnlyReachTheOrigin(t *testing.T) {
	g := newTestGateway(t, withRoutes(t,
		leading("/dl/{file}", "https://files.example/{file}"),
		leading("/own?token={token}", "https://files.example/{token}.zip"),
	))

	const query = "?Private-Token=s3cret&key=blue&page=https://app.example/reset?token%3Ds3cret"
	assert.Equal(t, "302 https://files.example/a.zip"+query, g.get(t, "/dl/a.zip"+query), "redirect")

	e := g.recorder.take()[0]
	assert.Empty(t, e.Variable("Private-Token"), "variable Private-Token")
	assert.Equal(t, "blue", e.Variable("key"), "variable key")
	assert.Equal(t, "https://app.example/reset", e.Page, "page")
	assert.Equal(t, e.Page, e.Variable("page"), "variable page")

	if e := g.eventOf(t, "/own?token=abc"); e.Variable("token") != "abc" {
		t.Errorf("a route's own variable is missing in %v", e.Variables)
	}
}
