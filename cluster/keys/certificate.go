package keys

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	// CertificateLifetime is how long a node's certificate is valid. It is renewed after two
	// thirds of that time, so a node has ten days to reach the leader.
	CertificateLifetime = 30 * 24 * time.Hour

	// backdate makes new certificates valid on nodes whose clock is behind the leader's, for
	// example because of a wrong time zone.
	backdate = 24 * time.Hour
)

// Authority is a certificate authority of a cluster, with its private key (Ed25519). Only voters
// have one. It is immutable.
type Authority struct {
	cert *x509.Certificate
	key  ed25519.PrivateKey
}

// newAuthority creates the authority of one generation of a cluster's key.
func newAuthority(clusterID string, generation int) (*Authority, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("create the cluster's certificate authority: %w", err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: fmt.Sprintf("Tallygate cluster %s, generation %d", clusterID, generation)},
		// Authorities are replaced by rotations and never expire (RFC 5280, section 4.1.2.5). The
		// fixed start makes them valid even if the first node's clock is wrong.
		NotBefore:             time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC),
		NotAfter:              time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true, // nodes can't issue certificates
		KeyUsage:              x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return nil, fmt.Errorf("create the cluster's certificate authority: %w", err)
	}
	return newAuthorityOf(der, private)
}

func newAuthorityOf(der []byte, key ed25519.PrivateKey) (*Authority, error) {
	cert, err := parseAuthority(der)
	if err != nil {
		return nil, err
	}
	if !key.Public().(ed25519.PublicKey).Equal(cert.PublicKey) {
		return nil, fmt.Errorf("%w: the authority's certificate belongs to a different key", ErrIdentity)
	}
	return &Authority{cert: cert, key: key}, nil
}

// parseAuthority reads the certificate of an authority.
func parseAuthority(der []byte) (*x509.Certificate, error) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("%w: the authority's certificate: %w", ErrDamaged, err)
	}
	if _, ok := cert.PublicKey.(ed25519.PublicKey); !ok || !cert.IsCA || !cert.BasicConstraintsValid {
		return nil, fmt.Errorf("%w: the certificate is not that of a certificate authority", ErrUntrusted)
	}
	return cert, nil
}

// Certificate returns the authority's own certificate in DER.
func (a *Authority) Certificate() []byte { return a.cert.Raw }

// Pin returns the SHA-256 of the authority's SubjectPublicKeyInfo (as in RFC 7469), by which the
// cluster key identifies it.
func (a *Authority) Pin() [32]byte { return pinOf(a.cert) }

func pinOf(cert *x509.Certificate) [32]byte { return sha256.Sum256(cert.RawSubjectPublicKeyInfo) }

// Sign issues a node's certificate in DER, valid for [CertificateLifetime]. It only uses the
// request's public key, which must be id.PublicKey if that is set. Errors: [ErrIdentity].
func (a *Authority) Sign(csr []byte, id NodeIdentity, voter bool, now time.Time) (certDER []byte, err error) {
	key, err := RequestKey(csr)
	if err != nil {
		return nil, err
	}
	if id.PublicKey != nil && !key.Equal(id.PublicKey) {
		return nil, fmt.Errorf("%w: the request of node %s is signed with a different key than before", ErrIdentity, id.ID)
	}
	id.Voter = voter
	if err := id.check(); err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: id.ID},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(CertificateLifetime),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true, // not an authority
		DNSNames:              []string{ServerName},
		URIs:                  id.uris(),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key, a.key)
	if err != nil {
		return nil, fmt.Errorf("sign the certificate of node %s: %w", id.ID, err)
	}
	return der, nil
}

// RequestKey reads a certificate request (PKCS #10) from [Keyring.CSR]. It returns the node's
// public key, after verifying by the request's signature that the node has the private one.
// Errors: [ErrIdentity].
func RequestKey(csr []byte) (ed25519.PublicKey, error) {
	if len(csr) > maxRequestBytes {
		return nil, fmt.Errorf("%w: a certificate request of %d bytes", ErrIdentity, len(csr))
	}
	req, err := x509.ParseCertificateRequest(csr)
	if err != nil {
		return nil, fmt.Errorf("%w: the certificate request can't be read: %w", ErrIdentity, err)
	}
	key, ok := req.PublicKey.(ed25519.PublicKey)
	if !ok {
		return nil, fmt.Errorf("%w: the certificate request is not of an Ed25519 key", ErrIdentity)
	}
	if err := req.CheckSignature(); err != nil {
		return nil, fmt.Errorf("%w: the certificate request's signature: %w", ErrIdentity, err)
	}
	return key, nil
}

const maxRequestBytes = 8 << 10

// Seal encrypts the authority with the cluster key, for another voter or for the disk.
func (a *Authority) Seal(k *Key) []byte {
	return k.Wrap(purposeAuthority, appendAll(nil, a.key.Seed(), a.cert.Raw))
}

