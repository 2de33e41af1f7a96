package origin

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// noResponse, as a status of a [fileOrigin], makes the request hang.
const noResponse = 0

// fileOrigin is an origin with one file at /f. The path /here redirects to the file on the same host, and /away on another host.
type fileOrigin struct {
	head, get int    // statuses for HEAD, and for a GET of the first byte
	header    string // names and values, separated by spaces
	body      string

	requests int // received so far, without redirects
}

func (o *fileOrigin) transport(t *testing.T) roundTripFunc {
	redirects := map[string]string{"/here": "/f", "/away": "https://cdn.example/f"}
	statuses := map[string]int{"HEAD ": o.head, "GET bytes=0-0": o.get}

	return func(r *http.Request) (*http.Response, error) {
		assert.Equal(t, "1", r.Header.Get("Dnt"), "header DNT, without which another gateway would count the request")

		w := httptest.NewRecorder()
		w.Header().Set("Date", time.Unix(1800000000, 0).UTC().Format(http.TimeFormat))
		for field := range slices.Chunk(strings.Fields(o.header), 2) {
			w.Header().Set(field[0], field[1])
		}

		if to, ok := redirects[r.URL.Path]; ok {
			http.Redirect(w, r, to, http.StatusFound)
		} else {
			o.requests++
			status := statuses[r.Method+" "+r.Header.Get("Range")]
			if status == noResponse {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			w.WriteHeader(status)
			w.WriteString(o.body)
		}

		resp := w.Result()
		resp.Request = r
		return resp, nil
	}
}

func TestAnswersToRequestsForFiles(t *testing.T) {
	const limit = ": rate limit or quota exceeded"
	for name, tt := range map[string]struct {
		path   string
		origin fileOrigin

		requests                 int
		served, missing, refused bool
		fails                    bool
		wait                     time.Duration
		text                     string // the start of the answer's description
	}{
		"HEAD succeeds": {
			path: "/f", origin: fileOrigin{head: 200, get: 500},
			requests: 1, served: true, text: "answered 200 to /f: ok",
		},
		"HEAD is not allowed": {
			path: "/f", origin: fileOrigin{head: 405, get: 206},
			requests: 2, served: true, text: "answered 206",
		},
		"HEAD is forbidden, and the file is empty": {
			path: "/f", origin: fileOrigin{head: 403, get: 416},
			requests: 2, served: true, text: "answered 416",
		},
		"HEAD hangs": {
			path: "/f", origin: fileOrigin{head: noResponse, get: 200},
			requests: 2, served: true, text: "answered 200",
		},
		"not found, on a page that mentions a quota": {
			path: "/f", origin: fileOrigin{head: 404, get: 404, body: "quota"},
			requests: 2, missing: true, text: "answered 404 to /f: not found",
		},
		"gone": {
			path: "/f", origin: fileOrigin{head: 410, get: 410},
			requests: 2, missing: true, text: "answered 410",
		},
		"access denied": {
			path: "/f", origin: fileOrigin{head: 403, get: 403, body: "<Code>AccessDenied</Code>"},
			requests: 2, text: "answered 403 to /f: forbidden",
		},
		"forbidden by a download cap": {
			path: "/f", origin: fileOrigin{head: 403, get: 403, body: "download_cap_exceeded"},
			requests: 2, refused: true, text: "answered 403 to /f" + limit,
		},
		"forbidden, with Retry-After": {
			path: "/f", origin: fileOrigin{head: 403, get: 403, header: "Retry-After 90"},
			requests: 2, refused: true, wait: 90 * time.Second, text: "answered 403 to /f" + limit,
		},
		"forbidden until the rate limit is reset": {
			path: "/f", origin: fileOrigin{head: 403, get: 403, header: "X-Ratelimit-Remaining 0 X-Ratelimit-Reset 1800000060"},
			requests: 2, refused: true, wait: time.Minute, text: "answered 403 to /f" + limit,
		},
		"payment required, within the rate limit": {
			path: "/f", origin: fileOrigin{head: 402, get: 402, header: "X-Ratelimit-Remaining 1 X-Ratelimit-Reset 1800000060"},
			requests: 2, refused: true, text: "answered 402 to /f" + limit,
		},
		"too many requests, with Retry-After in the past": {
			path: "/f", origin: fileOrigin{head: 429, get: 200, header: "Retry-After 1700000000"},
			requests: 1, refused: true, text: "answered 429 to /f" + limit,
		},
		"unavailable, with Retry-After": {
			path: "/f", origin: fileOrigin{head: 503, get: 503, header: "Retry-After 2m"},
			requests: 2, refused: true, wait: 2 * time.Minute, text: "answered 503 to /f: service unavailable",
		},
		"not found, with Retry-After": {
			path: "/f", origin: fileOrigin{head: 404, get: 404, header: "Retry-After 90"},
			requests: 2, missing: true, text: "answered 404",
		},
		"HEAD and GET hang": {
			path: "/f", origin: fileOrigin{head: noResponse, get: noResponse},
			requests: 2, fails: true,
		},
		"redirect on the same host": {
			path: "/here", origin: fileOrigin{head: 200, get: 200},
			requests: 1, served: true, text: "answered 200 to /here",
		},
		"redirect to a host that fails": {
			path: "/away", origin: fileOrigin{head: 500, get: 500},
			requests: 2, refused: true, text: "redirected /away to cdn.example, which answered 500: internal",
		},
		"redirect to a host that hangs": {
			path: "/away", origin: fileOrigin{head: noResponse, get: noResponse},
			requests: 2, refused: true, text: "redirected /away to cdn.example, which did not respond",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				answer, err := NewClient(tt.origin.transport(t), Policy{}).Check(t.Context(), "https://a.example"+tt.path)
				if tt.fails {
					assert.Error(t, err)
				} else {
					assert.NoError(t, err)
				}

				assert.Equal(t, tt.requests, tt.origin.requests, "requests for the file")
				assert.Equal(t, tt.served, answer.Served(), "whether the file is served")
				assert.Equal(t, tt.missing, answer.Missing(), "whether the file is missing")
				assert.Equal(t, tt.refused, answer.Refused(), "whether the origin refuses")
				assert.Equal(t, tt.wait, answer.Wait, "wait before the next request")
				assert.Regexp(t, "^"+regexp.QuoteMeta(tt.text), answer.Describe(tt.path), "description")
			})
		})
	}
}

