package container

import (
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

// images are the methods of [table.Host] that a request uses.
type images interface {
	Image(publicName string) *table.Rule
	HasPrivateImages() bool
	HasRoute(path string) bool
	Owner() string
	PrivateRegistries() []table.PrivateRegistry
}

// ServeHTTP responds to a request for a path under /v2/ of a host that serves images, and for
// [TokenPath] of a host with images that allow private pulls. record is called at most once,
// before the response is written. Like [net/http/httputil.ReverseProxy], it panics with
// [http.ErrAbortHandler] if a response can't be completed after it has started.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request, host *table.Host, record table.RecordFunc) {
	h.serve(w, r, host, record)
}

func (h *Handler) serve(w http.ResponseWriter, r *http.Request, host images, record table.RecordFunc) {
	header := w.Header()
	header.Set("Docker-Distribution-Api-Version", "registry/2.0")
	// Blobs come from registries that owners choose, so browsers must not interpret them.
	header.Set("X-Content-Type-Options", "nosniff")

	path := r.URL.EscapedPath()
	isTokenPath := path == TokenPath || path == ReservedTokenPath
	if isTokenPath && host.HasPrivateImages() {
		h.serveLogin(w, r, host)
		return
	}

	t, err := parsePath(path)
	switch {
	case !readOnly(r.Method):
		e := refuse(http.StatusMethodNotAllowed, codeUnsupported, "pushing images is not supported")
		e.set("Allow", "GET, HEAD")
		err = e
	case err != nil:
		// The path is invalid. The error is sent below.
	case origin.Gateways(r.Header) == origin.MaxGateways:
		err = refuse(http.StatusLoopDetected, codeUnavailable, "the registry of this image is this gateway itself")
	case t.kind == apiBase:
		err = h.serveBase(w, r, host)
	default:
		err = h.pull(w, r, t, host.Image(t.name), record)
	}

	if err != nil {
		h.serveError(w, r, t, host, err)
	}
}

// serveBase responds to /v2/. Clients check this path to learn whether they must log in, and some check nowhere else.
// A host with private images requires a token here, and clients without credentials get an anonymous token. Other
// hosts require no authentication.
func (h *Handler) serveBase(w http.ResponseWriter, r *http.Request, host images) error {
	if host.HasPrivateImages() {
		token, ok := bearerOf(r)
		if !ok || token.kind == tokenRefresh {
			return refuse(http.StatusUnauthorized, codeUnauthorized, "authentication required")
		}
	}

	header := w.Header()
	header.Set("Content-Type", "application/json; charset=utf-8")
	header.Set("Content-Length", "2")
	h.metrics.answers.WithLabelValues(apiBase.String(), "ok").Inc()

	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodGet {
		_, _ = w.Write([]byte("{}"))
	}
	return nil
}

// serveError responds with an error in the format of the registry API, and counts and logs it.
func (h *Handler) serveError(w http.ResponseWriter, r *http.Request, t target, host images, err error) {
	e := refusalFor(err)
	if e.status == http.StatusUnauthorized {
		e.set("Www-Authenticate", h.challengeFor(r, t, host))
	}
	if e.status == http.StatusTooManyRequests {
		e = withDirectAddress(e, host.Image(t.name), t.name)
	}

	h.metrics.answers.WithLabelValues(t.kind.String(), strings.ToLower(e.code)).Inc()
	h.loggerFor(r).DebugContext(r.Context(), "image request failed", "kind", t.kind.String(), "repository", t.name,
		"reference", t.reference, "status", e.status, "err", err)
	e.write(w, r)
}

func readOnly(method string) bool { return method == http.MethodGet || method == http.MethodHead }
