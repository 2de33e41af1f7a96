package catalog

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"iter"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// A snapshot is a stream:
//
//	magic, format          8 bytes, one byte
//	record*                number of the record's table (one byte), length (uvarint), CBOR
//	end                    one zero byte
//	checksum               SHA-256 of everything before it
//
// The first record is the header. The objects follow by kind, in the order of kinds, then the
// remembered command IDs and the audit log. Derived data (the indexes, the uses of domain
// names) is rebuilt when a snapshot is read.
const (
	snapshotMagic  = "tgcatlog"
	snapshotFormat = 1

	recordEnd     = 0
	recordHeader  = 1
	recordApplied = 2
	recordAudit   = 3
	recordObject  = 16 // plus the kind's number

	// maxRecordBytes limits how much memory is allocated for a damaged length. No object is larger
	// than a command.
	maxRecordBytes = MaxCommandBytes
)

// snapshotHeader identifies the state in a snapshot.
type snapshotHeader struct {
	Version uint64   `json:"version"`
	Digest  []byte   `json:"digest"`
	Counts  []uint64 `json:"counts"` // of objects, by the number of their kind
}

type snapshotApplied struct {
	ID      string `json:"id"`
	Version uint64 `json:"version"`
}

// WriteSnapshot writes the view for [Store.Restore]. Its memory use doesn't depend on the size of
// the catalog. The same state always results in the same bytes.
func (v *View) WriteSnapshot(w io.Writer) error {
	sw := &snapshotWriter{out: bufio.NewWriterSize(w, 256<<10), hash: sha256.New()}
	sw.write([]byte(snapshotMagic))
	sw.write([]byte{snapshotFormat})
	sw.record(recordHeader, v.snapshotHeader())

	for number, kind := range kinds {
		for obj := range v.objects(kind) {
			if sw.err != nil {
				break
			}
			sw.record(recordObject+byte(number), obj)
		}
	}

	for a := range v.remembered.at(v.version) {
		sw.record(recordApplied, snapshotApplied{ID: a.id, Version: a.version})
	}
	for e := range v.AuditAfter(0) {
		if sw.err != nil {
			break
		}
		sw.record(recordAudit, e)
	}

	sw.write([]byte{recordEnd})
	if err := sw.finish(); err != nil {
		return fmt.Errorf("write catalog snapshot: %w", err)
	}
	return nil
}

func (v *View) snapshotHeader() snapshotHeader {
	header := snapshotHeader{Version: v.version, Digest: v.digest[:]}
	for number, n := range v.counts {
		restIsNewAndUnused := number >= kindIndex(KindAddress) && slices.Max(v.counts[number:]) == 0
		if restIsNewAndUnused {
			break // keep the snapshot identical to one written by a release without these kinds
		}
		header.Counts = append(header.Counts, uint64(n))
	}
	return header
}

// snapshotWriter keeps the first error, so that callers only check once.
type snapshotWriter struct {
	out  *bufio.Writer
	hash hash.Hash
	buf  bytes.Buffer
	err  error
}

func (sw *snapshotWriter) write(b []byte) {
	if sw.err != nil {
		return
	}
	sw.hash.Write(b)
	_, sw.err = sw.out.Write(b)
}

func (sw *snapshotWriter) record(number byte, value any) {
	if sw.err != nil {
		return
	}

	sw.buf.Reset()
	sw.err = encoding.MarshalToBuffer(value, &sw.buf)
	if sw.err != nil {
		return
	}

	head := binary.AppendUvarint([]byte{number}, uint64(sw.buf.Len()))
	sw.write(head)
	sw.write(sw.buf.Bytes())
}

// finish writes the checksum, flushes the output, and returns the first error.
func (sw *snapshotWriter) finish() error {
	if sw.err != nil {
		return sw.err
	}

	if _, err := sw.out.Write(sw.hash.Sum(nil)); err != nil {
		return err
	}
	return sw.out.Flush()
}

// objects returns all objects of a kind. Packages are ordered by name, so that one of the indexes
// is filled in order when they are read.
func (v *View) objects(kind Kind) iter.Seq[object] {
	by := byID
	if kind == KindPackage {
		by = byName
	}
	return v.db.walk(kind, by, "", "")
}

