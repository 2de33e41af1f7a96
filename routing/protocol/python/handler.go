// Package python serves package indexes with the simple repository API (PEP 503, PEP 691): the
// pages under /simple/ of a host.
//
// The gateway serves the index itself, with links to itself. If it redirected the index page,
// relative links would resolve at the origin, and no file requests would reach the gateway. A
// project's page is fetched from its origin's index, cached, and served with file links of the
// form /simple/PROJECT/FILE. A request for a file is redirected to the origin and counts as a
// download, with the version and tags in the file name. The gateway doesn't transfer the files
// themselves.
//
//	/simple/                       projects of the host
//	/simple/PROJECT/               files of a project, HTML or JSON
//	/simple/PROJECT/FILE           302 to the file at the origin
//	/simple/PROJECT/FILE.metadata  302 to its core metadata (PEP 658), if it exists
//	/simple/PROJECT/FILE.asc       302 to its signature, if it exists
//
// HEAD requests for the last three return the origin's response, because pip's fast-deps
// doesn't follow redirects of HEAD.
//
// If its origin is down, a cached page is served. Origins are not trusted: only http and https
// links to files with plain names are used.
//
// # What is recorded
//
// A file request is a binary-download, countable for GET. Metadata, signatures and project pages are index-fetch and never
// countable. Of the responses with a status of 400 and above, only failures of the origin and withdrawn files are recorded. The
// list of projects isn't recorded, because it has no owner.
package python

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

// Origins reports which origins are available. It must not block.
type Origins interface {
	// Up reports whether to send requests to an origin, given in the form that [origin.At] returns.
	Up(origin string) bool
}

// Options are the settings of a [Handler]. The zero value works.
type Options struct {
	// Transport sends requests to origins and follows no redirects. It reports the results to
	// Origins. If nil, [http.DefaultTransport] is used.
	Transport http.RoundTripper

	// Origins reports which origins are down. Nil: all are up.
	Origins Origins

	// Locate returns where a client is, for projects with mirrors. Nil: mirrors aren't used.
	Locate func(*http.Request) catalog.Place

	// TTL is how long a project's page is cached. Zero: 1 min.
	TTL time.Duration

	// CacheBytes is the approximate limit for the memory of cached pages. The most recently used
	// page is always kept. Zero: 64 MiB.
	CacheBytes int64

	Logger     *slog.Logger          // with its component set; nil: none
	Registerer prometheus.Registerer // nil: metrics are kept but not registered
}

// Handler serves the pages under /simple/. It is safe for concurrent use.
type Handler struct {
	opts    Options
	logger  *slog.Logger
	metrics *metrics
	client  *origin.Client
	cache   *cache
	lacking *origin.Cache[string, bool] // whether a mirror lacks a file that it lists, by URL
	links   *origin.Cache[linksKey, changedPage]
}

// projects are the methods of [table.Host] that the handler uses.
type projects interface {
	Name() string
	Python(normalizedProject string) *table.Rule
	PythonProjects() iter.Seq[*table.Rule]
}

// New returns a handler. Close ends its fetches.
func New(opts Options) *Handler {
	opts.Transport = cmp.Or(opts.Transport, http.DefaultTransport)
	if opts.TTL <= 0 {
		opts.TTL = time.Minute
	}
	if opts.CacheBytes <= 0 {
		opts.CacheBytes = 64 << 20
	}
	logger := cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	h := &Handler{
		opts:    opts,
		logger:  logger,
		client:  origin.NewClient(opts.Transport, origin.Policy{PerHost: maxPerHost}),
		cache:   newCache(opts.CacheBytes),
		lacking: origin.NewCache(origin.CacheOptions[string, bool]{Limit: maxMirrored, Timeout: checkWait}),
		links:   newLinksCache(),
	}
	h.metrics = newMetrics(opts.Registerer, h.cache)
	return h
}

// Close cancels all fetches and returns when they have ended. Waiting and later requests are
// served from the cache.
func (h *Handler) Close() error {
	h.cache.Close()
	h.lacking.Close()
	return nil
}

// ServeHTTP responds to a request whose path is /simple or starts with /simple/, with the
// Python projects of host.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request, host *table.Host, record table.RecordFunc) {
	h.serve(w, r, host, record)
}

