// Package compare reports what changes for clients when a domain moves to the gateway. It takes requests from a list of URLs or an
// access log, and compares the gateway's answers with the answers in the log, or with the old server's live answers.
//
// It runs in the command-line client. The gateway's answers come from a node, so that no rule of routing is repeated here.
package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/accesslog"
)

// Options are the dependencies and settings of a [Comparison].
type Options struct {
	// Preview returns the gateway's answers to requests, in order. It may stop early, but must answer at least the first request.
	Preview func(context.Context, []Request) ([]Preview, error)

	// Progress is called with the number of requests that a step has finished. total is -1 if it is unknown.
	Progress func(step string, done, total int)

	Old    *OldServer // nil: the logged answers are compared
	Sample int        // how many requests of each route Old gets, at least 1

	// If Old is set, redirects to other hosts are followed. Targets is the transport for those requests; the default restricts
	// which addresses may be reached (see [connection.mayFollowTo]). AcceptRedirects treats a redirect that ends at the same file
	// as equal to a 200.
	Targets         http.RoundTripper
	AcceptRedirects bool

	// SecondName is the old server's host after the move, with an optional port. It defaults to the host of Old, unless
	// that is a compared domain or an address.
	SecondName string

	Format    accesslog.Format
	Domain    string // if not empty, the host of all requests
	Method    string // used for lists of URLs, and for all requests to Old
	UserAgent string // used for lines that have no User-Agent
	Examples  int    // how many are kept for each route and verdict; 0: all
}

// Preview is the gateway's answer to a request, and what has served it.
type Preview struct {
	Owner    string // empty if the domain is unknown
	Package  string
	Route    string // empty if nothing serves the URL
	Counting string // which requests of the route count as downloads; may be empty
	Answer   Answer
}

// Comparison compares the lines that it is given. Its memory doesn't grow with their number, unless it keeps all
// examples. It is not safe for concurrent use.
type Comparison struct {
	opts   Options
	report Report
	routes map[routeKey]*Route

	secondName string // see Options.SecondName

	file   string
	parser *accesslog.Parser
	lines  int

	sizesLackHeaders bool // a line has shown that this file's logged sizes exclude headers
	hasColumns       bool // a line has shown that this file is a list with counts

	listHeading *columns // of a list with a URL and a count; may be nil

	// window holds the distinct lines that still need the gateway's answers.
	window     map[line]*entry
	windowSize int // roughly in bytes
	maxWindow  int
}

// entry represents a group of identical lines.
type entry struct {
	line
	requests    int64
	first, last time.Time  // when they were logged; zero if the log has no times
	body        loggedBody // from the latest line that describes the body
	bodyAt      time.Time
	ours        Preview
}

const (
	windowBytes = 32 << 20 // the size at which a window is compared and emptied
	entryBytes  = 512      // the size of an entry without its texts
)

// New returns a Comparison. Call [Comparison.StartFile] first.
func New(opts Options) *Comparison {
	return &Comparison{opts: opts, secondName: opts.SecondName, routes: map[routeKey]*Route{}, window: map[line]*entry{}, maxWindow: windowBytes}
}

// StartFile begins a new input file.
func (c *Comparison) StartFile(name string) {
	c.file, c.parser = name, accesslog.NewParser(c.opts.Format)
	c.sizesLackHeaders, c.hasColumns, c.listHeading = false, false, nil
}

// AddLine adds a line that isn't empty. The parameter "cut" is true for a last line without a line break. AddLine fails only if it
// can't get the gateway's answers from Options.Preview.
func (c *Comparison) AddLine(ctx context.Context, number int64, content string, cut bool) error {
	c.countLine()

	isTitleOrHeading := c.listHeading != nil && number <= int64(c.listHeading.line)
	if isTitleOrHeading {
		return nil
	}

	l, d, err := c.parse(content, cut)
	switch {
	case errors.Is(err, accesslog.ErrNoRequest):
		return nil
	case err != nil:
		c.AddUnreadable(number, c.withSuggestion(err, content))
		return nil
	}

	if d.lacksCount && c.listHeading != nil {
		c.addWithoutCount(c.listHeading.whyNoCount(c.file, int(number)))
	}
	return c.add(ctx, l, d)
}

func (c *Comparison) countLine() {
	c.lines++
	c.opts.Progress("reading lines", c.lines, -1)
}

// add adds what a line or a row says.
func (c *Comparison) add(ctx context.Context, l line, d details) error {
	c.report.Readable++

	switch {
	case l.Method != http.MethodGet && l.Method != http.MethodHead:
		c.leaveOut(l.Request, OtherMethod, max(d.requests, 1))
		return nil
	case strings.HasPrefix(l.URL, "/"):
		c.leaveOut(l.Request, NoHost, max(d.requests, 1))
		return nil
	}

	c.addToWindow(l, d)
	if c.windowSize < c.maxWindow {
		return nil
	}
	return c.compareWindow(ctx)
}

