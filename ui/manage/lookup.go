package manage

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/tools/draft"
	"github.com/tallygate/tallygate/routing/tools/paste"
	"github.com/tallygate/tallygate/ui/page"
)

// Answer describes whether the download of a URL or an install command works. It is the data of _answer.gohtml.
type Answer struct {
	draft.Verdict
	URL        string           // without its scheme
	Package    *catalog.Package // nil: none that the user may see
	LastServed string           // for the caller to fill in
	Links      []page.Link      // what to do next
}

// Lookup returns the answer for a text that a user has pasted, or nil if it is no URL or install command. It asks
// the origin from this node, but only for packages that the user may see. Nothing is counted.
func Lookup(ctx context.Context, site *page.Site, opts Options, user *catalog.User, text string) *Answer {
	s := &handler{site, opts}
	urls, found := paste.Requests(text)
	if len(urls) == 0 && found == nil {
		return nil
	}

	e, err := s.likeliest(http.MethodGet, urls, nil)
	if err != nil {
		return unsure(e, "This download can’t be checked.", page.Sentence("", err.Error()))
	}
	isElsewhere := e.Owner == "" && (e.Fails || len(urls) == 0) && !s.isClaimed(e.Host)
	if isElsewhere {
		return s.elsewhere(user, text, e, found)
	}

	a := s.answer(ctx, user, e)
	a.Links = append(a.Links, page.Link{Label: "Why this route?", Href: display.URL("/explain", [][2]string{{"url", e.URL}})})
	return a
}

// likeliest returns the explanation of the first URL that a package or collection serves. If none is served, it explains the first URL.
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
	return host == s.Gateway.Base() || strings.HasSuffix(host, "."+s.Gateway.Base())
}

func withoutScheme(u string) string {
	_, rest, _ := strings.Cut(u, "://")
	return rest
}

// elsewhere returns the answer for a download that doesn't go through the gateway. It suggests the package with the same origin,
// if the user may see one. found may be nil.
func (s *handler) elsewhere(user *catalog.User, text string, e table.Explanation, found *paste.Found) *Answer {
	a := unsure(e, "This download doesn’t go through the gateway.", "It isn’t counted, and wasn’t checked.")
	if found == nil {
		return a
	}

	cat := s.Catalog()
	for p := range cat.Packages() {
		if !found.IsOriginOf(p, e.URL) || !cat.MaySee(user, p) {
			continue
		}

		a.Package = p
		commands := s.Gateway.Commands(p)
		if p.Type == catalog.NPM || p.Type == catalog.Hackage {
			a.Detail = "It is counted only when it is reported or imported."
		} else if len(commands) > 0 {
			a.Detail = "It isn’t counted. Use this instead: " + commands[0].Text
			if hint := commands[0].Hint; hint != "" {
				a.Detail += " (" + strings.TrimSuffix(hint, ".") + ")"
			}
		}
		return a
	}

	a.Links = []page.Link{{Label: "Create a package for it", Href: display.URL("/packages/new", [][2]string{{"paste", text}})}}
	return a
}

// answer checks whether a request to one of the gateway's hosts works.
func (s *handler) answer(ctx context.Context, user *catalog.User, e table.Explanation) *Answer {
	cat := s.Catalog()
	hasAccess := mayExplain(cat, user, &e) && (e.Package == nil || cat.MaySee(user, e.Package))
	if !hasAccess {
		return unsure(e, "This download can’t be checked.", "You don’t have access to this host’s routes.")
	}

	a := &Answer{URL: withoutScheme(e.URL), Package: e.Package, Verdict: draft.Judge(ctx, e, s.opts.Origins.Check, versioning.Withdrawal)}
	if e.Package == nil {
		return a
	}

	// Also look at the known problems. This node's test request can't reveal that other nodes can't reach the origin, or that the
	// host's certificate or DNS records are wrong.
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, p := range s.Attention(ctx, user, "", e.Package).List {
		affectsOrigin := p.Check == problems.Origins && strings.HasPrefix(a.LeadsTo, p.Host+"/") && (a.Outcome != draft.Works || len(p.Nodes) > 0)
		affectsHost := p.Host == e.Host && (p.Check == problems.Certificates || p.Check == problems.Domains)
		if !affectsOrigin && !affectsHost {
			continue
		}

		if a.Outcome == draft.Works {
			a.Outcome = draft.Unsure
			a.Title = "The origin responds to this server, but there is a problem."
			a.Detail = p.Title + ". " + p.Cause
		}
		if p.Action.Path != "" {
			a.Links = append(a.Links, page.Link{Label: p.Action.Label, Href: p.Action.Path})
		}
		break
	}
	return a
}

func unsure(e table.Explanation, title, detail string) *Answer {
	return &Answer{URL: withoutScheme(e.URL), Verdict: draft.Verdict{Outcome: draft.Unsure, Title: title, Detail: detail}}
}
