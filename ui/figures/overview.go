package figures

import (
	"context"
	"net/http"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

type overviewPage struct {
	page.Layout
	figures
	Steps       *steps       // nil: the user isn't an operator
	Suggestions []suggestion // commands to try if there are no downloads yet
	MayAdd      bool         // the user may create packages
}

// suggestion is a command to try, with its package.
type suggestion struct {
	Package *catalog.Package
	Command page.Command
}

// maxSuggestions is the maximum number of commands on the empty overview.
const maxSuggestions = 3

func (s *handler) overview(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	st := s.readState(r.Context(), r.URL.Query(), user, nil)
	page := overviewPage{Layout: s.Layout(r, user, "Overview", "overview")}

	page.figures = s.figures(r.Context(), st, func(ctx context.Context) {
		if user.Operator {
			page.Steps = s.steps(ctx, r)
		}
	}, func(ctx context.Context) { s.addProblems(ctx, st, &page.Layout) })

	if page.Bare {
		page.Suggestions, page.MayAdd = s.suggestions(st), len(s.EditableOwners(user)) > 0
	}
	return s.Render(w, r, http.StatusOK, "overview.gohtml", page)
}

// suggestions returns commands for packages of different types.
func (s *handler) suggestions(st state) []suggestion {
	// Limits the search in large catalogs.
	const looks = 1000
	var suggestions []suggestion
	seen := map[catalog.PackageType]bool{}
	n := 0
	for p := range s.visible(st.user, st.owner) {
		if n++; n > looks || len(suggestions) == maxSuggestions {
			break
		}
		if seen[p.Type] || p.Type == catalog.NPM { // its script belongs in package.json
			continue
		}
		if cs := s.Gateway.Commands(p); len(cs) > 0 {
			seen[p.Type] = true
			cs[0].ID = page.CommandID(len(suggestions))
			suggestions = append(suggestions, suggestion{p, cs[0]})
		}
	}
	return suggestions
}

// Step is a step to the first counted download. Its JSON is part of GET /v1/status.
type Step struct {
	Name   string `json:"name"` // "domain", "https", "networks", "package" or "download"
	Title  string `json:"title"`
	Done   bool   `json:"done"`           // checked, not assumed
	Busy   bool   `json:"busy,omitempty"` // in progress
	Detail string `json:"detail"`         // what the check found
	Todo   string `json:"todo,omitempty"`
}

// Setup shows the steps to the first counted download, for operators.
type Setup interface {
	// Steps returns the steps, or nil once all were done.
	Steps(ctx context.Context) []Step

	// FetchNetworks starts to download the missing network databases on all nodes.
	FetchNetworks(ctx context.Context)
}

// steps is the panel with the steps to the first counted download.
type steps struct {
	frame
	Steps []Step
	Done  int
	Busy  bool // a step is in progress, so the browser loads the panel again
	Fetch bool // the session may download network databases
}

func (s *handler) steps(ctx context.Context, r *http.Request) *steps {
	p := &steps{
		frame: frame{ID: "steps", URL: "/panel/steps"},
		Steps: s.opts.Setup.Steps(ctx),
		Fetch: s.Access.May(s.Session(r), catalog.ScopeCluster),
	}
	s.settle(ctx, &p.frame, ctx.Err())
	for _, step := range p.Steps {
		p.Busy = p.Busy || step.Busy
		if step.Done {
			p.Done++
		}
	}
	return p
}

func (s *handler) stepsPanel(w http.ResponseWriter, r *http.Request, _ *catalog.User) error {
	return s.servePanel(w, r, "steps", func(ctx context.Context) panel { return s.steps(ctx, r) })
}

func (s *handler) fetchNetworks(w http.ResponseWriter, r *http.Request, _ *catalog.User) error {
	s.opts.Setup.FetchNetworks(r.Context())
	http.Redirect(w, r, "/", http.StatusSeeOther)
	return nil
}
