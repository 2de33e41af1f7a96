package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestAbortedPasswordChecksAreNoFailures(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	session := tc.signIn(c, "kim").Secret
	for range cap(c.passwords.known) { // occupy all hashing slots for known browsers
		c.passwords.known <- struct{}{}
	}
	aborted, abort := context.WithCancel(t.Context())
	abort()
	for i := range 50 {
		_, err := c.ChangePassword(aborted, home, session, testPassword, "another long password")
		require.ErrorIs(t, err, context.Canceled, "attempt %d", i)
	}
}

func TestChangePasswordEndsOtherSessions(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	here, there := tc.signIn(c, "kim").Secret, tc.signIn(c, "kim").Secret
	link, _, err := c.NewSignInLink(t.Context(), nodeActor, "kim")
	require.NoError(t, err)

	var field *FieldError
	_, err = c.ChangePassword(t.Context(), home, here, "wrong", "another long password")
	require.ErrorAs(t, err, &field, "wrong current password")
	require.Equal(t, "current", field.Field, "rejected field for a wrong current password")

	_, err = c.ChangePassword(t.Context(), home, here, testPassword, "short")
	require.ErrorAs(t, err, &field, "short new password")
	require.Equal(t, "password", field.Field, "rejected field for a short new password")

	opened, err := c.ChangePassword(t.Context(), home, here, testPassword, "another long password")
	require.NoError(t, err)
	for name, secret := range map[string]string{"the other session": there, "the session's old secret": here} {
		if _, ok := c.Session(secret); ok {
			t.Errorf("%s is still valid", name)
		}
	}
	if _, ok := c.Session(opened.Secret); !ok {
		t.Error("the session that changed the password ended")
	}
	if _, _, err := c.Redeem(t.Context(), link, ""); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("sign-in link from before the change: got %v, want %v", err, ErrUnknownSecret)
	}
	if _, err := c.SignIn(t.Context(), home, "kim", testPassword); !errors.Is(err, ErrRefused) {
		t.Errorf("old password: got %v, want %v", err, ErrRefused)
	}
	_, err = c.SignIn(t.Context(), home, "kim", "another long password")
	assert.NoError(t, err)
}

func TestGuessingTheCurrentPasswordIsSlowedDown(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	session := tc.signIn(c, "kim").Secret
	var err error
	for range devicePace.free + 2 {
		_, err = c.ChangePassword(t.Context(), home, session, "wrong", "another long password")
	}
	mustWait(t, err)
	tc.signIn(c, "kim") // signing in isn't delayed
	other := tc.signIn(c, "kim").Secret
	for range devicePace.free + 1 { // nor are other sessions, and correct passwords don't count
		require.NoError(t, c.BeginFactor(t.Context(), home, other, testPassword))
	}
}

func TestUsersSeeAndEndOnlyTheirOwnSessionsAndTokens(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	tc.user(c, "lou")
	kim, lou := tc.signIn(c, "kim").Secret, tc.signIn(c, "lou").Secret
	_, err := c.NewOwnToken(t.Context(), home, lou, "", TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeRead}})
	require.NoError(t, err)

	theirs, err := c.Account(lou)
	require.NoError(t, err)
	require.Len(t, theirs.Sessions, 1, "lou's sessions")
	require.Len(t, theirs.Tokens, 1, "lou's tokens")

	own, err := c.Account(kim)
	require.NoError(t, err)
	require.Len(t, own.Sessions, 1, "kim's sessions")
	require.Empty(t, own.Tokens, "kim's tokens")
	require.Equal(t, "kim@example.org", own.Email, "kim's address")

	if err := c.EndSession(t.Context(), kim, theirs.Sessions[0].ID); !errors.Is(err, ErrUnknown) {
		t.Errorf("kim ends lou's session: got %v, want %v", err, ErrUnknown)
	}
	if err := c.EndOwnToken(t.Context(), kim, theirs.Tokens[0].ID); !errors.Is(err, ErrUnknown) {
		t.Errorf("kim revokes lou's token: got %v, want %v", err, ErrUnknown)
	}
	assert.NoError(t, c.EndOwnToken(t.Context(), lou, theirs.Tokens[0].ID))
	other := tc.signIn(c, "kim").Secret
	require.NoError(t, c.EndSession(t.Context(), kim, ""))
	if _, ok := c.Session(other); ok {
		t.Error("the other session is still valid")
	}
	if _, ok := c.Session(kim); !ok {
		t.Error("the current session ended")
	}
	require.NoError(t, c.EndSession(t.Context(), kim, "")) // there are no others
	other = tc.signIn(c, "kim").Secret
	require.NoError(t, c.EndSession(t.Context(), other, own.Session.ID))
	assert.False(t, c.May(kim, catalog.ScopeRead), "the session that was ended by its ID is valid")
	assert.True(t, c.May(other, catalog.ScopeRead), "the session that ended another one is valid")

	if _, err := c.NewOwnToken(t.Context(), home, kim, "", TokenRequest{Name: "ci", Scopes: own.Scopes}); !errors.Is(err, ErrNoSession) {
		t.Errorf("ended session: got %v, want %v", err, ErrNoSession)
	}
}

