package access

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestSessionSecretRotates(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	first := tc.signIn(c, "kim").Secret
	if _, ok := c.Rotate(t.Context(), first); ok {
		t.Error("the secret changed before RotateAfter")
	}
	tc.clock.at = tc.clock.at.Add(RotateAfter)
	next, ok := c.Rotate(t.Context(), first)
	require.True(t, ok, "the secret changes after RotateAfter")
	require.NotEqual(t, first, next.Secret, "new secret")
	require.WithinDuration(t, tc.clock.at.Add(SessionLifetime-RotateAfter), next.Expires, 0, "the expiry must stay the same")

	for _, secret := range []string{first, next.Secret} {
		if _, ok := c.Session(secret); !ok {
			t.Error("the old and the new secret must both be valid right after the change")
		}
	}
	if _, ok := c.Rotate(t.Context(), first); ok {
		t.Error("a concurrent request changed the secret again")
	}
	tc.clock.at = tc.clock.at.Add(catalog.MayRotate)
	if _, ok := c.Session(first); ok {
		t.Error("the old secret is still valid after MayRotate")
	}
	if _, ok := c.Session(next.Secret); !ok {
		t.Error("the new secret isn't valid")
	}
}

func TestReuseOfAnOldSecretEndsTheSession(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	stolen := tc.signIn(c, "kim").Secret
	tc.clock.at = tc.clock.at.Add(RotateAfter)
	next, ok := c.Rotate(t.Context(), stolen)
	if !ok {
		t.Fatal("the secret didn't change")
	}
	c.Session(next.Secret)
	tc.clock.at = tc.clock.at.Add(time.Hour)
	c.Rotate(t.Context(), stolen)
	if _, ok := c.Session(next.Secret); ok {
		t.Error("the session is still valid")
	}
}

func TestConcurrentRequestsRotateOnce(t *testing.T) {
	tc := newTestCluster(t)
	nodes := []*Control{tc.node(), tc.node()}
	tc.user(nodes[0], "kim")
	secret := tc.signIn(nodes[0], "kim").Secret
	tc.clock.at = tc.clock.at.Add(RotateAfter)
	changed := concurrently(8, func(i int) bool {
		_, ok := nodes[i%2].Rotate(t.Context(), secret)
		return ok
	})
	if changed != 1 {
		t.Errorf("the secret changed %d times, want once", changed)
	}
}

func TestSessionsExpire(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	used, unused := tc.signIn(c, "kim").Secret, tc.signIn(c, "kim").Secret
	begun := tc.clock.at
	for tc.clock.at.Sub(begun) < SessionIdle {
		tc.clock.at = tc.clock.at.Add(12 * time.Hour)
		if next, ok := c.Rotate(t.Context(), used); ok {
			used = next.Secret
		}
	}
	if _, ok := c.Session(unused); ok {
		t.Error("the unused session is valid after SessionIdle")
	}
	for tc.clock.at.Sub(begun) < SessionLifetime {
		if _, ok := c.Session(used); !ok {
			t.Fatalf("the active session ended after %s", tc.clock.at.Sub(begun))
		}
		tc.clock.at = tc.clock.at.Add(12 * time.Hour)
		if next, ok := c.Rotate(t.Context(), used); ok {
			used = next.Secret
		}
	}
	if _, ok := c.Session(used); ok {
		t.Error("the active session is valid after SessionLifetime")
	}
	if _, ok := c.Rotate(t.Context(), unused); ok {
		t.Error("an expired session got a new secret")
	}
	// The next sign-in deletes expired sessions.
	tc.signIn(c, "kim")
	if n := tc.store.View().Count(catalog.KindSession); n != 1 {
		t.Errorf("%d sessions are stored, want 1", n)
	}
}

func TestSessionsStayValidWithoutALeader(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	secret := tc.signIn(c, "kim").Secret
	tc.clock.at = tc.clock.at.Add(RotateAfter)
	isolated := tc.node(func(o *Options) { o.Catalog = leaderless{tc.store} })
	if _, ok := isolated.Rotate(t.Context(), secret); ok {
		t.Error("the secret changed")
	}
	if _, ok := isolated.Session(secret); !ok {
		t.Error("the session ended")
	}
	if isolated.SignOut(t.Context(), secret) == nil {
		t.Error("signing out reports success, but the session is still valid")
	}
	isolated.catalog = tc.store
	if _, ok := isolated.Rotate(t.Context(), secret); ok {
		t.Error("the next request tries to rotate again, and would wait for a missing leader")
	}
	tc.clock.at = tc.clock.at.Add(rotatePause)
	isolated.postponed(catalog.Refusal{{}}) // another request was faster
	if _, ok := isolated.Rotate(t.Context(), secret); !ok {
		t.Error("the secret didn't change after the pause")
	}
}

