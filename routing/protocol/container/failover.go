package container

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
)

// hasMirrors reports whether the image has mirrors, for this client or for others.
func (p *pull) hasMirrors() bool {
	return p.rule.Package != nil && len(p.rule.Package.Image.Mirrors) > 0
}

// addMirrors puts the mirrors for the client's place before the image's general registries. Mirrors never get credentials.
func (p *pull) addMirrors() {
	if !p.hasMirrors() || p.handler.locate == nil {
		return
	}

	image := p.rule.Package.Image
	var mirrors []endpoint
	for _, i := range catalog.MirrorsFor(nil, image.Mirrors, p.handler.locate(p.r)) {
		host, repository, _ := strings.Cut(image.Mirrors[i].Origin, "/")
		copied := resolve(host, cmp.Or(repository, image.Repository), image.PlainHTTP)
		if official, ok := officialCopy(image, copied); ok && repository == "" {
			mirrors = append(mirrors, official)
		}
		mirrors = append(mirrors, copied)
	}

	p.upstream.mirrors = slices.Concat(mirrors, p.upstream.mirrors)
	p.upstream.endpoints = slices.Concat(mirrors, p.upstream.endpoints)
}

// Limits of the cache that remembers whether a mirror has a manifest or blob. Digests are cached longer than tags, which can move.
const (
	hasDigestTTL = time.Hour
	hasTagTTL    = time.Minute
	maxMirrored  = 20_000 // about 5 MB
)

// mayLack reports whether the first endpoint must be asked before a client is redirected to it, because it may lack content that
// another endpoint has.
func (p *pull) mayLack(first endpoint) bool {
	if p.unavailable != nil {
		return true // a registry that was skipped because it is down may have the content
	}
	return len(p.upstream.endpoints) > 1 && p.upstream.isMirror(first)
}

// errNoReferrers is the answer if the registries that work have no referrers, although one that has failed may have some. Docker 29
// asks for the referrers of each image from buildx, and ends the pull after any other error.
var errNoReferrers = refuse(http.StatusNotFound, codeManifestUnknown, "manifest unknown")

// serveFromNext continues without the first endpoint, which lacks what was requested.
//
// For example, the image's registry R is down, its failover F lacks a tag, and a second failover G has the tag. The client then
// gets the tag from G. If G lacks it too, the client gets a cached copy or else R's error. It doesn't get 404, because R may have
// the tag.
func (p *pull) serveFromNext() error {
	u := &p.upstream
	ownIsDown := len(u.ownIfDown()) > 0

	lacking := p.unavailable
	if p.target.asksForReferrers() {
		lacking = errNoReferrers
	}
	switch {
	case !ownIsDown && !u.isMirror(u.endpoints[0]):
		return lacking
	case len(u.endpoints) == 1:
		return p.serveStale(lacking)
	}

	u.endpoints = u.endpoints[1:]
	if ownIsDown && p.checkedDigest != "" {
		u.alwaysProxy = true // a redirect would bypass [pull.recheck]
	}
	return p.serve()
}

// existsAt reports whether a mirror that needs no authentication has the requested manifest or blob. The gateway must check
// before redirecting, because a redirected client can't fall back to the next registry.
func (p *pull) existsAt(ep endpoint) bool {
	if p.target.kind != manifest && p.target.kind != blob {
		return true
	}

	url := ep.url(p.target.rest())
	if found, ok := p.handler.mirrored.Get(url); ok {
		return found
	}

	found, err := p.handler.mirrored.Load(p.r.Context(), url, func(ctx context.Context) (bool, time.Duration, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodHead, url, nil)
		if err != nil {
			return false, 0, err
		}
		req.Header = http.Header{"User-Agent": {userAgent}, "Accept": {anyManifest}, "Via": {origin.Via(p.r.Header)}}
		resp, err := p.handler.pauses.as(0).RoundTrip(req)
		if err != nil {
			return false, 0, err
		}
		discard(resp)

		found := resp.StatusCode < http.StatusBadRequest
		if found && p.target.byDigest() {
			return true, hasDigestTTL, nil
		}
		return found, hasTagTTL, nil
	})
	return err == nil && found
}

