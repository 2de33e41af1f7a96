package routing_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/destination"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/routingtest"
)

func TestTheDestinationDecidesWhatCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked string
		host := routingtest.Transport(func(w http.ResponseWriter, r *http.Request) {
			switch asked = r.URL.RequestURI(); {
			case strings.Contains(asked, "1.4.0"), strings.Contains(asked, "windows"):
				w.Header().Set("Content-Type", "application/octet-stream")
			case strings.Contains(asked, "wall"), strings.Contains(asked, "help"):
				w.Header().Set("Content-Type", "text/html")
			case strings.Contains(asked, "denied"):
				w.WriteHeader(http.StatusForbidden)
			case strings.Contains(asked, "macos"):
				w.WriteHeader(http.StatusMethodNotAllowed)
			default:
				http.NotFound(w, r)
			}
		})
		p := catalog.Package{Routes: []catalog.Route{
			leading("/dl/{version}/{file}", testProject+"/releases/download/v{version}/{file}"),
			leading("/newest/{file}", testProject+"/releases/latest/download/{file}"),
			leading("/src/{version}.zip", testProject+"/archive/v{version}.zip"),
			leading("/cdn/{version}/{file}", "https://origin.example/{version}/{file}"),
			leading("/signed/{version}.zip", "https://origin.example/{version}.zip?sig=fixed"),
			leading("/once/{link}/rocket.zip", "https://origin.example/once/{link}"),
			leading("/ticket/{id}.zip", "https://origin.example/rocket.zip?ticket={id}"),
			leading("/ticket?id={id}", "https://origin.example/{id}/rocket.zip"),
			leading("/download/{platform}", "https://origin.example/desktop/{platform}/current"),
			leading("/app/{platform}", "https://origin.example/app/{platform}/current?channel=stable"),
			leading("/*", "https://origin.example/site/*"),
			counting(leading("/private/{version}.zip", "https://origin.example/private/{version}.zip")),
		}}
		list := &releases.List{Marked: "v1.3.0", Releases: []releases.Release{{Tag: "v1.3.0", Files: []releases.File{{Name: "rocket.tgz"}}}}}
		g := gatewayWithReleases(t, p, list, func(o *routing.Options) { o.Destinations = destination.New(host) })

		const browser = "Sec-Fetch-Dest: document"
		for _, tt := range []struct{ path, header, want, asks string }{
			{"/dl/1.3.0/rocket.tgz", "", "", ""},
			{"/newest/rocket.tgz", "", "", ""},
			{"/src/1.3.0.zip", "", "", ""},
			{"/dl/1.4.0/rocket.tgz", "", "", "/v1.4.0/rocket.tgz"},
			{"/dl/9.9.9/rocket.tgz", "", event.Missing, "/v9.9.9/rocket.tgz"},
			{"/dl/1.3.0/rokcet.tgz", "", event.Missing, "/rokcet.tgz"},
			{"/newest/rokcet.tgz", "", event.Missing, "/rokcet.tgz"},
			{"/src/9.9.9.zip", "", event.Missing, "/v9.9.9.zip"},

			{"/cdn/1.4.0/rocket.tgz", "", "", "/1.4.0/rocket.tgz"},
			{"/cdn/1.4.0/rocket.tgz?utm_source=blog", "", "", ""},
			{"/cdn/1.0/wall.tgz", "", "", "/wall.tgz"},
			{"/cdn/1.0/denied.tgz", "", "", "/denied.tgz"},
			{"/cdn/9.9.9/rocket.tgz?utm_source=blog&utm_medium=post", "", event.Missing, "/9.9.9/rocket.tgz"},
			{"/signed/9.9.9.zip?utm_source=blog", "", event.Missing, "/9.9.9.zip?sig=fixed"},
			{"/cdn/9.9.9/SHA256SUMS", "", event.Companion, ""},

			{"/cdn/9.9.9/rocket.tgz?key=once", "", "", ""},
			{"/cdn/9.9.9/rocket.tgz?key=once&utm_source=blog", "", "", ""},
			{"/cdn/9.9.9/rocket.tgz", "Authorization: Bearer s3cret", "", ""},
			{"/cdn/9.9.9/rocket.tgz", "Private-Token: s3cret", "", ""},
			{"/cdn/9.9.9/rocket.tgz", "Cookie: session=s3cret", "", ""},
			{"/once/Hq7vLm2Xc9RbT4wZk8Nd/rocket.zip", "", "", ""},
			{"/once/K7QX-29MD-ZP4A/rocket.zip", "", "", ""},
			{"/once/aB3xK9/rocket.zip", "", "", ""},
			{"/ticket/stable.zip", "", event.Missing, "?ticket=stable"},
			{"/ticket/4711.zip", "", "", ""},
			{"/ticket?id=4711", "", "", ""},
			{"/private/9.9.9.zip", "", "", ""},

			{"/cdn/2.0/rocket-2.0-x86_64-unknown-linux-musl.tar.gz", "User-Agent: npm/10.8.2", event.Missing, "musl.tar.gz"},
			{"/cdn/2.0/rocket-2.0-x86_64-unknown-linux-musl.tar.gz", "User-Agent: npm/10.8.2", event.Missing, "musl.tar.gz"}, // no repeat

			{"/download/windows", browser, "", "/windows/current"},
			{"/download/help", browser, event.Visit, "/help/current"},
			{"/download/help", "", "", ""},
			{"/download/denied", browser, event.Visit, "/denied/current"},
			{"/download/plan9", browser, event.Missing, "/plan9/current"},
			{"/docs/1.2/typo", browser, event.Visit, "/site/docs/1.2/typo"},
			{"/download/macos", browser, "", "/macos/current"},
			{"/download/windows?fbclid=IwAR0&ref=news", browser, "", ""},
			{"/download/help?ref=news", browser, event.Visit, ""},
			{"/download/plan9?key=once", browser, event.Visit, "/plan9/current"},
			{"/app/windows?l=once&utm_source=blog", browser, "", "/windows/current?channel=stable"},
		} {
			asked = ""
			require.Regexp(t, "^302 ", g.get(t, tt.path, slices.DeleteFunc([]string{tt.header}, func(h string) bool { return h == "" })...), tt)
			synctest.Wait()

			events := g.recorder.take()
			require.Len(t, events, 1, tt)
			assert.Equal(t, tt.want, events[0].Uncounted, tt)
			assert.Equal(t, tt.want == "", events[0].Countable, tt)
			assert.True(t, strings.HasSuffix(asked, tt.asks) && (asked == "") == (tt.asks == ""), "%v: the host is asked for %q", tt, asked)
		}
	})
}

func TestALinkWithAQueryHasTheVersionOfItsDestination(t *testing.T) {
	g := newTestGateway(t, withRoutes(t,
		leading("/download?os={os}&format={format}", "https://origin.example/1.2/rocket-1.2-{os}.{format}"),
		leading("/get?file={file}", "https://origin.example/1.2/{file}/download"),
		leading("/latest?os={os}", "https://origin.example/v1.2/{os}/rocket.zip"),
	))
	for _, path := range []string{"/download?os=mac&format=dmg", "/get?file=rocket.zip", "/latest?os=linux"} {
		assert.Equal(t, "1.2", g.eventOf(t, path).Version, path)
	}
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
