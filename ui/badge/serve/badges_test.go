package serve

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/badge"
)

// fakeCatalog is a catalog with only packages.
type fakeCatalog []*catalog.Package

func (c fakeCatalog) Package(id string) *catalog.Package {
	for _, p := range c {
		if p.ID == id {
			return p
		}
	}
	return nil
}

func (c fakeCatalog) PackagesOf(string) iter.Seq[*catalog.Package] { return slices.Values(c) }

func (c fakeCatalog) PackageByName(owner string, typ catalog.PackageType, name string) *catalog.Package {
	for _, p := range c {
		if p.Owner == owner && p.Type == typ && p.Name == name {
			return p
		}
	}
	return nil
}

// PackageByFormerName pretends that each package had its name after the prefix "old-".
func (c fakeCatalog) PackageByFormerName(owner string, typ catalog.PackageType, name string) *catalog.Package {
	if current, ok := strings.CutPrefix(name, "old-"); ok {
		return c.PackageByName(owner, typ, current)
	}
	return nil
}

// fakeReports returns fixed counts or err. If block is set, queries wait until it is closed.
type fakeReports struct {
	mu        sync.Mutex
	downloads []int64 // of each month
	events    int64
	companies int64
	err       error
	block     chan struct{}
	asked     []report.Query
}

func (r *fakeReports) set(f func(r *fakeReports)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(r)
}

func (r *fakeReports) queries() []report.Query {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]report.Query(nil), r.asked...)
}

func (r *fakeReports) query(ctx context.Context, q report.Query) error {
	r.mu.Lock()
	r.asked = append(r.asked, q)
	block := r.block
	r.mu.Unlock()
	if block != nil {
		select {
		case <-block:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

func (r *fakeReports) client() *report.Client {
	return report.New(nil).
		Override(report.TotalsKind, r.readTotals).
		Override(report.SeriesKind, r.readSeries)
}

func (r *fakeReports) readTotals(ctx context.Context, q report.Query, _ report.NoArgs) (report.Totals, error) {
	err := r.query(ctx, q)
	return report.Totals{Companies: r.companies, Downloads: -1}, err
}

func (r *fakeReports) readSeries(ctx context.Context, q report.Query, _ report.StepArgs) (list []report.Point, err error) {
	if q.Measure == report.Events { // queried after the downloads
		return []report.Point{{Count: r.events}}, nil
	}
	err = r.query(ctx, q)
	for _, n := range r.downloads {
		list = append(list, report.Point{Count: n})
	}
	return list, err
}

var sample = fakeCatalog{
	{ID: "p1", Owner: "acme", Name: "tool", Type: catalog.Docker},
	{ID: "p2", Owner: "acme", Name: "tool", Type: catalog.Python},
	{ID: "p3", Owner: "acme", Name: "lib/with/slashes", Type: catalog.File},
	{ID: "p4", Owner: "acme", Name: "secret", Type: catalog.Docker, Image: &catalog.Image{ServeStored: true}},
	{ID: "any id/at all", Owner: "acme", Name: "äöü", Type: catalog.NPM},
}

// stopped returns badges of the sample that nothing refreshes.
func stopped(tb testing.TB, o Options) *Badges {
	tb.Helper()
	o.Catalog = func() Catalog { return sample }
	b, err := New(o)
	require.NoError(tb, err)
	return b
}

// start runs a [Badges] until the returned function is called. Call it inside synctest.Test, so
// that time only advances while all goroutines wait.
func start(t *testing.T, o Options) (*Badges, http.Handler, func()) {
	t.Helper()
	b := stopped(t, o)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = b.Serve(ctx) // returns the error of ctx
	}()
	mux := http.NewServeMux()
	b.Register(mux)
	return b, mux, func() {
		cancel()
		<-done
	}
}

func get(h http.Handler, url string, header ...string) *http.Response {
	r := httptest.NewRequest(http.MethodGet, url, nil)
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result()
}

func body(t testing.TB, r *http.Response) string {
	t.Helper()
	b, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	return string(b)
}

// title returns the text of a badge from its title element.
func title(t testing.TB, r *http.Response) string {
	t.Helper()
	var doc struct {
		Title string `xml:"title"`
	}
	require.NoError(t, xml.Unmarshal([]byte(body(t, r)), &doc))
	return doc.Title
}

// counterValue returns the value of a counter.
func counterValue(t *testing.T, c prometheus.Counter) float64 {
	t.Helper()
	var m dto.Metric
	require.NoError(t, c.Write(&m))
	return m.GetCounter().GetValue()
}

func TestBadgeURLs(t *testing.T) {
	for _, c := range []struct {
		name, url string
		status    int
		title     string
	}{
		{"downloads by id", "/package/installs-badge/p1", 200, "downloads: 1,234"},
		{"companies by id", "/package/company-badge/p1", 200, "companies: 7 last month"},
		{"downloads by name", "/installs-badge/acme/tool?package-type=python", 200, "downloads: 1,234"},
		{"companies by name", "/company-badge/acme/tool?package-type=docker", 200, "companies: 7 last month"},
		{"a name with slashes", "/installs-badge/acme/lib/with/slashes?package-type=file", 200, "downloads: 1,234"},
		{"a name with slashes, escaped", "/installs-badge/acme/lib%2Fwith%2Fslashes?package-type=file", 200, "downloads: 1,234"},
		{"an id of any characters", "/package/installs-badge/any%20id/at%20all", 200, "downloads: 1,234"},
		{"a name beyond ASCII", "/installs-badge/acme/%C3%A4%C3%B6%C3%BC?package-type=npm", 200, "downloads: 1,234"},
		{"a name without a type", "/installs-badge/acme/tool", 200, "downloads: 1,234"},
		{"the parameter in the spelling of shields.io", "/installs-badge/acme/tool?packageType=python", 200, "downloads: 1,234"},
		{"a private image by id", "/package/installs-badge/p4", 200, "downloads: 1,234"},
		{"a private image by name", "/installs-badge/acme/secret", 404, "404: package not found"},
		{"an unknown id", "/package/installs-badge/nope", 404, "404: package not found"},
		{"an unknown owner", "/company-badge/nobody/tool?package-type=docker", 404, "404: package not found"},
		{"a name of another type", "/company-badge/acme/tool?package-type=file", 404, "404: package not found"},
		{"an unknown type", "/company-badge/acme/tool?package-type=nonsense", 404, "404: package not found"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, h, stop := start(t, Options{Reports: (&fakeReports{downloads: []int64{1000, 0, 234}, companies: 7}).client()})
				defer stop()
				r := get(h, c.url)
				assert.Equal(t, c.status, r.StatusCode, "status")
				assert.Equal(t, "image/svg+xml;charset=utf-8", r.Header.Get("Content-Type"), "Content-Type")

				if got := title(t, r); got != c.title {
					t.Errorf("badge text %q, want %q", got, c.title)
				}
			})
		})
	}
}

