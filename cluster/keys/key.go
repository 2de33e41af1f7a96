package keys

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Key is the cluster key, which only the nodes of a cluster have. A Key is immutable; methods
// that change something return a new one.
type Key struct {
	ClusterID   string
	Generations []Generation // oldest first, at least one; at most [MaxGenerations]

	// Use is the number of the generation for sending and encrypting; zero means the newest.
	// Data from all generations can be decrypted.
	Use int
}

// Generation is one secret of a cluster key.
type Generation struct {
	Number int      // from 1
	Secret [32]byte // random; keys are derived from it
	Pin    [32]byte // SHA-256 of the authority's SubjectPublicKeyInfo (as in RFC 7469)
}

// MaxGenerations is the maximum number of generations of a key. A rotation needs two.
const MaxGenerations = 4

// Labels of HKDF-SHA256 (RFC 5869, "info"). The salt is the cluster's ID. Each use of a key needs
// its own label.
const (
	labelGossip = "tallygate gossip v1"
	labelJoin   = "tallygate join v1"
	labelWrap   = "tallygate wrap v1"
)

// NewCluster creates the key and the authority of a new cluster.
func NewCluster() (*Key, *Authority, error) {
	id, err := uuid.NewRandom()
	if err != nil {
		return nil, nil, fmt.Errorf("create a cluster ID: %w", err)
	}
	k := &Key{ClusterID: id.String()}
	g, a, err := newGeneration(k.ClusterID, 1)
	if err != nil {
		return nil, nil, err
	}
	k.Generations = []Generation{g}
	return k, a, nil
}

func newGeneration(clusterID string, number int) (Generation, *Authority, error) {
	a, err := newAuthority(clusterID, number)
	if err != nil {
		return Generation{}, nil, err
	}
	g := Generation{Number: number, Pin: a.Pin()}
	rand.Read(g.Secret[:]) // never fails (crypto/rand)
	return g, a, nil
}

// Rotate returns the key with an additional generation, and the new generation's authority. The
// current generation stays in use; switch to the new one with [Key.Using], and finish with
// [Key.Only].
func (k *Key) Rotate() (*Key, *Authority, error) {
	g, a, err := newGeneration(k.ClusterID, k.Newest()+1)
	if err != nil {
		return nil, nil, err
	}
	next := &Key{
		ClusterID:   k.ClusterID,
		Generations: append(slices.Clone(k.Generations), g),
		Use:         k.Generation(),
	}
	if len(next.Generations) > MaxGenerations {
		return nil, nil, fmt.Errorf("rotate the cluster key: it already has %d generations; wait for the current rotation to finish", len(k.Generations))
	}
	return next, a, nil
}

// Using returns the key with another generation in use.
func (k *Key) Using(generation int) (*Key, error) {
	if k.generation(generation) == nil {
		return nil, k.noGeneration(generation)
	}
	return &Key{ClusterID: k.ClusterID, Generations: slices.Clone(k.Generations), Use: generation}, nil
}

// Only returns the key with a single generation. It can't decrypt data of the others.
func (k *Key) Only(generation int) (*Key, error) {
	g := k.generation(generation)
	if g == nil {
		return nil, k.noGeneration(generation)
	}
	return &Key{ClusterID: k.ClusterID, Generations: []Generation{*g}}, nil
}

// Generation returns the number of the generation in use.
func (k *Key) Generation() int { return k.active().Number }

// Holds reports whether the key contains a generation.
func (k *Key) Holds(generation int) bool { return k.generation(generation) != nil }

// Pinned reports whether the key pins an authority's public key, and by which generation.
func (k *Key) Pinned(pin [32]byte) (generation int, ok bool) {
	for _, g := range k.Generations {
		if g.Pin == pin {
			return g.Number, true
		}
	}
	return 0, false
}

// Newest returns the number of the newest generation, which may not be in use yet.
func (k *Key) Newest() int { return k.Generations[len(k.Generations)-1].Number }

