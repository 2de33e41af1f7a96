package routing_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/protocol/collect"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/source"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/unmatched"
)

const ownHost = "Host: acme.gateway." + base

// Clients that send Do Not Track or Global Privacy Control get the same responses. Their requests
// cause no event, no lookup of the address and no log line.
func TestUntrackedRequestsAreServedAndNotRecorded(t *testing.T) {
	tests := map[string]struct {
		method, target, host, body string
		sameBody                   bool // the response has no ids of events
	}{
		"a redirect":                      {method: "GET", target: "/files/1/skates-linux.tar.gz?a=1", host: ownHost, sameBody: true},
		"a catch-all":                     {method: "GET", target: "/x?y", host: "Host: go.acme.com", sameBody: true},
		"a route without an outgoing URL": {method: "GET", target: "/ping/1", host: ownHost},
		"collected events":                {method: "POST", target: "/collect/app", host: ownHost, body: `{"a":1}{"a":2}`},
		"a pixel":                         {method: "GET", target: "/a.png?x-pxid=px-1", host: "Host: static." + base, sameBody: true},
		"an npm install":                  {method: "POST", target: "/package-event/install/npm-1", host: "Host: localhost", body: `{"$version":"1"}`},
		"an image":                        {method: "GET", target: "/v2/acme/app/manifests/latest", host: "Host: acme.docker." + base, sameBody: true},
		"a package index":                 {method: "GET", target: "/simple/onlypy/", host: ownHost, sameBody: true},
		"a closed event":                  {method: "POST", target: "/closed", host: ownHost, body: "{}", sameBody: true},
		"an unknown address":              {method: "GET", target: "/nope", host: ownHost, sameBody: true},
	}
	for name, tt := range tests {
		for _, header := range []string{"DNT: 1", "Sec-GPC: 1", "dnt:  1 "} {
			t.Run(name+" with "+header, func(t *testing.T) {
				var log bytes.Buffer
				g := newTestGateway(t, func(o *routing.Options) {
					o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
				})
				tracked := send(t, g, tt.method, tt.target, tt.body, tt.host)
				g.recorder.take()
				if log.Len() == 0 {
					t.Error("tracked request was not logged")
				}
				log.Reset()
				lookups := len(g.enricher.sources)
				res := send(t, g, tt.method, tt.target, tt.body, tt.host, header)
				if res.StatusCode != tracked.StatusCode {
					t.Errorf("got status %d, want %d as for tracked requests", res.StatusCode, tracked.StatusCode)
				}
				got, want := res.Header.Clone(), tracked.Header.Clone()
				if !tt.sameBody {
					got.Del("Content-Length")
					want.Del("Content-Length")
					if body := read(t, res); body != `{"stored":0,"ids":[]}`+"\n" {
						t.Errorf("got body %s, want no stored events", body)
					}
				} else if a, b := read(t, res), read(t, tracked); a != b {
					t.Errorf("got body %q, want %q as for tracked requests", a, b)
				}
				if !reflect.DeepEqual(got, want) {
					t.Errorf("got headers %v, want those of tracked requests: %v", got, want)
				}
				if events := g.recorder.take(); len(events) != 0 {
					t.Errorf("got events %s, want none", describeAll(events))
				}
				if len(g.enricher.sources) != lookups {
					t.Error("the client's address was looked up")
				}
				if log.Len() > 0 {
					t.Errorf("got log %s, want none", &log)
				}
			})
		}
	}

	t.Run("DNT: 0", func(t *testing.T) {
		g := newTestGateway(t)
		send(t, g, "GET", "/plain", "", ownHost, "DNT: 0", "Sec-GPC: 0")
		if n := len(g.recorder.take()); n != 1 {
			t.Errorf("got %d events, want 1", n)
		}
	})
}

