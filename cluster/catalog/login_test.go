package catalog

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	hashA = strings.Repeat("a", 64)
	hashB = strings.Repeat("b", 64)
	hashC = strings.Repeat("c", 64)
)

// withLogins returns a store with two users. The first one has all means of signing in.
func withLogins(t *testing.T) *Store {
	t.Helper()
	s := NewStore()
	mustApply(t, s,
		Op{User: &User{ID: "u1", Name: "kim"}}, Op{User: &User{ID: "u2", Name: "lou"}},
		Op{Login: &Login{
			ID: "u1", Email: "Kim@Example.org", Password: "$argon2id$…", Identity: &Identity{Issuer: "https://id", Subject: "1"},
			Factor: &Factor{Sealed: []byte{1, 2}, Confirmed: true, Step: 7, Recovery: []string{hashC}},
		}},
		Op{Token: &Token{ID: "t1", UserID: "u1", Name: "ci", Hash: hashC, Scopes: []Scope{ScopeRead}}},
		Op{Session: &Session{ID: "s1", UserID: "u1", Hash: hashA, Previous: hashB, RotatedAt: testTime, ExpiresAt: testTime.Add(time.Hour), Method: SignInByToken, MadeBy: "t1"}},
		Op{Session: &Session{ID: "s2", UserID: "u1", Hash: strings.Repeat("d", 64), ExpiresAt: testTime.Add(time.Hour), Pending: true}},
		Op{SignInLink: &SignInLink{ID: "l1", UserID: "u1", Hash: hashA, ExpiresAt: testTime.Add(time.Hour)}},
	)
	return s
}

func TestSnapshotContainsLoginsAndSessions(t *testing.T) {
	s := withLogins(t)
	restored := restored(t, s)
	for name, v := range map[string]*View{"applied": s.View(), "restored": restored.View()} {
		t.Run(name, func(t *testing.T) {
			l := v.Login("u1")
			require.NotNil(t, l, "login")
			require.Equal(t, "kim@example.org", l.Email, "e-mail address")
			require.True(t, l.Factor.Confirmed, "the second factor is confirmed")
			require.EqualValues(t, 7, l.Factor.Step, "step of the last used code")
			require.Equal(t, "1", l.Identity.Subject, "subject of the identity")

			assert.Same(t, l, v.LoginByEmail("kim@example.org"), "login by its address")
			assert.Same(t, l, v.LoginByIdentity("https://id", "1"), "login by its identity")
			assert.Nil(t, v.LoginByIdentity("https://id", "2"), "login by another subject")
			assert.Nil(t, v.LoginByIdentity("", ""), "login by an empty identity")

			session := v.Session("s1")
			require.NotNil(t, session, "session")
			assert.Same(t, session, v.SessionByHash(hashA), "session by its current hash")
			assert.Same(t, session, v.SessionByHash(hashB), "session by its previous hash")
			assert.Equal(t, "t1", session.MadeBy, "token that opened the session")
			assert.True(t, v.Session("s2").Pending, "the second session is still pending")
		})
	}
}

func TestSessionIsFoundByItsLastTwoHashes(t *testing.T) {
	s := withLogins(t)
	next := *s.View().Session("s1")
	next.Hash, next.Previous = strings.Repeat("e", 64), hashA
	mustApply(t, s, Op{Session: &next, IfVersion: new(next.Version)})
	v := s.View()
	assert.Nil(t, v.SessionByHash(hashB), "session by its hash from two rotations ago")
	assert.NotNil(t, v.SessionByHash(hashA), "session by its previous hash")
	assert.NotNil(t, v.SessionByHash(next.Hash), "session by its current hash")
}

