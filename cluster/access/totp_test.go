package access

import (
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// The SHA-1 test vectors of appendix B have eight digits; ours are the last six of them.
func TestCodesOfRFC6238(t *testing.T) {
	secret := []byte("12345678901234567890")
	for unix, want := range map[int64]string{
		59: "94287082", 1111111109: "07081804", 1111111111: "14050471", 1234567890: "89005924", 2000000000: "69279037", 20000000000: "65353130",
	} {
		if got := codeOf(secret, stepAt(time.Unix(unix, 0))); got != want[2:] {
			t.Errorf("at %d: %s, want %s", unix, got, want[2:])
		}
	}
}

func TestMatchCode(t *testing.T) {
	secret, now := newCodeSecret(), time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		name string
		off  time.Duration
		used uint64
		ok   bool
	}{
		{name: "now", ok: true},
		{name: "one period behind", off: -codePeriod, ok: true},
		{name: "one period ahead", off: codePeriod, ok: true},
		{name: "two periods behind", off: -2 * codePeriod, ok: false},
		{name: "two periods ahead", off: 2 * codePeriod, ok: false},
		{name: "used", used: stepAt(now), ok: false},
		{name: "older than the last used code", off: -codePeriod, used: stepAt(now), ok: false},
		{name: "newer than the last used code", off: codePeriod, used: stepAt(now), ok: true},
	} {
		_, ok := matchCode(secret, codeOf(secret, stepAt(now.Add(test.off))), now, test.used)
		assert.Equal(t, test.ok, ok, "%s: the code is accepted", test.name)
	}
}

func TestCodeURI(t *testing.T) {
	u, err := url.Parse(codeURI("Tallygate", "kim", []byte("12345678901234567890")))
	require.NoError(t, err)
	require.Equal(t, "otpauth", u.Scheme, "Scheme")
	require.Equal(t, "totp", u.Host, "Host")
	require.Equal(t, "/Tallygate:kim", u.Path, "Path")

	q := u.Query()
	assert.Equal(t, "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ", q.Get("secret"), "secret")
	assert.Equal(t, "Tallygate", q.Get("issuer"), "issuer")
}

func TestSecondFactorIsRequiredAfterThePassword(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	first := tc.signIn(c, "kim")
	other := tc.signIn(c, "kim")
	secret, recovery := tc.factor(c, first.Secret)
	if len(recovery) != recoveryCodes {
		t.Errorf("got %d recovery codes, want %d", len(recovery), recoveryCodes)
	}
	if _, ok := c.Session(other.Secret); ok {
		t.Error("another session is still valid after the second factor was set up")
	}
	tc.clock.at = tc.clock.at.Add(time.Minute)

	pending := tc.pending(c, "kim")
	if _, ok := c.Session(pending); ok {
		t.Fatal("the session is valid without the second factor")
	}
	user, ok := c.Pending(pending)
	require.True(t, ok, "the session waits for a second factor")
	assert.Equal(t, "kim", user.Name, "user of the pending session")

	if _, ok := c.Pending(first.Secret); ok {
		t.Error("a complete session is pending")
	}
	if _, err := c.Account(pending); !errors.Is(err, ErrNoSession) {
		t.Errorf("Account of a pending session: got %v, want %v", err, ErrNoSession)
	}
	if _, ok := c.Rotate(t.Context(), pending); ok {
		t.Error("a pending session is rotated")
	}
	if _, err := c.SecondFactor(t.Context(), home, pending, "000000"); !errors.Is(err, ErrRefused) {
		t.Errorf("wrong code: got %v, want %v", err, ErrRefused)
	}
	if _, err := c.SecondFactor(t.Context(), home, first.Secret, tc.code(secret)); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("session that isn't pending: got %v, want %v", err, ErrUnknownSecret)
	}
	opened, err := c.SecondFactor(t.Context(), home, pending, tc.code(secret))
	require.NoError(t, err)
	if opened.Secret == pending {
		t.Error("the session has the secret of the pending one")
	}
	id, ok := c.Session(opened.Secret)
	require.True(t, ok, "the session is valid after the second factor")
	assert.Equal(t, "kim", id.User.Name, "user of the session")
	assert.Equal(t, catalog.SignInByPassword, id.Session.Method, "sign-in method")

	assert.NotEmpty(t, opened.Device, "the browser must be known after the second factor")
	assert.WithinDuration(t, tc.clock.at.Add(DeviceLifetime), opened.DeviceExpires, 0, "expiry of the known browser")

	want := Opened{Pending: true, Expires: tc.clock.at.Add(PendingLifetime)} // the browser becomes known only after the second factor
	got, _ := c.SignIn(t.Context(), home, "kim", testPassword)
	if want.Secret = got.Secret; got != want {
		t.Errorf("result of signing in with the password, before the second factor: got %+v, want %+v", got, want)
	}
	require.NoError(t, c.RemoveFactor(t.Context(), home, opened.Secret, testPassword, ""))
	if _, err := c.SecondFactor(t.Context(), home, got.Secret, recovery[0]); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("after the factor was removed: got %v, want %v", err, ErrUnknownSecret)
	}
	if _, ok := c.Pending(pending); ok {
		t.Error("the pending session still exists")
	}
}

