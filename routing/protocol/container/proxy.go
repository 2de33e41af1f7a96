package container

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/routing/origin"
)

// wholeTimeout is the time limit for responses that are read completely: all except blobs.
const wholeTimeout = 60 * time.Second

// proxy forwards a registry's response to one client.
func (p *pull) proxy() error {
	ctx, cancel := context.WithCancelCause(p.r.Context())
	defer cancel(nil)
	timer := time.AfterFunc(wholeTimeout, func() { cancel(origin.ErrTimeout) })
	defer timer.Stop()

	resp, ep, err := p.fetch(ctx)
	if err != nil {
		return err
	}
	defer discard(resp)

	switch {
	case origin.IsRedirect(resp.StatusCode):
		return p.forwardRedirect(resp, ep)
	case resp.StatusCode == http.StatusOK, resp.StatusCode == http.StatusNotModified:
		// Forwarded below.
	case resp.StatusCode == http.StatusPartialContent && p.target.kind == blob:
		if p.onward.out["Range"] == nil {
			return badAnswer("it sent a partial blob that was not requested")
		}
	default:
		return refusalOf(resp, p.target, p.onward.at)
	}

	empty := p.r.Method == http.MethodHead || resp.StatusCode == http.StatusNotModified
	if p.target.kind != blob {
		return p.proxyWhole(ctx, resp, ep, empty)
	}

	// Each read of a blob has its own time limit.
	inTime := timer.Stop()
	if !inTime {
		return origin.ErrTimeout
	}
	return p.proxyBlob(resp, ep, empty)
}

// proxyWhole reads a manifest or a list completely, and then forwards it. empty is true if the
// response has no body.
func (p *pull) proxyWhole(ctx context.Context, resp *http.Response, ep endpoint, empty bool) error {
	isManifest := p.target.kind == manifest
	if isManifest && resp.StatusCode == http.StatusOK {
		if err := p.target.checkHeader(resp); err != nil {
			return err
		}
	}

	var body []byte
	if !empty {
		limit := int64(maxList)
		if isManifest {
			limit = maxManifest
		}
		buf, release, err := p.handler.buffers.read(ctx, ep.host, resp.Body, resp.ContentLength, limit)
		if err != nil {
			return unreadable(err)
		}
		defer release()
		body = buf.Bytes()
	}

	var err error
	length := resp.ContentLength
	if isManifest {
		err = p.learnFrom(resp, ep, body, empty)
	} else {
		link := rewriteLinks(resp.Header["Link"], resp.Request.URL, p.onward.at.repository, p.target.name)
		if link != "" {
			p.w.Header().Set("Link", link)
		}

		renamed := p.onward.at.repository != p.target.name
		if renamed || p.withdrawals() != nil {
			length = -1 // the rewritten list may have another length
			if p.target.kind == tags && !empty {
				body, err = p.listedTags(body)
			}
		}
	}
	if err != nil {
		return err
	}

	if empty {
		p.writeHeader(resp, length)
		return nil
	}
	p.writeHeader(resp, int64(len(body)))
	_ = p.write(body) // an error affects only this client
	return nil
}

// fetch returns the response of the first endpoint that has no error. Redirects within the registry have already been followed.
func (p *pull) fetch(ctx context.Context) (resp *http.Response, from endpoint, err error) {
	fetchFrom := p.onward.fetchFrom
	if p.onward.mayShareRedirect() {
		fetchFrom = p.onward.fetchLayer
	}

	_, err = p.tryEach(ctx, func(ep endpoint, unreached error) (err error) {
		if unreached != nil {
			return unreached
		}

		from = ep
		resp, err = fetchFrom(ctx, ep)
		if err != nil || resp.StatusCode < http.StatusBadRequest {
			return err
		}
		defer discard(resp)
		return refusalOf(resp, p.target, p.onward.at)
	})
	return resp, from, err
}

// forwardRedirect gives a registry's own redirect to the client: to its storage, or to
// another registry.
func (p *pull) forwardRedirect(resp *http.Response, ep endpoint) error {
	_, location, err := origin.Location(resp)
	if err != nil {
		return badAnswer("%w", err)
	}
	p.redirect(resp.StatusCode, location, ep)
	return nil
}

// learnFrom checks, remembers and records a manifest.
func (p *pull) learnFrom(resp *http.Response, ep endpoint, body []byte, empty bool) error {
	digest := digestOf(resp)
	if !empty {
		var err error
		digest, err = p.target.verify(resp, body)
		if err != nil {
			return err
		}
	}
	if err := p.recheck(ep, digest); err != nil {
		return err
	}

	if p.target.byDigest() && digestOf(resp) == "" {
		resp.Header.Set("Docker-Content-Digest", p.target.reference) // clients need the digest for their next requests
	}
	p.onward.learn(ep, &cachedManifest{digest: digest, header: resp.Header, body: body})
	p.record(resp.StatusCode, digest, ep)
	return nil
}

// writeHeader forwards the status and header of a registry's response.
func (p *pull) writeHeader(resp *http.Response, length int64) {
	header := p.w.Header()
	for name, values := range headerOf(resp, "") {
		if name != "Cache-Control" || !p.private {
			header[name] = values
		}
	}
	if p.hasMirrors() && !p.private {
		header["Cache-Control"] = onlyClient
	}

	if resp.StatusCode == http.StatusNotModified {
		delete(header, "Content-Type")
	} else if length >= 0 {
		header.Set("Content-Length", strconv.FormatInt(length, 10))
	}

	p.handler.metrics.answers.WithLabelValues(p.target.kind.String(), "proxied").Inc()
	p.w.WriteHeader(resp.StatusCode)
}

// proxyBlob streams a blob from a registry that doesn't redirect to its storage.
func (p *pull) proxyBlob(resp *http.Response, ep endpoint, empty bool) error {
	got := digestOf(resp)
	if contradicts(got, p.target.reference) {
		return badAnswer("it has %.80q for this digest", got)
	}

	p.record(resp.StatusCode, "", ep)

	encoding := resp.Header["Content-Encoding"]
	if len(encoding) > 0 && resp.StatusCode != http.StatusNotModified {
		p.w.Header()["Content-Encoding"] = encoding
	}
	p.writeHeader(resp, resp.ContentLength)
	if empty {
		return nil
	}

	if err := p.stream(resp); err != nil {
		// The status has already been sent, so breaking the connection is the only way to tell the client that the blob is
		// incomplete.
		p.handler.loggerFor(p.r).Debug("blob transfer interrupted", "repository", p.target.name, "digest", p.target.reference, "origin", ep.host, "err", err)
		p.handler.metrics.cut.Inc()
		panic(http.ErrAbortHandler)
	}
	return nil
}

// stream copies a body through one small buffer.
func (p *pull) stream(resp *http.Response) error {
	chunk, _ := p.handler.buffers.chunks.Get().(*[chunkSize]byte)
	defer p.handler.buffers.chunks.Put(chunk)

	var sent int64
	for {
		n, err := resp.Body.Read(chunk[:])
		if n > 0 {
			sent += int64(n)
			if sent > maxBlob {
				return fmt.Errorf("%w: over %d bytes", errTooLong, int64(maxBlob))
			}
			if err := p.write(chunk[:n]); err != nil {
				return fmt.Errorf("client: %w", err)
			}
			p.handler.metrics.streamed.Add(float64(n))
		}

		switch {
		case err == io.EOF && resp.ContentLength >= 0 && sent != resp.ContentLength:
			return fmt.Errorf("%w: %d bytes of %d", errTooShort, sent, resp.ContentLength)
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}
	}
}
