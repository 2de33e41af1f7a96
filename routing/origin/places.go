package origin

import (
	"context"
	"sync"
)

// Places limits work that several hosts share, so that hosts that hang don't hold up the others. Each host can have one place.
// Further places come from a smaller number, which leaves the rest for hosts that have none. It is safe for concurrent use.
type Places struct {
	all, further chan struct{}

	mu    sync.Mutex
	hosts map[string]*hostPlaces // guarded by mu, like their numbers
}

type hostPlaces struct {
	first        chan struct{}
	wanted, held int // wanted includes held
}

// NewPlaces returns a number of places, of which one host can hold perHost.
func NewPlaces(total, perHost int) *Places {
	return &Places{all: make(chan struct{}, total), further: make(chan struct{}, perHost-1), hosts: map[string]*hostPlaces{}}
}

// Take waits for a place until ctx ends. Unless it fails, the caller must call release.
func (p *Places) Take(ctx context.Context, host string) (release func(), err error) {
	turn, err := p.awaitTurn(ctx, p.count(host, 1, 0))
	if err != nil {
		p.count(host, -1, 0)
		return nil, err
	}

	select {
	case p.all <- struct{}{}:
	case <-ctx.Done():
		<-turn
		p.count(host, -1, 0)
		return nil, ctx.Err()
	}

	p.count(host, 0, 1)
	return func() {
		<-p.all
		<-turn
		p.count(host, -1, -1)
	}, nil
}

// awaitTurn takes the host's own place if it is free, or else whichever place becomes free first. It returns the place's channel.
func (p *Places) awaitTurn(ctx context.Context, h *hostPlaces) (chan struct{}, error) {
	select {
	case h.first <- struct{}{}:
		return h.first, nil
	default:
	}

	select {
	case h.first <- struct{}{}:
		return h.first, nil
	case p.further <- struct{}{}:
		return p.further, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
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
		h = &hostPlaces{first: make(chan struct{}, 1)}
		p.hosts[host] = h
	}
	h.wanted, h.held = h.wanted+wanted, h.held+held
	if h.wanted == 0 {
		delete(p.hosts, host)
	}
	return h
}
