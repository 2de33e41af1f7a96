package helm

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const at = "https://o.test/index.yaml"

// repository is a transport whose response a test can change.
type repository struct {
	status          int // 0: it hangs
	body            string
	fetches, bodies int
}

func (r *repository) RoundTrip(req *http.Request) (*http.Response, error) {
	w, status, body := httptest.NewRecorder(), r.status, r.body
	r.fetches++
	w.Header().Set("Etag", `"`+strconv.Itoa(len(body))+`"`)
	switch status {
	case 0:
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
			name   string
			later  time.Duration
			status int
			want   string // fetches and bodies so far, time waited, result
		}{
			{"the first fetch hangs", 0, 0, "1 0 10s error"},
			{"only the first client waits", time.Minute, 0, "2 0 0s error"},
			{"refused", time.Minute, http.StatusForbidden, "3 0 0s error"},
			{"fetched for later clients", time.Minute, http.StatusOK, "4 1 0s"},
			{"within the TTL", TTL - time.Second, http.StatusOK, "4 1 0s index"},
			{"after the TTL, unchanged", time.Second, http.StatusOK, "5 1 0s index"},
			{"origin down", TTL, http.StatusBadGateway, "6 1 0s index"},
			{"during the pause", retryAfter - time.Second, http.StatusOK, "6 1 0s index"},
			{"origin hangs", time.Second, 0, "7 1 2s index"},
			{"deleted", time.Minute, http.StatusNotFound, "8 1 0s none"},
			{"back", TTL, http.StatusOK, "9 2 0s index"},
			{"gone", TTL, http.StatusGone, "10 2 0s none"},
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
			if got := fmt.Sprint(r.fetches, r.bodies, time.Since(began), " ", result); !strings.HasPrefix(got, step.want) {
				t.Errorf("%s: got %s, want %s", step.name, got, step.want)
			}
		}
	})
}

func TestChartsWaitForANewIndex(t *testing.T) {
	withRepository(t, func(t *testing.T, r *repository, c *Indexes) {
		const link = "git.example/new-1.tgz"
		for i, step := range []struct {
			later      time.Duration
			status     int
			body, want string
		}{
			{0, http.StatusForbidden, "", "origin answered 403"},
			{retryAfter, http.StatusOK, index, "<nil>"},
			{doubtAfter - time.Second, http.StatusOK, "entries:\n  new:\n  - urls:\n    - https://" + link + "\n", "<nil>"},
			{time.Second, http.StatusOK, "entries:\n  new:\n  - urls:\n    - https://" + link + "\n", "https://" + link + "<nil>"},
			{TTL, http.StatusOK, "entries:\n  new:\n  - urls:\n    - /new-1.tgz\n", "<nil>"},
		} {
			time.Sleep(step.later)
			r.status, r.body = step.status, step.body
			if chart, err := c.Chart(t.Context(), at, link); fmt.Sprint(chart, err) != step.want {
				t.Errorf("step %d: got %q, %v; want %s", i, chart, err, step.want)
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
			if bytes, indexes := c.cache.Size(); err != nil || bytes > maxCachedBytes || indexes != min(max(i-2, 1), 3) {
				t.Errorf("step %d: got %v, and %d bytes in %d indexes", i, err, bytes, indexes)
			}
			time.Sleep(TTL)
		}
	})
}
