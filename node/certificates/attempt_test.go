package certificates

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// Let's Encrypt issues five certificates a week for one name.
func TestCertificatesAreNotReplacedAgainAndAgain(t *testing.T) {
	const day = 24 * time.Hour
	past := func(c *x509.Certificate) (start, end time.Time) {
		return c.NotBefore.Add(-2 * day), c.NotBefore.Add(-day)
	}
	for name, tt := range map[string]struct {
		life, ahead time.Duration // of the certificates, and of the leader's clock
		window      func(*x509.Certificate) (start, end time.Time)
		most        int
	}{
		"clock 70 days ahead":                   {life: 90 * day, ahead: 70 * day, most: 1},
		"clock a year ahead":                    {life: 90 * day, ahead: 365 * day, most: 1},
		"certificates for six days":             {life: 6 * day, ahead: 5 * day, most: 5},
		"issuer suggests times in the past":     {life: 90 * day, window: past, most: 5},
		"the same for certificates of six days": {life: 6 * day, window: past, most: 5},
	} {
		t.Run(name, func(t *testing.T) {
			tc := newTestCluster(t)
			tc.domain(t, "acme", "get.acme.org", catalog.Verified)
			issuer := newFakeACME(t, tc)
			issuer.life, issuer.window = tt.life, tt.window
			issuer.now = func() time.Time { return tc.now.Add(-tt.ahead) }
			for end := tc.now.Add(7 * day); tc.now.Before(end); tc.now = tc.now.Add(time.Hour) {
				tm := tc.lead(t, issuer) // a new leader, which asks the issuer again
				tm.askIssuer("get.acme.org")
				tm.scanAndWait()
			}
			assert.NotEmpty(t, issuer.issued, "certificates issued in a week")
			assert.LessOrEqual(t, len(issuer.issued), tt.most, "certificates issued in a week")
		})
	}
}

// A full disk may have room for small entries only.
func TestCertificateThatCannotBeStoredIsKept(t *testing.T) {
	tc, full := newTestCluster(t), true
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	issuer := newFakeACME(t, tc)
	i := tc.issuer(&leadership{term: 1}, "a", issuer)
	propose := i.opts.ProposeAs
	i.opts.ProposeAs = func(ctx context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error) {
		for _, op := range cmd.Ops {
			if full && op.Secret != nil && op.Secret.Name == acmePrefix+"get.acme.org" {
				return catalog.Result{}, errors.New("no space left on device")
			}
		}
		return propose(ctx, term, cmd)
	}
	scan := func() {
		tm := newTerm(t.Context(), i, 1) // each failure to write may cost the leadership
		require.NoError(t, tm.makeAccount())
		tm.scanAndWait()
		tc.now = tc.now.Add(time.Hour)
	}
	for range 24 {
		scan()
	}
	full = false
	for range 12 {
		scan()
	}
	assert.Equal(t, "acme", i.store.find("get.acme.org").kind, "kind of the served certificate")
	assert.Len(t, issuer.issued, 1, "issued certificates")
}

// Let's Encrypt allows five failed validations of a name per hour. An order may fail two.
func TestFailedValidationsPerHour(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	issuer := newFakeACME(t, tc)
	issuer.refuse = unauthorized
	type try struct {
		at    time.Time
		types int
	}
	var tries []try
	for end := tc.now.Add(8 * time.Hour); tc.now.Before(end); tc.now = tc.now.Add(time.Minute) {
		tm := tc.lead(t, issuer)
		o, _ := tm.begin(tc.catalog.View(), "get.acme.org", func() state { s, _ := tm.i.failure(tc.catalog.View(), "get.acme.org"); return s }())
		tm.scanAndWait()
		if len(issuer.newOrders()) == 0 {
			continue
		}
		tries = append(tries, try{tc.now, len(o.solvers(tm.i.solvers(1, []string{"get.acme.org"})))})
		failed := 0
		for _, e := range tries {
			if tc.now.Sub(e.at) < time.Hour {
				failed += e.types
			}
		}
		if failed > maxValidations {
			t.Fatalf("%d validations may have failed in the hour before %s: %v", failed, tc.now, tries)
		}
	}
	if len(tries) < 6 {
		t.Errorf("only %d attempts in eight hours", len(tries))
	}
}

