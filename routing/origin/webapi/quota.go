package webapi

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// maxReserve is the largest number of requests in a quota that are kept for [Urgent] requests.
const maxReserve = 10

// Quota is a transport that lets several readers share the rate limits of services. It sends one request at a time to each
// service. If the limit doesn't allow a request, Quota doesn't send it, and returns a rate-limit response itself.
type Quota struct {
	Transport http.RoundTripper
	Now       func() time.Time

	accounts sync.Map // *account by accountKey
}

type accountKey struct {
	host      string
	withToken bool
}

// account holds the rate limit that a service last reported.
type account struct {
	turn  chan struct{} // a lock, held during a request; guards the other fields
	left  int
	limit int
	reset time.Time
}

type urgentKey struct{}

// Urgent returns a context for requests that a client is waiting for. They may use up a service's whole rate limit, including the
// reserve.
func Urgent(ctx context.Context) context.Context { return context.WithValue(ctx, urgentKey{}, true) }

type optionalKey struct{}

// Optional returns a context whose requests are sent only while at least half of a service's rate limit is left. It overrides
// [Urgent].
func Optional(ctx context.Context) context.Context {
	return context.WithValue(ctx, optionalKey{}, true)
}

// allows reports whether enough of the limit is left for a request.
func (a *account) allows(ctx context.Context) bool {
	reserve := min(maxReserve, a.limit/6) // a limit of five requests a second has none

	switch {
	case ctx.Value(optionalKey{}) != nil:
		return a.left > reserve && a.left >= a.limit/2
	case ctx.Value(urgentKey{}) != nil:
		return a.left > 0
	}
	return a.left > reserve
}

// RoundTrip implements [http.RoundTripper].
func (q *Quota) RoundTrip(req *http.Request) (*http.Response, error) {
	found, _ := q.accounts.LoadOrStore(accountKey{req.URL.Host, req.Header.Get("Authorization") != ""}, &account{turn: make(chan struct{}, 1)})
	a := found.(*account)
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-req.Context().Done():
		return nil, context.Cause(req.Context())
	}
	if q.Now().Before(a.reset) && !a.allows(req.Context()) {
		header := http.Header{"X-Ratelimit-Remaining": {"0"}, "X-Ratelimit-Reset": {strconv.FormatInt(a.reset.Unix(), 10)}}
		return &http.Response{StatusCode: http.StatusTooManyRequests, Header: header, Body: http.NoBody, Request: req}, nil
	}
	resp, err := q.Transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	left, noLimit := strconv.Atoi(resp.Header.Get("X-Ratelimit-Remaining"))
	reset, noTime := strconv.ParseInt(resp.Header.Get("X-Ratelimit-Reset"), 10, 64)
	if until := resetTime(resp, q.Now()); !until.IsZero() {
		a.left, a.reset = 0, until
	} else if noLimit == nil && noTime == nil {
		a.left, a.reset = left, time.Unix(reset, 0)
		stated, _ := strconv.Atoi(resp.Header.Get("X-Ratelimit-Limit"))
		a.limit = cmp.Or(stated, max(a.limit, left+1))
	}
	if latest := q.Now().Add(time.Hour + time.Minute); a.reset.After(latest) { // a clock is wrong
		a.reset = latest
	}
	return resp, nil
}
