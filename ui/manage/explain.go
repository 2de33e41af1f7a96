package manage

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/unmatched"
	"github.com/tallygate/tallygate/ui/page"
)

type explainPage struct {
	page.Layout
	URL     string
	Method  string
	Methods []string
	Client  string // address, country or network
	Error   string
	Answer  *Answer // nil unless the method is GET
	Result  *explanation
}

// explanation is a [table.Explanation] with links to the packages.
type explanation struct {
	table.Explanation
	Winner *candidate
	Others []candidate
}

type candidate struct {
	table.Candidate
	Href string // URL of the package's page; empty: none
}

// explainMethods are the methods that routes distinguish.
var explainMethods = []string{http.MethodGet, http.MethodHead, http.MethodPost}

func (s *handler) explain(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	v := r.URL.Query()
	page := explainPage{
		Layout:  s.Layout(r, user, "Explain", "packages"),
		URL:     strings.TrimSpace(v.Get("url")),
		Method:  v.Get("method"),
		Methods: explainMethods,
		Client:  strings.TrimSpace(v.Get("client")),
	}
	if !slices.Contains(explainMethods, page.Method) {
		page.Method = http.MethodGet
	}

	if placeholder := unmatched.PlaceholderIn(page.URL); placeholder != "" {
		page.Error = "This address is a pattern. Replace " + placeholder + " with what a client may have sent, and click Test."
	} else if page.URL != "" {
		s.fillExplanation(r, user, &page)
	}
	return s.Render(w, r, http.StatusOK, "explain.gohtml", page)
}

// fillExplanation sets the result of the page's question.
func (s *handler) fillExplanation(r *http.Request, user *catalog.User, page *explainPage) {
	client, err := catalog.PlaceOf(page.Client, s.opts.Locate)
	if err != nil {
		page.Error = err.Error()
		return
	}

	q := routing.Question{Method: page.Method, URL: page.URL, Client: client, Viewer: s.viewer(user)}
	if !strings.ContainsAny(q.URL, " /") {
		q.URL = s.Gateway.URLScheme() + "://" + q.URL // a host alone
	}

	found, err := s.explainPasted(r.Context(), q)
	switch {
	case err != nil:
		page.Error = err.Error()
	case found.Hidden:
		page.Error = found.Summary
	default:
		page.Result = s.explanation(user, found)
		if page.Method == http.MethodGet {
			page.Answer = s.answer(r.Context(), user, found)
		}
	}
}

func (s *handler) explanation(user *catalog.User, e table.Explanation) *explanation {
	cat := s.Catalog()
	out := &explanation{Explanation: e}
	for _, c := range e.Candidates {
		shown := candidate{Candidate: c}
		if p := cat.Package(c.PackageID); p != nil && cat.MaySee(user, p) {
			shown.Href = display.PackagePath(p)
		}

		if c.Wins {
			out.Winner = &shown
		} else {
			out.Others = append(out.Others, shown)
		}
	}
	return out
}
