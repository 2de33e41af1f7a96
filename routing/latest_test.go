package routing_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tallygate/tallygate/cluster/catalog"
)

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
			got, events := g.get(t, tt.path), g.recorder.take()
			redirected := got[0] == '3'
			recorded := len(events) == 1 && events[0].Version == tt.version
			if !strings.HasPrefix(got, tt.response) || recorded != redirected {
				t.Errorf("%s: got %s and events %s, want %s and version %q", tt.path, got, describeAll(events), tt.response, tt.version)
			}
		}
	})
}
