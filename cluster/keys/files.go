package keys

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// keyringFiles are the files of a keyring; see the package's documentation.
type keyringFiles struct{ dir string }

func (f keyringFiles) path(name string) string { return filepath.Join(f.dir, name) }

const (
	fileKey         = "cluster.key"
	fileNodeKey     = "keys/node.key"
	fileCertificate = "keys/node.crt"
	fileAuthorities = "keys/authorities.crt"
	fileSigners     = "keys/authority.key"
	// formerFileKey is a second copy of the cluster key, which 0.1.0 wrote first. It is deleted when the key changes.
	formerFileKey = "keys/cluster.key"

	pemPrivateKey  = "PRIVATE KEY"
	pemCertificate = "CERTIFICATE"
	pemSealed      = "TALLYGATE SEALED AUTHORITY"

	maxFileBytes = 64 << 10
)

// nodeKey reads the node's private key, or creates it at the first start.
func (f keyringFiles) nodeKey() (ed25519.PrivateKey, error) {
	path := f.path(fileNodeKey)
	b, err := readSecretFile(path, maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return f.makeNodeKey(path)
	}
	if err != nil {
		return nil, err
	}
	const advice = "restore the file, or start the node with an empty data directory and remove the old node from the cluster"
	block, rest := pem.Decode(b)
	if block == nil || block.Type != pemPrivateKey || len(bytes.TrimSpace(rest)) > 0 {
		return nil, fmt.Errorf("%w: %s is not a private key in PEM; %s", ErrDamaged, path, advice)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	key, ok := parsed.(ed25519.PrivateKey)
	if err != nil || !ok {
		return nil, fmt.Errorf("%w: %s is not an Ed25519 key; %s", ErrDamaged, path, advice)
	}
	return key, nil
}

func (f keyringFiles) makeNodeKey(path string) (ed25519.PrivateKey, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("create the node's private key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("create the node's private key: %w", err)
	}
	if err := durable.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: pemPrivateKey, Bytes: der})); err != nil {
		return nil, fmt.Errorf("save the node's private key: %w", err)
	}
	return key, nil
}

// key returns the node's own cluster key, or the operator's key if that key is newer. The result "other" is the key
// that wasn't chosen, if any.
func (f keyringFiles) key(given *Key) (chosen, other *Key, err error) {
	former, err := readKeyIfExists(f.path(formerFileKey))
	if err != nil {
		return nil, nil, err
	}
	own, err := ReadKey(f.path(fileKey))
	if errors.Is(err, fs.ErrNotExist) && (former != nil || given != nil) {
		err = nil
	}
	if err == nil {
		own, other, err = laterKey(own, former)
	}
	if err != nil || given == nil {
		return own, other, err
	}
	if err := given.check(); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrKeyFile, err)
	}
	return laterKey(given, own)
}

