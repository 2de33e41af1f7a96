package routing_test

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

func withRealClients(o *routing.Options) { o.Clients = useragent.New() }

func TestARouteFillsInTheLatestVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origin := func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Host == "down.test":
				w.WriteHeader(http.StatusBadGateway)
			case r.URL.Host == "empty.test", strings.HasPrefix(r.URL.Path, "/latest/"):
				http.NotFound(w, r)
			case r.URL.Host == "withdrawn.test":
				fmt.Fprintln(w, "1.1")
			default:
				fmt.Fprintln(w, "1.3")
			}
		}
		link := func(path, host string) catalog.Route {
			return catalog.Route{IncomingPath: path, OutgoingURL: new("https://" + host + "/{version}/rocket-linux.tgz"), Version: "latest"}
		}

		onWindows := []string{"User-Agent: Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1.19041.4648"}
		g := newTestGateway(t, withRealClients, withLatest(t, origin), withRocket(t, catalog.Package{
			Withdrawn: []catalog.Withdrawal{{Version: "1.1", Reason: "Broken"}},
			Routes: []catalog.Route{
				link("/linux", "o.test"), link("/down", "down.test"), link("/empty", "empty.test"), link("/withdrawn", "withdrawn.test"),
				{Kind: catalog.RegexpRoute, IncomingPath: "^/rx/(?<os>[a-z]+)$", OutgoingURL: new("https://o.test/{version}/{os}.tgz"), Version: "latest"},
				{IncomingPath: "/fixed", OutgoingURL: new("https://o.test/1.1/rocket.tgz")},
				{IncomingPath: "/manual", OutgoingURL: new("https://o.test/1.1/guide.html")},
				{IncomingPath: "/key.asc", OutgoingURL: new("https://o.test/1.1/key.asc")},
				{IncomingPath: "/other", OutgoingURL: new("https://o.test/1.1/other.tgz"), Counts: new(false)},
				{IncomingPath: "/index.yaml", OutgoingURL: new("https://o.test/{version}/index.yaml"), Version: "latest"},
				{
					IncomingPath: "/get", OutgoingURL: new("https://o.test/choose"), Version: "latest",
					PlatformURLs: map[string]string{"windows": "https://o.test/{version}/rocket.exe"},
				},
				{
					IncomingPath: "/store", OutgoingURL: new("https://o.test/{version}/rocket.tgz"), Version: "latest",
					PlatformURLs: map[string]string{"windows": "https://store.test/rocket"},
				},
				{IncomingPath: "/check", Kind: catalog.CheckRoute},
				{IncomingPath: "/notes", OutgoingURL: new("https://o.test/acme/rocket/releases/tag/v1.1")},
			},
		}))
		g.expect(t, []exchange{
			{
				target: "/linux?version=0.1", headers: []string{"User-Agent: curl/8.5.0"},
				want:   "302 https://o.test/1.3/rocket-linux.tgz",
				events: "binary-download package=rocket version=1.3 platform=linux client=curl origin=o.test counted 302 {version:1.3}",
			},
			{target: "/rx/macos", want: "302 https://o.test/1.3/macos.tgz"},
			{target: "/down", want: "503 "},
			{target: "/empty", want: "404 No release has this file"},
			{target: "/withdrawn", want: "410 # rocket 1.1 was withdrawn"},
			{target: "/fixed", want: "410 # rocket 1.1 was withdrawn"},
			{target: "/manual", want: "302 "},
			{target: "/notes", want: "302 "},
			{target: "/key.asc", want: "302 "},
			{target: "/other", want: "302 "},
			{target: "/index.yaml", want: "302 https://o.test/1.3/index.yaml"},
			{target: "/get", want: "302 https://o.test/choose"},
			{target: "/get", headers: onWindows, want: "302 https://o.test/1.3/rocket.exe"},
			{target: "/store", want: "302 https://o.test/1.3/rocket.tgz"},
			{target: "/store", headers: onWindows, want: "302 https://store.test/rocket"},
			{target: "/check", want: `200 {"version":"1.3"}`},
		})
	})
}

