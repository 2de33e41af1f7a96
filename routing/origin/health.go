package origin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// When a host is considered down, and when it is tried again.
const (
	failuresToDown = 3                // consecutive
	firstWindow    = 10 * time.Second // of being down; doubles with each failed retry
	longestWindow  = 2 * time.Minute
	retryEvery     = time.Second // after the window, one caller per interval is let through
	maxTroubled    = 16384       // hosts with failures that are remembered
)

// health tracks the hosts that have failed recently. [Pool.Up] needs no lock: the set of hosts that are down is an immutable map
// behind an atomic pointer.
type health struct {
	down atomic.Pointer[map[string]*state]

	troubledCount atomic.Int64 // len(troubled), so that successes rarely need the lock
	mu            sync.Mutex
	troubled      map[string]*state // guarded by mu
}

// state is one host with failures.
type state struct {
	retry atomic.Int64 // while down: when the next caller may try, in Unix nanoseconds

	failures int           // guarded by health.mu, like all fields below
	down     bool          // in health.down
	reason   string        // why the last request failed
	since    time.Time     // of the first failure in a row
	last     time.Time     // of the last failure
	window   time.Duration // while down
	until    time.Time     // while down: end of the window; failures until then don't extend it
}

// Up reports whether to send requests to an origin, given in the form that [At] returns. It is true for unknown origins, and
// false while a host is down. Health checks find out when a watched host works again. For an unwatched host, Up returns true to
// one caller per second after the retry window, and that caller's request tests the host.
//
// It takes no lock and allocates nothing.
func (p *Pool) Up(origin string) bool {
	down := p.health.down.Load()
	if down == nil || len(*down) == 0 {
		return true
	}
	s := (*down)[Key(origin)]
	if s == nil {
		return true
	}
	if p.watched.has(origin) {
		return false
	}
	now, retry := time.Now().UnixNano(), s.retry.Load()
	return now >= retry && s.retry.CompareAndSwap(retry, now+int64(retryEvery))
}

// Succeeded marks a host as up. [Pool.Transport] does this for its requests.
func (p *Pool) Succeeded(host string) {
	h := &p.health
	if h.troubledCount.Load() == 0 {
		return
	}
	host = Key(host)
	h.mu.Lock()
	s := h.troubled[host]
	if s != nil {
		h.forget(host, s)
	}
	h.mu.Unlock()
	if s != nil && s.down {
		p.metrics.changes.WithLabelValues("up").Inc()
		p.logger.Info("origin is up again", "origin", host)
	}
}

// Failed counts a failed request to a host: without a response, or with a 5xx status.
// [Pool.Transport] does this for its requests. Cancelled requests and rejected addresses are not
// failures.
func (p *Pool) Failed(host string, err error) {
	if errors.Is(err, context.Canceled) || errors.Is(err, ErrPrivateAddress) || errors.Is(err, ErrScheme) {
		return
	}
	host = Key(host)
	window, fell := p.health.fail(host, time.Now(), err)
	if fell {
		p.metrics.changes.WithLabelValues("down").Inc()
		p.logger.Warn("origin is down", "origin", host, "err", err, "retry_in", window)
	}
}

// fail counts a failure and reports whether the host is now considered down.
func (h *health) fail(host string, now time.Time, err error) (window time.Duration, fell bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.troubled[host]
	if s == nil {
		s = h.remember(host)
		s.since = now
	}
	s.failures++
	s.reason, s.last = fmt.Sprint(err), now
	switch {
	case s.down && now.Before(s.until):
		return s.window, false // the request was sent before the host was considered down
	case s.down:
		s.window = min(2*s.window, longestWindow)
	case s.failures < failuresToDown:
		return 0, false
	default:
		s.down, s.window, fell = true, firstWindow, true
	}
	s.until = now.Add(s.window)
	s.retry.Store(s.until.UnixNano())
	if fell {
		h.changeDown(func(down map[string]*state) { down[host] = s })
	}
	return s.window, fell
}

