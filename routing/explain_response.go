package routing

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/destination"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
)

// steps is what handlers note while a request is explained, because the response doesn't show it. The error for a script is a
// script, and a file that the gateway sends has no Location. The methods do nothing on nil.
type steps struct {
	message    string
	withdrawal *catalog.Withdrawal // that a route has refused
	installErr error               // that an install script prints

	latest    string // the version that "latest" stood for
	latestErr error

	chosen, location string // the URL at the chosen origin, and the same after a withdrawal has changed it
	locationErr      error
}

func (s *steps) noteMessage(message string) {
	if s != nil {
		s.message = message
	}
}

func (s *steps) noteWithdrawal(w *catalog.Withdrawal) {
	if s != nil {
		s.withdrawal = w
	}
}

func (s *steps) noteInstallError(err error) {
	if s != nil {
		s.installErr = err
	}
}

func (s *steps) noteLatest(version string, err error) {
	if s != nil {
		s.latest, s.latestErr = version, err
	}
}

func (s *steps) noteLocation(chosen, location string) {
	if s != nil {
		s.chosen, s.location = chosen, location
	}
}

func (s *steps) noteInvalidLocation(err error) {
	if s != nil {
		s.locationErr = err
	}
}

// serve calls the handler, and describes its response.
func (x *explainer) serve(h *handler, w *response) {
	rq := x.rq

	if x.subject.Image != "" {
		rq.r.Header.Set("Accept", container.AnyManifest())
	}

	// A registry may count the GET of a manifest as a pull. But only a GET has the reason for an error.
	l, _ := container.ParseLogged(rq.path)
	if x.subject.Image != "" && l.Type != "" && rq.r.Method == http.MethodGet {
		rq.r.Method = http.MethodHead
		rq.servePreview(h)
		rq.r.Method = http.MethodGet
	}
	if w.status == 0 || w.status >= http.StatusBadRequest && rq.r.Context().Err() == nil {
		*w = *newResponse()
		rq.servePreview(h)
	}

	if rq.r.Context().Err() != nil {
		x.Summary += " The origin didn’t answer within 10 seconds, so the response is unknown."
		x.Unanswered = true
		return
	}

	x.Status = cmp.Or(w.status, http.StatusOK)
	x.describeLatest()
	if x.Status >= http.StatusBadRequest {
		x.describeError(w)
	} else {
		x.describeDelivery(h, w)
	}
	if rq.kind == kindInstaller && !x.Fails {
		x.describeInstallation()
	}
	x.describeOrigins()
}

// describeLatest says what "latest" stood for.
func (x *explainer) describeLatest() {
	switch s := x.rq.steps; {
	case s.latest == latest.Name:
		x.Summary += " The origin has a file at “latest”, so this isn't replaced by a version."
	case s.latest != "" && x.subject.Rule.Route.Version != "":
		x.Summary += " The route fills in the version " + s.latest + "."
	case s.latest != "":
		x.Summary += " The latest version is " + s.latest + "."
	case s.latestErr != nil:
		x.Summary += " The latest version is unknown (" + s.latestErr.Error() + ")."
	}
}

// describeError describes a response with an error.
func (x *explainer) describeError(w *response) {
	s := x.rq.steps
	switch {
	case x.subject.unmatched != "" && x.Status == http.StatusNotFound:
		x.Fails, x.Failure = true, x.Summary
	case s.locationErr != nil:
		fail(x.Explanation, "The request can't be redirected ("+s.locationErr.Error()+"), so the response is 404.")
	case s.withdrawal != nil:
		fail(x.Explanation, "The response is 410 Gone, because "+releases.Withdrawn(x.rq.match.Rule.Package, s.withdrawal))
	case x.mayNeedLogin():
		x.describeLogin()
	default:
		message := strings.TrimPrefix(cmp.Or(s.message, w.message()), "# ")
		if s.latestErr != nil {
			message = "The version is unknown (" + s.latestErr.Error() + ")."
		}
		fail(x.Explanation, strings.TrimSuffix(fmt.Sprintf("The response is %d %s: %s", x.Status, http.StatusText(x.Status), message), ": "))
	}
}

// mayNeedLogin reports whether a registry request may have been refused only because the explanation has no credentials. Some
// registries hide private images with 404.
func (x *explainer) mayNeedLogin() bool {
	r := x.subject.Rule
	switch {
	case x.rq.kind != kindImage:
		return false
	case r == nil:
		return x.Status == http.StatusUnauthorized && x.subject.unmatched == ""
	}

	isRefusal := x.Status == http.StatusUnauthorized || x.Status == http.StatusNotFound
	return isRefusal && r.MayNeedCredentials()
}