func TestPlatformsGetTheirOwnTarget(t *testing.T) {
	g := newTestGateway(t, withRealClients, withRoutes(t, catalog.Route{
		IncomingPath: "/get/{version}", OutgoingURL: new("https://o.test/{version}/install.sh"),
		PlatformURLs: map[string]string{"windows": "https://o.test/{version}/install.ps1", "macos": "https://o.test/{version}/rocket.dmg"},
	}))

	for agent, want := range map[string]string{
		"curl/8.5.0": "install.sh",
		"Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1.19041.4648":                                "install.ps1",
		"Mozilla/5.0 (Linux; Ubuntu 24.04.1 LTS; en-US) PowerShell/7.4.6":                                                  "install.sh",
		"Mozilla/5.0 (Macintosh; Intel Mac OS X 10.15; rv:128.0) Gecko/20100101 Firefox/128.0":                             "rocket.dmg",
		"Mozilla/5.0 (iPhone; CPU iPhone OS 17_5 like Mac OS X) AppleWebKit/605.1.15 Version/17.5 Mobile/15E Safari/604.1": "install.sh",
	} {
		resp := send(t, g, "GET", "/get/1.2", "", "Host: go.acme.com", "DNT: 1", "User-Agent: "+agent)
		check(t, resp, http.StatusFound, "https://o.test/1.2/"+want, "Vary: User-Agent", "")
	}
}

func TestAPlatformDoesNotGetTheGeneralFileFromOtherOrigins(t *testing.T) {
	place := catalog.Place{Country: "CN"}
	located := func(o *routing.Options) { o.Locate = func(*http.Request) catalog.Place { return place } }
	g := newTestGateway(t, withRealClients, located, withRoutes(t, catalog.Route{
		IncomingPath: "/get", OutgoingURL: new("https://o.test/install.sh"),
		Mirrors:         []catalog.Mirror{{For: []string{"CN"}, Origin: "https://cn.test/install.sh"}},
		FailoverOrigins: []string{"https://spare.test/install.sh"},
		PlatformURLs:    map[string]string{"windows": "https://o.test/install.ps1"},
	}))
	onWindows := exchange{
		target: "/get", headers: []string{"User-Agent: Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1.19041.4648"},
		want: "302 https://o.test/install.ps1",
	}
	g.expect(t, []exchange{{target: "/get", want: "302 https://cn.test/install.sh"}, onWindows})

	place, g.origins["o.test"] = catalog.Place{}, true // it is down
	g.expect(t, []exchange{{target: "/get", want: "302 https://spare.test/install.sh"}, onWindows})
}