func (k *Key) active() *Generation {
	if g := k.generation(k.Use); g != nil {
		return g
	}
	return &k.Generations[len(k.Generations)-1]
}

func (k *Key) generation(number int) *Generation {
	for i := range k.Generations {
		if k.Generations[i].Number == number {
			return &k.Generations[i]
		}
	}
	return nil
}

func (k *Key) noGeneration(number int) error {
	numbers := slicesx.Map(k.Generations, func(g Generation) int { return g.Number })
	return fmt.Errorf("%w: generation %d of the cluster key (this node has %v); copy the current key file from another node", ErrNoKey, number, numbers)
}

// check returns an error if the key is invalid.
func (k *Key) check() error {
	switch n := len(k.Generations); {
	case !validClusterID(k.ClusterID):
		return fmt.Errorf("invalid cluster ID %q", k.ClusterID)
	case n == 0:
		return fmt.Errorf("it has no generation")
	case n > MaxGenerations:
		return fmt.Errorf("it has %d generations, but the limit is %d", n, MaxGenerations)
	}
	last := 0
	for _, g := range k.Generations {
		switch {
		case g.Number <= last || g.Number > maxGenerationNumber:
			return fmt.Errorf("generation %d can't follow %d", g.Number, last)
		case g.Secret == [32]byte{}:
			return fmt.Errorf("generation %d has no secret", g.Number)
		}
		last = g.Number
	}
	if k.Use != 0 && k.generation(k.Use) == nil {
		return fmt.Errorf("generation %d is in use but missing", k.Use)
	}
	return nil
}

const maxGenerationNumber = 1 << 30

func (g *Generation) derive(clusterID, label string) []byte {
	key, err := hkdf.Key(sha256.New, g.Secret[:], []byte(clusterID), label, 32)
	if err != nil {
		panic("keys: " + err.Error()) // only for impossible lengths
	}
	return key
}

// Gossip returns the AES-256 keys for gossip: the primary key, which encrypts, and the list of all keys that may decrypt. The
// list starts with the primary key.
func (k *Key) Gossip() (primary []byte, all [][]byte) {
	active := k.active()
	primary = active.derive(k.ClusterID, labelGossip)
	all = [][]byte{primary}
	for _, g := range slices.Backward(k.Generations) {
		if g.Number != active.Number {
			all = append(all, g.derive(k.ClusterID, labelGossip))
		}
	}
	return primary, all
}

// JoinProof proves that the sender of a request has the key. exporter is the connection's
// [JoinExporter], so the proof is invalid on any other connection.
func (k *Key) JoinProof(exporter, request []byte) []byte {
	return k.active().joinProof(k.ClusterID, exporter, request)
}

// VerifyJoinProof reports whether a proof is valid for any generation of the key.
func (k *Key) VerifyJoinProof(exporter, request, proof []byte) bool {
	ok := false
	for i := range k.Generations {
		if hmac.Equal(k.Generations[i].joinProof(k.ClusterID, exporter, request), proof) {
			ok = true
		}
	}
	return ok
}

func (g *Generation) joinProof(clusterID string, exporter, request []byte) []byte {
	mac := hmac.New(sha256.New, g.derive(clusterID, labelJoin))
	// The length separates the two parts.
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(len(exporter))))
	mac.Write(exporter)
	mac.Write(request)
	return mac.Sum(nil)
}

// Wrap writes the format, the generation (big endian), the nonce and AES-256-GCM. The nonce is random: NIST SP 800-38D allows 2³²
// of them for each key, and this key encrypts only a few values.
const (
	wrapFormat  = 1
	wrapHead    = 1 + 4
	gcmOverhead = 12 + 16 // nonce and tag
)

// Wrap encrypts data (mostly keys) with the generation in use. Nodes of the same cluster can
// decrypt it, with the same purpose.
func (k *Key) Wrap(purpose string, plain []byte) []byte {
	g := k.active()
	head := binary.BigEndian.AppendUint32([]byte{wrapFormat}, uint32(g.Number))
	return newGCM(g.derive(k.ClusterID, labelWrap)).Seal(head, nil, plain, k.wrapData(head, purpose))
}

