package acme

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/mholt/acmez/v3/acme"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// requestReplacement makes the issuer ask for a renewal of a certificate (RFC 9773), as issuers do
// before they revoke it.
func (i *issuer) requestReplacement(cert *x509.Certificate) {
	i.t.Helper()
	body, err := json.Marshal(map[string]string{
		"certificate": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})),
		"ariResponse": `{"suggestedWindow": {"start": "2026-01-01T00:00:00Z", "end": "2026-01-02T00:00:00Z"}}`,
	})
	require.NoError(i.t, err)
	resp, err := managementClient.Post("https://"+i.management+"/set-renewal-info/", "application/json", bytes.NewReader(body))
	require.NoError(i.t, err)
	require.Equal(i.t, http.StatusOK, resp.StatusCode, "status of the issuer's set-renewal-info")

	resp.Body.Close()
}

func TestCertificatesAreRenewedOnRequest(t *testing.T) {
	t.Parallel()
	const domain = "get.acme.org"
	c := newCluster(t, defaultValidity, true, false)
	proxy := c.issuer.addProxy()
	c.start()
	c.issuer.dns.pointTo(c.hosts[1])
	c.addDomain(0, domain)
	first := c.awaitCertificate(0, domain)

	// An operator renews it on a node that isn't the leader.
	leader := c.leader()
	other := (leader + 1) % 3
	c.awaitCertificate(other, domain)
	c.nodes[other].Run("certificate", "renew", domain, "--revoke")
	second, err := c.handshake(other, domain)
	require.NoError(t, err, "handshake after the renewal")
	require.False(t, second.Equal(first), "the old certificate is still served")
	require.NotEqual(t, first.RawSubjectPublicKeyInfo, second.RawSubjectPublicKeyInfo, "the new certificate must have a new key")

	status, err := c.issuer.getManagement("/cert-status-by-serial/" + first.SerialNumber.Text(16))
	require.NoError(t, err, "status of the old certificate")
	assert.Contains(t, string(status), "Revoked", "status of the old certificate")

	out, err := c.nodes[other].Try("certificate", "renew", "stranger.example.org")
	require.Error(t, err, "renew for an unknown name")
	assert.Contains(t, out+err.Error(), "it is not served", "renew for an unknown name")

	// The issuer asks for a renewal. Nodes check this when they become the leader, and a few times
	// a day.
	c.issuer.requestReplacement(second)
	c.nodes[leader].Stop()
	harness.WaitFor(t, "the certificate to be renewed", func() error {
		third, err := c.handshake(other, domain)
		if err == nil && third.Equal(second) {
			err = fmt.Errorf("still the old certificate")
		}
		return err
	})
	want := []order{{domain, ""}, {domain, renewalID(t, first)}, {domain, renewalID(t, second)}}
	if got := proxy.distinctOrders(); !slices.Equal(got, want) {
		t.Errorf("got orders %v, want %v", got, want)
	}
}

// renewalID returns the ID by which an order names the certificate that it replaces (RFC 9773,
// section 4.1).
func renewalID(t *testing.T, cert *x509.Certificate) string {
	t.Helper()
	id, err := acme.ARIUniqueIdentifier(cert)
	require.NoError(t, err)
	return id
}

func TestRateLimitAppliesToOneNameOnly(t *testing.T) {
	t.Parallel()
	harness.Long(t, "waits for a pause to end")
	c := newCluster(t, defaultValidity, true, false)
	proxy := c.issuer.addProxy()
	c.start()
	c.issuer.dns.pointTo(c.hosts[1])
	proxy.rateLimit("get.acme.org", "too many certificates (5) already issued for this exact set of identifiers in the last 168h0m0s, retry after 2026-01-01 00:00:00 UTC")
	c.addDomain(0, "get.acme.org")
	harness.WaitFor(t, "the reason in the status", func() error {
		if p := c.problem(2, "get.acme.org"); !strings.Contains(p, "exact set of identifiers") {
			return fmt.Errorf("%q", p)
		}
		return nil
	})
	c.addDomain(1, "docs.acme.org")
	c.awaitCertificate(2, "docs.acme.org")
	if got, want := proxy.distinctOrders(), []order{{"get.acme.org", ""}, {"docs.acme.org", ""}}; !slices.Equal(got, want) {
		t.Errorf("got orders %v, want %v", got, want)
	}
}
