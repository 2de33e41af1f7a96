package routing

import (
	"net/http"
	"net/netip"

	"github.com/tallygate/tallygate/routing/table"
)

// isBasePage reports whether a request is for one of the gateway's own pages, such as a badge. If an owner's packages are also
// served at the gateway's address, all other paths go to that owner's routes.
func isBasePage(rq *request) bool {
	if rq.host == nil {
		return rq.isForGateway()
	}
	if rq.host.Kind() == table.BaseHost {
		return true
	}
	return rq.isForGateway() && rq.gateway.opts.BaseServes(rq.r)
}

// isHealthCheck reports whether a request is a load balancer's health check. Many load balancers can't set the Host header. They
// either omit it or send the IP address that they connect to.
func isHealthCheck(rq *request) bool {
	isHealthPath := rq.path == "/healthz" || rq.path == "/readyz"
	if rq.host != nil || !isHealthPath {
		return false
	}

	_, err := netip.ParseAddr(rq.client.Host)
	return err == nil || rq.r.Host == ""
}

// serveBase passes a request to Options.Base.
func (g *Gateway) serveBase(rq *request) {
	rq.servePage(g.opts.Base)
}

// frontPage returns the handler for the front page of an owner's host. It returns nil if the request is for another page, or if
// the host has no front page.
func (g *Gateway) frontPage(rq *request) http.Handler {
	onOwnersHost := rq.host != nil && rq.host.Owner() != ""
	if rq.path != "/" || !rq.isGetOrHead() || !onOwnersHost {
		return nil
	}
	return g.opts.Front(rq.host)
}

func (rq *request) servePage(page http.Handler) {
	rq.kind = kindBase
	rq.delegate(func(c *clientRequest, w http.ResponseWriter) {
		page.ServeHTTP(w, c.r)
	})
}
