package python

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/routing/origin"
)

// Durations that control the cache, in addition to [Options.TTL].
const (
	// missingTTL is how long a 404 of an origin is cached. It is short, so that a first release is
	// available soon.
	missingTTL = 15 * time.Second

	// retryAfter is the pause after a failed fetch, during which requests immediately get the
	// cached page or an error.
	retryAfter = 5 * time.Second

	// refreshWait is how long a request waits for a new page if an outdated one is available. The
	// fetch continues for later requests.
	refreshWait = 2 * time.Second

	// doubtAfter is the age at which a page is fetched again if it lacks a requested file, because
	// another node may have served a newer page.
	doubtAfter = 5 * time.Second
)

// cache stores the pages of projects by [indexes.key].
type cache = origin.Cache[string, *snapshot]

func newCache(limit int64) *cache {
	return origin.NewCache(origin.CacheOptions[string, *snapshot]{
		Limit: limit, Timeout: fetchTimeout, Pause: retryAfter,
		Size: func(key string, snap *snapshot) int64 { return int64(len(key)) + 512 + snap.bytes() },
	})
}

// measure updates the size of a cached page after a view of it was made.
func (h *Handler) measure(key string) {
	h.cache.Update(key, func(*origin.Entry[*snapshot]) {})
}

// lookupResult is the result of a lookup.
type lookupResult struct {
	key     string // in the cache
	snap    *snapshot
	checked time.Time // when the origin last confirmed it
	stale   bool      // expired, because the origin is unavailable
}

// lookup returns the page of a package's project. It uses the cached page if that hasn't expired and is younger than maxAge; a
// zero maxAge sets no extra limit. Otherwise, it fetches the page. If an older page is cached, lookup waits at most refreshWait
// and then falls back to that page. If no page is cached, it waits as long as the request lasts, and returns an error if the
// fetch fails.
func (h *Handler) lookup(r *http.Request, pkg *catalog.Package, maxAge time.Duration) (lookupResult, error) {
	index := pkg.Index
	if index.RepositoryURL == "" {
		return h.fromCatalog(pkg.ID), nil
	}
	ix := indexes{project: index.Project, plainHTTP: index.PlainHTTP}
	if len(index.Mirrors) > 0 && h.opts.Locate != nil {
		for _, i := range catalog.MirrorsFor(nil, index.Mirrors, h.opts.Locate(r)) {
			ix.urls = append(ix.urls, index.Mirrors[i].Origin)
		}
		ix.mirrors = len(ix.urls)
	}
	ix.urls = append(append(ix.urls, index.RepositoryURL), index.FailoverIndexes...)
	key := ix.key()
	known := h.cache.Entry(key)
	if h.fresh(known, ix, maxAge) {
		h.metrics.lookups.WithLabelValues(lookupFresh).Inc()
		return lookupResult{key, known.Value, known.Checked, false}, nil
	}
	wait, via := origin.Forever, origin.Via(r.Header)
	if known.Value != nil {
		wait = refreshWait
	}
	e, err := h.cache.Refresh(r.Context(), key, known, origin.Gateways(r.Header), wait, func(ctx context.Context) (*snapshot, time.Duration, error) {
		snap, err := h.fetchComplete(ctx, ix, via, known.Value)
		if err == nil && snap.missing {
			return snap, min(h.opts.TTL, missingTTL), nil
		}
		return snap, h.opts.TTL, err
	})
	switch {
	case r.Context().Err() != nil:
		return lookupResult{}, r.Context().Err()
	case err == nil:
		h.metrics.lookups.WithLabelValues(lookupFetched).Inc()
	case e.Value != nil:
		h.metrics.lookups.WithLabelValues(lookupStale).Inc()
	default:
		h.metrics.lookups.WithLabelValues(lookupFailed).Inc()
		return lookupResult{}, err
	}
	return lookupResult{key, e.Value, e.Checked, err != nil}, nil
}

// fresh reports whether a page may be served without asking the origin.
func (h *Handler) fresh(e origin.Entry[*snapshot], ix indexes, maxAge time.Duration) bool {
	if now := time.Now(); !now.Before(e.Until) || maxAge > 0 && now.Sub(e.Checked) >= maxAge {
		return false
	}
	// If the project has several indexes, a page from the first index is replaced as soon as that index is down. A page from
	// another index stays until it expires, and the first index is then tried again.
	return len(ix.urls) == 1 || e.Value.position != 0 || h.opts.Origins == nil || h.opts.Origins.Up(originOf(ix.urls[0]))
}

