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
		if res.StatusCode != http.StatusServiceUnavailable || time.Since(start) != 3*time.Second {
			t.Errorf("got status %d after %s, want 503 after 3s", res.StatusCode, time.Since(start))
		}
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
	if body.Stored != 3 || len(body.IDs) != 3 || g.recorder.stored != 3 || len(events) != 3 {
		t.Fatalf("got response %+v and %d stored events, want 3", body, g.recorder.stored)
	}
	for i, e := range events {
		if event.FormatID(e.ID) != body.IDs[i] || e.Variables[1].Value != string(rune('0'+i)) {
			t.Errorf("event %d has id %s, but the response has %s", i, event.FormatID(e.ID), body.IDs[i])
		}
	}
}

func TestGzipBody(t *testing.T) {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write([]byte(`{"a":1}{"a":2}`))
	_ = z.Close()
	g := newTestGateway(t)
	res := send(t, g, "POST", "/collect/app", b.String(), ownHost, "Content-Encoding: gzip")
	if res.StatusCode != 200 || len(g.recorder.take()) != 2 {
		t.Errorf("got status %d, want 200 and two events", res.StatusCode)
	}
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

	if w.Code != 200 || len(g.enricher.sources) != 1 {
		t.Fatalf("got status %d and %d lookups, want 200 and 1", w.Code, len(g.enricher.sources))
	}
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
		header  bool // $headers replace those of the request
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
			if src.Addr != netip.MustParseAddr(tt.addr) || (src.Header.Get("X-A") == "b") != tt.header {
				t.Errorf("got source %v, want address %s", src, tt.addr)
			}
			if text, err := json.Marshal(e); err != nil || bytes.Contains(text, []byte("198.51.100.7")) || bytes.Contains(text, []byte("203.0.113.9")) {
				t.Errorf("event has a client address: %s %v", text, err)
			}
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
			if text, err := json.Marshal(e); err != nil || bytes.Contains(text, []byte("198.51.100")) {
				t.Errorf("event has a client address: %s %v", text, err)
			}
		})
	}
}

// The rate limit protects the shared spool from single clients. It doesn't apply to downloads.
func TestEventRateLimit(t *testing.T) {
	g := newTestGateway(t, func(o *routing.Options) { o.RateLimiter = collect.NewRateLimiter(1, collect.DefaultLimits().Objects) })
	full := strings.Repeat(`{"a":1}`, 500)
	for i, want := range []int{200, 200, 429} {
		if res := send(t, g, "POST", "/collect/app", full, ownHost); res.StatusCode != want || (want == 429) != (res.Header.Get("Retry-After") == "1") {
			t.Errorf("body %d: got status %d, want %d", i, res.StatusCode, want)
		}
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
	if second.StatusCode != 429 || len(g.recorder.take()) != 501 {
		t.Error("a body that exceeds the rest of the limit was stored")
	}

	for range 3 {
		if res := send(t, g, "POST", "/closed", full, ownHost, "Authorization: Bearer "+validToken); res.StatusCode != 200 {
			t.Errorf("with a token: got status %d, want 200", res.StatusCode)
		}
	}
	if res := send(t, g, "GET", "/plain", "", ownHost); res.StatusCode != 302 {
		t.Errorf("download: got status %d, want 302", res.StatusCode)
	}
}
