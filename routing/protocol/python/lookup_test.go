package python

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
)

// index is a package index whose response can be changed.
type index struct {
	mu          sync.Mutex
	page        string        // HTML; "": 404
	status      int           // if not zero, returned instead of the page
	delay       time.Duration // before the response
	requests    int
	conditional int // requests with If-None-Match
}

func (x *index) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.requests++
	select {
	case <-time.After(x.delay):
	case <-r.Context().Done():
		return
	}
	tag := fmt.Sprintf("%q", x.page)
	if r.Header.Get("If-None-Match") != "" {
		x.conditional++
	}
	switch {
	case x.status != 0:
		w.WriteHeader(x.status)
	case x.page == "":
		http.NotFound(w, r)
	case r.Header.Get("If-None-Match") == tag:
		w.WriteHeader(http.StatusNotModified)
	default:
		w.Header().Set("Content-Type", "text/html")
		w.Header().Set("Etag", tag)
		_, _ = w.Write([]byte(x.page))
	}
}

func (x *index) set(f func(*index)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f(x)
}

// wantRequests checks how many requests the index has got in all.
func (x *index) wantRequests(t *testing.T, when string, want int) {
	t.Helper()
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.requests != want {
		t.Errorf("%s: got %d requests, want %d", when, x.requests, want)
	}
}

// downHosts implements Origins. Hosts whose value is true are down.
type downHosts map[string]*atomic.Bool

func (d downHosts) Up(host string) bool { return d[host] == nil || !d[host].Load() }

const (
	pageA = `<a href="x-1.0.tar.gz">x</a>`
	pageB = `<a href="x-1.0.tar.gz">x</a><a href="x-2.0.tar.gz">x</a>`
)

func xProject(more ...string) *catalog.PythonProject {
	p := &catalog.PythonProject{Project: "x", RepositoryURL: "https://one.example/simple/"}
	p.FailoverIndexes = more
	return p
}

// get requests the page of x. It returns the status, whether the page is marked as stale,
// and whether it has release 2.0.
func get(h *Handler, host projects) (status int, stale, hasRelease2 bool) {
	resp := doGet(h, host, "/simple/x/")
	var b bytes.Buffer
	_, _ = b.ReadFrom(resp.Body)
	return resp.StatusCode, strings.HasPrefix(resp.Header.Get("Warning"), "110 "), strings.Contains(b.String(), "x-2.0.tar.gz")
}

func TestExpiredPagesAreRequestedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &index{page: pageA}
		h := newHandler(t, Options{Transport: origins{"one.example": x.ServeHTTP}, TTL: time.Minute})
		host := hostWith(xProject())
		for range 3 {
			get(h, host)
		}
		x.wantRequests(t, "fresh page", 1)
		time.Sleep(59 * time.Second)
		get(h, host)
		x.wantRequests(t, "before the TTL ends", 1)
		time.Sleep(time.Second)
		status, stale, hasRelease2 := get(h, host)
		assert.Equal(t, 200, status, "unchanged page: status")
		assert.False(t, stale, "unchanged page: whether the page is marked as stale")
		assert.False(t, hasRelease2, "unchanged page: whether the page lists release 2.0")

		x.wantRequests(t, "after the TTL", 2)
		if x.conditional != 1 {
			t.Errorf("got %d conditional requests, want 1", x.conditional)
		}
		get(h, host) // a 304 restarts the TTL
		x.wantRequests(t, "after a 304", 2)
		x.set(func(x *index) { x.page = pageB })
		time.Sleep(time.Minute)
		_, stale, hasRelease2 = get(h, host)
		assert.False(t, stale, "changed page: whether the page is marked as stale")
		assert.True(t, hasRelease2, "changed page: whether the page lists release 2.0")
	})
}

func TestStalePagesAreServedWhileOriginIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &index{page: pageA}
		down := downHosts{"one.example": new(atomic.Bool)}
		h := newHandler(t, Options{Transport: origins{"one.example": x.ServeHTTP}, TTL: time.Minute, Origins: down})
		host := hostWith(xProject())
		get(h, host)
		time.Sleep(2 * time.Minute)
		x.set(func(x *index) { x.status, x.page = 500, pageB })
		resp := doGet(h, host, "/simple/x/")
		assert.Equal(t, 200, resp.StatusCode, "status of a stale page")
		assert.Equal(t, `110 tallygate "Response is Stale"`, resp.Header.Get("Warning"), "Warning of a stale page")
		assert.Equal(t, "120", resp.Header.Get("Age"), "Age of a stale page")
		assert.Equal(t, "no-cache", resp.Header.Get("Cache-Control"), "Cache-Control of a stale page")

		var n recorder
		resp = do(h, host, &n, "GET", "/simple/x/x-1.0.tar.gz")
		assert.Equal(t, 302, resp.StatusCode, "file of a stale page: status")
		assert.NotEmpty(t, resp.Header.Get("Warning"), "file of a stale page: Warning")

		events := n.all()
		require.Len(t, events, 1, "events")
		assert.Equal(t, event.BinaryDownload, events[0].Type, "Type of the event")

		x.wantRequests(t, "failing origin", 2)
		time.Sleep(retryAfter)
		get(h, host)
		x.wantRequests(t, "after the pause", 3)
		down["one.example"].Store(true)
		time.Sleep(time.Minute)
		status, stale, _ := get(h, host)
		assert.Equal(t, 200, status, "origin known to be down: status")
		assert.True(t, stale, "origin known to be down: whether the page is marked as stale")

		x.wantRequests(t, "origin known to be down", 3)
		down["one.example"].Store(false)
		x.set(func(x *index) { x.status = 0 })
		time.Sleep(retryAfter)
		status, stale, hasRelease2 := get(h, host)
		assert.Equal(t, 200, status, "origin up again: status")
		assert.False(t, stale, "origin up again: whether the page is marked as stale")
		assert.True(t, hasRelease2, "origin up again: whether the page lists release 2.0")
	})
}

func TestDownOriginWithoutCachedPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &index{status: 502}
		down := downHosts{"one.example": new(atomic.Bool)}
		down["one.example"].Store(true)
		h := newHandler(t, Options{Transport: origins{"one.example": x.ServeHTTP}, Origins: down})
		host := hostWith(xProject())
		for _, path := range []string{"/simple/x/", "/simple/x/x-1.0.tar.gz"} {
			var n recorder
			resp := do(h, host, &n, "GET", path)
			assert.Equal(t, 503, resp.StatusCode, "%s: status", path)
			assert.Equal(t, "5", resp.Header.Get("Retry-After"), "%s: Retry-After", path)

			events := n.all()
			require.Len(t, events, 1, "%s: events", path)
			assert.Equal(t, event.Failed, events[0].Uncounted, "%s: Uncounted of the event", path)
			assert.Equal(t, "one.example", events[0].OriginHost, "%s: OriginHost of the event", path)
		}
		x.wantRequests(t, "no cached page, although the origin is known to be down", 1)
		x.set(func(x *index) { x.status, x.page = 0, pageA })
		time.Sleep(retryAfter)
		if status, _, _ := get(h, host); status != 200 {
			t.Errorf("origin up again: got status %d, want 200", status)
		}
	})
}

func TestStalePageIsServedWhileOriginIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &index{page: pageA}
		h := newHandler(t, Options{Transport: origins{"one.example": x.ServeHTTP}, TTL: time.Minute})
		host := hostWith(xProject())
		get(h, host)
		time.Sleep(time.Minute)
		x.set(func(x *index) { x.delay, x.page = 10*time.Second, pageB })
		start := time.Now()
		status, stale, hasRelease2 := get(h, host)
		assert.Equal(t, 200, status, "slow origin: status")
		assert.True(t, stale, "slow origin: whether the page is marked as stale")
		assert.False(t, hasRelease2, "slow origin: whether the page lists release 2.0")
		assert.Equal(t, refreshWait, time.Since(start), "slow origin: time waited")

		time.Sleep(10 * time.Second)
		_, stale, hasRelease2 = get(h, host)
		assert.False(t, stale, "after the fetch: whether the page is marked as stale")
		assert.True(t, hasRelease2, "after the fetch: whether the page lists release 2.0")
	})
}

func TestWaitingClientsShareOneFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &index{page: pageA, delay: 3 * time.Second}
		h := newHandler(t, Options{Transport: origins{"one.example": x.ServeHTTP}})
		host := hostWith(xProject())

		// The client that started the fetch disconnects.
		ctx, disconnect := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() {
			w := httptest.NewRecorder()
			h.serve(w, httptest.NewRequest("GET", "/simple/x/", nil).WithContext(ctx), host, new(recorder).recordOf(nil))
		})
		synctest.Wait()
		disconnect()
		for range 20 {
			wg.Go(func() {
				if status, _, _ := get(h, host); status != 200 {
					t.Errorf("got status %d, want 200", status)
				}
			})
		}
		wg.Wait()
		x.wantRequests(t, "many clients", 1)
	})
}

