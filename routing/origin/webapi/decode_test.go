package webapi

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// samePage is a transport with one body. If endless is set, it links to a next page.
type samePage struct {
	body    string
	endless bool
}

func (p samePage) RoundTrip(req *http.Request) (*http.Response, error) {
	header := http.Header{}
	if p.endless {
		header.Set("Link", `</list>; rel="next"`)
	}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(strings.NewReader(p.body)), Request: req}, nil
}

func TestOversizedListsAreCut(t *testing.T) {
	array := func(n int, item string) string { return "[" + item + strings.Repeat(","+item, n-1) + "]" }
	files := func(n int) string { return `{"files":` + array(n, "{}") + "}" }

	for name, tt := range map[string]struct {
		host  samePage
		items int
		whole bool
		err   error
	}{
		"a page at both limits is whole": {host: samePage{body: array(10_000, files(10))}, items: 10_000, whole: true},
		"null is an empty list":          {host: samePage{body: "null"}, whole: true},
		"further items are left out":     {host: samePage{body: array(10_001, "{}")}, items: 10_000},
		"no page follows a cut one":      {host: samePage{array(3, files(40_000)), true}, items: 2},
		"all pages have a common limit":  {host: samePage{array(1, files(100_000)), true}, items: 5},
		"no item is decoded in part":     {host: samePage{body: array(1, files(100_001))}, err: ErrFormat},
		"an object is no list":           {host: samePage{body: "{}"}, err: ErrFormat},
		"a list can't end after an item": {host: samePage{body: "[{}"}, err: io.ErrUnexpectedEOF},
		"a list can't end after a comma": {host: samePage{body: "[{},"}, err: io.ErrUnexpectedEOF},
	} {
		c := &Client{Transport: tt.host, API: "https://api.test", Now: time.Now, Wait: context.Context.Err}
		list, whole, err := Pages[struct{}](t.Context(), c, "/list", nil)
		assert.Equal(t, tt.items, len(list), "%s: number of items", name)
		assert.Equal(t, tt.whole, whole, "%s: whether the list is whole", name)
		assert.ErrorIs(t, err, tt.err, name)
	}
}

func FuzzCountEntries(f *testing.F) {
	f.Add([]byte(`{"a": [ ], "b": [1, "],\"[\\", {"c": [[], null], "d": 2}]}`))
	f.Fuzz(func(t *testing.T, value []byte) {
		if !json.Valid(value) {
			return
		}

		d := json.NewDecoder(bytes.NewReader(value))
		d.UseNumber()
		if got, want := countEntries(value), countByTokens(d); got != want {
			t.Errorf("number of JSON entries, compared with a count by tokens: got %d, want %d", got, want)
		}
	})
}

func countByTokens(d *json.Decoder) (n int) {
	first, _ := d.Token()
	if _, ok := first.(json.Delim); !ok {
		return 0
	}

	for d.More() {
		n += countByTokens(d)
		if first == json.Delim('[') {
			n++
		}
	}
	_, _ = d.Token()
	return n
}
