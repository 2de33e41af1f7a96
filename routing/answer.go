package routing

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/protocol/collect"
	"github.com/tallygate/tallygate/routing/protocol/install"
)

// reply sends a header without a body.
func (rq *clientRequest) reply(status int) {
	rq.status = status
	rq.w.WriteHeader(status)
}

// text responds in plain text. An error for a script is one, too, because curl without -f passes it to the shell.
// message must not contain a client's input.
func (rq *clientRequest) text(status int, message string) {
	if sh, script := shellOf(rq.path); script && status >= http.StatusBadRequest {
		message = strings.TrimSpace(string(install.Failure(sh, message)))
	}
	rq.plain(status, message+"\n")
}

// plain responds with exactly a text.
func (rq *clientRequest) plain(status int, text string) {
	rq.w.Header()["Cache-Control"] = noStore
	rq.send(status, plainText, text)
}

// send responds with a body.
func (rq *clientRequest) send(status int, contentType []string, text string) {
	h := rq.w.Header()
	h["Content-Type"] = contentType
	h["X-Content-Type-Options"] = noSniff
	h["Content-Length"] = []string{strconv.Itoa(len(text))}
	rq.reply(status)
	if rq.r.Method != http.MethodHead {
		_, _ = rq.w.Write([]byte(text)) // fails only if the client has disconnected
	}
}

// notAllowed rejects a method, and lists those that the resource supports.
func (rq *clientRequest) notAllowed(allow string) {
	rq.w.Header()["Allow"] = []string{allow}
	rq.text(http.StatusMethodNotAllowed, "This address takes "+allow+" only.")
}

// noMethod rejects methods that no resource supports.
func (g *Gateway) noMethod(rq *request) { rq.notAllowed("GET, HEAD, POST") }

// notLoaded responds while there is no catalog.
func (g *Gateway) notLoaded(rq *request) {
	rq.unavailable("The gateway is still starting. Try again in a moment.")
}

// retryAfter is how long clients should wait if events can't be stored, in seconds.
var retryAfter = []string{"5"}

// tooMany responds to a client that exceeds the limit for events.
func (rq *clientRequest) tooMany() {
	rq.w.Header()["Retry-After"] = []string{"1"}
	rq.text(http.StatusTooManyRequests, "Too many events from this IP address, so these were not stored. Send fewer events per second, or use a token.")
}

// unavailable asks the client to retry.
func (rq *clientRequest) unavailable(message string) {
	rq.w.Header()["Retry-After"] = retryAfter
	rq.text(http.StatusServiceUnavailable, message)
}

// answer sends the response to collected events.
func (rq *clientRequest) answer(status int, events []*event.Event, fault *collect.Fault) {
	rq.status = status
	collect.Respond(rq.w, status, events, fault)
}

// The registry's error bodies, OCI distribution spec section "Error Codes".
const (
	noRepository = `{"errors":[{"code":"NAME_UNKNOWN","message":"repository name not known to registry"}]}` + "\n"
	noRegistry   = `{"errors":[{"code":"NAME_UNKNOWN","message":"no images are served on this host; check the spelling, or add the host as a domain of a docker package"}]}` + "\n"
)

// notFound responds to a path that isn't served on one of our hosts.
func (g *Gateway) notFound(rq *request) {
	if g.servesFront(rq) {
		return
	}
	g.metrics.unmatched[kindNone].Inc()
	if isRegistry(rq.path) {
		rq.registryError(noRepository)
		return
	}
	if rq.allowPages() {
		return
	}
	rq.text(http.StatusNotFound, "Nothing is published at this URL. "+
		"Check the spelling. The owner can see which routes were tried with: tallygate explain URL")
}

// unknownHost responds to requests for an unknown host.
func (g *Gateway) unknownHost(rq *request) {
	rq.kind = kindHost
	g.metrics.unmatched[kindHost].Inc()
	if isRegistry(rq.path) {
		rq.registryError(noRegistry)
		return
	}
	rq.text(http.StatusNotFound, "Nothing is served on this host. "+
		"If it is your domain, add it to a package, tracking pixel or collection and verify it. "+
		"Otherwise, check the spelling.")
}

// registryError responds with 404 in the format of registries.
func (rq *clientRequest) registryError(body string) {
	rq.w.Header()["Docker-Distribution-Api-Version"] = []string{"registry/2.0"}
	rq.send(http.StatusNotFound, []string{"application/json"}, body)
}

// A browser only lets a page read a response from another origin if every response on the way
// allows it, including redirects (https://fetch.spec.whatwg.org/#http-cors-protocol).
// Everything that the functions below allow is public.

// allowPages lets pages of any origin read the response to a request without credentials. It
// reports whether the request was a preflight, to which it responds.
func (rq *clientRequest) allowPages() (answered bool) {
	h := rq.w.Header()
	h["Access-Control-Allow-Origin"] = anyOrigin
	h["Cross-Origin-Resource-Policy"] = crossOrigin
	if rq.r.Method != http.MethodOptions || len(rq.r.Header["Access-Control-Request-Method"]) == 0 {
		return false
	}
	rq.preflight()
	return true
}

// allowPagesWithCredentials also allows requests with credentials: navigator.sendBeacon always
// sends them, and fetch does if requested. Browsers then require the page's origin in the response.
// The gateway sets and reads no cookies, so a page gains nothing by them.
func (rq *clientRequest) allowPagesWithCredentials() {
	h := rq.w.Header()
	h["Access-Control-Allow-Origin"] = anyOrigin
	h["Cross-Origin-Resource-Policy"] = crossOrigin
	if page := rq.r.Header["Origin"]; len(page) > 0 {
		h["Access-Control-Allow-Origin"] = page[:1]
		h["Access-Control-Allow-Credentials"] = []string{"true"}
		h["Vary"] = []string{"Origin"}
	}
}

// preflight responds to a preflight request, and allows any method and header. Nothing is recorded,
// because the actual request follows.
func (rq *clientRequest) preflight() {
	h := rq.w.Header()
	h["Access-Control-Allow-Methods"] = rq.r.Header["Access-Control-Request-Method"]
	h["Access-Control-Allow-Headers"] = rq.r.Header["Access-Control-Request-Headers"]
	h["Access-Control-Max-Age"] = []string{"86400"}
	rq.reply(http.StatusNoContent)
}

var (
	anyOrigin = []string{"*"}

	// Pages that are isolated from other sites only embed what allows it, on each redirect too
	// (https://fetch.spec.whatwg.org/#cross-origin-resource-policy-header).
	crossOrigin = []string{"cross-origin"}
)