// An owner deletes a failing domain and adds it again, every five minutes.
func TestDomainThatIsAddedAgainKeepsItsValidations(t *testing.T) {
	const name = "get.acme.org"
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	issuer.refuse = unauthorized
	var failed []time.Time
	remove := func(d *catalog.Domain, tm *term) {
		tc.put(t, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindDomain, ID: d.ID}})
		tm.scanAndWait()
		if failing := tm.i.store.Failing(); len(failing) > 0 {
			t.Errorf("the deleted domain is reported: %v", failing)
		}
	}
	for range 40 {
		tm := tc.lead(t, issuer)
		d := tc.domain(t, "acme", name, catalog.Verified)
		before, _ := tm.i.failure(tc.catalog.View(), name)
		o, _ := tm.begin(tc.catalog.View(), name, before)
		tm.scanAndWait()
		if len(issuer.newOrders()) > 0 {
			for range o.solvers(tm.i.solvers(1, []string{name})) {
				failed = append(failed, tc.now)
			}
		}
		remove(d, tm)
		tc.now = tc.now.Add(5 * time.Minute)
	}
	for i, at := range failed[maxValidations:] {
		if since := at.Sub(failed[i]); since < validationWindow {
			t.Errorf("%d validations may have failed within %v", maxValidations+1, since)
		}
	}
	if len(failed) < 3*maxValidations {
		t.Errorf("only %d validations in 200 minutes", len(failed))
	}
	tc.now = tc.now.Add(validationWindow)
	tm := tc.lead(t, issuer)
	tm.scanAndWait()
	if tm.failedBefore(name) {
		t.Error("the state of a deleted domain is kept for longer than necessary")
	}
}

func TestInterruptedOrderIsRepeated(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	issuer := newFakeACME(t, tc)
	for n, want := range []int{1, 1, 0, 0, 0, 0, 0, 1} { // every ten seconds
		ctx, kill := context.WithCancel(t.Context())
		tm := newTerm(ctx, tc.issuer(&leadership{term: 1}, "a", issuer), 1)
		require.NoError(t, tm.makeAccount())
		issuer.refuse = func(order) (*acme.Problem, string) {
			kill()
			return &acme.Problem{Status: http.StatusInternalServerError}, ""
		}
		tm.scanAndWait()
		kill()
		if got := len(issuer.newOrders()); got != want {
			t.Errorf("leader %d made %d orders, want %d", n+1, got, want)
		}
		tc.now = tc.now.Add(10 * time.Second)
	}
}

func TestFailureOfAWrongClockDelaysNothing(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	issuer := newFakeACME(t, tc)
	issuer.refuse = unauthorized
	tc.now = tc.now.Add(365 * 24 * time.Hour)
	tc.lead(t, issuer).scanAndWait()
	tc.now = tc.now.Add(-365 * 24 * time.Hour)
	issuer.refuse = nil
	for range 3 {
		tc.lead(t, issuer).scanAndWait()
		tc.now = tc.now.Add(time.Minute)
	}
	if len(issuer.issued) != 1 {
		t.Errorf("%d certificates were issued after the clock was corrected, want 1", len(issuer.issued))
	}
}

// Each leader sees times of the other's clock.
func TestLeadersWithDifferentClocksDontRepeatOrders(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	issuer := newFakeACME(t, tc)
	issuer.refuse = unauthorized
	for range 180 {
		tc.lead(t, issuer).scanAndWait()
		tc.now = tc.now.Add(time.Hour + 10*time.Second)
		tc.lead(t, issuer).scanAndWait()
		tc.now = tc.now.Add(-time.Hour + 10*time.Second)
	}
	if n := len(issuer.newOrders()); n > 10 {
		t.Errorf("%d orders in an hour", n)
	}
}

