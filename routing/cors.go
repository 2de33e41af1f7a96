package routing

import "net/http"

// A browser only lets a page read a response from another origin if every response on the way
// allows it, including redirects (https://fetch.spec.whatwg.org/#http-cors-protocol).
// Everything that the functions below allow is public.

// handleCORS lets pages of any origin read the response to a request without credentials. It
// reports whether the request was a preflight, to which it responds.
func (rq *clientRequest) handleCORS() (answered bool) {
	h := rq.w.Header()
	h["Access-Control-Allow-Origin"] = anyOrigin
	h["Cross-Origin-Resource-Policy"] = crossOrigin

	answered = rq.isPreflight()
	if answered {
		rq.sendPreflight()
	}
	return answered
}

// isPreflight reports whether a browser asks if it may send a request.
func (rq *clientRequest) isPreflight() bool {
	return rq.r.Method == http.MethodOptions && len(rq.r.Header["Access-Control-Request-Method"]) > 0
}

// allowCORSWithCredentials lets pages of any origin read the response, even if the request includes credentials.
// navigator.sendBeacon always includes them, and fetch does so on request. Browsers then require the response to name the page's
// origin. This is safe, because the gateway neither sets nor reads cookies here.
func (rq *clientRequest) allowCORSWithCredentials() {
	h := rq.w.Header()
	h["Access-Control-Allow-Origin"] = anyOrigin
	h["Cross-Origin-Resource-Policy"] = crossOrigin

	if page := rq.r.Header["Origin"]; len(page) > 0 {
		h["Access-Control-Allow-Origin"] = page[:1]
		h["Access-Control-Allow-Credentials"] = []string{"true"}
		h["Vary"] = []string{"Origin"}
	}
}

// sendPreflight responds to a preflight request, and allows any method and header. Nothing is recorded,
// because the actual request follows.
func (rq *clientRequest) sendPreflight() {
	h := rq.w.Header()
	h["Access-Control-Allow-Methods"] = rq.r.Header["Access-Control-Request-Method"]
	h["Access-Control-Allow-Headers"] = rq.r.Header["Access-Control-Request-Headers"]
	h["Access-Control-Max-Age"] = []string{"86400"}
	rq.writeHeader(http.StatusNoContent)
}

var (
	anyOrigin = []string{"*"}

	// A page that is isolated from other sites can only embed a resource if the response, and each redirect before it, allows that
	// (https://fetch.spec.whatwg.org/#cross-origin-resource-policy-header).
	crossOrigin = []string{"cross-origin"}
)