// fromCatalog returns the empty page of a package without an index, whose files are all in the catalog.
func (h *Handler) fromCatalog(pkg string) lookupResult {
	key := "named\n" + pkg
	e := h.cache.Update(key, func(e *origin.Entry[*snapshot]) {
		if e.Value == nil {
			e.Value = &snapshot{page: &page{}}
		}
	})
	return lookupResult{key: key, snap: e.Value}
}

// fetchAny tries the indexes in order. It skips indexes that are down, unless all are down and no page is cached. Only the
// project's primary index may report that the project doesn't exist. If a 404 from a mirror or a failover were passed on,
// installers could take a project with the same name from a stranger's index.
func (h *Handler) fetchAny(ctx context.Context, ix indexes, via string, prev *snapshot) (*snapshot, error) {
	last := errAllDown
	tried := false
	for pass := range 2 {
		if pass == 1 && (tried || prev != nil) {
			break
		}
		for i := range ix.urls {
			if pass == 0 && h.opts.Origins != nil && !h.opts.Origins.Up(originOf(ix.urls[i])) {
				continue
			}
			tried = true
			snap, err := h.fetchOne(ctx, ix, i, via, prev)
			switch {
			case err != nil:
				last = err
			case snap.missing && i != ix.mirrors:
			default:
				return snap, nil
			}
			if ctx.Err() != nil {
				return nil, last
			}
		}
	}
	return nil, last
}

// fetchOne fetches the page from one index, and updates the metrics.
func (h *Handler) fetchOne(ctx context.Context, ix indexes, position int, via string, prev *snapshot) (*snapshot, error) {
	start := time.Now()
	snap, err := h.fetch(ctx, ix, position, via, prev)
	h.metrics.elapsed.Observe(time.Since(start).Seconds())
	outcome := fetchChanged
	switch {
	case err != nil:
		outcome = fetchFailed
		h.logger.Warn("cannot fetch a project's page", "origin", originOf(ix.urls[position]), "package", ix.project, "err", err)
	case snap.missing:
		outcome = fetchMissing
	case snap == prev:
		outcome = fetchUnchanged
	}
	h.metrics.fetches.WithLabelValues(outcome).Inc()
	return snap, err
}

// key returns the cache key. Packages of different owners with the same project and indexes share an entry. Line feeds are safe
// separators, because URLs don't contain them.
func (ix indexes) key() string {
	scheme := "https\n"
	if ix.plainHTTP {
		scheme = "http\n"
	}
	return scheme + strconv.Itoa(ix.mirrors) + "\n" + ix.project + "\n" + strings.Join(ix.urls, "\n")
}

// originOf returns the origin of a URL as in [origin.At].
func originOf(s string) string {
	u, err := url.Parse(s)
	if err != nil {
		return ""
	}
	return origin.At(u.Scheme, u.Host)
}

type metrics struct {
	lookups *prometheus.CounterVec
	fetches *prometheus.CounterVec
	elapsed prometheus.Histogram
}

// Results of a lookup of a project's page.
const (
	lookupFresh   = "fresh"   // cached, within the TTL
	lookupFetched = "fetched" // fetched, or confirmed by the origin
	lookupStale   = "stale"   // cached, after the TTL, because the origin is down or slow
	lookupFailed  = "failed"  // not cached, and the fetch failed
)

// Results of a request to an origin.
const (
	fetchChanged   = "changed"
	fetchUnchanged = "unchanged" // 304
	fetchMissing   = "missing"   // no such project
	fetchFailed    = "failed"
)

func newMetrics(reg prometheus.Registerer, c *cache) *metrics {
	set := metric.NewSet("python")
	m := &metrics{
		lookups: set.Counters("page_lookups_total", "Lookups of project pages, by result: fresh, fetched, stale or failed.",
			"result", lookupFresh, lookupFetched, lookupStale, lookupFailed),
		fetches: set.Counters("page_fetches_total", "Requests for project pages to origins, by result: changed, unchanged, missing or failed.",
			"outcome", fetchChanged, fetchUnchanged, fetchMissing, fetchFailed),
		elapsed: set.Histogram("page_fetch_duration_seconds", "Time to fetch a project page from an origin.", 0.005, 2, 13),
	}
	set.GaugeFunc("cache_bytes", "Approximate memory used by cached project pages.", func() float64 { bytes, _ := c.Size(); return float64(bytes) })
	set.GaugeFunc("cache_pages", "Cached project pages.", func() float64 { _, pages := c.Size(); return float64(pages) })
	set.MustRegister(reg)
	return m
}
