package routing_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/protocol/collect"
)

// If the spool is full, redirects continue without events, and collection returns 503.
func TestFullSpool(t *testing.T) {
	tests := map[string]struct {
		method, target, host, body string
		status                     int
	}{
		"redirects continue": {method: "GET", target: "/plain", host: ownHost, status: 302},
		"pixels continue": {
			method: "GET",
			target: "/a.png?x-pxid=px-1",
			host:   "Host: static." + base,
			status: 200,
		},
		"collection returns 503": {
			method: "POST",
			target: "/collect/app",
			host:   ownHost,
			body:   "{}",
			status: 503,
		},
		"a route without an outgoing URL returns 503": {method: "GET", target: "/ping/1", host: ownHost, status: 503},
		"an npm install returns 503": {
			method: "POST",
			target: "/package-event/install/npm-1",
			host:   ownHost,
			body:   "{}",
			status: 503,
		},
		"an invalid body returns 400": {
			method: "POST",
			target: "/collect/app",
			host:   ownHost,
			body:   "x",
			status: 400,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			g := newTestGateway(t)
			g.recorder.full = true
			res := send(t, g, tt.method, tt.target, tt.body, tt.host)
			if res.StatusCode != tt.status {
				t.Errorf("got status %d, want %d", res.StatusCode, tt.status)
			}
			if got := res.Header.Get("Retry-After"); (got != "") != (tt.status == 503) {
				t.Errorf("got Retry-After %q with status %d", got, tt.status)
			}
		})
	}
}

func TestStoreTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newTestGateway(t, func(o *routing.Options) { o.StoreTimeout = 3 * time.Second })
		g.recorder.stuck = true
		start := time.Now()
		res := send(t, g, "POST", "/collect/app", "{}", ownHost)
		assert.Equal(t, http.StatusServiceUnavailable, res.StatusCode, "status")
		assert.Equal(t, 3*time.Second, time.Since(start), "time until the response")
	})
}

// The response has the ids of the stored events. It is sent after they are stored.
func TestResponseHasIDsOfStoredEvents(t *testing.T) {
	g := newTestGateway(t)
	res := send(t, g, "POST", "/collect/app", `{"n":0}{"n":1}{"n":2}{`, ownHost)
	var body struct {
		Stored int      `json:"stored"`
		IDs    []string `json:"ids"`
	}
	require.NoError(t, json.NewDecoder(res.Body).Decode(&body))

	events := g.recorder.take()
	require.Equal(t, 3, body.Stored, "count in the response")
	require.Len(t, body.IDs, 3, "IDs in the response")
	require.Equal(t, 3, g.recorder.stored, "stored events")
	require.Len(t, events, 3, "recorded events")

	for i, e := range events {
		assert.Equal(t, body.IDs[i], event.FormatID(e.ID), "event %d: ID", i)
		assert.Equal(t, string(rune('0'+i)), e.Variables[1].Value, "event %d: value of its variable", i)
	}
}

func TestGzipBody(t *testing.T) {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte(`{"a":1}{"a":2}`))
	_ = z.Close()
	g := newTestGateway(t)
	res := send(t, g, "POST", "/collect/app", b.String(), ownHost, "Content-Encoding: gzip")
	assert.Equal(t, 200, res.StatusCode, "status")
	assert.Len(t, g.recorder.take(), 2, "recorded events")
}

// collectFrom sends a request from peer that has one event. It returns the event and its source.
// Later headers replace earlier ones.
func collectFrom(t *testing.T, peer, method, target, body string, headers ...string) (routing.Source, *event.Event) {
	t.Helper()
	g := newTestGateway(t)
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.Host, r.RemoteAddr = "acme.gateway."+base, peer
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	g.ServeHTTP(w, r)

	require.Equal(t, 200, w.Code, "status of the response %s", w.Body)
	require.Len(t, g.enricher.sources, 1, "lookups of the client")

	return g.enricher.sources[0], g.recorder.take()[0]
}

// Events may name another client's address only if the sender has a token or a trusted address.
func TestClientAddressOfEvents(t *testing.T) {
	const body = `{"$remote_address":"198.51.100.7","$headers":{"User-Agent":"curl/1","X-A":"b"}}`
	tests := map[string]struct {
		target  string
		peer    string
		headers []string
		addr    string
		header  bool // the body's $headers replace the request's headers
	}{
		"untrusted client": {target: "/collect/app", peer: "203.0.113.9:1", addr: "203.0.113.9"},
		"client with a token": {
			target:  "/closed",
			peer:    "203.0.113.9:1",
			headers: []string{"Authorization: Bearer " + validToken},
			addr:    "198.51.100.7",
			header:  true,
		},
		"trusted address": {target: "/collect/app", peer: "10.0.0.9:1", addr: "198.51.100.7", header: true},
		"untrusted client behind a trusted proxy": {
			target:  "/collect/app",
			peer:    "10.0.0.9:1",
			headers: []string{"X-Forwarded-For: 203.0.113.9"},
			addr:    "203.0.113.9",
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			src, e := collectFrom(t, tt.peer, "POST", tt.target, body, tt.headers...)
			assert.Equal(t, netip.MustParseAddr(tt.addr), src.Addr, "client address")
			assert.Equal(t, tt.header, src.Header.Get("X-A") == "b", "whether $headers replaced the request's headers: %v", src.Header)

			text, err := json.Marshal(e)
			require.NoError(t, err)
			assert.NotContains(t, string(text), "198.51.100.7", "the event must have no client address")
			assert.NotContains(t, string(text), "203.0.113.9", "the event must have no client address")
		})
	}
}

