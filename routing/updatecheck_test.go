package routing_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

func TestUpdateChecks(t *testing.T) { synctest.Test(t, testUpdateChecks) }

func testUpdateChecks(t *testing.T) {
	rateLimited := false
	lookups := withLatest(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/acme/rocket/releases/latest":
			if rateLimited {
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
			http.Redirect(w, r, "/acme/rocket/releases/tag/v1.2", http.StatusFound)
		case "/acme/rocket/releases/download/v1.2/linux.tgz":
		default:
			http.NotFound(w, r)
		}
	})
	g := newTestGateway(t, lookups, func(o *routing.Options) { o.Clients = useragent.New() }, withRocket(t, catalog.Package{Website: "https://acme.org", Routes: []catalog.Route{
		{IncomingPath: "/dl/{version}/{platform}.tgz", OutgoingURL: new("https://git.test/acme/rocket/releases/download/v{version}/{platform}.tgz")},
		{Kind: catalog.CheckRoute, IncomingPath: "/check"},
		{Kind: catalog.CheckRoute, IncomingPath: "/check/{channel}/{version}"},
		{Kind: catalog.CheckRoute, IncomingPath: "/set", LatestVersion: "2.0"},
		{Kind: catalog.CheckRoute, IncomingPath: "/appcast.xml", OutgoingURL: new("https://acme.org/appcast.xml")},
	}}))
	check(t, send(t, g, "GET", "/set", "", "Host: go.acme.com", "DNT: 1"), http.StatusOK, "",
		"Content-Type: application/json\nX-Content-Type-Options: nosniff\nCache-Control: no-store\nContent-Length: 43\nAccess-Control-Allow-Origin: *", "}\n")
	secure := httptest.NewRecorder()
	g.ServeHTTP(secure, httptest.NewRequest("GET", "https://go.acme.com:8443/set?platform=linux", nil))
	check(t, secure.Result(), http.StatusOK, "", "", `"url":"https://go.acme.com:8443/dl/2.0/linux.tgz"`)
	g.recorder.take()
	const found = `200 {"version":"1.2","url":"http://go.acme.com/dl/1.2/linux.tgz"}`
	for _, tt := range []struct{ request, headers, response, event string }{
		{"GET /check?version=1.1&platform=linux&id=7", "", found, "/check 1.1 linux [{platform linux} {version 1.1}] update-check"},
		{"GET /check", "User-Agent: Rocket/1.0 (linux)", `200 {"version":"1.2","url":"https://acme.org"}`, "/check 1.0 linux [] update-check"},
		{"GET /check", "User-Agent: curl/8.9.1|Accept: text/plain", "200 1.2", "/check   [] update-check"},
		{"GET /check", "Accept: application/json, text/plain, */*|User-Agent: x/1 rocket/1.1", `200 {"version":"1.2","url":"https://acme.org"}`, "/check 1.1  [] update-check"},
		{"GET /check/beta-7/1.1?os=plan9", "", `200 {"version":"1.2","url":"http://go.acme.com/dl/1.2/plan9.tgz"}`, "/check/{channel}/{version} 1.1 plan9 [{platform plan9} {version 1.1}] update-check"},
		{"GET /set?version=1.1", "", `200 {"version":"2.0","url":"https://acme.org"}`, "/set 1.1  [{version 1.1}] update-check"},
		{"GET /set?platform=plan9", "", `200 {"version":"2.0","url":"http://go.acme.com/dl/2.0/plan9.tgz"}`, "/set  plan9 [{platform plan9}] update-check"},
		{"GET /appcast.xml", "User-Agent: Rocket/1.1 Sparkle/2.6.0|If-None-Match: \"1\"", "302 https://acme.org/appcast.xml", "/appcast.xml 1.1  [] update-check"},
		{"GET /appcast.xml", "User-Agent: Acme Rocket/1.1 Sparkle/2.6.0", "302 https://acme.org/appcast.xml", "/appcast.xml 1.1  [] update-check"},
		{"GET /appcast.xml", "User-Agent: Other App/1.1 Sparkle/2.6.0", "302 https://acme.org/appcast.xml", "/appcast.xml 1.1  [] update-check"},
		{"GET /appcast.xml", "User-Agent: Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Rocket/1.1 Chrome/130.0.0.0 Electron/33.0.0 Safari/537.36", "302 https://acme.org/appcast.xml", "/appcast.xml 1.1 windows [] update-check"},
		{"GET /appcast.xml?localVersion=1.1.0&os=win", "User-Agent: Velopack/0.0.1053", "302 https://acme.org/appcast.xml?localVersion=1.1.0&os=win", "/appcast.xml 1.1.0 windows [{platform win} {version 1.1.0}] update-check"},
		{"GET /appcast.xml", "User-Agent: Velopack/0.0.1053", "302 https://acme.org/appcast.xml", "/appcast.xml   [] update-check"},
		{"GET /appcast.xml", "User-Agent: RocketDesktop/1.1", "302 https://acme.org/appcast.xml", "/appcast.xml 1.1  [] update-check"},
		{"GET /appcast.xml", "User-Agent: Rock/1.1", "302 https://acme.org/appcast.xml", "/appcast.xml 1.1  [] update-check"},
		{"GET /appcast.xml", "User-Agent: AcmeUpdater/1.1", "302 https://acme.org/appcast.xml", "/appcast.xml 1.1  [] update-check"},
		{"GET /check", "User-Agent: Other/1.1|Accept: text/plain", "200 1.2", "/check 1.1  [] update-check"},
		{"GET /check", "User-Agent: Mozilla/5.0|Accept: text/plain", "200 1.2", "/check   [] update-check"},
		{"GET /check?app_version=1.1", "Accept: text/plain", "200 1.2", "/check 1.1  [{version 1.1}] update-check"},
		{"GET /check?current-version=1.1", "Accept: text/plain", "200 1.2", "/check 1.1  [{version 1.1}] update-check"},
		{"HEAD /check?version=1.1", "", "200 ", "/check 1.1  [{version 1.1}] head"},
		{"GET /check", "Accept: text/html|Sec-Fetch-Mode: navigate", `200 {"version":"1.2","url":"https://acme.org"}`, "/check   [] visit"},
		{"OPTIONS /check", "Access-Control-Request-Method: GET", "204 ", ""},
		{"GET /set?release=1.1", "", `200 {"version":"2.0","url":"https://acme.org"}`, "/set 1.1  [{release 1.1}] update-check"},
		{"POST /check", "", "405 This address takes GET, HEAD, OPTIONS only.", ""},
		{"GET /check?version=1.1&platform=linux", "DNT: 1", found, ""},
	} {
		rateLimited = tt.request != "GET /check?version=1.1&platform=linux&id=7" // only the first lookup succeeds
		got := g.ask(t, strings.TrimSuffix(tt.request+"|"+tt.headers, "|"))
		if synctest.Wait(); strings.TrimSuffix(got, "\n") != tt.response {
			t.Errorf("%s: got %s, want %s", tt.request, got, tt.response)
		}
		event := ""
		for _, e := range g.recorder.take() {
			event += fmt.Sprint(e.Path, " ", e.Version, " ", e.Platform, " ", e.Variables, " ", e.Uncounted)
			if e.Type != "update-check" || e.Countable || e.UserAgent != "" {
				t.Errorf("%s: got event %+v, want an uncounted update-check", tt.request, e)
			}
		}
		if event != tt.event {
			t.Errorf("%s: got event %s, want %s", tt.request, event, tt.event)
		}
	}
}

