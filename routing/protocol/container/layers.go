package container

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/lru"
	"github.com/tallygate/tallygate/routing/origin"
)

// Limits of the shared redirects of layers.
const (
	redirectTTL      = 30 * time.Second
	minSignedLife    = 2 * time.Minute // a signed URL is shared only if it stays valid this long
	maxRedirectBytes = 8 << 20

	// firstAnswerWait limits how long a request waits for another client's request for the same layer. Without it, a hanging
	// registry would make the second client sit through two timeouts.
	firstAnswerWait = 5 * time.Second
)

// layerRedirects caches the redirects to storage that registries return to anonymous clients, so that many pulls cause one
// request per layer. The redirects are kept only in this node's memory.
type layerRedirects struct {
	shared *origin.Cache[layerKey, layerRedirect]
	asking sync.Map // maps layerFlight to a channel that is closed when the first response header arrives

	// deniedAt is when a repository last denied access to a layer. It is separate from [manifests.deniedAt]: a firewall may refuse
	// a single layer, and that must not invalidate the cached manifests that are served during an outage.
	deniedAt lru.Cache[endpoint, time.Time]
}

type layerKey struct {
	endpoint
	digest    string
	byteRange string // part of the key, because a URL's signature may cover the range
}

// layerFlight identifies a request in progress that other requests may wait for. It includes the Via header, so that a request
// that loops back through other gateways doesn't wait for itself.
type layerFlight struct {
	layerKey
	via string
}

type layerRedirect struct {
	status   int
	location string
	from     *url.URL  // the URL that returned the redirect
	asked    time.Time // when the request began
}

func newLayerRedirects() *layerRedirects {
	return &layerRedirects{
		shared: origin.NewCache(origin.CacheOptions[layerKey, layerRedirect]{
			Limit: maxRedirectBytes,
			Size: func(key layerKey, r layerRedirect) int64 {
				return int64(len(key.byteRange)+len(r.location)) + keptOverhead
			},
		}),
		deniedAt: lru.New[endpoint, time.Time](maxRepositories),
	}
}

// mayShareRedirect reports whether the request is an anonymous, unconditional GET of a blob. HEAD requests can't share the
// redirect, because a signed URL is valid for only one method.
func (a *registryRequest) mayShareRedirect() bool {
	if a.target.kind != blob || a.method != http.MethodGet || a.authenticated() {
		return false
	}
	return a.out["If-None-Match"] == nil && a.out["If-Modified-Since"] == nil && a.out["If-Range"] == nil
}

// fetchLayer is like [registryRequest.fetchFrom], for a request that may share a redirect. Simultaneous requests wait for the
// first request. If its response can't be shared, for example because it contains the layer itself, each waiting request is then
// sent separately.
func (a *registryRequest) fetchLayer(ctx context.Context, ep endpoint) (*http.Response, error) {
	layers := a.handler.layers
	key := layerKey{endpoint: ep, digest: a.target.reference, byteRange: a.out.Get("Range")}
	if resp := a.handler.sharedRedirect(key); resp != nil {
		return resp, nil
	}

	done := layers.awaitFirst(ctx, layerFlight{key, a.out.Get("Via")})
	defer done()
	if resp := a.handler.sharedRedirect(key); resp != nil {
		return resp, nil
	}

	asked := time.Now()
	resp, err := a.fetchFrom(ctx, ep)
	switch {
	case errors.Is(err, errNotPublic), err == nil && resp.StatusCode == http.StatusForbidden:
		layers.deniedAt.Add(ep, time.Now())
	case err == nil && lastsLongEnough(resp):
		redirect := layerRedirect{status: resp.StatusCode, location: resp.Header.Get("Location"), from: resp.Request.URL, asked: asked}
		layers.shared.Put(key, redirect, redirectTTL)
	}
	return resp, err
}

// awaitFirst waits if an earlier request for the same layer is in progress. Otherwise, the caller's request is the first, and
// later requests wait until the caller calls done.
func (l *layerRedirects) awaitFirst(ctx context.Context, flight layerFlight) (done func()) {
	answered := make(chan struct{})
	earlier, isLater := l.asking.LoadOrStore(flight, answered)
	if !isLater {
		return func() {
			l.asking.Delete(flight)
			close(answered)
		}
	}

	select {
	case <-earlier.(chan struct{}):
	case <-time.After(firstAnswerWait):
	case <-ctx.Done():
	}
	return func() {}
}

// sharedRedirect returns the cached redirect from another client's request, or nil. The redirect isn't used if the repository has
// denied access since that request.
func (h *Handler) sharedRedirect(key layerKey) *http.Response {
	redirect, found := h.layers.shared.Get(key)
	manifestDenied, _ := h.manifests.deniedAt.Get(key.endpoint)
	layerDenied, _ := h.layers.deniedAt.Get(key.endpoint)
	stillPublic := redirect.asked.After(manifestDenied) && redirect.asked.After(layerDenied)
	if !found || !stillPublic {
		return nil
	}

	return &http.Response{
		StatusCode: redirect.status,
		Header:     http.Header{"Location": {redirect.location}},
		Body:       http.NoBody,
		Request:    &http.Request{URL: redirect.from},
	}
}

// lastsLongEnough reports whether a response redirects to a signed URL that stays valid for at least minSignedLife. Cache-Control
// is ignored, because Quay has sent a max-age of one year for a URL that expired after ten minutes
// (rpardini/docker-registry-proxy#26).
func lastsLongEnough(resp *http.Response) bool {
	if !origin.IsRedirect(resp.StatusCode) {
		return false
	}
	signed, _, err := origin.Location(resp)
	return err == nil && expiryOf(signed).Sub(dateOf(resp)) >= minSignedLife
}
