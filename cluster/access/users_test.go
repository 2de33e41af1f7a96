package access

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// operator creates an operator with a password, and returns the identity of a token with the scope cluster.
func (tc *testCluster) operator(c *Control, name string) Identity {
	tc.t.Helper()
	_, err := c.CreateUser(tc.t.Context(), nodeActor, NewUser{Name: name, Operator: true, Password: testPassword})
	require.NoError(tc.t, err)
	secret, err := c.NewToken(tc.t.Context(), nodeActor, name, TokenRequest{Name: "laptop", Scopes: []catalog.Scope{catalog.ScopeCluster}})
	require.NoError(tc.t, err)
	id, _ := c.Token(secret)
	return id
}

func TestOperatorsWhoResetThemselvesGetALink(t *testing.T) {
	tc := newTestCluster(t)
	c, slow := tc.node(), &interleaved{local: tc.store}
	kim := tc.operator(c, "kim")
	var thief Opened
	slow.before = func() { thief = tc.signIn(c, "kim") }
	link, _, err := tc.node(func(o *Options) { o.Catalog = slow }).Reset(t.Context(), kim.Actor(""), "kim")
	require.NoError(t, err)
	if _, ok := c.TokenByID(kim.Token.ID); ok {
		t.Error("the token is still valid")
	}
	if _, ok := c.Session(thief.Secret); ok {
		t.Error("a session that was opened during the reset is still valid")
	}
	if _, _, err := c.Redeem(t.Context(), link, ""); err != nil {
		t.Errorf("sign in with the link: %v", err)
	}
}

func TestDisabledUserIsResetWithoutALink(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	user := tc.user(c, "kim")
	require.NoError(t, tc.disable(c, "kim", true))

	link, _, err := c.Reset(t.Context(), nodeActor, "kim")
	assert.Empty(t, link, "link")
	assert.ErrorIs(t, err, ErrDisabled)

	if tc.store.View().Login(user.ID).Password != "" {
		t.Error("the password wasn't removed")
	}
}

func TestLastOperatorStays(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	// creates an operator without a password
	_, _, err := c.NewSignInLink(t.Context(), nodeActor, OperatorName)
	require.NoError(t, err)
	kim, lou := tc.operator(c, "kim"), tc.operator(c, "lou")
	if err := c.ChangeLogin(t.Context(), lou.Actor(""), "lou", LoginChange{Disabled: new(true)}); err != nil {
		t.Fatalf("one of two operators: %v", err)
	}
	tc.user(c, "ann") // can sign in, but is no operator
	var refused *FieldError
	if err := c.ChangeLogin(t.Context(), kim.Actor(""), "kim", LoginChange{Disabled: new(true)}); !errors.As(err, &refused) {
		t.Errorf("the last operator: got %v, want a refusal", err)
	}
	view, demotion := tc.store.View(), catalog.Op{User: &catalog.User{ID: kim.User.ID, Name: "kim"}}
	assert.True(t, LocksOut(view, kim.Actor(""), demotion), "demoting the last operator locks everyone out")
	assert.True(t, LocksOut(view, kim.Actor(""), remove(catalog.KindUser, kim.User.ID)), "deleting the last operator locks everyone out")

	successor := catalog.Op{User: &catalog.User{ID: catalog.NewID(), Name: "max", Operator: true}}
	if !LocksOut(view, kim.Actor(""), demotion, successor) {
		t.Error("the last operator may hand over the role to a user who can't sign in")
	}
	if LocksOut(view, kim.Actor(""), demotion, successor, catalog.Op{Login: &catalog.Login{ID: successor.User.ID, Password: "hash"}}) {
		t.Error("the last operator may not hand over the role")
	}
	if LocksOut(view, Local.Actor(""), demotion) {
		t.Error("the node's socket is refused")
	}
	if !LocksOut(view, actorOf(kim.User), demotion) {
		t.Error("the last operator may give up the role in a session")
	}
}

func TestTokenEndsWithItsCreatorUnlessThatManagesTheCluster(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.operator(c, "kim")
	for scope, want := range map[catalog.Scope]bool{catalog.ScopeCluster: true, catalog.ScopeWrite: false} {
		secret, err := c.NewToken(t.Context(), nodeActor, "kim", TokenRequest{Name: "old", Scopes: []catalog.Scope{scope}})
		require.NoError(t, err)
		old, _ := c.Token(secret)
		secret, err = c.NewToken(t.Context(), old.Actor(""), "kim", TokenRequest{Name: "new", Scopes: old.Token.Scopes})
		require.NoError(t, err)
		require.NoError(t, c.propose(t.Context(), c.Command(nodeActor, remove(catalog.KindToken, old.Token.ID))))
		if _, valid := c.Token(secret); valid != want {
			t.Errorf("scope %s: the new token is valid: %t, want %t", scope, valid, want)
		}
	}
	creator := &catalog.Token{UserID: "kim", Scopes: []catalog.Scope{catalog.ScopeCluster}}
	assert.True(t, EndsWith(&catalog.Token{UserID: "kim"}, creator, false), "a former operator's token ends with its creator")
	assert.False(t, EndsWith(&catalog.Token{UserID: "lou"}, creator, false), "another user's token ends with its creator")
}

