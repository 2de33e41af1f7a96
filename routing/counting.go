package routing

import (
	"net/http"
	"path"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/repeat"
	"github.com/tallygate/tallygate/routing/table"
)

// reasonOfFile returns why the served file doesn't count as a download for this client, or "". The result is an input of
// [event.Event.SetCountable], which also checks the requested name and the request itself. If the route sets counts, SetCountable
// ignores the result.
func (rq *request) reasonOfFile(e *event.Event, file table.File) string {
	reason := ""
	if file.Path != rq.path {
		reason = event.FileReason(file.Path, e.Client)
	}
	if reason == "" && file.Target != "" && !file.Chosen && !variables.HasExtension(rq.path) {
		reason = event.FileReason(file.Target, e.Client) // a short link, such as /key
	}

	// An install script at a domain's root doesn't count for browsers and unknown clients: people read the script before they run
	// it, and scanners request the root of every host.
	isScriptAtRoot := file.Path == "/" && !file.Chosen && variables.IsShellScript(file.Target)

	switch {
	case reason != "":
		return reason
	case file.Chosen && !rq.asksForArtifact(e, file), !file.Chosen && rq.match.Rule.IsPolled():
		return event.Index
	case isScriptAtRoot && isBrowserOrUnknown(e):
		return event.Visit
	}
	return ""
}

// visitsPage reports whether a browser opens an address that names no file, in a package that serves builds.
func (rq *request) visitsPage(e *event.Event, location string) bool {
	rule := rq.match.Rule
	return navigates(e, rq.r.Header) && location != "" && rule.MayLeadToPage(rq.path, rq.query, location) && rule.LeavesOutVisits()
}

// navigates reports whether a browser opens an address. Browsers send Sec-Fetch-Dest only over HTTPS.
func navigates(e *event.Event, h http.Header) bool {
	switch first(h["Sec-Fetch-Dest"]) {
	case "document", "frame", "iframe":
		return true
	case "":
		return e.ClientClass == string(useragent.Browser) && strings.HasPrefix(first(h["Accept"]), "text/html")
	}
	return false
}

// asksForArtifact reports whether a path that the client chose leads to a download, rather than to a page or to metadata.
func (rq *clientRequest) asksForArtifact(e *event.Event, file table.File) bool {
	if repeat.IsOSTree(e, rq.r.Header) {
		return repeat.InstallsCommit(file.Path, first(rq.r.Header[repeat.FlatpakRef]))
	}
	if loadsPage(rq.r.Header, file.Path) {
		return false
	}

	_, audience := variables.ClassifyChosen(variables.File{
		Path: file.Path, Target: file.Target, Package: e.Package, Version: e.Version, LookedUp: rq.asksForData(),
	})
	return audience >= smallestAudienceOf(e)
}

// isOwnInstallScript reports whether a route's file is the project's own install script, judging by the requested name or by the
// file's name at the origin.
func isOwnInstallScript(file table.File) bool {
	if isPackageFile(file) {
		return false
	}
	return variables.MayFetchBuild(file.Path) || !file.Chosen && variables.MayFetchBuild(file.Target)
}

// isBuild reports whether the file of a download is a program, an archive or a package.
func (rq *request) isBuild(e *event.Event, file table.File) bool {
	isSelectedByQuery := rq.match.ByQuery() && variables.NamesBuild(rq.query) && !variables.HasExtension(file.Path)
	if isPackageFile(file) || isSelectedByQuery {
		return true
	}

	kind, _ := variables.Classify(variables.File{
		Path: file.Path, Target: file.Target, Chosen: file.Chosen, Package: e.Package, Version: e.Version,
	})
	return kind == variables.Program
}

// isPackageFile recognizes most builds without the cost of classifying them.
func isPackageFile(file table.File) bool {
	return event.IsPackage(file.Path) || event.IsPackage(file.Target)
}

// smallestAudienceOf returns the smallest audience that includes the client of an event.
func smallestAudienceOf(e *event.Event) variables.Audience {
	switch useragent.Class(e.ClientClass) {
	case useragent.Tool, useragent.Mirror:
		return variables.Tools
	case useragent.Automation:
		return variables.ToolsAndLibraries
	}
	return variables.Everyone
}

func isBrowserOrUnknown(e *event.Event) bool {
	return e.ClientClass == "" || e.ClientClass == string(useragent.Browser)
}

// unmaskFalseBrowser marks a client as unknown if it claims to be a browser but omits Sec-Fetch-Mode, which browsers send with
// every HTTPS request. Crawlers and download managers pose as browsers in this way. Access logs lack the header too, but logged
// requests aren't affected, because they are never marked as HTTPS.
func (rq *clientRequest) unmaskFalseBrowser(e *event.Event) {
	claimsToBeBrowser := e.ClientClass == string(useragent.Browser)
	if claimsToBeBrowser && rq.client.Secure && len(rq.r.Header["Sec-Fetch-Mode"]) == 0 {
		e.Client, e.ClientVersion, e.ClientClass = "", "", ""
		e.Sender = useragent.Sender(e)
	}
}

// loadsPage reports whether a browser shows a file as a page, or loads it as part of one. Audio and video count as downloads even
// if a page plays them.
func loadsPage(h http.Header, file string) bool {
	switch first(h["Sec-Fetch-Dest"]) {
	case "", "empty", "audio", "video":
		return false
	case "document", "frame", "iframe", "embed", "object": // these also start downloads
		return strings.Contains(path.Ext(file), "htm")
	}
	return true
}

// asksForData reports whether the client is looking something up rather than downloading a file: it prefers JSON or the media
// type of a registry's API, or it is the go command. Listing JSON first isn't enough if any other type is accepted with the same
// weight, because some HTTP libraries send such an Accept header with every request.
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
