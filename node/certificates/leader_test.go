package certificates

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/certificates/certtest"
	"github.com/tallygate/tallygate/node/server"
)

// countingSealer counts calls of Open.
type countingSealer struct {
	Sealer
	opened int
}

func (c *countingSealer) Open(view *catalog.View, name string, sealed []byte) ([]byte, error) {
	c.opened++
	return c.Sealer.Open(view, name, sealed)
}

// The leader scans every few seconds, and there may be more names than cached certificates.
func TestScanOpensEachCertificateOnce(t *testing.T) {
	tc := newTestCluster(t)
	sealer := &countingSealer{Sealer: tc.store.opts.Sealer}
	tc.store.opts.Sealer, tc.store.opts.Cached = sealer, 2
	tm := tc.lead(t)
	for n := range 8 {
		name := fmt.Sprintf("host-%d.acme.org", n)
		tc.domain(t, "acme", name, catalog.Verified)
		tc.upload(t, name, name)
	}
	tm.scan()
	if len(tm.jobs) > 0 {
		t.Fatalf("%d certificates are due, want none", len(tm.jobs))
	}
	sealer.opened = 0
	tm.scan()
	if sealer.opened > 0 {
		t.Errorf("the second scan opened %d certificates", sealer.opened)
	}
}

func TestPauseAfterFailures(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	issuer.life = 80 * time.Second
	tm := tc.lead(t, issuer)
	for attempts, want := range map[int]time.Duration{0: time.Minute, 1: 2 * time.Minute, 5: 32 * time.Minute, 40: maxPause} {
		s := tm.failed(tc.catalog.View(), "get.acme.org", state{Attempts: attempts}, errors.New("no"))
		if got := s.Next.Sub(tc.now.UTC()); got != want {
			t.Errorf("after %d failures: got a pause of %s, want %s", attempts+1, got, want)
		}
	}
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tm.scanAndWait()
	if s := tm.failed(tc.catalog.View(), "get.acme.org", state{Attempts: 9}, errors.New("no")); s.Next.Sub(tc.now.UTC()) > 10*time.Second {
		t.Errorf("with a certificate that expires in 80 s: got a pause of %s, want at most 10 s", s.Next.Sub(tc.now.UTC()))
	}
}

func TestDeposedLeaderStoresNoCertificate(t *testing.T) {
	tc, l := newTestCluster(t), &leadership{term: 1}
	issuer := newFakeACME(t, tc)
	old := newTerm(t.Context(), tc.issuer(l, "a", issuer), 1)
	require.NoError(t, old.makeAccount())
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	issuer.refuse = func(order) (*acme.Problem, string) {
		l.begin(2) // during the order
		return nil, ""
	}
	if err := old.want("get.acme.org").wait(t.Context()); !errors.Is(err, errDeposed) {
		t.Errorf("error of an order during which the leader was deposed: got %v, want %v", err, errDeposed)
	}
	if tc.catalog.View().SecretByName(acmePrefix+"get.acme.org") != nil {
		t.Error("the certificate was stored")
	}
}

// An operator who has fixed the problem needn't wait for the next attempt.
func TestOperatorCanRenewDuringThePause(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	issuer.refuse = func(order) (*acme.Problem, string) {
		return &acme.Problem{Type: acme.ProblemTypeRejectedIdentifier, Status: 400}, ""
	}
	tm.scanAndWait()
	issuer.refuse = nil
	tm.scanAndWait()
	if orders := issuer.newOrders(); len(orders) != 1 {
		t.Fatalf("the leader made %d orders, want none during the pause", len(orders))
	}
	err := tm.i.renew(t.Context(), renewRequest{Name: "get.acme.org"})
	require.NoError(t, err, "renewal by the operator")
	assert.Len(t, issuer.issued, 1, "issued certificates after the operator's renewal")
}

func TestNextIssuerIsUsedAfterAFailure(t *testing.T) {
	tc := newTestCluster(t)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	first, second := newFakeACME(t, tc), newFakeACME(t, tc)
	first.refuse = func(order) (*acme.Problem, string) { return rateLimited("Service busy; retry later."), "" }
	tc.lead(t, first, second).scanAndWait()
	assert.Len(t, first.newOrders(), 1, "orders at the first issuer")
	assert.Len(t, second.issued, 1, "certificates from the second issuer")
}