func TestCloseCancelsFetches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &index{page: pageA, delay: time.Hour}
		h := New(Options{Transport: origins{"one.example": x.ServeHTTP}})
		host := hostWith(xProject())
		var wg sync.WaitGroup
		wg.Go(func() {
			if status, _, _ := get(h, host); status != 503 {
				t.Errorf("waiting client: got status %d, want 503", status)
			}
		})
		synctest.Wait()
		start := time.Now()
		_ = h.Close()
		wg.Wait()
		status, _, _ := get(h, host)
		assert.Equal(t, 503, status, "after Close: status")
		assert.Zero(t, time.Since(start), "after Close: time waited")
	})
}

func TestFailoverToAnotherIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one, two := &index{page: pageA}, &index{page: pageB}
		down := downHosts{"one.example": new(atomic.Bool)}
		h := newHandler(t, Options{Transport: origins{"one.example": one.ServeHTTP, "two.example": two.ServeHTTP}, TTL: time.Minute, Origins: down})
		host := hostWith(xProject("https://two.example/mirror/"))
		download := func() (string, string) {
			var n recorder
			do(h, host, &n, "GET", "/simple/x/")
			resp := do(h, host, &n, "GET", "/simple/x/x-1.0.tar.gz")
			events := n.all()
			require.Len(t, events, 2, "events")
			require.Equal(t, events[0].OriginHost, events[1].OriginHost, "the file must have the same origin as the page")
			return events[0].OriginHost, resp.Header.Get("Location")
		}

		originHost, location := download()
		assert.Equal(t, "one.example", originHost, "both up: origin")
		assert.Equal(t, "https://one.example/simple/x/x-1.0.tar.gz", location, "both up: location")

		down["one.example"].Store(true)
		originHost, location = download()
		assert.Equal(t, "two.example", originHost, "first index down, page still fresh: origin")
		assert.Equal(t, "https://two.example/mirror/x/x-1.0.tar.gz", location, "first index down, page still fresh: location")

		down["one.example"].Store(false)
		time.Sleep(time.Minute)
		if host, _ := download(); host != "one.example" {
			t.Errorf("first index up again: got %s", host)
		}
		one.set(func(x *index) { x.status = 500 }) // not known to be down yet
		time.Sleep(time.Minute)
		if host, _ := download(); host != "two.example" {
			t.Errorf("first index failing: got %s", host)
		}
		one.set(func(x *index) { x.status, x.page = 0, "" })
		time.Sleep(time.Minute)
		if status, _, _ := get(h, host); status != 404 {
			t.Errorf("removed from the first index: got status %d, want 404", status)
		}
	})
}

// Two indexes may use the same ETag for different pages.
func TestFailoverIndexIsNotAskedWithTheValidatorsOfAnother(t *testing.T) {
	serve := func(page string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			w.Header().Set("Etag", `"1"`)
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader(page))
		}
	}
	down := downHosts{"one.example": new(atomic.Bool)}
	h := newHandler(t, Options{Transport: origins{"one.example": serve(pageA), "two.example": serve(pageB)}, Origins: down})
	host := hostWith(xProject("https://two.example/mirror/"))
	get(h, host)
	down["one.example"].Store(true)
	if got := doGet(h, host, "/simple/x/x-1.0.tar.gz").Header.Get("Location"); got != "https://two.example/mirror/x/x-1.0.tar.gz" {
		t.Errorf("got %q, want the file of the second index", got)
	}
}

func TestNotFoundFromFailoverIndexKeepsStalePage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one, two := &index{page: pageA}, &index{}
		h := newHandler(t, Options{Transport: origins{"one.example": one.ServeHTTP, "two.example": two.ServeHTTP}, TTL: time.Minute})
		host := hostWith(xProject("https://two.example/simple/"))
		get(h, host)
		one.set(func(x *index) { x.status = 500 })
		time.Sleep(time.Minute)
		status, stale, _ := get(h, host)
		assert.Equal(t, 200, status, "status")
		assert.True(t, stale, "whether the page is marked as stale")

		fresh := newHandler(t, Options{Transport: origins{"one.example": one.ServeHTTP, "two.example": two.ServeHTTP}})
		if status, _, _ := get(fresh, host); status != 503 {
			t.Errorf("without a cached page: got status %d, want 503, so that installers don't try another index", status)
		}
	})
}

func TestFirstReleaseAppearsAfterMissingTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &index{}
		h := newHandler(t, Options{Transport: origins{"one.example": x.ServeHTTP}, TTL: time.Hour})
		host := hostWith(xProject())
		if status, _, _ := get(h, host); status != 404 {
			t.Errorf("no release: got status %d, want 404", status)
		}
		x.set(func(x *index) { x.page = pageA })
		time.Sleep(missingTTL)
		if status, _, _ := get(h, host); status != 200 {
			t.Errorf("first release: got status %d, want 200", status)
		}
	})
}

func TestUnknownFileRefreshesThePage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &index{page: pageA}
		h := newHandler(t, Options{Transport: origins{"one.example": x.ServeHTTP}, TTL: time.Hour})
		host := hostWith(xProject())
		get(h, host)
		x.set(func(x *index) { x.page = pageB })
		time.Sleep(doubtAfter)
		if resp := doGet(h, host, "/simple/x/x-2.0.tar.gz"); resp.StatusCode != 302 {
			t.Errorf("got status %d for a new file, want 302", resp.StatusCode)
		}
		for range 10 { // unknown names don't cause a request each
			doGet(h, host, "/simple/x/x-3.0.tar.gz")
		}
		x.wantRequests(t, "unknown files", 2)
	})
}

func TestIndexResponses(t *testing.T) {
	zipped := func(text string) string {
		var b bytes.Buffer
		zw := gzip.NewWriter(&b)
		_, _ = zw.Write([]byte(text))
		_ = zw.Close()
		return b.String()
	}
	encoded := func(encoding, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Encoding", encoding)
			serveText("text/html", body)(w, r)
		}
	}
	redirect := func(to string, status int) http.HandlerFunc { return http.RedirectHandler(to, status).ServeHTTP }
	const html = "text/html; charset=UTF-8"
	for _, tt := range []struct {
		name     string
		handler  http.HandlerFunc
		location string // of x-1.0.tar.gz; "": an error
	}{
		{"HTML", serveText(html, pageA), "https://one.example/simple/x/x-1.0.tar.gz"},
		{"HTML type of the API", serveText("application/vnd.pypi.simple.v1+html", pageA), "https://one.example/simple/x/x-1.0.tar.gz"},
		{"plain JSON", serveText("application/json", `{"meta":{"api-version":"1.0"},"files":[{"filename":"x-1.0.tar.gz","url":"/f/x-1.0.tar.gz"}]}`), "https://one.example/f/x-1.0.tar.gz"},
		{"compressed", encoded("gzip", zipped(pageA)), "https://one.example/simple/x/x-1.0.tar.gz"},
		{"not compressed as declared", encoded("gzip", pageA), ""},
		{"unknown encoding", encoded("br", pageA), ""},
		{"unsupported type", serveText("text/plain", pageA), ""},
		{"no type", serveText("", pageA), ""},
		{"newer major version", serveText(html, `<meta name="pypi:repository-version" content="2.0">`+pageA), ""},
		{"too large", serveText(html, pageA+strings.Repeat(" ", origin.MaxBody)), ""},
		{"too large when decompressed", encoded("gzip", zipped(pageA+strings.Repeat(" ", origin.MaxBody))), ""},
		{"unclosed tag", serveText(html, `<a href="`+strings.Repeat("x", 2*maxToken)), ""},
		{"redirect", redirect("https://two.example/moved/x/", 301), "https://two.example/moved/x/x-1.0.tar.gz"},
		{"redirect to HTTP", redirect("http://two.example/x/", 302), ""},
		{"redirect loop", redirect("/simple/x/", 302), ""},
		{"redirect to a local file", redirect("file:///etc/passwd", 302), ""},
		{"forbidden", func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(403) }, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newHandler(t, Options{Transport: origins{"one.example": tt.handler, "two.example": serveText(html, pageA)}})
			resp := doGet(h, hostWith(xProject()), "/simple/x/x-1.0.tar.gz")
			if got := resp.Header.Get("Location"); got != tt.location {
				t.Errorf("got status %d to %q, want %q", resp.StatusCode, got, tt.location)
			}
			failure := http.StatusServiceUnavailable
			if strings.HasPrefix(tt.name, "too large") {
				failure = http.StatusBadGateway
			}
			if tt.location == "" && resp.StatusCode != failure {
				t.Errorf("got status %d, want %d", resp.StatusCode, failure)
			}
		})
	}
}

