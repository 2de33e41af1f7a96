package pagetest

import (
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// newOperator signs in the operator nia, who has no password.
func newOperator(s *site) *site {
	s.opts.Store.Must(catalog.Op{User: &catalog.User{ID: "u-nia", Name: "nia", Operator: true}})
	return s.as("nia")
}

// lingering is [newOperator] an hour after signing in.
func lingering(s *site) *site {
	newOperator(s)
	for session := range s.view().SessionsOf("u-nia") {
		older := *session
		older.ID, older.Hash, older.CreatedAt = "older", access.Hash("tgs_older"), session.CreatedAt.Add(-time.Hour)
		earlier := catalog.NewCommand(older.CreatedAt, catalog.Actor{Kind: "local", Operator: true}, catalog.Op{Session: &older})
		result, _ := s.opts.Store.Apply(earlier)
		require.NoError(s.t, result.Err())
	}
	at, _ := url.Parse(s.server.URL) // it is valid
	s.client.Jar.SetCookies(at, []*http.Cookie{{Name: "tallygate", Value: "tgs_older"}})
	return s
}

func TestTheFirstOperatorIsLedToAPassword(t *testing.T) {
	s := newOperator(open(t, func(o *fake.World) { o.FirstRun = func() bool { return true } }))
	s.see(s.see("/setup").link("Set a password now."))
	s.leadsTo(s.post("/account/password", url.Values{"password": {"another long horse"}}), "/setup")
	s.see("/setup").lacks("Set a password")
}

func TestLateUsersGetACommandInsteadOfForms(t *testing.T) {
	s := lingering(open(t, fake.Released))
	const command = "tallygate user sign-in-link nia"
	s.see("/account").want(command).lacks("New password", "Create token", "Set up")
	s.see("/releases/withdraw?package=p-agent&version=4.2.0").want(command).lacks("Undoing lets")
	s.see(eraseEmail).want(command).lacks("to confirm")
}

func TestRefusedTokensAreToldTheCause(t *testing.T) {
	s := open(t, nil)
	read := []catalog.Scope{catalog.ScopeRead}
	for want, token := range map[string]catalog.Token{
		"only an operator’s token":    {ID: "member", UserID: fake.MemberID, Scopes: read},
		"lacks the scope “read”":      {ID: "writing", UserID: "u1", Scopes: []catalog.Scope{catalog.ScopeWrite}},
		"expired on 24 November 2026": {ID: "old", UserID: "u1", Scopes: read, ExpiresAt: fake.Now},
	} {
		token.Name, token.Hash = token.ID, access.Hash(token.ID)
		made := catalog.NewCommand(fake.Now.Add(-time.Hour), catalog.Actor{Kind: "local", Operator: true}, catalog.Op{Token: &token})
		result, _ := s.opts.Store.Apply(made)
		require.NoError(t, result.Err())
		s.submit("/sign-in", url.Values{"token": {token.ID}}, http.StatusForbidden).want(want)
	}
	s.submit("/sign-in", url.Values{"token": {"unknown"}}, http.StatusForbidden).want("mistyped or revoked")
}
