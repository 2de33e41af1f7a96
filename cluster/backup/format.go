package backup

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"
)

const (
	magic  = "tgbackup"
	format = 1 // of a catalog alone

	maxHeaderBytes = 64 << 10
	maxSealBytes   = 4 << 20 // some 60,000 data keys
	pieceBytes     = 256 << 10
)

// Header describes a backup.
type Header struct {
	ClusterID string    `json:"cluster_id"`
	Version   uint64    `json:"version"` // the catalog's
	Digest    []byte    `json:"digest"`  // the catalog's, 32 bytes
	Created   time.Time `json:"created"` // UTC
	Build     string    `json:"build"`   // the version of Tallygate that wrote it
	Sealed    bool      `json:"sealed"`  // with a passphrase
}

// check returns an error if the header is invalid.
func (h *Header) check() error {
	switch {
	case len(h.Digest) != sha256.Size:
		return fmt.Errorf("%w: its header has no digest", ErrDamaged)
	case !isPrintable(h.ClusterID), !isPrintable(h.Build):
		return fmt.Errorf("%w: its header is not text", ErrDamaged) // it may be shown in a terminal
	}
	return nil
}

// isPrintable reports whether text can be displayed unchanged.
func isPrintable(s string) bool {
	return len(s) <= 255 && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

// purpose binds the seal to the backup that it belongs to.
func (h *Header) purpose() string {
	return fmt.Sprintf("backup of cluster %s at version %d, %s", h.ClusterID, h.Version, hex.EncodeToString(h.Digest))
}

// seal is the part that is encrypted with the passphrase.
type seal struct {
	// Sum is the SHA-256 of the file before the seal. It prevents changes to the catalog by
	// anyone who doesn't know the passphrase.
	Sum      []byte            `json:"sum"`
	DataKeys map[string][]byte `json:"data_keys"` // unencrypted, by ID
	// Attachments are the secrets from outside the catalog, by name; see [Options.Attachments].
	Attachments map[string][]byte `json:"attachments,omitempty"`
}

// The header and the seal are encoded as CBOR, Core Deterministic (RFC 8949, section 4.2.1), like
// the catalog.
func encodeCBOR(v any) ([]byte, error) {
	options := cbor.CoreDetEncOptions()
	options.Time = cbor.TimeRFC3339NanoUTC
	mode, err := options.EncMode()
	if err != nil {
		return nil, err
	}
	return mode.Marshal(v)
}

// decodeCBOR rejects invalid data, but ignores unknown fields. A new field that released versions must not ignore therefore needs a
// new format number.
func decodeCBOR(b []byte, v any) error {
	mode, err := cbor.DecOptions{
		DupMapKey:        cbor.DupMapKeyEnforcedAPF,
		IndefLength:      cbor.IndefLengthForbidden,
		TagsMd:           cbor.TagsForbidden,
		MaxNestedLevels:  4,
		MaxArrayElements: 1 << 10,
		MaxMapPairs:      1 << 16,
	}.DecMode()
	if err != nil {
		return err
	}
	return mode.Unmarshal(b, v)
}

// blockWriter writes a stream as blocks, one for each call of Write.
type blockWriter struct{ w io.Writer }

func (p blockWriter) Write(b []byte) (int, error) {
	written := 0
	for len(b) > 0 {
		n := min(len(b), pieceBytes)
		if err := writeBlock(p.w, b[:n]); err != nil {
			return written, err
		}
		written += n
		b = b[n:]
	}
	return written, nil
}

// writeBlock writes a length and that many bytes.
func writeBlock(w io.Writer, b []byte) error {
	if _, err := w.Write(binary.BigEndian.AppendUint32(nil, uint32(len(b)))); err != nil {
		return err
	}
	_, err := w.Write(b)
	return err
}

// readFull fills b. It returns [ErrDamaged] if the input ends too early, and other errors unchanged.
func readFull(r io.Reader, b []byte) error {
	_, err := io.ReadFull(r, b)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the file is incomplete; copy it again", ErrDamaged)
	}
	return err
}

func readLength(r io.Reader, most int) (int, error) {
	var b [4]byte
	if err := readFull(r, b[:]); err != nil {
		return 0, err
	}
	n := binary.BigEndian.Uint32(b[:])
	if uint64(n) > uint64(most) {
		return 0, fmt.Errorf("%w: a part of %d bytes", ErrDamaged, n)
	}
	return int(n), nil
}

// readBlock reads a block that writeBlock wrote. most is the maximum size in bytes.
func readBlock(r io.Reader, most int) ([]byte, error) {
	n, err := readLength(r, most)
	if err != nil {
		return nil, err
	}
	b := make([]byte, n)
	return b, readFull(r, b)
}

// blockReader reads the blocks of a blockWriter as one stream.
type blockReader struct {
	r    io.Reader
	left int
	end  bool
}

func (j *blockReader) Read(b []byte) (int, error) {
	if j.left == 0 && !j.end {
		n, err := readLength(j.r, pieceBytes)
		if err != nil {
			return 0, err
		}
		j.left, j.end = n, n == 0
	}
	if j.end {
		return 0, io.EOF
	}
	n := min(len(b), j.left)
	if err := readFull(j.r, b[:n]); err != nil {
		return 0, err
	}
	j.left -= n
	return n, nil
}
