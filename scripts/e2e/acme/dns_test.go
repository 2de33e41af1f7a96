package acme

import (
	"slices"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestWildcardCertificateIsValidatedOverDNS uses an issuer that can't connect to the gateways. It
// validates over DNS with the nodes' own name servers.
func TestWildcardCertificateIsValidatedOverDNS(t *testing.T) {
	t.Parallel()
	names := port(t, harness.FreeAddress(t))
	c := newCluster(t, defaultValidity, false, false)
	last := "127.0.0.3:" + names
	c.issuer.dns.forwarders = []string{last, "127.0.0.1:" + names}
	c.start("--dns-listen", "HOST:"+names, "--public-address", "HOST")
	c.nodes[0].Apply("organizations: [{name: acme}, {name: umbrella}]")

	cert := c.awaitCertificate(0, "acme.docker.gw.example.org")
	if !slices.Contains(cert.DNSNames, "*.docker.gw.example.org") {
		t.Errorf("got a certificate for %v, want a wildcard", cert.DNSNames)
	}
	if other := c.awaitCertificate(1, "umbrella.docker.gw.example.org"); !other.Equal(cert) {
		t.Errorf("the second owner has a different certificate, for %v", other.DNSNames)
	}
	c.awaitCertificate(2, "acme.gateway.gw.example.org")
	c.awaitCertificate(0, "gw.example.org")
	// All nodes run by now, so the issuer can query one that isn't the leader.
	c.awaitCertificate(1, "static.gw.example.org")
	if n := c.issuer.issued(); n != 4 {
		t.Errorf("%d certificates were issued, want 4: images, files and two hosts of the gateway", n)
	}
	if c.challenges(2, "dns-01") == "0" {
		t.Error("the third node got no challenge")
	}
	r, err := dns.Exchange(new(dns.Msg).SetQuestion("_acme-challenge.static.gw.example.org.", dns.TypeTXT), last)
	require.NoError(t, err, "query for the record of a completed challenge")
	assert.Equal(t, dns.RcodeNameError, r.Rcode, "the record of a completed challenge must be gone:\n%v", r)
}
