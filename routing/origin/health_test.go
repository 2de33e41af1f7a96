package origin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var errBroken = errors.New("connection refused")

// down returns the hosts that are down.
func down(pool *Pool) (hosts []string) {
	for _, h := range pool.Health() {
		if !h.Up {
			hosts = append(hosts, h.Host)
		}
	}
	return hosts
}

// fail reports failures of a host.
func fail(pool *Pool, host string, times int) {
	for range times {
		pool.Failed(host, errBroken)
	}
}

// serveChecks checks the watched hosts with a function, until the test ends or stop is called.
func serveChecks(t *testing.T, pool *Pool, check func(context.Context, *watch) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := pool.serve(ctx, check); !errors.Is(err, context.Canceled) {
			t.Errorf("serve returned %v, want context.Canceled", err)
		}
	})
	stop = func() { cancel(); serving.Wait() }
	t.Cleanup(stop)
	return stop
}

func TestRetryWindowsOfDownHostGrow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := New(Options{})
		const host = "files.example"
		fail(pool, host, failuresToDown)
		for _, window := range []time.Duration{10, 20, 40, 80, 120, 120} {
			window *= time.Second
			if pool.Up(host) {
				t.Fatal("up during its retry window")
			}
			pool.Failed(host, errBroken) // failures of earlier requests don't extend the window
			time.Sleep(window - time.Millisecond)
			if pool.Up(host) {
				t.Fatalf("up before the end of the %v window", window)
			}
			time.Sleep(time.Millisecond)
			if !pool.Up(host) {
				t.Fatalf("not retried after the %v window", window)
			}
			if pool.Up(host) {
				t.Fatal("retried by two requests at once")
			}
			pool.Failed(host, errBroken) // the retry failed
		}
		time.Sleep(longestWindow)
		if !pool.Up(host) {
			t.Fatal("not retried")
		}
		pool.Succeeded(host)
		for range 2 {
			if !pool.Up(host) {
				t.Error("down after a success")
			}
		}
		fail(pool, host, failuresToDown)
		time.Sleep(firstWindow)
		if !pool.Up(host) {
			t.Error("the next outage does not start with the first window")
		}
	})
}

func TestRetryWithoutResultIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := New(Options{})
		fail(pool, "files.example", failuresToDown)
		time.Sleep(firstWindow)
		for range 5 {
			if !pool.Up("files.example") {
				t.Fatal("not retried again")
			}
			if pool.Up("files.example") {
				t.Fatal("retried by two requests at once")
			}
			time.Sleep(retryEvery)
		}
	})
}

func TestSuccessResetsFailures(t *testing.T) {
	pool := New(Options{})
	for range 5 {
		fail(pool, "files.example", failuresToDown-1)
		pool.Succeeded("files.example")
	}
	if !pool.Up("files.example") {
		t.Error("down after failures that were not consecutive")
	}
}

func TestLocalErrorsAreNoFailures(t *testing.T) {
	pool := New(Options{})
	for _, err := range []error{context.Canceled, ErrPrivateAddress, ErrScheme, fmt.Errorf("get: %w", context.Canceled)} {
		for range failuresToDown {
			pool.Failed("files.example", err)
		}
		if !pool.Up("files.example") {
			t.Errorf("down after %v", err)
		}
	}
}

func TestHostNamesAreNormalized(t *testing.T) {
	servers := [][]string{ // each with all its names
		{"files.example", "Files.Example:443", "https://files.example", "HTTPS://files.example:443"},
		{"http://files.example", "HTTP://FILES.example:80"},
		{"files.example:80", "https://files.example:80"}, // HTTPS on port 80
		{"http://files.example:443"},
		{"files.example:8443"},
		{"other.example"},
	}
	for i, broken := range servers {
		for _, name := range broken {
			pool := New(Options{})
			fail(pool, name, failuresToDown)
			for j, names := range servers {
				for _, other := range names {
					if got := pool.Up(other); got != (i != j) {
						t.Errorf("with %s down: Up(%s) = %v", name, other, got)
					}
				}
			}
		}
	}
}

func TestNumberOfTrackedHostsIsLimited(t *testing.T) {
	pool := New(Options{})
	for i := range maxTroubled + 100 {
		pool.Failed(fmt.Sprintf("host%d.example", i), errBroken)
	}
	if n := len(pool.health.troubled); n != maxTroubled {
		t.Errorf("%d hosts are tracked, want %d", n, maxTroubled)
	}
}

func TestUpDoesNotAllocate(t *testing.T) {
	pool := New(Options{})
	fail(pool, "down.example", failuresToDown)
	for _, host := range []string{"down.example", "down.example:443", "http://up.example:80"} {
		if n := testing.AllocsPerRun(100, func() { pool.Up(host) }); n != 0 {
			t.Errorf("Up(%s) allocates %v times, want none", host, n)
		}
	}
}

// This test is for the race detector.
func TestConcurrentHealth(t *testing.T) {
	pool := New(Options{})
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			host := fmt.Sprintf("host%d.example", i%3)
			for range 200 {
				fail(pool, host, failuresToDown)
				pool.Up(host)
				down(pool)
				pool.Succeeded(host)
			}
		})
	}
	wg.Wait()
}

func TestServeChecksWatchedHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := New(Options{})
		var mu sync.Mutex
		broken := map[string]bool{"b.example": true}
		checks := map[string]int{}
		check := func(_ context.Context, w *watch) error {
			time.Sleep(10 * time.Millisecond)
			mu.Lock()
			defer mu.Unlock()
			checks[w.host]++
			if broken[w.host] {
				return errBroken
			}
			return nil
		}
		serveChecks(t, pool, check)

		pool.Watch([]string{"a.example", "https://b.example"})
		time.Sleep(time.Minute)

		mu.Lock()
		assert.GreaterOrEqual(t, checks["a.example"], 6, "checks per minute of a host that is up")
		assert.LessOrEqual(t, checks["a.example"], 7, "checks per minute of a host that is up")
		assert.GreaterOrEqual(t, checks["b.example"], 28, "checks per minute of a host that is down")
		assert.LessOrEqual(t, checks["b.example"], 31, "checks per minute of a host that is down")
		broken = map[string]bool{"a.example": true}
		mu.Unlock()

		assert.True(t, pool.Up("a.example"), "the working host must be up")
		assert.False(t, pool.Up("b.example"), "the failing host must be down")

		// A failing host is down after its next check and two rechecks. A working one is up after
		// the next check.
		time.Sleep(pool.opts.CheckInterval + 2*recheckInterval + time.Second)
		assert.False(t, pool.Up("a.example"), "the host that began to fail must be down")
		assert.True(t, pool.Up("b.example"), "the host that recovered must be up")

		// A host that is no longer watched isn't checked.
		pool.Watch([]string{"b.example"})
		time.Sleep(time.Second)
		mu.Lock()
		before := checks["a.example"]
		mu.Unlock()
		time.Sleep(time.Minute)
		mu.Lock()
		if checks["a.example"] != before {
			t.Error("a was checked after it was removed")
		}
		mu.Unlock()
	})
}

func TestConcurrentChecksAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := New(Options{})
		var mu sync.Mutex
		running, most, total := 0, 0, 0
		var hosts []string
		for i := range 100 {
			hosts = append(hosts, fmt.Sprintf("host%d.example", i))
		}
		pool.Watch(hosts)
		stop := serveChecks(t, pool, func(ctx context.Context, _ *watch) error {
			mu.Lock()
			running++
			total++
			most = max(most, running)
			mu.Unlock()
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
			mu.Lock()
			running--
			mu.Unlock()
			return ctx.Err()
		})
		time.Sleep(8 * time.Second)
		stop() // serve waits for the checks in progress

		mu.Lock()
		defer mu.Unlock()
		assert.Equal(t, checksAtOnce, most, "most checks at once")
		assert.GreaterOrEqual(t, total, 100, "checks in total")
		assert.Zero(t, running, "checks still running after the stop")

		if len(down(pool)) != 0 {
			t.Errorf("hosts down after cancelled checks: %v", down(pool))
		}
	})
}

func TestWatchesKeepTheirSchedule(t *testing.T) {
	now := time.Now()
	first := rewatch(nil, []string{"a.example", "http://b.example:8080"}, now)

	w := first["http://b.example:8080"]
	assert.Equal(t, "b.example:8080", w.host, "watched host")
	assert.Equal(t, []string{"http"}, w.schemes, "watched schemes")

	second := rewatch(first, []string{"a.example"}, now.Add(time.Hour))
	if second["a.example"] != first["a.example"] {
		t.Error("the watch of a was replaced")
	}

	assert.True(t, first["http://b.example:8080"].dropped, "the watch of b must be dropped")
	assert.False(t, first["a.example"].dropped, "the watch of a must stay")
}

// The front page of a registry may work while its API doesn't.
func TestCheckRequestsPathOfWatchedURL(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v2/" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	pool := New(Options{AllowPrivate: true})
	defer pool.CloseIdle()
	entry := server.URL + "/v2/"
	pool.Watch([]string{entry})
	if !pool.watched.has(server.URL) {
		t.Error("the host is not watched")
	}

	known := pool.Health()
	require.Len(t, known, 1, "known hosts")
	assert.Equal(t, server.URL, known[0].Host, "name of the known host")

	w := rewatch(nil, []string{entry}, time.Now())[entry]
	if w.origin != server.URL {
		t.Errorf("got origin %q, want %s", w.origin, server.URL)
	}
	if err := pool.check(t.Context(), w); err == nil {
		t.Error("the check did not request /v2/")
	}
}

func BenchmarkUp(b *testing.B) {
	pool := New(Options{})
	b.Run("none-down", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			pool.Up("files.example")
		}
	})
	for i := range 1000 {
		fail(pool, fmt.Sprintf("host%d.example", i), failuresToDown)
	}
	b.Run("1000-down", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			pool.Up("host500.example")
		}
	})
}

