package keys

import (
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Sealer encrypts and decrypts secrets for the catalog, with AES-256-GCM and a random data key
// ([catalog.DataKey]). The data key is in the catalog too, encrypted with the cluster key. So
// every node can decrypt the secrets, a rotation of the cluster key doesn't change them, and a
// backup can encrypt the data keys differently.
//
// It is safe for concurrent use.
type Sealer struct{ ring *Keyring }

// NewSealer returns a sealer that uses the current cluster key of a keyring.
func NewSealer(ring *Keyring) *Sealer { return &Sealer{ring} }

// Seal writes the format, the length of the data key's ID, the ID, the nonce and AES-256-GCM. The
// nonce is random: NIST SP 800-38D allows 2³² of them for each data key.
const sealFormat = 1

// Seal encrypts a secret with the newest data key of the view. It can only be decrypted with the
// same name. Errors: [ErrNoKey] if the catalog has no data key yet; the leader creates the first
// one.
func (s *Sealer) Seal(view *catalog.View, name string, plain []byte) (sealed []byte, err error) {
	dk := newestDataKey(view)
	if dk == nil {
		return nil, fmt.Errorf("encrypt %q: %w: the cluster has no encryption key yet; try again when it has a leader", name, ErrNoKey)
	}
	aead, err := s.open(dk)
	if err != nil {
		return nil, fmt.Errorf("encrypt %q: %w", name, err)
	}
	if len(dk.ID) > 255 {
		return nil, fmt.Errorf("encrypt %q: %w: the ID of the data key is too long", name, ErrNoKey)
	}
	head := append([]byte{sealFormat, byte(len(dk.ID))}, dk.ID...)
	return aead.Seal(head, nil, plain, sealData(head, name)), nil
}

// Open decrypts the result of Seal, on any node of the cluster. Errors: [ErrSealed]; [ErrNoKey] if
// the data key is not in the view, or this node doesn't have the generation of the cluster key that
// encrypted it.
func (s *Sealer) Open(view *catalog.View, name string, sealed []byte) ([]byte, error) {
	id, head, rest, err := splitSealed(sealed)
	if err != nil {
		return nil, fmt.Errorf("decrypt %q: %w", name, err)
	}
	dk := view.DataKey(id)
	if dk == nil {
		return nil, fmt.Errorf("decrypt %q: %w: data key %q is not in the catalog", name, ErrNoKey, id)
	}
	aead, err := s.open(dk)
	if err != nil {
		return nil, fmt.Errorf("decrypt %q: %w", name, err)
	}
	plain, err := aead.Open(nil, nil, rest, sealData(head, name))
	if err != nil {
		return nil, fmt.Errorf("decrypt %q: %w: it is damaged, or was encrypted under another name", name, ErrSealed)
	}
	return plain, nil
}

// splitSealed parses the result of Seal.
func splitSealed(sealed []byte) (id string, head, rest []byte, err error) {
	switch {
	case len(sealed) < 2 || len(sealed) < 2+int(sealed[1])+gcmOverhead:
		return "", nil, nil, fmt.Errorf("%w: it is truncated", ErrSealed)
	case sealed[0] != sealFormat:
		return "", nil, nil, fmt.Errorf("%w: it has format %d, but this version reads %d", ErrSealed, sealed[0], sealFormat)
	}
	n := 2 + int(sealed[1])
	return string(sealed[2:n]), sealed[:n], sealed[n:], nil
}

func sealData(head []byte, name string) []byte {
	return appendAll([]byte("tallygate sealed"), head, []byte(name))
}

// newestDataKey returns the latest data key. Its ID is a UUIDv7, which sorts by time.
func newestDataKey(view *catalog.View) (newest *catalog.DataKey) {
	for dk := range view.DataKeys() {
		newest = dk
	}
	return newest
}

// NewDataKey creates a data key for the catalog, encrypted with the current generation of the
// cluster key.
func (s *Sealer) NewDataKey() *catalog.DataKey {
	secret := make([]byte, 32)
	rand.Read(secret)
	dk := &catalog.DataKey{ID: catalog.NewID()}
	wrapDataKey(s.ring.Key(), dk, secret)
	return dk
}

func wrapDataKey(k *Key, dk *catalog.DataKey, secret []byte) {
	dk.Wrapped, dk.KeyGeneration = k.Wrap(purposeDataKey+dk.ID, secret), k.Generation()
}

func unwrapDataKey(k *Key, dk *catalog.DataKey) ([]byte, error) {
	secret, err := k.Unwrap(purposeDataKey+dk.ID, dk.Wrapped)
	if err == nil && len(secret) != 32 {
		err = fmt.Errorf("%w: it is not a key", ErrSealed)
	}
	if err != nil {
		return nil, fmt.Errorf("data key %s: %w", dk.ID, err)
	}
	return secret, nil
}

// Rewrap returns the operations that encrypt the view's data keys with the current generation of
// the cluster key, for a rotation. They contain each data key, with a precondition on its version,
// and a new data key for future secrets, which holders of the old cluster key have never seen. If
// nothing has to be changed, it returns none. Errors: [ErrNoKey], [ErrSealed], for each data key
// that can't be decrypted, together with the operations for the others.
func (s *Sealer) Rewrap(view *catalog.View) ([]catalog.Op, error) {
	k := s.ring.Key()
	var ops []catalog.Op
	var errs []error
	for dk := range view.DataKeys() {
		if generation, err := wrappedBy(dk.Wrapped); err == nil && generation == k.Generation() {
			continue
		}
		secret, err := unwrapDataKey(k, dk)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		next := *dk
		wrapDataKey(k, &next, secret)
		ops = append(ops, catalog.Op{DataKey: &next, IfVersion: &dk.Version})
	}
	if len(ops) > 0 {
		ops = append(ops, catalog.Op{DataKey: s.NewDataKey()})
	}
	if len(errs) > 0 {
		return ops, fmt.Errorf("encrypt the data keys with the new cluster key: %w", errors.Join(errs...))
	}
	return ops, nil
}

// open decrypts a data key.
func (s *Sealer) open(dk *catalog.DataKey) (cipher.AEAD, error) {
	secret, err := unwrapDataKey(s.ring.Key(), dk)
	if err != nil {
		return nil, err
	}
	return newGCM(secret), nil
}

// ClusterID returns the ID of the sealer's cluster.
func (s *Sealer) ClusterID() string { return s.ring.Key().ClusterID }

// SealedBy returns the ID of the data key that encrypted the result of [Sealer.Seal]. Errors:
// [ErrSealed].
func SealedBy(sealed []byte) (dataKeyID string, err error) {
	id, _, _, err := splitSealed(sealed)
	return id, err
}

// DataKeys returns the unencrypted data keys of the view by ID, for a backup. Errors: [ErrNoKey],
// [ErrSealed].
func (s *Sealer) DataKeys(view *catalog.View) (map[string][]byte, error) {
	return s.ring.Key().DataKeys(view)
}

// DataKeys returns the unencrypted data keys of the view by ID. Errors: [ErrNoKey], [ErrSealed].
func (k *Key) DataKeys(view *catalog.View) (map[string][]byte, error) {
	secrets := make(map[string][]byte)
	for dk := range view.DataKeys() {
		secret, err := unwrapDataKey(k, dk)
		if err != nil {
			return nil, err
		}
		secrets[dk.ID] = secret
	}
	return secrets, nil
}

// WrapDataKey encrypts a result of [Sealer.DataKeys] for this cluster, for a restore.
func (s *Sealer) WrapDataKey(id string, secret []byte) (*catalog.DataKey, error) {
	if len(secret) != 32 {
		return nil, fmt.Errorf("encrypt data key %s: %w: it is not a key", id, ErrSealed)
	}
	dk := &catalog.DataKey{ID: id}
	wrapDataKey(s.ring.Key(), dk, secret)
	return dk, nil
}