func TestFormsOfRetryAfter(t *testing.T) {
	for text, want := range map[string]time.Duration{
		" 7 ": 7 * time.Second, "1800000009": 9 * time.Second, "1.5s": 1500 * time.Millisecond, "5\xb5s": 5 * time.Microsecond,
		"Fri, 15 Jan 2027 08:01:00 GMT": time.Minute, "99999999999999999999": 1 << 62, "soon": 0, "": 0,
	} {
		got, ok := ParseRetryAfter(text, time.Unix(1800000000, 0))
		assert.Equal(t, want, got, "wait for %q", text)
		assert.Equal(t, want != 0, ok, "whether %q is valid", text)
	}
}

func TestProblemsOfOriginsAreTold(t *testing.T) {
	pool := New(Options{})
	pool.Watch([]string{"up.example", "shaky.example"})
	refusal := Refusal{PackageID: "p", Origin: "http://full.example", Answer: "answered 429", Retry: time.Unix(1800000000, 0)}
	pool.SetFileChecks(FileChecks{Refusals: []Refusal{refusal}})
	pool.Failed("shaky.example", errOriginDown)
	for range failuresToDown {
		pool.Failed("down.example", errOriginDown)
	}

	for _, tt := range []struct {
		packageID, origin string
		problem           string
		responds          bool
	}{
		{packageID: "p", origin: "http://Full.example:80", problem: "answered 429"},
		{packageID: "other", origin: "http://full.example"},
		{packageID: "p", origin: "full.example"},
		{packageID: "p", origin: "down.example", problem: "is down (down)"},
		{packageID: "p", origin: "shaky.example"},
		{packageID: "p", origin: "up.example", responds: true},
	} {
		assert.Equal(t, tt.problem, pool.Problem(tt.packageID, tt.origin), "problem of package %s at %s", tt.packageID, tt.origin)
		assert.Equal(t, tt.responds, pool.Responds(tt.origin), "whether %s responds", tt.origin)
	}

	assert.Equal(t, Health{Host: refusal.Origin, Up: true, Refusals: []Refusal{refusal}}, pool.Health()[1], "health of the refusing origin")
	assert.Equal(t, "full.example answered 429; retried at 08:00 UTC", refusal.String(), "text of the refusal")
}

func TestRedirectThatMayNotBeFollowedIsNoRefusal(t *testing.T) {
	for cause, want := range map[error]bool{ErrTimeout: true, ErrPrivateAddress: false, ErrUnresolved: false} {
		client := NewClient(roundTripFunc(func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == "cdn.example" {
				return nil, &url.Error{Err: cause}
			}
			return &http.Response{StatusCode: http.StatusFound, Header: http.Header{"Location": {"https://cdn.example/"}}, Body: http.NoBody, Request: r}, nil
		}), Policy{})
		a, err := client.Check(t.Context(), "https://a.example/")
		require.NoError(t, err, "%v", cause)
		assert.ErrorIs(t, a.RedirectErr, cause)
		assert.Equal(t, Answer{Host: "cdn.example", Silent: want, RedirectErr: a.RedirectErr}, a, "%v: answer", cause)
		assert.Equal(t, want, a.Refused(), "%v: whether the origin refuses", cause)
	}
}