func TestUpdateChecksTellOfVulnerabilities(t *testing.T) {
	const newest = `200 {"version":"1.3","url":"http://go.acme.com/dl/1.3"`
	newTestGateway(t, withRocket(t, catalog.Package{
		Advisories: []catalog.Advisory{{ID: "ACME-1", Affected: ">= 1.0, < 1.2", URL: "https://acme.test/1"}},
		Routes: []catalog.Route{
			{IncomingPath: "/check", Kind: catalog.CheckRoute, LatestVersion: "1.3"},
			{IncomingPath: "/unknown", Kind: catalog.CheckRoute},
			{IncomingPath: "/dl/{version}", OutgoingURL: new("https://files.test/{version}")},
		},
	})).expect(t, map[string]string{
		"/check?version=1.1":            newest + `,"security":true,"advisory":"ACME-1","advisory_url":"https://acme.test/1","fixed":"1.2"}`,
		"/check|User-Agent: rocket/1.0": newest + `,"security":true,`,
		"/check?version=1.2":            newest + `,"security":false}`,
		"/check?version=devel":          newest + "}",
		"/check":                        newest + "}",
		"/unknown?version=1.1":          `200 {"version":"1.1","security":true,`,
		"/unknown?version=1.2":          "503 The newest version is unknown at the moment. Try again later.\n => update-check package=rocket version=1.2 503 {version:1.2}",
	})
}

func TestLatestRedirectsToNewestVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const download = "https://git.test/acme/rocket/releases/download/"
		g := newTestGateway(t, withLatest(t, func(w http.ResponseWriter, r *http.Request) {
			path, _ := url.QueryUnescape(r.URL.EscapedPath()) // a "+" is a space, as at Amazon S3
			switch {
			case path == "/acme/rocket/releases/download/vlatest/refused.tgz", r.URL.Host == "down.test":
				w.WriteHeader(http.StatusTooManyRequests)
			case path == "/acme/rocket/releases/latest":
				http.Redirect(w, r, "/acme/rocket/releases/tag/v1.3.0%2B7", http.StatusFound)
			case path != "/acme/rocket/releases/download/v1.3.0+7/linux.tgz":
				http.NotFound(w, r)
			}
		}), withRoutes(t,
			catalog.Route{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new(download + "v{version}/{file}")},
			catalog.Route{IncomingPath: "/dl/latest/README", OutgoingURL: new("https://git.test/readme")},
			catalog.Route{Kind: catalog.RegexpRoute, IncomingPath: "/rx/(?<release>[^/]+)/(?<f>.+)", OutgoingURL: new(download + "v{release}/{f}")},
			catalog.Route{IncomingPath: "/by/{name}", OutgoingURL: new("https://git.test/by/{name}")},
			catalog.Route{IncomingPath: "/down/{version}", OutgoingURL: new("https://down.test/a/r/releases/download/{version}/x")},
			catalog.Route{IncomingPath: "/plain/{version}", OutgoingURL: new("https://down.test/{version}/x")},
			catalog.Route{IncomingPath: "/second/{version}", OutgoingURL: new("https://files.test/{version}"), FailoverOrigins: []string{download + "v{version}/linux.tgz"}},
		))
		for _, tt := range []struct{ path, response, version string }{
			{"/dl/latest/linux.tgz?a=b", "302 " + download + "v1.3.0%2B7/linux.tgz?a=b", "1.3.0+7"},
			{"/dl/1.2/linux.tgz", "302 " + download + "v1.2/linux.tgz", "1.2"},
			{"/dl/latest/missing.tgz", "302 " + download + "vlatest/missing.tgz", "latest"},
			{"/rx/latest/linux.tgz", "302 " + download + "v1.3.0%2B7/linux.tgz", "1.3.0+7"},
			{"/dl/latest/refused.tgz", "302 " + download + "v1.3.0%2B7/refused.tgz", "1.3.0+7"}, // uses the version found for other files
			{"/dl/latest/README", "302 https://git.test/readme", ""},
			{"/by/latest", "302 https://git.test/by/latest", ""},
			{"/down/latest", "503 The latest version is unknown", ""},
			{"/plain/latest", "302 https://down.test/latest/x", "latest"},
			{"/second/latest", "302 https://files.test/1.3.0%2B7", "1.3.0+7"},
		} {
			got, events := g.ask(t, tt.path), g.recorder.take()
			if !strings.HasPrefix(got, tt.response) || (len(events) == 1 && events[0].Version == tt.version) != (got[0] == '3') {
				t.Errorf("%s: got %s and events %s, want %s and version %q", tt.path, got, describeAll(events), tt.response, tt.version)
			}
		}
	})
}
