package routing_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/missing"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/routingtest"
)

func TestARequestForAMissingFileDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := false
		host := routingtest.Transport(func(w http.ResponseWriter, r *http.Request) {
			if asked = true; !strings.Contains(r.URL.Path, "/v1.4.0/") {
				http.NotFound(w, r)
			}
		})
		p := catalog.Package{Routes: []catalog.Route{
			leading("/dl/{version}/{file}", testProject+"/releases/download/v{version}/{file}"),
			leading("/newest/{file}", testProject+"/releases/latest/download/{file}"),
			leading("/src/{version}.zip", testProject+"/archive/v{version}.zip"),
			leading("/cdn/{version}/{file}", "https://origin.example/{version}/{file}"),
		}}
		list := &releases.List{Marked: "v1.3.0", Releases: []releases.Release{{Tag: "v1.3.0", Files: []releases.File{{Name: "rocket.tgz"}}}}}
		g := gatewayWithReleases(t, p, list, func(o *routing.Options) { o.Missing = missing.New(host) })

		eventsOf := func(path string) []*event.Event {
			asked = false
			require.Regexp(t, "^302 ", g.get(t, path), path)
			synctest.Wait()
			return g.recorder.take()
		}
		for _, tt := range []struct {
			path, want string
			asks       bool
		}{
			{"/dl/1.3.0/rocket.tgz", "", false},
			{"/newest/rocket.tgz", "", false},
			{"/src/1.3.0.zip", "", false},
			{"/cdn/9.9.9/rocket.tgz", "", false},
			{"/dl/1.4.0/rocket.tgz", "", true},
			{"/dl/9.9.9/rocket.tgz", event.Missing, true},
			{"/dl/1.3.0/rokcet.tgz", event.Missing, true},
			{"/newest/rokcet.tgz", event.Missing, true},
			{"/src/9.9.9.zip", event.Missing, true},
		} {
			events := eventsOf(tt.path)
			require.Len(t, events, 1, tt.path)
			assert.Equal(t, tt.want, events[0].Uncounted, tt.path)
			assert.Equal(t, tt.want == "", events[0].Countable, tt.path)
			assert.Equal(t, tt.asks, asked, "%s: the host is asked", tt.path)
		}
	})
}

func TestAVisitOfAPageIsNoDownload(t *testing.T) {
	const site = "https://www.example"
	pages := []catalog.Route{
		leading("/manual", site+"/manual/"),
		leading("/guide", site+"/docs/1.2/linux"),
		counting(leading("/store", site+"/store")),
	}
	builds := []catalog.Route{
		leading("/mac", site+"/Rocket.dmg"),
		leading("/get", site+"/get"),
		leading("/for/{os}", site+"/download?os={os}"),
		leading("/*", site+"/*"),
	}
	navigation := []string{"User-Agent: Mozilla/5.0", "Sec-Fetch-Dest: document", "Sec-Fetch-Mode: navigate"}

	g := newTestGateway(t, withRoutes(t, append(builds, pages...)...))
	for path, want := range map[string]string{
		"/manual": event.Visit, "/guide": event.Visit, "/get": event.Visit, "/manual?utm_source=acme.sh": event.Visit,
		"/docs/v1.2.0/getting-started": event.Visit, "/blog/rocket-1.2-is-out": event.Visit, "/docs/1.2.x": event.Visit,
		"/help/running-on-windows": event.Visit, "/help/running-on-linux-arm64": event.Visit, "/install/linux-arm64": event.Visit,
		"/manual?ref=bun.sh&q=arm": event.Visit, "/blog/rocket-1.2.0.beta1": event.Visit, "/profile/rocket.dev": event.Visit,

		"/store": "", "/mac": "", "/for/linux": "", "/get?file=rocket.zip": "", "/get?os=windows": "",
		"/1.2.0/tool-linux-amd64": "", "/1.2.0/rocket-macos": "", "/1.2.0/linux/amd64/rocket": "", "/rocket-1.2.7z": "", "/1.2/manual.pdf": "",
		"/downloads/client/darwin": "", "/downloads/linux": event.Visit,
		"/1.2/rocket.dmg/download": "", "/get?file=model.onnx": "", "/rocket-1.2.7z.001": "", "/1.2/rocketctl-linux": "", "/1.2/linux/amd64/rocketd": "",
	} {
		assert.Equal(t, want, g.eventOf(t, path, navigation...).Uncounted, path)
	}
	assert.Empty(t, g.eventOf(t, "/get", "User-Agent: curl/8.5.0").Uncounted, "a tool")

	g = newTestGateway(t, withRoutes(t, pages...))
	for _, path := range []string{"/manual", "/guide"} {
		assert.Empty(t, g.eventOf(t, path, navigation...).Uncounted, "%s in a package of links", path)
	}
}

func TestTheRestOfAWordWithVIsNoVersion(t *testing.T) {
	g := newTestGateway(t, withRoutes(t,
		leading("/v{version}/{file}", "https://origin.example/v{version}/{file}"),
		leading("/dl/{version}/{file}", "https://origin.example/{version}/{file}"),
	))
	for path, want := range map[string]string{"/v1.2/a.zip": "1.2", "/vendor/a.zip": "", "/vlatest/a.zip": "latest", "/dl/nightly/a.zip": "nightly"} {
		assert.Equal(t, want, g.eventOf(t, path).Version, path)
	}
}
