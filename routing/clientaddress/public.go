package clientaddress

import (
	"hash/maphash"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// manyClients is the number of clients that a public address must forward for before it counts as a proxy in front of the
	// gateway.
	manyClients = 10
	// publicPeriod is the window in which these clients are counted, and also how long the proxy is reported afterwards.
	publicPeriod = 24 * time.Hour
)

// Headers that proxies in front of a server add. The proxies through which companies reach the internet send
// only X-Forwarded-For and Via, and an operator can do nothing about them.
var (
	cdnHeaders          = []string{"Cdn-Loop", "X-Amz-Cf-Id", "X-Azure-Ref", "Fastly-Client-Ip", "Fly-Client-Ip", "True-Client-Ip"}
	reverseProxyHeaders = append([]string{"X-Forwarded-Proto", "X-Forwarded-Host", "X-Real-Ip", "Forwarded"}, cdnHeaders...)
)

// seePublic examines a request with X-Forwarded-For whose client has a public address.
//
// Anybody can send such headers. So the address is neither shown nor recommended: it may belong to a client, or to somebody who
// wants to be trusted.
func (p *Proxies) seePublic(r *http.Request, client netip.Addr) {
	network, isSuspect := suspect(r, client)
	if !isSuspect {
		return
	}

	if named, _ := p.named(r); named != client {
		p.count(untrustedPublic, network, named)
	}
}

// seeVisitor examines a request with CF-Connecting-IP that is attributed to an address in network rather than to the visitor in
// that header. Proxies that replace X-Forwarded-For pass this header on. Anybody can send it, so it leads only to a hint.
func (p *Proxies) seeVisitor(h http.Header, why fault, network netip.Prefix) {
	if len(h["Cf-Worker"]) > 0 {
		return // other people's Workers also send requests from Cloudflare
	}
	p.count(why, network, hop(trim(h.Get("Cf-Connecting-Ip"))))
}

// count records that a network has forwarded a request for a client, and logs a warning if this reveals a new fault. Clients with
// private addresses are ignored.
func (p *Proxies) count(why fault, network netip.Prefix, named netip.Addr) {
	if !named.IsValid() || private(named) {
		return
	}
	if p.public.add(why, network, named) {
		p.logger.Warn("all clients behind a proxy count as one", "remedy", p.remedy(why))
	}
}

// suspect reports whether a public client may be a proxy, and returns the network of its servers.
func suspect(r *http.Request, client netip.Addr) (netip.Prefix, bool) {
	has := func(name string) bool { return len(r.Header[name]) > 0 }

	var signs []string
	switch peer := Peer(r.RemoteAddr); {
	case peer == client:
		signs = reverseProxyHeaders
	case private(peer):
		signs = cdnHeaders // the other headers may come from the operator's own proxy
	}
	if !slices.ContainsFunc(signs, has) {
		return netip.Prefix{}, false
	}

	// A CDN spreads its requests over neighboring addresses.
	bits := 48
	if client.Is4() {
		bits = 24
	}
	network, _ := client.Prefix(bits) // can't fail, because the length is valid for the address
	return network, true
}

// publicProxies counts the clients for which public networks forward. It is safe for concurrent use.
type publicProxies struct {
	seed maphash.Seed

	mu      sync.Mutex                // guards what follows
	since   time.Time                 // when clients was last emptied
	clients map[netip.Prefix][]uint64 // hashes of up to manyClients addresses
	found   map[fault]time.Time       // the last request of a proxy with many clients
}

func newPublicProxies() *publicProxies {
	return &publicProxies{seed: maphash.MakeSeed(), clients: map[netip.Prefix][]uint64{}, found: map[fault]time.Time{}}
}

// add records that a network has forwarded a request for a client. It reports whether this reveals a fault that hasn't been seen
// within [publicPeriod].
func (p *publicProxies) add(why fault, network netip.Prefix, client netip.Addr) bool {
	now := time.Now()

	hash := maphash.Comparable(p.seed, client)

	p.mu.Lock()
	defer p.mu.Unlock()

	if now.Sub(p.since) >= publicPeriod {
		clear(p.clients)
		p.since = now
	}

	clients, known := p.clients[network]
	if !known && len(p.clients) >= maxProxies && network != Cloudflare {
		return false
	}
	if len(clients) < manyClients && !slices.Contains(clients, hash) {
		clients = append(clients, hash)
		p.clients[network] = clients
	}
	if len(clients) < manyClients {
		return false
	}

	begins := now.Sub(p.found[why]) >= publicPeriod
	p.found[why] = now
	return begins
}

// has reports whether a fault was seen recently.
func (p *publicProxies) has(why fault) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.found[why]) < publicPeriod
}
