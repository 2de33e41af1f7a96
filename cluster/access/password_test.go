package access

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestSignInByNameOrEmail(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	user := tc.user(c, "kim")
	for _, name := range []string{"kim", " Kim ", "kim@example.org", "KIM@example.org"} {
		t.Run(name, func(t *testing.T) {
			opened, err := c.SignIn(t.Context(), home, name, testPassword)
			require.NoError(t, err)

			id, ok := c.Session(opened.Secret)
			require.True(t, ok, "the session is valid")
			assert.Equal(t, user.ID, id.User.ID, "the session must be kim's")
			assert.Equal(t, catalog.SignInByPassword, id.Session.Method, "sign-in method")
		})
	}
}

func TestFailedSignInsReturnTheSameError(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	_, err := c.CreateUser(t.Context(), nodeActor, NewUser{Name: "linkonly"})
	require.NoError(t, err)
	tc.user(c, "gone")
	require.NoError(t, tc.disable(c, "gone", true))
	for _, try := range [][2]string{
		{"kim", "wrong password here"},
		{"kim", ""},
		{"kim", testPassword + " "},
		{"kim", strings.Repeat("x", 5000)},
		{"nobody", testPassword},
		{"", testPassword},
		{"linkonly", ""},
		{"linkonly", testPassword},
		{"gone", testPassword},
		{"nobody@example.org", testPassword},
	} {
		if _, err := c.SignIn(t.Context(), home, try[0], try[1]); !errors.Is(err, ErrRefused) {
			t.Errorf("%s with %.20q: got %v, want %v", try[0], try[1], err, ErrRefused)
		}
		c.guard = newGuard(c.now)
	}
}

func TestOldHashesAreUpgradedAtSignIn(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	user := tc.user(c, "kim")
	before := tc.store.View().Login(user.ID).Password
	if !strings.HasPrefix(before, "$argon2id$v=19$m=64,t=1,p=1$") {
		t.Fatalf("got hash %s", before)
	}
	c.passwords = newHasher(cost{memory: 128, passes: 1, threads: 1})
	tc.signIn(c, "kim")
	after := tc.store.View().Login(user.ID).Password
	if !strings.HasPrefix(after, "$argon2id$v=19$m=128,t=1,p=1$") {
		t.Errorf("the hash still has the old cost: %s", after)
	}
	tc.signIn(c, "kim")
	if again := tc.store.View().Login(user.ID).Password; again != after {
		t.Error("the password is hashed again although the cost is the same")
	}
}

func TestPasswordsAreNormalized(t *testing.T) {
	h := newHasher(cheapCost)
	stored, err := h.hash(t.Context(), false, "caf\u00e9 au lait, monsieur")
	require.NoError(t, err)
	withBOM, err := h.hash(t.Context(), false, "\uFEFFcorrect horse battery")
	require.NoError(t, err)

	ok, stale, err := h.verify(t.Context(), false, withBOM, "correct horse battery")
	require.NoError(t, err)
	assert.True(t, ok, "a password that was stored with a byte order mark matches without it")
	assert.True(t, stale, "the hash of a password with a byte order mark is stale")

	ok, _, err = h.verify(t.Context(), false, stored, "cafe\u0301 au lait, monsieur")
	require.NoError(t, err)
	assert.True(t, ok, "the decomposed form matches the composed one")
}

func TestHashCostMeetsOWASPMinimum(t *testing.T) {
	assert.GreaterOrEqual(t, presentCost.memory, uint32(19<<10), "memory in KiB")
	assert.GreaterOrEqual(t, presentCost.passes, uint32(2), "passes")

	_, err := parseHash(newHasher(presentCost).dummy.String())
	assert.NoError(t, err)
}

func TestCheckPassword(t *testing.T) {
	for password, ok := range map[string]bool{
		"short": false, "aaaaaaaaaaaaaaaa": false, "abababababababab": false, "kimkimkimkim1": false, "tallygate-2026": false,
		"password1234!": false, "qwertyuiopasdf": false, "123456789012345": false, "\xff\xfe long enough surely": false,
		strings.Repeat("lang ", 300): false, "correct horse battery": true, "日本語のとても長いパスワードです": true, "kim likes long walks": true,
		"KimKimKimKim12": false, "elevenchärs": false, "twelve chars": true, "abcdabcdabcd": false, "abcdeabcdeab": true,
	} {
		err := checkPassword("kim", password)
		if ok {
			assert.NoError(t, err, "password %.30q", password)
			continue
		}

		var field *FieldError
		if assert.ErrorAs(t, err, &field, "password %.30q", password) {
			assert.Equal(t, "password", field.Field, "rejected field for %.30q", password)
		}
	}
}

func TestConcurrentHashesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHasher(cheapCost)
		hold := make(chan struct{})
		ended := make(chan error, hashWaiters)
		for range hashWaiters {
			go func() { ended <- h.in(context.Background(), false, func() { <-hold }) }()
		}
		synctest.Wait()
		if n := len(h.unknown); n != hashSlots {
			t.Errorf("%d passwords are hashed at once, want %d", n, hashSlots)
		}
		if err := h.in(context.Background(), false, func() {}); !errors.Is(err, ErrBusy) {
			t.Errorf("with a full queue: got %v, want %v", err, ErrBusy)
		}
		// Known browsers have a slot of their own.
		called := false
		err := h.in(context.Background(), true, func() { called = true })
		assert.NoError(t, err, "known browser with a full queue")
		assert.True(t, called, "a known browser's password is hashed despite a full queue")

		time.Sleep(hashWait)
		synctest.Wait()
		if n := len(ended); n != hashWaiters-hashSlots {
			t.Errorf("%d waiting calls timed out, want %d", n, hashWaiters-hashSlots)
		}
		for range hashWaiters - hashSlots {
			if err := <-ended; !errors.Is(err, ErrBusy) {
				t.Errorf("after hashWait: got %v, want %v", err, ErrBusy)
			}
		}
		close(hold)
		for range hashSlots {
			assert.NoError(t, <-ended)
		}
		if n := h.waiting.Load(); n != 0 {
			t.Errorf("%d calls are still counted as waiting", n)
		}
	})
}

func FuzzParseHash(f *testing.F) {
	f.Add("$argon2id$v=19$m=32768,t=3,p=1$AAAAAAAAAAAAAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA")
	f.Add("$argon2id$v=19$m=4294967295,t=1,p=1$AAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAA")
	f.Add("$argon2i$v=19$m=1,t=1,p=1$$")
	f.Add("")
	f.Fuzz(func(t *testing.T, s string) {
		h, err := parseHash(s)
		if err != nil {
			return
		}
		require.LessOrEqual(t, h.memory, maxCost.memory, "memory of the accepted hash %q", s)
		require.LessOrEqual(t, h.passes, maxCost.passes, "passes of the accepted hash %q", s)
		require.LessOrEqual(t, h.threads, maxCost.threads, "threads of the accepted hash %q", s)
		require.NotZero(t, h.passes, "passes of the accepted hash %q", s)
		require.NotZero(t, h.threads, "threads of the accepted hash %q", s)
		require.GreaterOrEqual(t, len(h.sum), 16, "bytes in the sum of the accepted hash %q", s)

		again, err := parseHash(h.String())
		require.NoError(t, err, "%q was formatted as %q", s, h.String())
		require.Equal(t, h.String(), again.String(), "%q after a second round trip", s)
	})
}

// BenchmarkHash measures one sign-in attempt with the current cost.
func BenchmarkHash(b *testing.B) {
	h := newHasher(presentCost)
	for b.Loop() {
		h.dummy.of("correct horse battery")
	}
	b.ReportMetric(float64(presentCost.memory)/1024, "MiB/op")
}

func TestApprovingWithoutAPasswordNeedsARecentSignIn(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	link, _, err := c.NewSignInLink(t.Context(), nodeActor, "operator")
	require.NoError(t, err)
	session, _, err := c.Redeem(t.Context(), link, "browser")
	require.NoError(t, err)
	p := &catalog.Package{ID: "p", Owner: "operator", Name: "sdk", Type: catalog.NPM, Withdrawn: []catalog.Withdrawal{{Version: "1", Reason: "Broken"}, {Version: "2", Reason: "Broken"}}}
	require.NoError(t, c.propose(t.Context(), c.Command(nodeActor, catalog.Op{Package: p})))
	if err := c.Approve(t.Context(), home, session, "", catalog.Op{Approve: &catalog.Approval{PackageID: "p", Version: "1"}}); err != nil {
		t.Errorf("right after signing in: %v", err)
	}
	tc.clock.at = tc.clock.at.Add(freshSignIn)
	err = c.Approve(t.Context(), home, session, "", catalog.Op{Approve: &catalog.Approval{PackageID: "p", Version: "2"}})
	if _, refused := errors.AsType[*FieldError](err); !refused {
		t.Errorf("later: %v, want a refusal", err)
	}
	p = c.catalog.View().Package("p")
	assert.Nil(t, p.Withdrawal("1"), "withdrawal of version 1, which was approved")
	assert.NotNil(t, p.Withdrawal("2"), "withdrawal of version 2, whose approval was refused")
}

func TestSignInLinkReplacesLostCredentials(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	tc.factor(c, tc.signIn(c, "kim").Secret)
	link, _, err := c.NewSignInLink(t.Context(), nodeActor, "kim")
	require.NoError(t, err)
	session, _, err := c.Redeem(t.Context(), link, "browser")
	require.NoError(t, err)
	if a, _ := c.Account(session); a.NeedsCurrent {
		t.Error("the current password is required right after signing in with a link")
	}
	if err := c.RemoveFactor(t.Context(), home, session, "", ""); err != nil {
		t.Errorf("remove the second factor: %v", err)
	}
	opened, err := c.ChangePassword(t.Context(), home, session, "", "another long password")
	require.NoError(t, err)
	tc.clock.at = tc.clock.at.Add(freshLink)
	if _, err := c.ChangePassword(t.Context(), home, opened.Secret, "", "yet another long password"); err == nil {
		t.Error("the password can be changed without the current one after freshLink")
	}
	id, ok := c.Session(opened.Secret)
	require.True(t, ok, "the session is valid")
	assert.Equal(t, catalog.SignInByLink, id.Session.Method, "sign-in method")
}
