package origin

import (
	"net/http"
	"strconv"
	"sync"
	"time"
)

const (
	longestPause = time.Hour // a wrong clock or a mistake mustn't stop requests for longer
	maxPauses    = 1024
)

// KeepPauses returns a transport that honors Retry-After. After a host responds with 429 or 503, the transport stops contacting
// the host for the given time, and answers requests itself with the same status.
func KeepPauses(next http.RoundTripper) http.RoundTripper {
	return &pauses{next: next, hosts: map[string]pause{}}
}

type pauses struct {
	next http.RoundTripper

	mu    sync.Mutex // guards hosts
	hosts map[string]pause
}

type pause struct {
	status int
	until  time.Time
}

// RoundTrip implements [http.RoundTripper].
func (t *pauses) RoundTrip(req *http.Request) (*http.Response, error) {
	t.mu.Lock()
	p := t.hosts[req.URL.Host]
	t.mu.Unlock()
	if left := time.Until(p.until); left > 0 {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return &http.Response{
			Status: strconv.Itoa(p.status) + " " + http.StatusText(p.status), StatusCode: p.status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
			Header: http.Header{"Retry-After": {strconv.Itoa(int(left/time.Second) + 1)}}, Body: http.NoBody, Request: req,
		}, nil
	}
	resp, err := t.next.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode != http.StatusServiceUnavailable {
		return resp, err
	}
	if wait := RetryAfter(resp); wait > 0 {
		t.mu.Lock()
		defer t.mu.Unlock()
		if len(t.hosts) >= maxPauses {
			clear(t.hosts)
		}
		t.hosts[req.URL.Host] = pause{resp.StatusCode, time.Now().Add(min(wait, longestPause))}
	}
	return resp, nil
}