func readKeyIfExists(path string) (*Key, error) {
	k, err := ReadKey(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return k, err
}

// laterKey returns two keys, the later key first. It compares the generations in use, and then the newest generations that the
// keys contain. Either key may be nil.
func laterKey(given, kept *Key) (later, other *Key, err error) {
	switch {
	case given == nil:
		return kept, nil, nil
	case kept == nil:
		return given, nil, nil
	case given.ClusterID != kept.ClusterID:
		return nil, nil, fmt.Errorf("the key file %w: %s, but this node belongs to cluster %s, which it may have created when it was started without --join; use that cluster's key file, or an empty --data-dir",
			ErrOtherCluster, given.ClusterID, kept.ClusterID)
	}
	for _, g := range given.Generations {
		if k := kept.generation(g.Number); k != nil && *k != g {
			return nil, nil, fmt.Errorf("%w: generation %d; use the key file of another node", ErrOtherKey, g.Number)
		}
	}
	if cmp.Or(cmp.Compare(given.Generation(), kept.Generation()), cmp.Compare(given.Newest(), kept.Newest())) > 0 {
		return given, kept, nil
	}
	return kept, given, nil
}

// certificate returns the node's certificate in DER, or nil if there is none.
func (f keyringFiles) certificate(log *slog.Logger) []byte {
	ders := f.pem(fileCertificate, pemCertificate, log)
	if len(ders) == 0 {
		return nil
	}
	return ders[0]
}

// authorities returns the stored authorities that the key pins.
func (f keyringFiles) authorities(k *Key, log *slog.Logger) []*x509.Certificate {
	var authorities []*x509.Certificate
	for _, der := range f.pem(fileAuthorities, pemCertificate, log) {
		one, err := parseAuthorities(k, [][]byte{der})
		if err != nil {
			log.Warn("ignoring an invalid certificate authority", "err", err)
			continue
		}
		authorities = append(authorities, one...)
	}
	return authorities
}

// signers returns the authorities for which the node has the private keys. They are not needed to serve downloads, so an
// unreadable one doesn't stop the node. They may be encrypted with either k or "other", the cluster key that was not selected.
func (f keyringFiles) signers(k, other *Key, log *slog.Logger) []*Authority {
	var signers []*Authority
	for _, sealed := range f.pem(fileSigners, pemSealed, log) {
		a, err := OpenAuthority(k, sealed)
		if errors.Is(err, ErrNoKey) && other != nil {
			a, err = OpenAuthority(other, sealed)
		}
		if err != nil {
			log.Error("cannot read the private key of the cluster's certificate authority; another voter must send it", "err", err)
			continue
		}
		signers = append(signers, a)
	}
	return signers
}

// restrict makes the files private again. Kubernetes lets the group write each file of a volume that it mounts, and copies lose
// modes. The cluster key and the node's key keep their modes if all users have access to them, because the operator must learn
// that they were exposed.
func (f keyringFiles) restrict(log *slog.Logger) {
	for _, name := range []string{fileKey, formerFileKey, fileNodeKey, fileCertificate, fileAuthorities, fileSigners} {
		info, err := os.Stat(f.path(name))
		if err != nil || Private(info.Mode()) {
			continue
		}

		openToAllUsers := info.Mode()&0o007 != 0
		isClusterOrNodeKey := name == fileKey || name == fileNodeKey
		if openToAllUsers && isClusterOrNodeKey {
			continue
		}
		if err := os.Chmod(f.path(name), 0o600); err != nil {
			log.Warn("cannot make a key file private", "err", err)
		}
	}
}

// pem reads the blocks of a file. A missing file has none.
func (f keyringFiles) pem(name, kind string, log *slog.Logger) [][]byte {
	b, err := readSecretFile(f.path(name), maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		log.Error("cannot read a key file", "err", err)
		return nil
	}
	blocks, err := decodePEM(b, kind)
	if err != nil {
		log.Error("cannot read a key file", "path", f.path(name), "err", err)
	}
	return blocks
}

// decodePEM returns the PEM blocks of the given kind. If it finds anything else, it returns the blocks so far and an error.
func decodePEM(b []byte, kind string) (blocks [][]byte, err error) {
	for len(bytes.TrimSpace(b)) > 0 {
		block, rest := pem.Decode(b)
		if block == nil || block.Type != kind {
			return blocks, fmt.Errorf("%w: it is not PEM of type %s", ErrDamaged, kind)
		}
		blocks = append(blocks, block.Bytes)
		b = rest
	}
	return blocks, nil
}

func encodePEM(kind string, blocks ...[]byte) []byte {
	var b []byte
	for _, block := range blocks {
		b = append(b, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: block})...)
	}
	return b
}

func (f keyringFiles) writeCertificate(s *state) error {
	return durable.WriteFile(f.path(fileCertificate), encodePEM(pemCertificate, s.leaf.Raw))
}

func (f keyringFiles) writeAuthorities(s *state) error {
	ders := slicesx.Map(s.authorities, func(a *x509.Certificate) []byte { return a.Raw })
	return durable.WriteFile(f.path(fileAuthorities), encodePEM(pemCertificate, ders...))
}

func (f keyringFiles) writeSigners(s *state) error {
	if len(s.signers) == 0 {
		return durable.Remove(f.path(fileSigners))
	}
	blocks := slicesx.Map(s.signers, func(a *Authority) []byte { return a.Seal(s.key) })
	return durable.WriteFile(f.path(fileSigners), encodePEM(pemSealed, blocks...))
}

// writeAll writes the files that depend on the cluster key.
func (f keyringFiles) writeAll(s *state, old *Key) error {
	for _, step := range f.steps(s, old) {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// steps returns the functions that write the files after a change of the cluster key, in order. The
// authority's private key is encrypted with the cluster key. The order ensures that the key on disk
// can decrypt it even after a crash.
func (f keyringFiles) steps(s *state, old *Key) []func() error {
	key := func() error {
		return errors.Join(s.key.Write(f.path(fileKey)), durable.Remove(f.path(formerFileKey)))
	}
	signers := func() error { return f.writeSigners(s) }
	authorities := func() error { return f.writeAuthorities(s) }
	if g := old.generation(s.key.Generation()); g != nil && *g == *s.key.active() {
		return []func() error{signers, key, authorities}
	}
	return []func() error{key, signers, authorities}
}
