package certificates

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// inVirtualTime runs a test whose nodes and issuer read the clock of a synctest bubble.
func inVirtualTime(t *testing.T, test func(*testing.T, *testCluster, *fakeACME)) {
	tc := newTestCluster(t) // the cluster's keys aren't valid at the bubble's time
	synctest.Test(t, func(t *testing.T) {
		issuer := newFakeACME(t, tc)
		tc.store.opts.Now, issuer.now = time.Now, time.Now
		test(t, tc, issuer)
	})
}

// run starts a node's duties, and returns a function that ends them.
func run(t *testing.T, i *Issuer) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := i.Run(ctx, 1); !errors.Is(err, context.Canceled) {
			t.Errorf("the duty ended with %v", err)
		}
	}()
	stop = func() { cancel(); <-done }
	t.Cleanup(stop)
	synctest.Wait()
	return stop
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// follower returns a node that sends its requests to the leader's handlers.
func (tc *testCluster) follower(leader *Issuer, from *fakeACME) *Issuer {
	i := tc.issuer(&leadership{}, "b", from)
	i.opts.Leader = leader.opts.Leader
	i.opts.Call = func(ctx context.Context, _, path string, in, out any) error {
		body, err := cbor.Marshal(in)
		if err != nil {
			return err
		}
		w := httptest.NewRecorder()
		leader.Handlers()[path].ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, path, bytes.NewReader(body)))
		if w.Code != http.StatusOK {
			refused := new(rpc.Error)
			return errors.Join(cbor.Unmarshal(w.Body.Bytes(), refused), refused)
		}
		if out == nil {
			return nil
		}
		return cbor.Unmarshal(w.Body.Bytes(), out)
	}
	return i
}

// freeze keeps a node at the catalog that it has now.
func freeze(i *Issuer) {
	view := i.store.opts.View()
	i.store.opts.View = func() *catalog.View { return view }
}

func expectOrders(t *testing.T, f *fakeACME, when string, want ...string) {
	t.Helper()
	if got := names(f.newOrders()); !slices.Equal(got, want) {
		t.Errorf("%s: got orders for %q, want %q", when, got, want)
	}
}

func TestDutiesRunByThemselves(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, tc *testCluster, issuer *fakeACME) {
		const name = "get.acme.org"
		var revoked atomic.Bool
		issuer.window = func(c *x509.Certificate) (start, end time.Time) {
			if revoked.Load() && len(issuer.issued) == 1 {
				return c.NotBefore.Add(-2 * time.Hour), c.NotBefore.Add(-time.Hour)
			}
			return c.NotAfter.Add(-time.Hour), c.NotAfter
		}
		i := tc.issuer(&leadership{term: 1}, "a", issuer)
		i.opts.Scan = time.Hour
		stop := run(t, i)

		tc.domain(t, "acme", name, catalog.Verified)
		i.Wake()
		pass(time.Second)
		expectOrders(t, issuer, "after a new domain", name)
		pass(2 * askPeriod)
		if at, _, _ := i.leading().due(tc.catalog.View(), name); !at.Equal(issuer.issued[0].NotAfter.Add(-issuer.life / 6)) {
			t.Errorf("the renewal is at %s, want it when a sixth of the lifetime is left", at)
		}
		revoked.Store(true)
		pass(askMost - time.Hour)
		expectOrders(t, issuer, "before the issuer is asked again")
		pass(time.Hour + 2*askPeriod)
		expectOrders(t, issuer, "after the issuer's request", name)

		_, err := i.leading().scheduleRevocation(t.Context(), issuer.issued[0].Raw)
		require.NoError(t, err)
		before, _ := i.account()
		tc.put(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, Format: catalog.Format, ClusterID: "c", KeyGeneration: 2, Authorities: [][]byte{{1}}}})
		pass(3 * i.opts.Scan)
		after, _ := i.account()
		assert.NotEqual(t, before.Key, after.Key, "the account key must change with the cluster's key")
		assert.Equal(t, []string{"1"}, issuer.revoked, "revoked serials")

		tm := i.leading()
		stop()
		assert.Error(t, i.leads(), "the node still leads after its term")
		assert.ErrorIs(t, tm.want("late.acme.org").err, errNotLeader, "order after the node's term")
	})
}

