package access

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// local is a catalog without consensus.
type local struct{ store *catalog.Store }

func (l local) View() *catalog.View { return l.store.View() }
func (l local) Propose(_ context.Context, cmd *catalog.Command) (catalog.Result, error) {
	result, _ := l.store.Apply(cmd)
	return result, nil
}

type clock struct{ at time.Time }

func (c *clock) now() time.Time { return c.at }

func newControl(t *testing.T) (*Control, *clock) {
	t.Helper()
	c := &clock{time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)}
	return New(Options{Catalog: local{catalog.NewStore()}, Now: c.now}), c
}

var nodeActor = catalog.Actor{Kind: "node", Operator: true}

func TestSignInLinkWorksOnce(t *testing.T) {
	c, _ := newControl(t)
	link, _, err := c.NewSignInLink(t.Context(), nodeActor, OperatorName)
	require.NoError(t, err)
	session, _, err := c.Redeem(t.Context(), link, "browser")
	require.NoError(t, err)
	user, ok := c.Authenticate(session)
	require.True(t, ok, "the link opens a valid session")
	require.True(t, user.Operator, "the user is an operator")

	if _, _, err := c.Redeem(t.Context(), link, "browser"); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("used link: got %v, want %v", err, ErrUnknownSecret)
	}
	require.NoError(t, c.SignOut(t.Context(), session))
	if _, ok := c.Authenticate(session); ok {
		t.Error("the session is valid after signing out")
	}
}

func TestConcurrentRedeemsOpenOneSession(t *testing.T) {
	c, _ := newControl(t)
	link, _, err := c.NewSignInLink(t.Context(), nodeActor, OperatorName)
	require.NoError(t, err)
	sessions := concurrently(16, func(int) bool {
		_, _, err := c.Redeem(t.Context(), link, "")
		return err == nil
	})
	if sessions != 1 {
		t.Errorf("one link opened %d sessions", sessions)
	}
}

func TestSecretsExpire(t *testing.T) {
	c, clock := newControl(t)
	link, expires, err := c.NewSignInLink(t.Context(), nodeActor, OperatorName)
	require.NoError(t, err)
	token, err := c.NewToken(t.Context(), nodeActor, OperatorName, TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeRead}, ExpiresAt: clock.at.Add(time.Hour)})
	require.NoError(t, err)
	byToken, _, err := c.RedeemToken(t.Context(), token, "")
	require.NoError(t, err)
	other, _, err := c.NewSignInLink(t.Context(), nodeActor, OperatorName)
	require.NoError(t, err)
	session, _, err := c.Redeem(t.Context(), other, "")
	require.NoError(t, err)

	clock.at = clock.at.Add(time.Hour)
	if _, ok := c.Token(token); ok {
		t.Error("the token is valid after its expiry")
	}
	if _, ok := c.Authenticate(byToken); ok {
		t.Error("the session is valid after its token's expiry")
	}
	clock.at = expires
	if _, _, err := c.Redeem(t.Context(), link, ""); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("expired link: got %v, want %v", err, ErrUnknownSecret)
	}
	if _, ok := c.Authenticate(session); !ok {
		t.Error("the session ended early")
	}
	clock.at = clock.at.Add(SessionIdle)
	if _, ok := c.Authenticate(session); ok {
		t.Error("the session is valid after being idle for too long")
	}
}

func TestSecretsAreNotInterchangeable(t *testing.T) {
	c, _ := newControl(t)
	link, _, err := c.NewSignInLink(t.Context(), nodeActor, OperatorName)
	require.NoError(t, err)
	token, err := c.NewToken(t.Context(), nodeActor, OperatorName, TokenRequest{Name: "ci"})
	require.NoError(t, err)
	for _, secret := range []string{link, token, "", "tgs_guess"} {
		if _, ok := c.Authenticate(secret); ok {
			t.Errorf("%.4s… is accepted as a session", secret)
		}
	}
	for _, secret := range []string{token, "", "tgl_guess"} {
		if _, _, err := c.Redeem(t.Context(), secret, ""); !errors.Is(err, ErrUnknownSecret) {
			t.Errorf("%.4s… as a link: got %v, want %v", secret, err, ErrUnknownSecret)
		}
	}
	if _, _, err := c.RedeemToken(t.Context(), link, ""); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("a link as a token: got %v, want %v", err, ErrUnknownSecret)
	}
}

func TestNoSignInLinkForUnknownUser(t *testing.T) {
	c, _ := newControl(t)
	if _, _, err := c.NewSignInLink(t.Context(), nodeActor, "nobody"); err == nil {
		t.Error("no error for an unknown user")
	}
}

