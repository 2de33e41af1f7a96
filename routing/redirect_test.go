package routing_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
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
		send(t, g, "GET", "/old", "", "Host: "+host)
		if g.recorder.take()[0].Countable {
			t.Errorf("a redirect from %s to port 8443 counts twice", host)
		}
	}
}
