package certificates

import (
	"crypto/x509"
	"slices"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// Requests come from other members, one of which may be compromised.
func TestActiveCertificateIsNotRevoked(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tm.scanAndWait()
	for _, name := range []string{"get.acme.org", "other.acme.org"} {
		err := tm.i.renew(t.Context(), renewRequest{Name: name, Version: 1 << 40, Revoke: issuer.issued[0].Raw})
		assert.ErrorContains(t, err, "it is used by", "request for %s", name)
	}
}

func TestRepeatedRequestRenewsOnce(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tm.scanAndWait()
	request := renewRequest{Name: "get.acme.org", Version: versionOf(tc.catalog.View(), acmePrefix+"get.acme.org")}
	for range 2 { // nodes repeat a request if the response was lost
		require.NoError(t, tm.i.renew(t.Context(), request))
	}
	tm.scanAndWait()
	tm.scanAndWait()
	if len(issuer.issued) != 2 {
		t.Errorf("%d certificates were issued, want the first and its renewal", len(issuer.issued))
	}
}

// Otherwise, the issuer's next wish to replace the certificate early would have to wait.
func TestRequestedRenewalDoesNotCountAsEarlyAfterAFailure(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		tc := newTestCluster(t)
		issuer := newFakeACME(t, tc)
		tm := tc.lead(t, issuer)
		tc.domain(t, "acme", "get.acme.org", catalog.Verified)
		tm.scanAndWait()
		issuer.refuse = func(order) (*acme.Problem, string) {
			return &acme.Problem{Type: acme.ProblemTypeServerInternal, Status: 500, Detail: "out of order"}, ""
		}
		request := renewRequest{Name: "get.acme.org", Version: versionOf(tc.catalog.View(), acmePrefix+"get.acme.org")}
		if err := tm.i.renew(t.Context(), request); err == nil {
			t.Fatal("the issuer's error is missing")
		}
		issuer.refuse = nil
		tc.now = tc.now.Add(6 * time.Hour)
		tm.scanAndWait()
		cert, _ := tm.i.store.open(tc.catalog.View(), acmePrefix+"get.acme.org")
		assert.Len(t, issuer.issued, 2, "issued certificates")
		assert.Zero(t, cert.early, "renewals counted as early")
	})
}

func TestRenewalInTheSuggestedWindow(t *testing.T) {
	const day = 24 * time.Hour
	for name, window := range map[string][2]time.Duration{
		"before two thirds of the lifetime": {20 * day, 22 * day},
		"after two thirds of the lifetime":  {70 * day, 72 * day},
		"in the past":                       {-2 * day, -day},
	} {
		t.Run(name, func(t *testing.T) {
			tc := newTestCluster(t)
			issuer := newFakeACME(t, tc)
			issuer.window = func(c *x509.Certificate) (start, end time.Time) {
				if len(issuer.issued) > 1 {
					return c.NotAfter.Add(-day), c.NotAfter
				}
				return c.NotBefore.Add(window[0]), c.NotBefore.Add(window[1])
			}
			tm := tc.lead(t, issuer)
			tc.domain(t, "acme", "get.acme.org", catalog.Verified)
			tm.scanAndWait()
			begun := tc.now
			for len(issuer.issued) < 2 && tc.now.Before(begun.Add(90*day)) {
				tm = tc.lead(t, issuer) // a new leader, which asks the issuer again
				tm.askIssuer("get.acme.org")
				tm.scanAndWait()
				tc.now = tc.now.Add(6 * time.Hour)
			}
			at := tc.now.Add(-6 * time.Hour).Sub(begun)
			assert.GreaterOrEqual(t, at, window[0], "time until the renewal, with a window from %s to %s", window[0], window[1])
			assert.LessOrEqual(t, at, max(window[1], 0)+6*time.Hour, "time until the renewal, with a window from %s to %s", window[0], window[1])

			if got, want := issuer.newOrders(), []order{{"get.acme.org", false}, {"get.acme.org", true}}; !slices.Equal(got, want) {
				t.Errorf("got orders %v, want %v", got, want)
			}
		})
	}
}

func TestOrderIsRetriedIfTheIssuerRejectsTheReplacement(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tm.scanAndWait()
	issuer.refuse = func(o order) (*acme.Problem, string) {
		if !o.Replaces {
			return nil, ""
		}
		return &acme.Problem{Type: acme.ProblemTypeUnauthorized, Status: 403, Detail: "another account requested it"}, ""
	}
	tc.now = tc.now.Add(61 * 24 * time.Hour)
	tm.scanAndWait()
	if len(issuer.issued) != 2 {
		t.Errorf("the certificate was not renewed: %+v", tm.i.store.List())
	}
}

func TestRenewalWithANewIssuer(t *testing.T) {
	tc := newTestCluster(t)
	before, after := newFakeACME(t, tc), newFakeACME(t, tc)
	tc.domain(t, "acme", "get.acme.org", catalog.Verified)
	tc.lead(t, before).scanAndWait()
	tc.now = tc.now.Add(61 * 24 * time.Hour)
	tc.lead(t, after).scanAndWait()
	require.Len(t, after.issued, 1, "certificates from the new issuer")
	assert.False(t, after.newOrders()[0].Replaces, "the order claims to replace a certificate that the new issuer doesn't know")
}

func TestRenewalRevokesNothingAndAppliesOnce(t *testing.T) {
	const name = "get.acme.org"
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	tc.domain(t, "acme", name, catalog.Verified)
	tm.scanAndWait()
	info, err := tm.i.store.Renew(t.Context(), name, false)
	require.NoError(t, err)
	assert.Equal(t, "2", info.Serial, "serial after the renewal")
	assert.Empty(t, issuer.revoked, "revoked serials")

	if tm.requested(name, versionOf(tm.i.store.opts.View(), acmePrefix+name)) {
		t.Error("the request also applies to the new certificate")
	}
}
