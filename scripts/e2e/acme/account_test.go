package acme

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// Rotating the cluster key also changes the key of the ACME account, as an attacker with the first
// has the second. The account remains.
func TestKeyRotationChangesTheAccountKey(t *testing.T) {
	t.Parallel()
	harness.Long(t, "waits for a key rotation")
	const domain = "get.acme.org"
	c := startCluster(t, defaultValidity, true, false)
	c.issuer.dns.pointTo(c.hosts[1])
	c.addDomain(0, domain)
	first := c.awaitCertificate(0, domain)
	// thumbprint returns the thumbprint of the account key, which is part of each challenge
	// response.
	thumbprint := func(node int) string {
		resp := c.nodes[node].Get("GET", domain, "/.well-known/acme-challenge/any")
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		_, print, _ := strings.Cut(string(text), "any.")
		return print
	}
	before := thumbprint(0)
	if before == "" {
		t.Fatal("no ACME account")
	}
	c.nodes[1].Run("key", "rotate")
	for node := range c.nodes {
		harness.WaitFor(t, "the new account key on "+c.hosts[node], func() error {
			if now := thumbprint(node); now == before || now == "" {
				return fmt.Errorf("thumbprint %q", now)
			}
			return nil
		})
	}
	harness.WaitFor(t, "a certificate requested with the new key", func() error {
		_, err := c.nodes[2].Try("certificate", "renew", domain)
		return err
	})
	second, err := c.handshake(2, domain)
	require.NoError(t, err, "handshake after the renewal")
	assert.False(t, second.Equal(first), "the old certificate is still served")

	if made := strings.Count(c.issuer.process.Log.String(), "accounts in memory"); made != 1 {
		t.Errorf("the issuer created %d accounts, want 1", made)
	}
}