func TestOldestSessionEndsAboveTheLimit(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	first := tc.signIn(c, "kim").Secret
	for range maxSessions {
		tc.clock.at = tc.clock.at.Add(time.Second)
		tc.signIn(c, "kim")
	}
	if n := tc.store.View().Count(catalog.KindSession); n != maxSessions {
		t.Errorf("%d sessions are stored, want %d", n, maxSessions)
	}
	if _, ok := c.Session(first); ok {
		t.Error("the oldest session is still valid")
	}
}

func TestSessionByTokenIsLimitedToItsScopes(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	token, err := c.NewToken(t.Context(), nodeActor, OperatorName, TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeRead}})
	require.NoError(t, err)
	session, _, err := c.RedeemToken(t.Context(), token, "")
	require.NoError(t, err)
	id, ok := c.Session(session)
	require.True(t, ok, "the session is valid")
	assert.True(t, id.May(catalog.ScopeRead), "the session may read")
	assert.False(t, id.May(catalog.ScopeWrite), "the session may write")

	if _, err := c.ChangePassword(t.Context(), home, session, "", "a long enough one"); !errors.Is(err, ErrByToken) {
		t.Errorf("ChangePassword: got %v, want %v", err, ErrByToken)
	}
	if _, err := c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: "more", Scopes: []catalog.Scope{catalog.ScopeWrite}}); !errors.Is(err, ErrByToken) {
		t.Errorf("NewOwnToken: got %v, want %v", err, ErrByToken)
	}
	require.NoError(t, c.propose(t.Context(), c.Command(nodeActor, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindToken, ID: id.Token.ID}})))
	if _, ok := c.Session(session); ok {
		t.Error("the session is valid after its token was deleted")
	}
	if n := tc.store.View().Count(catalog.KindSession); n != 0 {
		t.Errorf("%d sessions are stored, want none", n)
	}
}

func TestOnlyOperatorTokensOpenSessions(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	token, err := c.NewToken(t.Context(), nodeActor, "kim", TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeRead}})
	require.NoError(t, err)
	if _, _, err := c.RedeemToken(t.Context(), token, ""); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("error of redeeming the token of a user who isn't an operator: got %v, want %v", err, ErrUnknownSecret)
	}
	if n := tc.store.View().Count(catalog.KindSession); n != 0 {
		t.Errorf("%d sessions were created", n)
	}
	token, err = c.NewToken(t.Context(), nodeActor, OperatorName, TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeWrite}})
	require.NoError(t, err)
	if _, _, err := c.RedeemToken(t.Context(), token, ""); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("without the scope read: got %v, want %v", err, ErrUnknownSecret)
	}
}

func TestDisablingAUserRevokesAllCredentials(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	session := tc.signIn(c, "kim").Secret
	token, err := c.NewOwnToken(t.Context(), home, session, "", TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeRead}})
	require.NoError(t, err)
	link, _, err := c.NewSignInLink(t.Context(), nodeActor, "kim")
	require.NoError(t, err)
	require.NoError(t, tc.disable(c, "kim", true))
	if _, ok := c.Session(session); ok {
		t.Error("the session is still valid")
	}
	if _, ok := c.Token(token); ok {
		t.Error("the token is still valid")
	}
	if _, _, err := c.Redeem(t.Context(), link, ""); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("sign-in link: got %v, want %v", err, ErrUnknownSecret)
	}
	require.NoError(t, tc.disable(c, "kim", false))
	if _, ok := c.Session(session); ok {
		t.Error("the session is valid again after enabling the user")
	}
	tc.signIn(c, "kim")
}

func TestUserAgentIsSanitized(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	v := home
	v.UserAgent = "a\x00b\x1b[31m\xff\u0085\u202e\ufffd" + strings.Repeat("é", 200)
	opened, err := c.SignIn(t.Context(), v, "kim", testPassword)
	require.NoError(t, err)
	id, _ := c.Session(opened.Secret)
	agent := id.Session.UserAgent
	assert.Regexp(t, `^ab\[31m`, agent, "user agent")
	assert.LessOrEqual(t, len(agent), 210, "bytes in the user agent %q", agent)
}

// lateCatalog confirms changes only after the caller has stopped waiting.
type lateCatalog struct{ local }

