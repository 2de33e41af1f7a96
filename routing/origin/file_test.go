package origin

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnswersToRequestsForFiles(t *testing.T) {
	const limit = ": rate limit or quota exceeded"
	for _, tt := range []struct {
		path         string // at /away and /here, a redirect leads to the response
		head, get    int    // 0: it hangs
		header, body string
		want, text   string // requests, what the answer means, and its wait
	}{
		{"/f", 200, 500, "", "", "1 served 0s", "answered 200 to /f: ok"},
		{"/f", 405, 206, "", "", "2 served 0s", "answered 206"},
		{"/f", 403, 416, "", "", "2 served 0s", "answered 416"},
		{"/f", 0, 200, "", "", "2 served 0s", "answered 200"},
		{"/f", 404, 404, "", "quota", "2 missing 0s", "answered 404 to /f: not found"},
		{"/f", 410, 410, "", "", "2 missing 0s", "answered 410"},
		{"/f", 403, 403, "", "<Code>AccessDenied</Code>", "2 0s", "answered 403 to /f: forbidden"},
		{"/f", 403, 403, "", "download_cap_exceeded", "2 refused 0s", "answered 403 to /f" + limit},
		{"/f", 403, 403, "Retry-After 90", "", "2 refused 1m30s", "answered 403 to /f" + limit},
		{"/f", 403, 403, "X-Ratelimit-Remaining 0 X-Ratelimit-Reset 1800000060", "", "2 refused 1m0s", "answered 403 to /f" + limit},
		{"/f", 402, 402, "X-Ratelimit-Remaining 1 X-Ratelimit-Reset 1800000060", "", "2 refused 0s", "answered 402 to /f" + limit},
		{"/f", 429, 200, "Retry-After 1700000000", "", "1 refused 0s", "answered 429 to /f" + limit},
		{"/f", 503, 503, "Retry-After 2m", "", "2 refused 2m0s", "answered 503 to /f: service unavailable"},
		{"/f", 404, 404, "Retry-After 90", "", "2 missing 0s", "answered 404"},
		{"/f", 0, 0, "", "", "2 error 0s", ""},
		{"/here", 200, 200, "", "", "1 served 0s", "answered 200 to /here"},
		{"/away", 500, 500, "", "", "2 refused 0s", "redirected /away to cdn.example, which answered 500: internal"},
		{"/away", 0, 0, "", "", "2 refused 0s", "redirected /away to cdn.example, which did not respond"},
	} {
		synctest.Test(t, func(t *testing.T) {
			requests := 0
			a, err := RequestFile(t.Context(), roundTripFunc(func(r *http.Request) (*http.Response, error) {
				w, status := httptest.NewRecorder(), map[string]int{"HEAD ": tt.head, "GET bytes=0-0": tt.get}[r.Method+" "+r.Header.Get("Range")]
				w.Header().Set("Date", time.Unix(1800000000, 0).UTC().Format(http.TimeFormat))
				for field := range slices.Chunk(strings.Fields(tt.header), 2) {
					w.Header().Set(field[0], field[1])
				}
				if r.Header.Get("Dnt") != "1" {
					t.Error("another gateway would count the request")
				}
				if to := map[string]string{"/here": "/f", "/away": "https://cdn.example/f"}[r.URL.Path]; to != "" {
					http.Redirect(w, r, to, http.StatusFound)
				} else if requests++; status == 0 {
					<-r.Context().Done()
					return nil, r.Context().Err()
				} else {
					w.WriteHeader(status)
					w.WriteString(tt.body)
				}
				resp := w.Result()
				resp.Request = r
				return resp, nil
			}), "https://a.example"+tt.path)
			got := fmt.Sprint(requests, " ")
			for word, is := range map[string]bool{"served ": a.Served(), "missing ": a.Missing(), "refused ": a.Refused(), "error ": err != nil} {
				if is {
					got += word
				}
			}
			if got += a.Wait.String(); got != tt.want || !strings.HasPrefix(a.Describe(tt.path), tt.text) {
				t.Errorf("%+v: got %s, %s", tt, got, a.Describe(tt.path))
			}
		})
	}
}

func TestFormsOfRetryAfter(t *testing.T) {
	for text, want := range map[string]time.Duration{
		" 7 ": 7 * time.Second, "1800000009": 9 * time.Second, "1.5s": 1500 * time.Millisecond, "5\xb5s": 5 * time.Microsecond,
		"Fri, 15 Jan 2027 08:01:00 GMT": time.Minute, "99999999999999999999": 1 << 62, "soon": 0, "": 0,
	} {
		if got, ok := ParseRetryAfter(text, time.Unix(1800000000, 0)); got != want || ok != (want != 0) {
			t.Errorf("%q: got %s, %v; want %s", text, got, ok, want)
		}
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
	for asked, want := range map[[2]string]string{
		{"p", "http://Full.example:80"}: "answered 429", {"other", "http://full.example"}: "", {"p", "full.example"}: "",
		{"p", "down.example"}: "is down (down)", {"p", "shaky.example"}: "", {"p", "up.example"}: "",
	} {
		if got := pool.Problem(asked[0], asked[1]); got != want || pool.Responds(asked[1]) != (asked[1] == "up.example") {
			t.Errorf("%s: got %q, want %q; responds: %v", asked, got, want, pool.Responds(asked[1]))
		}
	}
	if got, want := pool.Health()[1], (Health{Host: refusal.Origin, Up: true, Refusals: []Refusal{refusal}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := refusal.String(); got != "full.example answered 429; retried at 08:00 UTC" {
		t.Errorf("got %q", got)
	}
}

func TestRedirectThatMayNotBeFollowedIsNoRefusal(t *testing.T) {
	for cause, want := range map[error]bool{ErrTimeout: true, ErrPrivateAddress: false, ErrUnresolved: false} {
		a, err := RequestFile(t.Context(), roundTripFunc(func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == "cdn.example" {
				return nil, &url.Error{Err: cause}
			}
			return &http.Response{StatusCode: http.StatusFound, Header: http.Header{"Location": {"https://cdn.example/"}}, Body: http.NoBody, Request: r}, nil
		}), "https://a.example/")
		if a != (Answer{Host: "cdn.example", Silent: want}) || err != nil || a.Refused() != want {
			t.Errorf("%v: got %+v, %v", cause, a, err)
		}
	}
}
