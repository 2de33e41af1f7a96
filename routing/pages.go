package routing

import (
	"net/http"
	"net/netip"

	"github.com/tallygate/tallygate/routing/table"
)

// isBasePage reports whether a request is for one of the gateway's own pages, such as a badge. If an
// owner is served at the gateway's address, the owner gets the paths that are not such pages.
func isBasePage(rq *request) bool {
	if rq.host == nil {
		return rq.isForGateway()
	}
	if rq.host.Kind() == table.BaseHost {
		return true
	}
	return rq.isForGateway() && rq.gateway.opts.BaseServes(rq.r)
}

// isHealthCheck reports whether a request is a load balancer's health check. Many load balancers
// can't set the host, and send the address to which they connect, or none.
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

// frontPage returns the front page of an owner's host, if the request is for it and there is one.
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
