// Package destination asks hosts what they answer at the URLs to which clients were redirected.
//
// The gateway never sees a host's answer to a client, and an address doesn't show whether it delivers a file. Clients can request any
// name, so the questions to each host are limited, and what can't be asked is unknown.
package destination

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/ratelimit"
	"github.com/tallygate/tallygate/routing/origin"
)

const (
	// Wait is the longest time for which a caller waits for a verdict.
	Wait = 5 * time.Second

	// Limits of the URLs that one host is asked about.
	perSecond  = 1
	atOnce     = 60
	maxPerHost = 4 // requests at the same time

	maxHosts      = 4096
	maxWaiting    = 10_000
	maxURLBytes   = 2048
	maxKnownBytes = 8 << 20
	entryBytes    = 256 // besides the URL
)

// lifetimes has the time for which each verdict is remembered. A file may be uploaded at any moment, so a remembered Missing is used
// only while the host's limit is nearly reached.
var lifetimes = [...]time.Duration{
	Unknown: 10 * time.Second, Missing: 2 * time.Second, File: 10 * time.Minute, Page: 10 * time.Minute, OnlyGet: 10 * time.Minute,
}

// Verdicts finds and remembers the verdicts on URLs. It is safe for concurrent use.
type Verdicts struct {
	client     *origin.Client
	explaining *origin.Client // for [Verdicts.AskNow]
	answers    *origin.Cache[string, Verdict]
	limits     *ratelimit.Keyed[string] // by host
	scanners   *scanners

	closed context.Context // ends with [Verdicts.Close]
	close  context.CancelFunc
	ended  sync.WaitGroup

	mu      sync.Mutex
	waiting map[string][]func(Verdict) // by URL; guarded by mu
	count   atomic.Int64               // of the functions that wait or are being called
}

// New returns a Verdicts that asks hosts through a transport, which must not follow redirects.
func New(transport http.RoundTripper) *Verdicts {
	policy := origin.Policy{PerHost: maxPerHost, Pauses: true}
	v := &Verdicts{
		client:     origin.NewClient(transport, policy),
		explaining: origin.NewClient(transport, policy),
		answers: origin.NewCache(origin.CacheOptions[string, Verdict]{
			Limit: maxKnownBytes, Size: func(url string, _ Verdict) int64 { return int64(len(url)) + entryBytes },
		}),
		limits:   ratelimit.NewKeyed[string](perSecond, atOnce, maxHosts),
		scanners: newScanners(),
		waiting:  map[string][]func(Verdict){},
	}
	v.closed, v.close = context.WithCancel(context.Background())
	return v
}

// Found returns [File] or [Page] if a host has recently answered so for a URL, and otherwise [Unknown]. It doesn't allocate.
func (v *Verdicts) Found(url string) Verdict {
	if verdict, _ := v.answers.Get(url); verdict.Exists() {
		return verdict
	}
	return Unknown
}

// NoteFound notes that a client got something that exists, where that was known without [Verdicts.Ask]. It doesn't allocate.
func (v *Verdicts) NoteFound(client Client) { v.scanners.addFound(client) }

// Question is about a client's request.
type Question struct {
	URL    string
	Client Client

	// IsUnlisted reports whether a whole and fresh list of releases lacks the file. It is nil if no list lacks it.
	IsUnlisted func() bool
}

// Ask calls done once, within [Wait], and doesn't block. done may run on another goroutine.
func (v *Verdicts) Ask(q Question, done func(Verdict)) {
	conclude := func(answer Verdict) { done(v.conclude(q, answer)) }

	known, isKnown := v.answers.Get(q.URL)
	if isKnown && known != Missing || !v.await(q, known == Missing, conclude) {
		conclude(known)
	}
}

// conclude returns the verdict on a request, given its host's answer.
func (v *Verdicts) conclude(q Question, answer Verdict) Verdict {
	switch {
	case answer.Exists():
		v.scanners.addFound(q.Client)
	case answer == Missing:
		v.scanners.addMissing(q.Client, q.URL)
	case q.IsUnlisted != nil && v.scanners.has(q.Client) && q.IsUnlisted():
		return Missing
	}
	return answer
}

// await lets done wait for an answer. It returns false if waiting is pointless, or if too many wait.
func (v *Verdicts) await(q Question, wasMissing bool, done func(Verdict)) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.closed.Err() != nil || v.Waiting() >= maxWaiting || len(q.URL) > maxURLBytes {
		return false
	}

	if v.waiting[q.URL] == nil {
		limit := v.limits.For(origin.HostOf(q.URL))
		leavesRoom := limit.Tokens() < atOnce/2 && (wasMissing || v.scanners.has(q.Client)) // for the new files of other clients

		switch {
		case !leavesRoom && limit.Allow():
			v.ended.Go(func() { v.answer(q.URL, v.request(q.URL)) })
		case !wasMissing && q.IsUnlisted != nil:
			v.ended.Go(func() { v.answer(q.URL, v.awaitOthers()) })
		default:
			return false
		}
	}

	v.waiting[q.URL] = append(v.waiting[q.URL], done)
	v.count.Add(1)
	return true
}

// request asks a host about a URL, and remembers the answer.
func (v *Verdicts) request(url string) Verdict {
	verdict := ask(context.Background(), v.client, url)
	v.answers.Put(url, verdict, lifetimes[verdict])
	return verdict
}

// awaitOthers waits for the answers about other URLs, which may show that a client is a scanner.
func (v *Verdicts) awaitOthers() Verdict {
	select {
	case <-time.After(Wait):
	case <-v.closed.Done():
	}
	return Unknown
}

// answer calls the functions that wait for a URL.
func (v *Verdicts) answer(url string, verdict Verdict) {
	v.mu.Lock()
	waiting := v.waiting[url]
	delete(v.waiting, url)
	v.mu.Unlock()

	for _, done := range waiting {
		done(verdict)
	}
	v.count.Add(-int64(len(waiting)))
}

// Waiting returns the number of requests that don't have their verdict yet. v may be nil.
func (v *Verdicts) Waiting() int {
	if v == nil {
		return 0
	}
	return int(v.count.Load())
}

// AskNow returns a host's answer for a person who waits. It takes nothing from the limits of clients, and remembers nothing.
func (v *Verdicts) AskNow(ctx context.Context, url string) Verdict {
	return ask(ctx, v.explaining, url)
}

// Close returns when all callers have their verdict. Later calls of [Verdicts.Ask] ask no host.
func (v *Verdicts) Close(context.Context) error {
	v.mu.Lock()
	v.close()
	v.mu.Unlock()

	v.ended.Wait()
	return nil
}