func TestTheTargetSaysWhatThePathDoesNot(t *testing.T) {
	for _, tt := range []struct {
		path, target string
		request      string // empty: path

		version, platform, arch string
		counts                  bool
	}{
		{
			path: "/x86_64", target: "/v2.1.0/rocket-2.1.0-windows-amd64.zip",
			version: "2.1.0", platform: "windows", arch: "amd64", counts: true,
		},
		{
			path: "/stable/*", target: "/2.1.0/*", request: "/stable/rocket-windows-amd64.zip",
			version: "2.1.0", platform: "windows", arch: "amd64", counts: true,
		},
		{path: "/deb", target: "/rocket_1.2.0-1_arm64.deb", version: "1.2.0-1", platform: "linux", arch: "arm64", counts: true},
		{path: "/arm", target: "/linux-club/rocket/1.2/arm64/rocket", version: "1.2", arch: "arm64", counts: true},
		{
			path: "/dl/{version}", target: "/2.0/{version}/rocket.dmg", request: "/dl/1.2", version: "1.2", platform: "macos", counts: true,
		},
		{
			path: "/dl/{platform}", target: "/1.2/{platform}/rocket.exe",
			request: "/dl/linux", version: "1.2", platform: "linux", counts: true,
		},
		{path: "/install", target: "/windows-club/rocket/main/install.sh", counts: true},

		{path: "/key", target: "/acme.gpg"},
		{path: "/stable.txt", target: "/stable.txt"},
		{path: "/*", target: "/*", request: "/release/stable-1.30.txt", version: "1.30"},
		{path: "/*", target: "/*", request: "/v1.30/deb/Release.key", version: "1.30", platform: "linux"},
		{path: "/*", target: "/*", request: "/v1.30/rpm/rocket.repo", version: "1.30", platform: "linux"},
		{path: "/*", target: "/*", request: "/dist/channel-rocket-1.75.toml", version: "1.75"},
		{path: "/*", target: "/*", request: "/1.30/latest", version: "1.30"},
		{path: "/*", target: "/*", request: "/1.30/rocket.yaml", version: "1.30", counts: true},
		{path: "/*", target: "/*", request: "/1.30/linux-amd64/edge", version: "1.30", platform: "linux", arch: "amd64", counts: true},
		{path: "/news", target: "/blog/rocket-1.6-is-out", counts: true},
		{path: "/latest", target: "/1.30/rocket", version: "1.30", counts: true},
	} {
		request := cmp.Or(tt.request, tt.path)
		t.Run(request+" to "+tt.target, func(t *testing.T) {
			g := newTestGateway(t, withRoutes(t, catalog.Route{IncomingPath: tt.path, OutgoingURL: new("https://o.test" + tt.target)}))
			g.get(t, request)

			e := g.recorder.take()[0]
			assert.Equal(t, tt.version, strings.TrimPrefix(e.Version, "v"), "Version")
			assert.Equal(t, tt.platform, e.Platform, "Platform")
			assert.Equal(t, tt.arch, e.Arch, "Arch")
			assert.Equal(t, tt.counts, e.Countable, "Countable")
		})
	}
}

func TestAFolderIsFoundWithAndWithoutItsLastSlash(t *testing.T) {
	to := func(path, url string) catalog.Route { return catalog.Route{IncomingPath: path, OutgoingURL: &url} }
	g := newTestGateway(t, withRoutes(t,
		to("/docs/*", "https://o.test/docs/*"), to("/rocket.js/*", "https://o.test/js/*"), to("/notes", "https://o.test/notes"),
		to("/both", "https://o.test/1"), to("/both/", "https://o.test/2"), to("/dl/{version}/", "https://o.test/{version}/"),
		to("/file/{name}", "https://o.test/{name}"), to("/adds", "https://go.acme.com/adds/"),
		to("/a/", "https://go.acme.com/b"), to("/b/", "https://go.acme.com/a"),
	))

	g.expect(t, []exchange{
		{target: "/docs?a=b", want: "302 https://o.test/docs/?a=b"},
		{target: "/rocket.js", want: "302 https://o.test/js/"},
		{target: "/notes/", want: "302 https://o.test/notes"},
		{target: "/dl/1.2", want: "302 https://o.test/1.2/"},
		{target: "/both", want: "302 https://o.test/1"},
		{target: "/both/", want: "302 https://o.test/2"},

		{target: "/dl/favicon.ico", want: "404 "},
		{target: "/file/rocket.tgz/", want: "404 "},
		{target: "/adds/", want: "404 "}, // or it would lead to itself
		{target: "/a", want: "404 "},
	})
}

func TestARedirectToADomainThatHasNotSwitchedCounts(t *testing.T) {
	for state, counts := range map[catalog.DomainState]bool{catalog.Ready: true, catalog.Verified: false} {
		ops := rocketCatalog(catalog.Package{Routes: []catalog.Route{{IncomingPath: "/a.tgz", OutgoingURL: new("https://new.acme.com/a.tgz")}}})
		ops = append(ops, catalog.Op{Domain: &catalog.Domain{ID: "new", Name: "new.acme.com", Owner: "acme", State: state, Code: strings.Repeat("0a", 16)}})

		g := newTestGateway(t, withCatalog(t, ops))
		g.get(t, "/a.tgz")

		events := g.recorder.take()
		require.Len(t, events, 1, "%s domain: events", state)
		assert.Equal(t, counts, events[0].Countable, "%s domain: whether the redirect counts", state)
	}
}
