package access

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDelayIncreasesWithFailedAttempts(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	attacker := visitFrom("203.0.113.9")
	waited := time.Duration(0)
	for i := range 40 {
		_, err := c.SignIn(t.Context(), attacker, "kim", "wrong password")
		if i < pairPace.free && !errors.Is(err, ErrRefused) {
			t.Fatalf("attempt %d: got %v, want %v", i, err, ErrRefused)
		}
		if errors.Is(err, ErrRefused) {
			continue
		}
		wait := mustWait(t, err)
		if _, err := c.SignIn(t.Context(), attacker, "kim", testPassword); mustWait(t, err) != wait {
			t.Error("the correct password has another delay, which reveals that it is correct")
		}
		tc.clock.at = tc.clock.at.Add(wait)
		waited += wait
	}
	if waited < 30*time.Minute {
		t.Errorf("40 attempts took %s, want at least 30 minutes", waited)
	}
	if longest := pairPace.most; waited > 40*longest {
		t.Errorf("a delay was longer than %s", longest)
	}
}

// While many clients guess the password of an account, its owner can sign in without delay: from
// another address, and from a known browser that shares the attackers' address.
func TestFailedAttemptsOfOthersDontLockOutTheUser(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	known := tc.signIn(c, "kim").Device
	if known == "" {
		t.Fatal("signing in returned no device secret")
	}
	shared := visitFrom("198.51.100.1")
	for i := range 300 {
		v := visitFrom(fmt.Sprintf("203.0.%d.%d", i/250, i%250))
		if i%3 == 0 {
			v = shared
		}
		v.Device = "invented"
		c.SignIn(t.Context(), v, "kim", "wrong password")
	}
	if _, err := c.SignIn(t.Context(), visitFrom("192.0.2.200"), "kim", testPassword); err != nil {
		t.Errorf("owner at a new address: %v", err)
	}
	if _, err := c.SignIn(t.Context(), shared, "kim", testPassword); mustWait(t, err) <= 0 {
		t.Error("an unknown browser at the attackers' address isn't delayed")
	}
	shared.Device = known
	if _, err := c.SignIn(t.Context(), shared, "kim", testPassword); err != nil {
		t.Errorf("known browser at the attackers' address: %v", err)
	}
}

func TestOneFreeAttemptPerSourceUnderPressure(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	for i := range pressure {
		c.SignIn(t.Context(), visitFrom(fmt.Sprintf("203.0.113.%d", i)), "kim", "wrong password")
	}

	attacker := visitFrom("198.51.100.1")
	_, err := c.SignIn(t.Context(), attacker, "kim", "wrong password")
	require.ErrorIs(t, err, ErrRefused, "first attempt from another address")

	_, err = c.SignIn(t.Context(), attacker, "kim", "wrong password")
	mustWait(t, err)
}

func TestKnownBrowserIsBoundToItsUser(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	tc.user(c, "lou")
	device := tc.signIn(c, "kim").Device
	view := tc.store.View()
	if c.device(view, view.UserByName("kim"), device) == "" {
		t.Error("kim's browser isn't recognized for kim")
	}
	assert.Empty(t, c.device(view, view.UserByName("lou"), device), "kim's browser must not be recognized for lou")
	assert.Empty(t, c.device(view, nil, device), "kim's browser must not be recognized for an unknown user")
	assert.Empty(t, c.device(view, view.UserByName("kim"), device+"x"), "kim's browser must not be recognized with a wrong secret")

	tc.clock.at = tc.clock.at.Add(DeviceLifetime)
	if c.device(view, view.UserByName("kim"), device) != "" {
		t.Error("the browser is recognized after DeviceLifetime")
	}
	// A known browser still needs the password, and its failed attempts are delayed.
	tc.clock.at = tc.clock.at.Add(-time.Hour)
	v := visitFrom("203.0.113.9")
	v.Device = device
	for range devicePace.free + 1 {
		if _, err := c.SignIn(t.Context(), v, "kim", "wrong password"); err == nil {
			t.Fatal("a known browser signs in with a wrong password")
		}
	}
	_, err := c.SignIn(t.Context(), v, "kim", "wrong password")
	mustWait(t, err)
}

