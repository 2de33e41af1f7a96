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

// interleaved is a catalog that calls a function right before the next change.
type interleaved struct {
	local
	before func()
}

func (m *interleaved) Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	if before := m.before; before != nil {
		m.before = nil
		before()
	}
	return m.local.Propose(ctx, cmd)
}

// An attacker who knows the password may sign in repeatedly while it is being changed.
func TestPasswordChangeEndsConcurrentSignIns(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	slow := &interleaved{local: tc.store}
	late := tc.node(func(o *Options) { o.Catalog = slow })
	const next = "another long password"
	for name, change := range map[string]func(c *Control, name, session string) error{
		"by the user": func(c *Control, _, session string) error {
			_, err := c.ChangePassword(t.Context(), home, session, testPassword, next)
			return err
		},
		"by an operator": func(c *Control, name, _ string) error {
			return c.ChangeLogin(t.Context(), nodeActor, name, LoginChange{Password: new(next)})
		},
		"by a reset": func(c *Control, name, _ string) error {
			_, _, err := c.Reset(t.Context(), nodeActor, name)
			return err
		},
		"by a new second factor": func(c *Control, _, session string) error {
			if err := c.BeginFactor(t.Context(), home, session, testPassword); err != nil {
				return err
			}
			a, err := c.Account(session)
			if err != nil {
				return err
			}
			secret, err := codeBase32.DecodeString(a.Enrol.Secret)
			if err != nil {
				return err
			}
			_, err = c.ConfirmFactor(t.Context(), session, codeOf(secret, stepAt(tc.clock.at)))
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			first, second := "kim"+catalog.NewID()[30:], "lou"+catalog.NewID()[30:]
			tc.user(c, first)
			session := tc.signIn(c, first).Secret
			slow.before = func() {
				assert.NoError(t, change(c, first, session))
			}
			if opened, err := late.SignIn(t.Context(), home, first, testPassword); err == nil {
				if _, ok := c.Session(opened.Secret); ok {
					t.Error("a sign-in with the old password is valid after the change")
				}
			}

			tc.user(c, second)
			session = tc.signIn(c, second).Secret
			var attacker Opened
			slow.before = func() { attacker = tc.signIn(c, second) }
			require.NoError(t, change(late, second, session))
			if _, ok := c.Session(attacker.Secret); ok {
				t.Error("a session that was opened during the change is still valid")
			}
		})
	}
}

func TestSignInsRace(t *testing.T) {
	tc := newTestCluster(t)
	c, slow := tc.node(), &interleaved{local: tc.store}
	late := tc.node(func(o *Options) { o.Catalog = slow })
	kim := tc.user(c, "kim")
	tc.signIn(c, "kim")
	tc.clock.at = tc.clock.at.Add(SessionIdle)
	slow.before = func() { tc.signIn(c, "kim") } // deletes the expired session first
	session := tc.signIn(late, "kim").Secret

	link, _, err := c.NewSignInLink(t.Context(), nodeActor, "kim")
	require.NoError(t, err)
	slow.before = func() { _, _, _ = c.Redeem(t.Context(), link, "") }
	if _, _, err := late.Redeem(t.Context(), link, ""); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("link: got %v, want %v", err, ErrUnknownSecret)
	}

	secret, _ := tc.factor(c, session)
	tc.clock.at = tc.clock.at.Add(time.Minute)
	slow.before = func() { _, _ = c.SecondFactor(t.Context(), home, tc.pending(c, "kim"), tc.code(secret)) }
	if _, err := late.SecondFactor(t.Context(), home, tc.pending(c, "kim"), tc.code(secret)); !errors.Is(err, ErrRefused) {
		t.Errorf("code: got %v, want %v", err, ErrRefused)
	}

	slow.before = func() { require.NoError(t, c.SignOut(t.Context(), session)) }
	require.NoError(t, late.SignOut(t.Context(), session))

	slow.before = func() { require.NoError(t, tc.disable(c, "kim", true)) }
	err = late.ChangeLogin(t.Context(), nodeActor, "kim", LoginChange{Email: new("")})
	assert.Error(t, err, "change of a login that is disabled concurrently")
	assert.True(t, tc.store.View().IsDisabled(kim.ID), "the user stays disabled after a concurrent change")

	if stillSufficient(&catalog.Login{Identity: &catalog.Identity{}}, &catalog.Login{}) {
		t.Error("an identity that was unlinked during the sign-in is accepted")
	}
}

// If a session ends first, the command that deletes it fails.
func TestResetEndsAllSessionsWhileSomeSignOut(t *testing.T) {
	for _, when := range []string{"before the change", "before the cleanup"} {
		t.Run(when, func(t *testing.T) {
			tc := newTestCluster(t)
			c, slow := tc.node(), &interleaved{local: tc.store}
			kim := tc.operator(c, "kim")
			openTwo := func() {
				tc.signIn(c, "kim")
				leaving := tc.signIn(c, "kim")
				slow.before = func() { require.NoError(t, c.SignOut(t.Context(), leaving.Secret)) }
			}
			if when == "before the change" {
				openTwo()
			} else {
				slow.before = openTwo
			}

			_, _, err := tc.node(func(o *Options) { o.Catalog = slow }).Reset(t.Context(), nodeActor, "kim")
			require.NoError(t, err)
			for s := range tc.store.View().SessionsOf(kim.User.ID) {
				t.Errorf("the session %s is left", s.ID)
			}
			if _, ok := c.TokenByID(kim.Token.ID); ok {
				t.Error("the token is still valid")
			}
		})
	}
}
