package container

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/tallygate/tallygate/routing/origin"
)

// Limits for the registries' responses held in memory.
const (
	chunkSize  = 32 << 10 // of a stream
	smallBody  = 256 << 10
	bigBudget  = 128 << 20 // of all bodies over smallBody together
	bigPerHost = bigBudget / 2
	keptBuffer = smallBody // larger buffers aren't returned to the pool
)

// buffers provides memory for bodies. Large bodies share a budget, so that registries with large
// manifests, or clients that request many of them, can't exhaust the node's memory. One registry gets half of the budget
// at most, so that it doesn't hold up the others if it stalls in the middle of its bodies.
type buffers struct {
	bodies sync.Pool // *bytes.Buffer
	chunks sync.Pool // *[chunkSize]byte
	big    *semaphore.Weighted
	byHost *origin.HostLimit
}

func newBuffers() *buffers {
	return &buffers{
		bodies: sync.Pool{New: func() any { return new(bytes.Buffer) }},
		chunks: sync.Pool{New: func() any { return new([chunkSize]byte) }},
		big:    semaphore.NewWeighted(bigBudget),
		byHost: origin.NewHostLimit(bigPerHost),
	}
}

var (
	errTooLong  = errors.New("body is too long")
	errTooShort = errors.New("body ends too early")
)

// read reads a whole body of up to limit bytes from a host. length is the Content-Length, or -1. The caller may
// use the buffer until it calls release.
func (b *buffers) read(ctx context.Context, host string, body io.Reader, length, limit int64) (buf *bytes.Buffer, release func(), err error) {
	buf, _ = b.bodies.Get().(*bytes.Buffer)
	buf.Reset()
	var unreserve func()
	release = func() {
		if unreserve != nil {
			unreserve()
		}
		if buf.Cap() <= keptBuffer {
			b.bodies.Put(buf)
		}
	}

	// Read up to the size of a small body first. Only a longer body has to wait for its share of the budget.
	n, err := buf.ReadFrom(io.LimitReader(body, min(limit, smallBody)+1))
	if err == nil && n > smallBody && limit > smallBody {
		needed := limit
		if length > 0 {
			needed = min(length, limit)
		}
		if unreserve, err = b.reserve(ctx, host, needed); err != nil {
			release()
			return nil, nil, context.Cause(ctx)
		}

		var more int64
		more, err = buf.ReadFrom(io.LimitReader(body, limit+1-n))
		n += more
	}

	switch {
	case errors.Is(err, io.ErrUnexpectedEOF), err == nil && n < length:
		err = fmt.Errorf("%w: %d bytes of %d", errTooShort, n, length)
	case err == nil && n > limit:
		err = fmt.Errorf("%w: over %d bytes", errTooLong, limit)
	}
	if err != nil {
		release()
		return nil, nil, err
	}
	return buf, release, nil
}

// reserve waits until both the host's part and the whole budget have room for n bytes.
func (b *buffers) reserve(ctx context.Context, host string, n int64) (release func(), err error) {
	releaseHost, err := b.byHost.Take(ctx, host, n)
	if err != nil {
		return nil, err
	}
	if err := b.big.Acquire(ctx, n); err != nil {
		releaseHost()
		return nil, err
	}

	return func() {
		b.big.Release(n)
		releaseHost()
	}, nil
}

// unreadable returns the error for a body that couldn't be read.
func unreadable(err error) error {
	if errors.Is(err, errTooLong) || errors.Is(err, errTooShort) {
		return badAnswer("its %w", err)
	}
	return err
}