func TestCodesAreLimitedByAccountExceptRecoveryCodes(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	_, recovery := tc.factor(c, tc.signIn(c, "kim").Secret)
	pending := tc.pending(c, "kim")
	for i := range codePace.free {
		v := visitFrom(fmt.Sprintf("203.0.113.%d", i))
		_, err := c.SecondFactor(t.Context(), v, pending, "000000")
		require.ErrorIs(t, err, ErrRefused, "attempt %d", i)
	}
	_, err := c.SecondFactor(t.Context(), visitFrom("198.51.100.1"), pending, "000000")
	mustWait(t, err)
	if _, err := c.SecondFactor(t.Context(), home, pending, recovery[0]); err != nil {
		t.Errorf("recovery code after wrong codes: %v", err)
	}
}

func TestAttemptsAreLimitedBySourceOverAllAccounts(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	refused := 0
	for i := range 1000 {
		if _, err := c.SignIn(t.Context(), visitFrom("203.0.113.9"), fmt.Sprintf("user%d", i), "password of the year"); errors.Is(err, ErrRefused) {
			refused++
		}
	}
	if refused > sourcePace.free+1 {
		t.Errorf("%d attempts were allowed without delay", refused)
	}
}

func TestFailedAttemptsExpire(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	attacker := visitFrom("203.0.113.9")
	for range 10 {
		c.SignIn(t.Context(), attacker, "kim", "wrong password")
	}
	tc.clock.at = tc.clock.at.Add(forgotten)
	for i := range pairPace.free {
		_, err := c.SignIn(t.Context(), attacker, "kim", "wrong password")
		require.ErrorIs(t, err, ErrRefused, "attempt %d after the failures expired", i)
	}
}

func TestConcurrentAttemptsAreCounted(t *testing.T) {
	tc := newTestCluster(t)
	g := newGuard(tc.clock.now)
	admitted := 0
	for range 100 { // without waiting for the results
		if _, err := g.password("kim", netip.MustParseAddr("203.0.113.9"), ""); err == nil {
			admitted++
		}
	}
	if admitted > pairPace.free+1 {
		t.Errorf("%d attempts were admitted, want at most %d", admitted, pairPace.free+1)
	}
}

func TestSourceKey(t *testing.T) {
	for _, test := range []struct {
		a, b string
		same bool
	}{
		{"2001:db8::1", "2001:db8::ffff:1", true},
		{"2001:db8::1", "2001:db8:0:1::1", false},
		{"192.0.2.1", "::ffff:192.0.2.1", true},
		{"192.0.2.1", "192.0.2.2", false},
		{"fe80::1%eth0", "fe80::1%eth1", true},
	} {
		if got := sourceKey(netip.MustParseAddr(test.a)) == sourceKey(netip.MustParseAddr(test.b)); got != test.same {
			t.Errorf("%s and %s: same source %v, want %v", test.a, test.b, got, test.same)
		}
	}
}

func TestNumberOfCountsIsLimited(t *testing.T) {
	tc := newTestCluster(t)
	g := newGuard(tc.clock.now)
	for i := range guardedMax + 1000 {
		g.admit(counter{fmt.Sprint(i), pairPace})
	}
	if n := g.count.Len(); n > guardedMax {
		t.Errorf("%d counts are kept, want at most %d", n, guardedMax)
	}
}

// An attacker could try many names from one address, to displace the counts of another.
func TestManyNamesDontDisplaceOtherCounts(t *testing.T) {
	g := newGuard((&clock{time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)}).now)
	guesser, flood := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("198.51.100.1")
	for range pairPace.free {
		_, err := g.password("kim", guesser, "")
		require.NoError(t, err)
	}
	for i := range guardedMax {
		try, err := g.password(fmt.Sprint("nobody/", i), flood, "")
		if err == nil && i%2 == 0 {
			try.cancel() // as if the node was too busy to check the password
		}
	}
	if _, err := g.password("kim", guesser, ""); err == nil {
		t.Error("the failed attempts of another address were forgotten")
	}
}

func TestVoidedAttemptsAreNotCounted(t *testing.T) {
	g := newGuard(time.Now)
	for i := range 1000 {
		try, err := g.password(fmt.Sprint("nobody/", i), netip.MustParseAddr("198.51.100.1"), "")
		require.NoError(t, err)
		try.cancel()
	}
	if n := g.count.Len(); n != 0 {
		t.Errorf("%d counts are kept, want none", n)
	}
}

