package clientaddress

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// requestFrom returns a request with header lines of the form "Name: value".
func requestFrom(peer string, lines ...string) *http.Request {
	r := &http.Request{RemoteAddr: peer, Host: "get.acme.org", Header: http.Header{}}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Add(name, value)
	}
	return r
}

var ownProxy = netip.MustParsePrefix("10.0.0.1/32")

func TestCloudflareNamesOnlyTheClientAndTheScheme(t *testing.T) {
	const named, https = "CF-Connecting-IP: 203.0.113.7", `CF-Visitor: {"scheme":"https"}`
	tests := map[string]struct {
		request *http.Request
		addr    string
		secure  bool
	}{
		"IPv4":                      {requestFrom("172.70.1.1:9", named, "X-Forwarded-Proto: https"), "203.0.113.7", true},
		"IPv6":                      {requestFrom("[2400:cb00::1]:9", "CF-Connecting-IP: 2001:db8::7", `CF-Visitor: {"scheme":"http"}`), "2001:db8::7", false},
		"headers of the client":     {requestFrom("172.70.1.1:9", named, "X-Forwarded-For: 192.0.2.1", "X-Forwarded-Host: other.example", "Forwarded: for=192.0.2.1;proto=https"), "203.0.113.7", false},
		"no client":                 {requestFrom("172.70.1.1:9", "X-Forwarded-For: 192.0.2.1"), "172.70.1.1", false},
		"an invalid client":         {requestFrom("172.70.1.1:9", "CF-Connecting-IP: x"), "172.70.1.1", false},
		"another peer":              {requestFrom("198.51.100.1:9", named, https), "198.51.100.1", false},
		"a proxy in between":        {requestFrom("10.0.0.1:9", named, https, "X-Forwarded-For: 203.0.113.7, 172.70.1.1", "X-Forwarded-Proto: http"), "203.0.113.7", true},
		"a trusted private address": {requestFrom("10.0.0.1:9", named, https), "10.0.0.1", false},
		"a tunnel before it":        {requestFrom("10.0.0.1:9", named, https, "X-Forwarded-For: 10.0.0.2"), "10.0.0.2", false},
		"past Cloudflare":           {requestFrom("10.0.0.1:9", named, https, "X-Forwarded-For: 172.70.1.1, 198.51.100.1"), "198.51.100.1", false},
	}
	s := New([]netip.Prefix{Cloudflare, ownProxy})
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			got := s.Resolve(tt.request)
			assert.Equal(t, tt.addr, got.Addr.String(), "Addr")
			assert.Equal(t, tt.secure, got.Secure, "Secure")
			assert.Equal(t, "get.acme.org", got.Host, "Host")
		})
	}

	// Trusted proxies are exempt from limits, and anybody's Worker has this address.
	worker := netip.MustParseAddr("2a06:98c0:3600::103")
	assert.False(t, s.Trusted(worker), "Cloudflare must not be trusted")
	assert.True(t, s.IsProxy(worker), "Cloudflare must count as a proxy")

	got := New(nil).Resolve(tests["IPv4"].request)
	assert.Equal(t, "172.70.1.1", got.Addr.String(), "without the setting: Addr")
	assert.False(t, got.Secure, "without the setting: Secure")
}

