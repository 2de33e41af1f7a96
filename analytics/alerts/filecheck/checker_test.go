package filecheck

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testChecker is a [Checker] with a file package whose origin is a test server.
type testChecker struct {
	t         *testing.T
	store     *catalog.Store
	table     *table.Table
	origin    *httptest.Server
	answer    http.HandlerFunc
	redirects []report.Redirect
	failures  []report.Failure
	events    []string
	now       time.Time
	*Checker
}

const domain = "acme.gateway.base.test"

func newTestChecker(t *testing.T, routes ...string) *testChecker {
	tc := &testChecker{t: t, store: catalog.NewStore(), now: time.Date(2026, 12, 15, 10, 0, 0, 0, time.UTC)}
	tc.origin = httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) { tc.answer(rw, r) }))
	t.Cleanup(tc.origin.Close)
	tc.apply(catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}})
	tc.route(tc.origin.URL, routes...)
	pool := origin.New(origin.Options{AllowPrivate: true})
	t.Cleanup(pool.CloseIdle)
	tc.Checker = New(Options{
		View: tc.store.View, Table: func() *table.Table { return tc.table }, Reports: tc.reports(), Recorder: tc,
		Origins: pool, Logger: slog.New(slog.DiscardHandler),
	})
	tc.hosts = map[string]*host{}
	return tc
}

func (tc *testChecker) apply(op catalog.Op) {
	tc.t.Helper()
	cmd := catalog.NewCommand(tc.now, catalog.Actor{Kind: "local", Operator: true}, op)
	result, _ := tc.store.Apply(cmd)
	require.NoError(tc.t, result.Err())
	var err error
	tc.table, err = table.Build(tc.store.View(), table.Options{BaseDomain: "base.test"})
	require.NoError(tc.t, err)
}

// route replaces the package's routes. paths has pairs of an incoming path and the path on the server.
func (tc *testChecker) route(server string, paths ...string) {
	tc.t.Helper()
	p := &catalog.Package{ID: "p", Owner: "acme", Name: "rocket", Type: catalog.File}
	for i := 0; i < len(paths); i += 2 {
		kind := catalog.TemplateRoute
		if strings.HasSuffix(paths[i], "*") {
			kind = catalog.CatchAllRoute
		}
		p.Routes = append(p.Routes, catalog.Route{ID: fmt.Sprint("r", i), Kind: kind, IncomingPath: paths[i], OutgoingURL: new(server + paths[i+1]), CreatedAt: tc.now})
	}
	tc.apply(catalog.Op{Package: p})
}

func (tc *testChecker) reports() *report.Client {
	return report.New(nil).
		Override(report.RedirectsKind, tc.readRedirects).
		Override(report.FailuresKind, tc.readFailures)
}

func (tc *testChecker) readRedirects(context.Context, report.Query, report.LimitArgs) ([]report.Redirect, error) {
	return tc.redirects, nil
}

func (tc *testChecker) readFailures(context.Context, report.Query, report.LimitArgs) ([]report.Failure, error) {
	return tc.failures, nil
}

func (tc *testChecker) Record(e *event.Event) {
	assert.Equal(tc.t, event.FileCheck, e.Type, "recorded Type")
	assert.Equal(tc.t, event.Check, e.Uncounted, "recorded Uncounted")
	assert.Equal(tc.t, "acme", e.Owner, "recorded Owner")
	assert.Equal(tc.t, "p", e.PackageID, "recorded PackageID")
	assert.Equal(tc.t, "rocket", e.Package, "recorded Package")
	assert.Equal(tc.t, string(catalog.File), e.PackageType, "recorded PackageType")
	assert.Equal(tc.t, domain, e.Domain, "recorded Domain")
	assert.Equal(tc.t, origin.CheckAgent, e.UserAgent, "recorded UserAgent")
	assert.Equal(tc.t, tc.now.String(), e.Time.String(), "recorded Time")
	if e.Status != 0 {
		assert.NotEmpty(tc.t, e.OriginHost, "origin that answered %d for %s", e.Status, e.Path)
	}

	since := ""
	for _, v := range e.Variables {
		since = " since " + v.Value
	}
	tc.events = append(tc.events, fmt.Sprint(e.Path, " ", e.Status, since))
}

