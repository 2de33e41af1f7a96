package event

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"
)

// The encoding of a batch:
//
//	batch  = version:byte count:uvarint { length:uvarint event }
//	event  = present:uvarint { field }
//	field  = string: length:uvarint bytes | time: varint, microseconds since 1970
//	       | identifier: 16 bytes | number: uvarint | coordinates: 2 × 8 bytes
//	       | variables: count:uvarint { name:string value:string }
//
// The bit mask "present" has one bit for each field. Only fields with a value follow, in the order of their bits. A new field
// gets the next free bit: older readers skip the rest of an event, and newer readers find the bit unset in older batches. Bits
// are never reused. The version only changes if older readers must not read the batch. Packed batches have version 2; see
// [AppendPacked].
const encodingVersion = 1

// Limits of the encoding. [AppendBatch] truncates events to them, so that clients can't cause large
// events.
const (
	// MaxString is the length of the longest string, in bytes. Longer ones are truncated between
	// characters. Most servers reject longer request lines.
	MaxString = 8 << 10
	// MaxVariables is the largest number of variables of an event.
	MaxVariables = 256
	// MaxVariableBytes limits the total size of an event's variables. The first variable that doesn't fit is omitted, and so are
	// all later variables.
	MaxVariableBytes = 64 << 10
	// MaxEventBytes is the maximum size of an encoded event: its texts, its variables, and room for lengths and numbers.
	MaxEventBytes = textFields*MaxString + MaxVariableBytes + 8<<10
	// MaxBatchEvents is the largest number of events in a batch.
	MaxBatchEvents = 1 << 16
	// MaxBatchBytes is the size of the largest batch that [DecodeBatch] accepts.
	MaxBatchBytes = 32 << 20
)

// ErrEncoding is returned by [DecodeBatch] for data that isn't a batch, and ErrVersion for a batch
// with a newer, unknown encoding.
var (
	ErrEncoding = errors.New("not a batch of events")
	ErrVersion  = errors.New("batch of events in an unknown encoding")
)

// The bits of the fields that aren't strings. Strings follow from bitStrings on
// in the order of [Event.texts].
const (
	bitID = iota
	bitTime
	bitSource
	bitEndpoint
	bitCoordinates
	bitASN
	bitFlags
	bitStatus
	bitVariables
	bitStrings
)

const (
	flagBot = 1 << iota
	flagCountable
)

// textFields is the length of [Event.texts].
const textFields = 39

// texts returns the string fields in the order of their bits. Only append new ones.
func (e *Event) texts() [textFields]*string {
	return [textFields]*string{
		&e.Type, &e.Owner, &e.PackageID, &e.Package, &e.PackageType, &e.PixelID, &e.Pixel,
		&e.Domain, &e.Path, &e.Reference, &e.Version, &e.Digest,
		&e.Platform, &e.Arch, &e.Client, &e.ClientVersion, &e.ClientClass, &e.UserAgent, &e.Referer, &e.Page,
		&e.Country, &e.State, &e.City, &e.NetworkType, &e.Company, &e.CompanyDomain, &e.Confidence,
		&e.OriginHost, &e.Node, &e.Region, &e.UniqueID, &e.NetworkOwner, &e.Sender, &e.Uncounted,
		&e.NetworkSource, &e.Exclusion, &e.ImportID, &e.Imported, &e.ImportRecord,
	}
}

// releasedTextFields is how many of [Event.texts] the previous release knows.
const releasedTextFields = 39

// Restrict clears the fields that the previous release doesn't know, so that analytics nodes store identical rows even if
// they run different releases.
func (e *Event) Restrict() {
	texts := e.texts()
	for _, text := range texts[releasedTextFields:] {
		*text = ""
	}
}

// AppendBatch appends the encoded events to dst. Times are truncated to microseconds. It panics if
// there are more than [MaxBatchEvents] events.
func AppendBatch(dst []byte, events []*Event) []byte {
	at := len(dst)
	dst = BeginBatch(dst)
	for _, e := range events {
		dst = AppendEvent(dst, e)
	}
	EndBatch(dst[at:], len(events))
	return dst
}

// BeginBatch appends the header of a batch, for callers that add single events with [AppendEvent]
// and complete the batch with [EndBatch].
func BeginBatch(dst []byte) []byte { return append(dst, encodingVersion, 0, 0, 0) }

// headBytes is the size of the header that [BeginBatch] appends.
const headBytes = 4

// EndBatch writes the number of events into the header of a batch. It may be called again after
// adding more events. It panics if there are more than [MaxBatchEvents].
func EndBatch(batch []byte, events int) {
	if events > MaxBatchEvents {
		panic("event: batch too large")
	}
	putLength(batch[1:headBytes], events)
}