// readSnapshot reads the result of WriteSnapshot.
func readSnapshot(r io.Reader) (*View, error) {
	sr := &snapshotReader{in: bufio.NewReaderSize(r, 256<<10), hash: sha256.New()}
	start, err := sr.take(len(snapshotMagic) + 1)
	if err != nil {
		return nil, err
	}

	magic, format := string(start[:len(snapshotMagic)]), start[len(snapshotMagic)]
	if magic != snapshotMagic {
		return nil, fmt.Errorf("%w: it is not a catalog snapshot", ErrSnapshotDamaged)
	}
	if format > snapshotFormat {
		return nil, fmt.Errorf("%w: format %d, but this version reads up to %d", ErrSnapshotFormat, format, snapshotFormat)
	}

	l := newLoader()
	if err := sr.records(l.load); err != nil {
		return nil, err
	}

	v, err := l.finish()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshotDamaged, err)
	}
	return v, nil
}

type snapshotReader struct {
	in   *bufio.Reader
	hash hash.Hash
	buf  []byte // for records larger than the buffer of in
}

func readError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: it is truncated", ErrSnapshotDamaged)
	}
	return fmt.Errorf("read catalog snapshot: %w", err)
}

// errUnknownRecord is returned for a kind of record that only newer versions know.
var errUnknownRecord = errors.New("an unknown record")

// isFromNewerVersion reports whether a record couldn't be loaded because its kind or a field is unknown.
func isFromNewerVersion(err error) bool {
	_, unknownField := errors.AsType[*cbor.UnknownFieldError](err)
	return unknownField || errors.Is(err, errUnknownRecord)
}

// records reads all records and the checksum. The bytes passed to load are overwritten by the next
// record.
func (sr *snapshotReader) records(load func(number byte, body []byte) error) error {
	var newer error // set if a newer version wrote a record; returned only if the checksum is correct
	for {
		number, body, err := sr.record()
		if err != nil {
			return err
		}
		if number == recordEnd {
			break
		}
		if newer != nil {
			continue
		}

		err = load(number, body)
		if isFromNewerVersion(err) {
			newer = err
		} else if err != nil {
			return fmt.Errorf("%w: %w", ErrSnapshotDamaged, err)
		}
	}

	if err := sr.verifyChecksum(); err != nil {
		return err
	}
	if newer != nil {
		return fmt.Errorf("%w: %w", ErrSnapshotFormat, newer)
	}
	return nil
}

// verifyChecksum reads the stored checksum, and compares it with the hash of all bytes before it.
func (sr *snapshotReader) verifyChecksum() error {
	var stored [sha256.Size]byte
	if _, err := io.ReadFull(sr.in, stored[:]); err != nil {
		return readError(err)
	}

	if !bytes.Equal(sr.hash.Sum(nil), stored[:]) {
		return fmt.Errorf("%w: wrong checksum", ErrSnapshotDamaged)
	}
	return nil
}

// record reads a record, or the end.
func (sr *snapshotReader) record() (number byte, body []byte, err error) {
	head, err := sr.in.Peek(1 + binary.MaxVarintLen64) // an intact snapshot has enough bytes left, because the checksum follows
	switch {
	case len(head) == 0:
		return 0, nil, readError(err)
	case head[0] == recordEnd:
		_, err := sr.take(1)
		return recordEnd, nil, err
	}

	size, n := binary.Uvarint(head[1:])
	switch {
	case n == 0 && err != nil:
		return 0, nil, readError(err)
	case n <= 0:
		return 0, nil, fmt.Errorf("%w: invalid length", ErrSnapshotDamaged)
	case size > maxRecordBytes:
		return 0, nil, fmt.Errorf("%w: a record of %d bytes", ErrSnapshotDamaged, size)
	}

	number = head[0]
	all, err := sr.take(1 + n + int(size))
	if err != nil {
		return 0, nil, err
	}
	return number, all[1+n:], nil
}

// take reads n bytes, which are valid until the next call, and adds them to the checksum. It returns [ErrSnapshotDamaged] if the
// stream ends too early, and other errors unchanged.
func (sr *snapshotReader) take(n int) ([]byte, error) {
	if n <= sr.in.Size() {
		b, err := sr.in.Peek(n)
		if err != nil {
			return nil, readError(err)
		}
		sr.hash.Write(b)
		_, err = sr.in.Discard(n)
		return b, err
	}

	sr.buf = sr.buf[:0]
	for len(sr.buf) < n { // allocate memory only as data arrives, because a damaged length may be far too large
		part, err := sr.take(min(sr.in.Size(), n-len(sr.buf)))
		if err != nil {
			return nil, err
		}
		sr.buf = append(sr.buf, part...)
	}
	return sr.buf, nil
}

