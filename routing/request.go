package routing

import (
	"cmp"
	"log/slog"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/npm"
	"github.com/tallygate/tallygate/routing/protocol/pixel"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/source"
	"github.com/tallygate/tallygate/routing/table"
)

// clientRequest is a request with data about its client, and the response's status.
type clientRequest struct {
	gateway *Gateway
	w       http.ResponseWriter
	r       *http.Request
	now     time.Time
	client  source.Client
	path    string // escaped, as requested
	query   string // raw, without "?"
	tracked bool   // false: nothing is recorded
	kind    kind
	status  int
}

// destination is where a request is served.
type destination struct {
	table *table.Table
	host  *table.Host // nil for unknown hosts and the base domain
}

// request is the state of a request. It is reused, so it must not be used after ServeHTTP returns.
type request struct {
	clientRequest
	destination
	match table.Match

	// download is the event of a redirect. It is reused because it would be a fifth of a request's
	// memory.
	download event.Event

	notice []byte // the body of a redirect
}

// ServeHTTP serves a request. The status for a malformed request is never 5xx.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	rq := g.begin(w, r)
	// Deferred, because a handler aborts a response that has started with a panic.
	defer g.served(rq)

	serve := g.find(rq)
	serve(g, rq)
}

func (g *Gateway) begin(w http.ResponseWriter, r *http.Request) *request {
	g.metrics.inFlight.Add(1)
	rq := g.requests.Get().(*request)
	rq.gateway, rq.w, rq.r, rq.now = g, w, r, g.opts.Now()
	return rq
}

// read sets the data of the client's request.
func (rq *clientRequest) read() {
	rq.client = rq.gateway.source.Resolve(rq.r)
	rq.path, rq.query = target(rq.r)
	rq.tracked = !source.OptedOut(rq.r.Header)
}

// target returns the escaped path and raw query of a request, exactly as the client sent them:
// [url.URL] would decode and encode them again, but an origin may distinguish "%2F" from "/".
// Bytes that are invalid in a URL are percent-encoded.
func target(r *http.Request) (path, query string) {
	uri := r.RequestURI
	if uri == "" || uri[0] != '/' {
		// An absolute-form target (RFC 9112 section 3.2.2), "*", or a request that wasn't received
		// over a connection.
		if r.URL == nil {
			return "", ""
		}
		return clean(r.URL.EscapedPath(), &pathBytes), clean(r.URL.RawQuery, &queryBytes)
	}
	path, query, _ = strings.Cut(uri, "?")
	return clean(path, &pathBytes), clean(query, &queryBytes)
}

// byteSet is a set of bytes.
type byteSet [256]bool

// pathBytes, queryBytes and locationBytes are the bytes that are not encoded. They include some
// that RFC 3986 doesn't allow ("|", "[", "]"), because browsers send them and origins accept them.
// None of them can end a header line, an attribute or a component of the URL.
var (
	pathBytes     = printableExcept(`"#<>?\^` + "`{}")
	queryBytes    = printableExcept(`"#<>`)
	locationBytes = printableExcept(`"<>\^` + "`{}")
)

func printableExcept(not string) (s byteSet) {
	for c := byte('!'); c <= '~'; c++ {
		s[c] = strings.IndexByte(not, c) < 0
	}
	return s
}

// clean percent-encodes the bytes of s that are not in keep. It only allocates if there are any.
func clean(s string, keep *byteSet) string {
	for i := 0; i < len(s); i++ {
		if !keep[s[i]] {
			return encode(s, i, keep)
		}
	}
	return s
}

func encode(s string, from int, keep *byteSet) string {
	const hex = "0123456789ABCDEF"
	b := make([]byte, from, len(s)+16)
	copy(b, s)
	for i := from; i < len(s); i++ {
		if c := s[i]; keep[c] {
			b = append(b, c)
		} else {
			b = append(b, '%', hex[c>>4], hex[c&15])
		}
	}
	return string(b)
}

// server responds to a request.
type server func(*Gateway, *request)