// AppendEvent appends the length of an encoded event, and the event, as in a batch.
func AppendEvent(dst []byte, e *Event) []byte {
	at := len(dst)
	dst = append(dst, 0, 0, 0)
	dst = appendEvent(dst, e)
	putLength(dst[at:at+3], len(dst)-at-3)
	return dst
}

// putLength writes a uvarint that is padded to three bytes with continuation bits, so that space
// can be reserved before the length is known.
func putLength(b []byte, n int) {
	b[0], b[1], b[2] = byte(n)|0x80, byte(n>>7)|0x80, byte(n>>14)
}

// appendEvent appends the encoding of one event without its length.
func appendEvent(dst []byte, e *Event) []byte {
	texts := e.texts()
	var present uint64
	set := func(bit int, is bool) {
		if is {
			present |= 1 << bit
		}
	}
	set(bitID, e.ID != [16]byte{})
	set(bitTime, !e.Time.IsZero())
	set(bitSource, e.SourceID != [16]byte{})
	set(bitEndpoint, e.EndpointID != [16]byte{})
	set(bitCoordinates, e.Latitude != 0 || e.Longitude != 0)
	set(bitASN, e.ASN != 0)
	set(bitFlags, e.Bot || e.Countable)
	set(bitStatus, e.Status > 0)
	set(bitVariables, len(e.Variables) > 0)
	for i, text := range texts {
		set(bitStrings+i, *text != "")
	}

	dst = binary.AppendUvarint(dst, present)
	if e.ID != [16]byte{} {
		dst = append(dst, e.ID[:]...)
	}
	if !e.Time.IsZero() {
		dst = binary.AppendVarint(dst, e.Time.UnixMicro())
	}
	if e.SourceID != [16]byte{} {
		dst = append(dst, e.SourceID[:]...)
	}
	if e.EndpointID != [16]byte{} {
		dst = append(dst, e.EndpointID[:]...)
	}
	if e.Latitude != 0 || e.Longitude != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(e.Latitude))
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(e.Longitude))
	}
	if e.ASN != 0 {
		dst = binary.AppendUvarint(dst, uint64(e.ASN))
	}
	if e.Bot || e.Countable {
		var flags uint64
		if e.Bot {
			flags |= flagBot
		}
		if e.Countable {
			flags |= flagCountable
		}
		dst = binary.AppendUvarint(dst, flags)
	}
	if e.Status > 0 {
		dst = binary.AppendUvarint(dst, uint64(e.Status))
	}
	if len(e.Variables) > 0 {
		dst = appendVariables(dst, e.Variables)
	}
	for _, text := range texts {
		if *text != "" {
			dst = appendString(dst, *text)
		}
	}
	return dst
}

func appendString(dst []byte, s string) []byte {
	s = clip(s, MaxString)
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

func appendVariables(dst []byte, variables []Variable) []byte {
	n, size := 0, 0
	for _, v := range variables {
		size += len(clip(v.Name, MaxString)) + len(clip(v.Value, MaxString))
		if n == MaxVariables || size > MaxVariableBytes {
			break
		}
		n++
	}
	dst = binary.AppendUvarint(dst, uint64(n))
	for _, v := range variables[:n] {
		dst = appendString(dst, v.Name)
		dst = appendString(dst, v.Value)
	}
	return dst
}

// DecodeBatch decodes the output of [AppendBatch], even if another version of the program wrote it. The events don't refer to b.
// The error is [ErrEncoding] or [ErrVersion].
func DecodeBatch(b []byte) ([]*Event, error) {
	if len(b) == 0 || len(b) > MaxBatchBytes {
		return nil, fmt.Errorf("%w: %d bytes", ErrEncoding, len(b))
	}
	if b[0] != encodingVersion {
		return nil, fmt.Errorf("%w: version %d", ErrVersion, b[0])
	}
	// One copy of the batch backs all strings of its events.
	d := decoder{bytes: b[1:], text: string(b[1:])}
	count := d.uvarint()
	// An event takes at least two bytes. Checking the count against the input's size keeps a corrupt count from causing a huge
	// allocation.
	if d.failed || count > MaxBatchEvents || count > uint64(len(d.bytes)/2+1) {
		return nil, fmt.Errorf("%w: count", ErrEncoding)
	}
	events := make([]*Event, 0, count)
	values := make([]Event, count)
	for i := range values {
		body := d.take(d.uvarint())
		if d.failed || !body.event(&values[i]) {
			return nil, fmt.Errorf("%w: event %d", ErrEncoding, i)
		}
		events = append(events, &values[i])
	}
	if len(d.bytes) != 0 {
		return nil, fmt.Errorf("%w: %d bytes after the last event", ErrEncoding, len(d.bytes))
	}
	return events, nil
}

// decoder reads bytes from the start. After an error, it only returns zero values.
type decoder struct {
	bytes  []byte
	text   string // the same bytes, immutable
	failed bool
}

func (d *decoder) skip(n int) { d.bytes, d.text = d.bytes[n:], d.text[n:] }

func (d *decoder) fail() { d.failed, d.bytes, d.text = true, nil, "" }

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.bytes)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.skip(n)
	return v
}

