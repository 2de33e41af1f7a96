package routing

import (
	"bytes"
	"errors"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/helm"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/source"
	"github.com/tallygate/tallygate/routing/table"
)

// redirect redirects the client to the first of a route's origins that is up, and records it. It
// never blocks.
func (g *Gateway) redirect(rq *request) {
	if rq.allowPages() {
		return
	}
	location, host, err := g.choose(rq)
	if err != nil {
		// A variable would change the folder or the host.
		g.notFound(rq)
		return
	}
	if p := rq.match.Rule.Package; p != nil && len(p.Withdrawn) > 0 {
		location = g.opts.Releases.Instead(p, location)
	}
	if rq.refusesWithdrawn(location) {
		return
	}
	g.sendTo(rq, location)
	g.downloaded(rq, location, host)
}

// latest redirects the client to the newest version of a file. If there is none, the origin gets the
// request for "latest".
func (g *Gateway) latest(rq *request) {
	_, err := g.opts.Latest.Resolve(rq.r.Context(), &rq.match) // which logs errors
	if route := rq.match.Rule.Route; err != nil && !errors.Is(err, latest.ErrNone) && route.OutgoingURL != nil && latest.HasReleases(*route.OutgoingURL) {
		rq.unavailable("The latest version is unknown at the moment. Try again later, or use a version instead of \"latest\".")
		return
	}
	g.redirect(rq)
}

// sendTo redirects the client with the status of the rule.
func (g *Gateway) sendTo(rq *request, location string) {
	status := rq.match.Rule.Route.RedirectStatus
	if status == 0 {
		status = http.StatusFound
		if rq.r.Method != http.MethodGet && rq.r.Method != http.MethodHead {
			// 302 would let clients turn a POST into a GET, RFC 9110 section
			// 15.4.3.
			status = http.StatusTemporaryRedirect
		}
	}

	h := rq.w.Header()
	location = clean(location, &locationBytes)
	h["Location"] = []string{location}
	// Every download must reach the gateway, to be counted and to follow changes of the
	// catalog. Otherwise, permanent redirects would be cached forever, and some CDNs also cache
	// temporary ones.
	h["Cache-Control"] = noStore
	h["Content-Type"] = plainText
	if rq.r.Method == http.MethodHead {
		rq.reply(status)
	} else {
		rq.notice = append(origin.AppendNotice(rq.notice[:0], location), '\n')
		if len(rq.notice) > maxImplicitLength {
			h["Content-Length"] = []string{strconv.Itoa(len(rq.notice))}
		}
		rq.reply(status)
		_, _ = rq.w.Write(rq.notice) // fails only if the client has disconnected
	}
}

// downloaded records a served request and the origin's host. location is the file's URL there, or empty.
func (g *Gateway) downloaded(rq *request, location, host string) {
	if !rq.tracked {
		return
	}
	defer rq.recoverPanic()
	m, e := &rq.match, &rq.download
	rq.fillEvent(e, m.Rule)
	e.Status = rq.status
	e.OriginHost = host
	file := m.File(rq.path, location)
	if rq.leadsBack(host) {
		e.Uncounted = event.Route
	}
	if rq.kind == kindCheck {
		rq.setInstallation(e, m)
	} else {
		e.Type = event.BinaryDownload
		rq.setCaptures(e, m, file)
		if e.Uncounted == "" && file.Path != rq.path {
			e.Uncounted = event.FileReason(file.Path, e.Client)
		}
		if e.Uncounted == "" && file.Chosen && !rq.asksForArtifact(e, file.Path) {
			e.Uncounted = event.Index
		}
	}
	byPath := e.Uncounted
	rq.enrich(e, m.Rule, nil)
	if rq.kind == kindCheck {
		e.UserAgent = "" // programs may identify the installation in it
	} else {
		if g.repeats.fold(e, rq.r.Header, file.Path, rq.query) {
			e.Uncounted = byPath
			e.SetCountable(nil, m.Rule.Route.Counts)
		}
		if before := g.repeats.update(e, file.Path); before != nil {
			g.opts.Recorder.Record(before)
		}
	}
	g.opts.Recorder.Record(e)
}

