package certificates

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/certificates/certtest"
)

func TestIssuedCertificatesAreVerifiedWithTheNodesRoots(t *testing.T) {
	const name = "get.acme.org"
	tc := newTestCluster(t)
	tc.domain(t, "acme", name, catalog.Asserted)
	tc.store.opts.Roots = x509.NewCertPool()

	id := catalog.NewID()
	issue := func(trusted bool) {
		certPEM, keyPEM := certtest.New(t, tc.now.Add(24*time.Hour), name)
		if trusted {
			tc.store.opts.Roots.AppendCertsFromPEM(certPEM)
		}
		plain, _ := json.Marshal(stored{Certificate: string(certPEM), Key: string(keyPEM)})
		sealed, err := tc.store.opts.Sealer.Seal(tc.catalog.View(), acmePrefix+name, plain)
		require.NoError(t, err)
		tc.put(t, catalog.Op{Secret: &catalog.Secret{ID: id, Name: acmePrefix + name, Sealed: sealed}})
	}

	for _, step := range []struct {
		name string
		do   func()
		want string
	}{
		{"a real issuer", func() { issue(true) }, ""},
		{"a staging issuer", func() { issue(false) }, name},
		{"renewed by a real one", func() { issue(true) }, ""},
		{"the staging issuer again", func() { issue(false) }, name},
		{"a self-signed upload", func() { tc.upload(t, name, name) }, ""},
	} {
		step.do()
		if got := strings.Join(tc.store.Untrusted(), " "); got != step.want {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}

func TestACertificateIsTrustedThroughItsIntermediate(t *testing.T) {
	tc := newTestCluster(t)
	issue := func(name string, issuer *tls.Certificate) *tls.Certificate {
		public, private, _ := ed25519.GenerateKey(nil)
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotBefore: tc.now, NotAfter: tc.now.Add(time.Hour),
			BasicConstraintsValid: true, IsCA: name != "leaf",
		}
		if issuer == nil {
			issuer = &tls.Certificate{Leaf: template, PrivateKey: private}
		}

		der, err := x509.CreateCertificate(rand.Reader, template, issuer.Leaf, public, issuer.PrivateKey)
		require.NoError(t, err)
		leaf, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		return &tls.Certificate{Certificate: append([][]byte{der}, issuer.Certificate...), Leaf: leaf, PrivateKey: private}
	}
	root := issue("root", nil)
	chain := issue("leaf", issue("intermediate", root))

	tc.store.opts.Roots = x509.NewCertPool()
	if tc.store.trusts(chain) {
		t.Error("a chain that brings its own root is trusted")
	}

	tc.store.opts.Roots.AddCert(root.Leaf)
	if !tc.store.trusts(chain) {
		t.Error("a chain to a root of the node isn't trusted")
	}
}
