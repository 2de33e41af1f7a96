package replication

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
)

const (
	// MaxDeltaBytes is the maximum size of an encoded delta.
	MaxDeltaBytes = catalog.MaxCommandBytes + maxHeadBytes
	// maxHeadBytes is the maximum size of a delta without its command.
	maxHeadBytes = 512
)

var (
	// ErrDeltaDamaged is returned for bytes that are not the canonical encoding of a delta.
	ErrDeltaDamaged = errors.New("not a catalog delta")
	// ErrSigner is returned if the signer of a delta is not a voter in the view.
	ErrSigner = errors.New("signer is not a voter")
	// ErrSignature is returned if a signature is not the signer's.
	ErrSignature = errors.New("invalid signature")
)

// Delta is a command that raft committed and the catalog accepted, with the state that it led to.
// It is immutable.
//
// A delta without its command is a head: it announces a version that is too large for gossip.
type Delta struct {
	Version     uint64   // of the catalog after the command
	Digest      [32]byte // of the catalog after the command
	Term        uint64   // of the leader that signed it, or of its raft entry
	Leader      string   // ID of the node that signed it
	Command     []byte   // as encoded by catalog.EncodeCommand; nil in a head
	CommandHash [32]byte // SHA-256 of the command; only in a head
	Signature   []byte   // Ed25519 by Leader's node key; empty unless the leader gossiped it
}

// head returns the delta without its command.
func (d *Delta) head() *Delta {
	h := *d
	h.CommandHash, h.Command = sha256.Sum256(d.Command), nil
	return &h
}

// size returns the approximate length of the encoding.
func (d *Delta) size() int { return len(d.Command) + maxHeadBytes }

// follows reports whether the delta comes directly after view. It checks the version and the digest; the digest also covers all
// earlier commands.
func (d *Delta) follows(view *catalog.View) bool {
	before := view.Digest()
	return d.Version == view.Version()+1 && sha256.Sum256(append(before[:], d.Command...)) == d.Digest
}

// signatureDomain distinguishes these signatures from others by the same key. It ends with the
// number of the format.
const signatureDomain = "tallygate catalog delta 1\x00"

// signingInput is what the leader signs. Each field has a fixed length or is prefixed with its length, so that no
// two deltas have the same input.
func (d *Delta) signingInput(clusterID string) []byte {
	hash := d.CommandHash
	if d.Command != nil {
		hash = sha256.Sum256(d.Command)
	}
	b := []byte(signatureDomain)
	b = binary.BigEndian.AppendUint32(b, uint32(len(clusterID)))
	b = append(b, clusterID...)
	b = binary.BigEndian.AppendUint64(b, d.Version)
	b = append(b, d.Digest[:]...)
	b = binary.BigEndian.AppendUint64(b, d.Term)
	b = binary.BigEndian.AppendUint32(b, uint32(len(d.Leader)))
	b = append(b, d.Leader...)
	return append(b, hash[:]...)
}

// signed returns the delta with the signature of a leader.
func (d *Delta) signed(clusterID, leader string, term uint64, sign func([]byte) []byte) *Delta {
	s := *d
	s.Leader, s.Term = leader, term
	s.Signature = sign(s.signingInput(clusterID))
	return &s
}

// verify checks that a voter of the view signed the delta. The view should be the one before the
// delta. Errors: [ErrSigner], [ErrSignature].
func (d *Delta) verify(clusterID string, view *catalog.View) error {
	n := view.NodeByID(d.Leader)
	switch {
	case n == nil || !n.Voter || n.State != catalog.NodeMember:
		return fmt.Errorf("%w: node %q at version %d", ErrSigner, d.Leader, view.Version())
	case !keys.Verify(n.PublicKey, d.signingInput(clusterID), d.Signature):
		return fmt.Errorf("%w: of node %q for version %d", ErrSignature, d.Leader, d.Version)
	}
	return nil
}

// wire is the encoding of a delta as a CBOR array: Core Deterministic (RFC 8949, section 4.2.1).
type wire struct {
	_         struct{} `cbor:",toarray"`
	Kind      uint8
	Version   uint64
	Digest    []byte
	Term      uint64
	Leader    string
	Body      []byte // the command, or its hash in a head
	Signature []byte
}

// The kinds of encodings.
const (
	wireDelta = 1
	wireHead  = 2
)

var (
	encoding = must(cbor.EncOptions{
		Sort:          cbor.SortBytewiseLexical,
		IndefLength:   cbor.IndefLengthForbidden,
		TagsMd:        cbor.TagsForbidden,
		NilContainers: cbor.NilContainerAsEmpty,
	}.EncMode())
	decoding = must(cbor.DecOptions{
		IndefLength:      cbor.IndefLengthForbidden,
		TagsMd:           cbor.TagsForbidden,
		MaxNestedLevels:  4,
		MaxArrayElements: 16,
		MaxMapPairs:      16,
	}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // the options are constants, so a mistake here fails every test
	}
	return v
}

// Encode returns the canonical encoding.
func (d *Delta) Encode() []byte {
	w := wire{
		Kind: wireDelta, Version: d.Version, Digest: d.Digest[:], Term: d.Term,
		Leader: d.Leader, Body: d.Command, Signature: d.Signature,
	}
	if d.Command == nil {
		w.Kind, w.Body = wireHead, d.CommandHash[:]
	}
	return must(encoding.Marshal(&w))
}

// DecodeDelta reads what [Delta.Encode] wrote. It doesn't check the signature. The delta doesn't
// share memory with b. Errors: [ErrDeltaDamaged].
func DecodeDelta(b []byte) (*Delta, error) {
	damaged := func(format string, args ...any) (*Delta, error) {
		return nil, fmt.Errorf("%w: "+format, append([]any{ErrDeltaDamaged}, args...)...)
	}
	if len(b) > MaxDeltaBytes {
		return damaged("%d bytes", len(b))
	}
	var w wire
	if err := decoding.Unmarshal(b, &w); err != nil {
		return damaged("%w", err)
	}
	switch {
	case w.Version == 0:
		return damaged("no version")
	case len(w.Digest) != sha256.Size:
		return damaged("a digest of %d bytes", len(w.Digest))
	case len(w.Leader) > catalog.MaxIDBytes:
		return damaged("a node id of %d bytes", len(w.Leader))
	case len(w.Signature) != 0 && len(w.Signature) != ed25519.SignatureSize:
		return damaged("a signature of %d bytes", len(w.Signature))
	case w.Kind == wireHead && len(w.Body) != sha256.Size:
		return damaged("a hash of %d bytes", len(w.Body))
	case w.Kind == wireDelta && (len(w.Body) == 0 || len(w.Body) > catalog.MaxCommandBytes):
		return damaged("a command of %d bytes", len(w.Body))
	case w.Kind != wireHead && w.Kind != wireDelta:
		return damaged("kind %d", w.Kind)
	}
	d := &Delta{Version: w.Version, Digest: [32]byte(w.Digest), Term: w.Term, Leader: w.Leader, Signature: w.Signature}
	if w.Kind == wireHead {
		d.CommandHash = [32]byte(w.Body)
	} else {
		d.Command = w.Body
	}
	if !bytes.Equal(d.Encode(), b) {
		return damaged("not in its canonical encoding")
	}
	return d, nil
}
