package routing_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/source"
	"github.com/tallygate/tallygate/routing/table"
)

func TestInterceptedRequestsPassNoRoute(t *testing.T) {
	noTable := func(o *routing.Options) { o.Table = func() *table.Table { return nil } }
	noAddress := withCatalog(t, testCatalog())
	address := withCatalog(t, append(testCatalog(), catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: "go.acme.com"}}))
	const sandboxed = "302 wrapped sandbox allow-downloads"
	for _, tt := range []struct {
		catalog   func(*routing.Options)
		url, want string
	}{
		{noTable, "go.acme.com/.well-known/own", "418  "},
		{noTable, "go.acme.com/own", "503 wrapped "},
		{noAddress, "go.acme.com/.well-known/own", "418  "},
		{noAddress, "go.acme.com/.well-known/other", "302 wrapped "},
		{noAddress, "go.acme.com/own", "302 wrapped "},
		{address, "GO.acme.com:8080/own", "418  "},
		{address, "go.acme.com/other", sandboxed},
		{address, "dl.acme.com/own", sandboxed},
		{address, "dl.acme.com/.well-known/own", "418  "},
	} {
		g := newTestGateway(t, tt.catalog, func(o *routing.Options) {
			o.Intercept = func(r *http.Request, _ source.Client, _ *catalog.Address) http.Handler {
				if r.URL.Path != "/own" && r.URL.Path != "/.well-known/own" {
					return nil
				}
				return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
			}
			o.Wrap = func(next http.Handler) http.Handler {
				return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("X-Wrap", "wrapped")
					next.ServeHTTP(w, r)
				})
			}
		})
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://"+tt.url, nil)
		g.ServeHTTP(w, r)
		if got := fmt.Sprintf("%d %s %s", w.Code, w.Header().Get("X-Wrap"), w.Header().Get("Content-Security-Policy")); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.url, got, tt.want)
		}
		redirected := w.Code == http.StatusFound
		if recorded := len(g.recorder.take()) > 0; recorded != redirected {
			t.Errorf("%s: recorded: %v, want %v", tt.url, recorded, redirected)
		}
		if quick := g.ServeQuick(httptest.NewRecorder(), r); quick != redirected {
			t.Errorf("%s: ServeQuick answers: %v, want %v", tt.url, quick, redirected)
		}
	}
}

func TestInterceptSeesTheHostThatAProxyForwards(t *testing.T) {
	ops := append(testCatalog(), catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: "go.acme.com"}})
	g := newTestGateway(t, withCatalog(t, ops), func(o *routing.Options) {
		o.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")} // of httptest's requests
		o.Intercept = func(*http.Request, source.Client, *catalog.Address) http.Handler { return http.NotFoundHandler() }
	})
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://backend.test/admin", nil)
	r.Header.Set("X-Forwarded-Host", "go.acme.com")
	if g.ServeHTTP(w, r); w.Code != http.StatusNotFound {
		t.Errorf("got status %d, want the 404 of the intercepting handler", w.Code)
	}
}

func TestStrictTransport(t *testing.T) {
	ops := testCatalog()
	for name, age := range map[string]int64{"own.acme.com": 60, "never.acme.com": -1, "plain.acme.com": 60} {
		ops = append(ops, catalog.Op{Domain: &catalog.Domain{ID: name, Owner: "acme", Name: name, State: catalog.Asserted, HSTS: age}})
	}
	for _, tt := range []struct {
		usual     time.Duration
		url, want string
	}{
		{time.Hour, "https://go.acme.com/", "max-age=3600"},
		{time.Hour, "https://go.acme.com/.well-known/intercepted", "max-age=3600"},
		{time.Hour, "https://OWN.acme.com.:8443/", "max-age=60"},
		{time.Hour, "https://never.acme.com/", ""},
		{time.Hour, "https://plain.acme.com/", ""},
		{time.Hour, "http://own.acme.com/", ""},
		{0, "https://go.acme.com/", ""},
		{0, "https://own.acme.com/", "max-age=60"},
	} {
		g := newTestGateway(t, withCatalog(t, ops), func(o *routing.Options) {
			o.HSTS, o.HasCertificate = tt.usual, func(host string) bool { return host != "plain.acme.com" }
			o.Intercept = func(*http.Request, source.Client, *catalog.Address) http.Handler { return http.NotFoundHandler() }
		})
		w := httptest.NewRecorder()
		g.ServeHTTP(w, httptest.NewRequest("GET", tt.url, nil))
		if got := w.Header().Get("Strict-Transport-Security"); got != tt.want {
			t.Errorf("%s with %v by default: got %q, want %q", tt.url, tt.usual, got, tt.want)
		}
	}
}

func TestStrictTransportBehindAProxy(t *testing.T) {
	g := newTestGateway(t, func(o *routing.Options) { o.HSTS = time.Hour })
	for _, tt := range []struct{ peer, url, proto, want string }{
		{"10.0.0.1", "http://go.acme.com/a", "https", "max-age=3600"},
		{"10.0.0.1", "http://go.acme.com/a", "http", ""},
		{"192.0.2.1", "http://go.acme.com/a", "https", ""},
	} {
		r := httptest.NewRequest("GET", tt.url, nil)
		r.RemoteAddr, r.Header = tt.peer+":1", http.Header{"X-Forwarded-For": {"192.0.2.7"}, "X-Forwarded-Proto": {tt.proto}}
		usual, quick := httptest.NewRecorder(), httptest.NewRecorder()
		g.ServeHTTP(usual, r)
		g.ServeQuick(quick, r)
		if got := usual.Header().Get("Strict-Transport-Security"); got != tt.want || quick.Header().Get("Strict-Transport-Security") != tt.want {
			t.Errorf("%+v: got %q, and from ServeQuick %v", tt, got, quick.Header())
		}
	}
}
