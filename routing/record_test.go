package routing_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/table"
)

func TestLongAndInvalidTextIsTruncated(t *testing.T) {
	g := newTestGateway(t)
	send(t, g, "GET", "/moved/"+strings.Repeat("a", 9000)+"?x="+strings.Repeat("b", 9000)+strings.Repeat("&y=1", 500), "", ownHost,
		"User-Agent: \xff"+strings.Repeat("u", 9000), "Referer: "+strings.Repeat("r", 9000))
	e := g.recorder.take()[0]
	assert.LessOrEqual(t, len(e.Path), 2048, "length of Path")
	assert.LessOrEqual(t, len(e.UserAgent), 1024, "length of UserAgent")
	assert.LessOrEqual(t, len(e.Referer), 2048, "length of Referer")
	assert.LessOrEqual(t, len(e.Variables), 128, "number of variables")

	if !strings.HasPrefix(e.UserAgent, "\uFFFDu") {
		t.Errorf("got user agent %.8q, want the invalid byte replaced", e.UserAgent)
	}

	long := strings.Repeat("u", 2000)
	_, e = collectFrom(t, "203.0.113.9:1", "POST", "/collect/app", fmt.Sprintf(`{"$user_agent":%q,"$domain":"?%s"}`, long, long))
	assert.Len(t, e.UserAgent, 1024, "from a body: UserAgent")
	assert.Len(t, e.Domain, 253, "from a body: Domain")
}

// Redirects, pixels and pulls must not wait until events are stored.
func TestRedirectsDoNotWaitForStore(t *testing.T) {
	g := newTestGateway(t)
	g.recorder.stuck = true // Store blocks
	send(t, g, "GET", "/plain", "", ownHost)
	send(t, g, "GET", "/a.png?x-pxid=px-1", "", "Host: static."+base)
	send(t, g, "GET", "/v2/", "", "Host: acme.docker."+base)
	if g.recorder.recorded != 3 {
		t.Errorf("got %d events, want 3", g.recorder.recorded)
	}
}

// Requests reuse memory of earlier ones. Data of one must never appear in another.
func TestConcurrentRequestsDoNotMix(t *testing.T) {
	g := newTestGateway(t)
	var wg sync.WaitGroup
	for worker := range 8 {
		wg.Go(func() {
			for i := range 100 {
				version := fmt.Sprintf("%d.%d", worker, i)
				res := send(t, g, "GET", "/files/"+version+"/skates-linux.tar.gz?v="+version, "", ownHost)
				if want := "https://origin.example/linux/skates-" + version + ".tar.gz?v=" + version; res.Header.Get("Location") != want {
					t.Errorf("got location %s, want %s", res.Header.Get("Location"), want)
				}
			}
		})
	}
	wg.Wait()

	seen := map[string]bool{}
	for _, e := range g.recorder.take() {
		want := []event.Variable{{Name: "platform", Value: "linux"}, {Name: "v", Value: e.Version}, {Name: "version", Value: e.Version}}
		assert.Equal(t, want, e.Variables, "event of version %s", e.Version)
		assert.Equal(t, "/files/"+e.Version+"/skates-linux.tar.gz", e.Path, "event of version %s", e.Version)

		seen[e.Version] = true
	}
	if len(seen) != 800 {
		t.Errorf("got %d different events, want 800", len(seen))
	}
}

// recordKeeper stores the RecordFunc of its request.
type recordKeeper struct{ record *table.RecordFunc }

func (p recordKeeper) ServeHTTP(_ http.ResponseWriter, _ *http.Request, _ *table.Host, record table.RecordFunc) {
	*p.record = record
}

func TestNoteKeepsItsRequest(t *testing.T) {
	var record table.RecordFunc
	g := newTestGateway(t, func(o *routing.Options) { o.Containers = recordKeeper{&record} })
	send(t, g, "GET", "/v2/first", "", "Host: acme.docker."+base)
	send(t, g, "GET", "/plain", "", ownHost)
	g.recorder.take()
	record(&table.Rule{Package: &catalog.Package{Name: "p"}}, func(*event.Event) {})

	events := g.recorder.take()
	require.Len(t, events, 1, "events: %s", describeAll(events))
	assert.Equal(t, "/v2/first", events[0].Path, "path of the event")
}

// Reports find events by these columns, which [describe] leaves out.
func TestEventsNameTheirPackageAndClient(t *testing.T) {
	for name, tt := range map[string]struct {
		method, target, body                    string
		packageID, packageType, pixelID, domain string
	}{
		"a route": {
			method: "GET", target: "/ping/1",
			packageID: "file-1", packageType: "file", domain: "acme.gateway." + base,
		},
		"a pixel": {
			method: "GET", target: "http://px.acme.com/a.png?x-pxid=px-1&x-pxid=other",
			packageID: "file-1", packageType: "file", pixelID: "px-1", domain: "px.acme.com",
		},
		"a collected event": {
			method: "POST", target: "/collect/app", body: `{"$domain":"Shop.Example:80"}`,
			packageID: "ev-1", packageType: "event", domain: "shop.example",
		},
		"an install event": {
			method: "POST", target: "/package-event/install/npm%2D1", body: "{}",
			packageID: "npm-1", packageType: "npm", domain: "acme.gateway." + base,
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := newTestGateway(t)
			send(t, g, tt.method, tt.target, tt.body, ownHost, "User-Agent: curl/8.5")

			e := g.recorder.take()[0]
			assert.Equal(t, tt.packageID, e.PackageID, "PackageID")
			assert.Equal(t, tt.packageType, e.PackageType, "PackageType")
			assert.Equal(t, tt.pixelID, e.PixelID, "PixelID")
			assert.Equal(t, tt.domain, e.Domain, "Domain")
			assert.Equal(t, "8.5", e.ClientVersion, "ClientVersion")
			assert.Equal(t, "client", e.ClientClass, "ClientClass")

			src := g.enricher.sources[0]
			assert.Equal(t, "203.0.113.9", src.Addr.String(), "address given to the enricher")
			assert.Equal(t, e.UserAgent, src.Header.Get("User-Agent"), "user agent given to the enricher")
		})
	}

	g := newTestGateway(t)
	send(t, g, "GET", "/plain", "", ownHost, "User-Agent: pip/24")
	if g.recorder.take()[0].Sender != event.Automation {
		t.Error("a download by a CI job isn't recorded as automation")
	}
}

func TestRoutesDecideWhatCounts(t *testing.T) {
	const redirect, receipt = "302 https://o.test/", "200 {"
	const file, ping = "binary-download package=rocket origin=o.test ", "binary-download package=rocket "
	newTestGateway(t, withRoutes(t,
		catalog.Route{IncomingPath: "/a.tgz", OutgoingURL: new("https://o.test/a.tgz"), Counts: new(false)},
		catalog.Route{IncomingPath: "/a.sig", OutgoingURL: new("https://o.test/a.sig"), Counts: new(true)},
		catalog.Route{IncomingPath: "/b.sig"},
		catalog.Route{IncomingPath: "/quiet", Counts: new(false)},
	)).expect(t, []exchange{
		{target: "/a.tgz", want: redirect, events: file + "302"},
		{target: "/a.sig", want: redirect, events: file + "counted 302"},
		{target: "/b.sig", want: receipt, events: ping + "counted 200"},
		{target: "/quiet", want: receipt, events: ping + "200"},
		{method: "POST", target: "/quiet", want: receipt, events: ping + "200"},
	})
}