func TestNoCertificateIsOrderedBeforeTheSwitch(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, tc *testCluster, f *fakeACME) {
		const name = "get.acme.org"
		tc.domain(t, "acme", name, catalog.Ready)
		leader := tc.issuer(&leadership{term: 1}, "a", f)
		run(t, leader)

		other, checked, checks := tc.follower(leader, f), make(chan struct{}), 0
		other.opts.CheckSwitch = func(*catalog.Domain) <-chan struct{} { checks++; return checked }
		start := time.Now()
		expectAlert(t, other.store, name)
		if waited := time.Since(start); waited != leaderTimeout {
			t.Errorf("a handshake waited %s for a check that doesn't end, want %s", waited, leaderTimeout)
		}

		close(checked)
		expectAlert(t, other.store, name)
		_, err := other.store.Renew(t.Context(), name, false)
		assert.ErrorContains(t, err, "doesn't point to this gateway yet", "renew")

		pass(time.Hour)
		expectOrders(t, f, "before the switch")

		other.opts.CheckSwitch = func(*catalog.Domain) <-chan struct{} {
			checks++
			tc.domain(t, "acme", name, catalog.Verified)
			return checked
		}
		for range 2 {
			if _, err := handshake(t, other.store, name); err != nil {
				t.Errorf("after the switch: %v", err)
			}
		}
		expectOrders(t, f, "after the switch", name)
		if checks != 3 {
			t.Errorf("got %d checks, want one for each of the 3 handshakes of the ready domain", checks)
		}
	})
}

func TestFailingTasksAreRepeatedLessOften(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, tc *testCluster, issuer *fakeACME) {
		ctx, cancel := context.WithCancel(t.Context())
		tm := newTerm(ctx, tc.issuer(&leadership{term: 1}, "a", issuer), 1)
		tm.i.opts.Scan = 10 * time.Minute
		var minutes []int
		last := time.Now()
		tm.repeat("task", func() error {
			minutes, last = append(minutes, int(time.Since(last).Minutes())), time.Now()
			switch len(minutes) {
			case 5:
				return nil
			case 6:
				cancel()
			}
			return errors.New("failed")
		})
		cancel()
		if want := []int{10, 20, 40, 60, 60, 10}; !slices.Equal(minutes, want) {
			t.Errorf("got pauses of %v minutes, want %v", minutes, want)
		}
	})
}

func TestFailedOrderIsRepeatedOnTimeBetweenScans(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, tc *testCluster, issuer *fakeACME) {
		const name = "get.acme.org"
		issuer.refuse = unauthorized
		tc.domain(t, "acme", name, catalog.Verified)
		i := tc.issuer(&leadership{term: 1}, "a", issuer)
		i.opts.Scan = 50 * time.Second
		run(t, i)
		pass(i.opts.Pause - time.Second)
		if err := tc.follower(i, issuer).obtain(t.Context(), name); !errors.Is(err, errLater) {
			t.Errorf("a handshake during the pause: got %v, want %v", err, errLater)
		}
		if err := i.leading().want(name).wait(t.Context()); !errors.Is(err, errLater) {
			t.Errorf("a request of a node with an old catalog: got %v, want %v", err, errLater)
		}
		expectOrders(t, issuer, "during the pause", name)
		pass(2 * time.Second)
		expectOrders(t, issuer, "after the pause", name)
	})
}

func TestLetsEncryptIsUsedWhileItsTermsAreAccepted(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, tc *testCluster, issuer *fakeACME) {
		i := tc.issuer(&leadership{term: 1}, "a", issuer)
		i.opts.LetsEncrypt, i.opts.Directories = i.opts.Directories[0], nil
		run(t, i)
		for n, accepted := range []bool{false, true, false} {
			name := fmt.Sprintf("host-%d.acme.org", n)
			tc.put(t, catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: "gate.acme.org", LetsEncrypt: accepted}})
			tc.domain(t, "acme", "gate.acme.org", catalog.Asserted) // its record may not exist yet
			tc.domain(t, "acme", name, catalog.Verified)
			i.Wake()
			pass(time.Minute)
			if !accepted {
				expectOrders(t, issuer, "without the terms")
				continue
			}
			expectOrders(t, issuer, "with the terms", "host-0.acme.org", name)
			i.Order(t.Context(), "gate.acme.org")
			expectOrders(t, issuer, "when the address works", "gate.acme.org")
		}
	})
}

func TestOtherNodesAskTheLeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, tc *testCluster, issuer *fakeACME) {
		const host = "acme.docker.base.test"
		tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: "acme"}})
		leader := tc.issuer(&leadership{term: 1}, "a", issuer)
		other := tc.follower(leader, issuer)
		served := make(chan found)
		for range 3 {
			go func() { served <- other.store.choose(t.Context(), host) }()
		}
		pass(leaderTimeout / 2) // an election
		run(t, leader)
		for range 3 {
			if f := <-served; f.kind != "acme" {
				t.Errorf("a handshake got a certificate of the kind %s", f.kind)
			}
		}
		expectOrders(t, issuer, "for three handshakes", host)

		if err := other.ask(t.Context(), pathObtain, nameRequest{Name: "stranger.example.org"}, nil); err == nil {
			t.Error("the leader accepts a name that isn't served")
		}
		if err := other.ask(t.Context(), pathObtain, nameRequest{Name: host}, nil); err != nil {
			t.Errorf("a node that doesn't have the certificate yet: %v", err)
		}
		expectOrders(t, issuer, "for needless requests")

		info, err := other.store.Renew(t.Context(), strings.ToUpper(host), true)
		require.NoError(t, err)
		assert.Equal(t, "2", info.Serial, "serial after the renewal")
		assert.Equal(t, "acme", info.Owner, "owner after the renewal")
		assert.Equal(t, []string{"1"}, issuer.revoked, "revoked serials")

		for store, name := range map[*Store]string{other.store: "stranger.example.org", tc.store: host, leader.store: "https://" + host} {
			if _, err := store.Renew(t.Context(), name, false); !errors.As(err, new(*Mistake)) {
				t.Errorf("renew %s: got %v, want a Mistake", name, err)
			}
		}
	})
}