func (l lateCatalog) Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	_, _ = l.local.Propose(ctx, cmd)
	return catalog.Result{}, context.DeadlineExceeded
}

func TestLostCookieIsSentAgain(t *testing.T) {
	for name, late := range map[string]bool{"lost response": false, "late confirmation": true} {
		t.Run(name, func(t *testing.T) {
			for _, pause := range []time.Duration{resendAfter, 3 * time.Minute, RotateAfter - time.Minute, SessionIdle - RotateAfter} {
				tc := newTestCluster(t)
				tc.user(tc.node(), "lou")
				old := tc.signIn(tc.node(), "lou").Secret
				tc.clock.at = tc.clock.at.Add(RotateAfter)
				first := tc.node(func(o *Options) {
					if late {
						o.Catalog = lateCatalog{tc.store}
					}
				})
				lost, _ := first.Rotate(t.Context(), old)

				tc.clock.at = tc.clock.at.Add(pause)
				next := tc.node()
				if _, ok := next.Session(old); !ok {
					t.Fatalf("signed out %s after the response was lost", pause)
				}
				again, ok := next.Rotate(t.Context(), old)
				require.True(t, ok, "after %s, the browser gets a secret", pause)
				if !late && again != lost {
					t.Fatalf("after %s, the browser gets %+v; want the lost %+v", pause, again, lost)
				}

				if _, ok := next.Session(again.Secret); !ok {
					t.Errorf("after %s, the secret that was sent again isn't valid", pause)
				}
				if _, ok := next.Session(old); !ok {
					t.Error("a request in progress is refused")
				}
				tc.clock.at = tc.clock.at.Add(catalog.MayRotate)
				if _, ok := tc.node().Session(old); ok {
					t.Error("the old secret is valid after the new one was used")
				}
			}
		})
	}
}

// Somebody knows the password, but not the second factor.
func TestUnfinishedSignInsEndNoSession(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "lou")
	real := []string{tc.signIn(c, "lou").Secret}
	tc.factor(c, real[0])
	for len(real) < maxSessions {
		tc.clock.at = tc.clock.at.Add(time.Second)
		link, _, err := c.NewSignInLink(t.Context(), nodeActor, "lou")
		require.NoError(t, err)
		secret, _, err := c.Redeem(t.Context(), link, "browser")
		require.NoError(t, err)
		real = append(real, secret)
	}
	var last Opened
	for range maxSessions + 5 {
		var err error
		last, err = c.SignIn(t.Context(), home, "lou", testPassword)
		require.NoError(t, err, "sign in")
		require.True(t, last.Pending, "the sign-in waits for a second factor")

		tc.clock.at = tc.clock.at.Add(time.Second)
	}
	for i, secret := range real {
		if _, ok := c.Session(secret); !ok {
			t.Errorf("session %d has ended", i)
		}
	}
	if n := tc.store.View().Count(catalog.KindSession); n != 2*maxSessions {
		t.Errorf("%d sessions are stored, want %d", n, 2*maxSessions)
	}
	if _, ok := c.Pending(last.Secret); !ok {
		t.Error("the last sign-in can't be finished")
	}
}

// Two requests of a page reach two nodes, and the second has the previous cookie.
func TestWrongClockEndsNoSession(t *testing.T) {
	for _, ahead := range []time.Duration{-time.Hour, 2 * time.Minute, time.Hour} {
		for name, used := range map[string]bool{"response on its way": false, "new cookie in use": true} {
			t.Run(fmt.Sprint(name, " ", ahead), func(t *testing.T) {
				tc := newTestCluster(t)
				right := tc.node()
				received := new(Confirmations)
				theirs := func() time.Time { return tc.clock.at.Add(ahead) }
				wrong := tc.node(func(o *Options) { o.Now, o.Confirmed = theirs, received })
				tc.user(right, "lou")
				old := tc.signIn(right, "lou").Secret
				tc.clock.at = tc.clock.at.Add(RotateAfter)
				next, ok := right.Rotate(t.Context(), old)
				if !ok {
					t.Fatal("the secret didn't change")
				}
				if used {
					before := tc.store.View().SessionByHash(Hash(old))
					right.Session(next.Secret)
					after := tc.store.View().SessionByHash(Hash(old))
					received.Commit([]catalog.Change{{Kind: catalog.KindSession, ID: after.ID, Before: before, After: after}}, theirs())
				}
				if _, ok := wrong.Session(old); !ok {
					t.Error("the request with the previous cookie is refused")
				}
				wrong.Rotate(t.Context(), old)
				if _, ok := right.Session(next.Secret); !ok {
					t.Error("the session has ended")
				}
				if tc.clock.at = tc.clock.at.Add(catalog.MayRotate); !used {
					return
				}
				if _, ok := wrong.Session(old); ok {
					t.Error("the previous cookie is still valid after MayRotate")
				}
			})
		}
	}
}

