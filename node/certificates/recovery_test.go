package certificates

import (
	"bytes"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// respond replaces the issuer's response to the requests that match.
func (t *term) respond(matches func(*http.Request) bool, status int, contentType, body string) {
	next := t.i.client.Transport.(observer).RoundTripper
	t.i.client.Transport = observer{roundTripper(func(r *http.Request) (*http.Response, error) {
		if !matches(r) {
			return next.RoundTrip(r)
		}
		w := httptest.NewRecorder()
		w.Header().Set("Content-Type", contentType)
		w.WriteHeader(status)
		_, err := w.WriteString(body)
		resp := w.Result()
		resp.Request = r
		return resp, err
	})}
}

// withCertificate returns a cluster that has the certificate with serial 1 for a name, due for renewal.
func withCertificate(t *testing.T, name string) (*testCluster, *fakeACME) {
	t.Helper()
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tc.domain(t, "acme", name, catalog.Verified)
	tc.lead(t, issuer).scanAndWait()
	issuer.newOrders()
	tc.now = tc.now.AddDate(0, 0, 61)
	return tc, issuer
}

func TestStuckOrderIsGivenUp(t *testing.T) {
	const name = "get.acme.org"
	for what, tt := range map[string]struct {
		status         int
		after          time.Duration
		operator, want bool
	}{
		"processing":             {status: http.StatusOK, after: 10 * time.Minute},
		"processing for an hour": {status: http.StatusOK, after: 61 * time.Minute, want: true},
		"operator":               {status: http.StatusOK, operator: true, want: true},
		"not found":              {status: http.StatusNotFound, after: 10 * time.Minute, want: true},
		"gone":                   {status: http.StatusGone, after: 10 * time.Minute, want: true},
	} {
		t.Run(what, func(t *testing.T) {
			testwait.Simulate(t, func(t *testing.T) {
				tc := newTestCluster(t)
				issuer := newFakeACME(t, tc)
				tc.domain(t, "acme", name, catalog.Verified)
				first := tc.lead(t, issuer)
				first.outage("/finalize")
				first.scanAndWait()
				tm := tc.lead(t, issuer)
				tm.respond(func(r *http.Request) bool { return r.URL.Path == "/placed/1" }, tt.status, "application/json", `{"status":"processing"}`)
				tc.now = tc.now.Add(tt.after)
				tm.scanAndWait()
				if tt.operator {
					_, err := tm.i.store.Renew(t.Context(), name, false)
					assert.NoError(t, err)
				}
				if got := tc.store.find(name).valid(); got != tt.want {
					t.Errorf("has a certificate: %t, want %t", got, tt.want)
				}
			})
		})
	}
}

func TestRateLimitDoesntDelayADownload(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		tc := newTestCluster(t)
		issuer := newFakeACME(t, tc)
		tc.domain(t, "acme", "get.acme.org", catalog.Verified)
		tm, down := tc.lead(t, issuer), true
		tm.respond(func(r *http.Request) bool { return down && r.URL.Path == "/certificate/0" }, http.StatusBadGateway, "text/plain", "")
		tm.scanAndWait()
		issuer.refuse = func(order) (*acme.Problem, string) { return rateLimited("too many certificates"), "100000" }
		for _, down = range []bool{true, false} {
			tc.now = tc.now.Add(2 * time.Hour)
			tm.scanAndWait()
		}
		assert.True(t, tc.store.find("get.acme.org").valid(), "want a valid certificate; reported problem: %q", tc.store.failing("get.acme.org"))
	})
}

func TestUnfinishedOrderLeaksWithTheCertificate(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		const name = "get.acme.org"
		tc, issuer := withCertificate(t, name)
		tm := tc.lead(t, issuer)
		tm.outage("/certificate")
		for range 2 {
			tm.scanAndWait()
			tc.now = tc.now.Add(13 * time.Hour)
		}
		if got, want := issuer.newOrders(), []order{{name, true}}; !slices.Equal(got, want) {
			t.Fatalf("got orders %v while downloads fail, want %v", got, want)
		}
		info, err := tc.lead(t, issuer).i.store.Renew(t.Context(), name, true)
		require.NoError(t, err)
		slices.Sort(issuer.revoked)
		assert.Equal(t, "3", info.Serial, "served serial")
		assert.Equal(t, []string{"1", "2"}, issuer.revoked, "revoked serials")
	})
}

