package manage

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/problems"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/draft"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/withdraw"
	"github.com/tallygate/tallygate/ui/page"
	"github.com/tallygate/tallygate/ui/paste"
)

// Answer says whether the download of a URL or an install command works. It is the data of _answer.gohtml.
type Answer struct {
	URL        string // without its scheme
	Sign       string // "good", "warn" or "alarm"
	Title      string
	Detail     string
	Package    *catalog.Package // nil: none that the user may see
	LeadsTo    string
	LastServed string      // for the caller to fill in
	Links      []page.Link // what to do next
}

// lookupTime is the time limit for asking the origin.
const lookupTime = 5 * time.Second

// Lookup returns the answer for a text that a user has pasted, or nil if it is no URL or install command. It asks
// the origin from this node, but only for packages that the user may see. Nothing is counted.
func Lookup(ctx context.Context, site *page.Site, opts Options, user *catalog.User, text string) *Answer {
	s := &handler{site, opts}
	urls, found := paste.Requests(text)
	if len(urls) == 0 && found == nil {
		return nil
	}
	e, err := s.likeliest(http.MethodGet, urls, nil)
	switch {
	case err != nil:
		return &Answer{Sign: "warn", Title: "This download can’t be checked.", Detail: page.Sentence("", err.Error())}
	case e.Owner == "" && (e.Fails || len(urls) == 0) && !s.isClaimed(e.Host):
		return s.elsewhere(user, text, e, found)
	}
	a := s.answer(ctx, user, e)
	a.Links = append(a.Links, page.Link{Label: "Why this route?", Href: display.URL("/explain", [][2]string{{"url", e.URL}})})
	return a
}

// likeliest explains the first of some URLs that is served, or else the first.
func (s *handler) likeliest(method string, urls []string, client *catalog.Place) (best table.Explanation, err error) {
	for i, u := range urls {
		e, err := s.route(method, u, client)
		if err != nil || e.Package != nil || e.Collection != nil {
			return e, err
		}
		if i == 0 {
			best = e
		}
	}
	return best, nil
}

// isClaimed reports whether an owner has added a domain, verified or not.
func (s *handler) isClaimed(host string) bool {
	for d := range s.Catalog().Domains() {
		if d.Name == host {
			return true
		}
	}
	return host == s.Gateway.BaseDomain || strings.HasSuffix(host, "."+s.Gateway.BaseDomain)
}

func withoutScheme(u string) string {
	_, rest, _ := strings.Cut(u, "://")
	return rest
}

// elsewhere answers for a download from another host, with the package that has the same origin. found may be nil.
func (s *handler) elsewhere(user *catalog.User, text string, e table.Explanation, found *paste.Found) *Answer {
	a := &Answer{URL: withoutScheme(e.URL), Sign: "warn", Title: "This download doesn’t pass the gateway.", Detail: "It isn’t counted, and wasn’t checked."}
	if found == nil {
		return a
	}
	cat := s.Catalog()
	for p := range cat.Packages() {
		if !sameOrigin(p, found.Package, e.URL) || !cat.MaySee(user, p) {
			continue
		}
		a.Package = p
		if commands := s.Gateway.Commands(p); p.Type == catalog.NPM || p.Type == catalog.Hackage {
			a.Detail = "It is counted only when it is reported or imported."
		} else if len(commands) > 0 {
			a.Detail = "It isn’t counted. Use this instead: " + commands[0].Text
		}
		return a
	}
	a.Links = []page.Link{{Label: "Create a package for it", Href: display.URL("/packages/new", [][2]string{{"paste", text}})}}
	return a
}

// sameOrigin reports whether a package leads to what a pasted text describes. address is the URL in the text.
func sameOrigin(p, pasted *catalog.Package, address string) bool {
	switch {
	case p.Type != pasted.Type:
		return false
	case p.Image != nil:
		hub := strings.NewReplacer("registry-1.", "", "index.", "", "/library/", "/")
		return hub.Replace(p.Image.Registry+"/"+p.Image.Repository) == hub.Replace(pasted.Image.Registry+"/"+pasted.Image.Repository)
	case p.Index != nil:
		return p.Index.Project == pasted.Index.Project
	case p.Type != catalog.File:
		return p.Name == pasted.Name
	}
	return slices.ContainsFunc(p.Routes, func(r catalog.Route) bool {
		if r.OutgoingURL == nil {
			return false
		}
		fixed := (*r.OutgoingURL)[:strings.IndexAny(*r.OutgoingURL+"*", "{*")]
		return strings.Count(fixed, "/") > 2 && strings.HasPrefix(address, fixed)
	})
}

