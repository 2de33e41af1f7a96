package container

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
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
	onward      registryRequest // what is sent there

	// private is true if the client's credentials are used, so that the response is only for it.
	private bool

	// open is true if the repository is known to require no authentication.
	open bool

	// unavailable is the error of a registry that is down, and may have what the others lack.
	unavailable error

	// unreached is the error of the first endpoint if it has already failed for this request.
	unreached error

	// noDeadlines is true once w has turned out to have none.
	noDeadlines bool
}

// pull serves a request for something in a repository.
func (h *Handler) pull(w http.ResponseWriter, r *http.Request, t target, rule *table.Rule, record table.RecordFunc) error {
	registries, ok := upstreamOf(rule, t.name)
	if !ok {
		return refuse(http.StatusNotFound, codeNameUnknown, "repository name not known to registry")
	}
	p := &pull{
		handler: h, w: w, r: r, target: t, rule: rule, recordEvent: record, upstream: registries,
		onward: registryRequest{handler: h, target: t, method: r.Method, owner: registries.owner},
	}
	if t.kind == tags || t.kind == referrers {
		p.onward.query = r.URL.RawQuery
	}
	if registries.mayNeedCredentials() {
		if err := p.present(); err != nil {
			return err
		}
		w.Header().Set("Vary", "Authorization")
		p.private = p.onward.authenticated()
	}
	if p.private {
		w.Header().Set("Cache-Control", "private, no-store")
		p.upstream.endpoints = registries.endpoints[:1]
	} else {
		p.addMirrors()
		p.prefer()
	}
	var err error
	if pkg := p.withdrawals(); pkg != nil {
		err = p.avoidWithdrawn(pkg)
	}
	if err == nil {
		err = p.serve()
	}
	if p.private || errors.Is(err, errWithdrawn) {
		return err
	}
	p.recordFailure(err)
	if err != nil && registries.mayNeedCredentials() && !answered(err) && r.Context().Err() == nil {
		// It is unknown whether the image is public, so don't create a package.
		return fmt.Errorf("%w: %w", errNotPublic, err)
	}
	return err
}

// serve redirects the client to the registry if that is known to work, or else acts as a proxy.
func (p *pull) serve() error {
	first := p.upstream.endpoints[0]
	redirect, err := p.mayRedirect(first)
	if redirect && slices.Contains(p.upstream.mirrors, first) && !p.has(first) {
		p.upstream.endpoints = p.upstream.endpoints[1:]
		return p.serve()
	}
	if redirect && p.unavailable != nil && !p.has(first) {
		return p.unavailable
	}
	if redirect {
		p.open = true
		p.redirect(http.StatusFound, first.url(p.target.rest()), first)
		return nil
	}
	p.unreached = err
	p.onward.out = outgoing(p.r, p.target)
	if p.target.kind == manifest && !p.private {
		return p.serveShared()
	}
	return p.proxy()
}

// mayRedirect reports whether the client can be redirected to the registry: it is known to
// require no authentication, and its responses will contain the repository name that the client
// uses. Clients that use HTTPS are not redirected to HTTP. It returns an error if the registry
// can't be reached.
func (p *pull) mayRedirect(ep endpoint) (bool, error) {
	switch {
	case p.upstream.alwaysProxy, p.private, ep.scheme != "https" && p.handler.sources.Resolve(p.r).Secure:
		return false, nil
	case (p.target.kind == tags || p.target.kind == referrers) && ep.repository != p.target.name:
		return false, nil
	}
	d, err := p.handler.anonymous.of(p.r.Context(), ep)
	if err == nil && d.access == accessOpen {
		d, err = p.handler.anonymous.repository(p.r.Context(), ep, p.target.rest())
	}
	return d.access == accessOpen, err
}

// redirect redirects the client, and records it. The query is kept for lists only; manifests
// and blobs have none.
func (p *pull) redirect(status int, location string, ep endpoint) {
	if (p.target.kind == tags || p.target.kind == referrers) && p.r.URL.RawQuery != "" && !strings.Contains(location, "?") {
		location += "?" + p.r.URL.RawQuery
	}
	p.record(status, "", ep)
	p.handler.metrics.answers.WithLabelValues(p.target.kind.String(), "redirect").Inc()
	header := p.w.Header()
	header.Set("Location", location)
	header.Set("Content-Length", "0")
	p.w.WriteHeader(status)
}

// outgoing returns the header for a request to a registry. It only forwards known fields: no
// credentials, cookies or addresses of the client.
func outgoing(r *http.Request, t target) http.Header {
	out := make(http.Header, 8)
	forward := func(name string) {
		// Several lines are one list (RFC 9110 section 5.3); registries are
		// known to read the first line only.
		if value := strings.Join(r.Header[name], ", "); value != "" && len(value) <= maxForwarded {
			out[name] = []string{value}
		}
	}
	switch t.kind {
	case manifest, referrers, tags:
		forward("Accept")
	case blob:
		// Servers may ignore Range. Requests for several ranges are always ignored, so that
		// clients can't make a registry assemble them through the gateway.
		if ranges := r.Header["Range"]; len(ranges) == 1 && !strings.Contains(ranges[0], ",") {
			forward("Range")
			forward("If-Range")
		}
	}
	forward("If-None-Match")
	forward("If-Modified-Since")
	forward("User-Agent")
	if out["User-Agent"] == nil {
		out["User-Agent"] = []string{userAgent}
	}
	// Digests are for the uncompressed content.
	out["Accept-Encoding"] = []string{"identity"}
	out["Via"] = []string{origin.Via(r.Header)}
	return out
}