func TestIssuerThatFailsOnReplacements(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		const name = "get.acme.org"
		tc, issuer := withCertificate(t, name)
		issuer.refuse = func(o order) (*acme.Problem, string) {
			if o.Replaces {
				return &acme.Problem{Type: acme.ProblemTypeServerInternal, Status: http.StatusInternalServerError}, ""
			}
			return nil, ""
		}
		tm := tc.lead(t, issuer)
		for _, want := range []int{1, 2} { // the second time, the certificate expires soon
			tm.scanAndWait()
			if len(issuer.issued) != want {
				t.Fatalf("got %d certificates, want %d", len(issuer.issued), want)
			}
			tc.now = tc.now.AddDate(0, 0, 15)
		}
	})
}

func TestDeactivatedAccountIsReplacedWithItsKey(t *testing.T) {
	const name = "get.acme.org"
	tc, issuer := withCertificate(t, name)
	deactivated := issuer.accounts
	issuer.accounts = make(map[string]bool)
	tm := tc.lead(t, issuer)
	tm.respond(func(r *http.Request) bool {
		if r.URL.Path != "/account" {
			return false
		}
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		key, _, _ := openSigned(bytes.NewReader(body))
		return deactivated[key]
	}, http.StatusForbidden, "application/problem+json", `{"type":"`+acme.ProblemTypeUnauthorized+`"}`)
	tm.scanAndWait()
	if problem := tc.store.failing(name); !strings.Contains(problem, "key rotate") {
		t.Errorf("no remedy in %q", problem)
	}
	tc.put(t, catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, Format: catalog.Format, ClusterID: catalog.NewID(), KeyGeneration: 2, Authorities: [][]byte{{1}}}})
	require.NoError(t, tm.moveAccount())
	tc.now = tc.now.Add(time.Hour)
	tm.scanAndWait()
	assert.Len(t, issuer.issued, 2, "issued certificates after the key rotation; reported problem: %q", tc.store.failing(name))
}

func TestUnneededCertificateIsRevoked(t *testing.T) {
	const host, covering = "acme.gateway.base.test", "*.gateway.base.test"
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tc.put(t, catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: "acme"}})
	tm := tc.lead(t, issuer)
	tm.i.store.choose(t.Context(), host)
	tm.useDNS()
	tm.scanAndWait()
	served, _ := tm.i.store.Of(host)
	if !slices.Contains(served.Names, covering) {
		t.Errorf("the certificate for %q is served, which isn't renewed", served.Names)
	}
	info, err := tm.i.store.Renew(t.Context(), host, true)
	require.NoError(t, err, "revoking the host's certificate")
	assert.Equal(t, served.Serial, info.Serial, "served serial after revoking the host's certificate")
	assert.Equal(t, []string{"1"}, issuer.revoked, "revoked serials after revoking the host's certificate")

	tm = tc.lead(t, issuer) // without DNS-01
	_, err = tm.i.store.Renew(t.Context(), covering, true)
	require.NoError(t, err, "revoking the wildcard")
	assert.Contains(t, issuer.revoked, served.Serial, "revoked serials after revoking the wildcard")

	f := tm.i.store.choose(t.Context(), host)
	require.True(t, f.valid(), "the host has no valid certificate after the wildcard was revoked")
	assert.Equal(t, host, f.pair.Leaf.DNSNames[0], "the host must get a certificate of its own")
}

func TestSuggestionSurvivesAFailedRequest(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		const name = "get.acme.org"
		tc := newTestCluster(t)
		issuer := newFakeACME(t, tc)
		issuer.window = func(c *x509.Certificate) (start, end time.Time) {
			return c.NotBefore.Add(30 * time.Hour), c.NotBefore.Add(31 * time.Hour)
		}
		tc.domain(t, "acme", name, catalog.Verified)
		tm := tc.lead(t, issuer)
		tm.scanAndWait()
		tm.askIssuer(name)
		tm.outage("/renewal")
		tc.now = tc.now.Add(25 * time.Hour)
		tm.askIssuer(name)
		if _, at, _, _ := tm.next(name); at.Sub(tc.now) > 6*time.Hour {
			t.Errorf("due in %v, want the suggested time", at.Sub(tc.now))
		}
	})
}