func TestNewOwnTokenRejectsInvalidFields(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	session := tc.signIn(c, "kim").Secret
	for field, make := range map[string]func() (string, error){
		"scopes": func() (string, error) {
			return c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeCluster}})
		},
		"token_name": func() (string, error) {
			return c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: "", Scopes: []catalog.Scope{catalog.ScopeRead}})
		},
		"expires": func() (string, error) {
			return c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeRead}, ExpiresAt: tc.clock.at})
		},
	} {
		var wrong *FieldError
		_, err := make()
		if assert.ErrorAs(t, err, &wrong, "invalid %s", field) {
			assert.Equal(t, field, wrong.Field, "rejected field")
		}
	}
	if _, err := c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: strings.Repeat("x", 300), Scopes: []catalog.Scope{catalog.ScopeRead}}); err == nil {
		t.Error("a name of 300 characters was accepted")
	}
	_, err := c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: "ci"})
	mustRejectField(t, err, "scopes", "must not be empty")
}

func TestRevokedTokenIsInvalidOnEveryNode(t *testing.T) {
	tc := newTestCluster(t)
	c, otherNode := tc.node(), tc.node()
	tc.user(c, "kim")
	session := tc.signIn(c, "kim").Secret
	token, err := c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeRead}})
	require.NoError(t, err)
	id, ok := otherNode.Token(token)
	if !ok {
		t.Fatal("the token isn't valid on another node")
	}
	require.NoError(t, c.EndOwnToken(t.Context(), session, id.Token.ID))
	if _, ok := otherNode.Token(token); ok {
		t.Error("the token is still valid on another node")
	}
	if _, ok := otherNode.TokenByID(id.Token.ID); ok {
		t.Error("the token can still be found by its ID")
	}
}

func TestUsersCannotChangeFieldsSetByOperators(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	user := tc.user(c, "kim")
	login := *tc.store.View().Login(user.ID)
	for name, change := range map[string]func(*catalog.Login){
		"e-mail address":  func(l *catalog.Login) { l.Email = "boss@example.org" },
		"linked identity": func(l *catalog.Login) { l.Identity = &catalog.Identity{Issuer: "https://id", Subject: "1"} },
		"disabled":        func(l *catalog.Login) { l.Disabled = true },
	} {
		next := login
		change(&next)
		if err := c.propose(t.Context(), c.Command(actorOf(user), catalog.Op{Login: &next})); err == nil {
			t.Errorf("kim may change their own %s", name)
		}
	}
	lou := tc.user(c, "lou")
	if err := c.propose(t.Context(), c.Command(actorOf(lou), catalog.Op{Login: &login})); err == nil {
		t.Error("lou may change how kim signs in")
	}
	if err := c.propose(t.Context(), c.Command(actorOf(user), catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindLogin, ID: user.ID}})); err == nil {
		t.Error("kim may delete their own login")
	}
}

func TestReset(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	user := tc.user(c, "kim")
	session := tc.signIn(c, "kim").Secret
	tc.factor(c, session)
	token, err := c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeWrite}})
	require.NoError(t, err)
	first, _ := c.Token(token)
	_, err = c.NewToken(t.Context(), first.Actor(""), "kim", TokenRequest{Name: "made by ci", Scopes: first.Token.Scopes})
	require.NoError(t, err)

	_, expires, err := c.Reset(t.Context(), nodeActor, "kim")
	require.NoError(t, err)
	require.WithinDuration(t, tc.clock.at.Add(LinkLifetime), expires, 0, "expiry of the link")

	login := tc.store.View().Login(user.ID)
	assert.Empty(t, login.Password, "password after the reset")
	assert.Nil(t, login.Factor, "second factor after the reset")
	assert.NotEmpty(t, login.Email, "e-mail address after the reset")

	if _, ok := c.Session(session); ok {
		t.Error("the session is still valid")
	}
	if n := tc.store.View().Count(catalog.KindToken); n != 0 {
		t.Errorf("%d tokens are left", n)
	}
	if _, _, err := c.Reset(t.Context(), nodeActor, "nobody"); !errors.Is(err, ErrNoUser) {
		t.Errorf("unknown user: got %v, want %v", err, ErrNoUser)
	}
	require.NoError(t, c.ChangeLogin(t.Context(), nodeActor, "kim", LoginChange{Password: new("yet another long one")}))
	_, err = c.SignIn(t.Context(), home, "kim", "yet another long one")
	assert.NoError(t, err)
}

