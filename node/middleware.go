package node

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/source"
)

// middleware is what a request on a gateway listener passes before it reaches the routes.
type middleware struct {
	sources *source.Resolver

	// address returns the gateway's address in the routing table, or nil.
	address func() *catalog.Address

	// domain returns the claim that serves a host, or nil.
	domain func(host string) *catalog.Domain

	hsts           time.Duration // --hsts, for domains that set no duration of their own
	hasCertificate func(host string) bool

	// visit notes a request for the check that the address is reachable from outside.
	visit func(*http.Request, source.Client, *catalog.Address)

	// challenge and admin return the handler of a request that is theirs, or nil.
	challenge func(*http.Request) http.Handler
	admin     func(*http.Request, source.Client, *catalog.Address) http.Handler

	redirectToHTTPS func(next http.Handler) http.Handler
	trace           func(next http.Handler) http.Handler
}

// wrap returns the routes behind all middleware. A request passes the list from top to bottom. If
// a step answers it, the request isn't counted, logged or traced as one for the routes.
func (m *middleware) wrap(routes http.Handler) http.Handler {
	steps := []func(next http.Handler) http.Handler{
		m.strictTransport,
		m.noteVisits,
		m.acmeChallenges,
		m.adminPages,
		m.sandbox,
		m.redirectToHTTPS,
		m.trace,
	}

	handler := routes
	for _, step := range slices.Backward(steps) {
		handler = step(handler)
	}
	return handler
}

// strictTransport makes browsers use only HTTPS (RFC 6797, section 6.1) for a host that has its own
// certificate, here or at a trusted proxy. Subdomains are not included, because they may belong to others.
func (m *middleware) strictTransport(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seconds := m.hstsSeconds(r)
		if seconds > 0 {
			w.Header().Set("Strict-Transport-Security", "max-age="+strconv.FormatInt(seconds, 10))
		}
		next.ServeHTTP(w, r)
	})
}

// hstsSeconds returns how long browsers must use only HTTPS for the host of a request, or 0.
func (m *middleware) hstsSeconds(r *http.Request) int64 {
	client := m.sources.Resolve(r)
	if !client.Secure {
		return 0
	}

	seconds := int64(m.hsts.Seconds())
	domain := m.domain(client.Host)
	if domain != nil && domain.HSTS != 0 {
		seconds = domain.HSTS // negative if the owner has turned it off
	}
	if seconds <= 0 {
		return 0
	}

	behindProxy := m.sources.IsProxy(source.Peer(r.RemoteAddr))
	if !behindProxy && !m.hasCertificate(client.Host) {
		return 0
	}
	return seconds
}

// noteVisits lets the checks of the address know that requests from outside arrive there.
func (m *middleware) noteVisits(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at := m.address()
		if at.Host() != "" {
			m.visit(r, m.sources.Resolve(r), at)
		}
		next.ServeHTTP(w, r)
	})
}

// acmeChallenges answers HTTP-01 challenges. It does so over HTTPS, too, because issuers follow the
// redirect of a proxy in front.
func (m *middleware) acmeChallenges(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		challenge := m.challenge(r)
		if challenge != nil {
			challenge.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// adminPages serves the admin pages and the API at the gateway's address.
func (m *middleware) adminPages(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at := m.address()
		if at.Host() == "" {
			next.ServeHTTP(w, r)
			return
		}

		client := m.sources.Resolve(r)
		admin := m.admin(r, client, at)
		if admin == nil {
			next.ServeHTTP(w, r)
			return
		}

		// The admin pages send plain HTTP to port 443 themselves, and notice if that loops. A client that
		// names a port needs that of the HTTPS listener instead, which only redirectToHTTPS knows.
		namesPort := client.Authority != client.Host
		if namesPort {
			admin = m.redirectToHTTPS(admin)
		}
		admin.ServeHTTP(w, r)
	})
}

// sandboxPolicy is a shared header value; nothing changes it.
var sandboxPolicy = []string{"sandbox allow-downloads"}

// sandbox keeps what origins send through the gateway from running scripts, once the admin pages have an
// address: there, scripts could use the session, and at neighbouring hosts they could set its cookies. The
// gateway's own pages replace this policy.
func (m *middleware) sandbox(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if m.address().Host() != "" {
			w.Header()["Content-Security-Policy"] = sandboxPolicy
		}
		next.ServeHTTP(w, r)
	})
}

// newMiddleware returns the middleware of the gateway listeners. admin serves paths below [address.AdminPath].
func (n *gatewayLayer) newMiddleware(admin http.Handler) *middleware {
	sources := source.New(n.settings.Proxies)
	httpsPort := func() string { return portText(n.httpsAddress()) }

	return &middleware{
		sources:        sources,
		address:        func() *catalog.Address { return n.publisher.Table().Address() },
		domain:         func(host string) *catalog.Domain { return n.cluster.View().ServingDomain(host) },
		hsts:           n.settings.HSTS,
		hasCertificate: n.certs.Secure,
		visit:          n.address.Visit,
		challenge:      n.issuer.Challenge,
		admin: func(r *http.Request, client source.Client, at *catalog.Address) http.Handler {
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
