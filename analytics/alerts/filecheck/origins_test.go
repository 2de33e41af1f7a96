package filecheck

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/origin"
)

// testOrigins is an [origins] with its own clock and a test server.
type testOrigins struct {
	*origins
	t        *testing.T
	now      time.Time
	server   *httptest.Server
	answer   http.HandlerFunc
	requests []string // paths of requests; a HEAD and the GET that follows count once
}

func newTestOrigins(t *testing.T) *testOrigins {
	o := &testOrigins{t: t, now: time.Date(2026, 12, 15, 17, 0, 0, 0, time.UTC)}
	o.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n := len(o.requests); r.Method != http.MethodGet || n == 0 || o.requests[n-1] != r.URL.Path {
			o.requests = append(o.requests, r.URL.Path)
		}
		o.answer(w, r)
	}))
	t.Cleanup(o.server.Close)
	pool := origin.New(origin.Options{AllowPrivate: true})
	t.Cleanup(pool.CloseIdle)
	store := catalog.NewStore()
	o.origins = newOrigins(&Options{View: store.View, Origins: pool, Logger: slog.New(slog.DiscardHandler)})
	return o
}

// fileSet returns a file set with files of a package on the server.
func (o *testOrigins) fileSet(packageID string, paths ...string) *fileSet {
	s := &fileSet{packageID: packageID, origin: o.server.URL, failover: true}
	for _, path := range paths {
		s.files = append(s.files, o.server.URL+path)
	}
	return s
}

// after sets the clock forward and sends the requests that become due.
func (o *testOrigins) after(d time.Duration) {
	for end := o.now.Add(d); !o.now.After(end); o.now = o.now.Add(time.Second) {
		for s := o.due(o.now); s != nil; s = o.due(o.now) {
			if o.answered(o.request(o.t.Context(), s)(), o.now) {
				o.share()
			}
		}
	}
}

// serves checks whether clients of a package are redirected to the server.
func (o *testOrigins) serves(packageID string, want bool) {
	o.t.Helper()
	if o.pool.Serves(packageID, o.server.URL) != want {
		o.t.Errorf("at %s: Serves(%s) is not %t: %+v", o.now.Format(time.TimeOnly), packageID, want, o.pool.FileChecks().Refusals)
	}
}

// respond returns a handler that sends a status, a body, and headers given as pairs.
func respond(status int, body string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for i := 0; i < len(headers); i += 2 {
			w.Header().Set(headers[i], headers[i+1])
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

func TestOriginThatRefusesAFileIsAvoided(t *testing.T) {
	for name, answer := range map[string]http.HandlerFunc{
		"payment required": respond(402, ""),
		"rate limit":       respond(429, ""),
		"unavailable":      respond(503, "<Error><Code>SlowDown</Code></Error>"),
		"Backblaze B2":     respond(403, `{"code": "download_cap_exceeded", "message": "Cannot download file, download cap exceeded.", "status": 403}`),
		"GitHub":           respond(403, "", "X-Ratelimit-Remaining", "0"),
		"Google Cloud":     respond(403, "<Error><Code>UserProjectAccountProblem</Code></Error>"),
		"jsDelivr":         respond(403, "Package size exceeded the configured limit of 50 MB."),
		"error after a redirect": func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/cdn" {
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			http.Redirect(w, r, "/cdn", http.StatusFound)
		},
		"redirect to an unreachable host": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://127.0.0.1:1/signed?token=x", http.StatusFound)
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := newTestOrigins(t)
			o.answer = respond(200, "")
			o.update([]*fileSet{o.fileSet("p", "/1.2/linux.tgz"), o.fileSet("q", "/other")}, o.now)
			o.after(time.Minute)
			o.serves("p", true)
			o.answer = func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/other" {
					answer(w, r)
				}
			}
			o.after(originInterval + time.Minute)
			o.serves("p", false)
			o.serves("q", true)

			list := o.pool.FileChecks().Refusals
			require.Len(t, list, 1, "refusals")
			assert.Contains(t, list[0].Answer, "/1.2/linux.tgz", "answer in the refusal")
			assert.NotContains(t, list[0].Answer, "token", "answer in the refusal")

			o.answer = respond(200, "")
			o.after(longestPause)
			o.serves("p", true)
		})
	}
}