// invite creates an organization and returns the secret of an invitation to it.
func invite(tc *testCluster, c *Control, role catalog.Role) string {
	tc.t.Helper()
	org := &catalog.Organization{ID: catalog.NewID(), Name: fmt.Sprintf("acme%d", tc.store.View().Count(catalog.KindOrganization))}
	secret, hash := NewSecret(invitationPrefix)
	err := c.propose(tc.t.Context(), c.Command(nodeActor, catalog.Op{Organization: org}, catalog.Op{Invitation: &catalog.Invitation{
		ID: catalog.NewID(), OrganizationID: org.ID, Role: role, Hash: hash, ExpiresAt: tc.clock.at.Add(time.Hour),
	}}))
	require.NoError(tc.t, err)
	return secret
}

func TestJoinCreatesUserAndMembershipAtomically(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	secret := invite(tc, c, catalog.RoleAdmin)
	invitation, err := c.Invitation(secret)
	require.NoError(t, err)
	require.Equal(t, catalog.RoleAdmin, invitation.Role, "role in the invitation")

	users := tc.store.View().Count(catalog.KindUser)
	for _, test := range []struct{ name, password, field string }{
		{"kim", testPassword, "name"}, {"lou", "short", "password"}, {"Not A Name", testPassword, "name"}, {"", testPassword, "name"},
	} {
		var wrong *FieldError
		_, err := c.Join(t.Context(), home, secret, test.name, test.password)
		if assert.ErrorAs(t, err, &wrong, "%+v", test) {
			assert.Equal(t, test.field, wrong.Field, "rejected field for %+v", test)
		}
	}
	if n := tc.store.View().Count(catalog.KindUser); n != users {
		t.Errorf("rejected invitations created %d users", n-users)
	}

	opened, err := c.Join(t.Context(), home, secret, " Lou ", testPassword)
	require.NoError(t, err)
	view := tc.store.View()
	assert.NotEmpty(t, c.device(view, view.UserByName("lou"), opened.Device), "the browser must be known after joining")
	assert.False(t, view.UserByName("lou").Operator, "the new user is an operator")

	tc.signIn(c, "lou")
	id, ok := c.Session(opened.Secret)
	require.True(t, ok, "joining opens a valid session")
	assert.Equal(t, "lou", id.User.Name, "user of the session")
	assert.Equal(t, catalog.RoleAdmin, tc.store.View().Role(id.User.ID, invitation.Organization), "lou's role in the organization")

	if _, err := c.Join(t.Context(), home, secret, "max", testPassword); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("used invitation: got %v, want %v", err, ErrUnknownSecret)
	}
}

// An attacker who has taken over an admin's account could invite themselves before an operator acts.
func TestResetRevokesInvitationsOfTheUser(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	for name, act := range map[string]func(string) error{
		"reset":   func(user string) error { _, _, err := c.Reset(t.Context(), nodeActor, user); return err },
		"disable": func(user string) error { return tc.disable(c, user, true) },
	} {
		user := tc.user(c, "kim-"+name)
		others := invite(tc, c, catalog.RoleAdmin)
		org := &catalog.Organization{ID: catalog.NewID(), Name: "org-" + name}
		secret, hash := NewSecret(invitationPrefix)
		err := c.propose(t.Context(), c.Command(actorOf(user),
			catalog.Op{Organization: org},
			catalog.Op{Membership: &catalog.Membership{ID: catalog.NewID(), OrganizationID: org.ID, UserID: user.ID, Role: catalog.RoleOwner}},
			catalog.Op{Invitation: &catalog.Invitation{ID: catalog.NewID(), OrganizationID: org.ID, Role: catalog.RoleAdmin, Hash: hash, ExpiresAt: tc.clock.at.Add(time.Hour)}}))
		require.NoError(t, err)
		require.NoError(t, act(user.Name))
		if _, err := c.Join(t.Context(), home, secret, "mallory-"+name, testPassword); !errors.Is(err, ErrUnknownSecret) {
			t.Errorf("%s: got %v, want %v", name, err, ErrUnknownSecret)
		}
		if _, err := c.Invitation(others); err != nil {
			t.Errorf("%s: another organization's invitation: %v", name, err)
		}
	}
}

