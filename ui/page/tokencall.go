package page

import (
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/shell"
)

// TokenCall returns an example API call for trying out a new token, or nil if the token lacks the "read" scope.
func (s *Site) TokenCall(r *http.Request, token string, scopes []catalog.Scope) *Command {
	if !slices.Contains(scopes, catalog.ScopeRead) {
		return nil
	}
	return &Command{
		ID:    "first-call",
		Label: "Example API call",
		Text:  "curl -H " + shell.Quote("Authorization: Bearer "+token) + " " + shell.Quote(s.BaseURL(r)+"/v1/whoami"),
	}
}
