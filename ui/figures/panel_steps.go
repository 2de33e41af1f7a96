package figures

import (
	"context"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/figures/firststeps"
)

// Setup checks the first steps, for operators.
type Setup interface {
	// Steps returns the steps, or nil once all were done or dismissed.
	Steps(ctx context.Context) []firststeps.Step
}

// steps is the panel with the first steps that are open.
type steps struct {
	frame
	Steps     []firststeps.Step
	Busy      bool // a step is in progress, so the browser loads the panel again
	MayChange bool // the session may download network databases, and dismiss steps
}

func (s *handler) steps(ctx context.Context, r *http.Request) *steps {
	p := &steps{ID: "steps", URL: "/panel/steps", MayChange: s.Access.May(s.Session(r), catalog.ScopeCluster)}
	account := firststeps.Step{
		Name:      firststeps.Account,
		Title:     "Account",
		Detail:    "You have no password, so you need a new link to sign in again.",
		Done:      !s.Presence(r).NeedsPassword(),
		Dismissed: slices.Contains(s.Catalog().Setup().DismissedSteps, firststeps.Account),
	}

	for _, step := range append([]firststeps.Step{account}, s.opts.Setup.Steps(ctx)...) {
		if step.IsOpen() {
			p.Steps, p.Busy = append(p.Steps, step), p.Busy || step.Busy
		}
	}
	s.settle(ctx, &p.frame, ctx.Err())
	return p
}

func (s *handler) stepsPanel(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	return s.servePanel(w, r, viewer{user: user.Name}, "steps", func(ctx context.Context) panel { return s.steps(ctx, r) })
}
