package cli

import (
	"context"
	"maps"
	"net/http"
	"net/url"

	"github.com/tallygate/tallygate/cluster/lib/httpheader"
)

// list returns all objects of a list.
func (c *remote) list(ctx context.Context, path string, query url.Values) ([]any, error) {
	all := []any{}
	for {
		var value any
		header, err := c.askIf(ctx, "", http.MethodGet, path, query, nil, &value)
		if err != nil {
			return nil, err
		}

		page, next := pageOf(value, header)
		all = append(all, page...)
		if next == "" || path == "/v1/audit" {
			return all, nil // the log can be long; --query before=N returns older entries
		}

		at, err := url.Parse(next)
		if err != nil {
			return nil, err
		}
		query = cloneWith(query, at.Query()) // use only the link's query: its path has the admin URL's prefix, which may not apply here
	}
}

// cloneWith returns the parameters of a query, with some of them replaced.
func cloneWith(query, replaced url.Values) url.Values {
	all := url.Values{}
	maps.Copy(all, query)
	maps.Copy(all, replaced)
	return all
}

// pageOf returns the items of a page and the URL of the next page.
func pageOf(value any, header http.Header) (items []any, next string) {
	switch v := value.(type) {
	case []any:
		next, _ = httpheader.NextLink(header.Values("Link")) // nodes send no malformed links
		return v, next
	case map[string]any:
		if page, ok := v["event_imports"].([]any); ok {
			return page, afterLast(page)
		}
		items, _ = v["results"].([]any)
		links, _ := v["_links"].(map[string]any)
		next, _ = links["next"].(string)
	}
	return items, next
}

// afterLast returns the URL of the next page for the list of imports, whose responses contain no links. An empty
// page is the last.
func afterLast(page []any) string {
	if len(page) == 0 {
		return ""
	}
	return "?after=" + url.QueryEscape(cell(page[len(page)-1], "id"))
}