func TestFailingNamesDontHoldUpOthers(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	issuer.refuse = unauthorized
	for n := range 20 {
		tc.domain(t, "acme", fmt.Sprintf("broken-%d.acme.org", n), catalog.Verified)
	}
	tm.scanAndWait()
	issuer.refuse = nil
	tc.now = tc.now.Add(time.Hour)
	hang := holdBrokenOrders(tm)
	tm.scan()
	testwait.Until(t, "the retries take all slots that they may use", func() bool { return len(tm.slots) >= cap(tm.retries) })
	tc.domain(t, "acme", "new.acme.org", catalog.Verified)
	assert.NoError(t, tm.want("new.acme.org").wait(t.Context()))
	close(hang)
	tm.work.Wait()
}

// holdBrokenOrders makes the orders of names with "broken-" wait until the returned channel is closed.
func holdBrokenOrders(tm *term) chan struct{} {
	hang, transport := make(chan struct{}), tm.i.client.Transport
	tm.i.client.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.URL.Path == "/order" {
			body, err := io.ReadAll(r.Body)
			if err != nil {
				return nil, err
			}
			r.Body = io.NopCloser(bytes.NewReader(body))
			if _, payload, _ := openSigned(bytes.NewReader(body)); bytes.Contains(payload, []byte("broken-")) {
				<-hang
			}
		}
		return transport.RoundTrip(r)
	})
	return hang
}

func TestFirstOrdersOfOneOwnerLeaveSlotsForOthers(t *testing.T) {
	tc := newTestCluster(t)
	tm := tc.lead(t, newFakeACME(t, tc))
	hang := holdBrokenOrders(tm)
	for n := range 20 {
		tc.domain(t, "other", fmt.Sprintf("broken-%d.other.org", n), catalog.Verified)
	}
	tm.scan()
	testwait.Until(t, "the owner takes all slots that it may use", func() bool { return len(tm.slots) >= (cap(tm.slots)-1)/2 })

	tc.domain(t, "acme", "new.acme.org", catalog.Verified)
	assert.NoError(t, tm.want("new.acme.org").wait(t.Context()))
	close(hang)
	tm.work.Wait()
}

func TestHangingIssuerDoesntBlockScans(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	hang, asked, transport := make(chan struct{}), make(chan struct{}, 1), tm.i.client.Transport
	tm.i.client.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.URL.Path == "/account" {
			asked <- struct{}{}
			<-hang
		}
		return transport.RoundTrip(r)
	})
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tm.scan()
	<-asked
	tm.scan()
	close(hang)
	go func() {
		for range asked { // the account is looked up and then created
		}
	}()
	tm.work.Wait()
	close(asked)
}

func TestLostAnswerToAWriteIsNoFailure(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	propose := tm.i.opts.ProposeAs
	tm.i.opts.ProposeAs = func(ctx context.Context, term uint64, cmd *catalog.Command) (catalog.Result, error) {
		result, err := propose(ctx, term, cmd)
		if cmd.Ops[0].Secret != nil && cmd.Ops[0].Secret.Name == acmePrefix+"get.acme.org" {
			err = errors.New("timed out")
		}
		return result, err
	}
	tm.scanAndWait()
	list := tm.i.store.List()
	require.Len(t, list, 1, "listed certificates")
	assert.Empty(t, list[0].Problem, "problem of the certificate")
}

// The leader doesn't scan these hosts: only handshakes ask for their certificates.
func TestFailureOfAWrongClockBlocksNoHost(t *testing.T) {
	for _, host := range []string{"rockets.docker.base.test", "admin.example.org"} {
		tc := newTestCluster(t)
		tc.store.opts.Names.Admin = "admin.example.org"
		tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: "rockets"}})
		issuer, right := newFakeACME(t, tc), tc.now
		issuer.refuse = unauthorized
		tm := tc.lead(t, issuer)
		tc.now = right.AddDate(1, 0, 0)
		tm.i.store.choose(t.Context(), host)
		tc.now, issuer.refuse = right, nil
		tm.i.store.choose(t.Context(), host)
		tc.now = right.Add(2 * time.Minute)
		if !tm.i.store.choose(t.Context(), host).valid() {
			t.Errorf("%s has no valid certificate after the clock was corrected; reported problem: %q", host, tm.i.store.failing(host))
		}
	}
}