func TestAcceptInvitation(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	user := tc.user(c, "kim")
	session := tc.signIn(c, "kim").Secret
	secret := invite(tc, c, catalog.RoleMember)
	invitation, _ := c.Invitation(secret)
	require.NoError(t, c.Accept(t.Context(), session, secret))
	if got := tc.store.View().Role(user.ID, invitation.Organization); got != catalog.RoleMember {
		t.Errorf("got role %q, want %q", got, catalog.RoleMember)
	}
	if err := c.Accept(t.Context(), session, secret); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("used invitation: got %v, want %v", err, ErrUnknownSecret)
	}
	late := invite(tc, c, catalog.RoleMember)
	tc.clock.at = tc.clock.at.Add(time.Hour)
	if err := c.Accept(t.Context(), session, late); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("expired invitation: got %v, want %v", err, ErrUnknownSecret)
	}
}

func TestUserWithoutAPasswordMustHaveJustSignedIn(t *testing.T) {
	for _, method := range []catalog.SignInMethod{catalog.SignInByProvider, catalog.SignInByLink} {
		tc := newTestCluster(t)
		c := tc.node()
		user, err := c.CreateUser(t.Context(), nodeActor, NewUser{Name: "kim", Email: "kim@example.org"})
		require.NoError(t, err)
		signIn := func() string {
			view := tc.store.View()
			opened, err := c.createSession(t.Context(), view, view.User(user.ID), view.Login(user.ID), home, method)
			require.NoError(t, err)
			return opened.Secret
		}
		old := signIn()
		require.NoError(t, c.BeginFactor(t.Context(), home, old, ""))
		tc.clock.at = tc.clock.at.Add(time.Hour)
		_, password := c.ChangePassword(t.Context(), home, old, "", testPassword)
		_, confirmation := c.ConfirmFactor(t.Context(), old, "123456")
		for what, err := range map[string]error{"password": password, "confirmation": confirmation, "factor": c.BeginFactor(t.Context(), home, old, "")} {
			assert.ErrorContains(t, err, "15 minutes", "%s, %s: want a request to sign in again", method, what)
		}
		if _, err := c.ChangePassword(t.Context(), home, signIn(), "", testPassword); err != nil {
			t.Errorf("%s: %v", method, err)
		}
	}
}

func TestAnUnlockedScreenCreatesNoToken(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	session, read := tc.signIn(c, "kim").Secret, []catalog.Scope{catalog.ScopeRead}
	tc.clock.at = tc.clock.at.Add(freshSignIn + time.Second)

	var field *FieldError
	_, err := c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: "ci", Scopes: read})
	require.ErrorAs(t, err, &field, "without the password")
	assert.Equal(t, "current", field.Field, "rejected field without the password")

	_, err = c.NewOwnToken(t.Context(), home, session, testPassword, TokenRequest{Name: "ci", Scopes: read})
	assert.NoError(t, err, "with the password")
}

func TestInvitationIsUsedOnce(t *testing.T) {
	tc := newTestCluster(t)
	c, slow := tc.node(), &interleaved{local: tc.store}
	kim := tc.user(c, "kim")
	session, secret := tc.signIn(c, "kim").Secret, invite(tc, c, catalog.RoleMember)
	org := tc.store.View().Organization("acme0")
	tc.put(c, catalog.Op{Membership: &catalog.Membership{ID: "m", OrganizationID: org.ID, UserID: kim.ID, Role: catalog.RoleOwner}})
	mustRejectField(t, c.Accept(t.Context(), session, secret), "", "already a member of acme0")
	for range sourcePace.free + 1 { // mistakes with a valid link cause no delay
		_, err := c.Join(t.Context(), home, secret, "kim", testPassword)
		mustRejectField(t, err, "name", "already taken")
	}
	slow.before = func() { _, _ = c.Join(t.Context(), home, secret, "lou", testPassword) }
	late := tc.node(func(o *Options) { o.Catalog = slow })
	for range sourcePace.free + 1 {
		if _, err := late.Join(t.Context(), home, secret, "max", testPassword); !errors.Is(err, ErrUnknownSecret) {
			t.Fatalf("error of joining with an invitation that someone else has used: got %v, want %v", err, ErrUnknownSecret)
		}
	}
	_, err := late.Join(t.Context(), home, secret, "max", testPassword)
	mustWait(t, err)
}

