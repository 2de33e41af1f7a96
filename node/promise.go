package node

import (
	"context"
	"sync/atomic"
)

// promise is a value that a later phase of the start provides. It is safe for concurrent use.
type promise[T any] struct {
	value atomic.Pointer[T]
	isSet chan struct{} // closed by set
}

func newPromise[T any]() *promise[T] { return &promise[T]{isSet: make(chan struct{})} }

// set provides the value. Call it once.
func (p *promise[T]) set(value *T) {
	p.value.Store(value)
	close(p.isSet)
}

// get returns the value, or nil if it isn't set yet.
func (p *promise[T]) get() *T { return p.value.Load() }

// wait returns the value once it is set, or an error if ctx ends first.
func (p *promise[T]) wait(ctx context.Context) (*T, error) {
	select {
	case <-p.isSet:
		return p.get(), nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