// withSuggestion extends err with advice on how to make the line readable. It does so only for the first unreadable line, because
// later errors aren't reported.
func (c *Comparison) withSuggestion(err error, content string) error {
	if c.report.Unreadable > 0 {
		return err
	}
	if server, format := accesslog.Suggest(content); server != "" {
		return fmt.Errorf("%w; for %s: --log-format '%s'", err, server, format)
	}

	mayBeCSV := looksLikeRow(content) && !c.opts.Format.Given()
	if mayBeCSV && !errors.Is(err, errNoHeading) {
		return fmt.Errorf("%w; for CSV: begin with a heading that names every column, with url for the requested URLs", err)
	}
	return err
}

// AddUnreadable counts a line that can't be read. The error must not quote the line.
func (c *Comparison) AddUnreadable(number int64, err error) {
	if c.report.Unreadable == 0 {
		c.report.FirstUnreadable = fmt.Sprintf("%s:%d: %v", c.file, number, err)
	}
	c.report.Unreadable++
}

// addWithoutCount records a row without a count. The report mentions such rows, because the counts decide which requests are
// sampled.
func (c *Comparison) addWithoutCount(why string) {
	if c.report.WithoutCount == 0 {
		c.report.WhyWithoutCount = why
	}
	c.report.WithoutCount++
}

func (c *Comparison) addToWindow(l line, d details) {
	if c.opts.Old != nil {
		l.Method, l.location = c.opts.Method, ""
	}

	e := c.window[l]
	if e == nil {
		// Copies, so that the rest of the line isn't kept.
		l.Method, l.URL, l.UserAgent = strings.Clone(l.Method), strings.Clone(l.URL), strings.Clone(l.UserAgent)
		e = &entry{line: l, first: d.at, last: d.at}
		c.window[l] = e
		c.windowSize += entryBytes + 2*len(l.URL) + len(l.UserAgent) + len(l.location) // our answer is about as long as the URL
	}

	e.requests += max(d.requests, 1)
	if d.at.Before(e.first) {
		e.first = d.at
	}
	if d.at.After(e.last) {
		e.last = d.at
	}

	if d.body != (loggedBody{}) && !d.at.Before(e.bodyAt) {
		e.body, e.bodyAt = d.body, d.at
	}
}

// compareWindow gets the gateway's answers for the window, and empties it.
func (c *Comparison) compareWindow(ctx context.Context) error {
	entries := make([]*entry, 0, len(c.window))
	for _, e := range c.window {
		entries = append(entries, e)
	}
	slices.SortFunc(entries, mostRequested)
	clear(c.window)
	c.windowSize = 0

	if err := c.preview(ctx, entries); err != nil {
		return err
	}

	// Skip logged requests for unknown domains, because a server's log also covers its other sites. Keep requests that come from a
	// list of URLs, because every listed URL is meant to work.
	var ours []*entry
	for _, e := range entries {
		if e.logged && e.ours.Owner == "" {
			c.leaveOut(e.Request, OtherHost, e.requests)
		} else {
			ours = append(ours, e)
		}
	}

	if c.opts.Old != nil {
		c.addToSamples(ours)
		return nil
	}
	return c.compareWithLog(ctx, ours)
}

func mostRequested(a, b *entry) int {
	return cmp.Or(cmp.Compare(b.requests, a.requests), cmp.Compare(a.URL, b.URL), cmp.Compare(a.UserAgent, b.UserAgent),
		cmp.Compare(a.Method, b.Method), cmp.Compare(a.status, b.status), cmp.Compare(a.location, b.location))
}

// Limits of a call of Options.Preview. The API takes 1 MiB, and JSON may need six bytes to escape one byte.
const (
	maxBatch      = 500
	maxBatchBytes = 100 << 10
)

// preview sets the gateway's answers.
func (c *Comparison) preview(ctx context.Context, entries []*entry) error {
	for done := 0; done < len(entries); {
		c.opts.Progress("asking the gateway", done, len(entries))

		var batch []Request
		size := 0
		for _, e := range entries[done:] {
			if len(batch) == maxBatch || size > maxBatchBytes {
				break
			}
			batch = append(batch, e.Request)
			size += len(e.URL) + len(e.UserAgent)
		}

		previews, err := c.opts.Preview(ctx, batch)
		if err != nil {
			return err
		}
		if len(previews) == 0 || len(previews) > len(batch) {
			return fmt.Errorf("the node returned %d answers to %d requests", len(previews), len(batch))
		}

		for _, p := range previews {
			entries[done].ours = p
			done++
		}
	}
	return nil
}

// Finish compares the remaining lines and returns the report.
func (c *Comparison) Finish(ctx context.Context) (*Report, error) {
	if err := c.compareWindow(ctx); err != nil {
		return nil, err
	}
	if c.opts.Old != nil {
		if err := c.compareSamples(ctx); err != nil {
			return nil, err
		}
	}
	return c.finishReport(), nil
}