func TestCertificatesOfEarlierVersionsAreUsed(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	cert, key := certtest.New(t, tc.now.Add(80*24*time.Hour), "get.acme.org")
	for name, value := range map[string]any{
		"certificates/acme/get.acme.org": map[string]string{
			"issuer": issuer.host + "-dir", "certificate": string(cert), "key": string(key), "meta": `{"sans":["get.acme.org"]}`,
		},
		"certificates/lock/issue_cert_get.acme.org": map[string]any{"node": "b", "term": 1, "expires": tc.now.Add(time.Hour)},
	} {
		op, err := sealOp(tc.catalog.View(), tc.store.opts.Sealer, name, value)
		require.NoError(t, err)
		tc.put(t, op)
	}
	tm.scanAndWait()
	assert.Equal(t, "acme", tm.i.store.find("get.acme.org").kind, "kind of the served certificate")
	assert.Empty(t, issuer.issued, "newly issued certificates")

	if tc.catalog.View().SecretByName("certificates/lock/issue_cert_get.acme.org") != nil {
		t.Error("the lock of the earlier version wasn't deleted")
	}
	tc.now = tc.now.Add(60 * 24 * time.Hour)
	tm.scanAndWait()
	if got, want := issuer.newOrders(), []order{{"get.acme.org", true}}; !slices.Equal(got, want) {
		t.Errorf("got orders %v, want %v", got, want)
	}
}

// The DNS records of a domain may be lost for a moment, and issuers allow few certificates a week.
func TestCertificateOfALostDomainIsKeptUntilLongAfterItExpires(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tm.scanAndWait()
	tc.domain(t, "acme", "get.acme.org", catalog.Lost)
	tc.domain(t, "acme", "docs.acme.org", catalog.Verified) // its certificates show the issuer's time
	expires := issuer.issued[0].NotAfter
	for _, tt := range []struct {
		now  time.Time
		kept bool
	}{{tc.now, true}, {expires.Add(obsoleteTime), true}, {expires.Add(obsoleteTime + time.Second), false}} {
		tc.now = tt.now
		tm.scanAndWait()
		if kept := tc.catalog.View().SecretByName(acmePrefix+"get.acme.org") != nil; kept != tt.kept {
			t.Errorf("%s: certificate in the catalog: %t, want %t", tt.now, kept, tt.kept)
		}
	}
}

func TestHostsGetTheirOwnCertificatesBeforeTheWildcardExpires(t *testing.T) {
	const day = 24 * time.Hour
	for name, breaks := range map[string]func(tm *term, issuer *fakeACME){
		"without DNS-01": func(tm *term, _ *fakeACME) { tm.i.opts.ByDNS = nil },
		"renewal fails": func(_ *term, issuer *fakeACME) {
			issuer.refuse = func(o order) (*acme.Problem, string) {
				if o.Name[0] != '*' {
					return nil, ""
				}
				return &acme.Problem{Type: acme.ProblemTypeUnauthorized, Status: 403}, ""
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			tc := newTestCluster(t)
			issuer := newFakeACME(t, tc)
			tm := tc.lead(t, issuer)
			tm.useDNS()
			tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: "rockets"}})
			tm.scanAndWait()
			issuer.newOrders()
			breaks(tm, issuer)
			for range 120 {
				tc.now = tc.now.Add(day)
				tm.scanAndWait()
				for _, host := range []string{"rockets.docker.base.test", "rockets.gateway.base.test"} {
					if f := tm.i.store.find(host); f.kind != "acme" {
						t.Fatalf("%s has no valid certificate on %s (%s)", host, tc.now, f.kind)
					}
				}
			}
			if n := len(issuer.issued); n > 12 {
				t.Errorf("%d certificates were issued", n)
			}
		})
	}
}

func TestFailedWildcardsAreReported(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	issuer.refuse = unauthorized
	tm := tc.lead(t, issuer)
	tm.useDNS()
	tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: "rockets"}})
	tm.scanAndWait()
	failing := tm.i.store.Failing()
	for _, name := range tm.i.store.opts.Names.wildcards() {
		if !slices.Contains(failing, name) {
			t.Errorf("%s is not reported, only %q", name, failing)
		}
	}
}