func (d *decoder) varint() int64 {
	v, n := binary.Varint(d.bytes)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.skip(n)
	return v
}

// take removes and returns the next n bytes.
func (d *decoder) take(n uint64) decoder {
	if n > uint64(len(d.bytes)) {
		d.fail()
		return decoder{failed: true}
	}
	part := decoder{bytes: d.bytes[:n], text: d.text[:n]}
	d.skip(int(n))
	return part
}

func (d *decoder) string() string { part := d.take(d.uvarint()); return part.text }

func (d *decoder) id() (id [16]byte) { part := d.take(16); copy(id[:], part.bytes); return id }

func (d *decoder) float() float64 {
	part := d.take(8)
	if part.failed {
		return 0
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(part.bytes))
}

// event decodes the fields of one event, and reports whether it succeeded. It ignores fields that newer versions have added.
func (d *decoder) event(e *Event) bool {
	present := d.uvarint()
	has := func(bit int) bool { return present&(1<<bit) != 0 }
	if has(bitID) {
		e.ID = d.id()
	}
	if has(bitTime) {
		e.Time = time.UnixMicro(d.varint()).UTC()
	}
	if has(bitSource) {
		e.SourceID = d.id()
	}
	if has(bitEndpoint) {
		e.EndpointID = d.id()
	}
	if has(bitCoordinates) {
		e.Latitude, e.Longitude = d.float(), d.float()
	}
	if has(bitASN) {
		e.ASN = uint32(d.uvarint())
	}
	if has(bitFlags) {
		flags := d.uvarint()
		e.Bot, e.Countable = flags&flagBot != 0, flags&flagCountable != 0
	}
	if has(bitStatus) {
		e.Status = int(int32(d.uvarint()))
	}
	if has(bitVariables) {
		e.Variables = d.variables()
	}
	for i, text := range e.texts() {
		if has(bitStrings + i) {
			*text = d.string()
		}
	}
	return !d.failed
}

func (d *decoder) variables() []Variable {
	n := d.uvarint()
	if n > MaxVariables || n > uint64(len(d.bytes)/2) {
		d.fail()
		return nil
	}
	variables := make([]Variable, n)
	for i := range variables {
		variables[i] = Variable{Name: d.string(), Value: d.string()}
	}
	return variables
}

// Clone returns a copy that shares no memory with a batch, for events that are kept for a long
// time.
func (e *Event) Clone() *Event {
	c := *e
	c.Variables = slices.Clone(e.Variables)
	c.ReplaceTexts(strings.Clone)
	return &c
}

// ReplaceTexts replaces each string in the event, including the names and values of its variables, with the result of f.
func (e *Event) ReplaceTexts(f func(string) string) {
	for _, text := range e.texts() {
		*text = f(*text)
	}
	for i, v := range e.Variables {
		e.Variables[i] = Variable{f(v.Name), f(v.Value)}
	}
}

// Batches are compressed in the spool and in transit, which works well because consecutive events are similar:
//
//	packed = version:byte, the batch as a block of S2
//
// Short batches are not compressed.
const (
	packedVersion = 2
	minPacked     = 512 // bytes
)

// AppendPacked appends a batch to dst, and compresses it unless it is short.
func AppendPacked(dst, batch []byte) []byte {
	if len(batch) < minPacked {
		return append(dst, batch...)
	}
	at := len(dst) + 1
	dst = slices.Grow(append(dst, packedVersion), s2.MaxEncodedLen(len(batch)))
	return dst[:at+len(s2.Encode(dst[at:cap(dst)], batch))] //nolint:staticcheck // spools and the previous release have S2, not its successor
}

// AppendUnpacked reverses [AppendPacked]: it appends the uncompressed batch to dst, ready for [DecodeBatch]. It returns
// [ErrEncoding] for data that starts like a packed batch but isn't one.
func AppendUnpacked(dst, packed []byte) ([]byte, error) {
	if len(packed) == 0 || packed[0] != packedVersion {
		return append(dst, packed...), nil
	}
	n, err := s2.DecodedLen(packed[1:])
	if err == nil && n > MaxBatchBytes {
		err = fmt.Errorf("%d bytes", n)
	}
	if err != nil {
		return dst, fmt.Errorf("%w: %w", ErrEncoding, err)
	}
	at := len(dst)
	dst = slices.Grow(dst, n)
	if _, err := s2.Decode(dst[at:at+n], packed[1:]); err != nil {
		return dst, fmt.Errorf("%w: %w", ErrEncoding, err)
	}
	return dst[:at+n], nil
}