func TestMirrorIsAvoidedUntilItHasTheFiles(t *testing.T) {
	o := newTestOrigins(t)
	missing := "/1.3/linux.tgz"
	o.answer = func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == missing {
			w.WriteHeader(http.StatusNotFound)
		}
	}
	mirror := o.fileSet("p", "/1.2/linux.tgz", "/1.3/linux.tgz")
	mirror.mirror, mirror.others = true, [][]string{{o.server.URL + "/general/1.2"}, {o.server.URL + "/general/1.3"}}
	o.update([]*fileSet{mirror, o.fileSet("q", "/1.3/linux.tgz")}, o.now)
	o.after(3 * originInterval)
	o.serves("p", false)
	o.serves("q", true)
	// The next leader can't reach the general origin.
	o.fileSets = map[fileSetKey]*fileSet{}
	mirror = o.fileSet("p", "/1.2/linux.tgz", "/1.3/linux.tgz")
	mirror.mirror, mirror.others = true, [][]string{{"http://127.0.0.1:1/"}, {"http://127.0.0.1:1/"}}
	o.update([]*fileSet{mirror}, o.now)
	o.after(originInterval)
	o.serves("p", false)
	missing = ""
	o.after(originInterval)
	o.serves("p", true)
}

func TestMirrorWithoutAFileIsAvoidedAfterTheStart(t *testing.T) {
	o := newTestOrigins(t)
	o.answer = func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/1.3.tgz" {
			w.WriteHeader(http.StatusNotFound)
		}
	}
	tc := newTestChecker(t)
	tc.answer = respond(200, "")
	tc.apply(catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "rocket", Type: catalog.File, Routes: []catalog.Route{{
		ID: "r", Kind: catalog.CatchAllRoute, IncomingPath: "/dl/*", OutgoingURL: new(tc.origin.URL + "/*"), CreatedAt: tc.now,
		Mirrors: []catalog.Mirror{{For: []string{"DE"}, Origin: o.server.URL + "/*"}},
	}}}})
	tc.redirects = []report.Redirect{{PackageID: "p", Path: "/dl/1.2.tgz", Domain: domain}, {PackageID: "p", Path: "/dl/1.3.tgz", Domain: domain}}
	require.NoError(t, tc.update(t.Context(), tc.now))
	o.update(tc.fileSets(t.Context()), o.now)
	o.after(hostInterval)
	o.serves("p", false)
}

func TestOriginIsAvoidedIfAFailoverHasItsFiles(t *testing.T) {
	having := func(paths string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if !strings.Contains(paths, r.URL.Path) {
				w.WriteHeader(http.StatusNotFound)
			}
		}
	}
	for name, tt := range map[string]struct {
		first, failover string
		serves          bool
	}{
		"all files are gone":         {"", "/1.2.tgz /1.3.tgz", false},
		"one file is gone":           {"/1.2.tgz", "/1.2.tgz /1.3.tgz", false},
		"one file is nowhere":        {"", "/1.3.tgz", false},
		"all files are nowhere":      {"", "", true},
		"the failover is an archive": {"/1.3.tgz", "/1.2.tgz", true},
	} {
		t.Run(name, func(t *testing.T) {
			o, tc := newTestOrigins(t), newTestChecker(t)
			o.answer, tc.answer = having(tt.first), having(tt.failover)
			tc.apply(catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "rocket", Type: catalog.File, Routes: []catalog.Route{{
				ID: "r", Kind: catalog.CatchAllRoute, IncomingPath: "/dl/*", OutgoingURL: new(o.server.URL + "/*"), CreatedAt: tc.now,
				FailoverOrigins: []string{tc.origin.URL + "/*"},
			}}}})
			tc.redirects = []report.Redirect{{PackageID: "p", Path: "/dl/1.2.tgz", Domain: domain}, {PackageID: "p", Path: "/dl/1.3.tgz", Domain: domain}}
			require.NoError(t, tc.update(t.Context(), tc.now))
			o.update(tc.fileSets(t.Context()), o.now)
			o.after(hostInterval)
			o.serves("p", tt.serves)
			if !o.pool.Serves("p", tc.origin.URL) {
				t.Error("the last origin is avoided")
			}
			o.answer = respond(200, "")
			o.after(originInterval)
			o.serves("p", true)
		})
	}
}

