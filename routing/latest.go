package routing

import (
	"errors"
	"net/http"

	"github.com/tallygate/tallygate/routing/releases/latest"
)

// isShortLink reports whether a request is for a short link, where the route supplies the version instead of the client.
func isShortLink(rq *request) bool {
	return rq.match.Rule.Route.Version != "" && latest.Requested(&rq.match)
}

// isLatest reports whether a request for a file has "latest" instead of a version.
func isLatest(rq *request) bool {
	return hasOrigin(rq) && rq.kind != kindCheck && latest.Requested(&rq.match)
}

// serveLatest redirects the client to the newest version of a file. If no version is found, "latest" is passed on to the origin.
// The client gets an error instead if the route is a short link, if no release of the project has the file, or if the lookup failed
// and the origin is a release host such as GitHub.
func (g *Gateway) serveLatest(rq *request) {
	version, err := g.opts.Latest.Resolve(rq.r.Context(), &rq.match) // Resolve logs its errors
	rq.steps.noteLatest(version, err)

	if err != nil && rq.match.Rule.Route.Version != "" || errors.Is(err, latest.ErrNoFile) {
		rq.refuseLatest(err)
		return
	}

	// Don't pass "latest" on to a release host such as GitHub. It would answer with 404, and the client wouldn't try again.
	lookupFailed := err != nil && !errors.Is(err, latest.ErrNone)
	outgoing := rq.match.Rule.Route.OutgoingURL
	if lookupFailed && outgoing != nil && latest.HasReleases(*outgoing) {
		rq.unavailable(`The latest version is unknown at the moment. Try again later, or use a version instead of "latest".`)
		return
	}

	g.redirect(rq)
}

// refuseLatest responds with the reason why no version was found.
func (rq *request) refuseLatest(err error) {
	switch {
	case rq.handleCORS():
	case errors.Is(err, latest.ErrNoSeries):
		rq.sendMessage(http.StatusNotFound, "This series has no release.")
	case errors.Is(err, latest.ErrNone):
		rq.sendMessage(http.StatusNotFound, "No release has this file. The owner can see why with: tallygate explain URL")
	default:
		rq.unavailable("The version for this link is unknown at the moment. Try again later.")
	}
}