func (h *Handler) serve(w http.ResponseWriter, r *http.Request, host projects, record table.RecordFunc) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		text(w, r, http.StatusMethodNotAllowed, "The package index only supports GET and HEAD.")
		return
	}
	if origin.Gateways(r.Header) == origin.MaxGateways {
		loopDetected(w, r)
		return
	}
	path, ok := strings.CutPrefix(r.URL.EscapedPath(), "/simple")
	if !ok || path != "" && path[0] != '/' {
		text(w, r, http.StatusNotFound, "The package index is at /simple/.")
		return
	}
	if path == "" {
		h.redirectToCanonical(w, r, "/simple/")
		return
	}
	if path == "/" {
		h.list(w, r, host)
		return
	}
	project, name, below := strings.Cut(path[1:], "/")
	rule, normal := find(host, project)
	switch {
	case rule == nil:
		text(w, r, http.StatusNotFound, "This index has no project with this name.")
	case !below || name == "" && project != normal:
		h.redirectToCanonical(w, r, projectPath(normal))
	case name == "":
		h.project(w, r, host, rule, record)
	default:
		h.file(w, r, host, rule, name, record)
	}
}

// find returns the rule of a project by its name in a path, and its normalized name. The rule is
// nil if the host doesn't have the project.
func find(host projects, escaped string) (*table.Rule, string) {
	name, err := url.PathUnescape(escaped)
	if err != nil {
		return nil, ""
	}
	normal, ok := normalized(name)
	if !ok {
		return nil, ""
	}
	rule := host.Python(normal)
	if rule == nil || rule.Package == nil || rule.Package.Index == nil {
		return nil, ""
	}
	return rule, normal
}

// redirectToCanonical redirects a client to the canonical URL of a page (PEP 503).
func (h *Handler) redirectToCanonical(w http.ResponseWriter, r *http.Request, path string) {
	if r.URL.RawQuery != "" {
		path += "?" + r.URL.RawQuery
	}
	redirect(w, r, http.StatusMovedPermanently, path)
}

// negotiateFormat selects the format of a page by the query parameter "format", which PEP 691
// defines for clients that can't set headers, or else by Accept. If no format is acceptable, it
// sends the response and returns noFormat.
func negotiateFormat(w http.ResponseWriter, r *http.Request) format {
	var f format
	if named := r.URL.Query().Get("format"); named != "" {
		// Query decoding turns "+" into a space. Undo that, because people type these content types without escaping the "+".
		f = formats[strings.ReplaceAll(strings.ToLower(named), " ", "+")]
	} else {
		f = negotiate(r.Header["Accept"])
	}
	if f == noFormat {
		w.Header().Set("Vary", "Accept")
		text(w, r, http.StatusNotAcceptable, acceptable)
	}
	return f
}

// list serves the list of projects. It isn't cached, because installers don't use it.
func (h *Handler) list(w http.ResponseWriter, r *http.Request, host projects) {
	f := negotiateFormat(w, r)
	if f == noFormat {
		return
	}
	render := listHTML
	if f == jsonV1 {
		render = listJSON
	}
	w.Header().Set("Cache-Control", h.cacheControl(false, nil))
	newBody(render(host.PythonProjects())).write(w, r, f)
}

// project serves the page of a project.
func (h *Handler) project(w http.ResponseWriter, r *http.Request, host projects, rule *table.Rule, record table.RecordFunc) {
	f := negotiateFormat(w, r)
	if f == noFormat {
		return
	}
	found, err := h.lookup(r, rule.Package, 0)
	if err != nil {
		h.fail(w, r, err, rule, record)
		return
	}
	v := found.snap.view(rule.Package, host.Name())
	if found.snap.missing && len(v.page.Files) == 0 {
		text(w, r, http.StatusNotFound, "The origin has no project with this name.")
		return
	}
	b := v.body(f)
	h.measure(found.key)
	w.Header().Set("Cache-Control", h.cacheControl(found.stale, rule.Package.Index.Mirrors))
	if found.stale {
		markStale(w, time.Since(found.checked))
	}
	status := b.write(w, r, f)
	record(rule, func(e *event.Event) {
		e.Type = event.IndexFetch
		e.Status = status
		e.OriginHost = found.snap.host
	})
}

