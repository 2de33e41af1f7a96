package routing_test

import (
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
			case path == "/acme/rocket/releases/download/vlatest/nightly.tgz":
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
			catalog.Route{IncomingPath: "/hidden/{version}", OutgoingURL: new("https://git.test/acme/hidden/releases/download/{version}/x")},
			catalog.Route{IncomingPath: "/second/{version}", OutgoingURL: new("https://files.test/{version}"), FailoverOrigins: []string{download + "v{version}/linux.tgz"}},
		))

		// The order matters: the gateway remembers the version that the first request finds.
		for _, tt := range []struct{ name, path, location, version string }{
			{"latest becomes the newest version", "/dl/latest/linux.tgz?a=b", download + "v1.3.0%2B7/linux.tgz?a=b", "1.3.0+7"},
			{"a real file at latest is served", "/dl/latest/nightly.tgz", download + "vlatest/nightly.tgz", "latest"},
			{"latest stays if the gateway sees no releases", "/hidden/latest", "https://git.test/acme/hidden/releases/download/latest/x", "latest"},
			{"a version stays", "/dl/1.2/linux.tgz", download + "v1.2/linux.tgz", "1.2"},
			{"a regular expression may name the version otherwise", "/rx/latest/linux.tgz", download + "v1.3.0%2B7/linux.tgz", "1.3.0+7"},
			{"the version of other files is used if the host refuses", "/dl/latest/refused.tgz", download + "v1.3.0%2B7/refused.tgz", "1.3.0+7"},
			{"a route for latest itself wins", "/dl/latest/README", "https://git.test/readme", ""},
			{"latest stays in a variable that is no version", "/by/latest", "https://git.test/by/latest", ""},
			{"latest stays if a host that has no releases is down", "/plain/latest", "https://down.test/latest/x", "latest"},
			{"a failover origin may tell the version", "/second/latest", "https://files.test/1.3.0%2B7", "1.3.0+7"},
		} {
			got, want := g.get(t, tt.path), "302 "+tt.location
			if got != want {
				t.Errorf("%s: GET %s: got %q, want %q", tt.name, tt.path, got, want)
			}

			events := g.recorder.take()
			require.Len(t, events, 1, "%s: events: %s", tt.name, describeAll(events))
			assert.Equal(t, tt.version, events[0].Version, "%s: version of the event", tt.name)
		}

		g.expect(t, []exchange{{target: "/dl/latest/missing.tgz", want: "404 No release has this file", noEvents: true}})

		// While the host is down and no version is known, clients are asked to retry.
		g.expect(t, []exchange{{target: "/down/latest", want: "503 The latest version is unknown", noEvents: true}})
	})
}

func TestLatestInANameIsTheVersionWithoutThePrefixOfItsTag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			download = "https://git.test/acme/rocket/releases/download/"
			file     = download + "rocket-v1.3/rocket_1.3_amd64.deb"
		)
		g := newTestGateway(t, withLatest(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/acme/rocket/releases/latest":
				http.Redirect(w, r, "/acme/rocket/releases/tag/rocket-v1.3", http.StatusFound)
			case r.URL.String() != file:
				http.NotFound(w, r)
			}
		}), withRoutes(t,
			catalog.Route{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new(download + "rocket-v{version}/{file}")},
			catalog.Route{IncomingPath: "/tags/{version}/{+file}", OutgoingURL: new(download + "{version}/{+file}")},
			catalog.Route{IncomingPath: "/short/{file}", Version: "latest", OutgoingURL: new(download + "rocket-v{version}/{file}")},
		))

		for _, tt := range []struct{ path, location, version string }{
			{"/dl/latest/rocket_latest_amd64.deb", file, "1.3"},
			{"/tags/latest/rocket_latest_amd64.deb", file, "rocket-v1.3"},
			{"/short/rocket_latest_amd64.deb", file, "1.3"},
			{"/dl/1.3/rocket_latest_amd64.deb", download + "rocket-v1.3/rocket_latest_amd64.deb", "1.3"},
		} {
			if got, want := g.get(t, tt.path), "302 "+tt.location; got != want {
				t.Errorf("GET %s: got %q, want %q", tt.path, got, want)
			}

			events := g.recorder.take()
			require.Len(t, events, 1, "GET %s: events: %s", tt.path, describeAll(events))
			assert.Equal(t, tt.version, events[0].Version, "GET %s: version of the event", tt.path)
		}
	})
}

func TestARangeOfAWheelAtLatestGetsTheNewestVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const download, wheel = "https://git.test/acme/rocket/releases/download/", "rocket-1.3-py3-none-any.whl"
		g := newTestGateway(t, withLatest(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/acme/rocket/releases/latest":
				http.Redirect(w, r, "/acme/rocket/releases/tag/v1.3", http.StatusFound)
			case r.URL.String() != download+"v1.3/"+wheel:
				http.NotFound(w, r)
			}
		}), withRoutes(t, catalog.Route{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new(download + "v{version}/{file}")}))

		g.expect(t, []exchange{{target: "/dl/latest/" + wheel, headers: []string{"Range: bytes=100000-"}, want: "302 " + download + "v1.3/" + wheel}})
	})
}
