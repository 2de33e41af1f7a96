package acme

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// defaultValidity is the validity of certificates in seconds.
const defaultValidity = 90 * 24 * 60 * 60

func TestNodesShareChallengesAndCertificates(t *testing.T) {
	t.Parallel()
	c := startCluster(t, defaultValidity, true, false)
	c.issuer.dns.pointTo(c.hosts[1])
	start := time.Now()
	c.addDomain(0, "get.acme.org")
	cert := c.awaitCertificate(2, "get.acme.org")
	elapsed := time.Since(start)
	if n := c.challenges(1, "http-01"); n == "0" {
		t.Error("the second node got no challenge")
	}
	for node := range c.nodes {
		if got := c.awaitCertificate(node, "get.acme.org"); !got.Equal(cert) {
			t.Errorf("%s serves a different certificate", c.hosts[node])
		}
	}
	if n := c.issuer.issued(); n != 1 {
		t.Errorf("%d certificates were issued, want 1", n)
	}
	t.Logf("certificate on the third node %s after creating the domain", elapsed.Round(time.Millisecond))
	_, err := c.handshake(2, "stranger.example.org")
	assert.ErrorContains(t, err, "unrecognized name", "handshake for an unknown name")
}

func TestOwnerHostGetsACertificateOverTLS(t *testing.T) {
	t.Parallel()
	c := startCluster(t, defaultValidity, false, true)
	c.issuer.dns.pointTo(c.hosts[1])
	c.nodes[0].Apply("organizations: [{name: acme}]")
	start := time.Now()
	c.awaitCertificate(2, "acme.gateway.gw.example.org")
	t.Logf("certificate served %s after the first handshake", time.Since(start).Round(time.Millisecond))
	if n := c.challenges(1, "tls-alpn-01"); n == "0" {
		t.Error("the second node got no challenge")
	}
	for _, name := range []string{"nobody.gateway.gw.example.org", "x.acme.gateway.gw.example.org", "www.gw.example.org"} {
		_, err := c.handshake(2, name)
		assert.ErrorContains(t, err, "unrecognized name", "handshake for %s", name)
	}
	if n := c.issuer.issued(); n != 1 {
		t.Errorf("%d certificates were issued", n)
	}
}

func TestCertificateIsIssuedAfterTheLeaderIsKilled(t *testing.T) {
	t.Parallel()
	harness.Long(t, "waits for an election")
	c := startCluster(t, defaultValidity, true, false)
	leader := c.leader()
	other := (leader + 1) % 3
	c.issuer.dns.pointTo(c.hosts[other])
	c.addDomain(other, "get.acme.org")
	harness.WaitFor(t, "the issuer to send a challenge", func() error {
		if c.challenges(other, "http-01") == "0" {
			return fmt.Errorf("not yet")
		}
		return nil
	})
	c.nodes[leader].Kill()
	cert := c.awaitCertificate(other, "get.acme.org")
	third := (leader + 2) % 3
	harness.WaitFor(t, "both nodes to serve the same certificate", func() error {
		a, err := c.handshake(other, "get.acme.org")
		if err != nil {
			return err
		}
		b, err := c.handshake(third, "get.acme.org")
		if err != nil {
			return err
		}
		if !a.Equal(b) {
			return fmt.Errorf("they are different")
		}
		cert = a
		return nil
	})
	c.nodes[leader].Start()
	harness.WaitFor(t, "the restarted node to serve the same certificate", func() error {
		got, err := c.handshake(leader, "get.acme.org")
		if err == nil && !got.Equal(cert) {
			err = fmt.Errorf("another certificate")
		}
		return err
	})
	if n := c.issuer.issued(); n > 2 {
		t.Errorf("%d certificates were issued, want 1 or 2", n)
	}
	t.Logf("%d certificates were issued", c.issuer.issued())
}

// This test runs alone, because it has only seconds for the renewal.
func TestShortLivedCertificatesAreRenewedUnderLoad(t *testing.T) {
	harness.Long(t, "waits for certificates to age")
	const validity = 36
	c := newCluster(t, validity, true, false)
	c.issuer.addProxy().noRenewalInfo = true
	c.start()
	c.issuer.dns.pointTo(c.hosts[1])
	c.addDomain(0, "get.acme.org")
	first := c.awaitCertificate(0, "get.acme.org")
	root, err := c.issuer.root()
	require.NoError(t, err)
	for node := range c.nodes {
		c.awaitCertificate(node, "get.acme.org")
	}
	stop := make(chan struct{})
	done := make(chan struct{})
	var handshakes, failures atomic.Int64
	var lastError atomic.Value
	for node := range c.nodes {
		go func() {
			defer func() { done <- struct{}{} }()
			for {
				select {
				case <-stop:
					return
				default:
				}
				if _, err := c.handshakeWith(node, "get.acme.org", root); err != nil {
					failures.Add(1)
					lastError.Store(err.Error())
				}
				handshakes.Add(1)
				time.Sleep(20 * time.Millisecond)
			}
		}()
	}
	harness.WaitFor(t, "a renewal", func() error {
		if cert, err := c.handshake(2, "get.acme.org"); err != nil || cert.Equal(first) {
			return fmt.Errorf("still the first certificate (%w)", err)
		}
		return nil
	})
	second := c.awaitCertificate(2, "get.acme.org")
	age := second.NotBefore.Sub(first.NotBefore).Seconds()
	assert.GreaterOrEqual(t, age, float64(validity/2), "age of the certificate at its renewal, in seconds")
	assert.LessOrEqual(t, age, float64(validity), "age of the certificate at its renewal, in seconds")

	c.issuer.process.Kill()
	harness.WaitFor(t, "the status to have the reason for the missing renewal", func() error {
		if p := c.problem(2, "get.acme.org"); !strings.Contains(p, "no new certificate after") || !strings.Contains(p, "localhost") {
			return fmt.Errorf("%q", p)
		}
		return nil
	})
	cert, err := c.handshakeWith(2, "get.acme.org", root)
	if assert.NoError(t, err, "handshake while the issuer is down") {
		assert.True(t, cert.Equal(second), "the last certificate must be served while the issuer is down")
	}

	t.Logf("status: %s", c.problem(2, "get.acme.org"))
	close(stop)
	for range c.nodes {
		<-done
	}
	if failures.Load() > 0 {
		t.Errorf("%d of %d handshakes failed: %v", failures.Load(), handshakes.Load(), lastError.Load())
	}
	t.Logf("%d handshakes, %d failed", handshakes.Load(), failures.Load())

	// The restarted issuer has lost its data, so the cluster needs a new account.
	c.issuer.start()
	harness.WaitFor(t, "a certificate of the new issuer", func() error { _, err := c.handshake(2, "get.acme.org"); return err })
}
