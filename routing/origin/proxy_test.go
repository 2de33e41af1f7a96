package origin

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// No connections are made: see refuseDials.
func TestOriginsBehindAProxy(t *testing.T) {
	const public, private, proxy = "140.82.121.34", "10.1.2.3", "10.9.9.9:3128"
	t.Setenv("HTTP_PROXY", "http://"+proxy)
	t.Setenv("HTTPS_PROXY", "http://"+proxy)
	t.Setenv("NO_PROXY", "near.example")
	tests := []struct {
		name, url, resolved string
		allowPrivate        bool
		dialed              string
		err                 error
	}{
		{name: "HTTPS", url: "https://registry.example/", resolved: public, dialed: proxy, err: errDialed},
		{name: "plain HTTP", url: "http://registry.example/", resolved: public, dialed: proxy, err: errDialed},
		{name: "public address", url: "https://" + public + "/", resolved: public, dialed: proxy, err: errDialed},
		{name: "name with a private address", url: "https://registry.example/", resolved: private, err: ErrPrivateAddress},
		{name: "private address", url: "https://" + private + "/", resolved: public, err: ErrPrivateAddress},
		{name: "name that doesn't resolve", url: "https://registry.test/", resolved: public, err: ErrUnresolved},
		{
			name: "private address allowed", url: "https://" + private + "/",
			resolved: public, allowPrivate: true, dialed: proxy, err: errDialed,
		},
		{
			name: "name that doesn't resolve, private addresses allowed", url: "https://registry.test/",
			resolved: public, allowPrivate: true, dialed: proxy, err: errDialed,
		},
		{
			name: "NO_PROXY with a public address", url: "https://near.example/", resolved: public, dialed: public + ":443", err: errDialed,
		},
		{name: "NO_PROXY with a private address", url: "https://near.example/", resolved: private, err: ErrPrivateAddress},
		{name: "the proxy itself", url: "http://" + proxy + "/", resolved: public, err: ErrPrivateAddress},
		{name: "loopback", url: "http://127.0.0.1/", resolved: public, err: ErrPrivateAddress},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			pool := New(Options{AllowPrivate: tt.allowPrivate, Resolver: resolverTo(t, netip.MustParseAddr(tt.resolved))})
			dialed := refuseDials(pool)
			_, err := get(t, pool, tt.url)
			if !errors.Is(err, tt.err) {
				t.Errorf("got error %v, want %v", err, tt.err)
			}
			if got := strings.Join(slices.Compact(*dialed), " "); got != tt.dialed {
				t.Errorf("dialed %q, want %q", got, tt.dialed)
			}
		})
	}
}

func TestProxyErrorIsReported(t *testing.T) {
	requests := make(chan string, 1)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.Method + " " + r.Host
		w.WriteHeader(http.StatusProxyAuthRequired)
	}))
	defer proxy.Close()
	t.Setenv("HTTPS_PROXY", proxy.URL)
	_, err := get(t, New(Options{AllowPrivate: true}), "https://registry.test/")
	require.Error(t, err)
	assert.Regexp(t, ` refused to connect to registry\.test:443: 407 Proxy Authentication Required$`, err.Error())

	if got := <-requests; got != "CONNECT registry.test:443" {
		t.Errorf("proxy got %q, want CONNECT registry.test:443", got)
	}
}

// With a search domain, such a name may resolve to a public address, while a proxy treats it
// as a numeric address.
func TestNumericHostNames(t *testing.T) {
	for _, host := range []string{"127.1", "127.1.", "2130706433", "0x7f000001", "0x7f.1", "0177.0.0.1"} {
		if !numeric(host) {
			t.Errorf("numeric(%s) = false, want true", host)
		}
	}
	for _, host := range []string{"registry.example", "7.example", "1e100.example.", "140.82.121.34.example"} {
		if numeric(host) {
			t.Errorf("numeric(%s) = true, want false", host)
		}
	}
}