func TestPasswordChangeForgetsKnownBrowsers(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	user := tc.user(c, "kim")
	attacker, session := tc.signIn(c, "kim").Device, tc.signIn(c, "kim").Secret
	opened, err := c.ChangePassword(t.Context(), home, session, testPassword, "another long password")
	require.NoError(t, err)
	if c.device(tc.store.View(), user, attacker) != "" {
		t.Error("a browser that knew the old password is still recognized")
	}
	if c.device(tc.store.View(), user, opened.Device) == "" {
		t.Error("the browser that changed the password isn't recognized")
	}
}

// In an office, somebody mistypes a password every ten minutes, all day.
func TestBusyAddressLosesItsFailedAttempts(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	for range 2 * sourcePace.free {
		tc.clock.at = tc.clock.at.Add(10 * time.Minute)
		if _, err := c.SignIn(t.Context(), home, "kim", "typo"); !errors.Is(err, ErrRefused) {
			t.Fatalf("error of signing in with a wrong password every ten minutes: got %v, want %v", err, ErrRefused)
		}
		tc.signIn(c, "kim")
	}
}

func TestDelaysDoubleUpToTheMaximum(t *testing.T) {
	clock := newTestCluster(t).clock
	g := newGuard(clock.now)
	for name, tt := range map[string]struct {
		attempt func(account string) (*try, error)
		free    int
		waits   string
	}{
		"password": {
			attempt: func(a string) (*try, error) { return g.password(a, home.Source, "") },
			free:    5, waits: "[1s 2s 4s 8s 16s 32s 1m4s 2m8s 4m16s 5m0s]",
		},
		"password in a known browser": {
			attempt: func(a string) (*try, error) { return g.password(a, home.Source, "known") },
			free:    10, waits: "[1s 2s 4s 8s 16s 32s 1m0s 1m0s 1m0s 1m0s]",
		},
		"code in a known browser": {
			attempt: func(a string) (*try, error) { return g.code(a, "known") },
			free:    10, waits: "[1s 2s 4s 8s 16s 32s 1m4s 2m8s 4m16s 5m0s]",
		},
		"recovery code": {
			attempt: func(a string) (*try, error) { return g.recovery(a, home.Source) },
			free:    5, waits: "[1s 2s 4s 8s 16s 32s 1m0s 1m0s 1m0s 1m0s]",
		},
	} {
		var waits []time.Duration
		admitted := 0
		for len(waits) < 10 && admitted < 100 {
			if _, err := tt.attempt("kim"); err != nil {
				waits = append(waits, mustWait(t, err))
				_, err = tt.attempt(fmt.Sprint("lou", len(waits)))
				require.NoError(t, err, "%s: attempt for another account", name)
				clock.at = clock.at.Add(waits[len(waits)-1])
			} else {
				admitted++
			}
		}

		const betweenWaits = 9 // one attempt is admitted after each wait but the last
		assert.Equal(t, tt.free, admitted-betweenWaits, "%s: free attempts", name)
		assert.Equal(t, tt.waits, fmt.Sprint(waits), "%s: waits", name)
	}
}

func TestOnlyWrongPasswordsAndCodesCount(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	for range 2 { // signing in clears the mistakes
		for range pairPace.free - 1 {
			_, _ = c.SignIn(t.Context(), home, "kim", "typo")
		}
		tc.signIn(c, "kim")
	}
	c.passwords.waiting.Store(hashWaiters)
	for range pairPace.free + 1 {
		if _, err := c.SignIn(t.Context(), home, "kim", testPassword); !errors.Is(err, ErrBusy) {
			t.Fatalf("error of signing in while the queue for password hashing is full: got %v, want %v", err, ErrBusy)
		}
	}
	c.passwords.waiting.Store(0)
	_, recovery := tc.factor(c, tc.signIn(c, "kim").Secret)
	isolated, pending := tc.node(func(o *Options) { o.Catalog = leaderless{tc.store} }), tc.pending(c, "kim")
	for _, code := range recovery {
		if _, err := isolated.SecondFactor(t.Context(), home, pending, code); fmt.Sprint(err) != "no leader" {
			t.Fatalf("got %v, want no leader", err)
		}
	}
	for _, code := range recovery {
		_, err := c.SecondFactor(t.Context(), home, tc.pending(c, "kim"), code)
		require.NoError(t, err)
	}
}
