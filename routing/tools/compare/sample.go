package compare

import (
	"cmp"
	"context"
	"hash/crc32"
	"maps"
	"net/http"
	"slices"
	"sync"
)

// addToSamples considers each entry for its route's sample. Entries that don't fit into the sample, or that are displaced from it,
// are counted as [NotSampled].
func (c *Comparison) addToSamples(entries []*entry) {
	offered := map[*Route][]*entry{}
	for _, e := range entries {
		route := c.routeOf(e)
		offered[route] = append(offered[route], e)
	}

	for route, entries := range offered {
		candidates := mergeEqual(append(route.sample, entries...))
		orderForSample(candidates, c.opts.Sample)

		size := min(len(candidates), c.opts.Sample)
		route.sample = slices.Clone(candidates[:size])
		for _, e := range candidates[size:] {
			c.count(e, NotSampled, nil)
		}
	}
}

// mergeEqual returns one entry for each request.
func mergeEqual(entries []*entry) []*entry {
	merged := map[Request]*entry{}
	for _, e := range entries {
		known := merged[e.Request]
		if known == nil {
			merged[e.Request] = e
			continue
		}
		known.requests += e.requests
		known.status = min(known.status, e.status) // the request counts as successful if any of its entries was
	}
	return slices.Collect(maps.Values(merged))
}

// orderForSample sorts entries so that a sample of the given size comes first. Half of the sample are the most requested entries.
// The others are spread over the remaining URLs, because differences hide in old versions and rare platforms. Requests that have
// failed come last, so that scanners don't fill the sample.
func orderForSample(entries []*entry, size int) {
	failed := func(e *entry) int {
		if e.status >= http.StatusBadRequest {
			return 1
		}
		return 0
	}
	slices.SortFunc(entries, func(a, b *entry) int { return cmp.Or(failed(a)-failed(b), mostRequested(a, b)) })

	type rank struct {
		earlier int // entries with the same URL
		hash    uint32
	}
	ranks, seen := map[*entry]rank{}, map[string]int{}
	for _, e := range entries {
		ranks[e] = rank{seen[e.URL], crc32.ChecksumIEEE([]byte(e.URL))}
		seen[e.URL]++
	}

	rest := entries[min(len(entries), (size+1)/2):]
	slices.SortStableFunc(rest, func(a, b *entry) int {
		return cmp.Or(failed(a)-failed(b), ranks[a].earlier-ranks[b].earlier, cmp.Compare(ranks[a].hash, ranks[b].hash))
	})
}

const (
	parallel    = 4  // requests to the old server at a time
	maxFailures = 12 // consecutive connection failures after which the old server is considered down
)

// compareSamples asks the old server for the samples of all routes.
func (c *Comparison) compareSamples(ctx context.Context) error {
	var entries []*entry
	domains := map[string]bool{}
	for _, route := range c.routes {
		entries = append(entries, route.sample...)
		domains[route.Domain] = true
	}
	slices.SortFunc(entries, mostRequested)

	old := c.opts.Old.connect(domains)
	defer old.transport.CloseIdleConnections()
	if c.secondName == "" && old.secondName != "" {
		c.secondName = old.url.Host
	}

	guarded := newTargetTransport(old.mayFollowTo)
	defer guarded.CloseIdleConnections()
	targets := c.opts.Targets
	if targets == nil {
		targets = guarded
	}

	done, failures := 0, 0
	for group := range slices.Chunk(entries, parallel) {
		if failures >= maxFailures {
			break
		}
		c.opts.Progress("asking the old server", done, len(entries))

		answers := make([]sampled, len(group))
		var wg sync.WaitGroup
		for i, e := range group {
			wg.Go(func() { answers[i] = askBoth(ctx, old, targets, e) })
		}
		wg.Wait()
		if err := ctx.Err(); err != nil {
			return err
		}

		for i, e := range group {
			failures++
			if !isDown(answers[i].err) {
				failures = 0
			}
			c.countSampled(e, answers[i])
		}
		done += len(group)
	}

	for _, e := range entries[done:] {
		c.count(e, Unanswered, nil)
	}
	return nil
}

// askBoth sends an entry's request to the old server. It then follows the redirects in both the old server's answer and the
// gateway's answer.
func askBoth(ctx context.Context, old *connection, targets http.RoundTripper, e *entry) sampled {
	was, err := old.answer(ctx, e)
	if err != nil {
		return sampled{err: err}
	}

	is := e.ours.Answer
	s := sampled{was: was, isEnd: followOutside(ctx, targets, e.Request, is)}
	s.sameTarget = was.isRedirect() && is.isRedirect() && targetOf(was.Location) == targetOf(is.Location)

	s.wasEnd = s.isEnd
	if !s.sameTarget {
		s.wasEnd = followOutside(ctx, targets, e.Request, was)
	}
	return s
}

// countSampled counts an entry for which the old server was asked.
func (c *Comparison) countSampled(e *entry, s sampled) {
	if s.err != nil {
		c.count(e, Unanswered, nil)
		c.report.OldServerError = cmp.Or(c.report.OldServerError, e.URL+": "+s.err.Error())
		return
	}

	example := &Example{Was: &s.was}
	if s.was.isRedirect() {
		example.WasEnd = &s.wasEnd
	}
	if e.ours.Answer.isRedirect() {
		example.IsEnd = &s.isEnd
	}
	c.countExample(e, c.judgeSampled(e, s), example, s.wasEnd.fails() && s.isEnd.fails())
}