func TestUnsupportedMethods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, h, stop := start(t, Options{Reports: new(fakeReports).client()})
		defer stop()
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/package/installs-badge/p1", nil))
		assert.Equal(t, http.StatusMethodNotAllowed, w.Code, "status")
		assert.Equal(t, "GET, HEAD", w.Header().Get("Allow"), "Allow")
	})
}

func TestParametersOfShieldsIO(t *testing.T) {
	logo := badge.Badge{}.Logo
	if l, ok := badge.FindLogo("docker"); ok {
		logo = l.URL("gold", badge.Plastic)
	}
	want := string(badge.Badge{
		Label: "downloads", Message: "5", Color: "critical", LabelColor: "#abc", Logo: logo, Style: badge.Plastic,
	}.SVG())
	for _, query := range []string{
		"color=critical&label-color=%23abc&logo=docker&logo-color=gold&style=plastic",
		"color=critical&labelColor=abc&logo=Docker&logoColor=gold&style=plastic",
		"color=critical&label-color=abc&labelColor=red&logo=docker&logo-color=gold&logoColor=red&style=plastic",
	} {
		synctest.Test(t, func(t *testing.T) {
			_, h, stop := start(t, Options{Reports: (&fakeReports{downloads: []int64{5}}).client()})
			defer stop()
			if got := body(t, get(h, "/package/installs-badge/p1?"+query)); got != want {
				t.Errorf("%s:\n got %s\nwant %s", query, got, want)
			}
		})
	}
}

func TestInvalidParametersAreIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, h, stop := start(t, Options{Reports: new(fakeReports).client()})
		defer stop()
		plain := body(t, get(h, "/package/installs-badge/p1"))
		for _, query := range []string{
			"style=nonsense", "color=nonsense", "logo=nonsense", "color=", "unknown=1", "color=" + strings.Repeat("0", 1000), "%zz", ";",
		} {
			if got := body(t, get(h, "/package/installs-badge/p1?"+query)); got != plain {
				t.Errorf("%s changes the badge: %s", query, got)
			}
		}
	})
}

func TestCacheHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := &fakeReports{downloads: []int64{5}}
		_, h, stop := start(t, Options{Reports: reports.client()})
		defer stop()
		const url = "/package/installs-badge/p1"
		first := get(h, url)
		tag := first.Header.Get("ETag")
		require.NotEmpty(t, tag, "ETag")
		require.Equal(t, cacheKnown, first.Header.Get("Cache-Control"), "Cache-Control")

		again := get(h, url, "If-None-Match", `"other", W/`+tag)
		assert.Equal(t, http.StatusNotModified, again.StatusCode, "known ETag: status")
		assert.Empty(t, body(t, again), "known ETag: body")
		assert.Equal(t, cacheKnown, again.Header.Get("Cache-Control"), "known ETag: Cache-Control")

		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodHead, url, nil))
		assert.Equal(t, 200, w.Code, "HEAD: status")
		assert.Zero(t, w.Body.Len(), "HEAD: bytes in the body")
		assert.Equal(t, tag, w.Header().Get("ETag"), "HEAD: ETag")
		assert.NotEmpty(t, w.Header().Get("Content-Length"), "HEAD: Content-Length")

		if other := get(h, url+"?style=social", "If-None-Match", tag); other.StatusCode != 200 {
			t.Errorf("another style has the same ETag")
		}
		reports.set(func(r *fakeReports) { r.downloads = []int64{6} })
		time.Sleep(6 * time.Minute)
		get(h, url) // starts a query
		synctest.Wait()
		if changed := get(h, url, "If-None-Match", tag); changed.StatusCode != 200 {
			t.Errorf("status %d after the count changed, want 200", changed.StatusCode)
		}

		r := get(h, "/package/installs-badge/nope")
		assert.Equal(t, cacheUnknown, r.Header.Get("Cache-Control"), "unknown package: Cache-Control")
		assert.Empty(t, r.Header.Get("ETag"), "unknown package: ETag")
	})
}

func TestSecurityHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, h, stop := start(t, Options{Reports: new(fakeReports).client()})
		defer stop()
		for _, url := range []string{"/package/installs-badge/p1", "/package/installs-badge/nope"} {
			header := get(h, url).Header
			assert.Contains(t, header.Get("Content-Security-Policy"), "sandbox", "%s: Content-Security-Policy", url)
			assert.Equal(t, "nosniff", header.Get("X-Content-Type-Options"), "%s: X-Content-Type-Options", url)
		}
	})
}

func TestCompanyBadgeCountsThePreviousMonth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := &fakeReports{companies: 7}
		_, h, stop := start(t, Options{Reports: reports.client()})
		defer stop()
		get(h, "/package/company-badge/p1") // synctest's clock begins on 2000-01-01
		queries := reports.queries()
		want := report.Query{
			PackageID: "p1",
			From:      time.Date(1999, 12, 1, 0, 0, 0, 0, time.UTC), To: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC),
		}
		require.Len(t, queries, 1, "queries")
		assert.Equal(t, want.PackageID, queries[0].PackageID, "queried package")
		assert.WithinDuration(t, want.From, queries[0].From, 0, "start of the period")
		assert.WithinDuration(t, want.To, queries[0].To, 0, "end of the period")

		if queries[0].Bots {
			t.Error("the query includes bots")
		}
	})
}

func TestDownloadBadgeIncludesEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, h, stop := start(t, Options{Reports: (&fakeReports{downloads: []int64{1, 2}, events: 4}).client()})
		defer stop()
		if got := title(t, get(h, "/package/installs-badge/p3")); got != "downloads: 7" {
			t.Errorf("badge text %q, want \"downloads: 7\"", got)
		}
	})
}

