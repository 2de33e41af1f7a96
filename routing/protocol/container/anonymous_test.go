package container

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestAuthRequirementIsCached(t *testing.T) {
	for _, tt := range []struct {
		name   string
		status int
		kept   time.Duration
		want   access
	}{
		{name: "open", status: 200, kept: requirementTTL, want: accessOpen},
		{name: "redirect", status: 307, kept: requirementTTL, want: accessOpen},
		{name: "challenge", status: 401, kept: requirementTTL, want: accessToken},
		{name: "forbidden", status: 403, kept: unknownRequirementTTL, want: accessUnknown},
		{name: "not found", status: 404, kept: unknownRequirementTTL, want: accessUnknown},
		{name: "rate limit", status: 429, kept: unknownRequirementTTL, want: accessUnknown},
		{name: "server error", status: 500, kept: 0, want: accessUnknown},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				requests := 0
				d := newAnonymousAuth(roundTrip(func(r *http.Request) (*http.Response, error) {
					requests++
					return reply(r, tt.status, "", "Www-Authenticate", `Bearer realm="https://auth.example/"`), nil
				}), newMetrics(nil))
				check := func(wantRequests int) {
					t.Helper()
					got, err := d.of(t.Context(), endpoint{"https", "registry.example", "acme/app"})
					if assert.NoError(t, err) {
						assert.Equal(t, tt.want, got.access, "access")
					}

					if requests != wantRequests {
						t.Errorf("got %d requests, want %d", requests, wantRequests)
					}
				}
				check(1)
				if tt.kept > 0 {
					time.Sleep(tt.kept - time.Millisecond)
					check(1)
					time.Sleep(time.Millisecond)
				}
				check(2)
			})
		})
	}
}

func TestNotFoundDoesNotTellAuthRequirement(t *testing.T) {
	requests := 0
	d := newAnonymousAuth(roundTrip(func(r *http.Request) (*http.Response, error) {
		requests++
		return reply(r, 404, ""), nil
	}), newMetrics(nil))
	for range 2 {
		open, err := d.repository(t.Context(), endpoint{"https", "registry.example", "acme/app"}, "manifests/nope")
		require.NoError(t, err)
		assert.Equal(t, accessUnknown, open.access, "access after a 404, want accessUnknown")
	}
	if requests != 2 {
		t.Errorf("got %d requests, want 2", requests)
	}
}

func TestConnectionErrorsAreNotCached(t *testing.T) {
	broken := errors.New("connection refused")
	requests := 0
	d := newAnonymousAuth(roundTrip(func(*http.Request) (*http.Response, error) {
		requests++
		return nil, broken
	}), newMetrics(nil))
	for range 2 {
		if _, err := d.of(t.Context(), endpoint{"https", "registry.example", "acme/app"}); !errors.Is(err, broken) {
			t.Errorf("got error %v, want %v", err, broken)
		}
	}
	if requests != 2 {
		t.Errorf("got %d requests, want 2", requests)
	}
}

func TestNoRedirectFromHTTPSToHTTP(t *testing.T) {
	for _, tt := range []struct {
		name      string
		plainHTTP bool
		tls       bool
		want      int
	}{
		{name: "http to http", plainHTTP: true, want: 302},
		{name: "http to https", want: 302},
		{name: "https to https", tls: true, want: 302},
		{name: "https to http", plainHTTP: true, tls: true, want: 200},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := New(Options{Origins: fakeOrigins(func(r *http.Request) (*http.Response, error) {
				return reply(r, 200, goodManifest, "Content-Type", "application/vnd.oci.image.manifest.v1+json"), nil
			})})
			r := httptest.NewRequest(http.MethodGet, "/v2/acme/app/manifests/1", nil)
			if tt.tls {
				r.TLS = &tls.ConnectionState{}
			}
			w := httptest.NewRecorder()
			rules := host(catalog.Image{Registry: "registry.example", Repository: "acme/app", PlainHTTP: tt.plainHTTP})
			h.serve(w, r, rules, untracked)
			if w.Code != tt.want {
				t.Errorf("got status %d, want %d", w.Code, tt.want)
			}
		})
	}
}
