package container

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/routing/origin"
)

// errLarge is returned for a manifest that is too large to be cached. Each client's request is then
// forwarded.
var errLarge = errors.New("manifest is too large to keep")

// redirectError is a registry's redirect of a manifest, which is forwarded to the client.
type redirectError struct {
	status   int
	location string
}

func (e *redirectError) Error() string { return "registry redirects the manifest" }

// fetchShared gets a manifest from a registry, in one request for all clients that currently want it.
func (a *registryRequest) fetchShared(ctx context.Context, ep endpoint, key manifestKey, accept string) (*cachedManifest, error) {
	// Forward only the client's headers that affect the response, because it is shared.
	shared := &registryRequest{
		handler: a.handler,
		target:  a.target,
		owner:   a.owner,
		out: http.Header{
			"User-Agent":      {userAgent},
			"Accept-Encoding": {"identity"},
			"Via":             a.out["Via"],
		},
	}
	switch {
	case a.target.byDigest():
		shared.out["Accept"] = []string{anyManifest} // the type can't change the manifest
	case accept != "":
		shared.out["Accept"] = []string{accept}
	}

	// A request that came back through other gateways must not wait for itself, so Via is part
	// of the key.
	flight := a.method + " " + key.url(key.reference) + " " + key.accept + " " + a.out.Get("Via")
	return a.handler.manifests.loads.Do(ctx, flight, wholeTimeout, origin.Forever, func(ctx context.Context) (*cachedManifest, error) {
		// A request that has just finished may have cached it.
		if h := a.handler.manifests.get(key, a.method == http.MethodGet, false); h != nil {
			return h, nil
		}

		h, err := shared.refresh(ctx, ep, key, a.method)
		if err != nil && ctx.Err() != nil {
			err = context.Cause(ctx)
		}

		switch {
		case isDenial(err):
			a.handler.manifests.deny(ep)
		case errors.Is(err, errLarge):
			a.handler.manifests.tooLarge.Put(key, struct{}{}, largeTTL)
		}
		return h, err
	})
}

// refresh requests a manifest from a registry. It tries HEAD first if that may be enough, because
// registries don't count these requests. A client's HEAD is followed by a GET only after a 403.
func (a *registryRequest) refresh(ctx context.Context, ep endpoint, key manifestKey, method string) (*cachedManifest, error) {
	onlyHeader := method == http.MethodHead

	var headErr error
	if onlyHeader || a.handler.manifests.mayHave(key) {
		h, err := a.head(ctx, ep, key)
		switch {
		case err == nil && (onlyHeader || h.body != nil):
			return h, nil
		case isForbidden(err):
			// Only the body of a GET tells a denial from an exhausted quota.
		case err != nil && (onlyHeader || getWouldFail(err)):
			return nil, err
		}
		headErr = err
	}

	h, err := a.get(ctx, ep, key)

	// Unless the GET contradicts a denial, the image may have become private, so no cached copy may be served.
	isContradicted := err == nil || errors.Is(err, errLarge) || isForbidden(headErr) && isBusy(err)
	if isDenial(headErr) && !isContradicted {
		a.handler.manifests.deny(ep)
	}

	if isBusy(err) {
		return a.getWithAccount(ctx, ep, key, err)
	}
	return h, err
}

// isDenial reports whether a registry has denied an anonymous request.
func isDenial(err error) bool { return errors.Is(err, errNotPublic) || isForbidden(err) }

// getWouldFail reports whether the error of a HEAD request makes a GET pointless: the registry is busy, or hasn't responded. After
// any other refusal the GET decides, because some registries answer HEAD with 401, 404, 405 or 502, and serve GET.
func getWouldFail(err error) bool {
	_, isRefusal := errors.AsType[*refusal](err)
	hasResponded := isRefusal || errors.Is(err, errNotPublic)
	return isBusy(err) || !hasResponded
}

// request requests a manifest anonymously. It returns an error unless the response contains the manifest or, for HEAD, its
// header.
func (a *registryRequest) request(ctx context.Context, ep endpoint, key manifestKey, method string) (*http.Response, error) {
	a.method = method
	resp, err := a.fetchFrom(ctx, ep)
	if err != nil {
		return nil, err
	}
	if err := a.checkResponse(resp, ep, key); err != nil {
		discard(resp)
		return nil, err
	}

	if resp.Request.Header["Authorization"] != nil {
		a.handler.manifests.needToken.Add(ep, struct{}{})
	} else {
		a.handler.manifests.needToken.Remove(ep)
	}
	return resp, nil
}