// loader adds the records of a snapshot to an empty database.
type loader struct {
	db       *database
	header   *snapshotHeader
	counts   [len(kinds)]int
	lastKind int            // of the previous object; they are in order
	uses     map[string]int // as in database
	audit    []*AuditEntry

	remembered     remembered
	lastRemembered uint64 // version of the latest remembered command
}

func newLoader() *loader {
	return &loader{db: newDatabase(), uses: make(map[string]int)}
}

// load adds a record.
func (l *loader) load(number byte, body []byte) error {
	isFirst, isHeader := l.header == nil, number == recordHeader
	if isFirst != isHeader {
		return errors.New("the header isn't the first record")
	}

	switch {
	case number == recordHeader:
		return l.loadHeader(body)
	case number == recordApplied:
		return l.loadApplied(body)
	case number == recordAudit:
		return l.loadAuditEntry(body)
	case number >= recordObject && int(number-recordObject) < len(kinds):
		return l.loadObject(int(number-recordObject), body)
	}
	return fmt.Errorf("%w, number %d", errUnknownRecord, number)
}

func (l *loader) loadHeader(body []byte) error {
	l.header = new(snapshotHeader)
	if err := decoding.Unmarshal(body, l.header); err != nil {
		return err
	}

	if len(l.header.Digest) != sha256.Size {
		return errors.New("a digest of the wrong length")
	}
	return nil
}

func (l *loader) loadApplied(body []byte) error {
	var a snapshotApplied
	if err := decoding.Unmarshal(body, &a); err != nil {
		return err
	}

	inOrder := l.lastRemembered < a.Version && a.Version <= l.header.Version
	if a.ID == "" || !inOrder {
		return errors.New("an invalid remembered command")
	}

	l.lastRemembered = a.Version
	l.remembered = l.remembered.add(applied{id: a.ID, version: a.Version})
	return nil
}

func (l *loader) loadAuditEntry(body []byte) error {
	e := new(AuditEntry)
	if err := decoding.Unmarshal(body, e); err != nil {
		return err
	}

	inOrder := len(l.audit) == 0 || e.Number == l.audit[len(l.audit)-1].Number+1
	if e.Number == 0 || !inOrder {
		return errors.New("an audit log with gaps")
	}

	l.audit = append(l.audit, e)
	return nil
}

// loadObject adds an object to the indexes of its kind. number is the kind's position in kinds.
func (l *loader) loadObject(number int, body []byte) error {
	if number < l.lastKind {
		return errors.New("kinds out of order")
	}
	l.lastKind = number

	obj := newObject(kinds[number])
	if err := decoding.Unmarshal(body, obj); err != nil {
		return err
	}
	if obj.id() == "" {
		return fmt.Errorf("a %s without an ID", kinds[number])
	}

	l.counts[number]++
	for _, key := range obj.attached() {
		l.uses[key]++
	}
	for i, t := range l.db.tables[number] {
		var room [1]string
		for _, key := range schema[number][i].keysOf(obj, room[:0]) {
			if !t.PushBack(key, obj) { // which needs no search, but takes only keys in ascending order
				t.Set(key, obj)
			}
		}
	}
	return nil
}

// finish compares the loaded objects with the header, and returns the view.
func (l *loader) finish() (*View, error) {
	if l.header == nil {
		return nil, errors.New("no header")
	}

	for i, n := range l.counts {
		var expected uint64
		if i < len(l.header.Counts) {
			expected = l.header.Counts[i]
		}
		if uint64(n) != expected {
			return nil, fmt.Errorf("%d objects of kind %s, not %d", n, kinds[i], expected)
		}
		if l.db.tables[i][0].Len() != n {
			return nil, fmt.Errorf("two objects of kind %s with the same ID", kinds[i])
		}
	}

	for key, n := range l.uses {
		l.db.use(key, n)
	}
	l.db.freeze()

	v := &View{db: l.db, version: l.header.Version, digest: [32]byte(l.header.Digest), counts: l.counts, remembered: l.remembered}
	if len(l.audit) > 0 {
		v.audit.first = l.audit[0].Number
		v.audit = v.audit.append(l.audit)
	}
	return v, nil
}