func TestUsedCodeIsRejectedOnEveryNode(t *testing.T) {
	tc := newTestCluster(t)
	c, otherNode := tc.node(), tc.node()
	tc.user(c, "kim")
	secret, _ := tc.factor(c, tc.signIn(c, "kim").Secret)
	if _, err := c.SecondFactor(t.Context(), home, tc.pending(c, "kim"), tc.code(secret)); !errors.Is(err, ErrRefused) {
		t.Errorf("code of the setup: got %v, want %v", err, ErrRefused)
	}
	tc.clock.at = tc.clock.at.Add(time.Minute)
	code := tc.code(secret)
	_, err := c.SecondFactor(t.Context(), home, tc.pending(c, "kim"), code)
	require.NoError(t, err)
	if _, err := otherNode.SecondFactor(t.Context(), home, tc.pending(otherNode, "kim"), code); !errors.Is(err, ErrRefused) {
		t.Errorf("used code: got %v, want %v", err, ErrRefused)
	}
	tc.clock.at = tc.clock.at.Add(codePeriod)
	if _, err := otherNode.SecondFactor(t.Context(), home, tc.pending(otherNode, "kim"), tc.code(secret)); err != nil {
		t.Errorf("next code: %v", err)
	}
}

func TestConcurrentUsesOfACodeOpenOneSession(t *testing.T) {
	tc := newTestCluster(t)
	nodes := []*Control{tc.node(), tc.node(), tc.node()}
	tc.user(nodes[0], "kim")
	secret, _ := tc.factor(nodes[0], tc.signIn(nodes[0], "kim").Secret)
	tc.clock.at = tc.clock.at.Add(time.Minute)
	code := tc.code(secret)
	var pending []string
	for range 9 {
		pending = append(pending, tc.pending(nodes[0], "kim"))
	}
	opened := concurrently(len(pending), func(i int) bool {
		_, err := nodes[i%3].SecondFactor(t.Context(), home, pending[i], code)
		return err == nil
	})
	if opened != 1 {
		t.Errorf("one code opened %d sessions", opened)
	}
}

func TestRecoveryCodeWorksOnce(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	user := tc.user(c, "kim")
	_, recovery := tc.factor(c, tc.signIn(c, "kim").Secret)
	for _, hash := range tc.store.View().Login(user.ID).Factor.Recovery {
		for _, code := range recovery {
			if strings.Contains(hash, strings.ReplaceAll(code, "-", "")) {
				t.Fatal("a recovery code is stored in plain text")
			}
		}
	}
	typed := " " + strings.ToUpper(strings.ReplaceAll(recovery[3], "-", " "))
	_, err := c.SecondFactor(t.Context(), home, tc.pending(c, "kim"), typed)
	require.NoError(t, err)
	if _, err := c.SecondFactor(t.Context(), home, tc.pending(c, "kim"), typed); !errors.Is(err, ErrRefused) {
		t.Errorf("used code: got %v, want %v", err, ErrRefused)
	}
	if left := len(tc.store.View().Login(user.ID).Factor.Recovery); left != recoveryCodes-1 {
		t.Errorf("%d recovery codes are left, want %d", left, recoveryCodes-1)
	}
}

func TestPendingSessionExpires(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	secret, _ := tc.factor(c, tc.signIn(c, "kim").Secret)
	pending := tc.pending(c, "kim")
	tc.clock.at = tc.clock.at.Add(PendingLifetime)
	if _, err := c.SecondFactor(t.Context(), home, pending, tc.code(secret)); !errors.Is(err, ErrUnknownSecret) {
		t.Errorf("after PendingLifetime: got %v, want %v", err, ErrUnknownSecret)
	}
}

func TestUnconfirmedSecondFactorIsNotRequired(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	session := tc.signIn(c, "kim").Secret
	if err := c.BeginFactor(t.Context(), home, session, "wrong"); err == nil {
		t.Error("the setup began with a wrong password")
	}
	require.NoError(t, c.BeginFactor(t.Context(), home, session, testPassword))
	tc.signIn(c, "kim")
	require.NoError(t, c.RemoveFactor(t.Context(), home, session, "", ""))
	if a, _ := c.Account(session); a.Enrol != nil {
		t.Error("the setup wasn't canceled")
	}
}

func TestRemoveFactorRequiresPassword(t *testing.T) {
	tc := newTestCluster(t)
	c := tc.node()
	tc.user(c, "kim")
	session := tc.signIn(c, "kim").Secret
	tc.factor(c, session)

	var field *FieldError
	err := c.RemoveFactor(t.Context(), home, session, "wrong", "")
	require.ErrorAs(t, err, &field, "wrong password")
	require.Equal(t, "current", field.Field, "rejected field for a wrong password")

	require.NoError(t, c.RemoveFactor(t.Context(), home, session, testPassword, ""))
	tc.signIn(c, "kim")
}

func FuzzCodes(f *testing.F) {
	f.Add("123 456")
	f.Add("abcd-efgh-ijkl-mnop")
	f.Add("\u0661\u0662\u0663\u0664\u0665\u0666")
	f.Fuzz(func(t *testing.T, typed string) {
		code, isCode := plainCode(typed)
		if isCode {
			require.Regexp(t, `^[0-9]{6}$`, code, "code accepted for %q", typed)
		}
	})
}
