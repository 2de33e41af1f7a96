package keys

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Protocols of the cluster port (ALPN, RFC 7301).
const (
	ProtocolRaft = "tallygate-raft/1" // both ends are voters
	ProtocolRPC  = "h2"               // both ends are members
	ProtocolJoin = "tallygate-join/1" // the client has no certificate yet
)

// TLSOptions configure connections between nodes.
type TLSOptions struct {
	// NextProtos are the supported protocols, in order of preference. If set, connections
	// without any of them are rejected. Clients that only offer [ProtocolJoin] need no
	// certificate.
	NextProtos []string

	// Allowed returns an error if a node with a valid certificate must be rejected, for example
	// because it was removed or the catalog has another key for it. It is called in each
	// handshake, from many goroutines. If nil, no node is rejected.
	Allowed func(NodeIdentity) error
}

// ServerTLS returns the configuration for listeners of the cluster: TLS 1.3, with client
// certificates of the cluster, except for joining nodes.
//
// A client only notices a rejection when it reads, because in TLS 1.3 its handshake ends before
// the server checks its certificate.
func (r *Keyring) ServerTLS(opts TLSOptions) *tls.Config {
	members := slices.DeleteFunc(slices.Clone(opts.NextProtos), func(p string) bool { return p == ProtocolJoin })
	joins := len(members) < len(opts.NextProtos)
	base := r.baseTLS()
	base.NextProtos = members
	base.ClientAuth = tls.RequireAnyClientCert
	base.VerifyConnection = func(cs tls.ConnectionState) error {
		return r.verifyPeer(cs, opts, "", x509.ExtKeyUsageClientAuth)
	}

	join := r.baseTLS()
	join.NextProtos = []string{ProtocolJoin}
	join.ClientAuth = tls.NoClientCert

	base.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		offers := func(p string) bool { return slices.Contains(hello.SupportedProtos, p) }
		switch {
		case len(opts.NextProtos) == 0 || slices.ContainsFunc(members, offers):
			return nil, nil // continue with base
		case joins && offers(ProtocolJoin):
			return join, nil
		}
		return nil, fmt.Errorf("%w: the client supports %q", ErrProtocol, hello.SupportedProtos)
	}
	return base
}

// ClientTLS returns the configuration for connections to a node, or to any node of the cluster if
// peerID is empty.
func (r *Keyring) ClientTLS(peerID string, opts TLSOptions) *tls.Config {
	c := r.baseTLS()
	c.NextProtos = slices.Clone(opts.NextProtos)
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		return r.verifyPeer(cs, opts, peerID, x509.ExtKeyUsageServerAuth)
	}
	return c
}

// JoinClientTLS returns the configuration for joining through a member. The member's certificate must come from an authority that
// the cluster key pins, because this node has no list of trusted authorities yet.
func (r *Keyring) JoinClientTLS() *tls.Config {
	c := r.baseTLS()
	c.GetClientCertificate = nil
	c.NextProtos = []string{ProtocolJoin}
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		if err := negotiated(cs, c.NextProtos); err != nil {
			return err
		}
		return verifyPinned(r.Key(), cs.PeerCertificates, r.now())
	}
	return c
}

// JoinExporter returns keying material (RFC 8446, section 7.5; RFC 5705) that only the two peers of
// a connection know. A [Key.JoinProof] is bound to it, as a channel binding (RFC 9266).
func JoinExporter(cs *tls.ConnectionState) ([]byte, error) {
	b, err := cs.ExportKeyingMaterial("EXPERIMENTAL-tallygate-join/1", nil, 32)
	if err != nil {
		return nil, fmt.Errorf("export keying material: %w", err)
	}
	return b, nil
}

func (r *Keyring) baseTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		ServerName: ServerName,
		Time:       func() time.Time { return r.now() },
		// Resumed sessions don't send the certificate again. They are disabled, so that a
		// removed node is rejected at its next connection.
		SessionTicketsDisabled: true,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return r.ownCertificate() },
		GetClientCertificate:   func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return r.ownCertificate() },
		// The built-in verification would keep using the authorities that were trusted when this configuration was created. All
		// our configurations verify the peer in VerifyConnection instead.
		InsecureSkipVerify: true,
	}
}