// file redirects to a file, its metadata or its signature at the origin. For HEAD it returns the
// origin's response, because pip's fast-deps doesn't follow redirects of HEAD.
func (h *Handler) file(w http.ResponseWriter, r *http.Request, host projects, rule *table.Rule, escaped string, record table.RecordFunc) {
	name, err := url.PathUnescape(escaped)
	if err != nil || name == "" || strings.ContainsAny(name, "/\\") {
		text(w, r, http.StatusNotFound, "This project has no file with this name.")
		return
	}
	// Files in the catalog take precedence over the origin's page and don't need it, so they
	// are available while the origin's index is down.
	target := listedTarget(rule.Package, host.Name(), name)
	var stale time.Duration
	for _, maxAge := range []time.Duration{0, doubtAfter} {
		if target != nil {
			break
		}
		found, err := h.lookup(r, rule.Package, maxAge)
		if err != nil {
			h.fail(w, r, err, rule, record)
			return
		}
		v := found.snap.view(rule.Package, host.Name())
		h.measure(found.key)
		if found.stale {
			stale = time.Since(found.checked)
		}
		target = v.target(name)
	}
	if target == nil {
		text(w, r, http.StatusNotFound, "This project has no file with this name.")
		return
	}
	// Downloads through a cached redirect wouldn't be counted.
	w.Header().Set("Cache-Control", "no-store")
	if withdrawal := target.file.withdrawal; withdrawal != nil { // installers still use a yanked file that is pinned
		text(w, r, http.StatusGone, releases.Withdrawn(rule.Package, withdrawal))
		record(rule, func(e *event.Event) {
			target.describe(e)
			e.Status, e.Uncounted, e.OriginHost = http.StatusGone, event.Withdrawn, ""
		})
		return
	}
	if stale > 0 {
		markStale(w, stale)
	}
	target = h.avoidLackingMirror(r, target)
	status := http.StatusFound
	if r.Method == http.MethodHead {
		status = h.head(w, r, target.url)
	} else {
		status = h.Part(w, r, target.url)
	}
	if status < http.StatusBadRequest {
		record(rule, func(e *event.Event) {
			target.describe(e)
			e.Status = status
		})
	}
}

// headTimeout limits how long to wait for an origin's response to HEAD. pip gives up after 15
// s.
const headTimeout = 10 * time.Second

// fileHeaders are the response headers that describe a file.
var fileHeaders = []string{"Accept-Ranges", "Content-Encoding", "Content-Length", "Content-Range", "Content-Type", "Etag", "Last-Modified"}

// head responds to HEAD like the file's origin, and returns the status. If the origin doesn't
// respond, it redirects the client there, because the client may be able to reach it.
func (h *Handler) head(w http.ResponseWriter, r *http.Request, file string) int {
	ctx, cancel := context.WithTimeout(r.Context(), headTimeout)
	defer cancel()
	resp, err := h.client.Head(ctx, file, fileRequestHeader(r))
	if err != nil {
		redirect(w, r, http.StatusFound, file)
		return http.StatusFound
	}
	defer resp.Body.Close()
	describeFile(w, resp)
	w.WriteHeader(resp.StatusCode)
	return resp.StatusCode
}

// maxPart is the largest part of a file that the gateway transfers itself.
const maxPart = 1 << 20

// isSmallRange reports whether a request is for a part of limited size: bytes=FIRST-LAST or bytes=-LENGTH.
func isSmallRange(ranges []string) bool {
	if len(ranges) != 1 {
		return false
	}
	first, last, ok := strings.Cut(strings.TrimPrefix(ranges[0], "bytes="), "-")
	from, err := strconv.ParseInt(cmp.Or(first, "0"), 10, 64)
	to, failure := strconv.ParseInt(last, 10, 64)
	return ok && err == nil && failure == nil && to-from < maxPart
}

