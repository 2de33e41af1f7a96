package node

import (
	"cmp"
	"net/http"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/clientaddress"
)

// middleware holds the steps that a request on a gateway listener passes through before it reaches the routes.
type middleware struct {
	sources *clientaddress.Resolver

	// address returns the gateway's address in the routing table, or nil.
	address func() *catalog.Address

	// domainHSTS returns [catalog.Domain.HSTS] of the claim that serves a host, or 0.
	domainHSTS func(host string) int64

	hsts           time.Duration // --hsts, for domains that set no duration of their own
	hasCertificate func(host string) bool

	// visit notes a request for the check that the address is reachable from outside.
	visit func(*http.Request, clientaddress.Client, *catalog.Address)

	// challenge and admin return a handler if the request is for an ACME challenge or for the admin pages, and otherwise nil.
	challenge func(*http.Request) http.Handler
	admin     func(*http.Request, clientaddress.Client, *catalog.Address) http.Handler

	redirectToHTTPS func(next http.Handler) http.Handler
	trace           func(next http.Handler) http.Handler
}

// wrap returns the routes behind all middleware. If a step answers a request, the request doesn't appear in the counts, logs or
// traces of the routes.
func (m *middleware) wrap(routes http.Handler) http.Handler {
	routes = m.redirectToHTTPS(m.trace(routes))

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		client, at := m.sources.Resolve(r), m.address()
		hasAddress := at.Host() != ""

		if seconds := m.hstsSeconds(r, client); seconds > 0 {
			w.Header().Set("Strict-Transport-Security", "max-age="+strconv.FormatInt(seconds, 10))
		}
		if hasAddress {
			m.visit(r, client, at)
		}

		// Challenges are answered over HTTPS, too, because issuers follow the redirect of a proxy in front.
		own := m.challenge(r)
		if own == nil && hasAddress {
			own = m.adminPages(r, client, at)
		}
		if own != nil {
			own.ServeHTTP(w, r)
			return
		}

		if hasAddress {
			w.Header()["Content-Security-Policy"] = sandboxPolicy
		}
		routes.ServeHTTP(w, r)
	})
}

// sandboxPolicy is the Content-Security-Policy that keeps content from origins from running scripts. It applies once the admin
// pages are served at the gateway's address: scripts on that host could use an admin's session, and scripts on neighbouring hosts
// could set its cookies. The gateway's own pages replace this policy. All responses share this slice, so it must not be modified.
var sandboxPolicy = []string{"sandbox allow-downloads"}

// hstsSeconds returns how long browsers must use only HTTPS (RFC 6797, section 6.1) for the host of a request, or 0. The
// host must have its own certificate, here or at a trusted proxy. Subdomains are not included, because they may belong to others.
func (m *middleware) hstsSeconds(r *http.Request, client clientaddress.Client) int64 {
	if !client.Secure {
		return 0
	}

	seconds := cmp.Or(m.domainHSTS(client.Host), int64(m.hsts.Seconds())) // negative if the owner has turned it off
	if seconds <= 0 {
		return 0
	}

	behindProxy := m.sources.IsProxy(clientaddress.Peer(r.RemoteAddr))
	if !behindProxy && !m.hasCertificate(client.Host) {
		return 0
	}
	return seconds
}

// adminPages returns the handler of a request for the admin pages or the API at the gateway's address, or nil.
func (m *middleware) adminPages(r *http.Request, client clientaddress.Client, at *catalog.Address) http.Handler {
	admin := m.admin(r, client, at)

	// The admin pages redirect plain HTTP to port 443 themselves, and detect redirect loops. A client that names a port must be
	// sent to the HTTPS listener's port instead, which only redirectToHTTPS knows.
	namesPort := client.Authority != client.Host
	if admin != nil && namesPort {
		return m.redirectToHTTPS(admin)
	}
	return admin
}

// newMiddleware returns the middleware of the gateway listeners. admin serves paths below [address.AdminPath].
func (n *gatewayLayer) newMiddleware(admin http.Handler) *middleware {
	sources := clientaddress.New(n.settings.Proxies)
	httpsPort := func() string { return portText(n.httpsAddress()) }

	return &middleware{
		sources:        sources,
		address:        func() *catalog.Address { return n.publisher.Table().Address() },
		domainHSTS:     func(host string) int64 { return n.publisher.Table().HSTS(host) },
		hsts:           n.settings.HSTS,
		hasCertificate: n.certs.Secure,
		visit:          n.address.Visit,
		challenge:      n.issuer.Challenge,
		admin: func(r *http.Request, client clientaddress.Client, at *catalog.Address) http.Handler {
			return n.address.Handler(r, client, at, admin)
		},
		redirectToHTTPS: func(next http.Handler) http.Handler {
			if !n.settings.HTTPSRedirect {
				return next
			}
			return n.certs.Redirects(sources, httpsPort, next)
		},
		trace: func(next http.Handler) http.Handler { return n.tracer.Handler("gateway", next) },
	}
}
