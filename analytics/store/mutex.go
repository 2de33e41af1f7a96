package store

import "context"

// mutex is a lock whose wait can be canceled. Its capacity must be 1.
type mutex chan struct{}

func (m mutex) Lock() { m <- struct{}{} }

func (m mutex) Unlock() { <-m }

// LockContext is like Lock, but returns the context's error if ctx ends first.
func (m mutex) LockContext(ctx context.Context) error {
	select {
	case m <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
