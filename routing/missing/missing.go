// Package missing asks hosts whether the files exist to which clients were redirected.
//
// The gateway never sees a host's answer to a client. A list of releases shows which files are doubtful, but it can be stale or
// trimmed, so only the host decides.
package missing

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/ratelimit"
	"github.com/tallygate/tallygate/routing/origin"
)

const (
	// Wait is the longest time for which a caller waits for a host's answer.
	Wait = 5 * time.Second

	// Clients can request any name, so the requests to each host are limited.
	perSecond  = 1
	atOnce     = 60
	maxPerHost = 4 // requests at the same time

	maxWaiting = 10_000
	maxKnown   = 4096

	presentFor = 10 * time.Minute
	missingFor = 2 * time.Second // how long an answer stands in for a new one while the host's limit is nearly used up
)

// Files finds out whether files are missing. It is safe for concurrent use.
type Files struct {
	client  *origin.Client
	answers *origin.Cache[string, bool] // whether the file at a URL is missing
	limits  *ratelimit.Keyed[string]    // by host
	ended   sync.WaitGroup

	mu      sync.Mutex
	waiting map[string][]func(isMissing bool) // by URL; guarded by mu, like the fields below
	count   int                               // of the functions in waiting
	closed  bool
}

// New returns a Files that asks hosts through a transport, which must not follow redirects.
func New(transport http.RoundTripper) *Files {
	return &Files{
		client:  origin.NewClient(transport, origin.Policy{PerHost: maxPerHost, Pauses: true}),
		answers: origin.NewCache(origin.CacheOptions[string, bool]{Limit: maxKnown}),
		limits:  ratelimit.NewKeyed[string](perSecond, atOnce, maxKnown),
		waiting: map[string][]func(bool){},
	}
}

// Check calls done once, within [Wait], and doesn't block. isMissing is true only if the host has answered with 404 or 410.
// done may run on another goroutine.
func (f *Files) Check(location string, done func(isMissing bool)) {
	isMissing, known := f.answers.Get(location)
	if known && !isMissing || !f.ask(location, isMissing, done) {
		done(isMissing)
	}
}

// ask lets done wait for the host's answer. It returns false if a limit forbids that.
func (f *Files) ask(location string, wasMissing bool, done func(bool)) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || f.count >= maxWaiting {
		return false
	}

	if f.waiting[location] == nil {
		// A file may be uploaded at any moment, so ask again about a missing one. But keep room for files that are new.
		limit := f.limits.For(origin.HostOf(location))
		if wasMissing && limit.Tokens() < atOnce/2 || !limit.Allow() {
			return false
		}
		f.ended.Go(func() { f.answer(location, f.request(location)) })
	}

	f.waiting[location] = append(f.waiting[location], done)
	f.count++
	return true
}

// request reports whether the host says that it lacks a file.
func (f *Files) request(location string) (isMissing bool) {
	ctx, cancel := context.WithTimeout(context.Background(), Wait)
	defer cancel()

	answer, err := f.client.Check(ctx, location)
	switch {
	case answer.Missing():
		f.answers.Put(location, true, missingFor)
		return true
	case err == nil && answer.Status < http.StatusBadRequest:
		f.answers.Put(location, false, presentFor)
	}
	return false
}

// answer calls the functions that wait for a URL.
func (f *Files) answer(location string, isMissing bool) {
	f.mu.Lock()
	waiting := f.waiting[location]
	delete(f.waiting, location)
	f.count -= len(waiting)
	f.mu.Unlock()

	for _, done := range waiting {
		done(isMissing)
	}
}

// Close returns when all callers have their answer. Later calls of [Files.Check] ask no host.
func (f *Files) Close(context.Context) error {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()

	f.ended.Wait()
	return nil
}
