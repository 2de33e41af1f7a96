package container

import (
	"context"
	"net/http"
	"time"

	"golang.org/x/time/rate"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/lru"
	"github.com/tallygate/tallygate/routing/origin"
)

// The budget of lookups at one host. The burst and a minute's further requests add up to 20.
const (
	lookupBurst    = 5
	lookupInterval = 4 * time.Second
	lookupPause    = time.Hour // after a 429
)

// Lookups asks registries about tags in the background. It has tokens, pauses and problems of its own, so a lookup that
// waits or fails has no effect on pulls. It is safe for concurrent use.
//
// Its methods wait for their turn in the budget. They return [ErrLimited] during a pause, and [ErrMissing] for a 404.
type Lookups struct{ handler *Handler }

// NewLookups returns lookups with the origins and the stored credentials of the handler.
func (h *Handler) NewLookups() *Lookups {
	limited := &lookupBudget{
		Origins:  h.origins,
		pulls:    h.pauses,
		limiters: lru.New[string, *rate.Limiter](maxRegistries),
		paused:   lru.New[string, time.Time](maxRegistries),
	}
	return &Lookups{New(Options{Origins: limited, Vault: h.vault, PlainCredentials: h.plainCredentials})}
}

// Tags is like [Handler.Tags].
func (l *Lookups) Tags(ctx context.Context, pkg *catalog.Package) ([]string, error) {
	all, err := l.handler.Tags(ctx, pkg)
	return all, backgroundError(err)
}

// Digest is like [Handler.Digest].
func (l *Lookups) Digest(ctx context.Context, pkg *catalog.Package, tag string) (string, error) {
	digest, err := l.handler.Digest(ctx, pkg, tag)
	return digest, backgroundError(err)
}

// backgroundError converts an error as [lookupError] does. But it returns ErrDenied for a repository's used-up quota,
// because the registry gives no time to wait for.
func backgroundError(err error) error {
	if err != nil && refusalFor(err).status == http.StatusPaymentRequired {
		return ErrDenied
	}
	return lookupError(err)
}

// lookupBudget limits all requests of lookups, including those for tokens and for further pages of a list.
type lookupBudget struct {
	Origins
	pulls *pauses // lookups respect these pauses, but cause none

	limiters lru.Cache[string, *rate.Limiter] // by host
	paused   lru.Cache[string, time.Time]     // until when, by host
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

	limiter := getOrCreate(b.limiters, host, func() *rate.Limiter { return rate.NewLimiter(rate.Every(lookupInterval), lookupBurst) })
	if err := sleep(req, limiter.Reserve().Delay()); err != nil {
		return nil, err
	}

	resp, err := b.Origins.Transport().RoundTrip(req.WithContext(origin.IgnoreFailures(req.Context())))
	if err == nil && resp.StatusCode == http.StatusTooManyRequests {
		b.paused.Add(host, time.Now().Add(lookupPause))
	}
	return resp, err
}
