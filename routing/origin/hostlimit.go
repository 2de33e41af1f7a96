package origin

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"
)

// HostLimit gives each host the same amount of something, such as requests in progress or bytes of memory. Hosts share nothing,
// so one that hangs delays only its own work. It is safe for concurrent use.
type HostLimit struct {
	each int64

	mu    sync.Mutex
	hosts map[string]*hostShare // guarded by mu, like their numbers of users
}

type hostShare struct {
	*semaphore.Weighted
	users int // callers that hold a part or wait for one
}

// NewHostLimit returns a limit that allows each host the given amount.
func NewHostLimit(each int64) *HostLimit {
	return &HostLimit{each: each, hosts: map[string]*hostShare{}}
}

// Take waits until the host has n to spare, or until ctx ends. Unless it fails, the caller must call release once.
func (l *HostLimit) Take(ctx context.Context, host string, n int64) (release func(), err error) {
	share := l.count(host, 1)
	if err := share.Acquire(ctx, n); err != nil {
		l.count(host, -1)
		return nil, err
	}
	return func() { l.release(host, share, n) }, nil
}

// TryTake is like [HostLimit.Take], but doesn't wait.
func (l *HostLimit) TryTake(host string, n int64) (release func(), ok bool) {
	share := l.count(host, 1)
	if !share.TryAcquire(n) {
		l.count(host, -1)
		return nil, false
	}
	return func() { l.release(host, share, n) }, true
}

// IsIdle reports whether no host holds or waits for anything.
func (l *HostLimit) IsIdle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.hosts) == 0
}

func (l *HostLimit) release(host string, share *hostShare, n int64) {
	share.Release(n)
	l.count(host, -1)
}

// count changes the number of a host's users, and forgets a host that has none.
func (l *HostLimit) count(host string, users int) *hostShare {
	l.mu.Lock()
	defer l.mu.Unlock()

	share := l.hosts[host]
	if share == nil {
		share = &hostShare{Weighted: semaphore.NewWeighted(l.each)}
		l.hosts[host] = share
	}
	share.users += users
	if share.users == 0 {
		delete(l.hosts, host)
	}
	return share
}
