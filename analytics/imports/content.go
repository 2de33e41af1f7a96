package imports

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
	"slices"
)

// A file's key is the hash of its content. A body that arrives without a key gets the same key, but only at its end. If an
// earlier import began with the same record, the key is needed first, so the run ends with a [NeedsKeyError].

// ContentHash computes a [ContentKey].
type ContentHash struct{ hash.Hash }

// NewContentHash returns the hash of an empty body.
func NewContentHash() ContentHash { return ContentHash{sha256.New()} }

// Key returns the key of what was written.
func (h ContentHash) Key() string { return ContentKey + hex.EncodeToString(h.Sum(nil)) }

// ContentKeys returns the key of a whole text, and [Request.Continues] for its beginnings of the given sizes.
func ContentKeys(r io.Reader, sizes []int64) (key string, beginnings []string, err error) {
	h, in, at := NewContentHash(), bufio.NewReaderSize(r, 64<<10), int64(0)
	for _, size := range slices.Compact(slices.Sorted(slices.Values(sizes))) {
		if size == 0 { // unknown
			continue
		}
		if _, err := io.CopyN(h, in, size-at-1); err != nil {
			break
		}
		edge, _ := in.Peek(2) // the last byte, and the one that follows
		if len(edge) < 2 {
			break
		}
		h.Write(edge[:1])
		_, _ = in.Discard(1)
		at = size
		cut := ""
		if edge[0] != '\n' && edge[1] != '\n' && edge[1] != '\r' {
			cut = CutLine
		}
		beginnings = append(beginnings, h.Key()+cut)
	}
	_, err = io.Copy(h, in)
	return h.Key(), beginnings, err
}

// NeedsKeyError is returned for a body without a key that may repeat a finished import, or begin with one. Nothing was stored.
// The caller must run the import again, with the [ContentKeys] of the body.
type NeedsKeyError struct {
	Sizes []int64 // of the bodies of those imports
}

func (*NeedsKeyError) Error() string { return "the body begins like that of a finished import" }

// Unwrap makes the client send the body again, if the caller can't.
func (*NeedsKeyError) Unwrap() error { return ErrRunning }

// checkNeedsKey returns a [NeedsKeyError] if the run has no key, and one of the imports has finished under one, or if
// it is a pipe that may repeat lines.
func (r *run) checkNeedsKey(all knownImports) error {
	if r.q.ContentKey == nil {
		return nil
	}

	var sizes []int64
	for _, i := range all {
		if i.Status == Done && i.hasKey() {
			sizes, r.conflict = append(sizes, i.Size), i.ID
		}
	}
	if sizes == nil && !r.mayRepeatLines() {
		return nil
	}

	for _, i := range r.undone {
		sizes = append(sizes, i.Size)
	}
	return &NeedsKeyError{sizes}
}
