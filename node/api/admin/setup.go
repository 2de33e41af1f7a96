package admin

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/cluster/lib/syntax"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/ui/figures/firststeps"
)

// changeSetup stores an operator's decisions about the first steps.
func (a *API) changeSetup(c *api.Call, in *firststeps.Change) (none, error) {
	setup := a.opts.Catalog.View().Setup()
	if in.FreeDatabases != nil {
		setup.FreeDatabases = *in.FreeDatabases
	}

	for _, name := range in.Dismiss {
		if !slices.Contains(firststeps.Names(), name) {
			message := fmt.Sprintf("%.60q is not a step; %s", name, syntax.DidYouMean(name, firststeps.Names()))
			return none{}, &api.Error{Status: http.StatusUnprocessableEntity, Title: "unknown step", Message: message}
		}
		if !slices.Contains(setup.DismissedSteps, name) {
			setup.DismissedSteps = append(slices.Clip(setup.DismissedSteps), name)
		}
	}
	return none{}, a.propose(c, setup.Op())
}
