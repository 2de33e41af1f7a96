package imports

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"sync/atomic"
	"unicode/utf8"

	"github.com/tallygate/tallygate/routing/event"
)

// record is a record of a body. It exists only in memory.
type record struct {
	text []byte
	line int64
	cut  bool              // see [Records.Cut]
	sum  [sha256.Size]byte // hash of the heading, and of all records up to this one with their line numbers

	event   *event.Event
	problem *Log // why there is no event
}

// reader hashes and decodes the records of a body. It buffers the records that were read but not yet consumed.
type reader struct {
	ctx     context.Context
	records Records
	decoder Decoder
	hash    hash.Hash
	skip    int64 // lines up to this one aren't decoded

	heading string
	first   []byte // text of the first record
	count   int    // records read
	line    int64  // last line read
	err     error  // why no more can be read
	broken  atomic.Bool

	ahead    []record
	last     record // the last consumed record
	consumed int
}

func newReader(ctx context.Context, records Records, decoder Decoder) *reader {
	return &reader{ctx: ctx, records: records, decoder: decoder, hash: sha256.New()}
}

// peek returns the n-th unconsumed record, counting from 0. The error is [io.EOF] at the end of the body, or the
// cause of an interruption.
func (b *reader) peek(n int) (record, error) {
	for len(b.ahead) <= n && b.err == nil && b.ctx.Err() == nil {
		b.read()
	}
	if len(b.ahead) > n {
		return b.ahead[n], nil
	}
	return record{}, b.interruption()
}

// consume removes the record that peek(0) returned.
func (b *reader) consume() {
	b.last, b.ahead[0] = b.ahead[0], record{}
	b.ahead = b.ahead[1:]
	b.consumed++
}

// interruption returns why no more records are read.
func (b *reader) interruption() error {
	return cmp.Or(context.Cause(b.ctx), b.err)
}

// interrupted reports whether the body broke off or the run was canceled. Any goroutine may call it.
func (b *reader) interrupted() bool { return b.broken.Load() || b.ctx.Err() != nil }

// read adds the next record to b.ahead, or sets b.err.
func (b *reader) read() {
	data, line, err := b.records.Next()
	b.line = line
	switch {
	case errors.Is(err, io.EOF):
		b.err = io.EOF
		return
	case err != nil && !IsTooLong(err):
		b.err = bodyError(err)
		b.broken.Store(true)
		return
	}

	next := record{text: bytes.Clone(data), line: line, cut: b.records.Cut()}
	b.count++
	if b.count == 1 {
		b.first, b.heading = next.text, b.records.Heading()
		fmt.Fprintln(b.hash, b.heading)
	}

	fmt.Fprintln(b.hash, line, len(data))
	b.hash.Write(data)
	b.hash.Sum(next.sum[:0])

	switch {
	case line <= b.skip:
	case err != nil:
		next.problem = &Log{Type: FailedToDecode, Class: Failure, Message: err.Error()}
	case !utf8.Valid(data):
		next.problem = &Log{Type: FailedToDecode, Class: Failure, Message: ErrEncoding.Error()}
	default:
		next.event, next.problem = b.decoder.Decode(data)
	}
	b.ahead = append(b.ahead, next)
}

// bodyError returns an error of reading the body as an [ErrBody].
func bodyError(err error) error { return fmt.Errorf("%w: %w", ErrBody, err) }