func TestEveryNodeAnswersHTTPChallenges(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	leader := tc.issuer(&leadership{term: 1}, "a", issuer)
	outdated := tc.follower(leader, issuer)
	freeze(outdated)
	get := func(i *Issuer, method, path string) string {
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, nil)
		h := i.Challenge(r)
		if h == nil {
			return "no challenge"
		}
		if h.ServeHTTP(w, r); w.Code != http.StatusOK {
			return fmt.Sprint(w.Code)
		}
		return w.Body.String()
	}
	if got := get(outdated, "GET", challengePath+"token"); got != "503" {
		t.Errorf("without an account: got %s, want 503", got)
	}
	require.NoError(t, newTerm(t.Context(), leader, 1).makeAccount())
	account, _ := leader.account()
	for _, tt := range []struct {
		node               *Issuer
		method, path, want string
	}{
		{leader, "GET", challengePath + "to-K_3n", "to-K_3n." + account.thumbprint},
		{outdated, "HEAD", challengePath + "token", "token." + account.thumbprint},
		{leader, "GET", challengePath + "<script>", "404"},
		{leader, "GET", challengePath + strings.Repeat("a", 257), "404"},
		{leader, "POST", challengePath + "token", "no challenge"},
		{leader, "GET", "/token", "no challenge"},
		{tc.issuer(&leadership{}, "c"), "GET", challengePath + "token", "no challenge"},
	} {
		if got := get(tt.node, tt.method, tt.path); got != tt.want {
			t.Errorf("%s %s on %s: got %s, want %s", tt.method, tt.path, tt.node.opts.Self, got, tt.want)
		}
	}
}

func TestEveryNodeAnswersTLSChallenges(t *testing.T) {
	const name = "get.acme.org"
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	leader := tc.lead(t, issuer).i
	other := tc.follower(leader, issuer)
	tc.upload(t, name, name)
	solver := leader.solvers(1, []string{name})[acme.ChallengeTypeTLSALPN01]
	challenge := func(authorization string) acme.Challenge {
		return acme.Challenge{Identifier: acme.Identifier{Value: name}, KeyAuthorization: authorization}
	}
	// The cleanup of an earlier order must leave the challenge of a later one.
	require.NoError(t, errors.Join(solver.Present(t.Context(), challenge("later")), solver.CleanUp(t.Context(), challenge("earlier"))))
	sum := sha256.Sum256([]byte("later"))
	for _, i := range []*Issuer{leader, other} {
		pair, err := i.challenge(t.Context(), name)
		require.NoError(t, err, "node %s", i.opts.Self)
		require.NotNil(t, pair, "node %s: challenge certificate", i.opts.Self)
		assert.Contains(t, string(pair.Certificate[0]), string(sum[:]), "node %s: the certificate must answer the later challenge", i.opts.Self)
	}
	require.NoError(t, solver.CleanUp(t.Context(), challenge("later")))
	for _, i := range []*Issuer{leader, other} {
		pair, err := i.challenge(t.Context(), name)
		assert.Nil(t, pair, "node %s after the order: challenge certificate", i.opts.Self)
		assert.NoError(t, err, "node %s after the order", i.opts.Self)
	}
	for want, protocols := range map[bool][]string{true: {acmez.ACMETLS1Protocol}, false: {acmez.ACMETLS1Protocol, "h2"}} {
		if validates(&tls.ClientHelloInfo{SupportedProtos: protocols}) != want {
			t.Errorf("a handshake with %q is a validation: want %t", protocols, want)
		}
	}
}

