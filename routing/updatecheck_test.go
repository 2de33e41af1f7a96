package routing_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

// recordedCheck has the columns of an event that an update check sets.
type recordedCheck struct{ path, version, platform, variables, uncounted string }

func checkOf(e *event.Event) recordedCheck {
	c := recordedCheck{path: e.Path, version: e.Version, platform: e.Platform, uncounted: e.Uncounted}
	if len(e.Variables) > 0 {
		c.variables = fmt.Sprint(e.Variables)
	}
	return c
}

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

	const found = `200 {"version":"1.2","newer":true,"url":"http://go.acme.com/dl/1.2/linux.tgz"}`
	tests := []struct {
		method, target string
		headers        []string
		response       string
		event          recordedCheck // zero for none
	}{
		{
			target:   "/check?version=1.1&platform=linux&id=7",
			response: found,
			event:    recordedCheck{path: "/check", version: "1.1", platform: "linux", variables: "[{platform linux} {version 1.1}]", uncounted: "update-check"},
		},
		{
			target:   "/check",
			headers:  []string{"User-Agent: Rocket/1.0 (linux)"},
			response: `200 {"version":"1.2","newer":true,"url":"https://acme.org"}`,
			event:    recordedCheck{path: "/check", version: "1.0", platform: "linux", uncounted: "update-check"},
		},
		{
			target:   "/check",
			headers:  []string{"User-Agent: curl/8.9.1", "Accept: text/plain"},
			response: "200 1.2",
			event:    recordedCheck{path: "/check", uncounted: "update-check"},
		},
		{
			target:   "/check",
			headers:  []string{"Accept: application/json, text/plain, */*", "User-Agent: x/1 rocket/1.1"},
			response: `200 {"version":"1.2","newer":true,"url":"https://acme.org"}`,
			event:    recordedCheck{path: "/check", version: "1.1", uncounted: "update-check"},
		},
		{
			target:   "/check/beta-7/1.1?os=plan9",
			response: `200 {"version":"1.2","newer":true,"url":"http://go.acme.com/dl/1.2/plan9.tgz"}`,
			event:    recordedCheck{path: "/check/{channel}/{version}", version: "1.1", platform: "plan9", variables: "[{platform plan9} {version 1.1}]", uncounted: "update-check"},
		},
		{
			target:   "/set?version=1.1",
			response: `200 {"version":"2.0","newer":true,"url":"https://acme.org"}`,
			event:    recordedCheck{path: "/set", version: "1.1", variables: "[{version 1.1}]", uncounted: "update-check"},
		},
		{
			target:   "/set?platform=plan9",
			response: `200 {"version":"2.0","url":"http://go.acme.com/dl/2.0/plan9.tgz"}`,
			event:    recordedCheck{path: "/set", platform: "plan9", variables: "[{platform plan9}]", uncounted: "update-check"},
		},
		{
			target:   "/appcast.xml",
			headers:  []string{"User-Agent: Rocket/1.1 Sparkle/2.6.0", "If-None-Match: \"1\""},
			response: "302 https://acme.org/appcast.xml",
			event:    recordedCheck{path: "/appcast.xml", version: "1.1", uncounted: "update-check"},
		},
		{
			target:   "/appcast.xml",
			headers:  []string{"User-Agent: Acme Rocket/1.1 Sparkle/2.6.0"},
			response: "302 https://acme.org/appcast.xml",
			event:    recordedCheck{path: "/appcast.xml", version: "1.1", uncounted: "update-check"},
		},
		{
			target:   "/appcast.xml",
			headers:  []string{"User-Agent: Other App/1.1 Sparkle/2.6.0"},
			response: "302 https://acme.org/appcast.xml",
			event:    recordedCheck{path: "/appcast.xml", version: "1.1", uncounted: "update-check"},
		},
		{
			target:   "/appcast.xml",
			headers:  []string{"User-Agent: Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Rocket/1.1 Chrome/130.0.0.0 Electron/33.0.0 Safari/537.36"},
			response: "302 https://acme.org/appcast.xml",
			event:    recordedCheck{path: "/appcast.xml", version: "1.1", platform: "windows", uncounted: "update-check"},
		},
		{
			target:   "/appcast.xml?localVersion=1.1.0&os=win",
			headers:  []string{"User-Agent: Velopack/0.0.1053"},
			response: "302 https://acme.org/appcast.xml?localVersion=1.1.0&os=win",
			event:    recordedCheck{path: "/appcast.xml", version: "1.1.0", platform: "windows", variables: "[{platform win} {version 1.1.0}]", uncounted: "update-check"},
		},
		{
			target:   "/appcast.xml",
			headers:  []string{"User-Agent: Velopack/0.0.1053"},
			response: "302 https://acme.org/appcast.xml",
			event:    recordedCheck{path: "/appcast.xml", uncounted: "update-check"},
		},
		{
			target:   "/appcast.xml",
			headers:  []string{"User-Agent: RocketDesktop/1.1"},
			response: "302 https://acme.org/appcast.xml",
			event:    recordedCheck{path: "/appcast.xml", version: "1.1", uncounted: "update-check"},
		},
		{
			target:   "/appcast.xml",
			headers:  []string{"User-Agent: Rock/1.1"},
			response: "302 https://acme.org/appcast.xml",
			event:    recordedCheck{path: "/appcast.xml", version: "1.1", uncounted: "update-check"},
		},
		{
			target:   "/appcast.xml",
			headers:  []string{"User-Agent: AcmeUpdater/1.1"},
			response: "302 https://acme.org/appcast.xml",
			event:    recordedCheck{path: "/appcast.xml", version: "1.1", uncounted: "update-check"},
		},
		{
			target:   "/check",
			headers:  []string{"User-Agent: Other/1.1", "Accept: text/plain"},
			response: "200 1.2",
			event:    recordedCheck{path: "/check", version: "1.1", uncounted: "update-check"},
		},
		{
			target:   "/check",
			headers:  []string{"User-Agent: Mozilla/5.0", "Accept: text/plain"},
			response: "200 1.2",
			event:    recordedCheck{path: "/check", uncounted: "update-check"},
		},
		{
			target:   "/check?app_version=1.1",
			headers:  []string{"Accept: text/plain"},
			response: "200 1.2",
			event:    recordedCheck{path: "/check", version: "1.1", variables: "[{version 1.1}]", uncounted: "update-check"},
		},
		{
			target:   "/check?current-version=1.1",
			headers:  []string{"Accept: text/plain"},
			response: "200 1.2",
			event:    recordedCheck{path: "/check", version: "1.1", variables: "[{version 1.1}]", uncounted: "update-check"},
		},
		{
			method:   "HEAD",
			target:   "/check?version=1.1",
			response: "200 ",
			event:    recordedCheck{path: "/check", version: "1.1", variables: "[{version 1.1}]", uncounted: "head"},
		},
		{
			target:   "/check",
			headers:  []string{"Accept: text/html", "Sec-Fetch-Mode: navigate"},
			response: `200 {"version":"1.2","url":"https://acme.org"}`,
			event:    recordedCheck{path: "/check", uncounted: "visit"},
		},
		{
			method:   "OPTIONS",
			target:   "/check",
			headers:  []string{"Access-Control-Request-Method: GET"},
			response: "204 ",
		},
		{
			target:   "/set?release=1.1",
			response: `200 {"version":"2.0","newer":true,"url":"https://acme.org"}`,
			event:    recordedCheck{path: "/set", version: "1.1", variables: "[{release 1.1}]", uncounted: "update-check"},
		},
		{
			method:   "PUT",
			target:   "/check",
			response: "405 This address takes GET, HEAD, POST, OPTIONS only.",
		},
		{
			target:   "/check?version=1.1&platform=linux",
			headers:  []string{"DNT: 1"},
			response: found,
		},
	}
	for i, tt := range tests {
		rateLimited = i > 0 // only the first lookup succeeds
		got := g.ask(t, tt.method, tt.target, tt.headers...)
		synctest.Wait()
		if strings.TrimSuffix(got, "\n") != tt.response {
			t.Errorf("%s %q: got %s, want %s", tt.target, tt.headers, got, tt.response)
		}

		var recorded, want []recordedCheck
		for _, e := range g.recorder.take() {
			recorded = append(recorded, checkOf(e))
			assert.Equal(t, "update-check", e.Type, "%s %q: type of the event", tt.target, tt.headers)
			assert.False(t, e.Countable, "%s %q: an update check must not count", tt.target, tt.headers)
			assert.Empty(t, e.UserAgent, "%s %q: recorded user agent", tt.target, tt.headers)
		}
		if tt.event != (recordedCheck{}) {
			want = append(want, tt.event)
		}
		if !slices.Equal(recorded, want) {
			t.Errorf("%s %q: got events %+v, want %+v", tt.target, tt.headers, recorded, want)
		}
	}
}

