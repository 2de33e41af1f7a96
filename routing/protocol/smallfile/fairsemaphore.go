package smallfile

import (
	"context"
	"sync"
)

// fairSemaphore limits work that several hosts share, so that hosts that hang don't hold up the others. Each host gets one slot,
// and competes for a shared pool of extra slots. That pool is smaller than the total, which leaves room for hosts that hold
// nothing. It is safe for concurrent use.
type fairSemaphore struct {
	total, extra chan struct{}

	mu    sync.Mutex
	hosts map[string]*hostSlots // guarded by mu, like their numbers
}

type hostSlots struct {
	own          chan struct{}
	wanted, held int // wanted includes held
}

// newFairSemaphore returns a semaphore with a total number of slots, of which one host can hold perHost.
func newFairSemaphore(total, perHost int) *fairSemaphore {
	return &fairSemaphore{total: make(chan struct{}, total), extra: make(chan struct{}, perHost-1), hosts: map[string]*hostSlots{}}
}

// acquire waits for a slot until ctx ends. Unless it fails, the caller must call release.
func (s *fairSemaphore) acquire(ctx context.Context, host string) (release func(), err error) {
	slot, err := s.acquireOwnOrExtra(ctx, s.count(host, 1, 0))
	if err != nil {
		s.count(host, -1, 0)
		return nil, err
	}

	select {
	case s.total <- struct{}{}:
	case <-ctx.Done():
		<-slot
		s.count(host, -1, 0)
		return nil, ctx.Err()
	}

	s.count(host, 0, 1)
	return func() {
		<-s.total
		<-slot
		s.count(host, -1, -1)
	}, nil
}

// acquireOwnOrExtra takes the host's own slot if it is free, or else whichever slot becomes free first. It returns the slot's channel.
func (s *fairSemaphore) acquireOwnOrExtra(ctx context.Context, h *hostSlots) (chan struct{}, error) {
	select {
	case h.own <- struct{}{}:
		return h.own, nil
	default:
	}

	select {
	case h.own <- struct{}{}:
		return h.own, nil
	case s.extra <- struct{}{}:
		return s.extra, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// isStarved reports whether a host waits for a slot although it holds none, because other hosts have them all.
func (s *fairSemaphore) isStarved(host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.hosts[host]
	return h != nil && h.held == 0
}

// count changes the numbers of a host, and forgets it when it wants no slot.
func (s *fairSemaphore) count(host string, wanted, held int) *hostSlots {
	s.mu.Lock()
	defer s.mu.Unlock()

	h := s.hosts[host]
	if h == nil {
		h = &hostSlots{own: make(chan struct{}, 1)}
		s.hosts[host] = h
	}
	h.wanted, h.held = h.wanted+wanted, h.held+held
	if h.wanted == 0 {
		delete(s.hosts, host)
	}
	return h
}