// A stolen cookie doesn't reveal later secrets. If the thief sends it after the user has used the next secret, the session ends.
func TestStolenOldCookieEndsTheSession(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "lou")
	stolen := tc.signIn(c, "lou").Secret
	tc.clock.at = tc.clock.at.Add(RotateAfter)
	next, _ := c.Rotate(t.Context(), stolen)
	if _, ok := c.Session(next.Secret); !ok {
		t.Fatal("the new secret isn't valid")
	}
	tc.clock.at = tc.clock.at.Add(catalog.MayRotate)
	if _, ok := c.Rotate(t.Context(), stolen); ok {
		t.Error("the thief got the new secret")
	}
	if _, ok := c.Session(next.Secret); ok {
		t.Error("the session is still valid")
	}
}

// delayedCatalog is a node's copy of the catalog, which is older until the node refreshes it.
type delayedCatalog struct {
	local
	copied *catalog.View
}

func (d *delayedCatalog) View() *catalog.View { return d.copied }

func (d *delayedCatalog) refresh(context.Context) error {
	d.copied = d.local.View()
	return nil
}

func TestSecretsOfOtherNodesAreValidAtOnce(t *testing.T) {
	tc := newTestCluster(t)
	here := tc.node()
	user := tc.user(here, "lou")
	late := &delayedCatalog{local: tc.store}
	there := tc.node(func(o *Options) { o.Catalog, o.Refresh = late, late.refresh })
	create := map[string]func() (secret string, err error){
		"session": func() (string, error) { return tc.signIn(here, "lou").Secret, nil },
		"token": func() (string, error) {
			return here.NewToken(t.Context(), nodeActor, "lou", TokenRequest{Name: "ci", Scopes: []catalog.Scope{catalog.ScopeRead}})
		},
		"sign-in link": func() (string, error) {
			secret, _, err := here.NewSignInLink(t.Context(), nodeActor, "lou")
			return secret, err
		},
	}
	use := map[string]func(secret string) bool{
		"session":      func(secret string) bool { id, ok := there.Session(secret); return ok && id.User.ID == user.ID },
		"token":        func(secret string) bool { _, ok := there.Token(secret); return ok },
		"sign-in link": func(secret string) bool { _, _, err := there.Redeem(t.Context(), secret, ""); return err == nil },
	}
	for name, f := range create {
		late.copied = tc.store.View()
		secret, err := f()
		require.NoError(t, err)
		if !use[name](secret) {
			t.Errorf("the %s isn't valid on a node whose catalog is behind", name)
		}
	}
}

func TestPauseOfAWrongClockDoesNotStopRotation(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	secret, start := tc.signIn(c, "kim").Secret, tc.clock.at
	tc.clock.at = start.AddDate(1, 0, 0)
	c.postponed(errors.New("no leader"))
	tc.clock.at = start.Add(RotateAfter)
	if _, ok := c.Rotate(t.Context(), secret); !ok {
		t.Error("the session wasn't rotated after the clock was corrected")
	}
}

func TestConfirmationsAreOfTheLatestSecret(t *testing.T) {
	stored := time.Unix(100, 0)
	session := func(hash string, rotated int64) *catalog.Session {
		return &catalog.Session{ID: "s", Hash: hash, RotatedAt: time.Unix(rotated, 0), UpdatedAt: stored}
	}
	var c Confirmations
	var before *catalog.Session
	for i, tt := range []struct {
		name  string
		after *catalog.Session
		want  int64 // in Unix seconds: the index of the row that confirmed the secret, or else the stored time
	}{
		{"rotated", session("a", 100), 100},
		{"confirmed", session("a", 99), 1},
		{"stored again", session("a", 99), 1},
		{"rotated and confirmed", session("b", 99), 3},
		{"rotated again", session("c", 100), 100},
		{"confirmed again", session("c", 99), 5},
		{"deleted", nil, 100},
	} {
		c.Commit([]catalog.Change{{Kind: catalog.KindSession, ID: "s", Before: before, After: tt.after}}, time.Unix(int64(i), 0))
		if got := c.of(session("", 0)).Unix(); got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
		before = tt.after
	}
}
