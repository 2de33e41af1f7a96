package origin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCheckAcceptsStatusBelow500(t *testing.T) {
	for _, tt := range []struct {
		name   string
		status int
		up     bool
	}{
		{"page", 200, true},
		{"redirect", 302, true},
		{"unauthorized", 401, true},
		{"not found", 404, true},
		{"HEAD not allowed", 405, true},
		{"not implemented", 501, true},
		{"loop detected", 508, true},
		{"server error", 500, false},
		{"bad gateway", 502, false},
		{"maintenance", 503, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				assert.Equal(t, http.MethodHead, r.Method, "method of the check")
				assert.Equal(t, "/", r.URL.Path, "path of the check")
				assert.Equal(t, "1", r.Header.Get("Dnt"), "header DNT, without which another gateway would count the check")

				w.WriteHeader(tt.status)
			}))
			defer server.Close()
			pool := New(Options{AllowPrivate: true})
			defer pool.CloseIdle()
			host := strings.TrimPrefix(server.URL, "http://")
			// Without a scheme, HTTPS is tried first, which this server doesn't support.
			for _, schemes := range [][]string{{"http"}, {"https", "http"}} {
				err := pool.check(context.Background(), &watch{host: host, schemes: schemes, path: "/"})
				if (err == nil) != tt.up {
					t.Errorf("schemes %v: got error %v, want up: %v", schemes, err, tt.up)
				}
			}
		})
	}
}

func TestRefusedCheckIsNoFailure(t *testing.T) {
	pool := New(Options{})
	w := &watch{host: "127.0.0.1:1", schemes: []string{"https", "http"}}
	for range failuresToDown {
		pool.Failed(w.host, pool.check(t.Context(), w))
	}
	if !pool.Up(w.host) {
		t.Error("a host with a private address counts as down")
	}
}
