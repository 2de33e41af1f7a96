package compare

import (
	"cmp"
	"slices"
)

// Report is the result of a comparison. Its numbers are requests, which are the lines of a log or a list.
type Report struct {
	Totals
	Routes  []*Route  `json:"routes"`   // those with the most requests first
	LeftOut []*Result `json:"left_out"` // requests that belong to no domain, or aren't downloads

	FailOnBothSides int64 `json:"fail_on_both_sides"` // compared requests that fail at both servers

	Unreadable      int64  `json:"unreadable_lines"`
	FirstUnreadable string `json:"first_unreadable_line,omitempty"` // its file and number, and the reason
	FirstLostRow    string `json:"-"`                               // the same for an unreadable row of CSV that may have a request
	Readable        int64  `json:"-"`                               // counts lines; one line may stand for many requests
	OldServerError  string `json:"old_server_error,omitempty"`      // the first error, prefixed with the request's URL

	WithoutCount    int64  `json:"rows_without_count,omitempty"` // rows under a heading that count as one request
	WhyWithoutCount string `json:"why_without_count,omitempty"`  // for the first of them
}

// Totals are numbers of requests.
type Totals struct {
	Requests    int64 `json:"requests"`
	Same        int64 `json:"same"`
	Different   int64 `json:"different"`
	NotCompared int64 `json:"not_compared"`
}

func (t *Totals) add(v Verdict, requests int64) {
	t.Requests += requests
	switch v.class() {
	case ClassSame:
		t.Same += requests
	case ClassDifferent:
		t.Different += requests
	case ClassNotCompared:
		t.NotCompared += requests
	}
}

// Route holds the results for the requests that one route serves, or for a domain's requests that match no route.
type Route struct {
	routeKey
	Totals
	Counting string    `json:"counting,omitempty"` // which of its requests count as downloads
	Results  []*Result `json:"results"`            // differences first

	sample []*entry // for the old server
}

type routeKey struct {
	Domain  string `json:"domain"`
	Owner   string `json:"owner,omitempty"`
	Package string `json:"package,omitempty"`
	Route   string `json:"route,omitempty"`
}

// Result summarizes the requests that got the same verdict.
type Result struct {
	Class    Class      `json:"class"`
	Verdict  Verdict    `json:"verdict"`
	Note     string     `json:"note,omitempty"` // what the verdict means, for people
	Requests int64      `json:"requests"`
	Examples []*Example `json:"examples"` // the most requested first; several only for differences

	known map[exampleKey]*Example
}

// Example is a URL with both answers. It has the method and the User-Agent of one of its requests.
type Example struct {
	Request
	Requests int64   `json:"requests"`
	Was      *Answer `json:"was,omitempty"` // nil: unknown
	Is       *Answer `json:"is,omitempty"`  // nil: the gateway wasn't asked

	// WasEnd and IsEnd are where the redirects of Was and Is to other hosts end. They are nil if no redirect was followed.
	WasEnd *End `json:"was_end,omitempty"`
	IsEnd  *End `json:"is_end,omitempty"`
}

type exampleKey struct{ url, was, is string }

func (e *Example) key() exampleKey {
	key := exampleKey{url: e.URL}
	if e.Was != nil {
		key.was = e.Was.String()
	}
	if e.Is != nil {
		key.is = e.Is.String()
	}
	return key
}

// routeOf returns the section of the report that an entry belongs to. e.ours must already be set.
func (c *Comparison) routeOf(e *entry) *Route {
	key := routeKey{Domain: parseURL(e.URL).Host, Owner: e.ours.Owner, Package: e.ours.Package, Route: e.ours.Route}
	if c.routes[key] == nil {
		c.routes[key] = &Route{routeKey: key, Counting: e.ours.Counting}
	}
	return c.routes[key]
}

// count adds an entry to the report without the ends of its redirects, which weren't followed. The old server's answer, "was", may
// be nil.
func (c *Comparison) count(e *entry, v Verdict, was *Answer) {
	bothFail := was != nil && was.isError() && e.ours.Answer.isError()
	c.countExample(e, v, &Example{Was: was}, bothFail)
}

// countExample adds an entry to the report, and completes its example.
func (c *Comparison) countExample(e *entry, v Verdict, example *Example, bothFail bool) {
	if bothFail && v.class() != ClassNotCompared {
		c.report.FailOnBothSides += e.requests
	}

	route := c.routeOf(e)
	route.add(v, e.requests)
	example.Request, example.Requests, example.Is = e.Request, e.requests, new(e.ours.Answer)
	c.addExample(&route.Results, v, example)
}

// leaveOut adds requests to the report that belong to no route.
func (c *Comparison) leaveOut(r Request, v Verdict, requests int64) {
	c.addExample(&c.report.LeftOut, v, &Example{Request: r, Requests: requests})
}

// addExample counts an example in the result for its verdict, and keeps it if there is room.
func (c *Comparison) addExample(results *[]*Result, v Verdict, e *Example) {
	at := slices.IndexFunc(*results, func(r *Result) bool { return r.Verdict == v })
	if at < 0 {
		at = len(*results)
		*results = append(*results, &Result{Class: v.class(), Verdict: v, Note: c.noteOf(v), known: map[exampleKey]*Example{}})
	}
	result := (*results)[at]
	result.Requests += e.Requests
	c.report.add(v, e.Requests)

	limit := 1
	if result.Class == ClassDifferent {
		limit = c.opts.Examples
	}

	// Entries arrive with the most requested first.
	key := e.key()
	switch known := result.known[key]; {
	case known != nil:
		known.Requests += e.Requests
	case limit == 0 || len(result.Examples) < limit:
		result.known[key] = e
		result.Examples = append(result.Examples, e)
	}
}

// finishReport sorts the report.
func (c *Comparison) finishReport() *Report {
	report := &c.report
	report.Routes = []*Route{}
	for _, route := range c.routes {
		sortResults(route.Results)
		report.Routes = append(report.Routes, route)
	}
	slices.SortFunc(report.Routes, func(a, b *Route) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Domain, b.Domain), cmp.Compare(a.Route, b.Route), cmp.Compare(a.Package, b.Package))
	})

	report.LeftOut = append([]*Result{}, report.LeftOut...) // encode an empty list as [] rather than null
	sortResults(report.LeftOut)
	return report
}

var classOrder = map[Class]int{ClassDifferent: 0, ClassSame: 1, ClassNotCompared: 2}

func sortResults(results []*Result) {
	slices.SortFunc(results, func(a, b *Result) int {
		return cmp.Or(classOrder[a.Class]-classOrder[b.Class], cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Verdict, b.Verdict))
	})
	for _, r := range results {
		slices.SortStableFunc(r.Examples, func(a, b *Example) int { return cmp.Compare(b.Requests, a.Requests) })
	}
}