// asksForArtifact reports whether the path that a client chose is that of a download.
func (rq *clientRequest) asksForArtifact(e *event.Event, file string) bool {
	if isOSTree(e, rq.r.Header) {
		return installsCommit(file, first(rq.r.Header[flatpakRef]))
	}
	return !loadsPage(rq.r.Header, file) && variables.IsArtifact(file, e.Version, e.Package, rq.asksForData())
}

// loadsPage reports whether a browser shows a file as a page, or loads it as part of one. Audio and video
// are downloads also if a page plays them.
func loadsPage(h http.Header, file string) bool {
	switch first(h["Sec-Fetch-Dest"]) {
	case "", "empty", "audio", "video":
		return false
	case "document", "frame", "iframe", "embed", "object": // these also start downloads
		return strings.Contains(path.Ext(file), "htm")
	}
	return true
}

// asksForData reports whether the client looks something up instead of downloading it: its preferred
// type is JSON or that of a registry's API, or it is the go command. HTTP libraries that list JSON
// first, but accept any type with the same weight, send that with every request.
func (rq *clientRequest) asksForData() bool {
	accept := first(rq.r.Header["Accept"])
	preferred, _, _ := strings.Cut(accept, ",")
	acceptsAny := strings.Contains(accept, "*/*") && !strings.Contains(accept, "q=")
	return strings.HasPrefix(preferred, "application/") && strings.Contains(preferred, "json") && !acceptsAny ||
		strings.HasPrefix(preferred, "application/vnd.") || rq.query == "go-get=1"
}

// leadsBack reports whether a redirect to a host leads to another route of this cluster, which then
// counts, because it has the version and platform.
func (rq *request) leadsBack(host string) bool {
	name, port, _ := strings.Cut(host, ":")
	if rq.table.Host(strings.ToLower(name)) == nil {
		return false
	}
	_, own, _ := strings.Cut(rq.client.Authority, ":")
	return port == own || port == "" || own == ""
}

// maxImplicitLength is the longest body, in bytes, for which net/http sets Content-Length
// itself. It sends longer ones in chunks.
const maxImplicitLength = 2 << 10

// choose returns the location at the first origin that is up: one of the client's mirrors, or else
// a general origin. If all are down, it returns that of the first, because it may work again. Clients
// that use HTTPS get an origin without it only if there is no other, because many refuse it.
func (g *Gateway) choose(rq *request) (location, origin string, err error) {
	m := &rq.match
	if m.HasMirrors() && g.opts.Locate != nil {
		m.Prefer(g.opts.Locate(rq.r))
	}
	location, origin, err = m.Location(0)
	n := m.Origins()
	if err != nil || n == 1 {
		return location, origin, err
	}
	plain := -1 // the first origin that is up, but has no HTTPS
	for i := range n {
		l, o, err := m.Location(i)
		switch {
		case err != nil || g.opts.Origins != nil && !g.up(m, l, o):
		case rq.client.Secure && !strings.HasPrefix(l, "https://"):
			if plain < 0 {
				plain = i
			}
		default:
			return l, o, nil
		}
	}
	if plain > 0 {
		location, origin, err = m.Location(plain)
	}
	return location, origin, err
}

// up reports whether the origin of a location, whose host this is, responds and serves the package.
func (g *Gateway) up(m *table.Match, location, host string) bool {
	scheme, _, _ := strings.Cut(location, "://")
	at := origin.At(scheme, host)
	return (m.Rule.Package == nil || g.opts.Origins.Serves(m.Rule.Package.ID, at)) && g.opts.Origins.Up(at)
}

// Shared header values; nothing changes them.
var (
	noStore   = []string{"no-store"}
	noSniff   = []string{"nosniff"}
	plainText = []string{"text/plain; charset=utf-8"}
)

// helmIndex is the end of the path of a Helm repository's index.
const helmIndex = "/" + helm.File

