package releases

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// Installers fail without a list of releases. So missing lists get a host's quota before advisories and public counts.

// delay records that a host's limit kept the first list of a project from being read.
type delay struct {
	until time.Time
	token string // the operator's token at that time, if it applies to the host
	ofAPI bool   // true for the API's rate limit, false for the limit on the host's web pages
}

// noteDelay records the result of a check.
func (r *Reader) noteDelay(p Project, token string, err error) {
	limit, ofAPI := errors.AsType[*webapi.LimitError](err)

	r.mu.Lock()
	defer r.mu.Unlock()

	isMissing := r.projects[p] != nil && !r.hasList(p)
	switch {
	case isMissing && ofAPI:
		until := timex.Earliest(limit.Until, r.opts.Now().Add(time.Hour)) // a clock may be wrong
		r.delays[p] = delay{until: until, token: token, ofAPI: true}
	case isMissing && errors.Is(err, errTooManyRequests):
		r.delays[p] = delay{until: r.opts.Now().Add(limitPause), token: token}
	default:
		delete(r.delays, p)
	}
}

// hasList reports whether a project's list is stored, without decoding it.
func (r *Reader) hasList(p Project) bool {
	return r.opts.Store.View().SecretByName(p.secretName()) != nil
}

// readMissing checks the projects that have no list, if they are new or their delay has ended.
func (r *Reader) readMissing(ctx context.Context, states []*projectState) {
	for _, s := range states {
		if ctx.Err() != nil || r.hasList(s.project) || !s.lock.TryAcquire(1) {
			continue
		}

		isNew := s.checked.IsZero() && !r.opts.OnRequest
		if isNew || r.delayHasEnded(s.project) {
			r.check(ctx, s)
		}
		s.lock.Release(1)
	}
}

// delayHasEnded reports whether a project that was delayed by a rate limit can be tried again, because the limit has been reset or
// the token has changed.
func (r *Reader) delayHasEnded(p Project) bool {
	r.mu.Lock()
	d, isDelayed := r.delays[p]
	r.mu.Unlock()

	return isDelayed && (!r.opts.Now().Before(d.until) || d.token != r.token(p))
}

// readMissingAt reads a host's missing lists without waiting for the next round. That includes the lists for newly created packages.
func (r *Reader) readMissingAt(ctx context.Context, host string) {
	r.mu.Lock()
	mayUpdate := r.term != 0 && time.Now().After(r.nextUpdate)
	states := slices.Collect(maps.Values(r.projects))
	r.mu.Unlock()

	if mayUpdate {
		states = r.update(ctx)
	}
	r.readMissing(ctx, byHost(states)[host])
}

// isReserved reports whether a host's quota is reserved for a project that has no list yet, and whose delay has ended or is about
// to end. A delay that ends later reserves nothing, because that rate limit may apply only to requests without a token.
func (r *Reader) isReserved(host string) bool {
	soon := r.opts.Now().Add(webapi.MinPause)

	r.mu.Lock()
	defer r.mu.Unlock()

	for p, d := range r.delays {
		if d.until.Before(soon) && p.host() == host && !r.hasList(p) {
			return true
		}
	}
	return false
}

// Backlog lists the projects that lack a list of releases because of their host's rate limit.
type Backlog struct {
	Host       string
	Projects   []Project // sorted
	Retry      time.Time // when the first of Projects is tried again
	TokenHelps bool      // the limit comes from GitHub's API, so a token would raise it
}

// Backlogs returns the backlogs, sorted by host. Only the leader has any.
func (r *Reader) Backlogs() (list []Backlog) {
	r.mu.Lock()
	delays := maps.Clone(r.delays)
	r.mu.Unlock()

	projects := slices.SortedFunc(maps.Keys(delays), func(a, b Project) int {
		return cmp.Or(cmp.Compare(a.host(), b.host()), cmp.Compare(a, b))
	})
	for _, p := range slices.DeleteFunc(projects, r.hasList) {
		d := delays[p]
		if len(list) == 0 || list[len(list)-1].Host != p.host() {
			list = append(list, Backlog{Host: p.host(), Retry: d.until})
		}

		b := &list[len(list)-1]
		b.Projects = append(b.Projects, p)
		b.TokenHelps = b.TokenHelps || d.ofAPI && p.onGitHub()
	}
	return list
}