func TestDownloadsByPeopleOrAutomation(t *testing.T) {
	file := filepath.Join(t.TempDir(), "badges.json")
	for _, round := range []string{"counted", "read from the file"} {
		synctest.Test(t, func(t *testing.T) {
			reports := &fakeReports{downloads: []int64{5}, companies: 2}
			_, h, stop := start(t, Options{Reports: reports.client(), File: file})
			defer stop()
			for _, c := range []struct{ url, says, sender string }{
				{"/package/installs-badge/p1?sender=person", "downloads by people: 5", "person"},
				{"/installs-badge/acme/tool?sender=automation", "downloads by automation: 5", "automation"},
				{"/package/installs-badge/p1?sender=robots", "downloads: 5", ""},
				{"/package/company-badge/p1?sender=person", "companies: 2 last month", ""},
			} {
				if got := title(t, get(h, c.url)); got != c.says {
					t.Errorf("%s: %s has the text %q", round, c.url, got)
				}
				if round != "counted" {
					continue
				}
				var want []report.Filter
				if c.sender != "" {
					want = []report.Filter{{Dimension: report.BySender, Values: []string{c.sender}}}
				}
				queries := reports.queries()
				if got := queries[len(queries)-1].Filters; !reflect.DeepEqual(got, want) {
					t.Errorf("%s: filters %+v", c.url, got)
				}
			}
			if queries := reports.queries(); round != "counted" && len(queries) != 0 {
				t.Errorf("queried again: %+v", queries)
			}
		})
	}
}

func TestOldCountsAreRefreshed(t *testing.T) {
	for _, c := range []struct {
		name, url string
		wait      time.Duration
		asked     int
	}{
		{name: "downloads within minutes", url: "/package/installs-badge/p1", wait: 4 * time.Minute, asked: 1},
		{name: "downloads later", url: "/package/installs-badge/p1", wait: 6 * time.Minute, asked: 2},
		{name: "companies within the hour", url: "/package/company-badge/p1", wait: 59 * time.Minute, asked: 1},
		{name: "companies later", url: "/package/company-badge/p1", wait: 61 * time.Minute, asked: 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				reports := &fakeReports{}
				_, h, stop := start(t, Options{Reports: reports.client()})
				defer stop()
				get(h, c.url)
				time.Sleep(c.wait)
				for range 3 {
					get(h, c.url)
				}
				synctest.Wait()
				if n := len(reports.queries()); n != c.asked {
					t.Errorf("%d queries, want %d", n, c.asked)
				}
			})
		})
	}
}

func TestCompaniesAreRefreshedEachMonth(t *testing.T) {
	now := time.Date(2026, 5, 31, 23, 59, 0, 0, time.UTC)
	r := &reading{At: now}
	if !companies.fresh(r, now.Add(59*time.Second)) {
		t.Error("not fresh within the month")
	}
	if companies.fresh(r, now.Add(time.Minute)) {
		t.Error("fresh in the next month")
	}
	if !installs.fresh(r, now.Add(time.Minute)) {
		t.Error("downloads depend on the month")
	}
}

func TestLastCountIsShownWithoutAnalytics(t *testing.T) {
	file := filepath.Join(t.TempDir(), "badges.json")
	reports := &fakeReports{downloads: []int64{42}}
	away := func(r *fakeReports) { r.err = errors.New("away") }
	synctest.Test(t, func(t *testing.T) {
		b, h, stop := start(t, Options{Reports: reports.client(), File: file})
		get(h, "/package/installs-badge/p1")
		reports.set(away)
		for range 3 {
			time.Sleep(10 * time.Minute)
			r := get(h, "/package/installs-badge/p1")
			assert.Equal(t, 200, r.StatusCode, "status without analytics")
			assert.Equal(t, "downloads: 42", title(t, r), "badge text without analytics")
		}
		synctest.Wait()
		if n := counterValue(t, b.metrics.asked.WithLabelValues(resultFailed)); n != 3 {
			t.Errorf("%v failures counted, want 3", n)
		}
		stop()
	})
	synctest.Test(t, func(t *testing.T) {
		_, h, stop := start(t, Options{Reports: reports.client(), File: file})
		defer stop()
		r := get(h, "/package/installs-badge/p1")
		assert.Equal(t, "downloads: 42", title(t, r), "badge text after a restart")
		assert.Equal(t, cacheKnown, r.Header.Get("Cache-Control"), "Cache-Control after a restart")

		r = get(h, "/package/company-badge/p1")
		assert.Equal(t, 200, r.StatusCode, "unknown count: status")
		assert.Equal(t, "companies: unknown", title(t, r), "unknown count: badge text")
		assert.Equal(t, cacheUnknown, r.Header.Get("Cache-Control"), "unknown count: Cache-Control")
	})
}

