package replication

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// A snapshot, on disk and between nodes, consists of a head and the catalog's own snapshot, which
// ends with its SHA-256:
//
//	magic, format   8 bytes, one byte
//	version         8 bytes, big endian
//	digest          32 bytes
//	checksum        CRC-32C of the head so far, 4 bytes, big endian
//	body            see catalog.View.WriteSnapshot
const (
	snapshotMagic  = "tgreplsn"
	snapshotFormat = 1
	snapshotHead   = len(snapshotMagic) + 1 + 8 + 32 + 4
)

// ErrSnapshotDamaged is returned by [ReadSnapshot] if the data is not a complete result of
// [WriteSnapshot].
var ErrSnapshotDamaged = errors.New("replica snapshot is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// WriteSnapshot writes a state, preceded by its version and digest. It doesn't buffer the whole
// snapshot.
func WriteSnapshot(w io.Writer, v *catalog.View) error {
	if _, err := w.Write(fileHead(snapshotMagic, v)); err != nil {
		return fmt.Errorf("write replica snapshot: %w", err)
	}
	return v.WriteSnapshot(w)
}

// fileHead returns the head of a snapshot or a log.
func fileHead(magic string, v *catalog.View) []byte {
	digest := v.Digest()
	head := make([]byte, 0, snapshotHead)
	head = append(head, magic...)
	head = append(head, snapshotFormat)
	head = binary.BigEndian.AppendUint64(head, v.Version())
	head = append(head, digest[:]...)
	return binary.BigEndian.AppendUint32(head, crc32.Checksum(head, castagnoli))
}

// readHead reads the version and digest from a head.
func readHead(magic string, r io.Reader) (version uint64, digest [32]byte, err error) {
	var head [snapshotHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return 0, digest, fmt.Errorf("%w: it is truncated: %w", ErrSnapshotDamaged, io.ErrUnexpectedEOF)
		}
		return 0, digest, fmt.Errorf("read replica snapshot: %w", err)
	}
	sum := snapshotHead - 4
	at := len(magic)
	switch {
	case string(head[:at]) != magic:
		return 0, digest, fmt.Errorf("%w: it is not a replica snapshot", ErrSnapshotDamaged)
	case head[at] != snapshotFormat:
		return 0, digest, fmt.Errorf("%w: format %d, but this version reads %d", catalog.ErrSnapshotFormat, head[at], snapshotFormat)
	case crc32.Checksum(head[:sum], castagnoli) != binary.BigEndian.Uint32(head[sum:]):
		return 0, digest, fmt.Errorf("%w: wrong checksum of its header", ErrSnapshotDamaged)
	}
	return binary.BigEndian.Uint64(head[at+1:]), [32]byte(head[at+9:]), nil
}

// ReadSnapshot reads what [WriteSnapshot] wrote. Errors: [ErrSnapshotDamaged],
// [catalog.ErrSnapshotDamaged], [catalog.ErrSnapshotFormat], and the reader's.
func ReadSnapshot(r io.Reader) (*catalog.View, error) {
	version, digest, err := readHead(snapshotMagic, r)
	if err != nil {
		return nil, err
	}
	store := catalog.NewStore()
	if err := store.Restore(r); err != nil {
		return nil, err
	}
	v := store.View()
	if v.Version() != version || v.Digest() != digest {
		return nil, fmt.Errorf("%w: its header has version %d and its content %d, or their digests differ", ErrSnapshotDamaged, version, v.Version())
	}
	return v, nil
}

// A log file starts like a snapshot, with a different magic number and the version and digest
// of the state from which it continues, followed by deltas in order:
//
//	length     4 bytes, big endian
//	checksum   CRC-32C of the delta, 4 bytes, big endian
//	delta      see Delta.Encode; unsigned if a voter wrote it
const (
	logMagic   = "tgrepllg"
	recordHead = 8
)

// errTorn is returned if the last record of a log is incomplete, for example after a crash.
var errTorn = errors.New("the last record is incomplete")

// appendRecord adds a delta's record.
func appendRecord(b []byte, encoded []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(encoded)))
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(encoded, castagnoli))
	return append(b, encoded...)
}

// readRecord reads the first record of the rest of a log, and returns its size.
func readRecord(rest []byte) (*Delta, int, error) {
	// After a power failure, a file may end with pages that were never written.
	if len(rest) < recordHead || len(bytes.TrimLeft(rest, "\x00")) == 0 {
		return nil, 0, errTorn
	}
	length := binary.BigEndian.Uint32(rest)
	if length == 0 || length > MaxDeltaBytes {
		return nil, 0, fmt.Errorf("a record of %d bytes", length)
	}
	size := recordHead + int(length)
	if size > len(rest) {
		return nil, 0, errTorn
	}
	body := rest[recordHead:size]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(rest[4:]) {
		if size == len(rest) {
			return nil, 0, errTorn
		}
		return nil, 0, errors.New("a wrong checksum")
	}
	delta, err := DecodeDelta(bytes.Clone(body)) // it must not keep the whole log in memory
	return delta, size, err
}
