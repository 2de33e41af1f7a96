package routing_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/table"
)

func TestUnavailableBeforeCatalogIsLoaded(t *testing.T) {
	g := newTestGateway(t, func(o *routing.Options) { o.Table = func() *table.Table { return nil } })
	res := send(t, g, "GET", "/plain", "", ownHost)
	assert.Equal(t, 503, res.StatusCode, "status")
	assert.NotEmpty(t, res.Header.Get("Retry-After"), "Retry-After")
}

func TestBaseDomainPages(t *testing.T) {
	g := newTestGateway(t, func(o *routing.Options) {
		o.Base = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = w.Write([]byte("page " + r.URL.Path)) })
	})
	assert.Equal(t, "page /badge", read(t, send(t, g, "GET", "/badge", "", "Host: "+base)), "page at the base domain")

	// Some load balancers can't set the host. They send an address or none.
	for _, host := range []string{"192.0.2.1", "192.0.2.1:8080", "[2001:db8::1]:8080", ""} {
		for _, path := range []string{"/healthz", "/readyz"} {
			if got := read(t, send(t, g, "GET", path, "", "Host: "+host)); got != "page "+path {
				t.Errorf("%s on host %q: got %q", path, host, got)
			}
		}
		if res := send(t, g, "GET", "/badge", "", "Host: "+host); res.StatusCode != 404 {
			t.Errorf("/badge on host %q: got status %d, want 404", host, res.StatusCode)
		}
	}
	if res := send(t, g, "GET", "/healthz", "", "Host: nobody.example"); res.StatusCode != 404 {
		t.Errorf("/healthz on an unknown host: got status %d, want 404", res.StatusCode)
	}

	res := send(t, g, "POST", "/package-event/install/npm-1", "{}", "Host: "+base)
	assert.Equal(t, 200, res.StatusCode, "install event: status")
	assert.Len(t, g.recorder.take(), 1, "install event: recorded events")
}

func TestFormerBaseDomainsAreServed(t *testing.T) {
	const former = "gw.example.org"
	g := newTestGateway(t, func(o *routing.Options) { o.FormerBases = []string{former} })
	for _, test := range []struct{ host, path string }{{"acme.gateway.", "/plain"}, {"acme.docker.", "/v2/"}, {"static.", "/a.png?x-pxid=px-1"}, {"", "/package-event/install"}} {
		now := send(t, g, "GET", test.path, "", "Host: "+test.host+base)
		before := send(t, g, "GET", test.path, "", "Host: "+test.host+former)
		assert.NotEqual(t, 404, before.StatusCode, "%s%s: status", test.host+former, test.path)
		assert.Equal(t, now.StatusCode, before.StatusCode, "%s%s: status, compared with the current base domain", test.host+former, test.path)
		assert.Equal(t, now.Header.Get("Location"), before.Header.Get("Location"), "%s%s: location, compared with the current base domain", test.host+former, test.path)
	}
	if res := send(t, g, "GET", "/plain", "", "Host: get."+former); res.StatusCode != 404 {
		t.Errorf("unknown host on a former base domain: got %s, want 404", res.Status)
	}
}

func TestAddressServesItsOwnerAndTheGatewaysPages(t *testing.T) {
	rules := withCatalog(t, append(testCatalog(), catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: "go.acme.com"}}))
	g := newTestGateway(t, rules, func(o *routing.Options) {
		o.Base = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "page") })
		o.BaseServes = func(r *http.Request) bool { return r.URL.Path == "/status" }
	})
	g.expect(t, []exchange{
		{target: "/status", want: "200 page"},
		{target: "/x", want: "302 https://other.example/x"},
	})
	if res := send(t, g, "GET", "/status", "", "Host: dl.acme.com"); res.StatusCode != http.StatusFound {
		t.Errorf("/status on another domain: got %s", res.Status)
	}

	res := send(t, g, "POST", "/package-event/install", `{"dependencyInfo":{"parent":{"name":"roller-skates"}}}`, "Host: go.acme.com")
	if res.StatusCode != http.StatusOK {
		t.Errorf("an install event of another owner: got %s", res.Status)
	}
}

func TestTrustedProxySetsHostAndClient(t *testing.T) {
	g := newTestGateway(t)
	r := httptest.NewRequest("GET", "http://inner.local/plain", nil)
	r.RemoteAddr = "10.1.2.3:80"
	r.Header.Set("X-Forwarded-Host", "acme.gateway."+base)
	r.Header.Set("X-Forwarded-For", "6.6.6.6, 198.51.100.1")
	w := httptest.NewRecorder()
	g.ServeHTTP(w, r)

	require.Equal(t, 302, w.Code, "status")
	assert.Equal(t, netip.MustParseAddr("198.51.100.1"), g.enricher.sources[0].Addr, "client address")
	assert.Equal(t, "acme.gateway."+base, g.recorder.take()[0].Domain, "domain of the event")
}

func TestProxyThatHidesClientsIsReported(t *testing.T) {
	proxies := clientaddress.NewProxies(clientaddress.New(nil), slog.New(slog.DiscardHandler))
	g := newTestGateway(t, func(o *routing.Options) { o.Proxies = proxies })
	for _, client := range []string{"203.0.113.3", "203.0.113.4"} {
		r := httptest.NewRequest("GET", "http://go.acme.com/", nil)
		r.RemoteAddr, r.Header = "172.18.0.3:99", http.Header{"X-Forwarded-For": {client}, "Dnt": {"1"}}
		g.ServeHTTP(httptest.NewRecorder(), r)
	}
	if got := proxies.Problems(); len(got) != 0 {
		t.Errorf("got the problems %q from clients that asked not to be tracked", got)
	}

	for _, client := range []string{"203.0.113.1", "203.0.113.2"} {
		r := httptest.NewRequest("GET", "http://go.acme.com/", nil)
		r.RemoteAddr, r.Header["X-Forwarded-For"] = "172.18.0.3:99", []string{client}
		g.ServeHTTP(httptest.NewRecorder(), r)
	}
	if got := proxies.Problems(); len(got) != 1 {
		t.Errorf("got the problems %q, want one", got)
	}
}
