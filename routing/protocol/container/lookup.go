package container

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

// Errors of [Handler.AskDigest] and the related methods. Any other error describes why the registry couldn't be queried.
var (
	ErrMissing    = errors.New("the registry doesn't have it")
	ErrDenied     = errors.New("the registry refuses access")
	ErrLimited    = errors.New("the registry's rate limit is reached")
	ErrNoPassword = errors.New("no password is stored for the registry")
)

// Head is a registry's response to a HEAD request for a manifest.
type Head struct {
	Digest string // empty if the registry didn't send a valid digest
	Single bool   // the content type shows that the manifest isn't an image index
}

// AskDigest asks an image's first registry for the digest of a tag or, if reference is a digest, whether that manifest exists.
// The parameter "as" names the owner whose stored credential is used. If it is empty, the request is anonymous. AskDigest
// bypasses the cache, and uses HEAD, which registries don't count as a pull.
func (h *Handler) AskDigest(ctx context.Context, image *catalog.Image, as, reference string) (Head, error) {
	resp, err := h.lookUpManifest(ctx, image, as, http.MethodHead, reference)
	if err != nil {
		return Head{}, err
	}
	defer discard(resp)

	kind := resp.Header.Get("Content-Type")
	isWebPage := digestOf(resp) == "" && strings.HasPrefix(kind, "text/html") // of a host that isn't a registry
	if isWebPage {
		return Head{}, ErrMissing
	}
	return Head{Digest: digestOf(resp), Single: strings.Contains(kind, ".manifest.v")}, nil
}

// AskPlatforms is like [Handler.AskDigest], but reads an index, and returns the digests of its images. It leaves
// out attestations, which pulls don't need.
func (h *Handler) AskPlatforms(ctx context.Context, image *catalog.Image, as, reference string) (digests []string, err error) {
	resp, err := h.lookUpManifest(ctx, image, as, http.MethodGet, reference)
	if err != nil {
		return nil, err
	}
	defer discard(resp)

	var index struct {
		Manifests []struct {
			Digest   string
			Platform struct{ OS string }
		}
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxManifest)).Decode(&index); err != nil {
		return nil, errors.New("it sent an invalid manifest")
	}

	for _, m := range index.Manifests {
		if m.Platform.OS != "unknown" {
			digests = append(digests, m.Digest)
		}
	}
	return digests, nil
}

func (h *Handler) lookUpManifest(ctx context.Context, image *catalog.Image, as, method, reference string) (*http.Response, error) {
	if !validTag.MatchString(reference) && !validDigest(reference) {
		return nil, ErrMissing
	}
	return h.lookUp(ctx, image, as, method, target{kind: manifest, name: image.Repository, reference: reference})
}

// AskTags is like [Handler.AskDigest], but returns the first page of the image's tags.
func (h *Handler) AskTags(ctx context.Context, image *catalog.Image, as string) ([]string, error) {
	resp, err := h.lookUp(ctx, image, as, http.MethodGet, target{kind: tags, name: image.Repository})
	if err != nil {
		return nil, err
	}
	defer discard(resp)

	var list struct{ Tags []string }
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxList)).Decode(&list); err != nil {
		return nil, errors.New("it sent an invalid list of tags")
	}
	return list.Tags, nil
}

// lookUp returns a successful response of an image's first registry.
func (h *Handler) lookUp(ctx context.Context, image *catalog.Image, as, method string, t target) (*http.Response, error) {
	a := &registryRequest{
		handler: h,
		target:  t,
		method:  method,
		out: http.Header{
			"User-Agent":      {userAgent},
			"Accept":          {anyManifest},
			"Accept-Encoding": {"identity"},
			"Via":             {origin.Via(nil)},
		},
	}
	ep := resolve(image.Registry, image.Repository, image.PlainHTTP)

	if as != "" {
		found := false
		if h.vault != nil {
			a.credential, found = h.vault.Credential(as, ep.host)
		}
		forbidden := image.ServeStored && !a.credential.ServePrivate
		if !found || forbidden {
			return nil, ErrNoPassword
		}
		a.token = clientToken{kind: tokenGateway}
	}

	resp, err := a.fetchFrom(ctx, ep)
	if err == nil {
		// Some registries redirect to their storage, even for manifests that they don't have.
		resp, err = h.followStorage(resp)
	}
	if err == nil && resp.StatusCode == http.StatusOK {
		return resp, nil
	}

	if err == nil {
		err = refusalOf(resp, t, ep)
		discard(resp)
	}
	return nil, lookupError(err)
}

// lookupError translates the error of a request to a registry, which may be nil, to [ErrMissing] and the like.
func lookupError(err error) error {
	if err == nil {
		return nil
	}

	var certificate *tls.CertificateVerificationError
	var handshake *origin.HandshakeError
	var connection *net.OpError
	e := refusalFor(err)
	switch {
	case e.status == http.StatusNotFound:
		return ErrMissing
	case e.status == http.StatusUnauthorized, e.status == http.StatusForbidden:
		return ErrDenied
	case isLimit(e.status):
		return ErrLimited
	case errors.As(err, &certificate):
		return &causedError{e.message + ": " + certificate.Err.Error(), certificate}
	case errors.As(err, &handshake):
		return fmt.Errorf("%s: %w", e.message, handshake)
	case errors.As(err, &connection) && !errors.Is(err, origin.ErrPrivateAddress):
		return fmt.Errorf("%s: %w", e.message, connection)
	default:
		return errors.New(e.message)
	}
}

// causedError has a cause whose text it doesn't repeat in full.
type causedError struct {
	text  string
	cause error
}

func (e *causedError) Error() string { return e.text }
func (e *causedError) Unwrap() error { return e.cause }

// followStorage follows a redirect that clients would follow. Other servers get no credentials.
func (h *Handler) followStorage(resp *http.Response) (*http.Response, error) {
	if !origin.IsRedirect(resp.StatusCode) {
		return resp, nil
	}
	defer discard(resp)

	next, err := origin.Next(resp)
	if err != nil {
		return nil, fmt.Errorf("follow the registry's redirect: %w", err)
	}
	return follow(h.pauses.as(0), next, maxRedirects, nil)
}

// ownPull returns a pull of t from a package's image that the gateway makes for itself, without a client.
func (h *Handler) ownPull(pkg *catalog.Package, method string, t target) *pull {
	t.name = pkg.Image.PublicName()
	p := &pull{
		handler: h,
		target:  t,
		onward: registryRequest{
			handler: h,
			target:  t,
			method:  method,
			owner:   pkg.Owner,
			out:     http.Header{"User-Agent": {userAgent}, "Via": {origin.Via(nil)}},
		},
	}
	p.upstream, _ = upstreamOf(&table.Rule{Package: pkg}, t.name)

	if p.upstream.stored && h.vault != nil {
		cr, ok := h.vault.Credential(pkg.Owner, p.upstream.endpoints[0].host)
		if ok && cr.ServePrivate {
			p.onward.token = clientToken{kind: tokenGateway}
			p.onward.credential = cr
			p.upstream.endpoints = p.upstream.endpoints[:1]
		}
	}
	return p
}

// Digest returns the digest that a tag of a package's image has at its registry.
func (h *Handler) Digest(ctx context.Context, pkg *catalog.Package, tag string) (string, error) {
	p := h.ownPull(pkg, http.MethodHead, target{kind: manifest, reference: tag})
	p.onward.out.Set("Accept", anyManifest)

	digest, err := p.fetchDigest(ctx)
	if err == nil && digest == "" {
		return "", badAnswer("it doesn't tell the digest of a tag")
	}
	return digest, err
}
