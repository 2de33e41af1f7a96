package keys

import (
	"cmp"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Keyring holds a node's key material, in memory and on disk.
//
// It is safe for concurrent use. A change is on disk when the call returns, and applies to all
// new connections; existing ones continue.
type Keyring struct {
	nodeID string
	node   ed25519.PrivateKey // never changes
	files  keyringFiles
	log    *slog.Logger
	now    func() time.Time

	mu    sync.Mutex // held during a change, but not while reading
	state atomic.Pointer[state]
}

// state is the part of a keyring that can change. It is immutable.
type state struct {
	key         *Key
	authorities []*x509.Certificate // trusted, and pinned by the key
	roots       *x509.CertPool      // of authorities
	leaf        *x509.Certificate   // nil before the node was admitted
	shown       *tls.Certificate    // leaf, and its authority for peers that only know the pin
	signers     []*Authority        // only on voters
}

// OpenKeyring reads the key material in a node's data directory, or creates it at the first start. key is the operator's key
// file. If dir contains a later key, the later key is used. If key is nil, dir must contain a key.
//
// Certificates and authorities that can't be read, or that the key doesn't pin, are ignored
// with a warning, because the cluster provides them again. Errors: [ErrIdentity] if the files
// belong to another node, [ErrDamaged] if the node's own key can't be read, [ErrOtherKey] and
// [ErrOtherCluster] if the key file doesn't match the other files, [ErrFileMode].
func OpenKeyring(dir, nodeID string, key *Key, logger *slog.Logger) (*Keyring, error) {
	if !ValidNodeID(nodeID) {
		return nil, fmt.Errorf("open the keyring: %w: invalid node ID %q", ErrIdentity, nodeID)
	}
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	if err := os.MkdirAll(filepath.Join(dir, "keys"), 0o700); err != nil {
		return nil, fmt.Errorf("open the keyring: %w", err)
	}
	r := &Keyring{
		nodeID: nodeID,
		files:  keyringFiles{dir: dir},
		log:    logger.With("component", "keys"),
		now:    time.Now,
	}
	r.files.restrict(r.log)
	if err := r.load(key); err != nil {
		return nil, fmt.Errorf("open the keyring in %s: %w", dir, err)
	}
	return r, nil
}

// WasMember reports whether the node with the data directory has ever had a certificate of a cluster.
func WasMember(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, fileCertificate))
	return err == nil
}

// Key returns the cluster key.
func (r *Keyring) Key() *Key { return r.state.Load().key }

// PublicKey returns the node's public key, which is in the catalog too.
func (r *Keyring) PublicKey() ed25519.PublicKey { return r.node.Public().(ed25519.PublicKey) }

// Identity returns the identity of this node. Its certificate states whether it may vote, and the version of the
// catalog that decided this.
func (r *Keyring) Identity() NodeIdentity {
	s := r.state.Load()
	id := NodeIdentity{ID: r.nodeID, ClusterID: s.key.ClusterID, PublicKey: r.PublicKey()}
	if s.leaf != nil {
		if of, err := identityOf(s.leaf); err == nil {
			id.Voter, id.AsOf = of.Voter, of.AsOf
		}
	}
	return id
}

// Certificate returns the node's certificate, or nil if it has not joined yet.
func (r *Keyring) Certificate() *x509.Certificate { return r.state.Load().leaf }

// Authorities returns the certificates of the trusted authorities in DER.
func (r *Keyring) Authorities() [][]byte {
	return slicesx.Map(r.state.Load().authorities, func(c *x509.Certificate) []byte { return c.Raw })
}

// Authority returns the authority of the key's generation in use, or nil if the node doesn't have
// its private key.
func (r *Keyring) Authority() *Authority {
	s := r.state.Load()
	return s.signer(s.key.active().Pin)
}

// AuthorityOf returns the authority of a generation, or nil if the node doesn't have its private
// key.
func (r *Keyring) AuthorityOf(generation int) *Authority {
	s := r.state.Load()
	g := s.key.generation(generation)
	if g == nil {
		return nil
	}
	return s.signer(g.Pin)
}

func (s *state) signer(pin [32]byte) *Authority {
	return slicesx.Find(s.signers, func(a *Authority) bool { return a.Pin() == pin })
}

// CSR creates a certificate request (PKCS #10, RFC 2986) for the node's key.
func (r *Keyring) CSR() ([]byte, error) {
	csr, err := x509.CreateCertificateRequest(rand.Reader,
		&x509.CertificateRequest{Subject: pkix.Name{CommonName: r.nodeID}}, r.node)
	if err != nil {
		return nil, fmt.Errorf("create a certificate request: %w", err)
	}
	return csr, nil
}

