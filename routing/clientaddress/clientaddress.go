// Package clientaddress determines the original client's address and the requested host, behind the
// reverse proxies that an operator trusts.
//
// Values in X-Forwarded-For, Forwarded and X-Forwarded-Host are only used if a trusted proxy
// added them: hops are read from the right, and the first one that is not a trusted proxy is
// the client.
//
// [OptedOut] reads Do Not Track and Global Privacy Control.
package clientaddress

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Resolver determines the original client of requests from trusted proxies. It is immutable and
// safe for concurrent use.
type Resolver struct {
	trusted    []netip.Prefix
	cloudflare bool
}

// New returns a Resolver for the given trusted proxies. Without any, the peer of the connection is
// the client. The list may include [Cloudflare].
func New(trusted []netip.Prefix) *Resolver {
	s := &Resolver{trusted: make([]netip.Prefix, 0, len(trusted))}
	for _, p := range trusted {
		if p == Cloudflare {
			s.cloudflare = true
			continue
		}
		if p.Addr().Is4In6() && p.Bits() >= 96 {
			p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
		}
		s.trusted = append(s.trusted, p.Masked())
	}
	return s
}

// Forwarded reports whether a request has a header that proxies add.
func Forwarded(r *http.Request) bool {
	for _, name := range [...]string{"X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Real-Ip", "Forwarded", "Via"} {
		if values := r.Header[name]; len(values) > 0 && values[0] != "" {
			return true
		}
	}
	return false
}

// IsProxy reports whether addr is trusted to state the client address and the scheme of a request.
func (s *Resolver) IsProxy(addr netip.Addr) bool {
	return s.Trusted(addr) || s.cloudflare && IsCloudflare(addr)
}

// Trusted reports whether addr is one of the trusted proxies. Cloudflare's servers are not.
func (s *Resolver) Trusted(addr netip.Addr) bool {
	if !addr.IsValid() {
		return false
	}
	addr = addr.Unmap().WithZone("")
	return slices.ContainsFunc(s.trusted, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// Client describes the original client of a request, and the host and scheme that it used.
type Client struct {
	// Addr is the client's address, with IPv4-mapped addresses as IPv4. It is invalid if a proxy
	// hides it.
	Addr netip.Addr

	// Host is the normalized host that the client requested; see [Host]. It is empty if it is
	// missing or invalid.
	Host string

	// Authority is Host with the port in the request, if any, for URLs that lead back to us. It is
	// empty if Host is.
	Authority string

	// Secure is true if the client used HTTPS.
	Secure bool
}

// Resolve returns the original client's data. The address, the host and the scheme are all
// taken from the trusted proxy nearest to the client.
//
// If both are present, X-Forwarded-For takes precedence over Forwarded (RFC 7239): nearly every
// proxy writes the former and forwards the latter unchanged.
func (s *Resolver) Resolve(r *http.Request) Client {
	client := Client{Addr: Peer(r.RemoteAddr), Secure: r.TLS != nil}
	if len(s.trusted) == 0 || !s.Trusted(client.Addr) {
		client.Host, client.Authority = authority(r.Host)
		if s.cloudflare && IsCloudflare(client.Addr) {
			return behindCloudflare(r.Header, client)
		}
		return client
	}

	host := r.Host
	if len(r.Header["X-Forwarded-For"]) == 0 && len(r.Header["Forwarded"]) > 0 {
		host, client = s.forwarded(r.Header["Forwarded"], host, client)
	} else {
		var hops int
		client.Addr, hops = s.firstUntrusted(client.Addr, forwardedFor(r.Header["X-Forwarded-For"]))
		if h := nth(r.Header["X-Forwarded-Host"], hops); h != "" {
			host = h
		}
		if p := nth(r.Header["X-Forwarded-Proto"], hops); p != "" {
			client.Secure = strings.EqualFold(p, "https")
		}
	}
	client.Host, client.Authority = authority(host)
	if s.cloudflare && IsCloudflare(client.Addr) {
		return behindCloudflare(r.Header, client)
	}
	return client
}

// Peer parses the address of a connection's other end, as in [http.Request.RemoteAddr]. The result
// is invalid if it isn't an IP address.
func Peer(remote string) netip.Addr {
	if ap, err := netip.ParseAddrPort(remote); err == nil {
		return ap.Addr().Unmap()
	}
	if a, err := netip.ParseAddr(remote); err == nil {
		return a.Unmap()
	}
	return netip.Addr{}
}

// Network returns the network of a single client: an IPv4 address, or a /64 of IPv6 (RFC 6177).
func Network(addr netip.Addr) netip.Prefix {
	addr = addr.Unmap().WithZone("")
	bits := 64
	if addr.Is4() {
		bits = 32
	}
	prefix, _ := addr.Prefix(bits) // can't fail, because the length is valid for the address
	return prefix
}