// ownCertificate returns the certificate that this node presents.
func (r *Keyring) ownCertificate() (*tls.Certificate, error) {
	s := r.state.Load()
	if s.shown == nil {
		return nil, fmt.Errorf("%w; it gets one when it joins the cluster", ErrNoCertificate)
	}
	shown := *s.shown
	shown.PrivateKey = r.node
	return &shown, nil
}

// verifyPeer returns an error if the peer of a connection must be rejected.
func (r *Keyring) verifyPeer(cs tls.ConnectionState, opts TLSOptions, peerID string, usage x509.ExtKeyUsage) error {
	if err := negotiated(cs, opts.NextProtos); err != nil {
		return err
	}
	if len(cs.PeerCertificates) == 0 {
		return fmt.Errorf("%w: the peer sent no certificate", ErrUntrusted)
	}
	id, err := r.state.Load().verify(cs.PeerCertificates[0], r.now(), usage)
	switch {
	case err != nil:
		return err
	case peerID != "" && id.ID != peerID:
		return fmt.Errorf("%w: node %s answered instead of node %s", ErrIdentity, id.ID, peerID)
	case !id.Voter && cs.NegotiatedProtocol == ProtocolRaft:
		return fmt.Errorf("%w: node %s", ErrNotVoter, id.ID)
	case opts.Allowed != nil:
		if err := opts.Allowed(id); err != nil {
			return fmt.Errorf("node %s %w: %w", id.ID, ErrRejected, err)
		}
	}
	return nil
}

// negotiated rejects connections without a common protocol, which a TLS handshake allows.
func negotiated(cs tls.ConnectionState, protocols []string) error {
	if len(protocols) > 0 && !slices.Contains(protocols, cs.NegotiatedProtocol) {
		return fmt.Errorf("%w: %q", ErrProtocol, cs.NegotiatedProtocol)
	}
	return nil
}

// verify checks that a certificate is currently valid for a node of this cluster.
func (s *state) verify(cert *x509.Certificate, now time.Time, usage x509.ExtKeyUsage) (NodeIdentity, error) {
	return verify(cert, s.roots, s.key.ClusterID, now, usage)
}

func verify(cert *x509.Certificate, roots *x509.CertPool, clusterID string, now time.Time, usage x509.ExtKeyUsage) (NodeIdentity, error) {
	id, idErr := identityOf(cert)
	_, err := cert.Verify(x509.VerifyOptions{
		Roots:       roots,
		DNSName:     ServerName,
		CurrentTime: now,
		KeyUsages:   []x509.ExtKeyUsage{usage},
	})
	var invalid x509.CertificateInvalidError
	var unknown x509.UnknownAuthorityError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return id, fmt.Errorf("%w: the certificate of node %s is valid from %s to %s, but this node's clock shows %s", ErrExpired, id.ID,
			cert.NotBefore.UTC().Format(time.RFC3339), cert.NotAfter.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	case idErr == nil && id.ClusterID != clusterID:
		return id, fmt.Errorf("the certificate %w: %s, but this is %s", ErrOtherCluster, id.ClusterID, clusterID)
	case errors.As(err, &unknown):
		return id, fmt.Errorf("%w: the certificate of node %s is from an authority that this node doesn't trust", ErrUntrusted, id.ID)
	case err != nil:
		return id, fmt.Errorf("%w: %w", ErrUntrusted, err)
	}
	return id, idErr
}

// verifyPinned verifies a member with only the cluster key. chain contains the member's certificate, followed
// by its authority's certificate.
func verifyPinned(k *Key, chain []*x509.Certificate, now time.Time) error {
	if len(chain) == 0 {
		return fmt.Errorf("%w: the --join address sent no certificate", ErrUntrusted)
	}
	roots := x509.NewCertPool()
	pinned := false
	for _, c := range chain[1:] {
		if _, ok := k.Pinned(pinOf(c)); ok && c.IsCA {
			roots.AddCert(c)
			pinned = true
		}
	}
	if !pinned {
		if id, err := identityOf(chain[0]); err == nil && id.ClusterID != k.ClusterID {
			return fmt.Errorf("the --join address %w: %s, but the key file is for %s; check --join and --cluster-key-file", ErrOtherCluster, id.ClusterID, k.ClusterID)
		}
		return fmt.Errorf("%w; copy the current key file from a node of the cluster", ErrPin)
	}
	_, err := verify(chain[0], roots, k.ClusterID, now, x509.ExtKeyUsageServerAuth)
	return err
}
