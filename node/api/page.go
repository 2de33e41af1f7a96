package api

import (
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/address"
	"github.com/tallygate/tallygate/routing/clientaddress"
)

// The number of items of a page.
const (
	defaultPerPage = 30
	maxPerPage     = 1000
)

// Paging selects a page of a list.
type Paging struct {
	After   string `query:"after" doc:"Return only items after this one, to get the next page"`
	PerPage int    `query:"per_page" minimum:"1" maximum:"1000" doc:"Items per page. Default: 30"`
}

func (p Paging) size() int {
	if p.PerPage == 0 {
		return defaultPerPage
	}
	return min(p.PerPage, maxPerPage)
}

// Links lead to this page and the next one.
type Links struct {
	Self string `json:"self,omitempty"`
	Next string `json:"next,omitempty"`
}

// listOf is a page of items.
type listOf[T any] struct {
	Results []T   `json:"results" nullable:"false"`
	Links   Links `json:"_links"`
}

// output is a response with a body.
type output[T any] struct {
	ETag string `header:"ETag"`
	Link string `header:"Link"`
	Body T
}

// pageOf sorts the items by key, and returns the page that p selects. If more items follow, it also returns the key of the page's
// last item.
func pageOf[T any](all iter.Seq[T], key func(T) string, p Paging) (page []T, next string) {
	for item := range all {
		if p.After == "" || key(item) > p.After {
			page = append(page, item)
		}
	}
	slices.SortFunc(page, func(a, b T) int { return strings.Compare(key(a), key(b)) })
	if n := p.size(); len(page) > n {
		page = page[:n]
		next = key(page[n-1])
	}
	return page, next
}

// listed returns a page as a response.
func listed[S, T any](c *Call, page []S, next string, show func(S) T) *output[listOf[T]] {
	return &output[listOf[T]]{Body: listOf[T]{Results: slicesx.Map(page, show), Links: c.links(next)}}
}

// only returns the items that keep reports true for.
func only[T any](all iter.Seq[T], keep func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		for item := range all {
			if keep(item) && !yield(item) {
				return
			}
		}
	}
}

// site returns the scheme and host by which the caller has reached this API. Behind a proxy, it returns the proxy's URL, so that
// no link makes a client send its token over plain HTTP.
func (a *API) site(r *http.Request, id access.Identity) string {
	if (id.Local || address.Arrived(r)) && a.opts.Site != nil {
		return a.opts.Site() // a socket has no host, and the path prefix of a request to the gateway's address was stripped
	}
	if u, err := url.Parse(a.opts.AdminURL); err == nil && u.Host != "" &&
		(strings.EqualFold(r.Host, u.Host) || clientaddress.Forwarded(r)) {
		return a.opts.AdminURL
	}
	if r.TLS != nil {
		return "https://" + r.Host
	}
	return "http://" + r.Host
}

// url returns the URL of a path below this API as the caller has reached it. The segments are escaped
// and added to the path.
func (c *Call) url(path string, segments ...string) string {
	for _, s := range segments {
		path += "/" + url.PathEscape(s)
	}
	return c.site + path
}

// links returns the links of a page.
func (c *Call) links(next string) Links {
	l := Links{Self: c.url(c.URL.RequestURI())}
	if next != "" {
		q := c.URL.Query()
		q.Set("after", next)
		l.Next = c.url(c.URL.EscapedPath() + "?" + q.Encode())
	}
	return l
}

// linkHeader returns the header Link (RFC 8288) with the next page, for responses that are arrays.
func (c *Call) linkHeader(next string) string {
	if next == "" {
		return ""
	}
	return "<" + c.links(next).Next + `>; rel="next"`
}

// Time is a time in responses: UTC, RFC 3339.
type Time time.Time

// MarshalText implements [encoding.TextMarshaler].
func (t Time) MarshalText() ([]byte, error) { return time.Time(t).UTC().MarshalText() }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (t *Time) UnmarshalText(b []byte) error { return (*time.Time)(t).UnmarshalText(b) }

// Schema implements [huma.SchemaProvider].
func (Time) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{Type: huma.TypeString, Format: "date-time"}
}
