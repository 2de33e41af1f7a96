package clientaddress

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Cloudflare stands for Cloudflare's servers in a list of trusted proxies. It is an address that no host has (RFC 6666).
// Cloudflare's real ranges can't be listed instead, because its servers get less trust than other proxies: anybody can send
// requests through them, and they pass on X-Forwarded-Host and Forwarded as clients wrote them.
var Cloudflare = netip.MustParsePrefix("100::cf/128")

// CloudflareName is how operators write [Cloudflare].
const CloudflareName = "cloudflare"

// cloudflareRanges are published at https://www.cloudflare.com/ips/.
var cloudflareRanges = []netip.Prefix{
	netip.MustParsePrefix("103.21.244.0/22"),
	netip.MustParsePrefix("103.22.200.0/22"),
	netip.MustParsePrefix("103.31.4.0/22"),
	netip.MustParsePrefix("104.16.0.0/13"),
	netip.MustParsePrefix("104.24.0.0/14"),
	netip.MustParsePrefix("108.162.192.0/18"),
	netip.MustParsePrefix("131.0.72.0/22"),
	netip.MustParsePrefix("141.101.64.0/18"),
	netip.MustParsePrefix("162.158.0.0/15"),
	netip.MustParsePrefix("172.64.0.0/13"),
	netip.MustParsePrefix("173.245.48.0/20"),
	netip.MustParsePrefix("188.114.96.0/20"),
	netip.MustParsePrefix("190.93.240.0/20"),
	netip.MustParsePrefix("197.234.240.0/22"),
	netip.MustParsePrefix("198.41.128.0/17"),
	netip.MustParsePrefix("2400:cb00::/32"),
	netip.MustParsePrefix("2405:8100::/32"),
	netip.MustParsePrefix("2405:b500::/32"),
	netip.MustParsePrefix("2606:4700::/32"),
	netip.MustParsePrefix("2803:f800::/32"),
	netip.MustParsePrefix("2a06:98c0::/29"),
	netip.MustParsePrefix("2c0f:f248::/32"),
}

// IsCloudflare reports whether addr is in the ranges that Cloudflare publishes for its servers.
func IsCloudflare(addr netip.Addr) bool {
	return slices.ContainsFunc(cloudflareRanges, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// behindCloudflare returns the client for which a server of Cloudflare sent a request. It reads only
// headers that Cloudflare overwrites (https://developers.cloudflare.com/fundamentals/reference/http-headers/).
func behindCloudflare(h http.Header, server Client) Client {
	client := server
	if values := h["Cf-Connecting-Ip"]; len(values) == 1 {
		if addr := hop(trim(values[0])); addr.IsValid() {
			client.Addr = addr
		}
	}

	// CF-Visitor comes first, because a proxy between Cloudflare and the node replaces X-Forwarded-Proto.
	if visitor := h["Cf-Visitor"]; len(visitor) == 1 {
		client.Secure = strings.Contains(visitor[0], `"https"`)
	} else if scheme := nth(h["X-Forwarded-Proto"], 1); scheme != "" {
		client.Secure = strings.EqualFold(scheme, "https")
	}
	return client
}
