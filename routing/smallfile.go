package routing

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/protocol/smallfile"
)

// wantsFile reports whether the client gets the file itself, if that is small. Another gateway gets a redirect, so that no
// fetch waits for another one, and a loop ends at its limit of redirects.
func (rq *request) wantsFile() bool {
	return rq.match.Rule.Route.AlwaysProxy && rq.isGetOrHead() && !rq.isFromGateway()
}

// serveSmallFile sends the file of a route with always_proxy, and records it. preferred is the origin that the client would be
// redirected to.
func (g *Gateway) serveSmallFile(rq *request, preferred fileSource) {
	file, from, err := g.findSmallFile(rq, preferred)
	switch {
	case errors.Is(err, smallfile.ErrBusy), err == nil && file.TooLarge:
		rq.sendRedirect(g.opts.Releases.FollowLink(from.location))

	case err != nil:
		rq.unavailable("This file is unavailable at its origin. Try again later.")
		return

	case file.Refusal != 0:
		rq.sendMessage(http.StatusNotFound, fmt.Sprintf("This file is missing at its origin, which answers %d.", file.Refusal))
		return

	default:
		rq.sendSmallFile(file)
	}
	g.recordDownload(rq, from.location, from.host)
}

// fileSource is the URL of a file at one of a route's origins.
type fileSource struct{ location, host string }

// maxFileWait limits how long a client waits for all origins together.
const maxFileWait = 25 * time.Second

// findSmallFile asks a route's origins in their order. It returns the first file that one of them has, or else the last good
// copy from one that fails, or else the answer of the preferred one.
func (g *Gateway) findSmallFile(rq *request, preferred fileSource) (*smallfile.File, fileSource, error) {
	ctx, cancel := context.WithTimeout(rq.r.Context(), maxFileWait)
	defer cancel()

	type answer struct {
		file *smallfile.File
		from fileSource
		err  error
	}
	var answers []answer

	for _, from := range g.sourcesOf(rq, preferred) {
		q := smallfile.Request{Owner: rq.match.Rule.Owner(), URL: g.opts.Releases.FollowLink(from.location), Chosen: rq.match.HasClientValues()}
		file, err := g.opts.SmallFiles.Get(ctx, q)
		if err == nil && file.Refusal == 0 {
			return file, from, nil
		}
		answers = append(answers, answer{file, from, err})
	}

	hasCopy := func(a answer) bool { return a.file != nil && a.err != nil }
	if i := slices.IndexFunc(answers, hasCopy); i >= 0 {
		return answers[i].file, answers[i].from, nil
	}
	return answers[0].file, answers[0].from, answers[0].err
}

// sourcesOf returns the preferred origin of a request, and then its others that have no withdrawn version.
func (g *Gateway) sourcesOf(rq *request, preferred fileSource) []fileSource {
	sources := []fileSource{preferred}
	for i := range rq.match.Origins() {
		location, host, err := rq.match.Location(i)
		if err != nil {
			continue
		}

		other := fileSource{g.avoidWithdrawn(rq, location), host}
		if other != preferred && rq.withdrawalOf(other.location) == nil {
			sources = append(sources, other)
		}
	}
	return sources
}

// sendSmallFile responds with a file. None of the headers come from its origin.
func (rq *request) sendSmallFile(file *smallfile.File) {
	h := rq.w.Header()
	h["Content-Type"] = []string{file.ContentType}
	h["X-Content-Type-Options"] = noSniff
	h["Content-Security-Policy"] = []string{"default-src 'none'; sandbox"}
	h["Cache-Control"] = []string{"private, no-cache"} // every download must reach the gateway
	h["Etag"] = []string{file.ETag}

	w := &statusWriter{ResponseWriter: rq.w}
	http.ServeContent(w, rq.r, "", time.Time{}, bytes.NewReader(file.Body))
	rq.status, rq.sentFile = w.status, true
}
