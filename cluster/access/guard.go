package access

import (
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// WaitError is returned for an attempt that comes too soon after failed ones.
type WaitError struct{ After time.Duration }

func (e *WaitError) Error() string {
	return fmt.Sprintf("too many attempts; try again in %s", e.After.Round(time.Second))
}

// guard slows down password guessing without affecting other users. Attempts are counted
//
//   - by account and source together, which determines the increasing wait, so that a stranger
//     elsewhere can't make the account's owner wait;
//   - by source, over all accounts;
//   - by account, over all sources: a high count causes no wait, but removes the free attempts
//     of each source.
//
// A browser that has signed in to the account before sends a cookie and is counted separately,
// so that neither many strangers who know the account's name nor one with the same address can
// lock it out. Codes of a second factor are too short for that: they are counted by account,
// but can only be entered after the correct password, and recovery codes are exempt.
//
// The counts are kept in this node's memory, as are the addresses, and deleted after an hour.
// With n nodes, an attacker has n times as many attempts.
type guard struct {
	now func() time.Time

	mu    sync.Mutex // guards counts
	count *simplelru.LRU[string, *tally]
}

type tally struct {
	tries int
	last  time.Time
}

// pace is the number of attempts without delay, and the maximum delay. The delay starts at one
// second and doubles with each attempt.
type pace struct {
	free int
	most time.Duration
}

var (
	pairPace     = pace{5, 5 * time.Minute}
	pressedPace  = pace{1, 5 * time.Minute} // of pairs while the account is under pressure
	sourcePace   = pace{40, time.Minute}
	devicePace   = pace{10, time.Minute}
	codePace     = pace{10, 5 * time.Minute}
	recoveryPace = pace{5, time.Minute}
)

const (
	pressure   = 50 // attempts for one account per hour, from all sources
	forgotten  = time.Hour
	guardedMax = 1 << 17 // maximum number of counts; the oldest are deleted first
)

func newGuard(now func() time.Time) *guard {
	count, _ := simplelru.NewLRU[string, *tally](guardedMax, nil) // fails on a size of zero only
	return &guard{now: now, count: count}
}

// sourceKey returns the key under which a client's attempts are counted: its IPv4 address, or its
// IPv6 /64 network, because a single customer has at least that.
func sourceKey(a netip.Addr) string {
	a = a.Unmap().WithZone("")
	if a.Is6() {
		p, _ := a.Prefix(64) // fails on lengths over 128 only
		return p.String()
	}
	return a.String() // "invalid IP" if unknown; those clients share a count
}

// try is an admitted attempt.
type try struct {
	g    *guard
	keys []string
}

// of returns the count of a key. A new one isn't stored, because rejected clients could
// displace all others by inventing keys.
func (g *guard) of(key string) *tally {
	t, ok := g.count.Get(key)
	if !ok || g.now().Sub(t.last) >= forgotten {
		return &tally{}
	}
	return t
}

// uncount removes one attempt from a count.
func (g *guard) uncount(key string) {
	t := g.of(key)
	if t.tries--; t.tries <= 0 {
		g.count.Remove(key)
	}
}

func (g *guard) wait(t *tally, p pace) time.Duration {
	over := t.tries - p.free
	if over < 0 {
		return 0
	}
	delay := p.most
	if over < 20 {
		delay = min(time.Second<<over, p.most)
	}
	return max(0, t.last.Add(delay).Sub(g.now()))
}

// counted is a count that an attempt increases.
type counted struct {
	key string
	pace
}

// admit counts an attempt before it is made, so that concurrent ones are counted too. A
// rejected one isn't counted, so that waiting always helps. Error: *WaitError.
func (g *guard) admit(counts ...counted) (*try, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	var wait time.Duration
	for _, c := range counts {
		if c.most > 0 {
			wait = max(wait, g.wait(g.of(c.key), c.pace))
		}
	}
	if wait > 0 {
		return nil, &WaitError{After: wait}
	}
	t := &try{g: g}
	for _, c := range counts {
		one := g.of(c.key)
		one.tries, one.last = one.tries+1, g.now()
		g.count.Add(c.key, one)
		t.keys = append(t.keys, c.key)
	}
	return t, nil
}

// password admits an attempt to enter an account's password. device is the key of a browser that is
// known for the account, or empty.
func (g *guard) password(account string, source netip.Addr, device string) (*try, error) {
	if device != "" {
		return g.admit(counted{"device/" + account + "/" + device, devicePace})
	}
	all := "account/" + account
	g.mu.Lock()
	p := pairPace
	if g.of(all).tries >= pressure {
		p = pressedPace
	}
	g.mu.Unlock()
	from := sourceKey(source)
	return g.admit(
		counted{"pair/" + account + "/" + from, p},
		counted{"source/" + from, sourcePace},
		counted{all, pace{}},
	)
}

// code admits an attempt to enter a code of the second factor, after the correct password.
func (g *guard) code(account, device string) (*try, error) {
	if device != "" {
		return g.admit(counted{"code/" + account + "/" + device, codePace})
	}
	return g.admit(counted{"code/" + account, codePace})
}

// recovery admits an attempt with a recovery code, after a correct password. 80 bits can't be
// guessed; the limit only reduces the load on the cluster.
func (g *guard) recovery(account string, source netip.Addr) (*try, error) {
	return g.admit(counted{"recovery/" + account + "/" + sourceKey(source), recoveryPace})
}

// admitUnknown admits an attempt by someone without an account.
func (g *guard) admitUnknown(source netip.Addr) (*try, error) {
	return g.admit(counted{"source/" + sourceKey(source), sourcePace})
}

// succeeded deletes the attempts of a user who has signed in: those of the source with this
// account, and this attempt in all other counts.
func (t *try) succeeded() {
	t.g.mu.Lock()
	defer t.g.mu.Unlock()
	for i, key := range t.keys {
		if i == 0 {
			t.g.count.Remove(key)
		} else {
			t.g.uncount(key)
		}
	}
}

// cancel removes the attempt from all counts, because it wasn't made.
func (t *try) cancel() {
	t.g.mu.Lock()
	defer t.g.mu.Unlock()
	for _, key := range t.keys {
		t.g.uncount(key)
	}
}
