package access

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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
	if !ok || !user.Operator {
		t.Fatalf("got user %v, want an operator", user)
	}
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
	token, err := c.NewToken(t.Context(), nodeActor, OperatorName, "ci", []catalog.Scope{catalog.ScopeRead}, clock.at.Add(time.Hour))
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
	token, err := c.NewToken(t.Context(), nodeActor, OperatorName, "ci", nil, time.Time{})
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
	secret, err := c.NewToken(t.Context(), nodeActor, OperatorName, "ci", []catalog.Scope{catalog.ScopeRead}, time.Time{})
	require.NoError(t, err)
	id, ok := c.Token(secret)
	if !ok || !id.May(catalog.ScopeRead) || id.May(catalog.ScopeWrite) {
		t.Errorf("got identity %+v, %v; want read only", id, ok)
	}
	if !Local.May(catalog.ScopeCluster) || (Identity{}).May(catalog.ScopeRead) {
		t.Error("the local socket must have all scopes, and an anonymous request none")
	}
}

func TestNoSignInLinkForDisabledUser(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	require.NoError(t, tc.disable(c, "kim", true))
	if _, _, err := c.NewSignInLink(t.Context(), nodeActor, "kim"); !errors.Is(err, ErrDisabled) || !strings.Contains(err.Error(), "tallygate user enable kim") {
		t.Errorf("disabled user: got %v, want %v with the remedy", err, ErrDisabled)
	}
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
		secret, err := c.NewToken(t.Context(), catalog.Actor{Kind: "node"}, OperatorName, "ci", []catalog.Scope{catalog.ScopeRead}, time.Time{})
		require.NoError(t, err)
		go c.Serve(t.Context())
		token := func() *catalog.Token { return store.View().TokenByHash(Hash(secret)) }
		created, before := token().Version, store.View().Version()
		audited := store.View().AuditCount()
		time.Sleep(useDelay / 2) // so that requests and writes never happen at the same moment
		for range 3 * 60 {       // a request per minute for three hours
			if id, ok := c.Token(secret); !ok || id.Token == nil {
				t.Fatal("the token isn't valid")
			}
			time.Sleep(time.Minute)
		}
		synctest.Wait()
		if writes := store.View().Version() - before; writes < 2 || writes > 3 {
			t.Errorf("the catalog changed %d times in three hours, want 2 or 3", writes)
		}
		if age := time.Since(token().LastUsedAt); age > catalog.UseInterval+2*useDelay {
			t.Errorf("the recorded use is %s old", age)
		}
		if token().Version != created || store.View().AuditCount() != audited {
			t.Error("recording a use changed the token's version or the audit log")
		}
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
