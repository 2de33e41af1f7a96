package routing

import "net/http"

// The registry's error bodies, OCI distribution spec section "Error Codes".
const (
	noRepository = `{"errors":[{"code":"NAME_UNKNOWN","message":"repository name not known to registry"}]}` + "\n"
	noRegistry   = `{"errors":[{"code":"NAME_UNKNOWN","message":"no images are served on this host; check the spelling, or add the host as a domain of a docker package"}]}` + "\n"
)

// notFound responds to a path that isn't served on one of our hosts, in the format of the client's
// protocol. For "/", it serves the host's front page, if there is one.
func (g *Gateway) notFound(rq *request) {
	if page := g.frontPage(rq); page != nil {
		rq.servePage(page)
		return
	}

	g.metrics.unmatched[kindNone].Inc()

	if isRegistry(rq.path) {
		rq.registryError(noRepository)
		return
	}
	if rq.handleCORS() {
		return
	}
	rq.sendMessage(http.StatusNotFound, "Nothing is published at this URL. "+
		"Check the spelling. The owner can see which routes were tried with: tallygate explain URL")
}

func isUnsupportedMethod(rq *request) bool {
	return rq.r.Method == http.MethodConnect || rq.r.Method == http.MethodTrace
}

func (g *Gateway) refuseMethod(rq *request) { rq.notAllowed("GET, HEAD, POST") }

func isUnknownHost(rq *request) bool { return rq.host == nil }

// unknownHost responds to requests for an unknown host.
func (g *Gateway) unknownHost(rq *request) {
	rq.kind = kindHost
	g.metrics.unmatched[kindHost].Inc()

	if isRegistry(rq.path) {
		rq.registryError(noRegistry)
		return
	}
	rq.sendMessage(http.StatusNotFound, "Nothing is served on this host. "+
		"If it is your domain, add it to a package, tracking pixel or collection and verify it. "+
		"Otherwise, check the spelling.")
}

// registryError responds with 404 in the format of registries.
func (rq *clientRequest) registryError(body string) {
	rq.w.Header()["Docker-Distribution-Api-Version"] = []string{"registry/2.0"}
	rq.send(http.StatusNotFound, []string{"application/json"}, body)
}
