package container

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/distribution/reference"

	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

// images are the methods of [table.Host] that a request uses.
type images interface {
	Image(publicName string) *table.Rule
	HasPrivateImages() bool
	HasRoute(path string) bool
	Owner() string
	PrivateRegistries() []table.PrivateRegistry
}

// ServeHTTP responds to a request for a path under /v2/ of a host that serves images, and for
// [TokenPath] of a host with images that allow private pulls. record is called at most once,
// before the response is written. Like [net/http/httputil.ReverseProxy], it panics with
// [http.ErrAbortHandler] if a response can't be completed after it has started.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request, host *table.Host, record table.RecordFunc) {
	h.serve(w, r, host, record)
}

func (h *Handler) serve(w http.ResponseWriter, r *http.Request, host images, record table.RecordFunc) {
	header := w.Header()
	header.Set("Docker-Distribution-Api-Version", "registry/2.0")
	// Blobs come from registries that owners choose, so browsers must not interpret them.
	header.Set("X-Content-Type-Options", "nosniff")

	if path := r.URL.EscapedPath(); (path == TokenPath || path == ReservedTokenPath) && host.HasPrivateImages() {
		h.serveLogin(w, r, host)
		return
	}
	t, err := parsePath(r.URL.EscapedPath())
	switch {
	case err != nil && readOnly(r.Method):
	case !readOnly(r.Method):
		e := refuse(http.StatusMethodNotAllowed, codeUnsupported, "pushing images is not supported")
		e.set("Allow", "GET, HEAD")
		err = e
	case origin.Gateways(r.Header) == origin.MaxGateways:
		err = refuse(http.StatusLoopDetected, codeUnavailable, "the registry of this image is this gateway itself")
	default:
		err = h.answer(w, r, t, host, record)
	}
	if err == nil {
		return
	}
	e := refusalFor(err)
	if e.status == http.StatusUnauthorized {
		e.set("Www-Authenticate", h.challengeFor(r, t, host))
	}
	h.metrics.answers.WithLabelValues(t.kind.String(), strings.ToLower(e.code)).Inc()
	h.loggerFor(r).DebugContext(r.Context(), "image request failed", "kind", t.kind.String(), "repository", t.name,
		"reference", t.reference, "status", e.status, "err", err)
	e.write(w, r)
}

// answer serves one endpoint.
func (h *Handler) answer(w http.ResponseWriter, r *http.Request, t target, host images, record table.RecordFunc) error {
	if t.kind == apiBase {
		// Clients check here, and some only here, whether they have to log in. On hosts with
		// private images they do; without credentials, they then get an anonymous token. On
		// other hosts, clients see no authentication.
		if host.HasPrivateImages() {
			if p, ok := bearerOf(r); !ok || p.kind == tokenRefresh {
				return refuse(http.StatusUnauthorized, codeUnauthorized, "authentication required")
			}
		}
		header := w.Header()
		header.Set("Content-Type", "application/json; charset=utf-8")
		header.Set("Content-Length", "2")
		h.metrics.answers.WithLabelValues(t.kind.String(), "ok").Inc()
		w.WriteHeader(http.StatusOK)
		if r.Method == http.MethodGet {
			_, _ = w.Write([]byte("{}"))
		}
		return nil
	}
	return h.pull(w, r, t, host.Image(t.name), record)
}

func readOnly(method string) bool { return method == http.MethodGet || method == http.MethodHead }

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

	// checked is the digest of the requested tag, if it was compared with withdrawn versions.
	checked string

	// noDeadlines is true once w has turned out to have none.
	noDeadlines bool
}

