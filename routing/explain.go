package routing

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

// Question asks what a request gets.
type Question struct {
	Method string
	URL    string         // it may lack a scheme, and its host may be in Unicode
	Client *catalog.Place // nil: no mirror is used
	Viewer table.Viewer

	// IsDraft is set if the table has changes that aren't saved. The gateway then only finds out where a route redirects to, and
	// uses no cache that clients use.
	IsDraft bool
}

// explainTimeout is how long an explanation waits for origins.
const explainTimeout = 10 * time.Second

// Explain serves a request with the gateway's own handlers, records nothing, and describes what happened. A request for something
// that the viewer may not see isn't served.
func (p *Previewer) Explain(ctx context.Context, t *table.Table, q Question) table.Explanation {
	e := table.Explanation{Method: q.Method, URL: table.ASCIIHost(q.URL), Candidates: []table.Candidate{}}

	// Cancel the request instead of setting a deadline, because an exceeded deadline would count as a failure of the origin.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(explainTimeout, cancel).Stop()

	r, ok := requestFor(ctx, q.Method, e.URL)
	if !ok {
		fail(&e, "This is not a URL. Use a host and a path, such as https://dl.example.com/app/1.0.")
		return e
	}
	e.Host = clientaddress.Host(r.Host)
	if t.Reserves(e.Host, cmp.Or(r.URL.EscapedPath(), "/")) {
		e.Summary = "At its address, the gateway uses this path itself. Routes don't apply to it."
		return e
	}

	g := p.gateway
	if q.IsDraft {
		g = p.drafts
		r.Header.Set("Via", origin.Via(nil)) // another gateway always gets a redirect, so no file or index is fetched
	}

	w := newResponse()
	rq := g.beginPreview(w, r, *cmp.Or(q.Client, new(catalog.Place)))
	defer g.finish(rq)
	rq.steps = new(steps)
	rq.findHost(t)

	h := rq.findHandler()
	x := &explainer{Explanation: &e, question: q, rq: rq, subject: h.describe(rq)}
	e.Handler = h.name
	if !x.isVisible() {
		return table.Explanation{Method: e.Method, URL: e.URL, Host: e.Host, Candidates: e.Candidates, Hidden: true, Summary: noAccess}
	}

	x.describeChoice()
	if x.mayServe(h) {
		x.serve(h, w)
	}
	return e
}

const noAccess = "You don’t have access to this host’s routes."

// requestFor returns the request of a client that accepts anything. ok is false if rawURL is no URL.
func requestFor(ctx context.Context, method, rawURL string) (r *http.Request, ok bool) {
	if !strings.Contains(rawURL, "://") {
		rawURL = "http://" + strings.TrimPrefix(rawURL, "//")
	}
	u, err := url.Parse(rawURL)
	if err != nil || u.Host == "" {
		return nil, false
	}

	r = &http.Request{Method: method, URL: u, Host: u.Host, Header: http.Header{"Accept": {"*/*"}, "User-Agent": {origin.CheckAgent}}}
	return r.WithContext(ctx), true
}

// fail marks a request whose response is an error.
func fail(e *table.Explanation, reason string) {
	e.Summary = strings.TrimSpace(e.Summary + " " + reason)
	e.Fails, e.Failure = true, reason
	e.Location, e.Counting = "", ""
}

// explainer fills in the explanation of one request.
type explainer struct {
	*table.Explanation
	question Question
	rq       *request
	subject  subject
}

// isVisible reports whether the viewer may see what serves the request.
func (x *explainer) isVisible() bool {
	return x.subject.owner == "" || x.question.Viewer.Sees(x.subject.owner, x.subject.pkg)
}

// describeChoice says which handler and which rule serve the request. If nothing does, it names what may have been meant.
func (x *explainer) describeChoice() {
	rq, s, viewer := x.rq, &x.subject, x.question.Viewer
	s.Query = rq.query
	s.Path = cmp.Or(s.Path, rq.path)

	x.Summary, x.Package = s.summary, s.pkg
	if rq.host != nil {
		x.Owner = rq.host.Owner()
	}
	if rq.host != nil && (s.Rule != nil || s.Instead != "" || s.unmatched != "") {
		var selected string
		x.Candidates, selected = rq.host.Candidates(s.Choice, viewer)
		x.Summary = cmp.Or(x.Summary, selected)
	}
	if s.Rule != nil {
		x.Collection, x.Counting = s.Rule.Collection, s.Rule.Counting()
		x.OnlyCounts = s.Rule.Route != nil && s.Rule.Route.OutgoingURL == nil
	}

	switch {
	case s.isUnknownHost:
		x.Summary = rq.table.UnservedReason(x.Host, viewer)
		s.unmatched, s.Image = x.Summary, repositoryIn(rq.path)
	case s.unmatched != "":
		x.Summary = s.unmatched
		x.addNearestRules()
	default:
		return
	}

	x.NearestHosts = rq.table.NearestHosts(rq.client.Host, s.Choice, viewer)
	if len(x.NearestHosts) > 0 {
		x.Summary += " Did you mean the host " + strings.Join(x.NearestHosts, " or ") + "?"
	}
}

// addNearestRules adds the rules that are most like the request, unless some rule nearly matches.
func (x *explainer) addNearestRules() {
	nearlyMatches := slices.ContainsFunc(x.Candidates, func(c table.Candidate) bool { return !c.Matches })
	if nearlyMatches {
		return
	}

	nearest := x.rq.host.Nearest(x.subject.Choice, x.question.Viewer)
	nearest = slices.DeleteFunc(nearest, func(near table.Candidate) bool {
		return slices.ContainsFunc(x.Candidates, func(c table.Candidate) bool { return c.RuleRef == near.RuleRef })
	})
	if len(nearest) > 0 {
		x.Candidates = append(x.Candidates, nearest...)
		x.Summary += " The nearest is " + nearest[0].Pattern + "."
	}
}

// mayServe reports whether the handler may be called.
func (x *explainer) mayServe(h *handler) bool {
	isRoute := h.replay == loggedFile
	switch {
	case x.subject.unmatched != "" || isUnsupportedMethod(x.rq):
		return true
	case x.question.IsDraft:
		return isRoute
	}

	// A request with another method may store events, and its answer depends on a body that the question lacks.
	return isRoute || x.rq.isGetOrHead()
}
