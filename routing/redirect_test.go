package routing_test

import (
	"cmp"
	"crypto/sha256"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

func TestPathsWithDotSegments(t *testing.T) {
	for _, tt := range []struct {
		name, url string
		want      int
	}{
		{"route with parent folders", "acme.gateway." + base + "/moved/../../x", http.StatusNotFound},
		{"catch-all with encoded parent folders", "go.acme.com/a/%2e%2E/../x", http.StatusNotFound},
		{"catch-all with apt's dot", "go.acme.com/./Packages", http.StatusFound},
	} {
		host, path, _ := strings.Cut(tt.url, "/")
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/"+path, nil)
		r.Host = host

		newTestGateway(t).ServeHTTP(w, r)
		if w.Code != tt.want {
			t.Errorf("%s: got status %d, want %d", tt.name, w.Code, tt.want)
		}
	}
}

// inCountry returns the place in a request's Country header.
func inCountry(r *http.Request) catalog.Place { return catalog.Place{Country: r.Header.Get("Country")} }

func TestClientsAreSentToTheirMirror(t *testing.T) {
	ops := testCatalog()
	mirrors := func(path string) []catalog.Mirror {
		return []catalog.Mirror{
			{For: []string{"CN", "HK"}, Origin: "https://one.cn" + path},
			{For: []string{"asia"}, Origin: "https://two.asia" + path},
		}
	}
	for _, op := range ops {
		if p := op.Package; p != nil && p.ID == "file-1" {
			p.Routes[0].Mirrors = mirrors("/{version}")
			p.Routes[3].Mirrors = mirrors("/{file}")
			p.Routes[6].Mirrors = mirrors("/{release}")
		} else if p != nil && p.ID == "file-2" {
			p.Routes[0].Mirrors = mirrors("/all/*")
		}
	}
	g := newTestGateway(t, withCatalog(t, ops), func(o *routing.Options) { o.Locate = inCountry })
	for _, tt := range []struct {
		country, target, want, down string
	}{
		{"CN", "/files/1/skates-linux.tar.gz", "https://one.cn/1", ""},
		{"DE", "/files/1/skates-linux.tar.gz", "https://origin.example/linux/skates-1.tar.gz", ""},
		{"", "/files/1/skates-linux.tar.gz", "https://origin.example/linux/skates-1.tar.gz", ""},
		{"JP", "/rx/1.0/linux", "https://two.asia/1.0", ""},
		{"CN", "/safe/x", "https://two.asia/x", "one.cn"},
		{"CN", "/safe/x", "https://one.example/x", "one.cn two.asia"},
		{"CN", "/safe/x", "https://two.example/x", "one.cn two.asia one.example"},
		{"DE", "/safe/x", "https://two.example/x", "one.example"},
		{"CN", "/safe/x", "https://one.cn/x", "one.cn two.asia one.example two.example three.example:8443"},
		{"CN", "/plain", "https://origin.example/plain.txt", ""},
	} {
		clear(g.origins)
		for name := range strings.FieldsSeq(tt.down) {
			g.origins[name] = true
		}
		for _, tracked := range []bool{true, false} {
			headers := []string{"Host: acme.gateway." + base, "Country: " + tt.country}
			if !tracked {
				headers = append(headers, "DNT: 1")
			}
			resp := send(t, g, "GET", tt.target, "", headers...)
			if got := resp.Header.Get("Location"); got != tt.want {
				t.Errorf("%s from %q while %q is down: got %s, want %s", tt.target, tt.country, tt.down, got, tt.want)
			}
			if events := g.recorder.take(); (len(events) == 1) != tracked {
				t.Errorf("tracked %v: got %d events", tracked, len(events))
			}
		}
	}
	if got := send(t, g, "GET", "/a/b?c", "", "Host: go.acme.com", "Country: HK").Header.Get("Location"); got != "https://one.cn/all/a/b?c" {
		t.Errorf("catch-all: got location %s", got)
	}
}

func TestHTTPSClientsGetHTTPS(t *testing.T) {
	rules := withRoutes(t,
		catalog.Route{IncomingPath: "/a", OutgoingURL: new("http://old.example/a"), FailoverOrigins: []string{"https://new.example/a"}},
		catalog.Route{IncomingPath: "/b", OutgoingURL: new("http://old.example/b")},
		catalog.Route{IncomingPath: "/c", OutgoingURL: new("https://new.example/c"), FailoverOrigins: []string{"http://old.example/c", "http://older.example/c"}},
	)
	g := newTestGateway(t, rules)
	for _, tt := range []struct{ target, proto, down, want string }{
		{"/a", "https", "", "https://new.example/a"},
		{"/a", "http", "", "http://old.example/a"},
		{"/a", "https", "new.example", "http://old.example/a"},
		{"/b", "https", "", "http://old.example/b"},
		{"/c", "https", "new.example", "http://old.example/c"},
	} {
		clear(g.origins)
		g.origins[tt.down] = true
		r := httptest.NewRequest("GET", tt.target, nil)
		r.Host, r.RemoteAddr = "go.acme.com", "10.0.0.1:4711"
		r.Header.Set("X-Forwarded-For", "203.0.113.9")
		r.Header.Set("X-Forwarded-Proto", tt.proto)
		w := httptest.NewRecorder()
		g.ServeHTTP(w, r)
		if got := w.Header().Get("Location"); got != tt.want {
			t.Errorf("%s by %s while %q is down: got %s, want %s", tt.target, tt.proto, tt.down, got, tt.want)
		}
	}
}

func TestLastRouteOfSeveralRedirectsCounts(t *testing.T) {
	rules := withRoutes(t,
		catalog.Route{IncomingPath: "/install", OutgoingURL: new("https://go.acme.com/dl/1.2")},
		catalog.Route{IncomingPath: "/old", OutgoingURL: new("https://go.acme.com:8443/1.2")}, // another server on this host
		catalog.Route{IncomingPath: "/dl/{version}", OutgoingURL: new("https://origin.example/{version}")},
	)
	g := newTestGateway(t, rules)
	for target, counts := range map[string]bool{"/install": false, "/old": true, "/dl/1.2": true} {
		resp := send(t, g, "GET", target, "", "Host: go.acme.com:443")
		if e := g.recorder.take()[0]; e.Countable != counts {
			t.Errorf("%s: got countable %v, uncounted %q; want %v", target, e.Countable, e.Uncounted, counts)
		}
		if got := resp.Header.Get("Cross-Origin-Resource-Policy"); got != "cross-origin" {
			t.Errorf("%s: isolated pages can't embed it: got Cross-Origin-Resource-Policy %q", target, got)
		}
	}
	for _, host := range []string{"go.acme.com:8443", "go.acme.com"} {
		if send(t, g, "GET", "/old", "", "Host: "+host); g.recorder.take()[0].Countable {
			t.Errorf("a redirect from %s to port 8443 counts twice", host)
		}
	}
}

func TestLinksOfPythonPagesLeadThroughTheGateway(t *testing.T) {
	rules := withRoutes(t, catalog.Route{IncomingPath: "/whl/*", Kind: catalog.CatchAllRoute, OutgoingURL: new("https://origin.example/files/*")})
	g := newTestGateway(t, rules, func(o *routing.Options) {
		o.Python = fakePython{Python: o.Python, links: func(at string, change func(string) string) ([]byte, error) {
			if at != "https://origin.example/files/stable.html" {
				return nil, http.ErrMissingFile
			}
			return []byte(change("https://origin.example/files/cu118/rocket-1.0-py3-none-any.whl#sha256=1") + " " + change("https://other.example/x.whl")), nil
		}}
	})
	const accept = "Accept: application/vnd.pypi.simple.v1+json, application/vnd.pypi.simple.v1+html; q=0.1, text/html; q=0.01"
	for request, want := range map[string]string{
		"/whl/stable.html|" + accept:                    "200 /whl/cu118/rocket-1.0-py3-none-any.whl#sha256=1 https://other.example/x.whl",
		"/whl/nothing/|" + accept:                       "302 https://origin.example/files/nothing/",
		"/whl/stable.html|Accept: text/html":            "302 https://origin.example/files/stable.html", // a browser
		"/whl/stable.html|Via: 1.1 tallygate|" + accept: "302 https://origin.example/files/stable.html", // it may be this gateway
	} {
		if got := g.ask(t, request); got != want {
			t.Errorf("%s: got %s, want %s", request, got, want)
		}
		for _, e := range g.recorder.take() {
			if e.Countable {
				t.Errorf("%s: got a download, want none", request)
			}
		}
	}
	check(t, send(t, g, "GET", "/whl/stable.html", "", "Host: go.acme.com", accept), http.StatusOK, "",
		"Content-Type: text/html; charset=utf-8\nX-Content-Type-Options: nosniff\nCache-Control: no-store", "/whl/")
	if got := describeAll(g.recorder.take()); got != "binary-download package=rocket origin=origin.example 200" {
		t.Errorf("got the events %q", got)
	}
}

// origin gives pseudonyms as if all clients had the same address.
type origin struct{}

func (origin) Enrich(e *event.Event, _ routing.Source) {
	sum := sha256.Sum256([]byte(e.UserAgent))
	e.EndpointID, e.SourceID = [16]byte{1}, [16]byte(sum[:])
}

// oneMachine returns an option for real clients at one address, whose clock a test moves.
func oneMachine(now *time.Time) func(*routing.Options) {
	return func(o *routing.Options) {
		o.Enricher, o.Clients, o.Now = origin{}, useragent.New(), func() time.Time { return *now }
	}
}

func TestOneInstallationIsOneDownload(t *testing.T) {
	rules := withRoutes(t, catalog.Route{IncomingPath: "/{file}", OutgoingURL: new("https://origin.example/{file}")})
	now := time.Now()
	g := newTestGateway(t, rules, oneMachine(&now))
	for _, tt := range []struct {
		name  string
		after time.Duration
		want  bool
		lines []string
	}{
		{"npm reads the archive", 0, true, []string{"User-Agent: npm/11.0 node/v20"}},
		{"npm unpacks it", 59 * time.Second, false, []string{"User-Agent: npm/11.0 node/v20"}},
		{"another installation", time.Minute, true, []string{"User-Agent: npm/11.0 node/v20"}},
		{"Homebrew asks where the file is", time.Hour, true, []string{"HEAD", "User-Agent: Homebrew/4.4 (Macintosh; arm64 Mac OS X 15) curl/8.7"}},
		{"Homebrew downloads it here", time.Second, false, []string{"User-Agent: Homebrew/4.4 (Macintosh; arm64 Mac OS X 15) curl/8.7"}},
		{"curl", 0, true, []string{"User-Agent: curl/8.5"}},
		{"curl again", 0, true, []string{"User-Agent: curl/8.5"}},
		{"changed parts", 3 * time.Hour, true, []string{"User-Agent: rocket/1.1", "Range: bytes=100-200, 500-600"}},
		{"more changed parts", 59 * time.Minute, false, []string{"User-Agent: rocket/1.1", "Range: bytes=900-1000, 1200-1300"}},
		{"the next update", time.Hour, true, []string{"User-Agent: rocket/1.1", "Range: bytes=100-200, 500-600"}},
		{"the rest of a download", 3 * time.Hour, false, []string{"User-Agent: rocket/1.1", "Range: bytes=100-"}},
	} {
		now = now.Add(tt.after)
		method := "GET"
		if tt.lines[0] == "HEAD" {
			method, tt.lines = "HEAD", tt.lines[1:]
		}
		send(t, g, method, "/rocket-1.2.0.tgz", "", append(tt.lines, "Host: go.acme.com")...)
		if e := g.recorder.take()[0]; e.Countable != tt.want {
			t.Errorf("%s: got countable %v, uncounted %q; want %v", tt.name, e.Countable, e.Uncounted, tt.want)
		}
	}
}

func TestOneUpdateIsOneDownload(t *testing.T) {
	rules := withRoutes(t, catalog.Route{IncomingPath: "/{file}", OutgoingURL: new("https://origin.example/{file}")})
	for files, want := range map[string]string{
		"Rocket-1.1.0-delta.nupkg Rocket-1.2.0-delta.nupkg Rocket-1.10.0-delta.nupkg":     "1.10.0",
		"Rocket-1.1.0-delta.nupkg Rocket-1.2.0-delta.nupkg Rocket-1.2.0-full.nupkg":       "1.2.0",
		"Rocket1.2-1.1.delta Rocket-1.2.dmg":                                              "1.2",
		"Rocket1.2-1.1.delta Rocket1.2-1.1.delta":                                         "1.2 1.2", // two machines
		"Rocket1.2-1.1.delta Rocket-1.2.dmg Rocket-1.2.dmg":                               "1.2 1.2",
		"Rocket1.2-1.1.delta  Rocket-1.2.dmg":                                             "1.2 1.2", // the second space is a pause
		"Rocket1.2-1.1.delta Skates-1.2.dmg":                                              "1.2 1.2",
		"Rocket1.2-1.1.delta Rocket-1.1.dmg":                                              "1.1 1.2",
		"Rocket1.2-1.1.delta Rocket-1.2.dmg.sig Skates-1.2.dmg":                           "1.2 1.2",
		"delta-0.16.5-x86_64-apple-darwin.tar.gz delta-0.18.0-x86_64-apple-darwin.tar.gz": "0.16.5 0.18.0", // a program of this name
	} {
		now := time.Now()
		g := newTestGateway(t, rules, oneMachine(&now))
		for file := range strings.SplitSeq(files, " ") {
			if now = now.Add(9 * time.Minute); file != "" {
				g.ask(t, "/"+file+"|User-Agent: Rocket/1.0 Sparkle/2.6.4")
			}
		}
		kept := map[string]*event.Event{} // as the store does
		for _, e := range g.recorder.take() {
			kept[cmp.Or(e.UniqueID, event.FormatID(e.ID))] = e
		}
		var got []string
		for _, e := range kept {
			if e.Countable {
				got = append(got, e.Version)
			}
		}
		slices.Sort(got)
		if strings.Join(got, " ") != want || len(kept) != len(strings.Fields(files)) {
			t.Errorf("%s: %d events, of which %q count; want %q", files, len(kept), got, want)
		}
	}
}

func TestUpdatesOfOthersAreNotFolded(t *testing.T) {
	const delta, full, agent = "/Rocket1.2-1.1.delta", "/Rocket-1.2.dmg", "User-Agent: Rocket/1.0 Sparkle/2.6.4"
	now := time.Now()
	for name, tt := range map[string]struct {
		second []string
		events int
		option func(*routing.Options)
	}{
		"the same client": {[]string{"Host: go.acme.com", agent}, 3, oneMachine(&now)},
		"another client":  {[]string{"Host: go.acme.com", agent + "1"}, 2, oneMachine(&now)},
		"another package": {[]string{"Host: dl.acme.com", agent}, 2, oneMachine(&now)},
		"no pseudonyms":   {[]string{"Host: go.acme.com", agent}, 2, func(*routing.Options) {}},
	} {
		g := newTestGateway(t, tt.option)
		g.ask(t, delta+"?from=app|"+agent)
		send(t, g, "GET", full+"?from=site", "", tt.second...)
		events := g.recorder.take()
		if len(events) != tt.events {
			t.Fatalf("%s: got %s, want %d events", name, describeAll(events), tt.events)
		}
		if first, again := events[0], events[1]; tt.events == 3 && (again.ID == first.ID || again.Uncounted != event.Range || !slices.Equal(again.Variables, first.Variables)) {
			t.Errorf("%s: %+v was replaced by %+v", name, first, again)
		}
	}
}