// pull serves a request for something in a repository.
func (h *Handler) pull(w http.ResponseWriter, r *http.Request, t target, rule *table.Rule, record table.RecordFunc) error {
	registries, ok := upstreamOf(rule, t.name)
	if !ok {
		return refuse(http.StatusNotFound, codeNameUnknown, "repository name not known to registry")
	}
	registries.own = registries.endpoints[0]
	p := &pull{
		handler: h, w: w, r: r, target: t, rule: rule, recordEvent: record, upstream: registries,
		onward: registryRequest{handler: h, target: t, method: r.Method, owner: registries.owner},
	}
	if t.kind == tags || t.kind == referrers {
		p.onward.query = r.URL.RawQuery
	}
	if t.kind == manifest && !t.byDigest() {
		w.Header()["Vary"] = varyAccept
	}
	if registries.mayNeedCredentials() {
		if err := p.present(); err != nil {
			return err
		}
		w.Header().Set("Vary", "Accept, Authorization")
		p.private = p.onward.authenticated()
	}
	if p.private {
		w.Header().Set("Cache-Control", "private, no-store")
		p.upstream.endpoints = registries.endpoints[:1]
	} else if p.hasMirrors() || len(registries.endpoints) > 1 {
		p.addMirrors()
		p.prefer()
	}
	var err error
	if pkg := rule.Package; pkg != nil && len(pkg.Withdrawn) > 0 {
		err = p.avoidWithdrawn()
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
	first, shared := p.upstream.endpoints[0], p.target.kind == manifest && !p.private
	if shared && p.serveCached() {
		return nil
	}
	redirect, err := p.mayRedirect(first)
	if redirect && p.mayLack(first) && !p.has(first) {
		return p.serveFromNext()
	}
	if redirect {
		p.open = true
		p.redirect(http.StatusFound, first.url(p.target.rest()), first)
		return nil
	}
	p.unreached = err
	p.onward.out = outgoing(p.r, p.target)
	if shared {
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
	case p.target.kind == manifest && p.handler.manifests.needToken.Contains(ep):
		return false, nil // the next request to the registry shows whether that has changed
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

// upstream contains the registries of a rule's images.
type upstream struct {
	endpoints        []endpoint // in the order of preference, never empty
	own              endpoint   // the image's own registry; set for requests of clients
	mirrors          []endpoint // those that may lack images which the next ones have
	owner            string
	alwaysProxy      bool
	credentialPolicy credentialPolicy // of the first endpoint; the others only get anonymous requests
	stored           bool             // clients with a gateway token pull from the first endpoint with stored credentials
}

// credentialPolicy specifies whether clients' credentials may be sent to a registry, and to which
// token server.
type credentialPolicy struct {
	allowed   bool
	tokenHost string // as the owner names it; may be empty
}

// upstreamOf returns the registries of a rule, which may be nil. In a collection, images have the same
// name there.
func upstreamOf(rule *table.Rule, name string) (upstream, bool) {
	if rule == nil {
		return upstream{}, false
	}
	if c := rule.Collection; c != nil && rule.Package == nil {
		return upstream{
			endpoints:        []endpoint{resolve(c.Registry, name, c.PlainHTTP)},
			owner:            c.Owner,
			alwaysProxy:      c.AlwaysProxy,
			credentialPolicy: credentialPolicy{c.AllowPrivatePulls, c.TokenHost},
			stored:           c.ServeStored,
		}, true
	}
	if rule.Package == nil || rule.Package.Image == nil {
		return upstream{}, false
	}
	image := rule.Package.Image
	s := upstream{
		endpoints:        make([]endpoint, 0, 1+len(image.FailoverRegistries)),
		owner:            rule.Package.Owner,
		alwaysProxy:      image.AlwaysProxy,
		credentialPolicy: credentialPolicy{image.AllowPrivatePulls, image.TokenHost},
		stored:           image.ServeStored,
	}
	s.endpoints = append(s.endpoints, resolve(image.Registry, image.Repository, image.PlainHTTP))
	for _, host := range image.FailoverRegistries {
		copied := resolve(host, image.Repository, image.PlainHTTP)
		if official, ok := officialCopy(image, copied); ok {
			s.endpoints, s.mirrors = append(s.endpoints, official), append(s.mirrors, official)
		}
		s.endpoints = append(s.endpoints, copied)
	}
	return s, true
}

// mayNeedCredentials reports whether pulls may need credentials.
func (s *upstream) mayNeedCredentials() bool { return s.credentialPolicy.allowed || s.stored }

func (p *pull) hasMirrors() bool {
	return p.rule.Package != nil && len(p.rule.Package.Image.Mirrors) > 0
}

// endpoint is one repository at one registry.
type endpoint struct {
	scheme     string // https, or http where an operator allowed it
	host       string // host[:port]
	repository string
}

// registry returns the endpoint without its repository.
func (e endpoint) registry() endpoint { return endpoint{scheme: e.scheme, host: e.host} }

// root returns the registry's scheme and host.
func (e endpoint) root() string { return e.scheme + "://" + e.host }

// url returns the URL of a path in the repository, or in the registry's API if there is no
// repository. rest is escaped.
func (e endpoint) url(rest string) string {
	if e.repository == "" {
		return e.scheme + "://" + e.host + "/v2/" + rest
	}
	return e.scheme + "://" + e.host + "/v2/" + e.repository + "/" + rest
}

// resolve returns the endpoint of a repository by the names that people use.
func resolve(host, name string, plainHTTP bool) endpoint {
	host = strings.ToLower(strings.TrimSuffix(host, "/"))
	e := endpoint{scheme: "https", host: host, repository: name}
	if known, ok := registries[host]; ok {
		e.host = known.host
		if known.namespace != "" && strings.IndexByte(name, '/') < 0 {
			e.repository = known.namespace + "/" + name
		}
	} else if plainHTTP {
		e.scheme = "http"
	}
	return e
}

// kind is an endpoint of the registry API.
type kind uint8

// The read endpoints of the distribution specification.
const (
	apiBase   kind = iota + 1 // end-1: /v2/
	manifest                  // end-3
	blob                      // end-2
	tags                      // end-8
	referrers                 // end-12
)

// String returns the kind as a label of metrics.
func (k kind) String() string {
	return [...]string{"other", "base", "manifest", "blob", "tags", "referrers"}[k]
}

// target is a parsed path under /v2/.
type target struct {
	kind      kind
	name      string // the repository, as the client calls it
	reference string // of manifests: a tag or a digest; of blobs and referrers: a digest
}

// byDigest reports whether the reference is a digest. A tag has no colon.
func (t target) byDigest() bool { return strings.IndexByte(t.reference, ':') >= 0 }

// rest returns the path after the repository, for a request to a registry. Tags and digests need no
// escaping.
func (t target) rest() string {
	switch t.kind {
	case manifest:
		return "manifests/" + t.reference
	case blob:
		return "blobs/" + t.reference
	case referrers:
		return "referrers/" + t.reference
	default:
		return "tags/list"
	}
}

// maxPath is the length of the longest accepted path, in bytes. A valid name (255 bytes) and
// reference fit even if every byte is escaped.
const maxPath = 2048

// parsePath splits an escaped path. Names and references are checked with the grammar of
// package reference, so that they can't change the meaning of a URL: no "..", no empty segment,
// no escaped slash.
func parsePath(escaped string) (target, error) {
	if escaped == "/v2" || escaped == "/v2/" {
		return target{kind: apiBase}, nil
	}
	rest, ok := strings.CutPrefix(escaped, "/v2/")
	if !ok {
		return target{}, refuse(http.StatusNotFound, codeUnsupported, "the registry API has no such path")
	}
	if len(rest) > maxPath {
		return target{}, refuse(http.StatusBadRequest, codeNameInvalid, "repository name or reference is too long")
	}
	if strings.IndexByte(rest, '%') >= 0 {
		// Some clients escape the colon of a digest. An escaped slash would
		// make one segment two.
		if strings.Contains(strings.ToLower(rest), "%2f") {
			return target{}, refuse(http.StatusBadRequest, codeNameInvalid, "the repository name must not contain an escaped slash")
		}
		decoded, err := url.PathUnescape(rest)
		if err != nil {
			return target{}, refuse(http.StatusBadRequest, codeNameInvalid, "invalid escape sequence in the path")
		}
		rest = decoded
	}
	if rest == "_catalog" {
		return target{}, refuse(http.StatusNotFound, codeUnsupported, "this registry does not list its repositories")
	}

	t, ok := splitPath(rest)
	if !ok {
		return target{}, refuse(http.StatusNotFound, codeUnsupported, "the registry API has no such path")
	}
	if !validName(t.name) {
		return target{}, refuse(http.StatusBadRequest, codeNameInvalid, "invalid repository name")
	}
	switch {
	case t.kind == tags:
	case t.kind == manifest && !t.byDigest():
		if !validTag.MatchString(t.reference) {
			return target{}, refuse(http.StatusNotFound, codeManifestUnknown, "invalid tag")
		}
	case !validDigest(t.reference):
		return target{}, refuse(http.StatusBadRequest, codeDigestInvalid, "invalid digest")
	}
	return t, nil
}

// splitPath parses a path from its end, because a repository can have segments named "manifests" or
// "blobs".
func splitPath(path string) (target, bool) {
	if name, ok := strings.CutSuffix(path, "/tags/list"); ok {
		return target{kind: tags, name: name}, true
	}
	head, ref, ok := cutLast(path)
	if !ok {
		return target{}, false
	}
	name, word, ok := cutLast(head)
	if !ok {
		return target{}, false
	}
	t := target{name: name, reference: ref}
	switch word {
	case "manifests":
		t.kind = manifest
	case "blobs":
		t.kind = blob
	case "referrers":
		t.kind = referrers
	default:
		return target{}, false
	}
	return t, true
}

func cutLast(path string) (before, after string, ok bool) {
	i := strings.LastIndexByte(path, '/')
	if i < 0 {
		return "", path, false
	}
	return path[:i], path[i+1:], true
}

// validName checks a repository's name: path components of lower-case letters and digits, separated by
// one dot, one or two underscores or any number of dashes.
func validName(name string) bool {
	return len(name) <= reference.RepositoryNameTotalLengthMax && nameGrammar.MatchString(name)
}

var (
	nameGrammar   = regexp.MustCompile(`^[a-z0-9]+(?:(?:[./]|__?|-+)[a-z0-9]+)*$`)
	validTag      = regexp.MustCompile("^(?:" + reference.TagRegexp.String() + ")$")
	digestGrammar = regexp.MustCompile("^(?:" + reference.DigestRegexp.String() + ")$")
)

// maxDigest is the length of the longest accepted digest, in bytes: the hex of SHA-512 and a long
// name of the algorithm.
const maxDigest = 256

// validDigest accepts any algorithm of the grammar, because a registry may support more, but
// checks the length for known ones. The image specification requires lower case for the
// algorithm's name, which the grammar of references doesn't.
func validDigest(digest string) bool {
	algorithm, encoded, _ := strings.Cut(digest, ":")
	switch algorithm {
	case "sha256":
		return len(encoded) == 64 && lowerHex(encoded)
	case "sha512":
		return len(encoded) == 128 && lowerHex(encoded)
	}
	return len(digest) <= maxDigest && algorithm == strings.ToLower(algorithm) && digestGrammar.MatchString(digest)
}

func lowerHex(s string) bool {
	return strings.Trim(s, "0123456789abcdef") == ""
}