// Part proxies a request for a small range of a file, and returns the status. uv reads a wheel's metadata with such requests, and
// doesn't follow redirects for them. After a redirect, it would download the whole wheel twice. If the request isn't for a small
// range, or the origin doesn't return a range, Part redirects the client.
func (h *Handler) Part(w http.ResponseWriter, r *http.Request, file string) int {
	if !isSmallRange(r.Header["Range"]) {
		redirect(w, r, http.StatusFound, file)
		return http.StatusFound
	}
	ctx, cancel := context.WithTimeout(r.Context(), fetchTimeout)
	defer cancel()

	header := fileRequestHeader(r)
	header["Range"] = r.Header["Range"]
	resp, err := h.client.Get(ctx, file, header)
	if err != nil || resp.StatusCode != http.StatusPartialContent || resp.ContentLength > maxPart {
		if err == nil {
			resp.Body.Close()
		}
		redirect(w, r, http.StatusFound, file)
		return http.StatusFound
	}
	defer resp.Body.Close()
	describeFile(w, resp)
	w.WriteHeader(resp.StatusCode)
	_, _ = io.Copy(w, io.LimitReader(resp.Body, maxPart)) // the client notices if it is incomplete
	return resp.StatusCode
}

// describeFile copies the [fileHeaders] from an origin's response to the client's response.
func describeFile(w http.ResponseWriter, resp *http.Response) {
	for _, name := range fileHeaders {
		if values := resp.Header[name]; len(values) > 0 {
			w.Header()[name] = values
		}
	}
}

// redirect redirects a client.
func redirect(w http.ResponseWriter, r *http.Request, status int, location string) {
	w.Header().Set("Location", location)
	text(w, r, status, string(origin.AppendNotice(nil, location)))
}

// fail responds if a project's page is unavailable. It sends 503 with Retry-After rather than 502, because installers retry after
// a 503. It sends 502 only if the page is too large, when a retry wouldn't help. If the origin reports a loop (508), fail passes
// that status on, so that the gateways in the loop don't consider each other down.
func (h *Handler) fail(w http.ResponseWriter, r *http.Request, err error, rule *table.Rule, record table.RecordFunc) {
	if errors.Is(err, statusError(http.StatusLoopDetected)) {
		loopDetected(w, r)
		return
	}

	status, message := http.StatusServiceUnavailable, "The origin of this project can't be reached. Try again in a few seconds."
	if isTooLarge(err) {
		status = http.StatusBadGateway
		message = "The index of this project is too large: " + err.Error() + ". Its maintainers must remove old files from it."
	} else {
		w.Header().Set("Retry-After", strconv.Itoa(int(retryAfter/time.Second)))
	}

	if r.Context().Err() == nil {
		record(rule, func(e *event.Event) {
			e.Type, e.Status, e.Uncounted = event.IndexFetch, status, event.Failed
			if u, err := url.Parse(rule.Package.Index.RepositoryURL); err == nil {
				e.OriginHost = u.Host
			}
		})
	}
	text(w, r, status, message)
}

func loopDetected(w http.ResponseWriter, r *http.Request) {
	text(w, r, http.StatusLoopDetected, "The origin of this project is this index itself.")
}

// cacheControl returns a Cache-Control value that lets other caches keep a page as long as our cache does. A shared cache may be
// used from several countries, so it must not store pages of projects with mirrors.
func (h *Handler) cacheControl(stale bool, mirrors []catalog.Mirror) string {
	scope := "public"
	switch {
	case stale:
		return "no-cache"
	case len(mirrors) > 0:
		scope = "private"
	}
	return scope + ", max-age=" + strconv.Itoa(int(h.opts.TTL/time.Second))
}

// markStale marks a response as outdated (RFC 7234 section 5.5.1), with its age.
func markStale(w http.ResponseWriter, age time.Duration) {
	w.Header().Set("Warning", `110 tallygate "Response is Stale"`)
	w.Header().Set("Age", strconv.Itoa(int(age/time.Second)))
}

// text responds in plain text.
func text(w http.ResponseWriter, r *http.Request, status int, message string) {
	h := w.Header()
	h.Set("Content-Type", "text/plain; charset=utf-8")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Length", strconv.Itoa(len(message)+1))
	w.WriteHeader(status)
	if r.Method != http.MethodHead {
		_, _ = w.Write([]byte(message + "\n")) // fails only if the client has disconnected
	}
}
