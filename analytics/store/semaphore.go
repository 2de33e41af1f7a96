package store

import "context"

// semaphore limits how many goroutines do something at once. With one slot, it is a mutex.
type semaphore chan struct{}

func (s semaphore) Lock() { s <- struct{}{} }

func (s semaphore) Unlock() { <-s }

// TryLock takes a slot if one is free, and reports whether it has.
func (s semaphore) TryLock() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

// LockContext is Lock until ctx ends.
func (s semaphore) LockContext(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
