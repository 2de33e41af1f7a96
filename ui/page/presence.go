package page

import (
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/lib/shell"
)

// Presence says how users can show that they are at the browser, which some changes require: with their password or,
// without one, by having just signed in. Pages ask it, so that they offer no form that will be refused.
type Presence struct {
	access.Account
	InSetup bool // the request is an operator's, for a page of the setup
}

// Presence returns that of the request's session. Without a session, it proves nothing.
func (s *Site) Presence(r *http.Request) Presence {
	account, _ := s.Access.Account(s.Session(r)) // the zero value is refused
	isOperator := account.User != nil && account.User.Operator
	return Presence{Account: account, InSetup: isOperator && isSetupPath(r.URL.Path)}
}

func isSetupPath(path string) bool {
	return strings.HasPrefix(path, "/setup/") || strings.HasPrefix(path, "/releases/readme/setup")
}

// AsksPassword reports whether the page's forms need the password. See [access.Control.ConfirmPresence].
func (p Presence) AsksPassword() bool {
	if p.InSetup {
		return p.NeedsCurrent
	}
	return p.HasPassword
}

// CanProve reports whether a change that requires presence can succeed.
func (p Presence) CanProve() bool { return !p.ByToken && (p.HasPassword || p.JustSignedIn) }

// NeedsPassword reports whether the user can only sign in with an operator's link.
func (p Presence) NeedsPassword() bool {
	return p.User != nil && !p.ByToken && !p.HasPassword && p.Provider == ""
}

// NewLink returns the command that creates a sign-in link for the user.
func (p Presence) NewLink() Command {
	return Command{ID: "link-command", Label: "Command that creates a sign-in link", Text: "tallygate user sign-in-link " + shell.Quote(p.User.Name)}
}
