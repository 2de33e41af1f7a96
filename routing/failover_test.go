package routing_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
)

func TestFailover(t *testing.T) {
	tests := map[string]struct {
		down   []string
		origin string
	}{
		"primary lacks the file": {[]string{"file-1 one.example"}, "two.example"},
		"all up":                 {nil, "one.example"},
		"primary down":           {[]string{"one.example"}, "two.example"},
		"first two down":         {[]string{"one.example", "two.example"}, "three.example:8443"},
		"all down":               {[]string{"one.example", "two.example", "three.example:8443"}, "one.example"},
		"failover origin down":   {[]string{"two.example"}, "one.example"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			g := newTestGateway(t)
			for _, o := range tt.down {
				g.origins[o] = true
			}
			res := send(t, g, "GET", "/safe/x.zip?q=1", "", ownHost)
			if want := "https://" + tt.origin + "/x.zip?q=1"; res.Header.Get("Location") != want {
				t.Errorf("got location %s, want %s", res.Header.Get("Location"), want)
			}

			events := g.recorder.take()
			require.Len(t, events, 1, "events: %s", describeAll(events))
			assert.Equal(t, tt.origin, events[0].OriginHost, "origin host of the event")
		})
	}
}

func TestFailoverDistinguishesPorts(t *testing.T) {
	for down, want := range map[string]string{"one.example": "http://one.example/x", "http://one.example": "https://two.example/x"} {
		g := newTestGateway(t)
		g.origins[down] = true
		if got := send(t, g, "GET", "/by-http/x", "", ownHost).Header.Get("Location"); got != want {
			t.Errorf("with %s down: got %s, want %s", down, got, want)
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
		country, target, want string
		down                  string // origins, and files that they lack, separated by spaces
	}{
		{country: "CN", target: "/files/1/skates-linux.tar.gz", want: "https://one.cn/1"},
		{country: "DE", target: "/files/1/skates-linux.tar.gz", want: "https://origin.example/linux/skates-1.tar.gz"},
		{target: "/files/1/skates-linux.tar.gz", want: "https://origin.example/linux/skates-1.tar.gz"},
		{country: "JP", target: "/rx/1.0/linux", want: "https://two.asia/1.0"},
		{country: "CN", target: "/safe/x", want: "https://two.asia/x", down: "one.cn"},
		{country: "CN", target: "/safe/x", want: "https://two.asia/x", down: "https://one.cn/x"},
		{country: "CN", target: "/safe/y", want: "https://one.cn/y", down: "https://one.cn/x"},
		{country: "CN", target: "/safe/x", want: "https://one.example/x", down: "one.cn two.asia"},
		{country: "CN", target: "/safe/x", want: "https://two.example/x", down: "one.cn two.asia one.example"},
		{country: "DE", target: "/safe/x", want: "https://two.example/x", down: "one.example"},
		{
			country: "CN",
			target:  "/safe/x",
			want:    "https://one.cn/x",
			down:    "one.cn two.asia one.example two.example three.example:8443",
		},
		{country: "CN", target: "/plain", want: "https://origin.example/plain.txt"},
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
		{target: "/a", proto: "https", want: "https://new.example/a"},
		{target: "/a", proto: "http", want: "http://old.example/a"},
		{target: "/a", proto: "https", down: "new.example", want: "http://old.example/a"},
		{target: "/b", proto: "https", want: "http://old.example/b"},
		{target: "/c", proto: "https", down: "new.example", want: "http://old.example/c"},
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