func TestHealth(t *testing.T) {
	pool := New(Options{})
	pool.Watch([]string{"https://a.example", "http://b.example:80"})
	fail(pool, "http://b.example", failuresToDown)
	fail(pool, "c.example", 1)
	var got []string
	for _, h := range pool.Health() {
		assert.Equal(t, h.Failures < failuresToDown, h.Up, "Up must agree with Failures: %+v", h)
		assert.Equal(t, h.Failures > 0, h.Error != "", "Error must be set exactly if there are failures: %+v", h)
		assert.Equal(t, h.Failures == 0, h.Since.IsZero(), "Since must be zero exactly if there are no failures: %+v", h)

		got = append(got, fmt.Sprintf("%s up=%t checked=%t failures=%d", h.Host, h.Up, h.Checked, h.Failures))
	}
	want := []string{
		"a.example up=true checked=true failures=0",
		"c.example up=true checked=false failures=1",
		"http://b.example up=false checked=true failures=3",
	}
	if !slices.Equal(got, want) {
		t.Errorf("health of the origins: got %q, want %q", got, want)
	}
}

func TestFrontPageMayFailWhileFilesAreServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := New(Options{})
		serveChecks(t, pool, func(context.Context, *watch) error { return statusError(http.StatusServiceUnavailable) })
		const files, registry = "https://files.example", "https://registry.example/v2/"
		pool.SetFileChecks(FileChecks{Origins: []string{"files.example", "registry.example"}})
		pool.Watch([]string{files, registry})
		time.Sleep(time.Minute)
		if got := down(pool); !slices.Equal(got, []string{"registry.example"}) {
			t.Errorf("got down hosts %q, want registry.example", got)
		}
		if at := <-pool.Suspects(); at != "files.example" {
			t.Errorf("got suspect %s, want files.example", at)
		}

		pool.SetFileChecks(FileChecks{Origins: []string{"files.example"}, Refusals: []Refusal{{PackageID: "p", Origin: "files.example", Status: 503}}})
		assert.False(t, pool.Serves("p", files), "the refused package must not be served")
		assert.True(t, pool.Serves("q", files), "another package must be served at the same origin")
		assert.True(t, pool.Serves("p", "http://files.example"), "the refused package must be served at another origin")

		time.Sleep(time.Minute)
		if pool.Up(files) {
			t.Error("origin is up although its front page and files fail")
		}
	})
}

func TestDownWatchedOriginGetsNoClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := New(Options{})
		var works atomic.Bool
		serveChecks(t, pool, func(context.Context, *watch) error {
			if works.Load() {
				return nil
			}
			return ErrTimeout
		})
		const mirror = "https://mirror.example"
		pool.Watch([]string{mirror})
		time.Sleep(time.Minute)
		for range 600 {
			if pool.Up(mirror) {
				t.Fatal("a client was sent to the origin that is down")
			}
			time.Sleep(time.Second)
		}
		works.Store(true)
		time.Sleep(time.Minute)
		if !pool.Up(mirror) {
			t.Error("the origin is not used after it is up again")
		}
	})
}

func TestOutagesOfSeveralHostsAreKeptApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool, began := New(Options{}), time.Now()
		fail(pool, "a.example", failuresToDown)
		fail(pool, "b.example", failuresToDown)
		fail(pool, "c.example", failuresToDown)
		time.Sleep(time.Second)
		pool.Failed("a.example", ErrTimeout)
		pool.Succeeded("https://B.example")

		want := Health{Host: "a.example", Failures: failuresToDown + 1, Since: began, Last: time.Now(), Error: ErrTimeout.Error()}
		assert.Equal(t, want, pool.Health()[0], "health of a.example")
		assert.False(t, pool.Up("a.example"), "a.example must stay down")
		assert.True(t, pool.Up("b.example"), "b.example must be up after its success")
		assert.Equal(t, 2, pool.health.countDown(), "hosts that are down (a and c)")
	})
}

func TestCheckOfAHostThatIsNoLongerWatchedDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := New(Options{})
		serveChecks(t, pool, func(context.Context, *watch) error {
			time.Sleep(time.Second)
			return errBroken
		})
		pool.Watch([]string{"a.example"})
		synctest.Wait()
		pool.Watch(nil)
		time.Sleep(time.Minute)
		assert.Empty(t, pool.Health(), "known hosts")
	})
}

func TestFilesDecideOnlyAboutErrorPages(t *testing.T) {
	pool, w := New(Options{}), &watch{origin: "https://files.example", path: "/"}
	if pool.filesDecide(&watch{path: "/"}, statusError(500)) {
		t.Error("files decide before any was requested")
	}
	<-pool.Suspects()
	pool.SetFileChecks(FileChecks{Origins: []string{"files.example"}})
	for i, step := range []struct {
		err      error
		decide   bool
		suspects int
	}{
		{err: ErrTimeout, decide: false, suspects: 0},
		{err: statusError(500), decide: true, suspects: 1},
		{err: statusError(503), decide: true, suspects: 1},
		{err: nil, decide: false, suspects: 2},
	} {
		assert.Equal(t, step.decide, pool.filesDecide(w, step.err), "step %d (error %v): whether files decide", i, step.err)
		assert.Len(t, pool.Suspects(), step.suspects, "step %d (error %v): suspects", i, step.err)
	}
}
