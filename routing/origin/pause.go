package origin

import (
	"net/http"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/lru"
)

const (
	longestPause = time.Hour // a wrong clock or a mistake mustn't stop requests for longer
	maxPauses    = 1024
)

// pauses remembers the hosts that have asked to be left alone; see [Policy.Pauses]. A nil *pauses remembers none.
type pauses struct{ hosts lru.Cache[string, pause] }

type pause struct {
	status int
	until  time.Time
}

func newPauses() *pauses { return &pauses{lru.New[string, pause](maxPauses)} }

// observe begins a pause if a host's response asks for one.
func (p *pauses) observe(host string, resp *http.Response) {
	isRefusal := resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode == http.StatusServiceUnavailable
	if p == nil || !isRefusal {
		return
	}

	if wait := RetryAfter(resp); wait > 0 {
		p.hosts.Add(host, pause{resp.StatusCode, time.Now().Add(min(wait, longestPause))})
	}
}

// refusalOf returns the response that stands in for the host's own during a pause, or nil if the request may be sent.
func (p *pauses) refusalOf(req *http.Request) *http.Response {
	if p == nil {
		return nil
	}

	current, _ := p.hosts.Get(req.URL.Host)
	left := time.Until(current.until)
	if left <= 0 {
		return nil
	}

	return &http.Response{
		Status: strconv.Itoa(current.status) + " " + http.StatusText(current.status), StatusCode: current.status,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{"Retry-After": {strconv.Itoa(int(left/time.Second) + 1)}}, Body: http.NoBody, Request: req,
	}
}