// chartIndex serves the index of a Helm repository with links through the gateway. If none
// is needed, or the index can't be read, it redirects to the origin.
func (g *Gateway) chartIndex(rq *request) {
	if rq.allowPages() {
		return
	}
	location, host, err := g.choose(rq)
	if err != nil {
		g.notFound(rq)
		return
	}
	// A query may contain a client's credentials, and each value would need its own index. Another
	// gateway changes the links itself; it may be this one, which must not wait for itself.
	mayFetch := (rq.r.Method == http.MethodGet || rq.r.Method == http.MethodHead) &&
		rq.query == "" && strings.HasSuffix(location, helmIndex) && origin.Gateways(rq.r.Header) == 0
	if mayFetch {
		if index, err := g.opts.Helm.Get(rq.r.Context(), location); err == nil && index.Body != nil {
			h := rq.w.Header()
			h["Content-Type"] = []string{"application/yaml"}
			h["X-Content-Type-Options"] = noSniff
			scope := "public"
			if rq.match.HasMirrors() {
				scope = "private" // a shared cache may be used from several countries
			}
			h["Cache-Control"] = []string{scope + ", max-age=" + strconv.Itoa(int(helm.TTL/time.Second))}
			h["Etag"] = []string{index.ETag}
			w := &statusWriter{ResponseWriter: rq.w}
			http.ServeContent(w, rq.r, "", time.Time{}, bytes.NewReader(index.Body))
			rq.status = w.status
			g.downloaded(rq, location, host)
			return
		}
	}
	g.sendTo(rq, location)
	g.downloaded(rq, location, host)
}

// links serves a page of a Python installer with links through the gateway. If there is none, it
// redirects to the origin.
func (g *Gateway) links(rq *request) {
	location, host, err := g.choose(rq)
	if err == nil && origin.Gateways(rq.r.Header) == 0 {
		if page, err := g.opts.Links(rq.r, location, rq.match.PathOf); err == nil {
			h := rq.w.Header()
			h["Content-Type"] = []string{"text/html; charset=utf-8"}
			h["X-Content-Type-Options"] = noSniff
			h["Cache-Control"] = noStore
			h["Content-Length"] = []string{strconv.Itoa(len(page))}
			rq.reply(http.StatusOK)
			_, _ = rq.w.Write(page) // fails only if the client has disconnected
			g.downloaded(rq, location, host)
			return
		}
	}
	g.redirect(rq)
}

// partOfWheel responds with a small part of a Python wheel, of which installers read the metadata. Others are
// redirected.
func (g *Gateway) partOfWheel(rq *request) {
	location, host, err := g.choose(rq)
	if err != nil {
		g.notFound(rq)
		return
	}
	if rq.refusesWithdrawn(location) {
		return
	}
	rq.w.Header()["Cache-Control"] = noStore
	rq.status = g.opts.Part(rq.w, rq.r, location)
	g.downloaded(rq, location, host)
}

// chart redirects a link from such an index to the chart's original URL.
func (g *Gateway) chart(rq *request) {
	if rq.allowPages() {
		return
	}
	_, link, _ := strings.Cut(rq.path, helmIndex+"/")
	var failure error
	// Also those of other clients, because Helm keeps an index for long.
	for i := range rq.match.Rule.Route.Origins() {
		location, _, err := rq.match.Expand(i)
		if err != nil {
			continue
		}
		chart, err := g.opts.Helm.Chart(rq.r.Context(), location, link)
		if err != nil {
			failure = err
			continue
		}
		if chart == "" {
			continue
		}
		if rq.refusesWithdrawn(chart) {
			return
		}
		g.sendTo(rq, chart)
		// If the chart is on one of this cluster's hosts, the next request counts.
		if u, err := url.Parse(chart); err == nil && rq.table.Host(source.Host(u.Host)) == nil {
			g.downloaded(rq, "", u.Host)
		}
		return
	}
	switch {
	case failure != nil:
		rq.unavailable("The index of this Helm repository is unavailable. Try again later.")
	case rq.host.Match(rq.path, rq.query, &rq.match) && rq.match.Origins() > 0:
		g.redirect(rq)
	default:
		g.notFound(rq)
	}
}
