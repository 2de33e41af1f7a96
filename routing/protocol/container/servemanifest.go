package container

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// manifestKey returns the key of the manifest that the client requests, at one registry.
func (p *pull) manifestKey(ep endpoint) manifestKey {
	return keyOfManifest(ep, p.target, joined(p.r.Header["Accept"]))
}

// serveCached responds with the manifest if it is up to date in the cache, and reports whether it did. It asks no
// registry, because one may hang. It leaves registries without tokens alone, to which clients are redirected.
func (p *pull) serveCached() bool {
	from := func(ep endpoint) bool {
		if !p.handler.manifests.needToken.Contains(ep) {
			return false
		}
		h := p.handler.manifests.get(p.manifestKey(ep), p.r.Method == http.MethodGet, false)
		return h != nil && p.writeCached(h, ep, "cached") == nil
	}
	return from(p.upstream.endpoints[0]) || p.target.byDigest() && slices.ContainsFunc(p.upstream.ownIfDown(), from)
}

// serveShared responds with a public manifest: a cached one, or else from the first registry
// that has it, or else a cached one that is no longer confirmed.
func (p *pull) serveShared() error {
	accept, body := p.onward.out.Get("Accept"), p.r.Method == http.MethodGet
	large := false
	allFailed, err := p.tryEach(p.r.Context(), func(ep endpoint, unreached error) error {
		key := keyOfManifest(ep, p.target, accept)
		if h := p.handler.manifests.get(key, body, false); h != nil {
			return p.writeCached(h, ep, "cached")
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
			return p.writeCached(h, ep, "proxied")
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
	return p.serveStale(err)
}

// serveStale responds with a cached manifest that no registry could confirm because of err. Without one, it
// returns err.
func (p *pull) serveStale(err error) error {
	h, ep := p.stale(slices.Concat(p.upstream.endpoints, p.upstream.ownIfDown()), p.r.Method == http.MethodGet)
	if h == nil || p.target.kind != manifest || p.recheck(h.digest) != nil {
		return err
	}
	p.handler.logger.Debug("serving the cached manifest", "origin", ep.host, "err", err)
	p.w.Header().Set("Warning", staleWarning)
	return p.writeCached(h, ep, "stale")
}

// stale returns the requested manifest, also an outdated one, from the first registry that has answered such a client.
// Otherwise, it returns what the image's own registry has answered another client, or nil.
func (p *pull) stale(endpoints []endpoint, body bool) (other *cachedManifest, from endpoint) {
	for _, ep := range endpoints {
		key := p.manifestKey(ep)
		switch h := p.handler.manifests.get(key, body, true); {
		case h != nil && p.handler.manifests.kept.Entry(key).Value != nil:
			return h, ep
		case ep == p.upstream.own:
			other, from = h, ep
		}
	}
	return other, from
}

// staleWarning marks a manifest that its registry could not confirm. The OCI distribution
// specification (section Warnings) allows no other code than 299 and no agent but "-";
// clients print the text.
const staleWarning = `299 - "The registry did not confirm this manifest; it may be outdated."`

// writeCached responds with a manifest from the cache, or one that was just fetched.
func (p *pull) writeCached(h *cachedManifest, ep endpoint, outcome string) error {
	if err := p.recheck(h.digest); err != nil {
		return err
	}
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
	return nil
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
