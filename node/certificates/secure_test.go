package certificates

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/certificates/certtest"
	"github.com/tallygate/tallygate/routing/source"
)

// sources trusts no peer of [httptest.NewRequest].
var sources = source.New([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")})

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
		"browser":                           {"GET", "http://get.acme.org/a?b=c%20d", browser, "", "https://get.acme.org/a?b=c%20d"},
		"another port":                      {"GET", "http://get.acme.org:8080/a", browser, "", "https://get.acme.org:8443/a"},
		"the default port":                  {"GET", "http://get.acme.org:80/a", browser, "", "https://get.acme.org/a"},
		"uppercase host":                    {"HEAD", "http://GET.acme.org./a", browser, "", "https://get.acme.org/a"},
		"path with two slashes":             {"GET", "http://get.acme.org//evil.org/a", browser, "", "https://get.acme.org//evil.org/a"},
		"pip":                               {"GET", "http://get.acme.org/simple/", "pip/26.0", "", "https://get.acme.org/simple/"},
		"curl, which follows no redirects":  {"GET", "http://get.acme.org/a", "curl/8.14.1", "", ""},
		"image client":                      {"GET", "http://get.acme.org/v2/", "docker/29", "", ""},
		"image client, without the slash":   {"GET", "http://get.acme.org/v2", "docker/29", "", ""},
		"file below /v2.0":                  {"GET", "http://get.acme.org/v2.0/a", browser, "", "https://get.acme.org/v2.0/a"},
		"no user agent":                     {"GET", "http://get.acme.org/a", "", "", ""},
		"HTTPS":                             {"GET", "https://get.acme.org/a", browser, "", ""},
		"HTTPS in capitals":                 {"GET", "http://get.acme.org/a", browser, "X-Forwarded-Proto: HTTPS", ""},
		"health check":                      {"GET", "http://get.acme.org/readyz", "kube-probe/1.34", "", ""},
		"POST":                              {"POST", "http://get.acme.org/a", browser, "", ""},
		"HTTPS at a proxy":                  {"GET", "http://get.acme.org/a", browser, "X-Forwarded-Proto: https", ""},
		"HTTPS at the first of two proxies": {"GET", "http://get.acme.org/a", browser, "X-Forwarded-Proto: https,http", ""},
		"HTTPS in the standard header":      {"GET", "http://get.acme.org/a", browser, `Forwarded: for=192.0.2.1;proto="https"`, ""},
		"HTTP at a proxy":                   {"GET", "http://get.acme.org/a", browser, "X-Forwarded-Proto: http", "https://get.acme.org/a"},
		"host without certificate":          {"GET", "http://plain.acme.org/a", browser, "", ""},
		"unknown host":                      {"GET", "http://evil.org/a", browser, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := httptest.NewRequest(tt.method, tt.url, nil)
			r.Header.Set("User-Agent", tt.agent)
			if name, value, ok := strings.Cut(tt.proto, ": "); ok {
				r.Header.Set(name, value)
			}
			response := httptest.NewRecorder()
			h.ServeHTTP(response, r)
			if got := response.Header().Get("Location"); got != tt.want || (tt.want == "") != (response.Code == http.StatusTeapot) {
				t.Errorf("got %d to %q, want %q", response.Code, got, tt.want)
			}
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
	if info, ok := tc.store.Of("get.acme.org"); !ok || info.Kind != "files" || info.Serial != pair.Leaf.SerialNumber.Text(16) {
		t.Errorf("got %+v, want the certificate from the file", info)
	}
	if list := tc.store.List(); len(list) != 1 || !strings.Contains(list[0].Problem, "--gateway-tls-cert") {
		t.Errorf("the list doesn't show that the file's certificate is served: %+v", list)
	}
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
