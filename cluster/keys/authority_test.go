package keys_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

func TestCertificateContainsNodeAndCluster(t *testing.T) {
	c := keystest.New(t)
	for _, voter := range []bool{false, true} {
		ring := c.Ring(t, "node-1", voter)
		cert := ring.Certificate()
		want := []string{"tallygate://" + c.Key.ClusterID + "/node/node-1"}
		if voter {
			want = append(want, "tallygate://"+c.Key.ClusterID+"/voter?as-of=0")
		}
		var got []string
		for _, u := range cert.URIs {
			got = append(got, u.String())
		}
		assert.Equal(t, want, got, "URIs with voter=%t", voter)
		assert.Equal(t, []string{keys.ServerName}, cert.DNSNames, "DNS names with voter=%t", voter)
		assert.False(t, cert.IsCA, "a node's certificate must not be an authority (voter=%t)", voter)

		id := ring.Identity()
		assert.Equal(t, "node-1", id.ID, "ID")
		assert.Equal(t, voter, id.Voter, "Voter")
		assert.Equal(t, c.Key.ClusterID, id.ClusterID, "ClusterID")
		assert.True(t, id.PublicKey.Equal(cert.PublicKey), "the identity must have the certificate's public key")
	}
}

func TestSignChecksTheRequest(t *testing.T) {
	c := keystest.New(t)
	ring := c.Ring(t, "node-1", false)
	good, err := ring.CSR()
	require.NoError(t, err)
	other, err := c.Ring(t, "node-2", false).CSR()
	require.NoError(t, err)
	curve, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	ecdsaRequest, err := x509.CreateCertificateRequest(rand.Reader, new(x509.CertificateRequest), curve)
	require.NoError(t, err)
	forged := bytes.Clone(good)
	forged[len(forged)-1] ^= 1
	known := ring.Identity()
	for name, x := range map[string]struct {
		csr []byte
		id  keys.NodeIdentity
		ok  bool
	}{
		"its own request":                              {good, known, true},
		"request of a node with an unknown key":        {good, keys.NodeIdentity{ID: "node-1", ClusterID: known.ClusterID}, true},
		"request of another node":                      {other, known, false},
		"invalid signature":                            {forged, known, false},
		"ECDSA key":                                    {ecdsaRequest, keys.NodeIdentity{ID: "a", ClusterID: known.ClusterID}, false},
		"invalid request":                              {[]byte("request"), known, false},
		"request that is too large":                    {make([]byte, 1<<20), known, false},
		"node ID with a path":                          {good, keys.NodeIdentity{ID: "../voter", ClusterID: known.ClusterID}, false},
		"node ID of dots":                              {good, keys.NodeIdentity{ID: "..", ClusterID: known.ClusterID}, false},
		"no node ID":                                   {good, keys.NodeIdentity{ClusterID: known.ClusterID}, false},
		"cluster ID that isn't a host name":            {good, keys.NodeIdentity{ID: "a", ClusterID: "a/b"}, false},
		"cluster ID in upper case":                     {good, keys.NodeIdentity{ID: "a", ClusterID: "A"}, false},
		"no cluster ID":                                {good, keys.NodeIdentity{ID: "a"}, false},
		"node ID with letters, digits and punctuation": {good, keys.NodeIdentity{ID: "Node_1.eu-west", ClusterID: known.ClusterID}, true},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := c.Authority.Sign(x.csr, x.id, false, time.Now())
			if x.ok {
				assert.NoError(t, err)
			} else {
				assert.ErrorIs(t, err, keys.ErrIdentity)
			}
		})
	}
}

func TestSealedAuthorityOpensOnlyInItsCluster(t *testing.T) {
	c := keystest.New(t)
	sealed := c.Authority.Seal(c.Key)
	got, err := keys.OpenAuthority(c.Key, sealed)
	require.NoError(t, err)
	require.Equal(t, c.Authority.Pin(), got.Pin(), "pin of the opened authority")
	require.Equal(t, c.Authority.Certificate(), got.Certificate(), "certificate of the opened authority")

	if _, err := keys.OpenAuthority(keystest.New(t).Key, sealed); !errors.Is(err, keys.ErrSealed) {
		t.Errorf("another cluster: %v", err)
	}
	for name, plain := range map[string][]byte{"empty": nil, "a few bytes": []byte("abc"), "one part": {0, 0, 0, 1, 7}} {
		wrapped := c.Key.Wrap("authority", plain)
		_, err := keys.OpenAuthority(c.Key, wrapped)
		assert.ErrorIs(t, err, keys.ErrSealed, "malformed content: %s", name)
	}
}

func TestVerify(t *testing.T) {
	c := keystest.New(t)
	a, b := c.Ring(t, "a", true), c.Ring(t, "b", true)
	message := []byte("message")
	signature := a.Sign(message)
	assert.Len(t, signature, ed25519.SignatureSize, "signature")
	assert.True(t, keys.Verify(a.PublicKey(), message, signature), "a valid signature must be accepted")

	for name, ok := range map[string]bool{
		"another message":   keys.Verify(a.PublicKey(), []byte("message'"), signature),
		"another node":      keys.Verify(b.PublicKey(), message, signature),
		"a short signature": keys.Verify(a.PublicKey(), message, signature[:63]),
		"a short key":       keys.Verify(a.PublicKey()[:31], message, signature),
		"no key":            keys.Verify(nil, message, signature),
		"an Ed25519 signature without the prefix, as TLS uses": ed25519.Verify(a.PublicKey(), message, signature),
	} {
		if ok {
			t.Errorf("accepted: %s", name)
		}
	}
}

func TestVoterCertificateContainsACatalogVersion(t *testing.T) {
	key := make(ed25519.PublicKey, ed25519.PublicKeySize)
	for uri, want := range map[string]int{
		"tallygate://c/voter?as-of=7": 7,
		"tallygate://c/voter":         0, // older builds omit as-of
		"tallygate://c/voter?as-of=":  -1,
		"tallygate://c/voter?from=7":  -1,
	} {
		var uris []*url.URL
		for _, s := range []string{"tallygate://c/node/n", uri} {
			u, err := url.Parse(s)
			require.NoError(t, err)
			uris = append(uris, u)
		}
		id, err := keys.PeerOf(&tls.ConnectionState{PeerCertificates: []*x509.Certificate{{PublicKey: key, URIs: uris}}})
		if want < 0 {
			assert.ErrorIs(t, err, keys.ErrIdentity, uri)
		} else if assert.NoError(t, err, uri) {
			assert.True(t, id.Voter, "%s must identify a voter", uri)
			assert.Equal(t, uint64(want), id.AsOf, "catalog version of %s", uri)
		}
	}
}
