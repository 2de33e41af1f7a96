package webapi

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"

	"github.com/tallygate/tallygate/cluster/lib/httpheader"
)

// maxPages is the maximum number of pages that [Pages] requests. GitHub lists at most 10,000 releases, in pages of 100 or fewer.
const maxPages = 1000

// maxListed limits the items and nested entries of all pages together. Otherwise, a host could send many pages that are
// each just within their limits.
const maxListed = 500_000

// Pages reads a paginated list, starting at the URL "next", until the list ends or the callback "enough" returns true for a page.
// It reports whether it has read the whole list. An oversized list is truncated. If per_page is 100, 50, 10 or 5, a page that
// fails is requested again in smaller parts.
func Pages[T any](ctx context.Context, c *Client, next string, enough func(page []T) bool) (list []T, whole bool, err error) {
	listed := 0
	for range maxPages {
		var page limitedPage[T]
		header, err := c.Get(ctx, next, &page)
		if fewer := smallerPage(next); fewer != "" && isTooMuch(err) {
			next = fewer // GitHub times out on a page of releases that have hundreds of files
			continue
		}
		if refused, ok := errors.AsType[*RefusedError](err); ok && refused.Status == http.StatusUnprocessableEntity && list != nil {
			break // at its limit of listed releases, GitHub links to a further page but refuses to serve it
		}
		if err != nil {
			return nil, false, err
		}

		list = append(list, page.items...)
		listed += len(page.items) + page.nested
		if page.isCut {
			break // the next page would leave a gap
		}
		next, whole = httpheader.NextLink(header.Values("Link"))
		if next == "" {
			return list, whole, nil
		}
		if listed >= maxListed || enough != nil && enough(page.items) {
			break
		}
	}
	return list, false, nil
}

// smallerPage returns the URL of a smaller page that begins with the same item, or "" if the page can't be made smaller.
func smallerPage(at string) string {
	u, err := url.Parse(at)
	if err != nil {
		return ""
	}
	q := u.Query()
	size, _ := strconv.Atoi(q.Get("per_page"))
	fewer := map[int]int{100: 50, 50: 10, 10: 1, 5: 1}[size] // each new size divides the old size, so pages stay aligned
	if fewer == 0 {
		return ""
	}
	page, _ := strconv.Atoi(q.Get("page"))
	q.Set("per_page", strconv.Itoa(fewer))
	q.Set("page", strconv.Itoa((max(page, 1)-1)*size/fewer+1))
	u.RawQuery = q.Encode()
	return u.String()
}