// after sets the clock forward and runs all checks that become due.
func (tc *testChecker) after(d time.Duration) {
	tc.t.Helper()
	end := tc.now.Add(d)
	for ; !tc.now.After(end); tc.now = tc.now.Add(time.Minute) {
		require.NoError(tc.t, tc.update(tc.t.Context(), tc.now))
		for f := tc.due(tc.now); f != nil; f = tc.due(tc.now) {
			tc.check(tc.t.Context(), f, tc.now)
		}
	}
}

// recorded checks the events since the last call.
func (tc *testChecker) recorded(want ...string) {
	tc.t.Helper()
	if !slices.Equal(tc.events, want) {
		tc.t.Errorf("recorded %q, want %q", tc.events, want)
	}
	tc.events = nil
}

func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
}

func TestMissingFileIsRecordedUntilItExists(t *testing.T) {
	tc := newTestChecker(t, "/dl/{version}/{file}", "/releases/{version}/{file}")
	tc.redirects = []report.Redirect{{PackageID: "p", Path: "/dl/1.2/linux.tgz", Domain: domain, Variables: []string{"file", "version"}}}
	requests := 0
	tc.answer = func(rw http.ResponseWriter, r *http.Request) {
		if requests++; r.URL.String() != "/releases/1.2/linux.tgz" {
			t.Errorf("requested %s", r.URL)
		}
	}
	tc.after(3 * time.Hour)
	tc.recorded()
	if requests != 4 {
		t.Errorf("%d requests in 3 hours, want 4", requests)
	}
	tc.answer = status(404)
	tc.after(2 * time.Hour)
	tc.recorded("/dl/1.2/linux.tgz 404 since 2026-12-15 14:00:00")
	tc.after(6 * time.Hour)
	tc.recorded("/dl/1.2/linux.tgz 404 since 2026-12-15 14:00:00") // repeated, because pages only read one day
	tc.answer = status(503)
	tc.after(time.Hour)
	tc.recorded()
	tc.answer = status(200)
	tc.after(time.Hour)
	tc.recorded("/dl/1.2/linux.tgz 0")
}

func TestInconclusiveResponsesAreNotRecorded(t *testing.T) {
	const path = "/dl/1.2/linux.tgz"
	for name, tt := range map[string]struct {
		answer    http.HandlerFunc
		route     string
		path      string
		variables []string
	}{
		"unauthorized":   {answer: status(401)},
		"forbidden":      {answer: status(403)},
		"rate limit":     {answer: status(429)},
		"internal error": {answer: status(500)},
		"overloaded":     {answer: status(503)},
		"only GET works": {answer: func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodHead || r.Header.Get("Range") != "bytes=0-0" {
				w.WriteHeader(404)
			}
		}},
		"empty file": {answer: status(416)},
		"redirect to an unreachable server": {answer: func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://127.0.0.1:1/signed?token=x", http.StatusFound)
		}},
		"endless redirects":                 {answer: func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.Path, http.StatusFound) }},
		"URL that depends on the query":     {answer: status(404), variables: []string{"token"}},
		"path that scanners request":        {answer: status(404), route: "/*", path: "/wp-login.php"},
		"route that starts with a variable": {answer: status(404), route: "/{file}", path: "/admin"},
		"no route":                          {answer: status(404), path: "/other"},
	} {
		t.Run(name, func(t *testing.T) {
			if tt.route == "" {
				tt.route = "/dl/*"
			}
			if tt.path == "" {
				tt.path = path
			}
			out := "/"
			if strings.HasSuffix(tt.route, "*") {
				out = "/*"
			}
			tc := newTestChecker(t, tt.route, out)
			tc.answer = tt.answer
			tc.redirects = []report.Redirect{{PackageID: "p", Path: tt.path, Domain: domain, Variables: tt.variables}}
			tc.after(5 * time.Hour)
			tc.recorded()
		})
	}
}

func TestFilesOfInstallersAndAptAreChecked(t *testing.T) {
	tc := newTestChecker(t, "/dl/{version}/{file}", "/acme/rocket/releases/download/v{version}/{file}")
	withApt := *tc.store.View().Package("p")
	withApt.Apt = true
	tc.apply(catalog.Op{Package: &withApt})

	tc.redirects = []report.Redirect{{PackageID: "p", Path: "/dl/1.2/rocket.deb", Domain: domain, Variables: []string{"ci", "distro", "distro_version"}}}
	tc.answer = status(404)
	tc.after(time.Hour)
	tc.recorded("/dl/1.2/rocket.deb 404 since 2026-12-15 10:00:00")
}