// serveShared responds with a public manifest: a cached one, or else from the first registry
// that has it, or else a cached one that is no longer confirmed.
func (p *pull) serveShared() error {
	accept, body := p.onward.out.Get("Accept"), p.r.Method == http.MethodGet
	large := false
	allFailed, err := p.tryEach(p.r.Context(), func(ep endpoint, unreached error) error {
		key := keyOfManifest(ep, p.target, accept)
		if h := p.handler.manifests.get(key, body, false); h != nil {
			p.writeCached(h, ep, "cached")
			return nil
		}
		if _, large = p.handler.manifests.large.Get(key); large {
			return nil
		}
		if unreached != nil {
			return unreached
		}
		h, err := p.onward.share(p.r.Context(), ep, key, accept)
		switch away, redirects := errors.AsType[*redirectError](err); {
		case err == nil:
			p.writeCached(h, ep, "proxied")
		case redirects:
			p.redirect(away.status, away.location, ep)
		case errors.Is(err, errLarge):
			large = true
		default:
			return err
		}
		return nil
	})
	if large {
		return p.proxy()
	}
	if !allFailed {
		return err
	}
	for _, ep := range p.upstream.endpoints {
		if h := p.handler.manifests.get(keyOfManifest(ep, p.target, accept), body, true); h != nil {
			p.handler.logger.Debug("serving the cached manifest", "origin", ep.host, "err", err)
			p.w.Header().Set("Warning", staleWarning)
			p.writeCached(h, ep, "stale")
			return nil
		}
	}
	return err
}

// staleWarning marks a manifest that its registry could not confirm. The OCI distribution
// specification (section Warnings) allows no other code than 299 and no agent but "-";
// clients print the text.
const staleWarning = `299 - "The registry did not confirm this manifest; it may be outdated."`

// writeCached responds with a manifest from the cache, or one that was just fetched.
func (p *pull) writeCached(h *cachedManifest, ep endpoint, outcome string) {
	status := http.StatusOK
	header := p.w.Header()
	for name, values := range h.header {
		if name == "Warning" && len(header[name]) > 0 {
			values = append(values[:len(values):len(values)], header[name]...)
		}
		header[name] = values
	}
	if p.hasMirrors() {
		header["Cache-Control"] = onlyClient
	}
	if unchanged(p.r.Header["If-None-Match"], h) {
		status = http.StatusNotModified
		delete(header, "Content-Type")
	} else if h.length >= 0 {
		header.Set("Content-Length", strconv.FormatInt(h.length, 10))
	}
	p.record(status, h.digest, ep)
	p.handler.metrics.answers.WithLabelValues(p.target.kind.String(), outcome).Inc()
	p.w.WriteHeader(status)
	if status == http.StatusOK && p.r.Method == http.MethodGet {
		_ = p.write(h.body) // an error affects only this client
	}
}

// unchanged reports whether the client already has the manifest (RFC 9110 section 13.1.2).
func unchanged(conditions []string, h *cachedManifest) bool {
	etag := strings.TrimPrefix(h.header.Get("Etag"), "W/")
	for _, line := range conditions {
		if len(line) > maxForwarded {
			continue
		}
		for tag := range strings.SplitSeq(line, ",") {
			tag = strings.TrimPrefix(strings.TrimSpace(tag), "W/")
			if tag == "*" || tag != "" && tag == etag || h.digest != "" && tag == `"`+h.digest+`"` {
				return true
			}
		}
	}
	return false
}

// onlyClient is for responses that differ by the client's country or network.
var onlyClient = []string{"private"}

// writeTimeout limits the time in which a client must accept one write: a chunk of a blob, a
// manifest or a list.
const writeTimeout = 60 * time.Second

// write writes to the client with a deadline, so that one that stops reading doesn't occupy a
// connection to a registry, or memory.
func (p *pull) write(b []byte) error {
	if !p.noDeadlines {
		control := http.NewResponseController(p.w)
		p.noDeadlines = control.SetWriteDeadline(time.Now().Add(writeTimeout)) != nil
		defer control.SetWriteDeadline(time.Time{}) //nolint:errcheck // the next write reports a closed connection
	}
	_, err := p.w.Write(b)
	return err
}

// withdrawals returns the package if versions of it are withdrawn, and else nil.
func (p *pull) withdrawals() *catalog.Package {
	if pkg := p.rule.Package; pkg != nil && pkg.HasWithdrawals() {
		return pkg
	}
	return nil
}