// describeLogin describes the refusal of an anonymous request for an image that may be private. The gateway tells the reason for a
// withdrawal only to clients with access, so it is added here.
func (x *explainer) describeLogin() {
	if p := x.Package; p != nil {
		l, _ := container.ParseLogged(x.rq.path)
		if w := versioning.Withdrawal(p, l.Reference); w != nil {
			fail(x.Explanation, releases.Withdrawn(p, w))
			return
		}
	}
	x.Summary += fmt.Sprintf(" Clients without credentials get %d, and those who have logged in may get more.", x.Status)
}

// describeDelivery describes a response that sends the client on, or has the content.
func (x *explainer) describeDelivery(h *handler, w *response) {
	rq, s := x.rq, x.rq.steps
	x.Location = cmp.Or(w.header.Get("Location"), s.location)
	if r := rq.match.Rule; r != nil && x.Package == nil && rq.inRepository != nil && x.Location != "" {
		x.Package = r.Package // of the repository's file
	}
	if s.location == "" {
		return
	}

	route := x.subject.Rule.Route
	if s.location != s.chosen {
		x.Summary += " The host's latest release was withdrawn, so clients get an earlier one."
	}
	x.MayBePrivate = route.Counts != nil && *route.Counts && !route.AlwaysProxy
	if route.AlwaysProxy {
		x.Summary += " The gateway sends the file itself, unless it is too large."
	}
	for _, platform := range route.Platforms() {
		x.Summary += " Clients on " + platform + " get " + route.PlatformURLs[platform] + " instead."
	}
	if h.replay == loggedFile {
		x.Counting = rq.match.CountingOfFile(rq.path, s.location)
		x.describeVerdict()
	}

	for i := range route.Origins() {
		if location, host, err := rq.match.Expand(i); err == nil {
			location, _ = rq.avoidWithdrawn(location, host)
			x.Locations = append(x.Locations, rq.gateway.opts.Releases.FollowLink(x.subject.Rule.Package, location))
		}
	}
	x.Locations = slices.Compact(x.Locations)
}

// describeVerdict corrects whether a redirect counts by what its destination answers.
func (x *explainer) describeVerdict() {
	rq := x.rq
	if x.question.IsDraft || x.Counting == "" || rq.kind == kindCheck {
		return
	}

	mayBeVisit := x.Counting == table.CountingOfPage
	omitsQuery := mayBeVisit && rq.hasQuery()

	verdict, toAsk := rq.knownVerdict(rq.steps.location, omitsQuery)
	if toAsk != "" {
		verdict = rq.gateway.opts.Destinations.AskNow(rq.r.Context(), toAsk)
	}
	x.MayWorkOnce = verdict == destination.Unknown && toAsk == "" && rq.hasOneTimeLink()
	isUnanswered := toAsk != "" && verdict == destination.Unknown

	switch {
	case verdict == destination.Missing && !omitsQuery:
		x.Counting = "no (the host has no such file)"
	case !mayBeVisit && isUnanswered && strings.HasPrefix(x.Counting, "yes"):
		x.Counting = "yes (the host doesn’t say whether it has the file)"
	case !mayBeVisit:
	case verdict == destination.File:
		x.Counting = "yes (the host sends a file)"
	case verdict == destination.OnlyGet:
		x.Counting = "yes (the host refuses HEAD requests, so it may send a file)"
	case verdict == destination.Page:
		x.Counting = "not for browsers (the host sends a page)"
	case toAsk != "":
		x.Counting = "not for browsers (the host’s content is unknown)"
	}
}

// response keeps the beginning of a response.
type response struct {
	header http.Header
	status int
	body   []byte
}

const maxResponse = 4 << 10

func newResponse() *response { return &response{header: http.Header{}} }

func (r *response) Header() http.Header    { return r.header }
func (r *response) WriteHeader(status int) { r.status = cmp.Or(r.status, status) }

func (r *response) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)

	n := min(len(b), maxResponse-len(r.body))
	r.body = append(r.body, b[:n]...)
	if n < len(b) {
		return n, http.ErrContentLength // ends the transfer of a large file
	}
	return n, nil
}

// message returns the text of an error in a registry's format or in plain text, or "".
func (r *response) message() string {
	var registry struct{ Errors []struct{ Message string } }
	if json.Unmarshal(r.body, &registry) == nil && len(registry.Errors) > 0 {
		return registry.Errors[0].Message
	}

	if !strings.HasPrefix(r.header.Get("Content-Type"), "text/plain") {
		return ""
	}
	return strings.TrimSpace(string(r.body))
}
