package certificates

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/certificates/certtest"
	"github.com/tallygate/tallygate/routing/clientaddress"
)

// sources trusts no peer of [httptest.NewRequest].
var sources = clientaddress.New([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")})

func TestRedirectsToHTTPS(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Asserted)
	tc.domain(t, "acme", "plain.acme.org", catalog.Asserted)
	tc.upload(t, "get.acme.org", "get.acme.org")
	served := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	h := tc.store.Redirects(sources, func() string { return "8443" }, served)
	const browser = "Mozilla/5.0"
	for name, tt := range map[string]struct {
		method, url, agent, proto, want string
	}{
		"browser":                           {method: "GET", url: "http://get.acme.org/a?b=c%20d", agent: browser, want: "https://get.acme.org/a?b=c%20d"},
		"another port":                      {method: "GET", url: "http://get.acme.org:8080/a", agent: browser, want: "https://get.acme.org:8443/a"},
		"the default port":                  {method: "GET", url: "http://get.acme.org:80/a", agent: browser, want: "https://get.acme.org/a"},
		"uppercase host":                    {method: "HEAD", url: "http://GET.acme.org./a", agent: browser, want: "https://get.acme.org/a"},
		"path with two slashes":             {method: "GET", url: "http://get.acme.org//evil.org/a", agent: browser, want: "https://get.acme.org//evil.org/a"},
		"pip":                               {method: "GET", url: "http://get.acme.org/simple/", agent: "pip/26.0", want: "https://get.acme.org/simple/"},
		"curl, which follows no redirects":  {method: "GET", url: "http://get.acme.org/a", agent: "curl/8.14.1", want: ""},
		"image client":                      {method: "GET", url: "http://get.acme.org/v2/", agent: "docker/29", want: ""},
		"image client, without the slash":   {method: "GET", url: "http://get.acme.org/v2", agent: "docker/29", want: ""},
		"file below /v2.0":                  {method: "GET", url: "http://get.acme.org/v2.0/a", agent: browser, want: "https://get.acme.org/v2.0/a"},
		"no user agent":                     {method: "GET", url: "http://get.acme.org/a", want: ""},
		"HTTPS":                             {method: "GET", url: "https://get.acme.org/a", agent: browser, want: ""},
		"HTTPS in capitals":                 {method: "GET", url: "http://get.acme.org/a", agent: browser, proto: "X-Forwarded-Proto: HTTPS", want: ""},
		"health check":                      {method: "GET", url: "http://get.acme.org/readyz", agent: "kube-probe/1.34", want: ""},
		"POST":                              {method: "POST", url: "http://get.acme.org/a", agent: browser, want: ""},
		"HTTPS at a proxy":                  {method: "GET", url: "http://get.acme.org/a", agent: browser, proto: "X-Forwarded-Proto: https", want: ""},
		"HTTPS at the first of two proxies": {method: "GET", url: "http://get.acme.org/a", agent: browser, proto: "X-Forwarded-Proto: https,http", want: ""},
		"HTTPS in the standard header":      {method: "GET", url: "http://get.acme.org/a", agent: browser, proto: `Forwarded: for=192.0.2.1;proto="https"`, want: ""},
		"HTTP at a proxy":                   {method: "GET", url: "http://get.acme.org/a", agent: browser, proto: "X-Forwarded-Proto: http", want: "https://get.acme.org/a"},
		"host without certificate":          {method: "GET", url: "http://plain.acme.org/a", agent: browser, want: ""},
		"unknown host":                      {method: "GET", url: "http://evil.org/a", agent: browser, want: ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := httptest.NewRequest(tt.method, tt.url, nil)
			r.Header.Set("User-Agent", tt.agent)
			if name, value, ok := strings.Cut(tt.proto, ": "); ok {
				r.Header.Set(name, value)
			}
			response := httptest.NewRecorder()
			h.ServeHTTP(response, r)
			assert.Equal(t, tt.want, response.Header().Get("Location"), "Location")
			assert.Equal(t, tt.want == "", response.Code == http.StatusTeapot, "whether the request reached the next handler; got status %d", response.Code)

			if allowed := response.Header().Get("Access-Control-Allow-Origin") == "*"; allowed != (tt.want != "") {
				t.Errorf("Access-Control-Allow-Origin: * is sent: %v, want %v", allowed, tt.want != "")
			}
		})
	}
	r, response := httptest.NewRequest("GET", "http://get.acme.org:8080/a", nil), httptest.NewRecorder()
	r.Header.Set("User-Agent", browser)
	tc.store.Redirects(sources, func() string { return "443" }, served).ServeHTTP(response, r)
	if got := response.Header().Get("Location"); got != "https://get.acme.org/a" {
		t.Errorf("with the default port: got %q", got)
	}
	if r.ProtoMinor = 0; redirectable(r) {
		t.Error("HTTP/1.0 is redirected")
	}
	r.RemoteAddr, r.Host, r.ProtoMinor = "10.0.0.1:1", "upstream.acme.org", 1
	for _, header := range []http.Header{
		{"X-Forwarded-Proto": {"http"}, "X-Forwarded-Host": {"get.acme.org"}}, {"Forwarded": {"for=192.0.2.1;proto=http;host=get.acme.org"}},
	} {
		r.Header, response = header, httptest.NewRecorder()
		r.Header.Set("User-Agent", browser)
		if h.ServeHTTP(response, r); response.Header().Get("Location") != "https://get.acme.org/a" {
			t.Errorf("%v from a trusted proxy: got %v", header, response.Header())
		}
	}
	r.Header, response = http.Header{"X-Forwarded-Host": {"get.acme.org"}, "User-Agent": {browser}}, httptest.NewRecorder()
	if h.ServeHTTP(response, r); response.Code != http.StatusTeapot {
		t.Errorf("a proxy that tells the host but no scheme: got status %d", response.Code)
	}
	for port, want := range map[string]string{"443": "https://get.acme.org/a%2Fb|c", "": ""} {
		r, response := httptest.NewRequest("GET", "/a%2Fb|c", nil), httptest.NewRecorder()
		r.Host, r.Header = "get.acme.org", http.Header{"User-Agent": {browser}}
		if tc.store.Redirects(sources, func() string { return port }, served).ServeHTTP(response, r); response.Header().Get("Location") != want {
			t.Errorf("with the port %q: got %v, want the location %q", port, response.Header(), want)
		}
	}
	if tc.now = tc.now.Add(2 * time.Hour); tc.store.Secure("get.acme.org") {
		t.Error("clients are sent to an expired certificate")
	}
}

