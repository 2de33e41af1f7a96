// Package unmatched counts requests that nothing serves, so that an operator or owner notices broken
// links that many clients follow. It stores hosts and path patterns, up to a limit, and no data
// about clients.
package unmatched

import (
	"cmp"
	"container/heap"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// maxPatterns is how many patterns are stored. A pattern that accounts for more than 1/maxPatterns of all requests is always among them.
const maxPatterns = 512

// Row is one pattern.
type Row struct {
	Host  string    `json:"host"` // empty if missing or invalid
	Path  string    `json:"path"` // with {version}, {number} and {id} for what varies
	Count uint64    `json:"count"`
	Last  time.Time `json:"last"`
}

// Counter counts requests since its creation. It is safe for concurrent use, and its zero value is
// ready to use.
//
// It uses the Space-Saving algorithm (Metwally, Agrawal and El Abbadi, "Efficient Computation of
// Frequent and Top-k Elements in Data Streams", ICDT 2005), so that scanners that try a million
// paths don't displace frequent ones.
type Counter struct {
	mu    sync.Mutex // guards the rest
	byKey map[key]*entry
	least entries // a heap: the smallest count first
}

type key struct{ host, path string }

type entry struct {
	key
	count uint64
	extra uint64 // part of count that belongs to replaced patterns
	last  time.Time
	at    int // in the heap
}

// Add counts one request, by its host and its escaped path.
func (c *Counter) Add(host, path string, now time.Time) {
	k := key{hostPattern(host), pathPattern(path)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byKey == nil {
		c.byKey = make(map[key]*entry, maxPatterns)
	}
	e := c.byKey[k]
	switch {
	case e != nil:
	case len(c.least) < maxPatterns:
		e = &entry{key: k}
		c.byKey[k] = e
		heap.Push(&c.least, e)
	default:
		e = c.least[0]
		delete(c.byKey, e.key)
		e.key, e.extra = k, e.count
		c.byKey[k] = e
	}
	e.count++
	e.last = now
	heap.Fix(&c.least, e.at)
}

// Top returns the n most requested patterns. A count is a minimum: if there were more patterns
// than space, the real count may be higher.
func (c *Counter) Top(n int) []Row {
	c.mu.Lock()
	rows := make([]Row, 0, len(c.least))
	for _, e := range c.least {
		rows = append(rows, Row{Host: e.host, Path: e.path, Count: e.count - e.extra, Last: e.last})
	}
	c.mu.Unlock()
	Sort(rows)
	return rows[:min(n, len(rows))]
}

// Sum adds up the rows of several counters, and sorts them.
func Sum(lists ...[]Row) []Row {
	sums := map[key]Row{}
	for _, row := range slices.Concat(lists...) {
		k := key{row.Host, row.Path}
		row.Count += sums[k].Count
		row.Last = timex.Latest(row.Last, sums[k].Last)
		sums[k] = row
	}

	rows := slices.Collect(maps.Values(sums))
	Sort(rows)
	return rows
}

// Sort sorts rows by frequency, most frequent first.
func Sort(rows []Row) {
	slices.SortFunc(rows, func(a, b Row) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Path, b.Path))
	})
}

// Limits for a pattern, in bytes and segments.
const (
	maxSegment  = 48
	maxSegments = 8
)

var (
	versions = regexp.MustCompile(`[0-9]+(\.[0-9]+)+`)
	numbers  = regexp.MustCompile(`[0-9]{4,}`)
	secrets  = regexp.MustCompile(`[0-9A-Fa-f]{16,}|@|%40|:.*:`) // hashes, ids, people's and machines' addresses
)

var placeholders = regexp.MustCompile(`\{(?:version|number|id|address)\}|…`)

// PlaceholderIn returns the first placeholder of a pattern, or "".
func PlaceholderIn(pattern string) string { return placeholders.FindString(pattern) }

// All returns all patterns, like [Counter.Top].
func (c *Counter) All() []Row { return c.Top(maxPatterns) }

// hostPattern replaces an IP address with a placeholder, because some proxies send the client's address as the host.
func hostPattern(host string) string {
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return "{address}"
	}
	return strings.Clone(host[:min(len(host), 253)])
}

// pathPattern replaces the parts of a path that differ between requests for the same thing, or
// may identify a person, by placeholders.
func pathPattern(path string) string {
	segments := strings.SplitN(path, "/", maxSegments+2)
	if len(segments) > maxSegments+1 {
		segments[maxSegments+1] = "…"
	}
	for i, s := range segments {
		switch {
		case len(s) > maxSegment, secrets.MatchString(s):
			segments[i] = "{id}"
		default:
			segments[i] = numbers.ReplaceAllString(versions.ReplaceAllString(s, "{version}"), "{number}")
		}
	}
	return strings.Join(segments, "/")
}

type entries []*entry

func (e entries) Len() int           { return len(e) }
func (e entries) Less(i, j int) bool { return e[i].count < e[j].count }
func (e entries) Swap(i, j int) {
	e[i], e[j] = e[j], e[i]
	e[i].at, e[j].at = i, j
}

func (e *entries) Push(x any) {
	n := x.(*entry)
	n.at = len(*e)
	*e = append(*e, n)
}
func (e *entries) Pop() any { panic("entries only change owners") }
