package notify

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// slowHosts is a transport whose hosts answer after their delay. It counts the requests to each host.
type slowHosts struct {
	delays map[string]time.Duration

	mu       sync.Mutex
	requests map[string]int
}

func (h *slowHosts) RoundTrip(r *http.Request) (*http.Response, error) {
	h.mu.Lock()
	h.requests[r.URL.Host]++
	h.mu.Unlock()

	select {
	case <-time.After(h.delays[r.URL.Host]):
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// after lets some time pass in a bubble, and returns how many requests a host has had by then.
func (h *slowHosts) after(d time.Duration, host string) int {
	time.Sleep(d)
	synctest.Wait()

	h.mu.Lock()
	defer h.mu.Unlock()
	return h.requests[host]
}

// runLeader runs the duty in a bubble until the test ends.
func (w *team) runLeader(delays map[string]time.Duration) *slowHosts {
	hosts := &slowHosts{delays: delays, requests: map[string]int{}}
	s := w.node()
	s.client.Transport = hosts

	go s.Run(w.t.Context(), 1)
	synctest.Wait()
	return hosts
}

func TestSlowWebhooksDelayNoOtherUser(t *testing.T) {
	for name, delay := range map[string]time.Duration{"they hang": time.Hour, "they answer at the last moment": sendTimeout - time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTeamWithoutWebhook(t)
				w.listen("kim", "https://kim.example/")
				for i := range maxPerUser {
					w.listen("lee", fmt.Sprint("https://lee.example/", i))
				}
				hosts := w.runLeader(map[string]time.Duration{"lee.example": delay})

				for i := 1; i <= 5; i++ {
					w.change(leesToken, fileAt("rocket", fmt.Sprint("other/rocket", i), "1.0"))
					assert.Equal(t, i, hosts.after(interval, "kim.example"), "kim's messages after round %d", i)
				}
			})
		})
	}
}

func TestMessagesThatAriseDuringADeliveryAreSentOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeamWithoutWebhook(t)
		sub := w.listen("kim", "https://kim.example/")
		hosts := w.runLeader(map[string]time.Duration{"kim.example": interval + time.Second})

		for i := range 3 {
			w.change(leesToken, fileAt("rocket", fmt.Sprint("other/rocket", i), "1.0"))
			hosts.after(interval, "kim.example")
		}

		assert.Equal(t, 3, hosts.after(10*interval, "kim.example"), "requests")
		assert.Empty(t, w.stored(w.node(), sub).Pending, "pending messages")
	})
}
