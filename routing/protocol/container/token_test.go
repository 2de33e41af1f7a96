package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// roundTrip is a function that implements http.RoundTripper.
type roundTrip func(r *http.Request) (*http.Response, error)

func (f roundTrip) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// reply returns a response with a body.
func reply(r *http.Request, status int, body string, header ...string) *http.Response {
	resp := &http.Response{
		StatusCode: status, Status: http.StatusText(status), Header: make(http.Header), Request: r,
		Body: io.NopCloser(strings.NewReader(body)), ContentLength: int64(len(body)),
	}
	for i := 0; i < len(header); i += 2 {
		resp.Header.Set(header[i], header[i+1])
	}
	return resp
}

var (
	someRepository  = endpoint{"https", "registry.example", "acme/app"}
	someRequirement = authRequirement{access: accessToken, realm: "https://auth.example/token?a=b", service: "registry"}
)

func TestTokenIsReusedUntilShortlyBeforeExpiry(t *testing.T) {
	for _, tt := range []struct {
		name, body string
		used       time.Duration
	}{
		{"five minutes", `{"token":"t","expires_in":300}`, 270 * time.Second},
		{"minute", `{"token":"t","expires_in":60}`, 54 * time.Second},
		{"access_token", `{"access_token":"t","expires_in":60}`, 54 * time.Second},
		{"no lifetime", `{"token":"t"}`, 54 * time.Second},
		{"negative lifetime", `{"token":"t","expires_in":-5}`, 54 * time.Second},
		{"ten seconds", `{"token":"t","expires_in":10}`, 5 * time.Second},
		{"second", `{"token":"t","expires_in":1}`, 500 * time.Millisecond},
		{"year", `{"token":"t","expires_in":31536000}`, 54 * time.Minute},
		{"number too large", `{"token":"t","expires_in":1e300}`, 54 * time.Minute},
		{"wrong issued_at", `{"token":"t","expires_in":60,"issued_at":"1999-01-01T00:00:00Z"}`, 54 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				requests := 0
				tokens := newAnonymousAuth(roundTrip(func(r *http.Request) (*http.Response, error) {
					requests++
					if got := r.URL.String(); got != "https://auth.example/token?a=b&scope=repository%3Aacme%2Fapp%3Apull&service=registry" {
						t.Errorf("got token request %s", got)
					}
					return reply(r, 200, tt.body), nil
				}), newMetrics(nil))
				get := func() {
					got, err := tokens.token(t.Context(), someRequirement.tokenKey(someRepository, 0))
					require.NoError(t, err)
					require.Equal(t, "t", got, "token")
				}
				get()
				time.Sleep(tt.used - time.Millisecond)
				get()
				if requests != 1 {
					t.Errorf("got %d token requests before expiry, want 1", requests)
				}
				time.Sleep(time.Millisecond)
				get()
				if requests != 2 {
					t.Errorf("got %d token requests after expiry, want 2", requests)
				}
			})
		})
	}
}

func TestEachRepositoryHasItsOwnToken(t *testing.T) {
	requests := 0
	tokens := newAnonymousAuth(roundTrip(func(r *http.Request) (*http.Response, error) {
		requests++
		return reply(r, 200, fmt.Sprintf(`{"token":"t%d"}`, requests)), nil
	}), newMetrics(nil))
	d := authRequirement{access: accessToken, realm: "https://auth.example/", service: "s"}
	seen := make(map[string]bool)
	for range 2 {
		for _, ep := range []endpoint{
			{"https", "a.example", "acme/app"},
			{"https", "a.example", "acme/other"},
			{"https", "b.example", "acme/app"},
			{"http", "a.example", "acme/app"},
		} {
			got, err := tokens.token(t.Context(), d.tokenKey(ep, 0))
			require.NoError(t, err)
			seen[got] = true
		}
	}
	assert.Len(t, seen, 4, "distinct tokens")
	assert.Equal(t, 4, requests, "token requests")
}

func TestConcurrentRequestsShareOneTokenRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := 0
		tokens := newAnonymousAuth(roundTrip(func(r *http.Request) (*http.Response, error) {
			requests++
			time.Sleep(time.Second)
			return reply(r, 200, `{"token":"t"}`), r.Context().Err()
		}), newMetrics(nil))
		// The client that caused the token request gives up; the others still get the token.
		first, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() {
			if _, err := tokens.token(first, someRequirement.tokenKey(someRepository, 0)); !errors.Is(err, context.Canceled) {
				t.Errorf("first client got error %v, want context.Canceled", err)
			}
		})
		synctest.Wait()
		for range 50 {
			wg.Go(func() {
				got, err := tokens.token(t.Context(), someRequirement.tokenKey(someRepository, 0))
				if assert.NoError(t, err) {
					assert.Equal(t, "t", got, "token")
				}
			})
		}
		synctest.Wait()
		cancel()
		wg.Wait()
		if requests != 1 {
			t.Errorf("got %d token requests, want 1", requests)
		}
	})
}

func TestDeniedTokenRequestsAreCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := 0
		tokens := newAnonymousAuth(roundTrip(func(r *http.Request) (*http.Response, error) {
			requests++
			return reply(r, 403, `{}`), nil
		}), newMetrics(nil))
		for range 5 {
			if _, err := tokens.token(t.Context(), someRequirement.tokenKey(someRepository, 0)); !errors.Is(err, errNotPublic) {
				t.Errorf("got error %v, want errNotPublic", err)
			}
		}
		if requests != 1 {
			t.Errorf("got %d token requests, want 1", requests)
		}
		time.Sleep(deniedFor)
		_, _ = tokens.token(t.Context(), someRequirement.tokenKey(someRepository, 0))
		if requests != 2 {
			t.Errorf("got %d token requests after the cache expired, want 2", requests)
		}
	})
}

func TestExpireRemovesOnlyTheRejectedToken(t *testing.T) {
	requests := 0
	tokens := newAnonymousAuth(roundTrip(func(r *http.Request) (*http.Response, error) {
		requests++
		return reply(r, 200, fmt.Sprintf(`{"token":"t%d"}`, requests)), nil
	}), newMetrics(nil))
	get := func(want string) {
		t.Helper()
		got, err := tokens.token(t.Context(), someRequirement.tokenKey(someRepository, 0))
		if assert.NoError(t, err) {
			assert.Equal(t, want, got, "token")
		}
	}
	get("t1")
	tokens.expire(someRequirement.tokenKey(someRepository, 0), "t1")
	get("t2")
	tokens.expire(someRequirement.tokenKey(someRepository, 0), "t1") // a slower request reports the old token
	get("t2")
}

func TestInvalidRealmsAreNotAsked(t *testing.T) {
	tokens := newAnonymousAuth(roundTrip(func(r *http.Request) (*http.Response, error) {
		t.Errorf("got a request for %s", r.URL)
		return reply(r, 500, ""), nil
	}), newMetrics(nil))
	for _, realm := range []string{"", "http://auth.example/token", "https://u:p@auth.example/token", "file:///etc/passwd", "https://[::1/token"} {
		got, err := tokens.token(t.Context(), authRequirement{access: accessToken, realm: realm}.tokenKey(someRepository, 0))
		var refused *refusal
		require.ErrorAs(t, err, &refused, "realm %q, token %q", realm, got)
		assert.Equal(t, 502, refused.status, "status for realm %q", realm)
	}
}

func TestInvalidTokenResponses(t *testing.T) {
	for _, tt := range []struct {
		name   string
		status int
		body   string
		header []string
		want   int // status of the refusal; 0: errNotPublic
	}{
		{name: "not JSON", status: 200, body: `<html>`, want: 502},
		{name: "no token", status: 200, body: `{}`, want: 502},
		{name: "token with a line break", status: 200, body: `{"token":"a\r\nX-Evil: 1"}`, want: 502},
		{name: "token too large", status: 200, body: `{"token":"` + strings.Repeat("a", 2*maxTokenAnswer) + `"}`, want: 502},
		{name: "server error", status: 500, want: 502},
		{name: "rate limit", status: 429, header: []string{"Retry-After", "7"}, want: 429},
		{name: "redirect to HTTP", status: 302, header: []string{"Location", "http://auth.example/token"}, want: 502},
		{name: "endless redirects", status: 302, header: []string{"Location", "deeper/token"}, want: 502},
		{name: "unauthorized", status: 401, want: 0},
		{name: "forbidden", status: 403, want: 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tokens := newAnonymousAuth(roundTrip(func(r *http.Request) (*http.Response, error) {
				if r.Header.Get("Authorization") != "" {
					t.Error("the token server received credentials")
				}
				return reply(r, tt.status, tt.body, tt.header...), nil
			}), newMetrics(nil))
			got, err := tokens.token(t.Context(), someRequirement.tokenKey(someRepository, 0))
			if tt.want == 0 {
				assert.ErrorIs(t, err, errNotPublic, "got token %q", got)
				return
			}

			var refused *refusal
			require.ErrorAs(t, err, &refused, "got token %q, want status %d", got, tt.want)
			assert.Equal(t, tt.want, refused.status, "status of the refusal %q", err)
			if tt.want == 429 {
				assert.Equal(t, "7", refused.header.Get("Retry-After"), "Retry-After")
			}
		})
	}
}