func TestUpdateChecksTellOfVulnerabilities(t *testing.T) {
	const newest = `200 {"version":"1.3","url":"http://go.acme.com/dl/1.3"`
	const newer = `200 {"version":"1.3","newer":true,"url":"http://go.acme.com/dl/1.3"`
	newTestGateway(t, withRocket(t, catalog.Package{
		Advisories: []catalog.Advisory{{ID: "ACME-1", Affected: ">= 1.0, < 1.2", URL: "https://acme.test/1"}},
		Routes: []catalog.Route{
			{IncomingPath: "/check", Kind: catalog.CheckRoute, LatestVersion: "1.3"},
			{IncomingPath: "/unknown", Kind: catalog.CheckRoute},
			{IncomingPath: "/dl/{version}", OutgoingURL: new("https://files.test/{version}")},
		},
	})).expect(t, []exchange{
		{target: "/check?version=1.1", want: newer + `,"security":true,"advisory":"ACME-1","advisory_url":"https://acme.test/1","fixed":"1.2"}`},
		{target: "/check", headers: []string{"User-Agent: rocket/1.0"}, want: newer + `,"security":true,`},
		{target: "/check?version=1.2", want: newer + `,"security":false}`},
		{target: "/check?version=devel", want: newest + "}"},
		{target: "/check", want: newest + "}"},
		{target: "/unknown?version=1.1", want: `200 {"version":"1.1","newer":false,"security":true,`},
		{
			target: "/unknown?version=1.2",
			want:   "503 The newest version is unknown at the moment. Try again later.\n",
			events: "update-check package=rocket version=1.2 503 {version:1.2}",
		},
	})
}