func TestPlainHTTPMustBeAllowed(t *testing.T) {
	for allowed, want := range map[bool]int{true: 200, false: 503} {
		h := newHandler(t, Options{Transport: origins{"one.example": (&index{page: pageA}).ServeHTTP}})
		p := &catalog.PythonProject{Project: "x", RepositoryURL: "http://one.example/simple/", PlainHTTP: allowed}
		if status, _, _ := get(h, hostWith(p)); status != want {
			t.Errorf("PlainHTTP %v: got status %d, want %d", allowed, status, want)
		}
	}
}

func TestCacheSizeIsLimited(t *testing.T) {
	page := serveText("text/html", manyLinks(200))
	const limit = 1 << 20
	h := newHandler(t, Options{Transport: origins{"one.example": page}, CacheBytes: limit})
	var all []*catalog.PythonProject
	for i := range 100 {
		all = append(all, &catalog.PythonProject{Project: fmt.Sprint("p", i), RepositoryURL: "https://one.example/"})
	}
	host := hostWith(all...)
	for _, p := range all {
		for _, accept := range []string{"text/html", jsonType} {
			if resp := doGet(h, host, "/simple/"+p.Project+"/", "Accept: "+accept); resp.StatusCode != 200 {
				t.Fatalf("got status %d, want 200", resp.StatusCode)
			}
		}
		if n, _ := h.cache.Size(); n > limit {
			t.Fatalf("cache has %d bytes, want at most %d", n, limit)
		}
	}
	bytes, pages := h.cache.Size()
	assert.GreaterOrEqual(t, pages, 2, "cached pages, with %d bytes", bytes)
	assert.NotEqual(t, len(all), pages, "all pages are still cached, with %d bytes", bytes)

	checkSize(t, h)

	small := newHandler(t, Options{Transport: origins{"one.example": page}, CacheBytes: 1})
	if resp := doGet(small, host, "/simple/p1/"); resp.StatusCode != 200 {
		t.Errorf("page larger than the cache: got status %d, want 200", resp.StatusCode)
	}
}

func TestCacheSizeAfterPackageChanges(t *testing.T) {
	h := newHandler(t, Options{})
	for i := range 5 * maxViews {
		p := &catalog.PythonProject{Project: "x", Files: []catalog.PythonFile{
			{FileName: fmt.Sprintf("x-%d.tar.gz", i), Version: fmt.Sprint(i), URL: "https://files.example/x"},
		}}
		doGet(h, hostWith(p), "/simple/x/")
		checkSize(t, h)
	}
	n, pages := h.cache.Size()
	assert.Equal(t, 1, pages, "cached pages")
	assert.LessOrEqual(t, n, int64(32<<10), "cached bytes")
}

// checkSize checks that the size of the cache is the sum of its entries.
func checkSize(t *testing.T, h *Handler) {
	t.Helper()
	bytes, _ := h.cache.Size()
	var sum int64
	for key, e := range h.cache.All {
		sum += int64(len(key)) + 512 + e.Value.bytes()
	}
	if sum != bytes {
		t.Errorf("cache has size %d, want %d", bytes, sum)
	}
}

func TestConcurrentRequests(t *testing.T) {
	h := newHandler(t, Options{Transport: origins{"one.example": serveText("text/html", manyLinks(20))}, TTL: time.Nanosecond, CacheBytes: 64 << 10})
	var all []*catalog.PythonProject
	for i := range 20 {
		all = append(all, &catalog.PythonProject{Project: fmt.Sprint("p", i), RepositoryURL: "https://one.example/"})
	}
	host := hostWith(all...)
	var wg sync.WaitGroup
	for g := range 8 {
		wg.Go(func() {
			for i := range 40 {
				path := fmt.Sprintf("/simple/p%d/", (i*7+g)%len(all))
				if resp := doGet(h, host, path); resp.StatusCode != 200 {
					t.Errorf("%s: got status %d, want 200", path, resp.StatusCode)
				}
			}
		})
	}
	wg.Wait()
}

