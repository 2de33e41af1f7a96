package container

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

var someLayer = "app/blobs/" + digestOfText("layer")

// signingFor returns a registry that redirects to URLs that are valid for one method and for some time.
func signingFor(lifetime time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		now := time.Now().Add(time.Hour) // the registry's clock is wrong
		w.Header().Set("Date", now.UTC().Format(http.TimeFormat))
		w.Header().Set("Cache-Control", "max-age=31536000")
		w.Header().Set("Location", fmt.Sprintf("https://storage.test/layer%s&Expires=%d&method=%s", signature, now.Add(lifetime).Unix(), r.Method))
		w.WriteHeader(http.StatusTemporaryRedirect)
	}
}

func TestWhichRequestsShareTheRedirectOfALayer(t *testing.T) {
	for _, tt := range []struct {
		name            string
		lifetime, after time.Duration
		method, path    string
		header          []string
		asked           string
	}{
		{name: "within 30 seconds", after: 29 * time.Second, asked: "GET"},
		{name: "later", after: 31 * time.Second, asked: "GET GET"},
		{name: "a URL of ten seconds", lifetime: 10 * time.Second, asked: "GET GET"},
		{name: "a URL of almost two minutes", lifetime: 119 * time.Second, asked: "GET GET"},
		{name: "another method", method: http.MethodHead, asked: "GET HEAD"},
		{name: "another range", header: []string{"Range", "bytes=5-"}, asked: "GET GET"},
		{name: "a condition", header: []string{"If-None-Match", `"x"`}, asked: "GET GET"},
		{name: "another repository", path: "tool/blobs/" + digestOfText("layer"), asked: "GET GET"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := simulate(Options{}, signingFor(cmp.Or(tt.lifetime, 2*time.Minute)))
				s.request(http.MethodGet, someLayer)
				time.Sleep(tt.after)

				method := cmp.Or(tt.method, http.MethodGet)
				location := s.request(method, cmp.Or(tt.path, someLayer), tt.header...).Header().Get("Location")
				assert.Regexp(t, "^"+regexp.QuoteMeta("https://storage.test/layer"+signature), location, "Location must keep the signed URL unchanged")
				assert.Regexp(t, regexp.QuoteMeta(method)+"$", location, "Location must be the URL for %s", method)

				s.expectAsked(t, tt.asked)
			})
		})
	}
}

func TestSimultaneousRequestsForALayer(t *testing.T) {
	streaming := func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "layer") }
	for _, tt := range []struct {
		name     string
		registry http.HandlerFunc
		status   int
		asked    string
	}{
		{name: "share a redirect", registry: signingFor(time.Hour), status: http.StatusTemporaryRedirect, asked: "GET"},
		{name: "get a stream each", registry: streaming, status: http.StatusOK, asked: "GET GET GET"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := simulate(Options{}, tt.registry)
				var clients sync.WaitGroup
				for range 3 {
					clients.Go(func() { expectAnswer(t, s.request(http.MethodGet, someLayer), tt.status) })
				}
				clients.Wait()

				s.expectAsked(t, tt.asked)
				if len(s.events) != 3 {
					t.Errorf("%d requests were recorded, want 3", len(s.events))
				}
			})
		})
	}
}

func TestRequestsWithCredentialsShareNoRedirect(t *testing.T) {
	for _, token := range []clientToken{{kind: tokenBearer}, {kind: tokenBasic}, {kind: tokenGateway}} {
		a := &registryRequest{target: target{kind: blob}, method: http.MethodGet, token: token}
		if a.mayShareRedirect() {
			t.Errorf("a request with a token of kind %v may share its redirect", token.kind)
		}
	}
}

func TestDenialEndsSharedRedirects(t *testing.T) {
	for name, denied := range map[string]string{"of a manifest": "app/manifests/1", "of another layer": "app/blobs/" + digestOfText("other")} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var private atomic.Bool
				s := simulate(Options{}, func(w http.ResponseWriter, r *http.Request) {
					if private.Load() {
						w.WriteHeader(http.StatusForbidden)
						return
					}
					signingFor(time.Hour)(w, r)
				})
				s.request(http.MethodGet, someLayer)

				private.Store(true)
				s.request(http.MethodGet, denied)
				expectAnswer(t, s.request(http.MethodGet, someLayer), http.StatusForbidden)
			})
		})
	}
}

func TestWhichRefusedLayersAreFailures(t *testing.T) {
	const failure = event.BlobFetch + " " + event.Failed
	for status, want := range map[int]string{429: failure, 403: failure, 503: failure, 404: "", 416: ""} {
		synctest.Test(t, func(t *testing.T) {
			s := simulate(Options{}, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
			s.request(http.MethodGet, someLayer)

			got := ""
			for _, e := range s.events {
				got += e.Type + " " + e.Uncounted
			}
			if got != want {
				t.Errorf("%d is recorded as %q, want %q", status, got, want)
			}
		})
	}
}

func TestExpiryOfSignedURLs(t *testing.T) {
	end := time.Date(2031, 4, 5, 6, 10, 0, 0, time.UTC)
	for query, want := range map[string]time.Time{
		fmt.Sprint("Expires=", end.Unix()):                end,
		fmt.Sprint("se=2032-01-01&expires=", end.Unix()):  end,
		"se=2031-04-05T06%3A10%3A00Z&ske=2031-04-06":      end,
		"se=2031-04-05T06:10Z":                            end,
		"X-Amz-Date=20310405T060000Z&X-Amz-Expires=600":   end,
		"x-goog-date=20310405T060000Z&x-goog-expires=600": end,
		"X-Amz-Expires=600":                               {},
		fmt.Sprint("Expires=", end.UnixMilli()):           {},
		"token=opaque":                                    {},
	} {
		if got := expiryOf(&url.URL{RawQuery: query}); !got.Equal(want) {
			t.Errorf("%s: got %v, want %v", query, got, want)
		}
	}
}

func TestAnonymousRequestForAnImageWithStoredCredentialsIsNoFailure(t *testing.T) {
	var private catalog.Image
	private.ServeStored = true
	scripted(t, private, func(s *script) {
		s.answers["r.test"] = "401"
		s.ask(getTag)
		s.ask("GET blobs/" + someSHA256)
		assert.Empty(s.t, s.events, "events")
	})
}