func TestTokenHasOnlyItsScopes(t *testing.T) {
	c, _ := newControl(t)
	secret, err := c.NewToken(t.Context(), nodeActor, OperatorName, TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeRead}})
	require.NoError(t, err)
	id, ok := c.Token(secret)
	require.True(t, ok, "the token is valid")
	assert.True(t, id.May(catalog.ScopeRead), "the token may read")
	assert.False(t, id.May(catalog.ScopeWrite), "the token may write")

	assert.True(t, Local.May(catalog.ScopeCluster), "the local socket may manage the cluster")
	assert.False(t, (Identity{}).May(catalog.ScopeRead), "an anonymous request may read")
}

func TestNoSignInLinkForDisabledUser(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	require.NoError(t, tc.disable(c, "kim", true))
	_, _, err := c.NewSignInLink(t.Context(), nodeActor, "kim")
	assert.ErrorIs(t, err, ErrDisabled, "disabled user")
	assert.ErrorContains(t, err, "tallygate user enable kim", "remedy for a disabled user")

	require.NoError(t, tc.disable(c, "kim", false))
	if _, _, err := c.NewSignInLink(t.Context(), nodeActor, "kim"); err != nil {
		t.Errorf("after enabling the user: %v", err)
	}
}

func TestDisablingAUserWithoutAPasswordEndsItsLinks(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	_, err := c.CreateUser(t.Context(), nodeActor, NewUser{Name: "kim"})
	require.NoError(t, err)
	link, _, err := c.NewSignInLink(t.Context(), nodeActor, "kim")
	require.NoError(t, err)

	require.NoError(t, errors.Join(tc.disable(c, "kim", true), tc.disable(c, "kim", false)))
	if _, _, err := c.Redeem(t.Context(), link, ""); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("after enabling the user again: got %v, want %v", err, ErrUnknownSecret)
	}
}

func TestTokenUseIsRecordedRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := catalog.NewStore()
		c := New(Options{Catalog: local{store}})
		secret, err := c.NewToken(t.Context(), catalog.Actor{Kind: "node"}, OperatorName, TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeRead}})
		require.NoError(t, err)
		go c.Serve(t.Context())
		token := func() *catalog.Token { return store.View().TokenByHash(Hash(secret)) }
		created, before := token().Version, store.View().Version()
		audited := store.View().AuditCount()
		time.Sleep(useDelay / 2) // so that requests and writes never happen at the same moment
		for range 3 * 60 {       // a request per minute for three hours
			id, ok := c.Token(secret)
			require.True(t, ok, "the token is valid")
			require.NotNil(t, id.Token, "token of the identity")

			time.Sleep(time.Minute)
		}
		synctest.Wait()
		writes := store.View().Version() - before
		assert.GreaterOrEqual(t, writes, uint64(2), "changes of the catalog in three hours")
		assert.LessOrEqual(t, writes, uint64(3), "changes of the catalog in three hours")

		if age := time.Since(token().LastUsedAt); age > catalog.UseInterval+2*useDelay {
			t.Errorf("the recorded use is %s old", age)
		}
		assert.Equal(t, created, token().Version, "version of the token after its uses were recorded")
		assert.Equal(t, audited, store.View().AuditCount(), "audit entries after the uses were recorded")

		if err := c.propose(t.Context(), c.Command(catalog.Actor{Kind: "user"}, catalog.Op{Used: &catalog.TokenUse{Tokens: []string{token().ID}, At: time.Now()}})); err == nil {
			t.Error("a user may record the use of a token")
		}
	})
}

func TestSignInsAreCountedByResult(t *testing.T) {
	m := newMetrics(nil)
	for err, result := range map[error]string{
		nil: "ok", ErrBusy: "wait", &WaitError{}: "wait", ErrRefused: "refused", ErrUnknownSecret: "refused", &RefusedError{}: "refused", errNoSealer: "error",
	} {
		if m.signIn(byFactor, err); !m.signIns.DeleteLabelValues("factor", result) {
			t.Errorf("%v isn't counted as %s", err, result)
		}
	}
}

func TestANewSignInLinkEndsTheEarlierOnes(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	link := func(user string) string {
		secret, _, err := c.NewSignInLink(t.Context(), nodeActor, user)
		require.NoError(t, err)
		return secret
	}
	tc.user(c, "kim")
	tc.user(c, "lee")
	earlier, ofOther, later := link("kim"), link("lee"), link("kim")

	for secret, want := range map[string]error{earlier: ErrUnknownSecret, ofOther: nil, later: nil} {
		_, _, err := c.Redeem(t.Context(), secret, "")
		assert.ErrorIs(t, err, want)
	}
}
