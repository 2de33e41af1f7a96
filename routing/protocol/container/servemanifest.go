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

// serveCached responds with the manifest if it is up to date in the cache, and reports whether it did. It contacts no registry,
// because a registry may hang. It skips registries that need no token, because clients are redirected to them.
func (p *pull) serveCached() bool {
	serveFrom := func(ep endpoint) bool {
		if !p.handler.manifests.needToken.Contains(ep) {
			return false
		}
		h := p.handler.manifests.get(p.manifestKey(ep), p.r.Method == http.MethodGet, false)
		if h == nil {
			return false
		}
		err := p.writeCached(h, ep, "cached")
		return err == nil
	}

	if serveFrom(p.upstream.endpoints[0]) {
		return true
	}

	// A digest means the same manifest everywhere, so the cached copy from a registry that is down will do. That isn't true for a
	// tag, because a failover may have a newer manifest.
	return p.target.byDigest() && slices.ContainsFunc(p.upstream.ownIfDown(), serveFrom)
}

// serveShared responds with a public manifest. For each registry in turn, it tries the cache and then the registry itself. If all
// registries fail, it falls back to a stale cached copy.
func (p *pull) serveShared() error {
	accept := p.onward.out.Get("Accept")
	needsBody := p.r.Method == http.MethodGet
	tooLarge := false

	allFailed, err := p.tryEach(p.r.Context(), func(ep endpoint, unreached error) error {
		key := keyOfManifest(ep, p.target, accept)
		if h := p.handler.manifests.get(key, needsBody, false); h != nil {
			return p.writeCached(h, ep, "cached")
		}

		_, tooLarge = p.handler.manifests.tooLarge.Get(key)
		if tooLarge {
			return nil
		}
		if unreached != nil {
			return unreached
		}

		h, err := p.onward.fetchShared(p.r.Context(), ep, key, accept)
		redirect, isRedirect := errors.AsType[*redirectError](err)
		switch {
		case err == nil:
			return p.writeCached(h, ep, "proxied")
		case isRedirect:
			p.redirect(redirect.status, redirect.location, ep)
			return nil
		case errors.Is(err, errLarge):
			tooLarge = true
			return nil
		default:
			return err
		}
	})

	switch {
	case tooLarge:
		return p.proxy()
	case allFailed:
		return p.serveStale(err)
	default:
		return err
	}
}

// serveStale responds with a cached manifest, even an outdated copy, after the registries have failed with err. If no manifest is
// cached, it returns err.
func (p *pull) serveStale(err error) error {
	endpoints := slices.Concat(p.upstream.endpoints, p.upstream.ownIfDown())
	h, ep := p.findStale(endpoints, p.r.Method == http.MethodGet)
	if h == nil || p.target.kind != manifest {
		return err
	}
	if p.recheck(ep, h.digest) != nil {
		return err // the copy may be of a withdrawn version
	}

	p.handler.logger.Debug("serving the cached manifest", "origin", ep.host, "err", err)
	p.w.Header().Set("Warning", staleWarning)
	return p.writeCached(h, ep, "stale")
}

// findStale looks for a cached copy of the requested manifest, even an outdated one. It prefers the first registry that has
// answered a request with the same accepted types. Otherwise, it returns the manifest that the image's own registry sent to
// another client, or nil.
//
// For example, containerd pulls a tag from the image's registry R. R fails, and skopeo gets a newer image from the failover F.
// Then F fails too. skopeo gets its own copy from F although R comes first, because containerd's copy from R would take it back
// to the old image.
func (p *pull) findStale(endpoints []endpoint, body bool) (fallback *cachedManifest, from endpoint) {
	for _, ep := range endpoints {
		key := p.manifestKey(ep)
		h := p.handler.manifests.get(key, body, true)

		answeredSameTypes := h != nil && p.handler.manifests.kept.Entry(key).Value != nil
		if answeredSameTypes {
			return h, ep
		}
		if ep == p.upstream.own {
			fallback, from = h, ep
		}
	}
	return fallback, from
}

// staleWarning marks a manifest that its registry could not confirm. The OCI distribution specification (section Warnings)
// requires the code 299 and the agent "-". Clients print the text.
const staleWarning = `299 - "The registry did not confirm this manifest; it may be outdated."`

// writeCached responds with a manifest from the cache, or one that was just fetched.
func (p *pull) writeCached(h *cachedManifest, ep endpoint, outcome string) error {
	if err := p.recheck(ep, h.digest); err != nil {
		return err
	}

	header := p.w.Header()
	for name, values := range h.header {
		if name == "Warning" && len(header[name]) > 0 {
			// Clipped, so that append never writes to the cache's slice.
			values = append(slices.Clip(values), header[name]...)
		}
		header[name] = values
	}
	if p.hasMirrors() {
		header["Cache-Control"] = onlyClient
	}

	status := http.StatusOK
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
			isETag := tag != "" && tag == etag
			if tag == "*" || isETag {
				return true
			}
			if h.digest != "" && tag == `"`+h.digest+`"` {
				return true
			}
		}
	}
	return false
}
