package container

import (
	"context"
	"hash/maphash"
	"net/http"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
)

// record records that the gateway sent a manifest or a blob, or redirected to one. digest is the served manifest's digest, or ""
// if it is unknown.
func (p *pull) record(status int, digest string, ep endpoint) {
	if p.target.kind != manifest && p.target.kind != blob {
		return
	}
	if p.target.byDigest() {
		digest = p.target.reference
	}

	p.recordEvent(p.rule, func(e *event.Event) {
		e.Type = event.BlobFetch
		e.Reference = p.target.reference
		e.Digest = digest
		e.Status = status
		e.OriginHost = ep.host

		p.setFuturePackage(e)
		if p.target.kind == blob {
			return
		}

		e.Type = event.ManifestFetch
		pulled := p.r.Method == http.MethodGet && (status == http.StatusOK || p.open)
		if pulled && p.rule.Package == nil {
			// This is inside the callback, so that a client that asks not to be tracked doesn't create a package.
			p.handler.firstPulls.offer(p.rule.Collection, p.target.name)
		}

		known := p.handler.metadata.get(ep, digest)
		if known.os != "" {
			// More reliable than the User-Agent, which describes the client, not the image.
			e.Platform, e.Arch = known.os, known.arch
		}
		if known.companion {
			e.Uncounted = event.Companion
		}
		if p.r.Method == http.MethodGet {
			e.Manifest = known.kind()
		}

		e.Version = p.versionOf(ep, digest, known)
		if !p.target.byDigest() {
			p.recordTagRequest(ep, digest)
		}
	})
}

// tagRequestKeyOf returns the key under which this client's requests for the endpoint's tags are remembered.
func (p *pull) tagRequestKeyOf(ep endpoint) tagRequestKey {
	var h maphash.Hash
	h.SetSeed(p.handler.tagRequests.seed)
	address, _ := p.handler.sources.Resolve(p.r).Addr.MarshalBinary()
	h.Write(address)
	h.WriteByte(0)
	h.WriteString(p.r.Header.Get("User-Agent"))
	return tagRequestKey{h.Sum64(), ep}
}

// recordTagRequest remembers the tag that a client requests. If the client's HEAD request was redirected to the registry, the
// gateway doesn't see the tag's digest. It then looks the digest up in the background with its own HEAD request, which registries
// don't count as a pull. All clients share that result for [tagTTL].
func (p *pull) recordTagRequest(ep endpoint, digest string) {
	key := p.tagRequestKeyOf(ep)
	p.handler.tagRequests.add(key, p.target.reference, digest)

	// After a HEAD request that was redirected, the client continues with a digest that we haven't seen.
	redirectedHead := p.open && p.r.Method == http.MethodHead
	if digest != "" || !redirectedHead {
		return
	}

	a := &registryRequest{
		handler: p.handler,
		target:  p.target,
		method:  http.MethodHead,
		out:     outgoing(p.r, p.target),
	}
	accept := a.out.Get("Accept")
	kept := keyOfManifest(ep, p.target, accept)
	if h := p.handler.manifests.get(kept, false, false); h != nil {
		p.handler.tagRequests.setDigest(key, p.target.reference, h.digest)
		return
	}

	release, ok := p.handler.tagRequests.slots.TryTake(ep.host, 1)
	if !ok {
		return // too many lookups are running, which ordinary pulls don't cause
	}

	// The lookup outlives the request by resolveDeadline at most.
	ctx := context.WithoutCancel(p.r.Context())
	go func() {
		defer release()
		ctx, cancel := context.WithTimeoutCause(ctx, resolveDeadline, origin.ErrTimeout)
		defer cancel()

		h, err := a.fetchShared(ctx, ep, kept, accept)
		if err == nil && h.digest != "" {
			a.handler.tagRequests.setDigest(key, a.target.reference, h.digest)
		}
	}()
}

// versionOf returns the tag of a request for a manifest.
func (p *pull) versionOf(ep endpoint, digest string, known manifestMetadata) string {
	if !p.target.byDigest() {
		return p.target.reference
	}
	return p.handler.tagRequests.tag(p.tagRequestKeyOf(ep), digest, known)
}

// recordRefusal records that a tag was refused because its version is withdrawn.
func (p *pull) recordRefusal(err error) {
	p.recordEvent(p.rule, func(e *event.Event) {
		e.Type, e.Status, e.Uncounted = event.ManifestFetch, refusalFor(err).status, event.Withdrawn
		e.Reference, e.Version = p.target.reference, p.target.reference
		p.setFuturePackage(e)
	})
}

// setFuturePackage handles an image that has no package yet. It attributes the event to the package that the image's collection
// will create.
func (p *pull) setFuturePackage(e *event.Event) {
	if p.rule.Package != nil {
		return
	}

	e.Package, e.PackageType = p.target.name, "docker"
	if packages := p.handler.firstPulls.packages; packages != nil {
		e.PackageID = packages.ID(p.rule.Collection, p.target.name)
	}
}

// recordFailure records that a manifest or a layer couldn't be pulled because its registry is down, denies
// access or has paused the gateway. err is not nil.
func (p *pull) recordFailure(err error) {
	clientLeft := p.r.Context().Err() != nil

	// A failed HEAD request for a layer isn't recorded, because ECR Public refuses HEAD even for layers that it serves
	// (aws/containers-roadmap#2671).
	stopsPull := p.target.kind == manifest || p.target.kind == blob && p.r.Method == http.MethodGet
	if !stopsPull || p.rule.Package == nil || clientLeft {
		return
	}

	// If the image allows private pulls, a denial only means that the client has to log in.
	status := refusalFor(err).status
	denied := (status == http.StatusUnauthorized || status == http.StatusForbidden) && !p.upstream.mayNeedCredentials()
	down := status >= 500 && status != http.StatusLoopDetected
	if !down && !denied && !isLimit(status) {
		return
	}

	p.recordEvent(p.rule, func(e *event.Event) {
		e.Type = event.ManifestFetch
		if p.target.kind == blob {
			e.Type = event.BlobFetch
		}
		e.Reference = p.target.reference
		e.Status = status
		e.OriginHost = p.upstream.endpoints[0].host
		e.Uncounted = event.Failed
	})
}