// find returns what serves a request, in the order of the kinds on one host: npm install
// events, images, the pixel, templates, regular expressions, the package index, collected
// events, catch-alls. If there is nothing, the response is "not found" in the format of the
// requested protocol.
func (g *Gateway) find(rq *request) server {
	rq.read()
	switch rq.r.Method {
	case http.MethodConnect, http.MethodTrace:
		return (*Gateway).noMethod
	}
	t := g.opts.Table()
	if t == nil {
		return (*Gateway).notLoaded
	}
	rq.client.Host = g.currentHost(t, rq.client.Host)
	host := t.Host(rq.client.Host)
	rq.table, rq.host = t, host
	own := rq.client.Host != "" && rq.client.Host == t.BaseDomain() || t.IsAddress(rq.client.Host)
	if own || g.acceptsInstalls(rq, host) {
		if _, ok := npm.Match(rq.path); ok {
			if own {
				rq.host = nil // for the packages of all owners
			}
			return (*Gateway).install
		}
	}
	if own && (host == nil || g.opts.BaseServes != nil && g.opts.BaseServes(rq.r)) {
		return (*Gateway).servesBase
	}
	if host == nil {
		if isHealthCheck(rq) {
			return (*Gateway).servesBase
		}
		return (*Gateway).unknownHost
	}

	switch host.Kind() {
	case table.StaticHost:
		if rq.path == pixel.Path {
			return (*Gateway).pixel
		}
		return (*Gateway).notFound
	case table.BaseHost:
		return (*Gateway).servesBase
	case table.DockerHost:
		if host.HasImages() && isRegistry(rq.path) || isTokenServer(rq.path, host) {
			return (*Gateway).images
		}
		return (*Gateway).notFound
	default:
		return g.findOwn(rq, host)
	}
}

// findOwn returns what serves a request on an owner's gateway host or custom domain.
func (g *Gateway) findOwn(rq *request, host *table.Host) server {
	if host.ServesImages(rq.path, rq.query, &rq.match) || isTokenServer(rq.path, host) && !host.HasRoute(rq.path) {
		return (*Gateway).images
	}
	if rq.path == pixel.Path && host.HasPixels() && namesPixel(rq.query) {
		return (*Gateway).pixel
	}

	if link := strings.Index(rq.path, helmIndex+"/"); link >= 0 && g.opts.Helm != nil &&
		host.Match(rq.path[:link+len(helmIndex)], "", &rq.match) && rq.match.Origins() > 0 {
		rq.kind = ruleKind(rq.match.Rule)
		return (*Gateway).chart
	}
	matched := host.Match(rq.path, rq.query, &rq.match)
	if g.opts.Python != nil && host.ServesIndex(rq.path, rq.match.Rule) {
		return (*Gateway).index
	}
	if p := rq.table.Installer(host, rq.path, rq.match.Rule); p != nil {
		return func(g *Gateway, rq *request) { g.installer(rq, p) }
	}
	if packages := rq.table.Apt(host, rq.path, rq.match.Rule); packages != nil && g.opts.Apt != nil {
		return func(g *Gateway, rq *request) { g.apt(rq, packages) }
	}
	if !matched {
		if merged := doubleSlashes.ReplaceAllString(rq.path, "/"); merged != rq.path {
			rq.path = merged // of a script that joins https://get.acme.org/ and /dl/1.2
			return g.findOwn(rq, host)
		}
		return (*Gateway).notFound
	}
	rq.kind = ruleKind(rq.match.Rule)
	if g.opts.Helm != nil && strings.HasSuffix(rq.path, helmIndex) && rq.match.Origins() > 0 {
		return (*Gateway).chartIndex
	}
	if g.opts.Links != nil && rq.match.Rule.Kind == table.CatchAllRule && rq.match.Origins() > 0 && python.WantsLinks(rq.r) {
		return (*Gateway).links
	}
	if g.opts.Part != nil && len(rq.r.Header["Range"]) > 0 && strings.HasSuffix(rq.path, ".whl") && rq.match.Origins() > 0 {
		return (*Gateway).partOfWheel
	}
	if rq.match.Origins() > 0 {
		if g.opts.Latest != nil && rq.kind != kindCheck && latest.Requested(&rq.match) {
			return (*Gateway).latest
		}
		return (*Gateway).redirect
	}
	if rq.kind == kindCheck {
		return (*Gateway).checkUpdate
	}
	return (*Gateway).collect
}

var doubleSlashes = regexp.MustCompile("//+")

// isHealthCheck reports whether a request is a load balancer's health check. Many load balancers
// can't set the host, and send the address to which they connect, or none.
func isHealthCheck(rq *request) bool {
	if rq.path != "/healthz" && rq.path != "/readyz" {
		return false
	}
	_, err := netip.ParseAddr(rq.client.Host)
	return err == nil || rq.r.Host == ""
}

// ruleKind returns the kind of content that a rule serves.
func ruleKind(rule *table.Rule) kind {
	switch {
	case rule.Kind == table.CatchAllRule:
		return kindCatchAll
	case rule.Route.Kind == catalog.CheckRoute:
		return kindCheck
	case isEvents(rule):
		return kindEvent
	}
	return kindFile
}

// acceptsInstalls reports whether a host other than the base domain accepts npm install events: localhost (for
// the SDK's local port setting), and all hosts of owners except image hosts. On these, owners can
// use the path for other methods than POST.
func (g *Gateway) acceptsInstalls(rq *request, host *table.Host) bool {
	if rq.client.Host == "localhost" {
		return true
	}
	if host == nil || rq.r.Method != http.MethodPost {
		return false
	}
	k := host.Kind()
	return k != table.DockerHost && k != table.StaticHost
}