func TestNeedlessRenewalOfAWrongClockIsNotReported(t *testing.T) {
	tc := newTestCluster(t)
	issuer, right := newFakeACME(t, tc), tc.now
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tm := tc.lead(t, issuer)
	tm.scanAndWait()
	issuer.refuse = func(order) (*acme.Problem, string) { return rateLimited("no"), "" }
	tc.now = right.AddDate(1, 0, 0)
	tm.scanAndWait()
	tc.now = right
	tm.scanAndWait()
	if failing := tm.i.store.Failing(); len(failing) > 0 {
		t.Errorf("%q is reported after the clock was corrected", failing)
	}
}

func TestIssuedCertificateIsDownloadedAgain(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		tc := newTestCluster(t)
		issuer := newFakeACME(t, tc)
		tc.domain(t, "acme", "get.acme.org", catalog.Verified)
		for range 2 {
			tm := tc.lead(t, issuer)
			tm.outage("/certificate")
			tm.scanAndWait()
			tc.now = tc.now.Add(time.Hour)
		}
		tm := tc.lead(t, issuer)
		tm.scanAndWait()
		f := tm.i.store.find("get.acme.org")
		assert.True(t, f.valid(), "want a valid certificate, got kind %q", f.kind)
		assert.Len(t, issuer.issued, 1, "issued certificates")
	})
}

func TestOrderWithoutACertificateIsReplaced(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		tc := newTestCluster(t)
		issuer := newFakeACME(t, tc)
		tc.domain(t, "acme", "get.acme.org", catalog.Verified)
		first := tc.lead(t, issuer)
		first.outage("/finalize")
		first.scanAndWait()
		tc.now = tc.now.Add(time.Hour)
		tc.lead(t, issuer).scanAndWait()
		assert.True(t, tc.store.find("get.acme.org").valid(), "want a valid certificate; reported problem: %q", tc.store.failing("get.acme.org"))
	})
}

func TestFailureIsReportedWithTheNextAttempt(t *testing.T) {
	const name = "get.acme.org"
	tc := newTestCluster(t)
	tc.now = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	tc.domain(t, "acme", name, catalog.Verified)
	later := tc.now.Add(time.Hour)
	for _, tt := range []struct {
		state state
		want  string
	}{
		{state{Attempts: 1, At: tc.now, Resume: tc.now}, ""},
		{state{Attempts: 1, At: tc.now.Add(-jobTime), Resume: tc.now}, "after 1 attempt; next attempt due"},
		{state{Attempts: 2, At: tc.now, Resume: later, Error: "why"}, "after 2 attempts; next attempt at 2030-01-01T13:00:00Z: why"},
		{state{Next: later}, "since the domain was added again; next attempt at 2030"},
	} {
		op, err := sealOp(tc.catalog.View(), tc.store.opts.Sealer, statePrefix+name, tt.state)
		require.NoError(t, err)
		tc.put(t, op)

		list := tc.store.List()
		if tt.want == "" {
			assert.Empty(t, list, "listed certificates in state %+v", tt.state)
			continue
		}
		require.Len(t, list, 1, "listed certificates in state %+v", tt.state)
		assert.Equal(t, "acme", list[0].Owner, "owner in state %+v", tt.state)
		assert.Contains(t, list[0].Problem, tt.want, "problem in state %+v", tt.state)
	}
}

func TestStateOfAWrongClockIsMovedAsAWhole(t *testing.T) {
	at := func(s int64) state {
		return state{At: time.Unix(s, 0), Next: time.Unix(s+1, 0), Resume: time.Unix(s+2, 0), Validations: []time.Time{time.Unix(s-1, 0)}}
	}
	assert.Equal(t, at(40), at(100).earlier(time.Minute), "state moved back by a minute")
	assert.True(t, (state{}).earlier(time.Minute).Resume.IsZero(), "an unset Resume must stay unset")
}

func TestKeyFromBeforeALeakIsNotStored(t *testing.T) {
	const name = "get.acme.org"
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tc.domain(t, "acme", name, catalog.Verified)
	tm := tc.lead(t, issuer)
	tm.scanAndWait()
	o, _ := tm.begin(tc.catalog.View(), name, state{})
	_, err := tm.scheduleRevocation(t.Context(), issuer.issued[0].Raw)
	require.NoError(t, err)
	assert.ErrorContains(t, tm.issue(t.Context(), o), "older than the request", "the key from before the leak must be refused")
}
