package clientaddress

import (
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/cluster/lib/remedy"
)

// maxProxies limits how many possible proxies are remembered.
const maxProxies = 256

// Proxies finds proxies behind which all clients seem to be one, because the
// proxy isn't trusted or doesn't send X-Forwarded-For. It is safe for concurrent use.
type Proxies struct {
	sources *Resolver
	logger  *slog.Logger
	public  *publicProxies

	mu   sync.Mutex // guards seen
	seen map[netip.Addr]proxy
}

// proxy is a private address that sends requests on behalf of others.
type proxy struct {
	client netip.Addr // the first client that the proxy named; kept only in memory
	fault  fault
}

// fault is why all clients behind a proxy seem to be one.
type fault int

const (
	noFault             fault = iota // it has named only one client so far
	untrusted                        // it isn't in --trusted-proxies
	silent                           // it sends no X-Forwarded-For, only X-Real-IP, which clients can forge
	untrustedCloudflare              // cloudflare isn't in --trusted-proxies
	untrustedPublic                  // it has a public address, and may be anybody's
	afterCloudflare                  // it is private, and hides the clients that Cloudflare has named
)

// NewProxies returns a Proxies for requests that s resolves. It logs each proxy that it finds.
func NewProxies(s *Resolver, logger *slog.Logger) *Proxies {
	return &Proxies{sources: s, logger: logger, public: newPublicProxies(), seen: map[netip.Addr]proxy{}}
}

// Handler returns a handler that calls [Proxies.See] for each request, and then passes the request on.
func (p *Proxies) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.See(r, p.sources.Resolve(r).Addr)
		next.ServeHTTP(w, r)
	})
}

// See examines a request. client is the address that [Resolver.Resolve] returned for it.
func (p *Proxies) See(r *http.Request, client netip.Addr) {
	h := r.Header
	hasChain, namesVisitor := len(h["X-Forwarded-For"]) > 0, len(h["Cf-Connecting-Ip"]) > 0

	// Most requests end here, so only the headers that proxies always send are looked up.
	isPrivate := private(client)
	isForwarded := hasChain || isPrivate && len(h["Forwarded"])+len(h["X-Real-Ip"]) > 0
	if !isForwarded && !namesVisitor {
		return
	}
	if !client.IsValid() || OptedOut(h) {
		return
	}

	switch {
	case isPrivate:
		if isForwarded {
			p.seePrivate(r, client)
		}
		if namesVisitor && !p.hasFault(client) {
			p.seeVisitor(h, afterCloudflare, netip.PrefixFrom(client, client.BitLen()))
		}
	case namesVisitor && IsCloudflare(client):
		if !p.sources.cloudflare {
			p.seeVisitor(h, untrustedCloudflare, Cloudflare)
		}
	case hasChain:
		p.seePublic(r, client)
	}
}

// hasFault reports whether a private address is already reported as a proxy.
func (p *Proxies) hasFault(addr netip.Addr) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.seen[addr].fault != noFault
}

// seePrivate examines a request with forwarding headers whose client has a private address.
func (p *Proxies) seePrivate(r *http.Request, client netip.Addr) {
	p.mu.Lock()
	known, ok := p.seen[client]
	full := len(p.seen) >= maxProxies
	p.mu.Unlock()
	if known.fault != noFault || !ok && full {
		return
	}
	named, why := p.named(r)
	if !named.IsValid() || named == client || named == known.client {
		return
	}
	if ok {
		known = proxy{fault: why}
	} else {
		known.client = named
	}
	p.mu.Lock()
	found := ok && p.seen[client].fault == noFault
	p.seen[client] = known
	p.mu.Unlock()
	if found {
		p.logger.Warn("all clients behind a proxy count as one", "proxy", client, "remedy", p.remedy(why))
	}
}

