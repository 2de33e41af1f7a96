package access

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// invitedNewcomer has an invitation, and has signed in at the provider as kim@example.org.
type invitedNewcomer struct {
	*testCluster
	provider      identityProvider
	control       *Control
	secret, proof string
}

func newInvitedNewcomer(t *testing.T) *invitedNewcomer {
	t.Helper()
	n := &invitedNewcomer{testCluster: newTestCluster(t), provider: newIdentityProvider(t)}
	n.control = n.node(n.provider.options)
	n.secret = invite(n.testCluster, n.control, catalog.RoleAdmin)

	_, err := n.provider.signIn(n.control, "kim")
	signIn, ok := errors.AsType[*NewcomerError](err)
	if !ok {
		t.Fatalf("got %v, want a NewcomerError", err)
	}
	n.proof, _, err = n.control.BeginJoin(n.secret, signIn)
	require.NoError(t, err)
	return n
}

// join accepts the invitation on another node.
func (n *invitedNewcomer) join(name string) (Opened, error) {
	return n.node(n.provider.options).FinishJoin(n.t.Context(), home, n.secret, n.proof, name)
}

func (n *invitedNewcomer) apply(ops ...catalog.Op) {
	n.t.Helper()
	require.NoError(n.t, n.control.propose(n.t.Context(), n.control.Command(nodeActor, ops...)))
}

func (n *invitedNewcomer) wantSessionOf(name string, opened Opened) {
	n.t.Helper()
	id, ok := n.control.Session(opened.Secret)
	require.True(n.t, ok, "the session of %s is valid", name)
	assert.Equal(n.t, name, id.User.Name, "user of the session")
}

func TestNewcomerJoinsInOneCommand(t *testing.T) {
	n := newInvitedNewcomer(t)
	before := n.store.View().Version()

	opened, err := n.join(" Kimberly ")
	require.NoError(t, err)
	n.wantSessionOf("kimberly", opened)

	view := n.store.View()
	user := view.UserByName("kimberly")
	if got := view.Version() - before; got != 1 {
		t.Errorf("got %d commands, want 1", got)
	}
	if got := view.Role(user.ID, "acme0"); got != catalog.RoleAdmin {
		t.Errorf("got the role %q, want admin", got)
	}
	assert.Equal(t, "kim@example.org", view.Login(user.ID).Email, "e-mail address from the provider")
	if view.LoginByIdentity(n.provider.Server.URL, "1") == nil {
		t.Error("the subject isn't linked")
	}
	for e := range view.Audit(catalog.AuditQuery{}) {
		if e.Kind == catalog.KindMembership && e.Actor != actorOf(user) {
			t.Errorf("the audit log names %+v, want the new user", e.Actor)
		}
	}

	if _, err := n.join("second"); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("used invitation: got %v, want %v", err, ErrUnknownSecret)
	}
}

func TestNewcomerNeedsAFreeName(t *testing.T) {
	n := newInvitedNewcomer(t)
	n.user(n.control, "lee")
	n.apply(catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "former"}},
		catalog.Op{Collection: &catalog.Collection{ID: "c", Owner: "former", Pattern: "former/*", Registry: "ghcr.io"}})
	n.apply(catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "renamed"}})

	for name, message := range map[string]string{"Lee": "taken", "renamed": "taken", "former": "another owner", "no name": "", "": ""} {
		_, err := n.join(name)
		mustRejectField(t, err, "name", message)
	}

	_, err := n.join("kim")
	require.NoError(t, err)
}

func TestAddressOfAnInvitationSelectsNoUser(t *testing.T) {
	n := newInvitedNewcomer(t)
	lee := n.user(n.control, "lee")
	invitation := *n.store.View().InvitationByHash(Hash(n.secret))
	invitation.Email = "lee@example.org"
	n.apply(catalog.Op{Invitation: &invitation})

	opened, err := n.join("kim")
	require.NoError(t, err)

	n.wantSessionOf("kim", opened)
	if got := n.store.View().Login(lee.ID).Identity; got != nil {
		t.Errorf("lee was linked to %+v", got)
	}
}

func TestRefusedNewcomersChangeNothing(t *testing.T) {
	const again, exists = "Sign in there again", "A user already has"
	for _, tt := range []struct {
		name    string
		change  func(*invitedNewcomer)
		message string
	}{
		{"no proof", func(n *invitedNewcomer) { n.proof = "" }, again},
		{"a proof that isn't sealed", func(n *invitedNewcomer) { n.proof = base64of([]byte(`{"expires":"2999-01-01T00:00:00Z"}`)) }, again},
		{"an expired proof", func(n *invitedNewcomer) { n.clock.at = n.clock.at.Add(10 * time.Minute) }, again},
		{"another invitation", func(n *invitedNewcomer) { n.secret = invite(n.testCluster, n.control, catalog.RoleOwner) }, again},
		{"a user got the address", func(n *invitedNewcomer) { n.user(n.control, "kim") }, exists},
		{"a disabled user got the subject", func(n *invitedNewcomer) {
			identity := &catalog.Identity{Issuer: n.provider.Server.URL, Subject: "1"}
			n.apply(catalog.Op{Login: &catalog.Login{ID: n.user(n.control, "lee").ID, Identity: identity, Disabled: true}})
		}, exists},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newInvitedNewcomer(t)
			tt.change(n)

			_, err := n.join("kimberly")

			mustRefuse(t, err, tt.message)
			if n.store.View().HasOwner("kimberly") {
				t.Error("the user was created")
			}
			_, err = n.control.Invitation(n.secret)
			require.NoError(t, err)
		})
	}
}

func TestKnownAndUnverifiedAccountsAreNoNewcomers(t *testing.T) {
	n := newInvitedNewcomer(t)
	for name, login := range map[string]*catalog.Login{
		"linked":   {Email: "linked@example.org", Identity: &catalog.Identity{Issuer: "i", Subject: "linked"}},
		"disabled": {Email: "disabled@example.org", Identity: &catalog.Identity{Issuer: "i", Subject: "disabled"}, Disabled: true},
	} {
		login.ID = n.user(n.control, name).ID
		n.apply(catalog.Op{Login: login})
	}

	for name, who := range map[string]claims{
		"a linked user's address":   {Subject: "new", Email: "Linked@example.org", EmailVerified: true},
		"a disabled user's address": {Subject: "new", Email: "disabled@example.org", EmailVerified: true},
		"a disabled user's subject": {Subject: "disabled", Email: "new@example.org", EmailVerified: true},
		"an unverified address":     {Subject: "new", Email: "new@example.org"},
		"no address":                {Subject: "new", Username: "linked", EmailVerified: true},
	} {
		who.Issuer = "i"
		_, err := n.control.recognise(t.Context(), home, who)

		mustRefuse(t, err, "")
		if _, ok := errors.AsType[*NewcomerError](err); ok {
			t.Errorf("an account with %s could join", name)
		}
	}
}
