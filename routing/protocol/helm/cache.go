package helm

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/routing/origin"
)

// Limits for fetching and caching.
const (
	maxCachedBytes = 64 << 20
	maxPerHost     = 16 // requests at the same time

	// TTL is how long an index is cached.
	TTL = time.Minute

	retryAfter  = 5 * time.Second  // pause after a failed fetch
	doubtAfter  = 5 * time.Second  // age at which an index that lacks a chart is fetched again
	refreshWait = 2 * time.Second  // wait for a fetch if an older index is available
	firstWait   = 10 * time.Second // wait for the first fetch
)

// Indexes fetches and caches indexes. It is safe for concurrent use.
type Indexes struct {
	client *origin.Client
	cache  *origin.Cache[string, fetched] // by URL
	logger *slog.Logger
}

// fetched is an origin's response.
type fetched struct {
	index      *Index // nil until the first successful fetch
	validators origin.Validators
}

// New returns an Indexes that fetches through transport, which follows no redirects.
func New(transport http.RoundTripper, logger *slog.Logger) *Indexes {
	c := &Indexes{client: origin.NewClient(transport, origin.Policy{PerHost: maxPerHost}), logger: logger}
	c.cache = origin.NewCache(origin.CacheOptions[string, fetched]{
		Limit: maxCachedBytes, Pause: retryAfter,
		Size: func(at string, f fetched) int64 {
			size := len(at) + 2<<10
			if f.index != nil {
				size += 2 * len(f.index.text) // the URLs are kept as well
			}
			return int64(size)
		},
	})
	return c
}

// Get returns the index at a URL. It fetches the index if the last fetch is older than [TTL]. If that fails, it returns the
// previous index, or else an error. If no index is cached and the last fetch failed, Get returns the error without waiting for a
// retry, so that the caller can redirect the client at once. The client may reach an origin that the gateway can't.
func (c *Indexes) Get(ctx context.Context, at string) (*Index, error) {
	return c.get(ctx, at, TTL, 0)
}

// Chart returns the original URL of a chart in the index at a URL; see [Index.Chart]. It is
// empty if the index doesn't have the chart.
func (c *Indexes) Chart(ctx context.Context, at, link string) (string, error) {
	for _, age := range []time.Duration{TTL, doubtAfter} {
		index, err := c.get(ctx, at, age, firstWait)
		if err != nil {
			return "", err
		}
		if chart, ok := index.Chart(link); ok {
			return chart, nil
		}
	}
	return "", nil
}

// get returns the index at a URL, and fetches it if the cached copy is older than maxAge. If the previous fetch failed and no
// index is cached, it waits at most waitAgain.
func (c *Indexes) get(ctx context.Context, at string, maxAge, waitAgain time.Duration) (*Index, error) {
	known := c.cache.Entry(at)
	wait := firstWait
	switch {
	case time.Since(known.Checked) < maxAge:
		return known.Value.index, nil
	case known.Value.index != nil:
		wait = refreshWait
	case known.Err != nil:
		wait = waitAgain
	}
	e, err := c.cache.Refresh(ctx, at, known, 0, wait, func(ctx context.Context) (fetched, time.Duration, error) {
		f, err := c.fetch(ctx, at, known.Value)
		if err != nil {
			// Log only the host, because the path comes from clients.
			c.logger.Warn("cannot read the index of a Helm repository", "origin", origin.HostOf(at), "err", err)
		}
		return f, TTL, err
	})
	if e.Value.index == nil {
		return nil, cmp.Or(known.Err, err)
	}
	return e.Value.index, nil
}

// fetch requests an index from its origin.
func (c *Indexes) fetch(ctx context.Context, at string, known fetched) (fetched, error) {
	resp, err := c.client.Get(ctx, at, known.validators.Header())
	if err != nil {
		return known, err
	}
	defer resp.Body.Close()
	switch status := resp.StatusCode; {
	case status == http.StatusNotModified && known.index != nil:
		return known, nil
	case status == http.StatusNotFound, status == http.StatusGone:
		return fetched{index: new(Index)}, nil
	case status != http.StatusOK:
		return known, fmt.Errorf("origin answered %d", status)
	}
	data, err := origin.ReadBody(resp, origin.MaxBody)
	if err != nil {
		return known, err
	}
	return fetched{parse(data, resp.Request.URL.Scheme+"://"+resp.Request.URL.Host), origin.ValidatorsOf(resp)}, nil
}