// isRegistry reports whether a path belongs to the OCI distribution API.
func isRegistry(path string) bool {
	return path == "/v2" || strings.HasPrefix(path, "/v2/")
}

// isTokenServer reports whether a path is the token server for a host's images.
func isTokenServer(path string, host *table.Host) bool {
	return (path == container.TokenPath || path == container.ReservedTokenPath) && host.HasPrivateImages()
}

// currentHost returns the name under the base domain that a host under a former one stands for,
// or the host itself.
func (g *Gateway) currentHost(t *table.Table, host string) string {
	for _, bases := range [...][]string{g.opts.FormerBases, t.FormerBases()} {
		for _, former := range bases {
			under, ok := strings.CutSuffix(host, former)
			if ok && (under == "" && !t.IsAddress(host) || under == "static." || strings.HasSuffix(under, ".docker.") || strings.HasSuffix(under, ".gateway.")) {
				return under + t.BaseDomain()
			}
		}
	}
	return host
}

// images serves a request with Options.Containers.
func (g *Gateway) images(rq *request) {
	rq.kind = kindImage
	if g.opts.Containers == nil || strings.HasPrefix(rq.path, "/v2/_catalog") {
		// Listing all repositories is not allowed.
		g.notFound(rq)
		return
	}
	g.part(rq, func(v *clientRequest, w http.ResponseWriter) {
		g.opts.Containers.ServeHTTP(w, v.r, rq.host, v.record)
	})
}

// part calls serve and stores the status. serve gets a copy of the visit, because the request is
// reused and a part may still call its record function.
func (g *Gateway) part(rq *request, serve func(v *clientRequest, w http.ResponseWriter)) {
	w := &statusWriter{ResponseWriter: rq.w}
	defer func() {
		rq.status = cmp.Or(w.status, http.StatusOK)
	}()
	v := rq.clientRequest
	serve(&v, w)
}

// statusWriter stores the status of a response. [http.ResponseController] uses Unwrap to get the
// original writer.
type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *statusWriter) WriteHeader(status int) {
	// 1xx are not final.
	if w.status == 0 && (status >= 200 || status == http.StatusSwitchingProtocols) {
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusWriter) Write(b []byte) (int, error) {
	w.status = cmp.Or(w.status, http.StatusOK)
	return w.ResponseWriter.Write(b)
}

// Flush implements [http.Flusher], which handlers use for streaming.
func (w *statusWriter) Flush() {
	w.status = cmp.Or(w.status, http.StatusOK)
	_ = http.NewResponseController(w.ResponseWriter).Flush() // errors are the client's hanging up
}

// served updates the metrics after a request, and releases it.
func (g *Gateway) served(rq *request) {
	g.metrics.count(rq.kind, rq.status)
	if !rq.tracked {
		g.metrics.untracked.Inc()
	}
	if rq.tracked && g.opts.Proxies != nil {
		g.opts.Proxies.See(rq.r, rq.client.Addr)
	}
	if rq.status == http.StatusNotFound && rq.tracked && g.opts.Unmatched != nil {
		g.opts.Unmatched.Add(rq.client.Host, rq.path, rq.now)
	}
	if rq.tracked && g.logger.Enabled(rq.r.Context(), slog.LevelDebug) {
		g.log(rq)
	}
	g.release(rq)
}

func (m *metrics) count(k kind, status int) {
	class := status / 100
	if class < 1 || class > 5 {
		class = 0
	}
	m.requests[k][class].Inc()
}

// maxKeptParams is the number of query parameters up to which their memory is reused.
const maxKeptParams = 256

// release makes the memory of a request available for the next one.
func (g *Gateway) release(rq *request) {
	g.metrics.inFlight.Add(-1)
	rq.clientRequest, rq.destination = clientRequest{}, destination{}
	if cap(rq.match.Extra) > maxKeptParams {
		// Don't keep the memory for a very long query.
		rq.match = table.Match{}
	}
	g.requests.Put(rq)
}

// log writes a line about one request, for debugging rules, unless the client asks not to be
// tracked. It contains neither the client's address nor the query, which may contain private
// data.
func (g *Gateway) log(rq *request) {
	g.logger.LogAttrs(rq.r.Context(), slog.LevelDebug, "request served",
		slog.String("kind", rq.kind.String()),
		slog.String("method", rq.r.Method),
		slog.String("host", rq.client.Host),
		slog.String("path", rq.path),
		slog.Int("status", rq.status),
		slog.Duration("elapsed", g.opts.Now().Sub(rq.now)))
}