func TestOriginIsKeptAfterOtherErrors(t *testing.T) {
	for name, answer := range map[string]http.HandlerFunc{
		"private bucket": respond(403, "<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>"),
		"missing file":   respond(404, ""),
		"unauthorized":   respond(401, ""),
		"only GET works": func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodHead {
				w.WriteHeader(http.StatusInternalServerError)
			}
		},
		"error for one of two files": func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/1.2/linux.tgz" {
				w.WriteHeader(http.StatusInternalServerError)
			}
		},
		"endless redirects": func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.Path, http.StatusFound) },
	} {
		t.Run(name, func(t *testing.T) {
			o := newTestOrigins(t)
			o.answer = answer
			o.update([]*fileSet{o.fileSet("p", "/1.2/linux.tgz", "/1.2/mac.tgz")}, o.now)
			for range 60 {
				o.after(time.Minute)
				o.serves("p", true)
			}
			if n := len(o.requests); name != "endless redirects" && n > 100 {
				t.Errorf("%d requests in an hour, want at most 100", n)
			}
		})
	}
}

func TestRetryAfterAppliesToOnePackage(t *testing.T) {
	o := newTestOrigins(t)
	o.answer = respond(429, "", "Retry-After", "1200")
	o.update([]*fileSet{o.fileSet("p", "/a"), o.fileSet("q", "/b")}, o.now)
	o.after(hostInterval)
	o.serves("p", false)
	o.serves("q", false)
	o.after(19 * time.Minute)
	if len(o.requests) != 2 {
		t.Errorf("got requests %q, want one for each package", o.requests)
	}
	list := o.pool.FileChecks().Refusals
	require.Len(t, list, 2, "refusals")
	require.Regexp(t, `: rate limit or quota exceeded; retried at 17:20 UTC$`, list[0].String(), "first refusal")

	o.answer = respond(200, "")
	o.after(2 * time.Minute)
	o.serves("p", true)
	o.serves("q", true)
}

func TestRequestRatePerHostIsLimited(t *testing.T) {
	o := newTestOrigins(t)
	for name, answer := range map[string]http.HandlerFunc{"serves": respond(200, ""), "refuses": respond(429, "")} {
		o.answer, o.requests = answer, nil
		var list []*fileSet
		for i := range 200 {
			list = append(list, o.fileSet(fmt.Sprint(name, i), fmt.Sprint("/", i)))
		}
		o.update(list, o.now)
		o.after(time.Hour)
		n := len(o.requests)
		assert.GreaterOrEqual(t, n, 300, "requests in an hour to a host that %s", name)
		assert.LessOrEqual(t, n, 361, "requests in an hour to a host that %s", name)
	}
}

func TestPausesGrowWithRepeatedFailures(t *testing.T) {
	o := newTestOrigins(t)
	o.update([]*fileSet{o.fileSet("p", "/a")}, o.now)
	var pauses []time.Duration
	for range 4 {
		o.answer = respond(429, "")
		for o.pool.Serves("p", o.server.URL) {
			o.after(0)
		}
		start := o.now
		o.answer = respond(200, "")
		for !o.pool.Serves("p", o.server.URL) {
			o.after(0)
		}
		pauses = append(pauses, o.now.Sub(start).Round(firstPause))
	}
	if want := []time.Duration{firstPause, 2 * firstPause, 4 * firstPause, 8 * firstPause}; !slices.Equal(pauses, want) {
		t.Errorf("the origin was avoided for %v, want %v", pauses, want)
	}
}

