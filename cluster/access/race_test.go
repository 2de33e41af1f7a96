package access

import (
	"context"
	"testing"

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
				if err := change(c, first, session); err != nil {
					t.Error(err)
				}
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
			if err := change(late, second, session); err != nil {
				t.Fatal(err)
			}
			if _, ok := c.Session(attacker.Secret); ok {
				t.Error("a session that was opened during the change is still valid")
			}
		})
	}
}