func TestIncompleteCountsHaveAPlusSign(t *testing.T) {
	reports, partial := &fakeReports{downloads: []int64{42}}, atomic.Bool{}
	partial.Store(true)
	synctest.Test(t, func(t *testing.T) {
		_, h, stop := start(t, Options{Reports: reports.client(), Partial: partial.Load})
		defer stop()
		expect := func(want string) {
			t.Helper()
			get(h, "/package/installs-badge/p1") // starts a query
			synctest.Wait()
			if got := title(t, get(h, "/package/installs-badge/p1")); got != want {
				t.Errorf("%q, want %q", got, want)
			}
		}
		expect("downloads: 42+")
		reports.set(func(r *fakeReports) { r.downloads = []int64{45} })
		time.Sleep(time.Minute)
		expect("downloads: 45+")
		partial.Store(false)
		reports.set(func(r *fakeReports) { r.downloads = []int64{50} })
		time.Sleep(time.Minute)
		expect("downloads: 50")
		partial.Store(true)
		reports.set(func(r *fakeReports) { r.downloads = []int64{7} })
		time.Sleep(time.Hour)
		expect("downloads: 50") // older, but complete
	})
}

func TestFailedQueriesAreRepeatedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := &fakeReports{err: errors.New("away")}
		_, h, stop := start(t, Options{Reports: reports.client()})
		defer stop()
		for range 29 {
			get(h, "/package/installs-badge/p1")
			time.Sleep(time.Second)
		}
		if n := len(reports.queries()); n != 1 {
			t.Errorf("%d queries within 30 s, want 1", n)
		}
		reports.set(func(r *fakeReports) { r.err, r.downloads = nil, []int64{3} })
		time.Sleep(time.Second)
		get(h, "/package/installs-badge/p1")
		synctest.Wait()
		if got := title(t, get(h, "/package/installs-badge/p1")); got != "downloads: 3" {
			t.Errorf("badge text %q, want \"downloads: 3\"", got)
		}
	})
}

func TestConcurrentRequestsShareAQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := &fakeReports{downloads: []int64{3}, block: make(chan struct{})}
		_, h, stop := start(t, Options{Reports: reports.client(), FirstWait: time.Hour})
		defer stop()
		var wg sync.WaitGroup
		for range maxFirst {
			wg.Go(func() {
				if got := title(t, get(h, "/package/installs-badge/p1")); got != "downloads: 3" {
					t.Errorf("badge text %q, want \"downloads: 3\"", got)
				}
			})
		}
		synctest.Wait() // they all wait for the one query
		if got := title(t, get(h, "/package/installs-badge/p1")); got != "downloads: unknown" {
			t.Errorf("one more than the limit of waiting requests got %q, want \"downloads: unknown\"", got)
		}
		close(reports.block)
		wg.Wait()
		if n := len(reports.queries()); n != 1 {
			t.Errorf("%d queries, want 1", n)
		}
	})
}

func TestRequestsDoNotWaitForSlowAnalytics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := &fakeReports{block: make(chan struct{})}
		_, h, stop := start(t, Options{Reports: reports.client()})
		defer stop()
		begun := time.Now()
		if got := title(t, get(h, "/package/installs-badge/p1")); got != "downloads: unknown" {
			t.Errorf("badge text %q, want \"downloads: unknown\"", got)
		}
		if waited := time.Since(begun); waited != time.Second {
			t.Errorf("the first request took %v", waited)
		}
		time.Sleep(queryTimeout) // the query times out
		begun = time.Now()
		get(h, "/package/installs-badge/p1")
		if waited := time.Since(begun); waited != 0 {
			t.Errorf("a later request took %v, want 0", waited)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/package/installs-badge/p2", nil)
		h.ServeHTTP(httptest.NewRecorder(), r)
		if waited := time.Since(begun); waited != 0 {
			t.Errorf("the request of a disconnected client took %v, want 0", waited)
		}
	})
}