func TestResetKeepsAStolenProviderAccountOut(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node(func(o *Options) { o.Provider = NewProvider(ProviderOptions{}) })
	tc.user(c, "kim")
	who := claims{Issuer: "https://id.test", Subject: "1", Email: "kim@example.org", EmailVerified: true}
	_, err := c.recognise(t.Context(), home, who)
	require.NoError(t, err)
	_, _, err = c.Reset(t.Context(), nodeActor, "kim")
	require.NoError(t, err)
	if _, err := c.recognise(t.Context(), home, who); err == nil {
		t.Error("the account at the provider is accepted after the reset")
	}
	require.NoError(t, c.ChangeLogin(t.Context(), nodeActor, "kim", LoginChange{Email: new("kim@example.org")}))
	if _, err := c.recognise(t.Context(), home, who); err != nil {
		t.Errorf("after the operator has set the address again: %v", err)
	}
}

// withoutCleanup is a catalog that loses its leader before a node's own command.
type withoutCleanup struct{ *interleaved }

func (w withoutCleanup) Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	if cmd.Actor.Kind == "node" {
		return catalog.Result{}, errors.New("no leader")
	}
	return w.interleaved.Propose(ctx, cmd)
}

func TestRecoveryCodesAreShownIfTheCleanupFails(t *testing.T) {
	tc := newTestCluster(t)
	c, slow := tc.node(), &interleaved{local: tc.store}
	user := tc.user(c, "kim")
	session := tc.signIn(c, "kim").Secret
	require.NoError(t, c.BeginFactor(t.Context(), home, session, testPassword))
	secret, err := c.factorSecret(tc.store.View(), tc.store.View().Login(user.ID))
	require.NoError(t, err)
	slow.before = func() { tc.signIn(c, "kim") }
	recovery, err := tc.node(func(o *Options) { o.Catalog = withoutCleanup{slow} }).ConfirmFactor(t.Context(), session, tc.code(secret))
	require.NoError(t, err)
	assert.NotEmpty(t, recovery, "recovery codes")

	// An operator must learn that a session is left.
	slow.before = func() { tc.pending(c, "kim") }
	err = tc.node(func(o *Options) { o.Catalog = withoutCleanup{slow} }).ChangeLogin(t.Context(), Local.Actor(""), "kim", LoginChange{Password: new(testPassword)})
	assert.ErrorContains(t, err, "still valid", "want an error about the remaining session")
}

func TestOperatorChangesALogin(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	kim := tc.user(c, "kim")
	_, err := c.CreateUser(t.Context(), nodeActor, NewUser{Name: "lou", Password: "short"})
	mustRejectField(t, err, "password", "too short")
	mustRejectField(t, c.ChangeLogin(t.Context(), nodeActor, "kim", LoginChange{Password: new("kimkimkimkim12")}), "password", "too easy")
	session := tc.signIn(c, "kim").Secret
	link := func() {
		login := *tc.store.View().Login(kim.ID)
		login.Identity = &catalog.Identity{Issuer: "https://id.test", Subject: "1"}
		tc.put(c, catalog.Op{Login: &login})
	}
	link()
	require.NoError(t, c.ChangeLogin(t.Context(), nodeActor, "kim", LoginChange{Email: new("new@example.org")}))
	a, err := c.Account(session)
	require.NoError(t, err)
	assert.Equal(t, "new@example.org", a.Email, "changed address")
	assert.Empty(t, a.Provider, "linked provider after the address changed")
	assert.True(t, a.HasPassword, "the password is kept when the address changes")

	link()
	_, _, err = c.Reset(t.Context(), nodeActor, "kim") // on a node without the provider
	require.NoError(t, err)
	login := tc.store.View().Login(kim.ID)
	assert.Empty(t, login.Email, "address after a reset")
	assert.Nil(t, login.Identity, "linked identity after a reset")
}

func TestInvitationsEndWithTheRightsOfTheirSender(t *testing.T) {
	for target, invitation := range map[string]catalog.Invitation{"organization": {OrganizationID: "acme"}, "package": {PackageID: "tool"}} {
		for how, loss := range map[string]catalog.Op{
			"demoted":  {User: &catalog.User{ID: "kim", Name: "kim"}},
			"disabled": {Login: &catalog.Login{ID: "kim", Disabled: true}},
			"deleted":  remove(catalog.KindUser, "kim"),
		} {
			t.Run(target+", "+how, func(t *testing.T) {
				tc := newTestCluster(t)
				c := tc.node()
				kim := &catalog.User{ID: "kim", Name: "kim", Operator: true}
				tc.put(c, catalog.Op{User: kim}, catalog.Op{Organization: &catalog.Organization{ID: "acme", Name: "acme"}},
					catalog.Op{Package: &catalog.Package{ID: "tool", Owner: "acme", Name: "tool", Type: catalog.File}},
					catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "c", Authorities: [][]byte{{1}}, Format: catalog.Format}})
				tc.user(c, "lou")

				secret, hash := NewSecret(invitationPrefix)
				i := invitation
				i.ID, i.Role, i.Hash, i.ExpiresAt = "i", catalog.RoleAdmin, hash, tc.clock.at.Add(time.Hour)
				require.NoError(t, c.propose(t.Context(), c.Command(actorOf(kim), catalog.Op{Invitation: &i})))
				_, err := c.Invitation(secret)
				require.NoError(t, err)

				tc.put(c, loss)
				_, shown := c.Invitation(secret)
				_, joined := c.Join(t.Context(), home, secret, "again", testPassword)
				accepted := c.Accept(t.Context(), tc.signIn(c, "lou").Secret, secret)
				for step, err := range map[string]error{"show": shown, "join": joined, "accept": accepted} {
					if !errors.Is(err, ErrUnknownSecret) {
						t.Errorf("%s: got %v, want %v", step, err, ErrUnknownSecret)
					}
				}
			})
		}
	}
}
