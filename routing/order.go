package routing

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/routing/table"
)

// handler serves one kind of request. To add a protocol, write its match and serve functions in a file named after it, describe it
// in explain_subject.go, and add a line to one of the lists below.
// In each list, the first handler that matches serves the request.
type handler struct {
	name string

	// match reports whether the handler serves a request. It doesn't respond, and changes nothing
	// that another handler would see.
	match func(*request) bool

	serve func(*Gateway, *request)

	// replay records such a request from an access log. If replay is nil, the logged request is treated as if no route matched.
	replay *replay

	// describe says what would serve a request, for explanations. Like match, it changes nothing that serve would see.
	describe func(*request) subject
}

// onEveryHost is tried first. It handles all requests for unknown hosts, so the other lists can rely on request.host being set.
var onEveryHost = []handler{
	{"unsupported method", isUnsupportedMethod, (*Gateway).refuseMethod, nil, describeNothing},
	{"npm install event", isNPMInstall, (*Gateway).serveNPMInstall, nil, describeNPMInstall},
	{"gateway's own page", isBasePage, (*Gateway).serveBase, nil, describeBasePage},
	{"health check", isHealthCheck, (*Gateway).serveBase, nil, describeBasePage},
	{"unknown host", isUnknownHost, (*Gateway).unknownHost, nil, describeUnknownHost},
}

// onStaticHost is for static.BASE.
var onStaticHost = []handler{
	{"tracking pixel", isPixelPath, (*Gateway).servePixel, loggedPixel, describePixel},
}

// onDockerHost is for OWNER.docker.BASE.
var onDockerHost = []handler{
	{"images", isImageOnDockerHost, (*Gateway).serveImages, loggedImage, describeImage},
}

// The next three lists are for hosts with routes: OWNER.gateway.BASE and custom domains.

// beforeRoutes is tried before the request is matched with the host's routes.
var beforeRoutes = []handler{
	{"images", isImageBesideRoutes, (*Gateway).serveImages, loggedImage, describeImage},
	{"tracking pixel", isPixelBesideRoutes, (*Gateway).servePixel, loggedPixel, describePixel},
	{"Helm chart", isHelmChart, (*Gateway).serveHelmChart, nil, describeHelmChart},
}

// besideRoutes lists the protocols with fixed paths. Only some routes take precedence over these paths, so the list is tried
// after the routes are matched. request.match.Rule is the rule that matches, or nil.
var besideRoutes = []handler{
	{"Python package index", isPythonIndex, (*Gateway).servePythonIndex, loggedPython, describePythonIndex},
	{"install script", isInstaller, (*Gateway).serveInstaller, nil, describeInstaller},
	{"apt or rpm repository", isRepository, (*Gateway).serveRepository, nil, describeRepository},
}

// onRoute lists the ways to serve a rule that matches. request.match.Rule and request.kind are set.
var onRoute = []handler{
	{"short link", isShortLink, (*Gateway).serveLatest, loggedFile, describeRoute},
	{"Helm index", isHelmIndex, (*Gateway).serveHelmIndex, loggedFile, describeRoute},
	{"Python page of links", isPythonLinks, (*Gateway).servePythonLinks, loggedFile, describeRoute},
	{"latest version", isLatest, (*Gateway).serveLatest, loggedFile, describeRoute},
	{"redirect", hasOrigin, (*Gateway).redirect, loggedFile, describeRoute},
	{"update check", isUpdateCheck, (*Gateway).serveUpdateCheck, loggedFile, describeRoute},
	{"collected events", always, (*Gateway).collectEvents, loggedEvent, describeRoute},
}

// noHandler responds if nothing in the lists matches.
var noHandler = &handler{"front page, or not found", always, (*Gateway).notFound, nil, describeNotFound}

func always(*request) bool { return true }

// findHandler returns the handler for a request whose host has been looked up.
func (rq *request) findHandler() *handler {
	if h := firstMatch(onEveryHost, rq); h != nil {
		return h
	}
	return rq.findHandlerOfHost()
}

// findHandlerOfHost returns the handler for a request to a host that is served.
func (rq *request) findHandlerOfHost() *handler {
	switch rq.host.Kind() {
	case table.StaticHost:
		return cmp.Or(firstMatch(onStaticHost, rq), noHandler)
	case table.DockerHost:
		return cmp.Or(firstMatch(onDockerHost, rq), noHandler)
	}
	return cmp.Or(rq.matchWithoutSigns(), noHandler)
}

// matchPath returns the handler for a path on a host with routes, or nil. It also tries other spellings of the path's slashes.
func (rq *request) matchPath() *handler {
	requested := rq.path
	h := rq.matchRoutes()
	if h == nil && strings.Contains(rq.path, "//") {
		// Collapse double slashes, which arise when a script joins https://get.acme.org/ and /dl/1.2.
		rq.path = doubleSlashes.ReplaceAllString(rq.path, "/")
		h = rq.matchRoutes()
	}
	if h == nil {
		h = rq.matchFolder()
	}
	if h == nil && rq.host.MatchEvent(requested, rq.query, &rq.match) {
		rq.path = requested
		h = rq.handlerOfMatch()
	}
	return h
}

// matchFolder tries the routes again with the path's trailing slash added or removed. It returns the handler, or nil.
func (rq *request) matchFolder() *handler {
	other := rq.host.OtherSlash(rq.path, rq.query, &rq.scratch)
	if other == "" {
		return nil
	}

	rq.path = other
	return rq.matchRoutes()
}

var doubleSlashes = regexp.MustCompile("//+")

// matchRoutes returns the handler for a request on a host with routes, or nil. It sets rq.match
// and rq.kind for the lists that need them.
func (rq *request) matchRoutes() *handler {
	if h := firstMatch(beforeRoutes, rq); h != nil {
		return h
	}

	matched := rq.host.Match(rq.path, rq.query, &rq.match)
	if h := firstMatch(besideRoutes, rq); h != nil {
		return h
	}
	if !matched {
		return nil
	}
	return rq.handlerOfMatch()
}

// handlerOfMatch returns the handler for the rule in rq.match, and sets rq.kind.
func (rq *request) handlerOfMatch() *handler {
	if rq.match.Rule.HasPlatformURLs() {
		rq.match.ChoosePlatform(rq.gateway.opts.Clients.Recognize(first(rq.r.Header["User-Agent"])).Platform)
	}
	rq.kind = ruleKind(rq.match.Rule)
	return firstMatch(onRoute, rq)
}

// firstMatch returns the first handler of a list that matches a request, or nil.
func firstMatch(list []handler, rq *request) *handler {
	for i := range list {
		if list[i].match(rq) {
			return &list[i]
		}
	}
	return nil
}