func TestMetrics(t *testing.T) {
	reg := prometheus.NewRegistry()
	var log bytes.Buffer
	x := &index{page: pageA}
	h := newHandler(t, Options{Transport: origins{"one.example": x.ServeHTTP}, Registerer: reg, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	host := hostWith(xProject())
	get(h, host)
	get(h, host)
	doGet(h, hostWith(&catalog.PythonProject{Project: "y", RepositoryURL: "https://none.example/"}), "/simple/y/")
	families, err := reg.Gather()
	require.NoError(t, err)
	got := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			name := family.GetName()
			for _, label := range m.GetLabel() {
				name += " " + label.GetValue()
			}
			got[name] = m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	cacheBytes, _ := h.cache.Size()
	for series, want := range map[string]float64{
		"tallygate_python_page_lookups_total fetched":   1,
		"tallygate_python_page_lookups_total fresh":     1,
		"tallygate_python_page_lookups_total failed":    1,
		"tallygate_python_page_lookups_total stale":     0,
		"tallygate_python_page_fetches_total changed":   1,
		"tallygate_python_page_fetches_total failed":    1,
		"tallygate_python_page_fetches_total missing":   0,
		"tallygate_python_page_fetches_total unchanged": 0,
		"tallygate_python_page_fetch_duration_seconds":  2,
		"tallygate_python_cache_pages":                  2,
		"tallygate_python_cache_bytes":                  float64(cacheBytes),
	} {
		if assert.Contains(t, got, series, "metrics") {
			assert.Equal(t, want, got[series], series)
		}
	}
	if !strings.Contains(log.String(), "origin=none.example") {
		t.Errorf("got log %q, want the failed origin", log.String())
	}
}

func TestCatalogFilesNeedNoIndex(t *testing.T) {
	h, n := newHandler(t, Options{Transport: origins{}}), &recorder{}
	host := hostWith(&catalog.PythonProject{
		Project: "skates", RepositoryURL: "https://index.example/simple/",
		Files: []catalog.PythonFile{{FileName: "skates-1.0.tar.gz", Version: "1.0", URL: "https://files.example/skates-1.0.tar.gz"}},
	})
	resp := do(h, host, n, "GET", "/simple/skates/skates-1.0.tar.gz")
	assert.Equal(t, http.StatusFound, resp.StatusCode, "index down: status")
	assert.Equal(t, "https://files.example/skates-1.0.tar.gz", resp.Header.Get("Location"), "index down: Location")

	events := n.all()
	require.Len(t, events, 1, "events")
	assert.Equal(t, "1.0", events[0].Version, "Version of the event")
	assert.True(t, events[0].Countable, "the download must count")

	if resp := do(h, host, n, "GET", "/simple/skates/skates-2.0.tar.gz"); resp.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("file of the index: got status %d, want 503", resp.StatusCode)
	}
}

func TestClientsGetThePageOfTheirMirror(t *testing.T) {
	general, mirror := &index{page: pageA}, &index{page: pageB}
	down := downHosts{"mirror.cn": new(atomic.Bool)}
	h := newHandler(t, Options{
		Transport: origins{"one.example": general.ServeHTTP, "mirror.cn": mirror.ServeHTTP}, Origins: down,
		Locate: func(r *http.Request) catalog.Place { return catalog.Place{Country: r.Header.Get("Country")} },
	})
	p := xProject()
	p.Mirrors = []catalog.Mirror{{For: []string{"CN"}, Origin: "https://mirror.cn/simple/"}}
	host := hostWith(p)
	check := func(country, target, want string) {
		t.Helper()
		resp := doGet(h, host, target, "Country: "+country)
		got := resp.Header.Get("Location")
		if got == "" {
			got = fmt.Sprint(resp.Header.Get("Cache-Control"), " ", strings.Count(read(t, resp), "<a "))
		}
		if got != want {
			t.Errorf("%s from %s: got %s, want %s", target, country, got, want)
		}
	}
	down["mirror.cn"].Store(true)
	check("CN", "/simple/x/x-1.0.tar.gz", "https://one.example/simple/x/x-1.0.tar.gz")
	down["mirror.cn"].Store(false)
	h.cache = newCache(1 << 20)
	for range 2 {
		check("CN", "/simple/x/", "private, max-age=60 2")
		check("DE", "/simple/x/", "private, max-age=60 1")
		check("CN", "/simple/x/x-1.0.tar.gz", "https://mirror.cn/simple/x/x-1.0.tar.gz")
		check("DE", "/simple/x/x-1.0.tar.gz", "https://one.example/simple/x/x-1.0.tar.gz")
	}
}