func read(t *testing.T, res *http.Response) string {
	t.Helper()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// If the spool is full, redirects continue without events, and collection returns 503.
func TestFullSpool(t *testing.T) {
	tests := map[string]struct {
		method, target, host, body string
		status                     int
	}{
		"redirects continue":                          {"GET", "/plain", ownHost, "", 302},
		"pixels continue":                             {"GET", "/a.png?x-pxid=px-1", "Host: static." + base, "", 200},
		"collection returns 503":                      {"POST", "/collect/app", ownHost, "{}", 503},
		"a route without an outgoing URL returns 503": {"GET", "/ping/1", ownHost, "", 503},
		"an npm install returns 503":                  {"POST", "/package-event/install/npm-1", ownHost, "{}", 503},
		"an invalid body returns 400":                 {"POST", "/collect/app", ownHost, "x", 400},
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
	if err := json.NewDecoder(res.Body).Decode(&body); err != nil {
		t.Fatal(err)
	}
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

func TestFailover(t *testing.T) {
	tests := map[string]struct {
		down   []string
		origin string
	}{
		"primary lacks the file": {[]string{"file-1 one.example"}, "two.example"},
		"all up":                 {nil, "one.example"},
		"primary down":           {[]string{"one.example"}, "two.example"},
		"first two down":         {[]string{"one.example", "two.example"}, "three.example:8443"},
		"all down":               {[]string{"one.example", "two.example", "three.example:8443"}, "one.example"},
		"failover origin down":   {[]string{"two.example"}, "one.example"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			g := newTestGateway(t)
			for _, o := range tt.down {
				g.origins[o] = true
			}
			res := send(t, g, "GET", "/safe/x.zip?q=1", "", ownHost)
			if want := "https://" + tt.origin + "/x.zip?q=1"; res.Header.Get("Location") != want {
				t.Errorf("got location %s, want %s", res.Header.Get("Location"), want)
			}
			if events := g.recorder.take(); len(events) != 1 || events[0].OriginHost != tt.origin {
				t.Errorf("got events %s, want one with origin host %s", describeAll(events), tt.origin)
			}
		})
	}
}

func TestFailoverDistinguishesPorts(t *testing.T) {
	for down, want := range map[string]string{"one.example": "http://one.example/x", "http://one.example": "https://two.example/x"} {
		g := newTestGateway(t)
		g.origins[down] = true
		if got := send(t, g, "GET", "/by-http/x", "", ownHost).Header.Get("Location"); got != want {
			t.Errorf("with %s down: got %s, want %s", down, got, want)
		}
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
		"untrusted client":                        {"/collect/app", "203.0.113.9:1", nil, "203.0.113.9", false},
		"client with a token":                     {"/closed", "203.0.113.9:1", []string{"Authorization: Bearer " + validToken}, "198.51.100.7", true},
		"trusted address":                         {"/collect/app", "10.0.0.9:1", nil, "198.51.100.7", true},
		"untrusted client behind a trusted proxy": {"/collect/app", "10.0.0.9:1", []string{"X-Forwarded-For: 203.0.113.9"}, "203.0.113.9", false},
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
		"untrusted client":                 {"POST", "/collect/app", `{"a":1}`, "203.0.113.9:1", nil, "203.0.113.9"},
		"client with a token":              {"POST", "/closed", `{"a":1}`, "203.0.113.9:1", []string{"Authorization: Bearer " + validToken}, "198.51.100.8"},
		"trusted address, no body":         {"GET", "/collect/app", "", "10.0.0.9:1", nil, "198.51.100.8"},
		"untrusted client, no body":        {"GET", "/collect/app", "", "203.0.113.9:1", nil, "203.0.113.9"},
		"$remote_address takes precedence": {"POST", "/collect/app", `{"$remote_address":"198.51.100.7"}`, "10.0.0.9:1", nil, "198.51.100.7"},
		"invalid address":                  {"POST", "/collect/app", `{"a":1}`, "10.0.0.9:1", []string{"X-Scarf-IP: somebody"}, "10.0.0.9"},
		"IPv4 address mapped into IPv6":    {"POST", "/collect/app", `{"a":1}`, "10.0.0.9:1", []string{"X-Scarf-IP:  ::ffff:198.51.100.8 "}, "198.51.100.8"},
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
	if send(t, g, "POST", "/collect/app", full+"{}", ownHost); send(t, g, "POST", "/collect/app", full, ownHost).StatusCode != 429 || len(g.recorder.take()) != 501 {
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

func TestTrustedProxySetsHostAndClient(t *testing.T) {
	g := newTestGateway(t)
	r := httptest.NewRequest("GET", "http://inner.local/plain", nil)
	r.RemoteAddr = "10.1.2.3:80"
	r.Header.Set("X-Forwarded-Host", "acme.gateway."+base)
	r.Header.Set("X-Forwarded-For", "6.6.6.6, 198.51.100.1")
	w := httptest.NewRecorder()
	g.ServeHTTP(w, r)
	if w.Code != 302 || g.enricher.sources[0].Addr != netip.MustParseAddr("198.51.100.1") || g.recorder.take()[0].Domain != "acme.gateway."+base {
		t.Errorf("got status %d and sources %v", w.Code, g.enricher.sources)
	}
}

func TestLongAndInvalidTextIsTruncated(t *testing.T) {
	g := newTestGateway(t)
	send(t, g, "GET", "/moved/"+strings.Repeat("a", 9000)+"?x="+strings.Repeat("b", 9000)+strings.Repeat("&y=1", 500), "", ownHost,
		"User-Agent: \xff"+strings.Repeat("u", 9000), "Referer: "+strings.Repeat("r", 9000))
	e := g.recorder.take()[0]
	if len(e.Path) > 2048 || len(e.UserAgent) > 1024 || len(e.Referer) > 2048 || len(e.Variables) > 128 {
		t.Errorf("got path of %d bytes, user agent of %d, referer of %d, and %d variables", len(e.Path), len(e.UserAgent), len(e.Referer), len(e.Variables))
	}
	if !strings.HasPrefix(e.UserAgent, "\uFFFDu") {
		t.Errorf("got user agent %.8q, want the invalid byte replaced", e.UserAgent)
	}
	long := strings.Repeat("u", 2000)
	_, e = collectFrom(t, "203.0.113.9:1", "POST", "/collect/app", fmt.Sprintf(`{"$user_agent":%q,"$domain":"?%s"}`, long, long))
	if len(e.UserAgent) != 1024 || len(e.Domain) != 253 {
		t.Errorf("from a body: got a user agent of %d bytes and a domain of %d", len(e.UserAgent), len(e.Domain))
	}
}

// The debug log has the path of a request, but no address, query or credential.
func TestLogHasNoAddressesOrSecrets(t *testing.T) {
	var out bytes.Buffer
	g := newTestGateway(t, func(o *routing.Options) {
		o.Logger = slog.New(slog.NewJSONHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	send(t, g, "GET", "/plain?key=hidden", "", ownHost, "Authorization: Bearer hidden", "X-Forwarded-For: 198.51.100.1")
	send(t, g, "POST", "/collect/app", `{"$remote_address":"198.51.100.1"}`, ownHost)
	text := out.String()
	for _, secret := range []string{"hidden", "198.51.100.1", "203.0.113.9"} {
		if strings.Contains(text, secret) {
			t.Errorf("log contains %s:\n%s", secret, text)
		}
	}
	for _, part := range []string{`"component":"routing"`, `"kind":"file"`, `"path":"/plain"`, `"status":302`, `"elapsed"`} {
		if !strings.Contains(text, part) {
			t.Errorf("log does not contain %s:\n%s", part, text)
		}
	}
}

func TestMetrics(t *testing.T) {
	var misses unmatched.Counter
	g := newTestGateway(t, func(o *routing.Options) { o.Unmatched = &misses })
	many := ""
	for i := range 130 {
		many += fmt.Sprint("&v", i, "=1")
	}
	send(t, g, "GET", "/plain?"+many[1:], "", ownHost)
	send(t, g, "GET", "/private", "", "Host: nobody.example", "DNT: 1")
	send(t, g, "GET", "/nope", "", ownHost)
	send(t, g, "GET", "/", "", "Host: nobody.example")
	send(t, g, "GET", "/a.png?x-pxid=nope", "", "Host: static."+base)
	send(t, g, "POST", "/package-event/install/nope", "{}", ownHost)
	for _, path := range []string{"/v2/a/manifests/b", "/v2/a/manifests/c"} {
		send(t, g, "GET", path, "", "Host: acme.docker."+base)
	}
	send(t, g, "GET", "/x", "", "Host: go.acme.com")
	send(t, g, "GET", "/collect/app", "", ownHost)
	send(t, g, "GET", "/simple/onlypy/", "", ownHost)
	want := map[string]float64{
		"requests_total file 3xx":         1,
		"requests_total none 4xx":         1,
		"requests_total unknown-host 4xx": 2,
		"requests_total pixel 2xx":        1,
		"requests_total npm-install 4xx":  1,
		"requests_total image 4xx":        2,
		"requests_total catch-all 3xx":    1,
		"requests_total event 2xx":        1,
		"requests_total python 4xx":       1,
		"unmatched_total none":            1,
		"unmatched_total unknown-host":    2,
		"unmatched_total pixel":           1,
		"unmatched_total npm-install":     1,
		"untracked_requests_total":        1,
		"in_flight_requests":              0,
		"dropped_variables_total":         2,
	}
	got := gather(t, g.registry)
	for name, v := range want {
		if got[name] != v {
			t.Errorf("metric %s: got %v, want %v", name, got[name], v)
		}
	}
	if top := misses.Top(9); len(top) != 3 || top[0] != (unmatched.Row{Host: "acme.gateway." + base, Path: "/nope", Count: 1, Last: now}) {
		t.Errorf("got %v, want the three tracked requests that got 404", top)
	}
}

// gather returns the values of all metrics by name, kind and code.
func gather(t *testing.T, reg *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			name := strings.TrimPrefix(f.GetName(), "tallygate_routing_")
			labels := map[string]string{}
			for _, l := range m.Label {
				labels[l.GetName()] = l.GetValue()
			}
			for _, l := range []string{"kind", "code"} {
				if v, ok := labels[l]; ok {
					name += " " + v
				}
			}
			values[name] = m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	return values
}

// abortingHandler aborts its response, as httputil.ReverseProxy does if the backend fails.
type abortingHandler struct{}

func (abortingHandler) ServeHTTP(w http.ResponseWriter, _ *http.Request, _ *table.Host, _ table.RecordFunc) {
	w.WriteHeader(http.StatusOK)
	if f, ok := w.(http.Flusher); ok {
		f.Flush()
	}
	panic(http.ErrAbortHandler)
}

func TestAbortedResponseIsCounted(t *testing.T) {
	g := newTestGateway(t, func(o *routing.Options) { o.Containers = abortingHandler{} })
	defer func() {
		if r := recover(); r != http.ErrAbortHandler { //nolint:errorlint // a panic's value is compared as net/http does
			t.Errorf("recovered %v, want http.ErrAbortHandler", r)
		}
		got := gather(t, g.registry)
		if got["requests_total image 2xx"] != 1 || got["in_flight_requests"] != 0 {
			t.Errorf("got metrics %v, want one request and none in flight", got)
		}
	}()
	send(t, g, "GET", "/v2/", "", "Host: acme.docker."+base)
}

func TestUnavailableBeforeCatalogIsLoaded(t *testing.T) {
	g := newTestGateway(t, func(o *routing.Options) { o.Table = func() *table.Table { return nil } })
	res := send(t, g, "GET", "/plain", "", ownHost)
	if res.StatusCode != 503 || res.Header.Get("Retry-After") == "" {
		t.Errorf("got status %d, want 503 with Retry-After", res.StatusCode)
	}
}

func TestBaseDomainPages(t *testing.T) {
	g := newTestGateway(t, func(o *routing.Options) {
		o.Base = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = w.Write([]byte("page " + r.URL.Path)) })
	})
	if got := read(t, send(t, g, "GET", "/badge", "", "Host: "+base)); got != "page /badge" {
		t.Errorf("got %q", got)
	}
	// Some load balancers can't set the host. They send an address or none.
	for _, host := range []string{"192.0.2.1", "192.0.2.1:8080", "[2001:db8::1]:8080", ""} {
		for _, path := range []string{"/healthz", "/readyz"} {
			if got := read(t, send(t, g, "GET", path, "", "Host: "+host)); got != "page "+path {
				t.Errorf("%s on host %q: got %q", path, host, got)
			}
		}
		if res := send(t, g, "GET", "/badge", "", "Host: "+host); res.StatusCode != 404 {
			t.Errorf("/badge on host %q: got status %d, want 404", host, res.StatusCode)
		}
	}
	if res := send(t, g, "GET", "/healthz", "", "Host: nobody.example"); res.StatusCode != 404 {
		t.Errorf("/healthz on an unknown host: got status %d, want 404", res.StatusCode)
	}
	res := send(t, g, "POST", "/package-event/install/npm-1", "{}", "Host: "+base)
	if res.StatusCode != 200 || len(g.recorder.take()) != 1 {
		t.Errorf("install event: got status %d, want 200 and an event", res.StatusCode)
	}
}

func TestFormerBaseDomainsAreServed(t *testing.T) {
	const former = "gw.example.org"
	g := newTestGateway(t, func(o *routing.Options) { o.FormerBases = []string{former} })
	for _, test := range []struct{ host, path string }{{"acme.gateway.", "/plain"}, {"acme.docker.", "/v2/"}, {"static.", "/a.png?x-pxid=px-1"}, {"", "/package-event/install"}} {
		now := send(t, g, "GET", test.path, "", "Host: "+test.host+base)
		before := send(t, g, "GET", test.path, "", "Host: "+test.host+former)
		if before.StatusCode == 404 || before.StatusCode != now.StatusCode || before.Header.Get("Location") != now.Header.Get("Location") {
			t.Errorf("%s%s: got %s, but %s on the current base domain", test.host+former, test.path, before.Status, now.Status)
		}
	}
	if res := send(t, g, "GET", "/plain", "", "Host: get."+former); res.StatusCode != 404 {
		t.Errorf("unknown host on a former base domain: got %s, want 404", res.Status)
	}
}

func TestAddressServesItsOwnerAndTheGatewaysPages(t *testing.T) {
	rules := withCatalog(t, append(testCatalog(), catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: "go.acme.com"}}))
	g := newTestGateway(t, rules, func(o *routing.Options) {
		o.Base = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "page") })
		o.BaseServes = func(r *http.Request) bool { return r.URL.Path == "/status" }
	})
	g.expect(t, map[string]string{"/status": "200 page", "/x": "302 https://other.example/x"})
	if res := send(t, g, "GET", "/status", "", "Host: dl.acme.com"); res.StatusCode != http.StatusFound {
		t.Errorf("/status on another domain: got %s", res.Status)
	}
	res := send(t, g, "POST", "/package-event/install", `{"dependencyInfo":{"parent":{"name":"roller-skates"}}}`, "Host: go.acme.com")
	if res.StatusCode != http.StatusOK {
		t.Errorf("an install event of another owner: got %s", res.Status)
	}
}

func TestProxyThatHidesClientsIsReported(t *testing.T) {
	proxies := source.NewProxies(source.New(nil), slog.New(slog.DiscardHandler))
	g := newTestGateway(t, func(o *routing.Options) { o.Proxies = proxies })
	for _, client := range []string{"203.0.113.3", "203.0.113.4"} {
		r := httptest.NewRequest("GET", "http://go.acme.com/", nil)
		r.RemoteAddr, r.Header = "172.18.0.3:99", http.Header{"X-Forwarded-For": {client}, "Dnt": {"1"}}
		g.ServeHTTP(httptest.NewRecorder(), r)
	}
	if got := proxies.Problems(); len(got) != 0 {
		t.Errorf("got the problems %q from clients that asked not to be tracked", got)
	}
	for _, client := range []string{"203.0.113.1", "203.0.113.2"} {
		r := httptest.NewRequest("GET", "http://go.acme.com/", nil)
		r.RemoteAddr, r.Header["X-Forwarded-For"] = "172.18.0.3:99", []string{client}
		g.ServeHTTP(httptest.NewRecorder(), r)
	}
	if got := proxies.Problems(); len(got) != 1 {
		t.Errorf("got the problems %q, want one", got)
	}
}

func TestRequiredOptions(t *testing.T) {
	complete := routingtest.Options(t, tableOf(t, testCatalog()))
	g, err := routing.New(complete)
	if err != nil {
		t.Fatal(err)
	}
	for target, want := range map[string]int{"/plain": 302, "/safe/a": 302, "/ping/1": 200, "/simple/onlypy/": 404} {
		if res := send(t, g, "GET", target, "", ownHost); res.StatusCode != want {
			t.Errorf("%s: got status %d, want %d", target, res.StatusCode, want)
		}
	}

	var already prometheus.AlreadyRegisteredError
	if _, err := routing.New(complete); !errors.As(err, &already) {
		t.Errorf("metrics registered twice: got error %v, want AlreadyRegisteredError", err)
	}

	// The complete options set what is required, and nothing else.
	for i := range reflect.TypeFor[routing.Options]().NumField() {
		opts := complete
		field := reflect.ValueOf(&opts).Elem().Field(i)
		if field.IsZero() {
			continue
		}
		field.SetZero()

		name := reflect.TypeFor[routing.Options]().Field(i).Name
		_, err := routing.New(opts)
		if want := "routing: missing options: " + name; err == nil || err.Error() != want {
			t.Errorf("without %s: got error %v, want %s", name, err, want)
		}
	}
}

// Redirects, pixels and pulls must not wait until events are stored.
func TestRedirectsDoNotWaitForStore(t *testing.T) {
	g := newTestGateway(t)
	g.recorder.stuck = true // Store blocks
	send(t, g, "GET", "/plain", "", ownHost)
	send(t, g, "GET", "/a.png?x-pxid=px-1", "", "Host: static."+base)
	send(t, g, "GET", "/v2/", "", "Host: acme.docker."+base)
	if g.recorder.recorded != 3 {
		t.Errorf("got %d events, want 3", g.recorder.recorded)
	}
}

// Requests reuse memory of earlier ones. Data of one must never appear in another.
func TestConcurrentRequestsDoNotMix(t *testing.T) {
	g := newTestGateway(t)
	var wg sync.WaitGroup
	for worker := range 8 {
		wg.Go(func() {
			for i := range 100 {
				version := fmt.Sprintf("%d.%d", worker, i)
				res := send(t, g, "GET", "/files/"+version+"/skates-linux.tar.gz?v="+version, "", ownHost)
				if want := "https://origin.example/linux/skates-" + version + ".tar.gz?v=" + version; res.Header.Get("Location") != want {
					t.Errorf("got location %s, want %s", res.Header.Get("Location"), want)
				}
			}
		})
	}
	wg.Wait()
	seen := map[string]bool{}
	for _, e := range g.recorder.take() {
		want := []event.Variable{{Name: "platform", Value: "linux"}, {Name: "v", Value: e.Version}, {Name: "version", Value: e.Version}}
		if !slices.Equal(e.Variables, want) || e.Path != "/files/"+e.Version+"/skates-linux.tar.gz" {
			t.Errorf("got event %s with path %s", describe(e), e.Path)
		}
		seen[e.Version] = true
	}
	if len(seen) != 800 {
		t.Errorf("got %d different events, want 800", len(seen))
	}
}

// recordKeeper stores the RecordFunc of its request.
type recordKeeper struct{ record *table.RecordFunc }

func (p recordKeeper) ServeHTTP(_ http.ResponseWriter, _ *http.Request, _ *table.Host, record table.RecordFunc) {
	*p.record = record
}

func TestNoteKeepsItsRequest(t *testing.T) {
	var record table.RecordFunc
	g := newTestGateway(t, func(o *routing.Options) { o.Containers = recordKeeper{&record} })
	send(t, g, "GET", "/v2/first", "", "Host: acme.docker."+base)
	send(t, g, "GET", "/plain", "", ownHost)
	g.recorder.take()
	record(&table.Rule{Package: &catalog.Package{Name: "p"}}, func(*event.Event) {})
	if events := g.recorder.take(); len(events) != 1 || events[0].Path != "/v2/first" {
		t.Errorf("got events %s, want one with path /v2/first", describeAll(events))
	}
}

// Reports find events by these columns, which [describe] leaves out.
func TestEventsNameTheirPackageAndClient(t *testing.T) {
	for _, tt := range []struct{ method, target, body, want string }{
		{"GET", "/ping/1", "", "file-1 file  acme.gateway." + base},
		{"GET", "http://px.acme.com/a.png?x-pxid=px-1&x-pxid=other", "", "file-1 file px-1 px.acme.com"},
		{"POST", "/collect/app", `{"$domain":"Shop.Example:80"}`, "ev-1 event  shop.example"},
		{"POST", "/package-event/install/npm%2D1", "{}", "npm-1 npm  acme.gateway." + base},
	} {
		g := newTestGateway(t)
		send(t, g, tt.method, tt.target, tt.body, ownHost, "User-Agent: curl/8.5")
		e, src := g.recorder.take()[0], g.enricher.sources[0]
		if got := strings.Join([]string{e.PackageID, e.PackageType, e.PixelID, e.Domain}, " "); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.target, got, tt.want)
		}
		if e.ClientVersion != "8.5" || e.ClientClass != "client" || src.Addr.String() != "203.0.113.9" || src.Header.Get("User-Agent") != e.UserAgent {
			t.Errorf("%s: got %+v from %v", tt.target, e, src)
		}
	}
	g := newTestGateway(t)
	if send(t, g, "GET", "/plain", "", ownHost, "User-Agent: pip/24"); g.recorder.take()[0].Sender != event.Automation {
		t.Error("a download by a CI job isn't recorded as automation")
	}
}

func TestRoutesDecideWhatCounts(t *testing.T) {
	const file, ping = "302 https://o.test/ => binary-download package=rocket origin=o.test ", "200 { => binary-download package=rocket "
	newTestGateway(t, withRoutes(t,
		catalog.Route{IncomingPath: "/a.tgz", OutgoingURL: new("https://o.test/a.tgz"), Counts: new(false)},
		catalog.Route{IncomingPath: "/a.sig", OutgoingURL: new("https://o.test/a.sig"), Counts: new(true)},
		catalog.Route{IncomingPath: "/b.sig"},
		catalog.Route{IncomingPath: "/quiet", Counts: new(false)},
	)).expect(t, map[string]string{"/a.tgz": file + "302", "/a.sig": file + "counted 302", "/b.sig": ping + "counted 200", "/quiet": ping + "200", "POST /quiet": ping + "200"})
}