// remember adds the state of a host, and removes another one if there are too many. h.mu is held.
func (h *health) remember(host string) *state {
	if h.troubled == nil {
		h.troubled = make(map[string]*state)
	}
	if len(h.troubled) >= maxTroubled {
		for other, s := range h.troubled {
			h.forget(other, s)
			break
		}
	}
	s := &state{}
	h.troubled[strings.Clone(host)] = s
	h.troubledCount.Store(int64(len(h.troubled)))
	return s
}

// forget removes a host, which is then considered up. h.mu is held.
func (h *health) forget(host string, s *state) {
	delete(h.troubled, host)
	h.troubledCount.Store(int64(len(h.troubled)))
	if s.down {
		h.changeDown(func(down map[string]*state) { delete(down, host) })
	}
}

// changeDown replaces the set of hosts that are down with a modified copy. h.mu is held.
func (h *health) changeDown(change func(map[string]*state)) {
	next := make(map[string]*state)
	if old := h.down.Load(); old != nil {
		maps.Copy(next, *old)
	}
	change(next)
	h.down.Store(&next)
}

func (h *health) countDown() int {
	if down := h.down.Load(); down != nil {
		return len(*down)
	}
	return 0
}

// Health is the state of an origin.
type Health struct {
	Host     string    `json:"host"`
	Up       bool      `json:"up"`
	Checked  bool      `json:"checked"` // checked regularly, even without downloads
	Failures int       `json:"failures,omitempty"`
	Since    time.Time `json:"since,omitzero"`  // time of the first consecutive failure
	Last     time.Time `json:"last,omitzero"`   // time of the last failure
	Error    string    `json:"error,omitempty"` // reason for the last failure

	// Refusals are the packages whose files the origin doesn't serve, although it may be up.
	Refusals []Refusal `json:"refusals,omitempty"`
}

// Health lists the origins that are checked regularly, whose last request failed, or that refuse files. The list is sorted by
// host.
func (p *Pool) Health() []Health {
	known := map[string]Health{}
	if keys := p.watched.keys.Load(); keys != nil {
		for host := range *keys {
			known[host] = Health{Host: host, Up: true, Checked: true}
		}
	}
	p.health.mu.Lock()
	for host, s := range p.health.troubled {
		known[host] = Health{
			Host: host, Up: !s.down, Checked: known[host].Checked, Failures: s.failures, Since: s.since, Last: s.last, Error: s.reason,
		}
	}
	p.health.mu.Unlock()
	for _, r := range p.FileChecks().Refusals {
		h, ok := known[r.Origin]
		if !ok {
			h = Health{Host: r.Origin, Up: true}
		}
		h.Refusals = append(h.Refusals, r)
		known[r.Origin] = h
	}
	return slices.SortedFunc(maps.Values(known), func(a, b Health) int { return strings.Compare(a.Host, b.Host) })
}

// Problem returns the reason why a package's clients aren't sent to an origin, or "". origin has the form that [At] returns.
func (p *Pool) Problem(packageID, origin string) string {
	key := Key(origin)
	for _, r := range p.FileChecks().Refusals {
		if r.PackageID == packageID && r.Origin == key {
			return r.Answer
		}
	}
	p.health.mu.Lock()
	defer p.health.mu.Unlock()
	if s := p.health.troubled[key]; s != nil && s.down {
		return "is down (" + s.reason + ")"
	}
	return ""
}

// plain is the prefix for names of origins that use HTTP.
const plain = "http://"

// At returns the name under which an origin's health is tracked: host[:port] for HTTPS, and http://host[:port] for HTTP. The
// scheme matters because a server can be up for one scheme and down for the other.
func At(scheme, host string) string {
	if strings.EqualFold(scheme, "http") {
		return plain + host
	}
	return host
}

// Key normalizes the name of an origin to lower case, without "https://" and without the default port. It accepts a result of
// [At] or scheme://host[:port], and allocates only if the name contains upper-case letters.
func Key(origin string) string {
	origin = strings.ToLower(origin)
	if strings.HasPrefix(origin, plain) {
		return strings.TrimSuffix(origin, ":80")
	}
	return strings.TrimSuffix(strings.TrimPrefix(origin, "https://"), ":443")
}
