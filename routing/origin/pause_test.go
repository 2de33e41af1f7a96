package origin

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestHostsAreLeftAloneUntilRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests, status, after := 0, http.StatusServiceUnavailable, "90"
		client := KeepPauses(roundTripFunc(func(r *http.Request) (*http.Response, error) {
			requests++
			w := httptest.NewRecorder()
			if r.URL.Host == "busy.example" {
				w.Header().Set("Retry-After", after)
				w.WriteHeader(status)
			}
			return w.Result(), nil
		}))
		get := func(host string, want, sent int) {
			t.Helper()
			requests = 0
			resp, err := client.RoundTrip(httptest.NewRequest("GET", "https://"+host+"/", nil))
			require.NoError(t, err)
			resp.Body.Close()
			if host == "busy.example" && RetryAfter(resp) <= 0 {
				t.Errorf("got the header %v, want Retry-After", resp.Header)
			}

			assert.Equal(t, want, resp.StatusCode, "%s: status", host)
			assert.Equal(t, sent, requests, "%s: requests that reached the host", host)
		}
		get("busy.example", 503, 1)
		get("busy.example", 503, 0)
		get("other.example", 200, 1)
		time.Sleep(89 * time.Second)
		get("busy.example", 503, 0)
		time.Sleep(time.Second)
		status, after = http.StatusTooManyRequests, "86400"
		get("busy.example", 429, 1)
		time.Sleep(59 * time.Minute)
		get("busy.example", 429, 0)
		time.Sleep(time.Minute)
		status = http.StatusInternalServerError
		get("busy.example", 500, 1)
		status, after = http.StatusOK, "5"
		get("busy.example", 200, 1)
		get("busy.example", 200, 1)
	})
}
