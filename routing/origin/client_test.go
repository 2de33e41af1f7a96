package origin

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

func TestHangingHostDelaysOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hanging atomic.Int32
		limited := NewClient(roundTripFunc(func(req *http.Request) (*http.Response, error) {
			if req.URL.Host == "slow.example" {
				hanging.Add(1)
				<-req.Context().Done()
				return nil, req.Context().Err()
			}
			return &http.Response{Body: io.NopCloser(strings.NewReader("x"))}, nil
		}), Policy{PerHost: 2})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		get := func(url string) (*http.Response, error) {
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
			require.NoError(t, err)
			return limited.RoundTrip(req)
		}
		for range 5 {
			go func() { _, _ = get("https://slow.example/") }()
		}
		synctest.Wait()
		if hanging.Load() != 2 {
			t.Errorf("%d requests were sent to the hanging host at once, want 2", hanging.Load())
		}
		for range 3 { // more than the limit, one after the other
			resp, err := get("https://fast.example/")
			require.NoError(t, err)
			resp.Body.Close()
		}
		cancel()
		synctest.Wait()
		assert.True(t, limited.slots.IsIdle(), "no host is remembered")
	})
}

func TestClientFollowsOnlySafeRedirects(t *testing.T) {
	c := NewClient(roundTripFunc(func(req *http.Request) (*http.Response, error) {
		resp := &http.Response{StatusCode: http.StatusOK, Request: req, Body: http.NoBody}
		if to := req.URL.Query().Get("to"); to != "" {
			resp.StatusCode, resp.Header = http.StatusFound, http.Header{"Location": {strings.Replace(to, "itself", req.URL.String(), 1)}}
		}
		return resp, nil
	}), Policy{PerHost: 1})
	for at, want := range map[string]error{
		"http://a.example/secret?to=https://b.example/": nil,
		"http://a.example/secret?to=http://a.example/":  nil,
		"https://a.example/secret?to=http://b.example/": ErrBadRedirect,
		"http://a.example/secret?to=ftp://b.example/":   ErrBadRedirect,
		"https://a.example/secret?to=itself":            ErrBadRedirect,
	} {
		resp, err := c.Get(t.Context(), at, nil)
		if err == nil {
			resp.Body.Close()
		}

		assert.ErrorIs(t, err, want, at)
		assert.NotContains(t, fmt.Sprint(err), "secret", "%s: the error must omit the URL", at)
	}
}

// clientOf returns a client whose requests to all hosts reach a handler in memory.
func clientOf(t *testing.T, policy Policy, handler http.HandlerFunc) *Client {
	return NewClient(httptest.NewTestServer(t, handler).Client().Transport, policy)
}

// requestKinds has each way to send a request. The functions return the final status, or zero after an error.
var requestKinds = map[string]func(ctx context.Context, c *Client, address string) int{
	"Get":  func(ctx context.Context, c *Client, address string) int { return statusOf(c.Get(ctx, address, nil)) },
	"Head": func(ctx context.Context, c *Client, address string) int { return statusOf(c.Head(ctx, address, nil)) },
	"GetUncounted": func(ctx context.Context, c *Client, address string) int {
		return statusOf(c.GetUncounted(ctx, address, nil))
	},
	"Check": func(ctx context.Context, c *Client, address string) int {
		answer, _ := c.Check(ctx, address)
		return answer.Status
	},
}

func statusOf(resp *http.Response, err error) int {
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}

func TestAllKindsOfRequestsFollowTheSameRedirects(t *testing.T) {
	locations := map[string]string{"/space": "/a file?b c", "/credentials": "http://user:word@b.example/", "/empty": ""}
	client := clientOf(t, Policy{PerHost: 1}, func(w http.ResponseWriter, r *http.Request) {
		assert.Empty(t, r.Referer(), "Referer, which would reveal a key in the previous URL")

		location, isRedirect := locations[r.URL.Path]
		if left, _ := strconv.Atoi(r.URL.Path[1:]); left > 0 {
			location, isRedirect = strconv.Itoa(left-1), true
		}
		if isRedirect {
			w.Header().Set("Location", location)
			w.WriteHeader(http.StatusFound)
		}
	})

	for path, want := range map[string]int{"/10": http.StatusOK, "/11": 0, "/space": http.StatusOK, "/credentials": 0, "/empty": 0} {
		for kind, request := range requestKinds {
			assert.Equal(t, want, request(t.Context(), client, "http://a.example"+path), "%s %s: status", kind, path)
		}
	}
}

func TestRequestsSayWhoSendsThem(t *testing.T) {
	client := clientOf(t, Policy{}, func(_ http.ResponseWriter, r *http.Request) {
		want := []string{"tallygate", "1.1 tallygate", ""}
		if r.URL.Path == "/Check" || r.URL.Path == "/GetUncounted" {
			want = []string{"tallygate-check", "", "1"}
		}
		assert.Equal(t, want, []string{r.UserAgent(), r.Header.Get("Via"), r.Header.Get("Dnt")}, "%s: User-Agent, Via and DNT", r.URL.Path)
	})

	for kind, request := range requestKinds {
		assert.Equal(t, http.StatusOK, request(t.Context(), client, "http://a.example/"+kind), "%s: status", kind)
	}
}

func TestNoRequestWaitsForABodyThatItDoesNotNeed(t *testing.T) {
	for kind, request := range requestKinds {
		synctest.Test(t, func(t *testing.T) {
			client := clientOf(t, Policy{}, func(w http.ResponseWriter, r *http.Request) {
				status := http.StatusNotFound
				if r.URL.Path == "/moved" {
					w.Header().Set("Location", "/missing")
					status = http.StatusFound
				}
				w.WriteHeader(status)

				if r.Method == http.MethodGet {
					w.(http.Flusher).Flush()
					<-r.Context().Done()
				}
			})

			var status atomic.Int64
			go func() { status.Store(int64(request(t.Context(), client, "http://a.example/moved"))) }()
			synctest.Wait()
			assert.EqualValues(t, http.StatusNotFound, status.Load(), "%s: status while the bodies hang", kind)
		})
	}
}

func TestAResponseLeadsBackToItsRedirects(t *testing.T) {
	client := clientOf(t, Policy{}, func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "a.example" {
			http.Redirect(w, r, "http://b.example/", http.StatusFound)
		}
	})

	resp, err := client.Get(t.Context(), "http://a.example/", nil)
	require.NoError(t, err)
	defer resp.Body.Close()

	assert.Equal(t, "b.example", resp.Request.URL.Host, "host of the last request")
	require.NotNil(t, resp.Request.Response, "redirect")
	assert.Equal(t, "a.example", resp.Request.Response.Request.URL.Host, "host of the first request")
}

func TestTheErrorForAnInvalidURLOmitsIt(t *testing.T) {
	_, err := clientOf(t, Policy{}, http.NotFound).Get(t.Context(), "http://a.example/secret%zz", nil)
	require.Error(t, err)
	assert.NotContains(t, err.Error(), "secret")
}
