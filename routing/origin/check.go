package origin

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// Limits for health checks.
const (
	checkTimeout    = 5 * time.Second
	checksAtOnce    = 16
	recheckInterval = 2 * time.Second        // of a host whose last check failed
	checkGap        = 100 * time.Millisecond // checks that are due within this interval start together
)

// watchList is the set of hosts to check, for the loop in [Pool.Serve].
type watchList struct {
	hosts   atomic.Pointer[[]string]
	keys    atomic.Pointer[map[string]bool] // of the hosts, see [Key]
	changed chan struct{}                   // capacity 1, so that several changes cause one wake-up
}

// Watch sets the hosts that [Pool.Serve] checks, replacing the previous list. An entry is scheme://host[:port], or host[:port],
// for which https and then http is tried. An entry may include a path to request, because a registry's API can be down while its
// front page isn't.
func (p *Pool) Watch(hosts []string) {
	list := append([]string(nil), hosts...)
	keys := make(map[string]bool, len(list))
	for _, host := range list {
		host, _ = cutPath(host)
		keys[Key(host)] = true
	}
	p.watched.keys.Store(&keys)
	p.watched.hosts.Store(&list)
	loop.Wake(p.watched.changed)
}

// has reports whether an origin is watched.
func (w *watchList) has(origin string) bool {
	keys := w.keys.Load()
	return keys != nil && (*keys)[Key(origin)]
}

// watch is one watched host, owned by the loop of Serve.
type watch struct {
	origin  string // as passed to [Pool.Watch], without the path
	host    string
	path    string   // to request
	broken  bool     // the front page returned an error
	schemes []string // to try, in order
	next    time.Time
	failing bool // the last check failed
	running bool
	dropped bool
}

// checked is the result of one check.
type checked struct {
	watch *watch
	err   error
}

// Serve checks watched hosts until ctx ends. A host is up if the status of its response is below 500. However, the status of an
// origin's front page is ignored if checks of actual files have shown that the origin serves them. Serve returns after its
// last check has returned.
func (p *Pool) Serve(ctx context.Context) error {
	return p.serve(ctx, p.check)
}

// serve is Serve with the check as an argument, for tests without a network.
func (p *Pool) serve(ctx context.Context, check func(context.Context, *watch) error) error {
	var (
		watches = make(map[string]*watch)
		done    = make(chan checked)
		running int
		failing int // running checks of hosts that failed last time; they get half of the places, because they may all hang
		timer   = time.NewTimer(0)
	)
	defer timer.Stop()
	update := func() {
		if hosts := p.watched.hosts.Load(); hosts != nil {
			watches = rewatch(watches, *hosts, time.Now())
		}
	}
	update()
	for {
		now, wake := time.Now(), time.Time{}
		for _, w := range watches {
			if w.running || w.failing && failing >= checksAtOnce/2 {
				continue
			}
			if !w.next.After(now) && running < checksAtOnce {
				w.running = true
				running++
				if w.failing {
					failing++
				}
				go func() { done <- checked{w, check(ctx, w)} }()
			} else if wake.IsZero() || w.next.Before(wake) {
				wake = w.next
			}
		}
		timer.Stop()
		if !wake.IsZero() && running < checksAtOnce {
			timer.Reset(max(time.Until(wake), checkGap))
		}
		select {
		case <-ctx.Done():
			for ; running > 0; running-- {
				<-done
			}
			return ctx.Err()
		case <-p.watched.changed:
			update()
		case <-timer.C:
		case c := <-done:
			running--
			if c.watch.failing {
				failing--
			}
			c.watch.running, c.watch.failing = false, c.err != nil
			if p.filesDecide(c.watch, c.err) {
				c.err = nil
			}
			if c.err == nil {
				c.watch.next = time.Now().Add(p.opts.CheckInterval)
			} else {
				c.watch.next = time.Now().Add(min(recheckInterval, p.opts.CheckInterval))
			}
			if ctx.Err() != nil || c.watch.dropped {
				continue
			}
			if c.err == nil {
				p.Succeeded(c.watch.origin)
			} else {
				p.Failed(c.watch.origin, c.err)
			}
		}
	}
}

// rewatch returns the watches for a new list of hosts. Existing ones keep their schedule.
func rewatch(old map[string]*watch, hosts []string, now time.Time) map[string]*watch {
	next := make(map[string]*watch, len(hosts))
	for _, entry := range hosts {
		if w := old[entry]; w != nil {
			next[entry] = w
			continue
		}
		origin, path := cutPath(entry)
		w := &watch{origin: origin, host: origin, path: path, schemes: []string{"https", "http"}, next: now}
		if scheme, host, found := strings.Cut(origin, "://"); found {
			w.host, w.schemes = host, []string{strings.ToLower(scheme)}
		}
		next[entry] = w
	}
	for entry, w := range old {
		if next[entry] == nil {
			w.dropped = true
		}
	}
	return next
}

// cutPath splits an entry of [Pool.Watch].
func cutPath(entry string) (origin, path string) {
	start := 0
	if i := strings.Index(entry, "://"); i >= 0 {
		start = i + len("://")
	}
	if i := strings.IndexByte(entry[start:], '/'); i >= 0 {
		return entry[:start+i], entry[start+i:]
	}
	return entry, "/"
}

// check sends a HEAD request to a host. It bypasses [Pool.Transport], which records the outcome of every request, so that a check
// that tries both https and http counts only once. It uses no [Client], because a pause would hide that a host has recovered.
func (p *Pool) check(ctx context.Context, w *watch) error {
	ctx, cancel := context.WithTimeoutCause(ctx, checkTimeout, ErrTimeout)
	defer cancel()
	var errs []error
	for _, scheme := range w.schemes {
		err := p.checkURL(ctx, scheme+"://"+w.host+w.path)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (p *Pool) checkURL(ctx context.Context, url string) error {
	req, err := newCheckRequest(ctx, http.MethodHead, url, nil)
	if err != nil {
		return err
	}
	resp, err := p.send(req)
	if err != nil {
		err = timedOut(ctx, err)
		p.metrics.checks.WithLabelValues(outcome(0, err)).Inc()
		return err
	}
	_ = resp.Body.Close()
	p.metrics.checks.WithLabelValues(outcome(resp.StatusCode, nil)).Inc()
	if !healthy(resp.StatusCode) {
		return statusError(resp.StatusCode)
	}
	return nil
}
