package container

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/lru"
	"github.com/tallygate/tallygate/cluster/lib/ratelimit"
	"github.com/tallygate/tallygate/routing/origin"
)

// The rate limit for lookups at one host. It allows at most 20 requests in any minute: a burst of 5, and one more every 4
// seconds.
const (
	lookupBurst    = 5
	lookupInterval = 4 * time.Second
	lookupPause    = time.Hour // after a 429
)

// Lookups asks registries about tags in the background. It keeps its own tokens, rate-limit pauses and reported problems, so a
// lookup that waits or fails has no effect on pulls. It is safe for concurrent use.
//
// Its methods block until the rate limit for lookups allows a request. They return [ErrLimited] while requests to the registry
// are paused, and [ErrMissing] for a 404.
type Lookups struct{ handler *Handler }

// NewLookups returns lookups with the origins and the stored credentials of the handler.
func (h *Handler) NewLookups() *Lookups {
	limited := &lookupBudget{
		Origins: h.origins,
		pulls:   h.pauses,
		limits:  ratelimit.NewKeyed[string](rate.Every(lookupInterval), lookupBurst, maxRegistries),
		queues:  lru.New[string, *lookupQueue](maxRegistries),
		paused:  lru.New[string, time.Time](maxRegistries),
	}
	return &Lookups{New(Options{Origins: limited, Vault: h.vault, PlainCredentials: h.plainCredentials})}
}

// Tags is like [Handler.Tags]. It calls the function "continues" after each page that isn't the last.
func (l *Lookups) Tags(ctx context.Context, pkg *catalog.Package, continues func()) ([]string, error) {
	all, err := l.handler.readTags(ctx, pkg, continues)
	if errors.Is(err, ErrListTooLong) {
		return nil, err
	}
	return all, backgroundError(err)
}

// Digest is like [Handler.Digest].
func (l *Lookups) Digest(ctx context.Context, pkg *catalog.Package, tag string) (string, error) {
	digest, err := l.handler.Digest(ctx, pkg, tag)
	return digest, backgroundError(err)
}

// backgroundError is like [lookupError], but returns ErrDenied instead of ErrLimited if a repository's quota is used up (402),
// because the registry doesn't say when to try again.
func backgroundError(err error) error {
	if err != nil && refusalFor(err).status == http.StatusPaymentRequired {
		return ErrDenied
	}
	return lookupError(err)
}

// lookupBudget limits all requests of lookups, including those for tokens and for further pages of a list.
type lookupBudget struct {
	Origins
	pulls *pauses // the pauses of pulls; lookups obey them, but never add to them

	limits *ratelimit.Keyed[string]        // by host
	queues lru.Cache[string, *lookupQueue] // by host
	paused lru.Cache[string, time.Time]    // until when, by host
}

// lookupQueue orders the lookups that wait for one host's rate limit.
type lookupQueue struct {
	// laterPages lets only one list at a time wait for a page after its first.
	laterPages *semaphore.Weighted

	hasOtherWork atomic.Bool // whether another request came after the last such page
}

// laterPagePause is how long a list waits before a further page while there are other lookups. So long lists together leave three
// of four requests to them, and get all requests when nothing else needs any.
const laterPagePause = 3 * lookupInterval

func newLookupQueue() *lookupQueue { return &lookupQueue{laterPages: semaphore.NewWeighted(1)} }

// wait blocks until the request may be sent.
func (q *lookupQueue) wait(req *http.Request, limiter *rate.Limiter) error {
	isLaterPage := strings.HasSuffix(req.URL.Path, "/tags/list") && req.URL.RawQuery != firstPageQuery
	if !isLaterPage {
		q.hasOtherWork.Store(true)
		return sleep(req, limiter.Reserve().Delay())
	}

	if err := q.laterPages.Acquire(req.Context(), 1); err != nil {
		return err
	}
	defer q.laterPages.Release(1)

	givesWay := q.hasOtherWork.Swap(false)
	if givesWay {
		if err := loop.Sleep(req.Context(), laterPagePause); err != nil {
			return err
		}
	}
	return sleep(req, limiter.Reserve().Delay())
}

// Transport implements [Origins].
func (b *lookupBudget) Transport() http.RoundTripper { return b }

// RoundTrip implements [http.RoundTripper].
func (b *lookupBudget) RoundTrip(req *http.Request) (*http.Response, error) {
	host := req.URL.Host

	until, _ := b.paused.Get(host)
	if left := max(time.Until(until), b.pulls.left(pauseKeyOf(0, req))); left > 0 {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return pausedResponse(req, left), nil
	}

	if err := getOrCreate(b.queues, host, newLookupQueue).wait(req, b.limits.For(host)); err != nil {
		return nil, err
	}

	resp, err := b.Origins.Transport().RoundTrip(req.WithContext(origin.IgnoreFailures(req.Context())))
	if err == nil && resp.StatusCode == http.StatusTooManyRequests {
		b.paused.Add(host, time.Now().Add(lookupPause))
	}
	return resp, err
}