func TestAccount(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	kim := tc.user(c, "kim")
	tc.factor(c, tc.signIn(c, "kim").Secret)
	view := tc.store.View()
	login := *view.Login(kim.ID)
	login.Identity = &catalog.Identity{Issuer: "https://id.test", Subject: "1"}
	tc.put(c, catalog.Op{Login: &login})
	want := Account{
		User: kim, Email: "kim@example.org", Provider: "https://id.test", HasPassword: true, NeedsCurrent: true, Factor: true, Recovery: recoveryCodes,
		Scopes: []catalog.Scope{catalog.ScopeRead, catalog.ScopeWrite, catalog.ScopeExport, catalog.ScopeSQL},
	}
	tc.clock.at = tc.clock.at.Add(SessionIdle - time.Minute) // the first session is about to expire
	var session string
	for i := range 3 {
		tc.clock.at = tc.clock.at.Add(time.Second)
		link, _, err := c.NewSignInLink(t.Context(), nodeActor, "kim")
		require.NoError(t, err)
		session, _, err = c.Redeem(t.Context(), link, "browser")
		require.NoError(t, err)
		name, expires := fmt.Sprint("ci", i), tc.clock.at.Add(time.Hour)
		secret, err := c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: name, Scopes: want.Scopes[:2], ExpiresAt: expires})
		require.NoError(t, err)
		id, _ := c.Session(session)
		token := tc.store.View().TokenByHash(Hash(secret))
		assert.Equal(t, name, token.Name, "name of the token")
		assert.Len(t, token.Scopes, 2, "scopes of the token")
		assert.WithinDuration(t, expires, token.ExpiresAt, 0, "expiry of the token")
		assert.Equal(t, "browser", id.Session.UserAgent, "user agent of the session")

		want.Session, want.Sessions, want.Tokens = id.Session, slices.Insert(want.Sessions, 0, id.Session), slices.Insert(want.Tokens, 0, token)
	}
	if a, _ := c.Account(session); !a.JustSignedIn {
		t.Error("JustSignedIn is false")
	}
	tc.pending(c, "kim")
	tc.clock.at = tc.clock.at.Add(PendingLifetime - time.Second)
	if a, _ := c.Account(session); len(a.Sessions) != 3 {
		t.Errorf("got %d sessions, want 3 without the expired and the pending one", len(a.Sessions))
	}
	tc.clock.at = tc.clock.at.Add(freshLink)
	got, err := c.Account(session)
	require.NoError(t, err)
	assert.Equal(t, want, got)

	mustRejectField(t, c.RemoveFactor(t.Context(), home, session, "", ""), "current", "not your current password")
}

func TestApprovingNeedsThePassword(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.operator(c, "kim")
	session := tc.signIn(c, "kim").Secret
	token, err := c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeRead, catalog.ScopeWrite}})
	require.NoError(t, err)
	byToken, _, err := c.RedeemToken(t.Context(), token, "")
	require.NoError(t, err)
	tc.put(c, catalog.Op{Package: &catalog.Package{ID: "p", Owner: "kim", Name: "sdk", Type: catalog.NPM, Withdrawn: []catalog.Withdrawal{{Version: "1", Reason: "Broken"}}}})
	approve := func(session, password string) error {
		return c.Approve(t.Context(), home, session, password, catalog.Op{Approve: &catalog.Approval{PackageID: "p", Version: "1"}})
	}
	mustRejectField(t, approve(session, ""), "current", "not your current password")
	mustRejectField(t, approve(byToken, testPassword), "", "Sign in as a person")
	if err := approve("ended", testPassword); !errors.Is(err, ErrNoSession) {
		t.Errorf("error of approving without a valid session: got %v, want %v", err, ErrNoSession)
	}
	require.NoError(t, approve(session, testPassword))

	require.NoError(t, c.BeginFactor(t.Context(), home, session, testPassword))
	a, err := c.Account(byToken)
	require.NoError(t, err)
	assert.True(t, a.ByToken, "ByToken")
	assert.Nil(t, a.Enrol, "a token must not see the secret of the second factor")
}