func TestDeletedFileIsRecordedOnAnyRoute(t *testing.T) {
	tc := newTestChecker(t, "/*", "/*")
	tc.redirects = []report.Redirect{{PackageID: "p", Path: "/linux.tgz", Domain: domain}}
	tc.answer = status(200)
	tc.after(time.Minute)
	tc.answer = status(410)
	tc.after(2 * time.Hour)
	tc.recorded("/linux.tgz 410 since 2026-12-15 11:00:00")
}

func TestCorrectedRouteEndsAFailure(t *testing.T) {
	tc := newTestChecker(t, "/dl/*", "/old/*")
	tc.answer = func(rw http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/new/") {
			rw.WriteHeader(404)
		}
	}
	tc.failures = []report.Failure{
		{PackageID: "p", Origin: "ghcr.io", Status: 502}, // an image
		{PackageID: "p", Path: "/dl/a", Domain: domain, Status: 404, Since: tc.now.Add(-48 * time.Hour), Last: tc.now.Add(-7 * time.Hour)},
	}
	tc.after(0)
	tc.recorded("/dl/a 404 since 2026-12-13 10:00:00")
	tc.route(tc.origin.URL, "/dl/*", "/new/*")
	tc.after(0)
	tc.recorded("/dl/a 0")
	tc.after(0)
	tc.recorded() // the reports may not have the end yet
	tc.route(tc.origin.URL)
	tc.after(settled)
	tc.recorded("/dl/a 0") // the end was lost, and the route is gone
}

func TestUnreachableOrigin(t *testing.T) {
	serve := func(address string) *httptest.Server {
		l, err := net.Listen("tcp", address)
		require.NoError(t, err)
		s := &httptest.Server{Listener: l, Config: &http.Server{Handler: status(200)}}
		s.Start()
		t.Cleanup(s.Close)
		return s
	}
	a, b := serve("127.0.0.1:0"), serve("127.0.0.1:0")
	tc := newTestChecker(t)
	tc.route("http://", "/a/*", a.Listener.Addr().String()+"/*", "/b/*", b.Listener.Addr().String()+"/*", "/c/*", "127.0.0.1:1/*")
	for _, path := range []string{"/a/1", "/a/2", "/b/1", "/c/1"} {
		tc.redirects = append(tc.redirects, report.Redirect{PackageID: "p", Path: path, Domain: domain})
	}
	tc.after(time.Minute)
	a.Close()
	tc.after(2 * time.Hour)
	tc.recorded("/a/1 502 since 2026-12-15 11:00:00", "/a/2 502 since 2026-12-15 11:00:00")
	a = serve(a.Listener.Addr().String())
	tc.after(time.Hour)
	tc.recorded("/a/1 0", "/a/2 0")
	a.Close()
	b.Close()
	tc.after(5 * time.Hour)
	tc.recorded() // without any reachable origin, this node's network may be the problem
}

func TestOriginsThatLimitOrDontAnswerAreAskedLessOften(t *testing.T) {
	tc := newTestChecker(t, "/dl/*", "/*")
	tc.redirects = []report.Redirect{{PackageID: "p", Path: "/dl/a", Domain: domain}, {PackageID: "p", Path: "/dl/b", Domain: domain}}
	paths := map[string]bool{}
	tc.answer = func(w http.ResponseWriter, r *http.Request) {
		paths[r.URL.Path] = true
		w.WriteHeader(http.StatusTooManyRequests)
	}
	if tc.after(checkInterval - time.Minute); len(paths) != 1 {
		t.Errorf("requested %v within an hour after a 429", paths)
	}
	for failures := 1; failures < 20; failures++ {
		tc.recordNoResponse("silent.example", tc.now)
		if got, want := tc.hosts["silent.example"].next.Sub(tc.now), time.Duration(min(5*failures, 60))*time.Minute; got != want {
			t.Errorf("after %d failures: got a pause of %s, want %s", failures, got, want)
		}
	}
}