// X-Scarf-IP names the client of all events in a request.
func TestClientAddressHeader(t *testing.T) {
	tests := map[string]struct {
		method, target, body, peer string
		headers                    []string
		addr                       string
	}{
		"untrusted client": {
			method: "POST",
			target: "/collect/app",
			body:   `{"a":1}`,
			peer:   "203.0.113.9:1",
			addr:   "203.0.113.9",
		},
		"client with a token": {
			method:  "POST",
			target:  "/closed",
			body:    `{"a":1}`,
			peer:    "203.0.113.9:1",
			headers: []string{"Authorization: Bearer " + validToken},
			addr:    "198.51.100.8",
		},
		"trusted address, no body":  {method: "GET", target: "/collect/app", peer: "10.0.0.9:1", addr: "198.51.100.8"},
		"untrusted client, no body": {method: "GET", target: "/collect/app", peer: "203.0.113.9:1", addr: "203.0.113.9"},
		"$remote_address takes precedence": {
			method: "POST",
			target: "/collect/app",
			body:   `{"$remote_address":"198.51.100.7"}`,
			peer:   "10.0.0.9:1",
			addr:   "198.51.100.7",
		},
		"invalid address": {
			method:  "POST",
			target:  "/collect/app",
			body:    `{"a":1}`,
			peer:    "10.0.0.9:1",
			headers: []string{"X-Scarf-IP: somebody"},
			addr:    "10.0.0.9",
		},
		"IPv4 address mapped into IPv6": {
			method:  "POST",
			target:  "/collect/app",
			body:    `{"a":1}`,
			peer:    "10.0.0.9:1",
			headers: []string{"X-Scarf-IP:  ::ffff:198.51.100.8 "},
			addr:    "198.51.100.8",
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			src, e := collectFrom(t, tt.peer, tt.method, tt.target, tt.body, append([]string{"X-Scarf-IP: 198.51.100.8"}, tt.headers...)...)
			if src.Addr != netip.MustParseAddr(tt.addr) {
				t.Errorf("got address %v, want %s", src.Addr, tt.addr)
			}

			text, err := json.Marshal(e)
			require.NoError(t, err)
			assert.NotContains(t, string(text), "198.51.100", "the event must have no client address")
		})
	}
}

func TestNPMInstallsShareTheRateLimitOfEvents(t *testing.T) {
	g := newTestGateway(t, func(o *routing.Options) { o.RateLimiter = collect.NewRateLimiter(1, collect.DefaultLimits().Objects) })
	for range 2 {
		send(t, g, "POST", "/collect/app", strings.Repeat(`{"a":1}`, 500), ownHost)
	}

	res := send(t, g, "POST", "/package-event/install/npm-1", "{}", ownHost)
	assert.Equal(t, http.StatusTooManyRequests, res.StatusCode, "status")
}

// The rate limit protects the shared spool from single clients. It doesn't apply to downloads.
func TestEventRateLimit(t *testing.T) {
	g := newTestGateway(t, func(o *routing.Options) { o.RateLimiter = collect.NewRateLimiter(1, collect.DefaultLimits().Objects) })
	full := strings.Repeat(`{"a":1}`, 500)
	for i, want := range []int{200, 200, 429} {
		res := send(t, g, "POST", "/collect/app", full, ownHost)
		assert.Equal(t, want, res.StatusCode, "body %d: status", i)
		assert.Equal(t, want == 429, res.Header.Get("Retry-After") == "1", "body %d: whether Retry-After is 1: %v", i, res.Header)
	}
	if res := send(t, g, "GET", "/collect/app", "", ownHost); res.StatusCode != 429 {
		t.Errorf("one more event, without a body: got status %d, want 429", res.StatusCode)
	}
	if n := len(g.recorder.take()); n != 1000 {
		t.Errorf("got %d events, want the 1000 of two bodies", n)
	}

	g = newTestGateway(t, func(o *routing.Options) { o.RateLimiter = collect.NewRateLimiter(1, collect.DefaultLimits().Objects) })
	send(t, g, "POST", "/collect/app", full+"{}", ownHost)
	second := send(t, g, "POST", "/collect/app", full, ownHost)
	assert.Equal(t, 429, second.StatusCode, "status of a body that exceeds the rest of the limit")
	assert.Len(t, g.recorder.take(), 501, "only the events of the first body are stored")

	for range 3 {
		if res := send(t, g, "POST", "/closed", full, ownHost, "Authorization: Bearer "+validToken); res.StatusCode != 200 {
			t.Errorf("with a token: got status %d, want 200", res.StatusCode)
		}
	}
	if res := send(t, g, "GET", "/plain", "", ownHost); res.StatusCode != 302 {
		t.Errorf("download: got status %d, want 302", res.StatusCode)
	}
}
