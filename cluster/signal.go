package cluster

import (
	"context"
	"sync"
	"time"
)

// signal wakes all goroutines that wait for a change. The zero value is ready for use.
type signal struct {
	mu sync.Mutex // guards ch
	ch chan struct{}
}

// next returns a channel that the next call of notify closes. Call it before reading the state, so
// that no change is missed.
func (s *signal) next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ch == nil {
		s.ch = make(chan struct{})
	}
	return s.ch
}

func (s *signal) notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ch != nil {
		close(s.ch)
		s.ch = nil
	}
}

// await waits until a condition is true, and tests it after each notify. It returns false if ctx
// ends first.
func (s *signal) await(ctx context.Context, condition func() bool) bool {
	for {
		changed := s.next()
		if condition() {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// poke sends on a channel of capacity 1, unless it is full: one message is sufficient for all changes.
func poke(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// sleep waits, and returns false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
