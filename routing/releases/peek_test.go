package releases

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
)

func hasStable(list []Release) bool {
	return slices.ContainsFunc(list, func(r Release) bool { return r.Stable() })
}

// smallPages is a host that gives up on pages above a size.
type smallPages struct {
	http.RoundTripper
	largest int
}

func (s smallPages) RoundTrip(req *http.Request) (*http.Response, error) {
	size, _ := strconv.Atoi(req.FormValue("per_page"))
	if size > s.largest {
		return &http.Response{StatusCode: http.StatusGatewayTimeout, Body: http.NoBody, Request: req}, nil
	}
	return s.RoundTripper.RoundTrip(req)
}

func TestPeekAsksForFewReleases(t *testing.T) {
	for name, tt := range map[string]struct{ candidates, largest, want int }{
		"a few are usually enough":            {0, 100, 5},
		"it looks behind pre-releases":        {30, 100, 100},
		"a larger page may fail":              {30, 5, 5},
		"a host may only manage a single one": {0, 1, 1},
	} {
		l := newLeader(t)
		l.opts.API = smallPages{l.forge, tt.largest}
		for i := range 120 {
			l.release(fmt.Sprint("v1.", i))
		}
		for i := range tt.candidates {
			l.release(fmt.Sprint("v2.0-rc.", i))
		}

		list, err := l.Peek(t.Context(), gitHub+"acme/rocket", hasStable)
		assert.NoError(t, err, name)
		assert.Equal(t, tt.want, len(list), "%s: number of releases", name)
	}
}