func TestPublicProxiesGetAHint(t *testing.T) {
	const (
		client, scheme = "X-Forwarded-For: 203.0.113.N", "X-Forwarded-Proto: https"
		cloudflare     = "CF-Connecting-IP: 203.0.113.N"
		tunnel, keep   = "X-Forwarded-For: 10.0.0.2", "let each proxy keep X-Forwarded-For"
		unknown        = "addresses that its provider publishes"
	)
	ownNetwork := []netip.Prefix{Cloudflare, netip.MustParsePrefix("10.0.0.0/24")}
	tests := map[string]struct {
		trusted []netip.Prefix
		peer    string // N is the number of the client, here and in header
		header  []string
		want    string // part of the only problem; empty: none
	}{
		"Cloudflare": {peer: "172.70.N.1", header: []string{client, cloudflare}, want: "--trusted-proxies cloudflare"},
		"Cloudflare before a proxy": {
			trusted: []netip.Prefix{ownProxy}, peer: "10.0.0.1",
			header: []string{client + ", 172.70.N.1", cloudflare}, want: "--trusted-proxies cloudflare,10.0.0.1",
		},
		"trusted Cloudflare":   {trusted: []netip.Prefix{Cloudflare}, peer: "172.70.N.1", header: []string{client, cloudflare, scheme}},
		"a Worker":             {peer: "172.70.N.1", header: []string{client, cloudflare, "CF-Worker: other.example"}},
		"an unknown proxy":     {peer: "198.51.100.N", header: []string{client, scheme}, want: unknown},
		"one that imitates it": {peer: "198.51.100.1", header: []string{client, cloudflare, scheme}, want: unknown},
		"a CDN before a proxy": {
			trusted: []netip.Prefix{ownProxy}, peer: "10.0.0.1", header: []string{client + ", 198.51.100.1", "CDN-Loop: cdn"}, want: unknown,
		},
		"a company's proxy":       {peer: "198.51.100.1", header: []string{client, "Via: 1.1 squid"}},
		"the same before a proxy": {trusted: []netip.Prefix{ownProxy}, peer: "10.0.0.1", header: []string{client + ", 198.51.100.1", scheme}},
		"private clients":         {peer: "198.51.100.1", header: []string{"X-Forwarded-For: 10.1.1.N", scheme}},
		"one client":              {peer: "198.51.100.1", header: []string{"X-Forwarded-For: 203.0.113.1", scheme}},
		"clients that opt out":    {peer: "198.51.100.1", header: []string{client, scheme, "DNT: 1"}},

		"a proxy names only Cloudflare": {
			trusted: []netip.Prefix{ownProxy}, peer: "10.0.0.1",
			header: []string{"X-Forwarded-For: 172.70.N.1", cloudflare}, want: "cloudflare,10.0.0.1 and let",
		},
		"a proxy names only the tunnel": {trusted: ownNetwork, peer: "10.0.0.1", header: []string{tunnel, cloudflare}, want: keep},
		"neither of them is trusted":    {peer: "10.0.0.1", header: []string{tunnel, cloudflare}, want: keep},
		"a proxy names no one":          {trusted: ownNetwork, peer: "10.0.0.1", header: []string{cloudflare}, want: keep},
		"a proxy keeps the client":      {trusted: ownNetwork, peer: "10.0.0.1", header: []string{client + ", 10.0.0.2", cloudflare}},
		"a Worker before a proxy":       {trusted: ownNetwork, peer: "10.0.0.1", header: []string{tunnel, cloudflare, "CF-Worker: other.example"}},
		"private visitors":              {trusted: ownNetwork, peer: "10.0.0.1", header: []string{tunnel, "CF-Connecting-IP: 10.1.1.N"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				s := New(tt.trusted)
				p := NewProxies(s, slog.New(slog.NewTextHandler(&log, nil)))

				for i := range 2 * manyClients {
					if i == manyClients-1 && len(p.Problems()) > 0 {
						t.Errorf("%d clients are reported", i)
					}
					number := strings.NewReplacer(".N", fmt.Sprint(".", i))
					r := requestFrom(number.Replace(tt.peer), strings.Split(number.Replace(strings.Join(tt.header, "\n")), "\n")...)
					p.See(r, s.Resolve(r).Addr)
				}

				got := slicesx.Map(p.Problems(), error.Error)
				text := strings.Join(got, "\n")
				assert.Len(t, got, min(len(tt.want), 1), "problems")
				assert.Contains(t, text, tt.want, "problems")
				assert.Equal(t, len(got), strings.Count(log.String(), "\n"), "lines in the log %q", log.String())

				all := text + log.String()
				assert.NotContains(t, all, "203.0.113.", "a public address is shown")
				assert.NotContains(t, all, "198.51.100.", "a public address is shown")

				time.Sleep(publicPeriod)
				if got := p.Problems(); len(got) > 0 {
					t.Errorf("a day later: got %q", got)
				}
			})
		})
	}
}
