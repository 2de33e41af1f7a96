package acme

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// defaultValidity is the validity of certificates in seconds.
const defaultValidity = 90 * 24 * 60 * 60

func TestNodesShareChallengesAndCertificates(t *testing.T) {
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
	if _, err := c.handshake(2, "stranger.example.org"); err == nil || !strings.Contains(err.Error(), "unrecognized name") {
		t.Errorf("handshake for an unknown name: got %v, want unrecognized name", err)
	}
}

func TestOwnerHostGetsACertificateOverTLS(t *testing.T) {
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
		if _, err := c.handshake(2, name); err == nil || !strings.Contains(err.Error(), "unrecognized name") {
			t.Errorf("handshake for %s: got %v, want unrecognized name", name, err)
		}
	}
	if n := c.issuer.issued(); n != 1 {
		t.Errorf("%d certificates were issued", n)
	}
}

func TestCertificateIsIssuedAfterTheLeaderIsKilled(t *testing.T) {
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
	if age := second.NotBefore.Sub(first.NotBefore).Seconds(); age < validity/2 || age > validity {
		t.Errorf("renewed after %.0f of %d seconds", age, validity)
	}
	c.issuer.process.Kill()
	harness.WaitFor(t, "the status to have the reason for the missing renewal", func() error {
		if p := c.problem(2, "get.acme.org"); !strings.Contains(p, "no new certificate after") || !strings.Contains(p, "localhost") {
			return fmt.Errorf("%q", p)
		}
		return nil
	})
	if cert, err := c.handshakeWith(2, "get.acme.org", root); err != nil || !cert.Equal(second) {
		t.Errorf("the old certificate isn't served any more: %v", err)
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
