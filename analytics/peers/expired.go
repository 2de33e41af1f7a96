package peers

import (
	"context"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
)

// Expired asks the analytics nodes which days they have deleted, and caches the answer. A node without a readable store uses the
// answer to tell which new events would be dropped.
type Expired struct {
	Self   string
	Peers  Peers
	Caller Caller

	mu      sync.Mutex // guards the fields below
	periods []store.Period
	next    time.Time // when to ask again
}

const (
	expiredEvery   = time.Minute // how often the days are requested
	expiredRetry   = 10 * time.Second
	requestTimeout = 3 * time.Second // for asking all nodes in turn
)

// Contains reports whether new events with this time are dropped. If no node has answered yet, it
// returns false. It may wait for other nodes.
func (e *Expired) Contains(t time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	if !time.Now().Before(e.next) {
		wait := e.update()
		e.next = time.Now().Add(wait)
	}

	return slices.ContainsFunc(e.periods, func(p store.Period) bool { return p.Contains(t) })
}

// update replaces the periods with the answer of the nearest node that responds. Early versions don't support the request. It
// returns how long to wait before asking again.
func (e *Expired) update() time.Duration {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()

	for _, p := range Nearest(e.Peers.Nodes(), e.Self) {
		periods, err := ask[[]store.Period](ctx, e.Caller, p.ID, PathExpired, nil, io.Discard)
		if err == nil {
			e.periods = periods
			return expiredEvery
		}
	}
	return expiredRetry
}

// ExpiredHandlers returns the handler with which other nodes ask for the days that a store has deleted.
func ExpiredHandlers(s *store.Store) map[string]http.Handler {
	return map[string]http.Handler{
		PathExpired: handle(func(context.Context, struct{}, io.Writer) (any, error) {
			periods, ok := s.ExpiredPeriods()
			if !ok {
				return nil, store.ErrUnavailable
			}
			return periods, nil
		}),
	}
}