func TestEveryNodeAnswersDNSChallenges(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, tc *testCluster, issuer *fakeACME) {
		const host = "docker.base.test"
		tm := tc.lead(t, issuer)
		tm.useDNS()
		outdated := tc.follower(tm.i, issuer)
		freeze(outdated)
		expect := func(i *Issuer, host string, wantErr error, want ...string) {
			t.Helper()
			got, err := i.Record(t.Context(), host)
			assert.ErrorIs(t, err, wantErr, "DNS record of %s on node %s", host, i.opts.Self)
			assert.Equal(t, want, got, "DNS record of %s on node %s", host, i.opts.Self)
		}
		solvers := tm.i.solvers(1, []string{"*." + host})
		solver, c := solvers[acme.ChallengeTypeDNS01], acme.Challenge{Identifier: acme.Identifier{Value: host}, KeyAuthorization: "token.key"}
		var awaited string
		tm.i.opts.Answered = func(_ context.Context, name, value string) { awaited = name + " " + value }
		err := errors.Join(solver.Present(t.Context(), c), solver.(acmez.Waiter).Wait(t.Context(), c))
		require.NoError(t, err)
		require.Len(t, solvers, 1, "want only the DNS solver")

		if want := "_acme-challenge." + host + " " + c.DNS01KeyAuthorization(); awaited != want {
			t.Errorf("the leader waited for %q, want %q", awaited, want)
		}
		expect(tm.i, host, nil, c.DNS01KeyAuthorization())
		expect(outdated, host, nil, c.DNS01KeyAuthorization())
		require.NoError(t, solver.CleanUp(t.Context(), c))
		expect(tm.i, host, nil)
		for range outdated.questions.Burst() - 1 {
			expect(outdated, host, nil)
		}
		expect(outdated, "base.test", errTooOften)
		expect(outdated, "www.base.test", nil) // has no certificate, so the leader isn't asked
		outdated.opts.Leader = func() string { return "" }
		expect(outdated, host, errNotLeader)
	})
}

func TestListExplainsWhyACertificateIsNotUsed(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	for _, name := range []string{"lost.acme.org", "issued.acme.org"} {
		tc.domain(t, "acme", name, catalog.Verified)
	}
	tc.lead(t, issuer).scanAndWait()
	tc.domain(t, "acme", "lost.acme.org", catalog.Lost)
	tc.upload(t, "expired.acme.org", "expired.acme.org")
	tc.put(t, catalog.Op{Secret: &catalog.Secret{ID: catalog.NewID(), Name: ownPrefix + "damaged.acme.org", Sealed: []byte("damaged")}})
	tc.now = tc.now.AddDate(0, 0, 80)

	want := []string{"damaged.acme.org own can't be decrypted", "expired.acme.org own has expired", "issued.acme.org acme expires soon, and this gateway doesn't request", "lost.acme.org acme is not used"}
	list := tc.store.List()
	if !slices.EqualFunc(list, want, func(i Info, want string) bool { return strings.HasPrefix(i.Domain+" "+i.Kind+" "+i.Problem, want) }) {
		t.Errorf("listed certificates: got %+v, want their domain, kind and problem to begin with %q", list, want)
	}
	want = []string{"damaged.acme.org own", "expired.acme.org own", "issued.acme.org acme"}
	list, valid := tc.store.Troubled()
	var troubled []string
	for _, info := range list {
		troubled = append(troubled, info.Domain+" "+info.Kind)
	}
	assert.Equal(t, want, troubled, "domains and kinds of troubled certificates")
	assert.Equal(t, 2, valid, "valid certificates")
}

func TestHostsBelowAWildcard(t *testing.T) {
	tc := newTestCluster(t)
	for _, name := range []string{"files", "images"} {
		tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: name}})
	}
	for _, name := range []string{"kim", "idle"} {
		tc.put(t, catalog.Op{User: &catalog.User{ID: catalog.NewID(), Name: name}})
	}
	tc.filePackage(t, "files")
	tc.filePackage(t, "kim")
	tc.put(t, catalog.Op{Collection: &catalog.Collection{ID: catalog.NewID(), Owner: "images", Pattern: "images/*", Registry: "registry.example.org"}})
	for parent, want := range map[string]string{
		"docker.x":  "map[files.docker.x:false images.docker.x:true kim.docker.x:false]",
		"gateway.x": "map[files.gateway.x:true images.gateway.x:false kim.gateway.x:true]",
	} {
		if got := fmt.Sprint(hostsBelow(tc.catalog.View(), parent)); got != want {
			t.Errorf("hosts below the wildcard (host:whether it has packages or collections of its type): got %s, want %s", got, want)
		}
	}
}

func TestPauseThatAnIssuerAsksFor(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	limit := acme.Problem{Type: acme.ProblemTypeRateLimited}
	for retryAfter, want := range map[string]time.Duration{
		"": usualLimit, "90": 90 * time.Second, "0": time.Second, "99999999999": maxLimit,
		"Thu, 01 Jan 2026 03:00:00 GMT": 3 * time.Hour, "Fri, 01 Jan 2027 00:00:00 GMT": maxLimit,
	} {
		if got := (&responses{retryAfter: retryAfter}).pause(limit, now); got != want {
			t.Errorf("Retry-After %q: got %s, want %s", retryAfter, got, want)
		}
	}
}