func TestNamesOfCertificateFilesUseHTTPS(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Asserted)
	pair, err := parsePair(certtest.New(t, tc.now.Add(time.Hour), "get.acme.org"))
	require.NoError(t, err)
	tc.store.opts.Files = files{pair}
	tc.upload(t, "get.acme.org", "get.acme.org")
	info, ok := tc.store.Of("get.acme.org")
	require.True(t, ok, "get.acme.org has no certificate")
	assert.Equal(t, "files", info.Kind, "kind of the served certificate")
	assert.Equal(t, pair.Leaf.SerialNumber.Text(16), info.Serial, "served serial, which must come from the file")

	list := tc.store.List()
	require.Len(t, list, 1, "listed certificates")
	assert.Contains(t, list[0].Problem, "--gateway-tls-cert", "the list must show that the file's certificate is served")

	for host, want := range map[string]int{"get.acme.org": http.StatusFound, "other.acme.org": http.StatusNotFound} {
		r := httptest.NewRequest("GET", "/", nil)
		r.Host = host
		r.Header.Set("User-Agent", "Mozilla/5.0")
		response := httptest.NewRecorder()
		tc.store.Redirects(sources, func() string { return "443" }, http.NotFoundHandler()).ServeHTTP(response, r)
		if response.Code != want {
			t.Errorf("%s over HTTP: got status %d, want %d", host, response.Code, want)
		}
	}
}