func TestMistakesInLogins(t *testing.T) {
	kim := Actor{Kind: "user", ID: "u1", Name: "kim"}
	lou := Actor{Kind: "user", ID: "u2", Name: "lou"}
	for _, test := range []struct {
		name  string
		actor Actor
		op    Op
		field string
		code  Code
	}{
		{"unknown user", operator(), Op{Login: &Login{ID: "u9"}}, "id", CodeUserNotFound},
		{"changed by another user", lou, Op{Login: &Login{ID: "u1", Email: "kim@example.org"}}, "id", CodeForbidden},
		{"new address chosen by the user", lou, Op{Login: &Login{ID: "u2", Email: "boss@example.org"}}, "email", CodeOperatorOnly},
		{"another user's address", operator(), Op{Login: &Login{ID: "u2", Email: "KIM@example.org"}}, "email", CodeDuplicate},
		{"address with a name", operator(), Op{Login: &Login{ID: "u2", Email: "Lou <lou@example.org>"}}, "email", CodeTextInvalid},
		{"identity chosen by the user", lou, Op{Login: &Login{ID: "u2", Identity: &Identity{Issuer: "https://id", Subject: "2"}}}, "identity", CodeOperatorOnly},
		{"identity replaced by the user", kim, Op{Login: &Login{ID: "u1", Identity: &Identity{Issuer: "https://id", Subject: "2"}}}, "identity", CodeOperatorOnly},
		{"address without a domain", operator(), Op{Login: &Login{ID: "u2", Email: "lou"}}, "email", CodeTextInvalid},
		{"another user's identity", operator(), Op{Login: &Login{ID: "u2", Identity: &Identity{Issuer: "https://id", Subject: "1"}}}, "identity.subject", CodeDuplicate},
		{"identity without a subject", operator(), Op{Login: &Login{ID: "u2", Identity: &Identity{Issuer: "https://id"}}}, "identity.subject", CodeFieldIsEmpty},
		{"disabled by the user", lou, Op{Login: &Login{ID: "u2", Disabled: true}}, "disabled", CodeOperatorOnly},
		{"second factor without a secret", operator(), Op{Login: &Login{ID: "u2", Factor: &Factor{}}}, "factor.sealed", CodeFieldIsMissing},
		{"recovery code that isn't hashed", operator(), Op{Login: &Login{ID: "u2", Factor: &Factor{Sealed: []byte{1}, Recovery: []string{"abcd"}}}}, "factor.recovery[0]", CodeHashInvalid},
		{"password hash that is too long", operator(), Op{Login: &Login{ID: "u2", Password: strings.Repeat("x", MaxPasswordHashBytes+1)}}, "password", CodeFieldTooLong},
		{"deleted by the user", kim, Op{Delete: &Ref{Kind: KindLogin, ID: "u1"}}, "", CodeOperatorOnly},
		{"session with another user's token", operator(), Op{Session: &Session{ID: "s9", UserID: "u2", Hash: strings.Repeat("f", 64), ExpiresAt: testTime, MadeBy: "t1"}}, "made_by", CodeNotFound},
		{"session with the previous hash of another one", operator(), Op{Session: &Session{ID: "s9", UserID: "u2", Hash: hashB, ExpiresAt: testTime}}, "hash", CodeHashInUse},
		{"session whose previous hash is the hash of another one", operator(), Op{Session: &Session{ID: "s9", UserID: "u2", Hash: strings.Repeat("f", 64), Previous: hashA, ExpiresAt: testTime}}, "previous", CodeHashInUse},
		{"session with equal hashes", operator(), Op{Session: &Session{ID: "s9", UserID: "u2", Hash: strings.Repeat("f", 64), Previous: strings.Repeat("f", 64), ExpiresAt: testTime}}, "previous", CodeHashInUse},
		{"session with an unknown method", operator(), Op{Session: &Session{ID: "s9", UserID: "u2", Hash: strings.Repeat("f", 64), ExpiresAt: testTime, Method: "magic"}}, "method", CodeFieldNotForType},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := withLogins(t)
			before := s.View().Digest()
			r := applyAs(t, s, test.actor, test.op)
			found := false
			for _, e := range r.Errors {
				found = found || e.Field == test.field && e.Code == test.code
			}
			if !found {
				t.Errorf("got %v, want %s at %q", r.Err(), test.code, test.field)
			}
			if s.View().Digest() != before {
				t.Error("a refused command changed the state")
			}
		})
	}
}

func TestUsersCanChangeTheirPasswordAndFactor(t *testing.T) {
	s := withLogins(t)
	l := *s.View().Login("u1")
	l.Password, l.Factor = "$argon2id$another", nil
	r := applyAs(t, s, Actor{Kind: "user", ID: "u1", Name: "kim"}, Op{Login: &l, IfVersion: new(l.Version)})
	require.NoError(t, r.Err())

	got := s.View().Login("u1")
	assert.Equal(t, l.Password, got.Password, "changed password hash")
	assert.Nil(t, got.Factor, "removed second factor")
	assert.NotEmpty(t, got.Email, "the address must be kept")
	assert.NotNil(t, got.Identity, "the identity must be kept")
}

func TestSessionIsConfirmedByAChangeAfterItsRotation(t *testing.T) {
	s := withLogins(t)
	rotated := s.View().Session("s1")
	s.Apply(NewCommand(testTime.Add(time.Second), operator(), Op{Session: rotated}))
	assert.False(t, rotated.Confirmed(), "the session is confirmed right after its rotation")
	assert.True(t, s.View().Session("s1").Confirmed(), "the session is confirmed after a later change")
}