// get fetches a manifest.
func (a *registryRequest) get(ctx context.Context, ep endpoint, key manifestKey) (*cachedManifest, error) {
	resp, err := a.request(ctx, ep, key, http.MethodGet)
	if err != nil {
		return nil, err
	}
	defer discard(resp)

	body, err := a.readKept(ctx, resp)
	if err != nil {
		return nil, err
	}
	digest, err := a.target.verify(resp, body)
	if err != nil {
		return nil, err
	}

	h := &cachedManifest{
		digest: digest,
		header: headerOf(resp, digest),
		length: int64(len(body)),
		body:   body,
	}
	if hasDigest(body, digest) {
		a.handler.manifests.keep(key, h)
	}
	a.learn(ep, h)
	return h, nil
}

// readKept reads a manifest that is going to be cached.
func (a *registryRequest) readKept(ctx context.Context, resp *http.Response) ([]byte, error) {
	if resp.ContentLength > maxKept {
		return nil, errLarge
	}

	buf, release, err := a.handler.buffers.read(ctx, resp.Request.URL.Host, resp.Body, resp.ContentLength, maxKept)
	if errors.Is(err, errTooLong) {
		return nil, errLarge
	}
	if err != nil {
		return nil, unreadable(err)
	}
	defer release()

	return append([]byte{}, buf.Bytes()...), nil
}

// head sends a HEAD request for a manifest. The result includes the manifest's body if a copy with the reported digest is in
// memory or on disk.
func (a *registryRequest) head(ctx context.Context, ep endpoint, key manifestKey) (*cachedManifest, error) {
	resp, err := a.request(ctx, ep, key, http.MethodHead)
	if err != nil {
		return nil, err
	}
	defer discard(resp)

	digest := digestOf(resp)
	if a.target.byDigest() {
		digest = a.target.reference
	}
	h := &cachedManifest{digest: digest, header: headerOf(resp, digest), length: resp.ContentLength}
	if digest == "" {
		return h, nil // without a digest, h isn't cached and is only good for answering HEAD
	}

	known := a.handler.manifests.confirm(ep, digest)

	// A file on disk contains only the body, so the file can be used only if this response provides the media type.
	namesType := strings.HasPrefix(h.header.Get("Content-Type"), "application/vnd.")
	if known == nil && namesType {
		if body := a.handler.manifests.files.read(ep, digest); body != nil {
			h.body, h.length = body, int64(len(body))
		}
	}

	a.handler.manifests.keep(key, h)
	a.learn(ep, h)

	if known != nil {
		return known, nil
	}
	return h, nil
}

// checkResponse returns an error unless a response contains a manifest. It removes the manifest from
// the cache if it no longer exists.
func (a *registryRequest) checkResponse(resp *http.Response, ep endpoint, key manifestKey) error {
	switch {
	case origin.IsRedirect(resp.StatusCode):
		_, location, err := origin.Location(resp)
		if err != nil {
			return badAnswer("%w", err)
		}
		return &redirectError{status: resp.StatusCode, location: location}
	case resp.StatusCode == http.StatusNotFound, resp.StatusCode == http.StatusGone:
		// A registry sends its 404 as JSON. A proxy that can't reach the registry doesn't.
		fromRegistry := strings.Contains(resp.Header.Get("Content-Type"), "json")
		a.handler.manifests.forget(key, fromRegistry)
	}

	if resp.StatusCode != http.StatusOK {
		return refusalOf(resp, a.target, ep)
	}
	return a.target.checkHeader(resp)
}

// headerOf returns the header of a response for clients.
func headerOf(resp *http.Response, digest string) http.Header {
	header := make(http.Header, len(forwardedHeaders)+1)
	for _, name := range forwardedHeaders {
		if values := resp.Header[name]; len(values) > 0 {
			header[name] = values
		}
	}
	if digest != "" {
		header["Docker-Content-Digest"] = []string{digest}
	}
	// Always set, because net/http would otherwise guess the type.
	header["Content-Type"] = []string{safeContentType(resp.Header.Get("Content-Type"))}
	return header
}
