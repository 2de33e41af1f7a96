package routing

import (
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/container"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/latest"
	"github.com/tallygate/tallygate/routing/npm"
	"github.com/tallygate/tallygate/routing/pixel"
	"github.com/tallygate/tallygate/routing/python"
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

// place is where a request is served.
type place struct {
	table     *table.Table
	host      *table.Host // nil for unknown hosts and the base domain
	redirects bool        // by a rule, to an origin
	collects  bool        // events, by a rule
}

// request is the state of a request. It is reused, so it must not be used after ServeHTTP returns.
type request struct {
	clientRequest
	place
	match table.Match

	// download is the event of a redirect. It is reused because it would be a fifth of a request's
	// memory.
	download event.Event

	notice []byte // the body of a redirect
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
	path = uri
	if i := strings.IndexByte(uri, '?'); i >= 0 {
		path, query = uri[:i], uri[i+1:]
	}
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
	own := rq.client.Host != "" && rq.client.Host == t.BaseDomain() || t.Address().Has(rq.client.Host)
	if _, ok := npm.Match(rq.path); ok && (own || g.acceptsInstalls(rq, host)) {
		if own {
			rq.host = nil // for the packages of all owners
		}
		return (*Gateway).install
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
	if isRegistry(rq.path) && host.HasImages() && (container.IsAPI(rq.path) || !host.Match(rq.path, rq.query, &rq.match)) ||
		isTokenServer(rq.path, host) && !host.HasRoute(rq.path) {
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
	if rq.redirects = rq.match.Origins() > 0; rq.redirects {
		if g.opts.Latest != nil && rq.kind != kindCheck && latest.Requested(&rq.match) {
			rq.redirects = false // the lookup may take time
			return (*Gateway).latest
		}
		return (*Gateway).redirect
	}
	if rq.kind == kindCheck {
		return (*Gateway).checkUpdate
	}
	rq.collects = true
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