// RenewAt returns when the node should request a new certificate: after two thirds of the current certificate's lifetime. The
// zero time means now, because the node has no certificate from the authority of the generation in use.
func (r *Keyring) RenewAt() time.Time {
	s := r.state.Load()
	if s.leaf == nil || s.authorityOf(s.leaf) == nil || pinOf(s.authorityOf(s.leaf)) != s.key.active().Pin {
		return time.Time{}
	}
	life := s.leaf.NotAfter.Sub(s.leaf.NotBefore)
	return s.leaf.NotBefore.Add(life / 3 * 2)
}

// NeedsRenewal reports whether RenewAt has come, or the certificate is not valid now.
func (r *Keyring) NeedsRenewal(now time.Time) bool { return !now.Before(r.RenewAt()) || r.Expired(now) }

// Expired reports whether the node has a certificate that is not valid now: it expired
// while the node was off, or was signed while the node's clock was wrong.
func (r *Keyring) Expired(now time.Time) bool {
	leaf := r.Certificate()
	return leaf != nil && (now.Before(leaf.NotBefore) || now.After(leaf.NotAfter))
}

// authorityOf returns the trusted authority that signed a certificate, or nil.
func (s *state) authorityOf(cert *x509.Certificate) *x509.Certificate {
	return slicesx.Find(s.authorities, func(a *x509.Certificate) bool { return cert.CheckSignatureFrom(a) == nil })
}

// SetCertificate stores this node's certificate, DER. Its authority must be trusted already.
// Errors: [ErrIdentity], [ErrOtherCluster], [ErrUntrusted], [ErrExpired], [ErrDamaged].
func (r *Keyring) SetCertificate(der []byte) error {
	return r.change("store a certificate", func(s *state) error {
		if err := r.certify(s, der); err != nil {
			return err
		}
		if _, err := s.verify(s.leaf, r.now(), x509.ExtKeyUsageClientAuth); err != nil {
			return err
		}
		return r.files.writeCertificate(s)
	})
}

// certify sets the certificate in a state, after checking that it belongs to this node.
func (r *Keyring) certify(s *state, der []byte) error {
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	id, err := identityOf(leaf)
	switch {
	case err != nil:
		return err
	case id.ClusterID != s.key.ClusterID:
		return fmt.Errorf("the certificate %w: %s, but this is %s", ErrOtherCluster, id.ClusterID, s.key.ClusterID)
	case id.ID != r.nodeID:
		return fmt.Errorf("%w: the certificate belongs to node %s, but this is node %s", ErrIdentity, id.ID, r.nodeID)
	case !id.PublicKey.Equal(r.PublicKey()):
		return fmt.Errorf("%w: the certificate belongs to a different key than this node's", ErrIdentity)
	}
	s.leaf = leaf
	return nil
}

// SetAuthorities sets the trusted authorities, given by their certificates in DER. Each must be
// pinned by the cluster key, so that only holders of the key file can add an authority. Errors:
// [ErrPin], [ErrDamaged].
func (r *Keyring) SetAuthorities(ders [][]byte) error {
	return r.change("store the certificate authorities", func(s *state) error {
		authorities, err := parseAuthorities(s.key, ders)
		if err != nil {
			return err
		}
		s.authorities = authorities
		return r.files.writeAuthorities(s)
	})
}

// parseAuthorities reads the certificates of authorities, without duplicates.
func parseAuthorities(k *Key, ders [][]byte) ([]*x509.Certificate, error) {
	if len(ders) == 0 {
		return nil, fmt.Errorf("%w: it is missing", ErrDamaged)
	}
	var authorities []*x509.Certificate
	for _, der := range ders {
		cert, err := parseAuthority(der)
		if err != nil {
			return nil, err
		}
		if _, ok := k.Pinned(pinOf(cert)); !ok {
			return nil, fmt.Errorf("%w: %s; copy the current key file from another node", ErrPin, cert.Subject.CommonName)
		}
		if !slices.ContainsFunc(authorities, cert.Equal) {
			authorities = append(authorities, cert)
		}
	}
	return authorities, nil
}

// SetAuthority adds an authority with its private key, for voters. The authority is kept even if the cluster key doesn't pin it
// yet, because the leader distributes the next authority before it starts a rotation.
func (r *Keyring) SetAuthority(a *Authority) error {
	return r.change("store the cluster's certificate authority", func(s *state) error {
		pin := a.Pin()
		s.signers = slices.DeleteFunc(slices.Clone(s.signers), func(b *Authority) bool { return b.Pin() == pin })
		s.signers = append(s.signers, a)
		if waiting := len(s.signers) - MaxGenerations; waiting > 0 {
			// Delete the authorities of abandoned rotations.
			s.signers = slices.DeleteFunc(s.signers, func(b *Authority) bool {
				_, pinned := s.key.Pinned(b.Pin())
				drop := waiting > 0 && !pinned && b != a
				if drop {
					waiting--
				}
				return drop
			})
		}
		return r.files.writeSigners(s)
	})
}

