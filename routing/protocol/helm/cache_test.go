package helm

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const at = "https://o.test/index.yaml"

// hangs is the status of a repository that never responds.
const hangs = 0

// repository is a transport whose response a test can change.
type repository struct {
	status          int // an HTTP status, or hangs
	body            string
	fetches, bodies int
}

func (r *repository) RoundTrip(req *http.Request) (*http.Response, error) {
	w, status, body := httptest.NewRecorder(), r.status, r.body
	r.fetches++
	w.Header().Set("Etag", `"`+strconv.Itoa(len(body))+`"`)
	switch status {
	case hangs:
		time.Sleep(15 * time.Second)
		return nil, errors.New("timeout")
	case http.StatusOK:
		if http.ServeContent(w, req, "", time.Time{}, strings.NewReader(body)); w.Code == http.StatusOK {
			r.bodies++
		}
	default:
		w.WriteHeader(status)
	}
	resp := w.Result()
	resp.Request = req
	return resp, nil
}

// withRepository runs a test in a bubble.
func withRepository(t *testing.T, test func(*testing.T, *repository, *Indexes)) {
	synctest.Test(t, func(t *testing.T) {
		r := &repository{status: http.StatusOK, body: index}
		test(t, r, New(r, slog.New(slog.DiscardHandler)))
	})
}

func TestIndexIsCachedAndServedWhileOriginIsDown(t *testing.T) {
	withRepository(t, func(t *testing.T, r *repository, c *Indexes) {
		for _, step := range []struct {
			name            string
			later           time.Duration
			status          int
			fetches, bodies int // totals after the step
			waited          time.Duration
			result          string // empty: any result
		}{
			{name: "the first fetch hangs", status: hangs, fetches: 1, bodies: 0, waited: 10 * time.Second, result: "error"},
			{name: "only the first client waits", later: time.Minute, status: hangs, fetches: 2, bodies: 0, result: "error"},
			{name: "refused", later: time.Minute, status: http.StatusForbidden, fetches: 3, bodies: 0, result: "error"},
			{name: "fetched for later clients", later: time.Minute, status: http.StatusOK, fetches: 4, bodies: 1},
			{name: "within the TTL", later: TTL - time.Second, status: http.StatusOK, fetches: 4, bodies: 1, result: "index"},
			{name: "after the TTL, unchanged", later: time.Second, status: http.StatusOK, fetches: 5, bodies: 1, result: "index"},
			{name: "origin down", later: TTL, status: http.StatusBadGateway, fetches: 6, bodies: 1, result: "index"},
			{name: "during the pause", later: retryAfter - time.Second, status: http.StatusOK, fetches: 6, bodies: 1, result: "index"},
			{name: "origin hangs", later: time.Second, status: hangs, fetches: 7, bodies: 1, waited: 2 * time.Second, result: "index"},
			{name: "deleted", later: time.Minute, status: http.StatusNotFound, fetches: 8, bodies: 1, result: "none"},
			{name: "back", later: TTL, status: http.StatusOK, fetches: 9, bodies: 2, result: "index"},
			{name: "gone", later: TTL, status: http.StatusGone, fetches: 10, bodies: 2, result: "none"},
		} {
			time.Sleep(step.later)
			r.status = step.status
			began, result := time.Now(), "index"
			if x, err := c.Get(t.Context(), at); err != nil {
				result = "error"
			} else if x.Body == nil {
				result = "none"
			}
			synctest.Wait()

			assert.Equal(t, step.fetches, r.fetches, "%s: fetches so far", step.name)
			assert.Equal(t, step.bodies, r.bodies, "%s: bodies sent so far", step.name)
			assert.Equal(t, step.waited, time.Since(began), "%s: time waited", step.name)
			if step.result != "" {
				assert.Equal(t, step.result, result, "%s: result", step.name)
			}
		}
	})
}

func TestChartsWaitForANewIndex(t *testing.T) {
	withRepository(t, func(t *testing.T, r *repository, c *Indexes) {
		const link = "git.example/new-1.tgz"
		const withLink = "entries:\n  new:\n  - urls:\n    - https://" + link + "\n"
		for _, step := range []struct {
			name          string
			later         time.Duration
			status        int
			body          string
			want, wantErr string
		}{
			{name: "origin refuses", status: http.StatusForbidden, wantErr: "origin answered 403"},
			{name: "index without the chart", later: retryAfter, status: http.StatusOK, body: index},
			{name: "chart added, too early to fetch", later: doubtAfter - time.Second, status: http.StatusOK, body: withLink},
			{name: "chart added and fetched", later: time.Second, status: http.StatusOK, body: withLink, want: "https://" + link},
			{name: "chart moved", later: TTL, status: http.StatusOK, body: "entries:\n  new:\n  - urls:\n    - /new-1.tgz\n"},
		} {
			time.Sleep(step.later)
			r.status, r.body = step.status, step.body

			chart, err := c.Chart(t.Context(), at, link)
			assert.Equal(t, step.want, chart, "%s: URL of the chart", step.name)
			if step.wantErr == "" {
				assert.NoError(t, err, step.name)
			} else {
				assert.EqualError(t, err, step.wantErr, step.name)
			}
		}
		if chart, err := c.Chart(t.Context(), at, "o.test/new-1.tgz"); chart != "https://o.test/new-1.tgz" {
			t.Errorf("a link relative to the host: got %q, %v", chart, err)
		}
	})
}

func TestCacheSizeIsLimited(t *testing.T) {
	withRepository(t, func(t *testing.T, r *repository, c *Indexes) {
		r.body = index + strings.Repeat("#", maxCachedBytes/8)
		for i, name := range strings.Split("aaaabcd", "") { // an index that is fetched again counts once
			_, err := c.Get(t.Context(), "https://o.test/"+name+"/index.yaml")
			require.NoError(t, err, "step %d", i)

			bytes, indexes := c.cache.Size()
			assert.LessOrEqual(t, bytes, int64(maxCachedBytes), "step %d: cached bytes", i)
			assert.Equal(t, min(max(i-2, 1), 3), indexes, "step %d: cached indexes", i)

			time.Sleep(TTL)
		}
	})
}
