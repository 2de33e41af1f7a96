package container

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/routing/origin"
)

// A stored account takes over when a registry's limit for anonymous requests is reached. The account may read private images, but
// its answers go to all clients. So each use needs a proof that the image is public.

// listableTTL is how long a list of tags proves that a repository is public.
const listableTTL = time.Minute

// withAccount returns a request for the same manifest with a stored credential.
func (a *registryRequest) withAccount(cr Credential) *registryRequest {
	stored := *a
	stored.token, stored.credential = clientToken{kind: tokenGateway}, cr
	return &stored
}

// getWithAccount fetches a public manifest with a stored credential. It returns "limited", which is the registry's answer to the
// anonymous GET, if there is no credential or if it doesn't help.
//
// The manifest may be cached for all clients, because [registryRequest.head] has just shown that its digest is public.
func (a *registryRequest) getWithAccount(ctx context.Context, ep endpoint, key manifestKey, limited error) (*cachedManifest, error) {
	cr, ok := a.handler.credentialForLimits(a.owner, ep)
	if !ok {
		return nil, limited
	}

	// The account has a limit too.
	pause := pauseKey{
		account:    cr.account(),
		server:     ep.root(),
		operation:  http.MethodGet + " " + manifest.String(),
		repository: ep.repository,
	}
	if a.handler.pauses.left(pause) > 0 {
		a.reportAccountFailure(ep, limited)
		return nil, limited
	}

	// Ask for the digest. Its manifest may be cached already. Other registries than Docker Hub may answer every HEAD with 404.
	public, err := a.head(ctx, ep, key)
	switch {
	case errors.Is(err, errNotPublic), isMissing(err) && ep.host == dockerHub.host:
		return nil, err
	case err != nil && ep.host == dockerHub.host:
		return nil, limited // headWithAccount has reported it
	case err != nil:
		a.reportAccountFailure(ep, err)
		return nil, limited
	case public.body != nil:
		return public, nil
	}
	if _, known := compute(public.digest, nil); !known {
		return nil, limited
	}

	body, err := a.withAccount(cr).getByDigest(ctx, ep, public.digest)
	if err != nil {
		a.reportAccountFailure(ep, err)
		return nil, limited
	}
	a.handler.problems.Remove(problemKey{registry: ep.host, owner: a.owner, detail: accountDoesNotHelp})

	h := &cachedManifest{digest: public.digest, header: public.header, length: int64(len(body)), body: body}
	a.handler.manifests.keep(key, h)
	a.learn(ep, h)
	return h, nil
}

// getByDigest returns the manifest that has exactly this digest.
func (a *registryRequest) getByDigest(ctx context.Context, ep endpoint, digest string) ([]byte, error) {
	a.method, a.target.reference = http.MethodGet, digest
	a.out = a.out.Clone()
	a.out.Set("Accept", anyManifest)

	resp, err := a.fetchAt(ctx, ep)
	if err != nil {
		return nil, err
	}
	defer discard(resp)
	if resp.StatusCode != http.StatusOK {
		return nil, refusalOf(resp, a.target, ep)
	}

	body, err := a.readKept(ctx, resp)
	if err == nil && !hasDigest(body, digest) {
		return nil, badAnswer("its manifest has another digest")
	}
	return body, err
}

// isLimitedHeadAtHub reports whether a response is Docker Hub's 429 for a HEAD request for an owner's manifest. Its manual says
// that HEAD isn't limited, but it may be refused together with GET.
func (a *registryRequest) isLimitedHeadAtHub(resp *http.Response) bool {
	isManifestHead := a.method == http.MethodHead && a.target.kind == manifest
	return resp.StatusCode == http.StatusTooManyRequests && isManifestHead && a.at.host == dockerHub.host && a.owner != ""
}

// headWithAccount repeats a HEAD request with a stored credential, if the repository is public. It returns the response "limited"
// if there is no credential or if it doesn't help.
func (a *registryRequest) headWithAccount(ctx context.Context, ep endpoint, limited *http.Response) (*http.Response, error) {
	cr, ok := a.handler.credentialForLimits(a.owner, ep)
	if !ok {
		return limited, nil
	}

	isPublic, err := a.isListable(ctx, ep)
	if err != nil {
		a.reportAccountFailure(ep, err)
		return limited, nil
	}
	if !isPublic {
		discard(limited)
		return nil, errNotPublic
	}

	resp, err := a.withAccount(cr).fetchAt(ctx, ep)
	if err != nil {
		a.reportAccountFailure(ep, err)
		return limited, nil
	}

	hasHelped := resp.StatusCode < http.StatusBadRequest || resp.StatusCode == http.StatusNotFound
	if !hasHelped {
		a.reportAccountFailure(ep, refusalOf(resp, a.target, ep))
		discard(resp)
		return limited, nil
	}
	discard(limited)
	return resp, nil
}

// isListable reports whether anonymous clients may list a repository's tags. At Docker Hub, that proves that they may pull it. Other
// registries may list what they don't let anybody pull.
func (a *registryRequest) isListable(ctx context.Context, ep endpoint) (bool, error) {
	if known, ok := a.handler.manifests.listable.Get(ep); ok {
		return known, nil
	}

	list := &registryRequest{
		handler: a.handler,
		target:  target{kind: tags, name: a.target.name},
		method:  http.MethodGet,
		query:   "n=1",
		out:     http.Header{"User-Agent": {userAgent}, "Via": {origin.Via(nil)}},
	}
	return a.handler.manifests.listable.Load(ctx, ep, func(ctx context.Context) (bool, time.Duration, error) {
		start := time.Now()
		resp, err := list.fetchAt(ctx, ep)
		if errors.Is(err, errNotPublic) {
			return false, deniedFor, nil
		}
		if err != nil {
			return false, 0, err
		}
		defer discard(resp)

		if resp.StatusCode == http.StatusOK {
			return true, listableTTL - time.Since(start), nil
		}

		refused := refusalOf(resp, list.target, ep)
		if isForbidden(refused) {
			return false, deniedFor, nil
		}
		return false, 0, refused
	})
}

// reportAccountFailure tells the owner that the stored account hasn't helped, if the reason is a limit or a refusal. Other errors
// have nothing to do with the account.
func (a *registryRequest) reportAccountFailure(ep endpoint, err error) {
	a.handler.logger.Debug("cannot use the stored credential", "origin", ep.host, "err", err)
	if isBusy(err) || isForbidden(err) || errors.Is(err, errStored) {
		a.handler.reportProblem(ep, a.owner, accountDoesNotHelp)
	}
}