// skipDownEndpoints removes the endpoints that are down, unless all are. If it removes an endpoint that isn't a mirror, it sets
// p.unavailable to an error that names the first such endpoint.
func (p *pull) skipDownEndpoints() {
	if len(p.upstream.endpoints) == 1 {
		return
	}

	var up []endpoint
	var down error
	for _, ep := range p.upstream.endpoints {
		switch {
		case p.handler.origins.Up(origin.At(ep.scheme, ep.host)):
			up = append(up, ep)
		case down == nil && !p.upstream.isMirror(ep):
			down = refuse(http.StatusBadGateway, codeUnavailable, "the registry "+ep.host+" is down, and the next one doesn't have this")
		}
	}

	if len(up) > 0 {
		p.upstream.endpoints = up
		p.unavailable = down
	}
}

// ownIfDown returns the image's own registry if [pull.skipDownEndpoints] has removed it, or else nil. Callers need it because the
// cache may still hold that registry's manifests.
func (s *upstream) ownIfDown() []endpoint {
	if slices.Contains(s.endpoints, s.own) {
		return nil
	}
	return []endpoint{s.own}
}

// tryEach calls the function "try" for each endpoint in turn, until a call succeeds or returns an error that should go to the
// client. allFailed is true if no endpoint is left. With a mirror M, the image's registry R and a failover F:
//
//   - M fails in any way, even with 404: R is tried, because a mirror may lack images.
//   - R answers 404: that is the response, and F isn't tried.
//   - R fails or answers 429: F is tried, which may have another rate limit.
//   - F then answers 404: the response is R's error, because R may have the image. For referrers, it is [errNoReferrers].
//
// If the endpoint has already failed for this request, the function receives that error as "unreached". Otherwise, it receives
// nil.
func (p *pull) tryEach(ctx context.Context, try func(ep endpoint, unreached error) error) (allFailed bool, err error) {
	unavailable, unreached := p.unavailable, p.unreached
	lacksReferrers := false
	for _, ep := range p.upstream.endpoints {
		err = try(ep, unreached)
		if p.target.kind == manifest {
			p.checkForWebsite(ep, err)
		}
		if err == nil {
			return false, nil
		}

		switch {
		case ctx.Err() != nil:
			return false, context.Cause(ctx)
		case p.upstream.isMirror(ep):
			// After any error from a mirror, try the next endpoint.
		case !answered(err) || isBusy(err):
			unavailable = cmp.Or(unavailable, err)
		case unavailable == nil:
			return false, err
		}

		p.handler.logger.Debug("registry failed", "origin", ep.host, "err", err)
		unreached = nil
		lacksReferrers = lacksReferrers || isMissing(err) && p.target.asksForReferrers()
	}

	if lacksReferrers {
		return true, errNoReferrers
	}
	return true, cmp.Or(unavailable, err)
}

// answered reports whether an error is a valid response of a registry, so that no other registry is
// tried.
func answered(err error) bool {
	if errors.Is(err, errNotPublic) {
		return true
	}
	var e *refusal
	return errors.As(err, &e) && e.status < http.StatusInternalServerError
}

// isMissing reports whether a registry answered 404.
func isMissing(err error) bool {
	e, ok := errors.AsType[*refusal](err)
	return ok && e.status == http.StatusNotFound
}

// isForbidden reports whether a registry denied access with 403.
func isForbidden(err error) bool {
	e, ok := errors.AsType[*refusal](err)
	return ok && e.status == http.StatusForbidden && !e.isOverQuota
}

// isBusy reports whether a registry rejected a request because of a rate limit or quota.
func isBusy(err error) bool {
	var e *refusal
	return errors.As(err, &e) && (isLimit(e.status) || e.isOverQuota)
}

func isLimit(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusPaymentRequired
}
