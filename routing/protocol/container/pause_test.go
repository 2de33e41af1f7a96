package container

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestRetryAfterFormats(t *testing.T) {
	const date = "Tue, 22 Dec 2026 10:00:00 GMT" // the registry's clock may be wrong
	for _, tt := range []struct {
		name, after, body string
		want              time.Duration
	}{
		{name: "seconds", after: "17", want: 17 * time.Second},
		{name: "zero seconds", after: "0", want: 0},
		{name: "date", after: "Tue, 22 Dec 2026 10:01:30 GMT", want: 90 * time.Second},
		{name: "date that has passed", after: "Tue, 22 Dec 2026 09:00:00 GMT", want: 0},
		{name: "Unix time", after: "1797933605", want: 5 * time.Second},
		{name: "Go duration", after: "985.86µs", want: 985860 * time.Nanosecond},
		{name: "Go duration in Latin-1", after: "985.86\xb5s", want: 985860 * time.Nanosecond},
		{name: "negative duration", after: "-3s", want: 0},
		{name: "number too large", after: "99999999999999999999999", want: longestPause},
		{name: "month", after: "2592000", want: longestPause},
		{name: "no header", want: defaultPause},
		{name: "invalid", after: "soon", want: defaultPause},
		{name: "message", body: `{"errors":[{"code":"TOOMANYREQUESTS","message":"retry-after: 985.86µs, allowed: 44000/minute"}]}`, want: 985860 * time.Nanosecond},
		{name: "message without a time", body: `{"errors":[{"code":"TOOMANYREQUESTS","message":"slow down"}]}`, want: defaultPause},
	} {
		t.Run(tt.name, func(t *testing.T) {
			resp := reply(nil, http.StatusTooManyRequests, tt.body, "Date", date)
			if tt.after != "" {
				resp.Header.Set("Retry-After", tt.after)
			}
			if got := waitOf(resp, defaultPause); got != tt.want {
				t.Errorf("pause after a 429 response: got %s, want %s", got, tt.want)
			}
			if body := text(t, resp); body != tt.body {
				t.Errorf("body changed to %q", body)
			}
		})
	}
}

func TestShortPausesAreWaitedOut(t *testing.T) {
	refusals := 1
	b := newBackend(t, func(_ *backend, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/manifests/") && refusals > 0 {
				refusals--
				w.Header().Set("Retry-After", "985.86µs")
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
			next.ServeHTTP(w, r)
		})
	}, withTokens)
	b.pushDirect(t, "acme/app:1", image(t))
	g := newGateway(t, host(b.image("acme/app")))
	if resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/1"); resp.StatusCode != http.StatusOK {
		t.Errorf("got %s %v, want 200 after a short pause", resp.Status, resp.Header)
	}
	refusals = maxTries
	resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/other")
	assert.Equal(t, http.StatusTooManyRequests, resp.StatusCode, "while the registry keeps refusing: status")
	assert.Equal(t, "1", resp.Header.Get("Retry-After"), "while the registry keeps refusing: Retry-After")

	if resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/other"); resp.StatusCode != http.StatusNotFound {
		t.Errorf("after the pause: got %s, want 404", resp.Status)
	}
}

func TestRateLimitPausesOnlyRefusedRequests(t *testing.T) {
	const (
		app   = "https://registry.example/v2/acme/app/manifests/1"
		other = "https://registry.example/v2/acme/other/manifests/1"
		root  = "https://registry.example/v2/"
		token = "https://registry.example/token?scope=a"
		more  = "https://registry.example/token?scope=b"
		away  = "https://else.example/v2/acme/app/manifests/1"
	)
	layer := "https://registry.example/v2/acme/app/blobs/" + someSHA256
	all := []string{app, other, layer, root, token, more, away}
	for _, tt := range []struct {
		name, refused string
		header        []string
		paused        []string
	}{
		{name: "manifest", refused: app, paused: []string{app}},
		{name: "manifests, by client address", refused: app, header: []string{"Docker-Ratelimit-Source", "192.0.2.1"}, paused: []string{app, other}},
		{name: "layer", refused: layer, paused: []string{layer}},
		{name: "token server", refused: token, paused: []string{token, more}},
		{name: "whole registry", refused: root, paused: []string{app, other, layer, root, token, more}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				busy := true
				p := newPauses(roundTrip(func(r *http.Request) (*http.Response, error) {
					if busy && r.URL.String() == tt.refused {
						return reply(r, 429, "", append([]string{"Retry-After", "60"}, tt.header...)...), nil
					}
					return reply(r, 200, ""), nil
				}))
				status := func(account uint64, url string) int {
					t.Helper()
					req := httptest.NewRequest(http.MethodGet, url, nil)
					resp, err := p.as(account).RoundTrip(req)
					require.NoError(t, err)
					return resp.StatusCode
				}
				if got := status(0, tt.refused); got != 429 {
					t.Fatalf("first response: got status %d, want 429", got)
				}
				busy = false
				for _, url := range all {
					want := 200
					if slices.Contains(tt.paused, url) {
						want = 429
					}
					if got := status(0, url); got != want {
						t.Errorf("%s: got status %d, want %d", url, got, want)
					}
					if got := status(1, url); got != 200 {
						t.Errorf("%s with another account: got status %d, want 200", url, got)
					}
				}
				time.Sleep(time.Minute)
				for _, url := range all {
					if got := status(0, url); got != 200 {
						t.Errorf("%s after the pause: got status %d, want 200", url, got)
					}
				}
			})
		})
	}
}

// The pause of a token server applies to all images.
func TestRateLimitedTokenServerIsNotRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := 0
		h := New(Options{Origins: fakeOrigins(func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == "auth.example" {
				requests++
				return reply(r, 429, "", "Retry-After", "600"), nil
			}
			return reply(r, 401, "", "Www-Authenticate", `Bearer realm="https://auth.example/token"`), nil
		})})
		for _, name := range []string{"acme/a", "acme/b", "acme/c"} {
			w := httptest.NewRecorder()
			h.serve(w, httptest.NewRequest(http.MethodGet, "/v2/"+name+"/manifests/1", nil),
				host(catalog.Image{Registry: "registry.example", Repository: name}), untracked)
			assert.Equal(t, http.StatusTooManyRequests, w.Code, "%s: status", name)
			assert.Equal(t, "600", w.Header().Get("Retry-After"), "%s: Retry-After", name)
		}
		if requests != 1 {
			t.Errorf("token server got %d requests, want 1", requests)
		}
	})
}
