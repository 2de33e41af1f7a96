package origin

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// Places limits work that several hosts share. One host gets only some of the places, and its further requests wait without
// one, so a host that hangs doesn't hold up the others. It is safe for concurrent use.
type Places struct {
	all     *semaphore.Weighted
	perHost int64

	mu    sync.Mutex
	hosts map[string]*hostPlaces // guarded by mu, like their numbers
}

type hostPlaces struct {
	slots        *semaphore.Weighted
	wanted, held int // wanted includes held
}

// NewPlaces returns a number of places, of which one host can hold perHost.
func NewPlaces(total, perHost int64) *Places {
	return &Places{all: semaphore.NewWeighted(total), perHost: perHost, hosts: map[string]*hostPlaces{}}
}

// Take waits for a place until ctx ends. Unless it fails, the caller must call release.
func (p *Places) Take(ctx context.Context, host string) (release func(), err error) {
	h := p.count(host, 1, 0)
	if err := h.slots.Acquire(ctx, 1); err != nil {
		p.count(host, -1, 0)
		return nil, err
	}
	if err := p.all.Acquire(ctx, 1); err != nil {
		h.slots.Release(1)
		p.count(host, -1, 0)
		return nil, err
	}

	p.count(host, 0, 1)
	return func() {
		p.all.Release(1)
		h.slots.Release(1)
		p.count(host, -1, -1)
	}, nil
}

// KeepsOut reports whether a host waits for a place although it holds none, because other hosts have them all.
func (p *Places) KeepsOut(host string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	h := p.hosts[host]
	return h != nil && h.held == 0
}

// count changes the numbers of a host, and forgets it when it wants no place.
func (p *Places) count(host string, wanted, held int) *hostPlaces {
	p.mu.Lock()
	defer p.mu.Unlock()

	h := p.hosts[host]
	if h == nil {
		h = &hostPlaces{slots: semaphore.NewWeighted(p.perHost)}
		p.hosts[host] = h
	}
	h.wanted, h.held = h.wanted+wanted, h.held+held
	if h.wanted == 0 {
		delete(p.hosts, host)
	}
	return h
}
