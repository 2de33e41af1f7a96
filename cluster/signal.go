package cluster

import (
	"context"
	"sync"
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
