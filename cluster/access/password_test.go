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
		opened, err := c.SignIn(t.Context(), home, name, testPassword)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if id, ok := c.Session(opened.Secret); !ok || id.User.ID != user.ID || id.Session.Method != catalog.SignInByPassword {
			t.Errorf("%s: got %+v, want a session of kim by password", name, id)
		}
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
	if ok, stale, err := h.verify(t.Context(), false, withBOM, "correct horse battery"); !ok || !stale || err != nil {
		t.Errorf("password stored with a byte order mark: matches %v, stale %v, %v", ok, stale, err)
	}
	if ok, _, err := h.verify(t.Context(), false, stored, "cafe\u0301 au lait, monsieur"); !ok || err != nil {
		t.Errorf("the decomposed form doesn't match the composed one: %v", err)
	}
}

func TestHashCostMeetsOWASPMinimum(t *testing.T) {
	if presentCost.memory < 19<<10 || presentCost.passes < 2 {
		t.Errorf("%+v is below OWASP's minimum of 19 MiB and 2 passes", presentCost)
	}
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
		if (err == nil) != ok {
			t.Errorf("%.30q: got %v, accepted should be %v", password, err, ok)
		}
		var field *FieldError
		if err != nil && (!errors.As(err, &field) || field.Field != "password") {
			t.Errorf("%.30q: got %v, want a FieldError for the password", password, err)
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
		if err := h.in(context.Background(), true, func() { called = true }); err != nil || !called {
			t.Errorf("known browser with a full queue: %v", err)
		}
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
		if h.memory > maxCost.memory || h.passes > maxCost.passes || h.threads > maxCost.threads || h.passes == 0 || h.threads == 0 || len(h.sum) < 16 {
			t.Fatalf("%q was accepted with the cost %+v", s, h.cost)
		}
		again, err := parseHash(h.String())
		if err != nil || again.String() != h.String() {
			t.Fatalf("%q became %q: %v", s, h.String(), err)
		}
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
	if p = c.catalog.View().Package("p"); p.Withdrawal("1") != nil || p.Withdrawal("2") == nil {
		t.Errorf("withdrawn: %+v", p.Withdrawn)
	}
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
	if id, ok := c.Session(opened.Secret); !ok || id.Session.Method != catalog.SignInByLink {
		t.Errorf("got %+v, want a session by link", id)
	}
}