// OpenAuthority decrypts the result of Seal. Errors: [ErrSealed], [ErrNoKey].
func OpenAuthority(k *Key, sealed []byte) (*Authority, error) {
	b, err := k.Unwrap(purposeAuthority, sealed)
	if err != nil {
		return nil, fmt.Errorf("decrypt the cluster's certificate authority: %w", err)
	}
	parts, err := splitAll(b)
	if err == nil && (len(parts) != 2 || len(parts[0]) != ed25519.SeedSize) {
		err = errors.New("it is not a certificate authority")
	}
	if err != nil {
		return nil, fmt.Errorf("decrypt the cluster's certificate authority: %w: %w", ErrSealed, err)
	}
	a, err := newAuthorityOf(parts[1], ed25519.NewKeyFromSeed(parts[0]))
	if err != nil {
		return nil, fmt.Errorf("decrypt the cluster's certificate authority: %w", err)
	}
	return a, nil
}

const (
	// ServerName is the DNS name in every node's certificate, which clients request. The URI
	// identifies the node.
	ServerName = "node.tallygate.internal"

	uriScheme = "tallygate"
	asOf      = "as-of=" // query of a voter's URI; a version follows
)

// NodeIdentity is the identity in a node's certificate.
type NodeIdentity struct {
	ID        string
	ClusterID string
	Voter     bool   // may belong to the consensus group
	AsOf      uint64 // for a voter, the catalog's version when the certificate was issued
	PublicKey ed25519.PublicKey
}

// uris are the URI SANs (RFC 5280, section 4.2.1.6) of the identity.
func (id NodeIdentity) uris() []*url.URL {
	uris := []*url.URL{{Scheme: uriScheme, Host: id.ClusterID, Path: "/node/" + id.ID}}
	if id.Voter {
		uris = append(uris, &url.URL{Scheme: uriScheme, Host: id.ClusterID, Path: "/voter", RawQuery: asOf + strconv.FormatUint(id.AsOf, 10)})
	}
	return uris
}

// check returns an error if the identity can't be used in a certificate.
func (id NodeIdentity) check() error {
	switch {
	case !ValidNodeID(id.ID):
		return fmt.Errorf("%w: invalid node ID %q; use 1 to %d letters, digits, dots, hyphens and underscores", ErrIdentity, id.ID, maxIDBytes)
	case !validClusterID(id.ClusterID):
		return fmt.Errorf("%w: invalid cluster ID %q", ErrIdentity, id.ClusterID)
	}
	return nil
}

const maxIDBytes = 128

// ValidNodeID reports whether a node ID can be used in a certificate: letters, digits, dots, dashes
// and underscores, at most 128 bytes.
func ValidNodeID(id string) bool {
	if id == "" || len(id) > maxIDBytes || strings.Trim(id, ".") == "" {
		return false
	}
	for _, c := range []byte(id) {
		if !isAlphanumeric(c) && c != '-' && c != '_' && c != '.' {
			return false
		}
	}
	return true
}

// validClusterID reports whether an ID can be the host of a URI: one DNS label in lower case, such
// as a UUID.
func validClusterID(id string) bool {
	if id == "" || len(id) > 63 || strings.ToLower(id) != id {
		return false
	}
	if id[0] == '-' || id[len(id)-1] == '-' {
		return false
	}
	for _, c := range []byte(id) {
		if !isAlphanumeric(c) && c != '-' {
			return false
		}
	}
	return true
}

func isAlphanumeric(c byte) bool {
	return c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
}

// PeerOf returns the identity of a connection's peer, which the handshake has verified.
func PeerOf(cs *tls.ConnectionState) (NodeIdentity, error) {
	if cs == nil || len(cs.PeerCertificates) == 0 {
		return NodeIdentity{}, fmt.Errorf("%w: the peer sent no certificate", ErrIdentity)
	}
	return identityOf(cs.PeerCertificates[0])
}

// identityOf reads the identity from a certificate, and rejects names that Authority.Sign doesn't
// create.
func identityOf(cert *x509.Certificate) (NodeIdentity, error) {
	key, ok := cert.PublicKey.(ed25519.PublicKey)
	if !ok {
		return NodeIdentity{}, fmt.Errorf("%w: the certificate's key is not an Ed25519 key", ErrIdentity)
	}
	id := NodeIdentity{PublicKey: key}
	for _, u := range cert.URIs {
		if u.Scheme != uriScheme || id.ClusterID != "" && u.Host != id.ClusterID {
			return NodeIdentity{}, fmt.Errorf("%w: the certificate names %q", ErrIdentity, u)
		}
		id.ClusterID = u.Host
		node, isNode := strings.CutPrefix(u.Path, "/node/")
		switch {
		case isNode && id.ID == "":
			id.ID = node
		case u.Path == "/voter" && !id.Voter:
			id.Voter = true
			if u.RawQuery == "" {
				break // builds before 0.1.0 issued voter certificates without a catalog version
			}
			version, ok := strings.CutPrefix(u.RawQuery, asOf)
			var err error
			if id.AsOf, err = strconv.ParseUint(version, 10, 64); err != nil || !ok {
				return NodeIdentity{}, fmt.Errorf("%w: the certificate names %q", ErrIdentity, u)
			}
		default:
			return NodeIdentity{}, fmt.Errorf("%w: the certificate names %q", ErrIdentity, u)
		}
	}
	return id, id.check()
}
