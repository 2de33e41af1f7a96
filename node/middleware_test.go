package node

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/clientaddress"
)

// answeredBy returns a handler that puts its name into the header Answered-By.
func answeredBy(name string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Add("Answered-By", name) })
}

// testMiddleware returns middleware that trusts the proxies in 10.0.0.0/8. Challenges have the path
// /.well-known/challenge, and the admin pages have /admin at the address, which may be empty.
func testMiddleware(address string) *middleware {
	return &middleware{
		sources: clientaddress.New([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}),
		address: func() *catalog.Address {
			if address == "" {
				return nil
			}
			return &catalog.Address{Name: address}
		},
		domainHSTS:     func(string) int64 { return 0 },
		hasCertificate: func(string) bool { return false },
		visit:          func(*http.Request, clientaddress.Client, *catalog.Address) {},
		challenge: func(r *http.Request) http.Handler {
			if r.URL.Path != "/.well-known/challenge" {
				return nil
			}
			return answeredBy("challenge")
		},
		admin: func(r *http.Request, client clientaddress.Client, at *catalog.Address) http.Handler {
			if r.URL.Path != "/admin" || !at.Has(client.Host) {
				return nil
			}
			return answeredBy("admin")
		},
		redirectToHTTPS: func(next http.Handler) http.Handler { return next },
		trace: func(next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Traced", "yes")
				next.ServeHTTP(w, r)
			})
		},
	}
}

// headerThrough returns the header of the response to a request that passes the middleware.
func headerThrough(m *middleware, r *http.Request) http.Header {
	w := httptest.NewRecorder()
	m.wrap(answeredBy("routes")).ServeHTTP(w, r)
	return w.Header()
}

func TestChallengesAndAdminPagesPassNoRoute(t *testing.T) {
	for _, tt := range []struct {
		address   string
		url       string
		want      string // who answers
		sandboxed bool
	}{
		{url: "go.acme.com/.well-known/challenge", want: "challenge"},
		{url: "go.acme.com/.well-known/other", want: "routes"},
		{url: "go.acme.com/admin", want: "routes"},
		{address: "go.acme.com", url: "GO.acme.com:8080/admin", want: "admin"},
		{address: "go.acme.com", url: "go.acme.com/other", want: "routes", sandboxed: true},
		{address: "go.acme.com", url: "dl.acme.com/admin", want: "routes", sandboxed: true},
		{address: "go.acme.com", url: "dl.acme.com/.well-known/challenge", want: "challenge"},
	} {
		header := headerThrough(testMiddleware(tt.address), httptest.NewRequest("GET", "http://"+tt.url, nil))

		assert.Equal(t, []string{tt.want}, header.Values("Answered-By"), "handlers that answered %+v", tt)
		assert.Equal(t, tt.want == "routes", header.Get("Traced") != "", "%+v: whether the request is traced", tt)

		policy := header.Get("Content-Security-Policy")
		assert.Equal(t, tt.sandboxed, policy == "sandbox allow-downloads", "%+v: whether the policy %q is the sandbox", tt, policy)
	}
}

func TestAdminPagesSeeTheHostThatAProxyForwards(t *testing.T) {
	r := httptest.NewRequest("GET", "http://backend.test/admin", nil)
	r.RemoteAddr = "10.0.0.1:1"
	r.Header.Set("X-Forwarded-Host", "go.acme.com")

	if got := headerThrough(testMiddleware("go.acme.com"), r).Get("Answered-By"); got != "admin" {
		t.Errorf("answered by %s, want admin", got)
	}
}

func TestStrictTransport(t *testing.T) {
	domains := map[string]*catalog.Domain{
		"go.acme.com":    {},
		"own.acme.com":   {HSTS: 60},
		"never.acme.com": {HSTS: -1},
		"plain.acme.com": {HSTS: 60}, // without a certificate
	}
	for _, tt := range []struct {
		flag      time.Duration
		url, want string
	}{
		{time.Hour, "https://go.acme.com/", "max-age=3600"},
		{time.Hour, "https://go.acme.com/.well-known/challenge", "max-age=3600"},
		{time.Hour, "https://OWN.acme.com.:8443/", "max-age=60"},
		{time.Hour, "https://never.acme.com/", ""},
		{time.Hour, "https://plain.acme.com/", ""},
		{time.Hour, "http://own.acme.com/", ""},
		{0, "https://go.acme.com/", ""},
		{0, "https://own.acme.com/", "max-age=60"},
	} {
		m := testMiddleware("")
		m.hsts = tt.flag
		m.domainHSTS = func(host string) int64 { return domains[host].HSTS }
		m.hasCertificate = func(host string) bool { return host != "plain.acme.com" }

		header := headerThrough(m, httptest.NewRequest("GET", tt.url, nil))
		if got := header.Get("Strict-Transport-Security"); got != tt.want {
			t.Errorf("%s with --hsts=%v: got %q, want %q", tt.url, tt.flag, got, tt.want)
		}
	}
}

func TestStrictTransportBehindAProxy(t *testing.T) {
	m := testMiddleware("")
	m.hsts = time.Hour
	for _, tt := range []struct{ peer, proto, want string }{
		{"10.0.0.1", "https", "max-age=3600"},
		{"10.0.0.1", "http", ""},
		{"192.0.2.1", "https", ""},
	} {
		r := httptest.NewRequest("GET", "http://go.acme.com/a", nil)
		r.RemoteAddr = tt.peer + ":1"
		r.Header = http.Header{"X-Forwarded-For": {"192.0.2.7"}, "X-Forwarded-Proto": {tt.proto}}

		got := headerThrough(m, r).Get("Strict-Transport-Security")
		assert.Equal(t, tt.want, got, "Strict-Transport-Security for %s forwarded by %s", tt.proto, tt.peer)
	}
}
