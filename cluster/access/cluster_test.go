package access

import (
	"context"
	"crypto/rand"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// plainSealer keeps sealed data in memory. It only checks that data is opened under its own name.
type plainSealer struct {
	mu   sync.Mutex
	held map[string]string
}

func (s *plainSealer) Seal(_ *catalog.View, name string, plain []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held == nil {
		s.held = map[string]string{}
	}
	key := make([]byte, 16)
	rand.Read(key)
	s.held[name+"\x00"+string(key)] = string(plain)
	return key, nil
}

func (s *plainSealer) Open(_ *catalog.View, name string, sealed []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	plain, ok := s.held[name+"\x00"+string(sealed)]
	if !ok {
		return nil, errors.New("unknown, or sealed under another name")
	}
	return []byte(plain), nil
}

// cheapCost keeps password hashing fast in tests.
var cheapCost = cost{memory: 64, passes: 1, threads: 1}

// testCluster is a cluster without consensus. Its nodes share a catalog and a sealer, and each has
// its own guard.
type testCluster struct {
	t     *testing.T
	clock *clock
	store local
	seal  *plainSealer
}

func newTestCluster(t *testing.T) *testCluster {
	t.Helper()
	return &testCluster{t: t, clock: &clock{time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)}, store: local{catalog.NewStore()}, seal: &plainSealer{}}
}

func (tc *testCluster) node(change ...func(*Options)) *Control {
	opts := Options{Catalog: tc.store, Sealer: tc.seal, Now: tc.clock.now}
	for _, c := range change {
		c(&opts)
	}
	c := New(opts)
	c.passwords = newHasher(cheapCost)
	return c
}

const testPassword = "correct horse battery"

// user creates a user with a password and an e-mail address.
func (tc *testCluster) user(c *Control, name string) *catalog.User {
	tc.t.Helper()
	user, err := c.CreateUser(tc.t.Context(), nodeActor, NewUser{Name: name, Email: name + "@example.org", Password: testPassword})
	require.NoError(tc.t, err)
	return tc.store.View().User(user.ID)
}

func (tc *testCluster) disable(c *Control, name string, disabled bool) error {
	return c.ChangeLogin(tc.t.Context(), nodeActor, name, LoginChange{Disabled: &disabled})
}

func visitFrom(address string) Visit {
	return Visit{Source: netip.MustParseAddr(address), UserAgent: "browser"}
}

var home = visitFrom("192.0.2.7")

// signIn signs in with the password alone.
func (tc *testCluster) signIn(c *Control, name string) Opened {
	tc.t.Helper()
	opened, err := c.SignIn(tc.t.Context(), home, name, testPassword)
	require.NoError(tc.t, err, "sign in as %s", name)
	require.False(tc.t, opened.Pending, "the sign-in of %s waits for a second factor", name)

	return opened
}

// factor sets up a second factor and returns its secret and the recovery codes.
func (tc *testCluster) factor(c *Control, session string) (secret []byte, recovery []string) {
	tc.t.Helper()
	require.NoError(tc.t, c.BeginFactor(tc.t.Context(), home, session, testPassword))
	a, err := c.Account(session)
	require.NoError(tc.t, err)
	require.NotNil(tc.t, a.Enrol, "second factor to set up, in the account %+v", a)

	secret, err = codeBase32.DecodeString(a.Enrol.Secret)
	require.NoError(tc.t, err)
	recovery, err = c.ConfirmFactor(tc.t.Context(), session, codeOf(secret, stepAt(tc.clock.at)))
	require.NoError(tc.t, err)
	return secret, recovery
}

// pending signs in with the password and returns the session that waits for the second factor.
func (tc *testCluster) pending(c *Control, name string) string {
	tc.t.Helper()
	opened, err := c.SignIn(tc.t.Context(), home, name, testPassword)
	require.NoError(tc.t, err, "sign in as %s", name)
	require.True(tc.t, opened.Pending, "the sign-in of %s waits for a second factor", name)

	return opened.Secret
}

func (tc *testCluster) code(secret []byte) string { return codeOf(secret, stepAt(tc.clock.at)) }

// leaderless is a catalog that can't be changed, as in a cluster without a leader.
type leaderless struct{ local }

func (leaderless) Propose(ctx context.Context, _ *catalog.Command) (catalog.Result, error) {
	return catalog.Result{}, errors.New("no leader")
}

// concurrently calls f with 0 to n-1 at the same time, and returns how many calls returned true.
func concurrently(n int, f func(i int) bool) int {
	var wg sync.WaitGroup
	var succeeded atomic.Int32
	for i := range n {
		wg.Go(func() {
			if f(i) {
				succeeded.Add(1)
			}
		})
	}
	wg.Wait()
	return int(succeeded.Load())
}

// mustWait returns the delay of a [*WaitError], and fails the test for any other error.
func mustWait(t *testing.T, err error) time.Duration {
	t.Helper()
	var wait *WaitError
	if !errors.As(err, &wait) {
		t.Fatalf("got %v, want a WaitError", err)
	}
	return wait.After
}