// Unwrap decrypts the result of Wrap. Errors: [ErrNoKey] if the key doesn't have the generation,
// [ErrSealed].
func (k *Key) Unwrap(purpose string, sealed []byte) ([]byte, error) {
	generation, err := wrappedBy(sealed)
	if err != nil {
		return nil, err
	}
	g := k.generation(generation)
	if g == nil {
		return nil, k.noGeneration(generation)
	}
	head, rest := sealed[:wrapHead], sealed[wrapHead:]
	plain, err := newGCM(g.derive(k.ClusterID, labelWrap)).Open(nil, nil, rest, k.wrapData(head, purpose))
	if err != nil {
		return nil, fmt.Errorf("%w: it is damaged, or was not encrypted for %q of cluster %s", ErrSealed, purpose, k.ClusterID)
	}
	return plain, nil
}

// wrappedBy returns the generation that encrypted data.
func wrappedBy(sealed []byte) (int, error) {
	switch {
	case len(sealed) < wrapHead+gcmOverhead:
		return 0, fmt.Errorf("%w: it is truncated", ErrSealed)
	case sealed[0] != wrapFormat:
		return 0, fmt.Errorf("%w: it has format %d, but this version reads %d", ErrSealed, sealed[0], wrapFormat)
	}
	return int(binary.BigEndian.Uint32(sealed[1:wrapHead])), nil
}

func (k *Key) wrapData(head []byte, purpose string) []byte {
	return appendAll([]byte("tallygate wrapped"), head, []byte(k.ClusterID), []byte(purpose))
}

// appendAll appends each part with its length, so that different parts never result in the same
// bytes.
func appendAll(b []byte, parts ...[]byte) []byte {
	for _, p := range parts {
		b = binary.BigEndian.AppendUint32(b, uint32(len(p)))
		b = append(b, p...)
	}
	return b
}

// splitAll returns the parts that appendAll appended to an empty slice.
func splitAll(b []byte) ([][]byte, error) {
	var parts [][]byte
	for len(b) > 0 {
		if len(b) < 4 {
			return nil, errCutShort
		}
		n := binary.BigEndian.Uint32(b)
		b = b[4:]
		if uint64(n) > uint64(len(b)) {
			return nil, errCutShort
		}
		parts = append(parts, b[:n:n])
		b = b[n:]
	}
	return parts, nil
}

var errCutShort = errors.New("it is truncated")

// newGCM returns AES-256-GCM, which puts a random nonce before the encrypted data. The key must
// have 32 bytes.
func newGCM(key []byte) cipher.AEAD {
	block, err := aes.NewCipher(key)
	if err != nil {
		panic("keys: " + err.Error())
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic("keys: " + err.Error())
	}
	return aead
}

// SealNext encrypts the next cluster key for holders of this one (catalog.KeyRotation).
func (k *Key) SealNext(next *Key) []byte { return k.Wrap(purposeNext, next.encode()) }

// OpenNext decrypts the result of SealNext. Errors: [ErrNoKey], [ErrSealed], [ErrOtherCluster].
func (k *Key) OpenNext(sealed []byte) (*Key, error) {
	b, err := k.Unwrap(purposeNext, sealed)
	if err != nil {
		return nil, fmt.Errorf("decrypt the next cluster key: %w", err)
	}
	next, err := ParseKey(b)
	if err != nil {
		return nil, fmt.Errorf("decrypt the next cluster key: %w: %w", ErrSealed, err)
	}
	if next.ClusterID != k.ClusterID {
		return nil, fmt.Errorf("decrypt the next cluster key: %w: %s, but this is %s", ErrOtherCluster, next.ClusterID, k.ClusterID)
	}
	return next, nil
}

const (
	purposeNext      = "next cluster key"
	purposeAuthority = "authority"
	purposeDataKey   = "data key " // followed by the data key's ID
)
