package manage

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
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

	e, err := s.explainPasted(ctx, routing.Question{Method: http.MethodGet, URL: text, Viewer: s.viewer(user)})
	if err != nil {
		return unsure(e, "This download can’t be checked.", page.Sentence("", err.Error()))
	}
	if len(urls) == 0 {
		e = table.Explanation{} // such as pip install without an index
	}
	if len(urls) == 0 || e.IsElsewhere {
		return s.elsewhere(user, text, e, found)
	}

	a := s.answer(ctx, user, e)
	a.Links = append(a.Links, page.Link{Label: "Why this route?", Href: display.URL("/explain", [][2]string{{"url", e.URL}})})
	return a
}

var errNoTable = errors.New("this server has only just started; try again in a moment")

// explainPasted explains a URL or an install command.
func (s *handler) explainPasted(ctx context.Context, q routing.Question) (table.Explanation, error) {
	routes := s.opts.Table()
	if routes == nil {
		return table.Explanation{}, errNoTable
	}
	return draft.ExplainPasted(ctx, s.opts.Gateway, s.Catalog(), routes, q), nil
}

// viewer returns what a user may see in explanations.
func (s *handler) viewer(user *catalog.User) table.Viewer {
	cat := s.Catalog()
	return func(owner string, p *catalog.Package) bool {
		return user.Operator || cat.Role(user.ID, owner) != "" || p != nil && cat.MaySee(user, p)
	}
}

func withoutScheme(u string) string {
	_, rest, _ := strings.Cut(u, "://")
	return rest
}

// elsewhere returns the answer for a download that doesn't go through the gateway. It suggests the package with the same origin,
// if the user may see one. found may be nil.
func (s *handler) elsewhere(user *catalog.User, text string, e table.Explanation, found *paste.Found) *Answer {
	a := &Answer{URL: withoutScheme(e.URL), Verdict: draft.Elsewhere(e)}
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
	a := &Answer{URL: withoutScheme(e.URL), Package: e.Package, Verdict: draft.Judge(ctx, e, s.opts.Origins.Check)}
	if e.Package == nil {
		return a
	}

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	var action problems.Action
	a.Verdict, action = s.Attention(ctx, user, "", e.Package).List.Amend(a.Verdict, e.Host)
	if action.Path != "" {
		a.Links = append(a.Links, page.Link{Label: action.Label, Href: action.Path})
	}

	history := display.URL("/history", [][2]string{{"package", e.Package.ID}})
	mayReadHistory := user.Operator || s.Catalog().Role(user.ID, e.Package.Owner).Includes(catalog.RoleAdmin)
	if a.Outcome == draft.Fails && a.LeadsTo != "" && mayReadHistory && action.Path != history {
		a.Links = append(a.Links, page.Link{Label: "Open History", Href: history})
	}
	return a
}

func unsure(e table.Explanation, title, detail string) *Answer {
	return &Answer{URL: withoutScheme(e.URL), Outcome: draft.Unsure, Title: title, Detail: detail}
}
