package routing

import (
	"net/http"
	"path"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/table"
)

// recordDownload records a request that a route has served, and the origin's host. location is the file's URL
// there, or empty. On the route of an update check, the event is such a check.
func (g *Gateway) recordDownload(rq *request, location, host string) {
	if !rq.tracked {
		return
	}
	defer rq.recoverPanic()

	m, e := &rq.match, &rq.download
	rq.fillEvent(e, m.Rule)
	e.Status = rq.status
	e.OriginHost = host
	if !rq.sentFile && rq.leadsBack(host) {
		e.Uncounted = event.Route
	}

	if rq.kind == kindCheck {
		rq.setInstallation(e, m)
		rq.unrecorded = m.Extra
		rq.enrich(e, m.Rule, nil)
		e.UserAgent = "" // programs may identify the installation in it
		g.opts.Recorder.Record(e)
		return
	}

	file := m.File(rq.path, location)
	rq.setFile(e, file)
	reasonOfPath := e.Uncounted // enrich adds the reasons of the request, such as HEAD or a range
	rq.enrich(e, m.Rule, nil)

	// Several requests may be one installation.
	standsForDownload := g.repeats.foldInstallation(e, rq.r.Header, file.Path, rq.query)
	if standsForDownload {
		countDespiteRequest(e, reasonOfPath, m.Rule)
	}

	// Several files may be one update.
	replaced := g.repeats.foldUpdate(e, file.Path)
	if replaced != nil {
		g.opts.Recorder.Record(replaced)
	}

	g.opts.Recorder.Record(e)
}

// foldAndRecord records the enriched event of a request that no route has served. Several requests to a package
// index or an apt repository may be one installation.
func (rq *clientRequest) foldAndRecord(e *event.Event, rule *table.Rule) {
	g := rq.gateway
	switch {
	case rule.Kind == table.PythonRule:
		if standsForDownload := g.repeats.foldPythonFile(e, rq.r.Header); standsForDownload {
			e.Uncounted = ""
			e.SetCountable(nil, nil)
		}

	case rq.kind == kindApt:
		deb, _ := parsePoolPath(rq.path)
		if replaced := g.repeats.foldApt(e, deb.name, deb.arch == "all"); replaced != nil {
			g.opts.Recorder.Record(replaced)
		}
	}

	g.opts.Recorder.Record(e)
}

// countDespiteRequest decides again whether an event counts, without regard to the method and range of its request.
func countDespiteRequest(e *event.Event, reasonOfPath string, rule *table.Rule) {
	e.Uncounted = reasonOfPath
	e.SetCountable(nil, rule.Route.Counts)
}

// setFile makes e the download of a file, and gives it a reason not to count if the file's path has one.
func (rq *request) setFile(e *event.Event, file table.File) {
	e.Type = event.BinaryDownload
	rq.setCaptures(e, &rq.match, file)

	if e.Uncounted == "" && file.Path != rq.path {
		e.Uncounted = event.FileReason(file.Path, e.Client)
	}
	if e.Uncounted == "" && file.Target != "" && !file.Chosen && !variables.HasExtension(rq.path) {
		e.Uncounted = event.FileReason(file.Target, e.Client) // a short link, such as /key
	}
	if e.Uncounted == "" && file.Chosen && !rq.asksForArtifact(e, file.Path) {
		e.Uncounted = event.Index
	}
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

	listsJSONFirst := strings.HasPrefix(preferred, "application/") && strings.Contains(preferred, "json")
	acceptsAny := strings.Contains(accept, "*/*") && !strings.Contains(accept, "q=")
	prefersJSON := listsJSONFirst && !acceptsAny
	prefersAPI := strings.HasPrefix(preferred, "application/vnd.")
	isGoCommand := rq.query == "go-get=1"
	return prefersJSON || prefersAPI || isGoCommand
}

// leadsBack reports whether a redirect to a host leads to another route of this cluster, which then
// counts, because it has the version and platform.
func (rq *request) leadsBack(host string) bool {
	name, port, _ := strings.Cut(host, ":")
	if !rq.isOwnHost(strings.ToLower(name)) {
		return false
	}

	// Another port of the same host is another server.
	_, ownPort, _ := strings.Cut(rq.client.Authority, ":")
	return port == ownPort || port == "" || ownPort == ""
}

// isOwnHost reports whether clients reach this cluster at a name.
func (rq *request) isOwnHost(name string) bool {
	h := rq.table.Host(name)
	return h != nil && h.PointsHere()
}
