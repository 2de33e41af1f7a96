package page

import (
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/lib/shell"
)

// Presence describes how users can prove they are at the browser, which some changes require: by entering their password or, if they
// have none, by having just signed in. Pages check it so that they don't offer a form that would be refused.
type Presence struct {
	access.Account
	InSetup bool // the request is an operator's, for a page of the setup
}

// Presence returns the [Presence] of the request's session. Without a session, [Presence.CanProve] is false.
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