func TestFullQueueDropsQueries(t *testing.T) {
	b := stopped(t, Options{Reports: new(fakeReports).client()}) // not running, so the queue stays full
	for range maxWaiting {
		b.figures.queue <- newFigure(key{})
	}
	fig := b.figures.find(key{"p1", installs})
	b.figures.ask(fig, time.Now())
	assert.False(t, fig.queued.Load(), "the dropped query is still marked as queued")
	assert.Equal(t, 1.0, counterValue(t, b.metrics.asked.WithLabelValues(resultDropped)), "queries counted as dropped")
}

func TestUnusedCountsAreRemoved(t *testing.T) {
	file := filepath.Join(t.TempDir(), "badges.json")
	synctest.Test(t, func(t *testing.T) {
		b, h, stop := start(t, Options{Reports: new(fakeReports).client(), File: file})
		defer stop()
		get(h, "/package/installs-badge/p1")
		time.Sleep(20 * 24 * time.Hour)
		get(h, "/package/installs-badge/p2")
		time.Sleep(11 * 24 * time.Hour)
		synctest.Wait()
		if n := b.figures.count.Load(); n != 1 {
			t.Errorf("%d counts left, want 1", n)
		}
		if _, ok := b.figures.kept.Load(key{"p2", installs}); !ok {
			t.Error("the wrong count was removed")
		}
	})
}

func TestNumberOfCountsIsLimited(t *testing.T) {
	b := stopped(t, Options{Reports: new(fakeReports).client()})
	b.figures.find(key{"p1", installs})
	b.figures.count.Store(maxFigures)
	if b.figures.find(key{"p2", installs}) != nil {
		t.Error("a count was added above the limit")
	}
	if b.figures.find(key{"p1", installs}) == nil {
		t.Error("an existing count wasn't found")
	}
}

func TestCountsCanBeRefreshedAfterAPanic(t *testing.T) {
	b := stopped(t, Options{Reports: report.NewClient(panickingReports)})
	fig := b.figures.find(key{"p1", installs})
	b.figures.ask(fig, time.Now())
	func() {
		defer func() { _ = recover() }() // like the supervisor
		b.figures.refresh(t.Context(), <-b.figures.queue)
	}()
	if fig.queued.Load() {
		t.Error("the count is still queued, so it would never be refreshed")
	}
	select {
	case <-fig.tried:
	default:
		t.Error("requests would still wait for it")
	}
}

func panickingReports(context.Context, report.Request) (any, error) {
	panic("broken")
}

func TestNewChecksOptions(t *testing.T) {
	if _, err := New(Options{Reports: new(fakeReports).client()}); err == nil {
		t.Error("no error without a catalog")
	}
	if _, err := New(Options{Catalog: func() Catalog { return sample }}); err == nil {
		t.Error("no error without reports")
	}
	registry := prometheus.NewRegistry()
	o := Options{Catalog: func() Catalog { return sample }, Reports: new(fakeReports).client(), Registerer: registry}
	_, err := New(o)
	assert.NoError(t, err)
	if _, err := New(o); err == nil {
		t.Error("no error for metrics that are already registered")
	}
}

func FuzzQueries(f *testing.F) {
	b := stopped(f, Options{Reports: new(fakeReports).client()})
	b.figures.find(key{"p1", installs}).latest.Store(&reading{Count: 1234, At: time.Now()})
	h := http.NewServeMux()
	b.Register(h)
	for _, q := range []string{"", "color=red&style=social", "logo=npm&logoColor=%23fff", "label-color=\"><script>", "package-type=docker", "%", "style=flat;color=red"} {
		f.Add(q)
	}
	f.Fuzz(func(t *testing.T, query string) {
		r := httptest.NewRequest(http.MethodGet, "/package/installs-badge/p1", nil)
		r.URL = &url.URL{Path: "/package/installs-badge/p1", RawQuery: query}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		require.Equal(t, http.StatusOK, w.Code, "status")
		assert.Contains(t, []string{"downloads: 1,234", "DOWNLOADS: 1,234", "Downloads: 1,234"}, title(t, w.Result()), "badge text")
	})
}
