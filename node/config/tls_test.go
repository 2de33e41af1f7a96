package config

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/certificates/certtest"
)

// Old authorities may have a negative serial number, which crypto/x509 rejects.
func TestUnreadableAuthoritiesAreIgnoredWithAWarning(t *testing.T) {
	cert, _ := certtest.Files(t, time.Now().Add(time.Hour), "get.acme.org")
	good, err := os.ReadFile(cert)
	require.NoError(t, err)
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7a7b7c7d), Subject: pkix.Name{CommonName: "Acme Root"}}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	require.NoError(t, err)
	der = bytes.Replace(der, []byte{0x7a, 0x7b, 0x7c, 0x7d}, []byte{0xfa, 0x7b, 0x7c, 0x7d}, 1)
	bad := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	s, errs, warnings := newValidate(t)("--origin-ca=" + file(t, "bundle.pem", string(bad)+string(good)))
	require.Empty(t, errs, "errors")
	require.Len(t, s.Warnings, 1, "warnings")
	require.Contains(t, warnings, "certificate CN=Acme Root can't be read: x509: negative serial number")

	block, _ := pem.Decode(good)
	leaf, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: s.OriginCAs}); err != nil {
		t.Errorf("the other certificate isn't trusted: %v", err)
	}
}