// DropAuthority deletes the private keys of all authorities, because this node is no longer a
// voter.
func (r *Keyring) DropAuthority() error {
	return r.change("delete the cluster's certificate authority", func(s *state) error {
		s.signers = nil
		return r.files.writeSigners(s)
	})
}

// SetKey replaces the cluster key by another one of the same cluster. The authorities of
// generations that it no longer contains are deleted, with their private keys. Errors:
// [ErrOtherCluster].
func (r *Keyring) SetKey(k *Key) error {
	if err := k.check(); err != nil {
		return fmt.Errorf("store a cluster key: %w: %w", ErrKeyFile, err)
	}
	return r.change("store a cluster key", func(s *state) error {
		if k.ClusterID != s.key.ClusterID {
			return fmt.Errorf("the key %w: %s, but this is %s", ErrOtherCluster, k.ClusterID, s.key.ClusterID)
		}
		old := s.key
		s.key = k
		s.signers = slices.DeleteFunc(slices.Clone(s.signers), func(a *Authority) bool {
			_, was := old.Pinned(a.Pin())
			_, is := k.Pinned(a.Pin())
			return was && !is
		})
		s.authorities = slices.DeleteFunc(slices.Clone(s.authorities), func(c *x509.Certificate) bool {
			_, is := k.Pinned(pinOf(c))
			return !is
		})
		return r.files.writeAll(s, old)
	})
}

// change creates the next state from the current one. f changes it and writes it to disk. If f
// fails, the state doesn't change.
func (r *Keyring) change(what string, f func(*state) error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := *r.state.Load()
	if err := f(next.computeDerived()); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	r.state.Store(next.computeDerived())
	return nil
}

// computeDerived computes the fields that depend on others.
func (s *state) computeDerived() *state {
	s.roots = x509.NewCertPool()
	for _, a := range s.authorities {
		s.roots.AddCert(a)
	}
	s.shown = nil
	if s.leaf != nil {
		s.shown = &tls.Certificate{Certificate: [][]byte{s.leaf.Raw}, Leaf: s.leaf}
		if a := s.authorityOf(s.leaf); a != nil {
			s.shown.Certificate = append(s.shown.Certificate, a.Raw)
		}
	}
	return s
}

// load reads the files.
func (r *Keyring) load(given *Key) error {
	var err error
	if r.node, err = r.files.nodeKey(); err != nil {
		return err
	}
	s := new(state)
	var other *Key
	if s.key, other, err = r.files.key(given); err != nil {
		return err
	}
	s.authorities = r.files.authorities(s.key, r.log)
	s.signers = r.files.signers(s.key, other, r.log)
	if der := r.files.certificate(r.log); der != nil {
		switch err := r.certify(s, der); {
		case errors.Is(err, ErrIdentity):
			return fmt.Errorf("%w; restore this node's own data directory, or start it with an empty one", err)
		case errors.Is(err, ErrOtherCluster):
			return fmt.Errorf("%w; use that cluster's key file, or start the node with an empty data directory", err)
		case err != nil:
			r.log.Warn("ignoring the node's invalid certificate", "err", err)
		}
	}
	r.state.Store(s.computeDerived())
	return nil
}

// signatureContext distinguishes the signatures of [Keyring.Sign] from those in TLS handshakes and
// certificate requests (Ed25519ctx, RFC 8032, section 5.1). Callers must distinguish their own
// kinds of messages.
const signatureContext = "tallygate node signature v1"

// Sign signs a message with the node's private key. The signature has 64 bytes.
func (r *Keyring) Sign(message []byte) []byte { return Sign(r.node, message) }

// Sign signs a message with a node's private key, for [Verify].
func Sign(key ed25519.PrivateKey, message []byte) []byte {
	sig, err := key.Sign(nil, message, &ed25519.Options{Context: signatureContext})
	if err != nil {
		panic("keys: " + err.Error()) // only for invalid options
	}
	return sig
}

// Verify reports whether a signature was created by [Keyring.Sign] of the node with the public key.
func Verify(publicKey ed25519.PublicKey, message, signature []byte) bool {
	if len(publicKey) != ed25519.PublicKeySize {
		return false // ed25519 would panic
	}
	return ed25519.VerifyWithOptions(publicKey, message, signature,
		&ed25519.Options{Hash: crypto.Hash(0), Context: signatureContext}) == nil
}