func TestUploadedCertificateOfAnyHostGetsASuccessor(t *testing.T) {
	for _, name := range []string{"get.acme.org", "base.test", "admin.example.org", "acme.gateway.base.test"} {
		t.Run(name, func(t *testing.T) {
			tc := newTestCluster(t)
			tc.store.opts.Names.Admin = "admin.example.org"
			issuer := newFakeACME(t, tc)
			tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: "acme"}})
			if name == "get.acme.org" {
				tc.domain(t, "acme", name, catalog.Verified)
			}
			expires := tc.now.AddDate(0, 0, 88)
			cert, key := certtest.New(t, expires, name)
			op, _, err := tc.store.Put(name, cert, key)
			require.NoError(t, err)
			tc.put(t, op)
			tm := tc.lead(t, issuer)
			tc.now = expires.Add(-time.Minute)
			tm.scanAndWait()
			if got := names(issuer.newOrders()); !slices.Contains(got, name) {
				t.Errorf("a minute before it expires, got orders for %q", got)
			}
		})
	}
}

// The remembered validations of a name with an uploaded certificate are no failure.
func TestUploadedCertificateEndsTheReportOfAFailure(t *testing.T) {
	const name = "get.acme.org"
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	issuer.refuse = unauthorized
	tc.domain(t, "acme", name, catalog.Verified)
	tm := tc.lead(t, issuer)
	tm.scanAndWait()
	if failing := tm.i.store.Failing(); !slices.Equal(failing, []string{name}) {
		t.Fatalf("reported %q, want the domain", failing)
	}
	cert, key := certtest.New(t, tc.now.Add(300*24*time.Hour), name)
	op, _, err := tc.store.Put(name, cert, key)
	require.NoError(t, err)
	tc.put(t, op)
	tm.scanAndWait()
	if failing := tm.i.store.Failing(); len(failing) > 0 {
		t.Errorf("%q is still reported", failing)
	}
}

func TestExpiringCertificatesAreReportedWhereverTheyAreFrom(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	issuer.life = 30 * 24 * time.Hour
	tc.domain(t, "acme", "issued.acme.org", catalog.Verified)
	tm := tc.lead(t, issuer)
	tm.scanAndWait()
	for name, days := range map[string]int{"uploaded.acme.org": 28, "later.acme.org": 300} {
		tc.domain(t, "acme", name, catalog.Verified)
		cert, key := certtest.New(t, tc.now.Add(time.Duration(days)*24*time.Hour), name)
		op, _, err := tc.store.Put(name, cert, key)
		require.NoError(t, err)
		tc.put(t, op)
	}
	cert, key := certtest.Files(t, tc.now.Add(28*24*time.Hour), "file.example.org")
	files, err := server.OpenFiles(server.FilesOptions{Certificate: cert, Key: key, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	tc.store.opts.Files = files
	if failing := tc.store.Failing(); len(failing) > 0 {
		t.Errorf("%q are reported 28 days before they expire", failing)
	}
	troubled, valid := tc.store.Troubled()
	assert.Empty(t, troubled, "troubled certificates 28 days before they expire")
	assert.NotZero(t, valid, "valid certificates 28 days before they expire")

	tc.now = tc.now.Add(26 * 24 * time.Hour)
	issuer.refuse = unauthorized
	tm.scanAndWait()
	troubled, _ = tc.store.Troubled()
	require.Len(t, troubled, 2, "troubled certificates 2 days before they expire")
	assert.Equal(t, "issued.acme.org", troubled[0].Domain, "first troubled certificate")
	assert.NotEmpty(t, troubled[0].Problem, "problem of the certificate that can't be renewed")
	assert.Equal(t, "uploaded.acme.org", troubled[1].Domain, "second troubled certificate")
	assert.Equal(t, "own", troubled[1].Kind, "kind of the uploaded certificate")

	want := []string{"file.example.org", "issued.acme.org", "uploaded.acme.org"}
	if failing := tc.store.Failing(); !slices.Equal(failing, want) {
		t.Errorf("%q are reported, want %q", failing, want)
	}
	for got, want := range map[time.Time]int{tc.store.firstUploaded(): 2, tc.store.fileExpiry(): 2} {
		if days := int(got.Sub(tc.now).Hours()/24 + 0.5); days != want {
			t.Errorf("the metric shows an expiry in %d days, want %d", days, want)
		}
	}
	var listed []string
	for _, info := range tc.store.List() {
		if info.Problem != "" {
			listed = append(listed, info.Domain)
		}
	}
	if !slices.Equal(listed, want) {
		t.Errorf("the list shows problems of %q, want %q", listed, want)
	}
}

// Otherwise, each handshake would take as long as it waits for a new certificate.
func TestNodeWithAWrongClockServesTheCertificateAtOnce(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tm.scanAndWait()
	for name, ahead := range map[string]time.Duration{"three hours behind": -3 * time.Hour, "a year ahead": 365 * 24 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			i := tc.issuer(&leadership{}, "b", issuer)
			i.store.opts.Now = func() time.Time { return tc.now.Add(ahead) }
			i.opts.now, i.opts.Leader = i.store.opts.Now, func() string { return "a" }
			i.opts.Call = func(ctx context.Context, _, _ string, in, _ any) error { return tm.i.take(ctx, in.(nameRequest)) }
			if err := i.obtain(t.Context(), "get.acme.org"); !errors.Is(err, errValid) {
				t.Errorf("error of requesting a certificate that is valid by the leader's clock: got %v, want %v", err, errValid)
			}
			if pair := i.store.choose(t.Context(), "get.acme.org").pair; pair == nil {
				t.Error("no certificate")
			}
		})
	}
}

