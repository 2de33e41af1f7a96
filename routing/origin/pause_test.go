package origin

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestHostsAreLeftAloneUntilRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests, status, after := 0, http.StatusServiceUnavailable, "90"
		client := NewClient(roundTripFunc(func(r *http.Request) (*http.Response, error) {
			requests++
			w := httptest.NewRecorder()
			if r.URL.Host == "busy.example" {
				w.Header().Set("Retry-After", after)
				w.WriteHeader(status)
			}
			return w.Result(), nil
		}), Policy{Pauses: true})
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

func TestRequestsThatWaitForASlotObeyANewPause(t *testing.T) {
	for pauses, want := range map[bool]int32{true: 2, false: 10} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int32
			queued := make(chan struct{})
			client := clientOf(t, Policy{PerHost: 2, Pauses: pauses}, func(w http.ResponseWriter, _ *http.Request) {
				requests.Add(1)
				<-queued
				w.Header().Set("Retry-After", "90")
				w.WriteHeader(http.StatusTooManyRequests)
			})

			var callers sync.WaitGroup
			for range 10 {
				callers.Go(func() {
					assert.Equal(t, http.StatusTooManyRequests, statusOf(client.Get(t.Context(), "http://a.example/", nil)), "status")
				})
			}
			synctest.Wait()
			close(queued)
			callers.Wait()

			assert.Equal(t, want, requests.Load(), "pauses %v: requests that reached the host", pauses)
			assert.True(t, client.slots.IsIdle(), "pauses %v: all slots are free", pauses)
		})
	}
}

func TestOneHostTooManyEndsOnlyOnePause(t *testing.T) {
	p := newPauses()
	for i := range maxPauses + 1 {
		p.observe(fmt.Sprint("h", i), &http.Response{StatusCode: http.StatusTooManyRequests, Header: http.Header{"Retry-After": {"3600"}}})
	}

	assert.Nil(t, p.refusalOf(httptest.NewRequest(http.MethodGet, "http://h0/", nil)), "refusal for the oldest host")
	assert.NotNil(t, p.refusalOf(httptest.NewRequest(http.MethodGet, "http://h1/", nil)), "refusal for the next host")
}
