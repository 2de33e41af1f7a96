package container

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// pagedRegistry is a registry without tokens. The function answers the requests for lists of tags.
type pagedRegistry func(r *http.Request) *http.Response

func (p pagedRegistry) Transport() http.RoundTripper { return p }
func (p pagedRegistry) Up(string) bool               { return true }

func (p pagedRegistry) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v2/" {
		return reply(r, http.StatusOK, "{}"), nil
	}
	return p(r), nil
}

func (p pagedRegistry) tags(ctx context.Context, failover ...string) ([]string, error) {
	image := catalog.Image{Name: "app", Registry: "r.test", Repository: "acme/app", FailoverRegistries: failover}
	return New(Options{Origins: p}).Tags(ctx, rule(image).Package)
}

// numberedTags returns a registry with the tags 1 to total. The format "link" makes the Link header from the last tag of a page.
func numberedTags(total, perPage int, link string) pagedRegistry {
	return func(r *http.Request) *http.Response {
		last, _ := strconv.Atoi(r.URL.Query().Get("last"))
		end := min(last+perPage, total)

		var page []string
		for n := last + 1; n <= end; n++ {
			page = append(page, strconv.Itoa(n))
		}
		body, _ := json.Marshal(map[string]any{"name": "acme/app", "tags": page})

		resp := reply(r, http.StatusOK, string(body))
		if end < total && link != "" {
			resp.Header.Set("Link", fmt.Sprintf(link, end))
		}
		return resp
	}
}

const nextLink = `</v2/acme/app/tags/list?last=%d>; rel="next"`

func TestListOfTagsIsWhole(t *testing.T) {
	for _, tt := range []struct {
		name           string
		total, perPage int
		link           string
	}{
		{"100,000 tags at 100 a page", 100_000, 100, nextLink},
		{"no tags", 0, 100, nextLink},
		{"a link to the previous page comes first", 250, 100, `</v2/acme/app/tags/list?last=0>; rel="prev", ` + nextLink},
		{"a link with a host", 250, 100, `<https://r.test/v2/acme/app/tags/list?last=%d>; rel=next`},
		{"full pages without links", 2500, tagsPerPage, ""},
		{"exactly one full page", tagsPerPage, tagsPerPage, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := numberedTags(tt.total, tt.perPage, tt.link).tags(t.Context())
			require.NoError(t, err)
			assert.Len(t, got, tt.total)
		})
	}
}

func TestFullPageIsTheEndIfTheRegistryRefusesTagsAsCursors(t *testing.T) {
	registry := pagedRegistry(func(r *http.Request) *http.Response {
		if r.URL.Query().Has("last") {
			return reply(r, http.StatusMethodNotAllowed, "")
		}
		return numberedTags(tagsPerPage, tagsPerPage, "")(r)
	})

	got, err := registry.tags(t.Context())
	require.NoError(t, err)
	assert.Len(t, got, tagsPerPage)
}

func TestListOfARegistryThatIgnoresTheCursorIsWhole(t *testing.T) {
	registry := pagedRegistry(func(r *http.Request) *http.Response {
		n, _ := strconv.Atoi(r.URL.Query().Get("n"))
		r.URL.RawQuery = ""
		return numberedTags(1500, n, "")(r)
	})

	got, err := registry.tags(t.Context())
	require.NoError(t, err)
	assert.Len(t, got, 1500)
}

// endless repeats a text for ever, and counts the bytes that were read.
type endless struct {
	text string
	read int
}

func (e *endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = e.text[e.read%len(e.text)]
		e.read++
	}
	return len(p), nil
}

func withBody(start string, rest io.Reader) pagedRegistry {
	return func(r *http.Request) *http.Response {
		resp := reply(r, http.StatusOK, "")
		resp.Body = io.NopCloser(io.MultiReader(strings.NewReader(start), rest))
		return resp
	}
}

func TestBrokenListOfTagsIsAnError(t *testing.T) {
	secondPage := func(answer func(r *http.Request) *http.Response) pagedRegistry {
		return func(r *http.Request) *http.Response {
			if r.URL.Host == "r.test" && r.URL.Query().Has("last") {
				return answer(r)
			}
			return numberedTags(150, 100, nextLink)(r)
		}
	}

	for want, registry := range map[string]pagedRegistry{
		"more than 150,000 tags": withBody(`{"tags": [`, &endless{text: `"a",`}),
		"more than 2,000 pages":  numberedTags(3000, 1, nextLink),
		"larger than 32 MiB":     withBody(`{"manifest": "`, &endless{text: "a"}),
		"is invalid":             secondPage(withBody(`{"tags": ["101"`, strings.NewReader(""))),
		"answered 503":           secondPage(func(r *http.Request) *http.Response { return reply(r, http.StatusServiceUnavailable, "") }),
		"link to the next page":  numberedTags(150, 100, `/v2/acme/app/tags/list?last=%d; rel="next"`),
		"has the same page": func(r *http.Request) *http.Response {
			r.URL.RawQuery = "" // it ignores both the cursor and the size of the page
			return numberedTags(1500, tagsPerPage, "")(r)
		},
		"the same page twice": secondPage(func(r *http.Request) *http.Response {
			return reply(r, http.StatusOK, `{"tags": ["101"]}`, "Link", fmt.Sprintf(nextLink, 100))
		}),
	} {
		got, err := registry.tags(t.Context(), "failover.test") // which must not continue the list
		assert.ErrorContains(t, err, want)
		assert.Empty(t, got, "tags of a list that %s", want)
	}
}

func TestReadingStopsAtTheLimitOfTags(t *testing.T) {
	body := &endless{text: `"a",`}
	_, err := withBody(`{"tags": [`, body).tags(t.Context())

	require.ErrorIs(t, err, ErrListTooLong)
	assert.Less(t, body.read, 2*maxTags*len(body.text), "bytes read")
}

// dripping sends a space each second until its request ends.
type dripping struct{ request *http.Request }

func (d dripping) Read(p []byte) (int, error) {
	time.Sleep(time.Second)
	if err := d.request.Context().Err(); err != nil {
		return 0, err
	}
	return copy(p, " "), nil
}

func TestEachPageOfTagsHasADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := pagedRegistry(func(r *http.Request) *http.Response { return withBody("{", dripping{r})(r) })

		_, err := registry.tags(t.Context())
		assert.ErrorIs(t, err, errSlowPage)
	})
}

func TestLongListsLeaveMostOfTheLookupsToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := make(chan string, 1000)
		registry := pagedRegistry(func(r *http.Request) *http.Response {
			requests <- r.Method
			return numberedTags(100_000, 100, nextLink)(r)
		})
		lookups := New(Options{Origins: registry}).NewLookups()
		pkg := rule(catalog.Image{Name: "app", Registry: "r.test", Repository: "acme/app"}).Package

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		for range 5 {
			go lookups.Tags(ctx, pkg, func() {})
		}
		for ctx.Err() == nil {
			lookups.Digest(ctx, pkg, "1")
		}
		time.Sleep(time.Minute) // a probe of the registry outlives its caller

		var methods []string
		for len(requests) > 0 {
			methods = append(methods, <-requests)
		}
		all := len(methods)
		heads := len(slices.DeleteFunc(methods, func(method string) bool { return method != http.MethodHead }))
		assert.GreaterOrEqual(t, heads, all*2/3, "requests for digests among %d", all)
	})
}