// answer says whether a request to one of the gateway's hosts works.
func (s *handler) answer(ctx context.Context, user *catalog.User, e table.Explanation) *Answer {
	cat, what := s.Catalog(), "This download"
	a := &Answer{URL: withoutScheme(e.URL), Sign: "alarm", Title: "This download fails.", Detail: e.Summary}
	if !mayExplain(cat, user, &e) || e.Package != nil && !cat.MaySee(user, e.Package) {
		a.Sign, a.Title, a.Detail = "warn", "This download can’t be checked.", "You don’t have access to this host’s routes."
		return a
	}
	a.Package = e.Package
	p, sample := requested(e)
	if p != nil && p.Image != nil {
		what, a.Title = "This pull", "This pull fails."
		if stop := withdraw.Of(p, sample); stop != nil {
			e.Fails, a.Detail = true, page.Sentence("", p.Name+" "+stop.Version+" was withdrawn: "+stop.Reason)
		}
	}
	if e.Fails {
		return a
	}
	if a.Sign, a.Title, a.Detail = "good", what+" works.", "The gateway answers it itself."; p == nil {
		return a
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	findings, err := s.opts.Origins.Check(ctx, p, sample)
	if len(findings) == 0 && err == nil {
		return a
	}
	if a.LeadsTo = withoutScheme(e.Location); err == nil && p.Type != catalog.File {
		a.LeadsTo = findings[0].Origin + "/" + findings[0].Asked
	}
	failed := slices.IndexFunc(findings, func(f draft.Finding) bool { return !f.Found })
	switch {
	case err != nil:
		a.Sign, a.Title, a.Detail = "warn", what+" has a route, but its origin couldn’t be checked.", "Try again."
	case failed < 0:
		a.Detail = findings[0].Origin + " has just answered. " + findings[0].Text
	case findings[failed].Unsure:
		a.Sign, a.Title, a.Detail = "warn", what+" has a route, but its origin couldn’t be checked.", findings[failed].Text
	case failed > 0:
		a.Sign, a.Title, a.Detail = "warn", what+" fails at a mirror.", findings[failed].Origin+": "+findings[failed].Text
	default:
		a.Sign, a.Title, a.Detail = "alarm", what+" fails.", findings[failed].Origin+": "+findings[failed].Text
	}
	s.addProblem(ctx, user, a, what, e.Host)
	return a
}

// addProblem adds what this node can't see in its own request: origins that other nodes can't reach, and the
// certificate and DNS records of the host.
func (s *handler) addProblem(ctx context.Context, user *catalog.User, a *Answer, what, host string) {
	if a.Package == nil {
		return
	}
	for _, p := range s.Attention(ctx, user, "", a.Package).List {
		origin := p.Check == problems.Origins && strings.HasPrefix(a.LeadsTo, p.Host+"/") && (a.Sign != "good" || len(p.Nodes) > 0)
		if !origin && (p.Host != host || p.Check != problems.Certificates && p.Check != problems.Domains) {
			continue
		}
		if a.Sign == "good" {
			a.Sign, a.Title, a.Detail = "warn", what+" has a working route, but there is a problem.", p.Title+". "+p.Cause
		}
		if p.Action.Path != "" {
			a.Links = append(a.Links, page.Link{Label: p.Action.Label, Href: p.Action.Path})
		}
		return
	}
}

// requested returns a package and a sample with which [Origins] asks for exactly what a request gets, or nil
// if it has no origin.
func requested(e table.Explanation) (p *catalog.Package, sample string) {
	u, err := url.Parse(e.URL)
	if err != nil {
		return nil, ""
	}
	name, reference, _ := strings.Cut(strings.TrimPrefix(u.Path, "/v2/"), "/manifests/")
	switch c := e.Collection; {
	case c != nil && reference != "":
		image := &catalog.Image{Registry: c.Registry, Repository: name, PlainHTTP: c.PlainHTTP, PrivatePulls: c.PrivatePulls}
		return &catalog.Package{Owner: c.Owner, Name: name, Type: catalog.Docker, Image: image}, reference
	case e.Package == nil:
		return nil, ""
	case e.Location != "": // with "latest" replaced, and at the origin that is used now
		route := catalog.Route{IncomingPath: "/file", OutgoingURL: &e.Location}
		return &catalog.Package{Owner: e.Package.Owner, Name: e.Package.Name, Type: catalog.File, Routes: []catalog.Route{route}}, route.IncomingPath
	case e.Package.Image != nil || e.Package.Index != nil:
		return e.Package, reference
	}
	return nil, ""
}