func TestRefusalsSurviveAChangeOfTheLeader(t *testing.T) {
	o := newTestOrigins(t)
	o.answer = respond(503, "")
	o.update([]*fileSet{o.fileSet("p", "/a")}, o.now)
	o.after(time.Minute)
	o.serves("p", false)
	o.origins = newOrigins(&Options{View: o.view, Origins: o.pool, Logger: o.logger})
	o.update([]*fileSet{o.fileSet("p", "/a")}, o.now)
	o.serves("p", false)
	o.answer = respond(200, "")
	o.after(time.Minute)
	o.serves("p", true)
}

func TestLongestPauses(t *testing.T) {
	for want, answer := range map[time.Duration]http.HandlerFunc{
		originInterval: respond(503, ""), longestPause: respond(429, ""), longestWait: respond(429, "", "Retry-After", "86400"),
	} {
		o := newTestOrigins(t)
		o.answer = answer
		s := o.fileSet("p", "/a")
		o.update([]*fileSet{s}, o.now)
		var pause time.Duration
		for range 12 {
			o.answered(o.request(t.Context(), s)(), o.now)
			pause, o.now = s.next.Sub(o.now), s.next
		}
		if pause != want {
			t.Errorf("got a pause of %s, want %s", pause, want)
		}
		// After it has served for a while, the pauses begin again.
		o.answer = respond(200, "")
		o.after(stable + 2*originInterval)
		if s.pause != 0 {
			t.Errorf("the pause of %s is kept", s.pause)
		}
	}
}

func TestRunPublishesRefusals(t *testing.T) {
	tc := newTestChecker(t, "/dl/*", "/*")
	tc.answer = respond(429, "")
	tc.redirects = []report.Redirect{{PackageID: "p", Path: "/dl/a", Domain: domain}}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- tc.Run(ctx, 0) }()

	testwait.Until(t, "a published refusal", func() bool { return len(tc.opts.Origins.FileChecks().Refusals) > 0 })

	cancel()
	assert.ErrorIs(t, <-ended, context.Canceled)
}

func TestRefusalsAreConfirmedAndKeptAcrossUpdates(t *testing.T) {
	for _, tt := range []struct {
		answer http.HandlerFunc
		paths  []string // requested until it is a refusal
		status int
		pause  time.Duration
	}{
		{answer: respond(429, ""), paths: []string{"/a"}, status: 429, pause: firstPause},
		{answer: respond(503, "", "Retry-After", "90"), paths: []string{"/a"}, status: 503, pause: 90 * time.Second},
		{answer: respond(500, ""), paths: []string{"/a", "/b", "/c"}, status: 500, pause: firstPause},
		{answer: respond(403, "", "X-Ratelimit-Remaining", "0"), paths: []string{"/a", "/b", "/c"}, status: 403, pause: firstPause},
	} {
		o := newTestOrigins(t)
		o.answer = tt.answer
		update := func() { o.update([]*fileSet{o.fileSet("p", "/a?key=1", "/b?key=1", "/c?key=1")}, o.now) }
		start, last := o.now, len(tt.paths)-1
		for range 10 {
			update()
			o.after(0)
		}
		list := o.pool.FileChecks().Refusals
		require.Len(t, list, 1, "status %d: refusals after the requests %q", tt.status, o.requests)
		require.Equal(t, tt.paths, o.requests, "status %d: requests", tt.status)

		want := origin.Refusal{
			PackageID: "p", Origin: o.server.URL, Path: tt.paths[last], Status: tt.status, Answer: list[0].Answer,
			Failover: true, Since: start, Retry: start.Add(time.Duration(last)*confirmPause + tt.pause),
		}
		assert.Equal(t, want, list[0], "status %d: refusal", tt.status)
		assert.NotContains(t, want.Answer, "key", "status %d: answer in the refusal", tt.status)

		// The next leader inherits the refusal, but only for the same package and origin.
		o.fileSets = nil
		o.update([]*fileSet{o.fileSet("q", "/a"), {packageID: "p", origin: "other.test", files: []string{"https://other.test/a"}}}, o.now)
		if list := o.pool.FileChecks().Refusals; len(list) > 0 {
			t.Errorf("got refusals %+v of others", list)
		}
	}
}