func TestLeaderWhoseClockIsAheadKeepsWildcards(t *testing.T) {
	for _, days := range []int{80, 365} {
		tc := newTestCluster(t)
		issuer, right := newFakeACME(t, tc), tc.now
		issuer.now = func() time.Time { return right }
		tm := tc.lead(t, issuer)
		tm.useDNS()
		tc.domain(t, "acme", "get.acme.org", catalog.Verified)
		tm.scanAndWait()
		tc.domain(t, "acme", "get.acme.org", catalog.Lost)
		tc.filePackage(t, "acme")
		issuer.newOrders()
		tc.now = tc.now.AddDate(0, 0, days)
		for range 18 {
			tm.scanAndWait()
			for _, name := range []string{"*.gateway.base.test", "get.acme.org"} {
				if versionOf(tc.catalog.View(), acmePrefix+name) == 0 {
					t.Fatalf("%d days ahead: %s was deleted", days, name)
				}
			}
			tc.now = tc.now.Add(10 * time.Second)
		}
		if tm.i.store.choose(t.Context(), "acme.gateway.base.test").pair == nil {
			t.Errorf("%d days ahead: no certificate is served", days)
		}
		if got, want := names(issuer.newOrders()), []string{"*.docker.base.test", "*.gateway.base.test", "base.test"}; !slices.Equal(got, want) {
			t.Errorf("%d days ahead: got orders for %q, want %q", days, got, want)
		}
	}
}

func (tc *testCluster) filePackage(t *testing.T, owner string) {
	t.Helper()
	tc.put(t, catalog.Op{Package: &catalog.Package{ID: catalog.NewID(), Owner: owner, Name: "rocket", Type: catalog.File}})
}

func TestHostsWithPackagesLeaveAnUploadedWildcardFirst(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	for _, name := range []string{"busy", "idle"} {
		tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: name}})
	}
	tc.filePackage(t, "busy")
	cert, key := certtest.New(t, tc.now.AddDate(0, 0, 90), "*.gateway.base.test")
	op, _, err := tc.store.Put("*.gateway.base.test", cert, key)
	require.NoError(t, err)
	tc.put(t, op)
	for _, step := range []struct {
		days int
		want []string
	}{{88, nil}, {1, []string{"busy.gateway.base.test"}}, {0, []string{"idle.gateway.base.test"}}} {
		tc.now = tc.now.AddDate(0, 0, step.days)
		tm.scanAndWait()
		if got := names(issuer.newOrders()); !slices.Equal(got, step.want) {
			t.Errorf("%s: got orders for %q, want %q", tc.now, got, step.want)
		}
	}
}