func TestSilentOriginFailsOnlyFilesWithoutAFailover(t *testing.T) {
	for _, pauses := range [][]time.Duration{{0, silenceToDown, 0}, {0, 0, silenceToDown - 1, 1}} {
		tc := newTestChecker(t)
		tc.files = []*file{
			{PackageID: "p", Path: "/only", Domain: domain, host: "a.test"},
			{PackageID: "p", Path: "/failover", Domain: domain, host: "a.test", failover: true},
			{PackageID: "deleted", Path: "/deleted", Domain: domain, host: "a.test"},
			{PackageID: "p", Path: "/elsewhere", Domain: domain, host: "b.test"},
		}
		tc.answered("a.test", tc.now)
		for _, pause := range pauses {
			tc.recorded()
			tc.now = tc.now.Add(pause)
			tc.recordNoResponse("a.test", tc.now)
		}
		tc.recorded("/only 502 since 2026-12-15 10:00:00")
		tc.answered("b.test", tc.now)
		tc.recorded()
		tc.answered("a.test", tc.now)
		tc.recorded("/only 0")
	}
}

func TestSingleMissesAreNotRecorded(t *testing.T) {
	tc := newTestChecker(t, "/dl/*", "/*")
	tc.redirects = []report.Redirect{{PackageID: "p", Path: "/dl/a", Domain: domain}}
	for _, code := range []int{404, 503, 404, 200, 404} {
		tc.answer = status(code)
		tc.after(0)
		tc.files[0].next = tc.now
	}
	tc.route(tc.origin.URL, "/dl/*", "/new/*")
	tc.after(0)
	tc.recorded()
	tc.after(0)
	tc.recorded("/dl/a 404 since 2026-12-15 10:05:00")
}

func TestWhichFilesAreRequestedWhere(t *testing.T) {
	tc := newTestChecker(t)
	tc.apply(catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "rocket", Type: catalog.File, Routes: []catalog.Route{{
		ID: "r", Kind: catalog.CatchAllRoute, IncomingPath: "/dl/*", OutgoingURL: new("https://a.test/*"), CreatedAt: tc.now,
		FailoverOrigins: []string{"https://b.test/*"}, Mirrors: []catalog.Mirror{{For: []string{"DE"}, Origin: "https://m.test/*"}},
	}}}})
	tc.redirects = []report.Redirect{{PackageID: "former", Path: "/dl/0", Domain: domain}}
	for _, name := range []string{strings.Repeat("x", maxPath), "1", "2", "3", "4", "5"} {
		tc.redirects = append(tc.redirects, report.Redirect{PackageID: "p", Path: "/dl/" + name, Domain: domain})
	}
	tc.failures = []report.Failure{{PackageID: "p", Path: "/dl/1", Domain: domain, Status: unavailable, Since: tc.now}}
	require.NoError(t, tc.update(t.Context(), tc.now))

	require.Len(t, tc.files, 7, "files to check")
	f := tc.files[2]
	assert.Equal(t, target{location: "https://a.test/1", host: "a.test", failover: true}, f.target, "target of the third file")
	assert.True(t, f.missing.IsZero(), "the third file counts as missing since %v", f.missing)

	var got []string
	for _, s := range tc.fileSets(t.Context()) {
		got = append(got, strings.ReplaceAll(fmt.Sprint(s.files, s.others[0], s.failover, s.mirror), "https://", ""))
	}
	if want := []string{
		"[a.test/1 a.test/2 a.test/3] [b.test/1] true false",
		"[b.test/1 b.test/2 b.test/3] [] true false",
		"[m.test/2 m.test/3 m.test/4] [a.test/2 b.test/2] true true",
	}; !slices.Equal(got, want) {
		t.Errorf("got file sets %q, want %q", got, want)
	}
}

func TestCountsEndsTheFailureOfAPrivateHost(t *testing.T) {
	tc := newTestChecker(t, "/dl/*", "/*")
	tc.answer = status(404)
	tc.failures = []report.Failure{{PackageID: "p", Path: "/dl/a", Domain: domain, Status: 404, Since: tc.now.Add(-time.Hour), Last: tc.now.Add(-time.Hour)}}
	tc.after(0)

	p := *tc.store.View().Package("p")
	p.Routes = slices.Clone(p.Routes)
	p.Routes[0].Counts = new(true)
	tc.apply(catalog.Op{Package: &p})
	tc.after(0)
	tc.recorded("/dl/a 0")
}
