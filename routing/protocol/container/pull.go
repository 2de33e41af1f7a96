package container

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/table"
)

// pull is one request of a client for something in a repository.
type pull struct {
	handler *Handler
	w       http.ResponseWriter
	r       *http.Request

	target      target
	rule        *table.Rule
	recordEvent table.RecordFunc
	upstream    upstream
	onward      registryRequest // the request that is sent upstream

	// private is true if the client's credentials are used, so that the response is only for this client.
	private bool

	// open is true if the repository is known to require no authentication.
	open bool

	// unavailable is the error for a registry that was skipped because it is down. That registry may have content that the
	// remaining registries lack.
	unavailable error

	// unreached is the error of the first endpoint if it has already failed for this request.
	unreached error

	// checkedDigest is the digest of the requested tag, if it was compared with withdrawn versions.
	checkedDigest string

	// mayLackAccess is true if the registry's 404 for the requested tag may hide a private image from this client.
	mayLackAccess bool

	// noDeadlines is true once w has turned out not to support write deadlines.
	noDeadlines bool
}

// pull serves a request for something in a repository.
func (h *Handler) pull(w http.ResponseWriter, r *http.Request, t target, rule *table.Rule, record table.RecordFunc) error {
	registries, ok := upstreamOf(rule, t.name)
	if !ok {
		return refuse(http.StatusNotFound, codeNameUnknown, "repository name not known to registry")
	}
	registries.own = registries.endpoints[0]

	p := &pull{
		handler:     h,
		w:           w,
		r:           r,
		target:      t,
		rule:        rule,
		recordEvent: record,
		upstream:    registries,
		onward:      registryRequest{handler: h, target: t, method: r.Method, owner: registries.owner},
	}
	if t.isList() {
		p.onward.query = r.URL.RawQuery
	}
	if t.kind == manifest && !t.byDigest() {
		w.Header()["Vary"] = varyAccept
	}

	// Listing tags or referrers may need token actions besides "pull". Discover them first, so that the challenge to a client
	// with credentials can name them.
	if t.isList() && registries.credentialPolicy.allowed {
		h.actions.discover(r.Context(), registries.endpoints[0], t)
	}

	// Find out whether the client pulls with credentials.
	if registries.mayNeedCredentials() {
		if err := p.authenticate(); err != nil {
			return err
		}
		w.Header().Set("Vary", "Accept, Authorization")
		p.private = p.onward.authenticated()
	}

	// Choose the registries. Credentials only go to the image's own registry.
	if p.private {
		w.Header().Set("Cache-Control", "private, no-store")
		p.upstream.endpoints = registries.endpoints[:1]
	} else {
		p.addMirrors()
		p.skipDownEndpoints()
	}

	err := p.avoidWithdrawn()
	if err == nil {
		err = p.serve()
	}
	if errors.Is(err, errWithdrawn) {
		p.recordRefusal(err)
		return err
	}
	if err == nil || p.private {
		return err
	}

	p.recordFailure(err)
	clientLeft := r.Context().Err() != nil
	if registries.mayNeedCredentials() && !answered(err) && !clientLeft {
		// The registry has failed, so it is unknown whether the image is public. The client gets 401.
		return fmt.Errorf("%w: %w", errNotPublic, err)
	}
	return err
}

// serve responds from the cache if it can. Otherwise, it redirects the client to the registry if
// that is known to work, or else acts as a proxy.
func (p *pull) serve() error {
	first := p.upstream.endpoints[0]
	shared := p.target.kind == manifest && !p.private // one response can serve many clients
	if shared && p.serveCached() {
		return nil
	}

	redirect, err := p.mayRedirect(first)
	if redirect {
		if p.mayLack(first) && !p.existsAt(first) {
			return p.serveFromNext()
		}
		p.open = true
		if p.target.kind == manifest {
			p.checkForWebsite(first, nil)
		}
		p.redirect(http.StatusFound, first.url(p.target.rest()), first)
		return nil
	}

	p.unreached = err
	p.onward.out = outgoing(p.r, p.target)
	if shared {
		return p.serveShared()
	}
	return p.proxy()
}

// mayRedirect reports whether the client can be redirected to the registry: it is known to
// require no authentication, and its responses will contain the repository name that the client
// uses. Clients that use HTTPS are not redirected to HTTP. It returns an error if the registry
// can't be reached, or is a website.
func (p *pull) mayRedirect(ep endpoint) (bool, error) {
	switch {
	case p.upstream.alwaysProxy, p.private:
		return false, nil
	case ep.scheme != "https" && p.handler.sources.Resolve(p.r).Secure:
		return false, nil
	case p.target.isList() && ep.repository != p.target.name:
		return false, nil
	case p.target.kind == manifest && p.handler.manifests.needToken.Contains(ep):
		return false, nil // the next request to the registry shows whether that has changed
	}

	required, err := p.handler.anonymous.of(p.r.Context(), ep)
	if err == nil && required.access == accessOpen {
		// The registry's root is open, but the repository may not be.
		required, err = p.handler.anonymous.repository(p.r.Context(), ep, p.target.rest())
	}
	if required.pageAt == p.target.rest() {
		return false, badAnswer("%w", errWebPage)
	}
	return required.access == accessOpen, err
}

// redirect redirects the client, and records it. The query is kept for lists only; manifests
// and blobs have none.
func (p *pull) redirect(status int, location string, ep endpoint) {
	if p.target.isList() && p.r.URL.RawQuery != "" && !strings.Contains(location, "?") {
		location += "?" + p.r.URL.RawQuery
	}

	p.record(status, "", ep)
	p.handler.metrics.answers.WithLabelValues(p.target.kind.String(), "redirect").Inc()

	header := p.w.Header()
	header.Set("Location", location)
	header.Set("Content-Length", "0")
	p.w.WriteHeader(status)
}

// onlyClient is the Cache-Control value for responses that depend on the client's country or network.
var onlyClient = []string{"private"}

// varyAccept is the Vary value for tags. Depending on Accept, a registry may resolve a tag to an image index or to one platform's
// manifest.
var varyAccept = []string{"Accept"}

// writeTimeout limits the time in which a client must accept one write: a chunk of a blob, a
// manifest or a list.
const writeTimeout = 60 * time.Second

// write writes to the client with a deadline, so that a client that stops reading doesn't tie up memory or a connection to a
// registry.
func (p *pull) write(b []byte) error {
	if !p.noDeadlines {
		control := http.NewResponseController(p.w)
		p.noDeadlines = control.SetWriteDeadline(time.Now().Add(writeTimeout)) != nil
		defer control.SetWriteDeadline(time.Time{}) //nolint:errcheck // the next write reports a closed connection
	}

	_, err := p.w.Write(b)
	return err
}