// named returns the client address that the nearest untrusted hop claims to forward for, and the reason why the gateway doesn't use
// that address.
func (p *Proxies) named(r *http.Request) (netip.Addr, fault) {
	hops := []netip.Addr{Peer(r.RemoteAddr)}
	if values := r.Header["X-Forwarded-For"]; len(values) > 0 {
		hops = append(hops, forwardedFor(values)...)
	} else if values := r.Header["Forwarded"]; len(values) > 0 {
		elements, _ := ParseForwarded(values)
		for _, e := range slices.Backward(elements) {
			hops = append(hops, e.For)
		}
	} else {
		return hop(trim(r.Header.Get("X-Real-Ip"))), silent
	}
	i := slices.IndexFunc(hops, func(a netip.Addr) bool { return !p.sources.Trusted(a) })
	if i < 0 || i+1 == len(hops) {
		return netip.Addr{}, noFault
	}
	return hops[i+1], untrusted
}

// private reports whether an address can belong to a proxy of the operator's own network, including
// container networks and the shared addresses that clouds give to load balancers (RFC 6598).
func private(a netip.Addr) bool {
	return a.IsPrivate() || a.IsLoopback() || a.IsLinkLocalUnicast() || shared.Contains(a)
}

var shared = netip.MustParsePrefix("100.64.0.0/10")

// IsPublic reports whether an address belongs to the internet, and not to a private or shared network.
func IsPublic(a netip.Addr) bool { return a.IsGlobalUnicast() && !private(a.Unmap()) }

// Problems returns what an operator should change, in whole sentences. Each is a [*remedy.Error].
func (p *Proxies) Problems() (list []error) {
	add := func(why fault, cause string) { list = append(list, remedy.Add(errors.New(cause), p.remedy(why))) }

	if len(p.with(untrusted)) > 0 {
		add(untrusted, "All clients behind an untrusted proxy count as one")
	}
	if found := p.with(silent); len(found) > 0 {
		add(silent, "All clients behind a proxy without X-Forwarded-For count as one ("+strings.Join(found, ", ")+")")
	}
	if p.public.has(untrustedCloudflare) {
		add(untrustedCloudflare, "Requests arrive through Cloudflare, and all clients behind one of its servers count as one")
	}
	if p.public.has(afterCloudflare) {
		add(afterCloudflare, "Requests arrive through Cloudflare and a proxy or tunnel, and their clients count as one private address")
	}
	if p.public.has(untrustedPublic) {
		add(untrustedPublic, "A public address forwards requests for many clients, which count as one")
	}
	return list
}

func (p *Proxies) remedy(why fault) string {
	if why == silent {
		return "Have the proxy send this header, in nginx with: proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;"
	}
	if why == afterCloudflare { // The address isn't named: behind address translation, it may stand for the whole internet.
		return "If you use Cloudflare, list cloudflare, the tunnel and each of your proxies in --trusted-proxies on all nodes, and let each proxy keep X-Forwarded-For; " +
			"the manual's recipe for Cloudflare shows how"
	}
	if why == untrustedPublic {
		return "If you have put a CDN or proxy in front of the gateway, add the addresses that its provider publishes to --trusted-proxies on all nodes; otherwise, change nothing"
	}

	var trusted []string
	if p.sources.cloudflare || why == untrustedCloudflare {
		trusted = append(trusted, CloudflareName)
	}
	for _, t := range p.sources.trusted {
		if t.IsSingleIP() {
			trusted = append(trusted, t.Addr().String())
		} else {
			trusted = append(trusted, t.String())
		}
	}
	text := "Start all nodes with --trusted-proxies " + strings.Join(append(trusted, p.with(why)...), ",")
	if why == untrustedCloudflare && len(p.sources.trusted) > 0 {
		text += " and let your own proxy keep X-Forwarded-For"
	}
	return text
}

// with returns the sorted addresses of the proxies that have the given fault.
func (p *Proxies) with(why fault) (found []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for a, known := range p.seen {
		if known.fault == why {
			found = append(found, a.String())
		}
	}
	slices.Sort(found)
	return found
}
