package publiccounts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/imageref"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testReader is a [Reader] with a catalog of packages and a transport that stands for all services.
type testReader struct {
	t        *testing.T
	store    *catalog.Store
	now      time.Time
	mux      *http.ServeMux
	requests []string
	*Reader
}

func newTestReader(t *testing.T, packages ...*catalog.Package) *testReader {
	tr := &testReader{t: t, store: catalog.NewStore(), now: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), mux: http.NewServeMux()}
	tr.apply(catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}})
	for i, p := range packages {
		p.ID, p.Owner = fmt.Sprint("p", i), "acme"
		tr.apply(catalog.Op{Package: p})
	}
	kept := &webapi.Store{
		View: tr.store.View, Sealer: sealer{}, Actor: catalog.Actor{Kind: "node", Operator: true}, Token: "s3cret", Logger: slog.New(slog.DiscardHandler),
		ProposeAs: func(_ context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
			result, _ := tr.store.Apply(cmd)
			return result, nil
		},
	}
	tr.Reader = New(Options{
		Store: kept, Transport: tr, Logger: kept.Logger, Releases: releases.NewReader(releases.Options{Store: kept, Pages: publicPages{}, Now: time.Now}).All,
		Now: func() time.Time { return tr.now }, Pace: time.Nanosecond,
	})
	tr.begin()
	return tr
}

func (tr *testReader) RoundTrip(r *http.Request) (*http.Response, error) {
	tr.requests = append(tr.requests, strings.TrimPrefix(r.URL.String(), "https://"))
	w := httptest.NewRecorder()
	tr.mux.ServeHTTP(w, r.Clone(r.Context()))
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

// publicPages stands for GitHub's website, where every repository is public.
type publicPages struct{}

func (publicPages) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	fmt.Fprint(w, "<feed><entry></entry></feed>")
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

// sealer doesn't encrypt.
type sealer struct{}

func (sealer) Seal(_ *catalog.View, _ string, plain []byte) ([]byte, error)  { return plain, nil }
func (sealer) Open(_ *catalog.View, _ string, sealed []byte) ([]byte, error) { return sealed, nil }

func (tr *testReader) apply(op catalog.Op) {
	tr.t.Helper()
	result, _ := tr.store.Apply(catalog.NewCommand(tr.now, catalog.Actor{Kind: "local", Operator: true}, op))
	require.NoError(tr.t, result.Err())
}

// round reads all due counters, and returns the addresses of the requests.
func (tr *testReader) round() []string {
	tr.t.Helper()
	tr.requests = nil
	tr.update()
	for s, h := tr.due(); h != nil; s, h = tr.due() {
		tr.read(tr.t.Context(), 1, s, h)
	}
	return tr.requests
}

// answer serves JSON at a path. The body may be changed later.
func (tr *testReader) answer(path string, body *string) {
	tr.mux.HandleFunc(path, func(rw http.ResponseWriter, _ *http.Request) { fmt.Fprint(rw, *body) })
}

// expect compares the total, first day and days of a history.
func (tr *testReader) expect(s Source, want string) {
	tr.t.Helper()
	h, _ := tr.history(s.ID())
	if got := fmt.Sprint(h.Total, " ", h.First.Format(time.DateOnly), " ", h.Days, h.Problem); got != want {
		tr.t.Errorf("%s: got %s, want %s", s.ID(), got, want)
	}
}

func releasePackage(url string) *catalog.Package {
	return &catalog.Package{Name: "rocket", Type: catalog.File, Routes: []catalog.Route{{ID: "r", IncomingPath: "/dl/{version}/{file}", OutgoingURL: &url}}}
}

func releasesOf(repository string) *catalog.Package {
	return releasePackage("https://github.com/" + repository + "/releases/download/{version}/{file}")
}

func countedBy(ids ...string) *catalog.Package {
	return &catalog.Package{Name: "cli", Type: catalog.NPM, PublicCounts: ids}
}

var rocket = Source{gitHub, "acme/rocket"}

// Nightly builds replace their files every day.
func TestReplacedAssetsDontLowerTheTotal(t *testing.T) {
	tr := newTestReader(t, releasesOf("Acme/rocket"))
	asset := func(id, downloads, created int) string {
		return fmt.Sprintf(`{"id":%d,"download_count":%d,"created_at":"2026-12-%02dT12:00:00Z"}`, id, downloads, created)
	}
	var assets []string
	tr.mux.HandleFunc("/repos/acme/rocket/releases", func(rw http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "Bearer s3cret", r.Header.Get("Authorization"), "Authorization")
		assert.NotEmpty(t, r.Header.Get("User-Agent"), "User-Agent")

		if r.FormValue("page") == "" { // one release per page
			rw.Header().Set("Link", `<https://`+r.Host+`/repos/acme/rocket/releases?per_page=100&page=2>; rel="next", <http://x/>; rel="last"`)
			fmt.Fprint(rw, `[{"published_at":"2026-11-01T00:00:00Z","assets":[{"id":1,"download_count":1000,"created_at":"2026-11-01T00:00:00Z"}]}]`)
			return
		}
		fmt.Fprint(rw, `[{"published_at":"2026-11-02T00:00:00Z","assets":[`+strings.Join(assets, ",")+`]}]`)
	})
	assets = []string{asset(2, 50, 1)}
	if got := tr.round(); len(got) != 2 {
		t.Errorf("requests %q", got)
	}
	tr.expect(rocket, "1050 0001-01-01 []")
	if got := tr.round(); got != nil {
		t.Errorf("got requests %q on the same day, want none", got)
	}
	tr.now = tr.now.Add(day)
	assets = []string{asset(3, 40, 1)} // replaced
	tr.round()
	tr.expect(rocket, "1090 2026-12-01 [40]")
	tr.now = tr.now.Add(day)
	assets = nil // deleted
	tr.round()
	tr.expect(rocket, "1090 2026-12-01 [40 0]")
	tr.now = tr.now.Add(36 * time.Hour)
	assets = []string{asset(3, 45, 1), asset(4, 30, 3)} // the first was hidden
	tr.round()
	tr.expect(rocket, "1120 2026-12-01 [40 0 20 10]")
}

func TestOnlyAssetsThatTheGatewayCountsAreAdded(t *testing.T) {
	tr := newTestReader(t, releasesOf("Acme/rocket"))
	names, downloads := strings.Fields("rocket.exe rocket-cli install.yaml latest.yml beta-mac.yml latest.json rocket.exe.blockmap rocket.exe.sig checksums.txt r.AppImage.zsync"), 10
	tr.mux.HandleFunc("/repos/acme/rocket/releases", func(rw http.ResponseWriter, _ *http.Request) {
		var assets []string
		for i, name := range names {
			assets = append(assets, fmt.Sprintf(`{"id":%d,"name":%q,"download_count":%d}`, i+1, name, downloads))
		}
		fmt.Fprint(rw, `[{"tag_name":"nightly","assets":[`+strings.Join(assets, ",")+`]}]`)
	})
	tr.round()
	tr.now, downloads = tr.now.Add(day), 12
	tr.round()
	tr.expect(rocket, "36 2026-12-01 [6]")
}

func TestHistories(t *testing.T) {
	tr := newTestReader(t,
		&catalog.Package{Name: "acme-cli", Type: catalog.Python, Index: &catalog.PythonProject{Project: "acme-cli", RepositoryURL: "https://pypi.org/simple/"}},
		&catalog.Package{Name: "@acme/cli", Type: catalog.NPM, Website: "https://www.npmjs.com/package/@acme/cli"},
		&catalog.Package{Name: "app", Type: catalog.Docker, Image: &catalog.Image{Registry: "docker.io", Repository: "acme/app"}},
		&catalog.Package{Name: "other", Type: catalog.Docker, Image: &catalog.Image{Registry: "ghcr.io", Repository: "acme/other"}},
	)
	pypiBody := `{"data":[{"category":"without_mirrors","date":"2026-11-28","downloads":7},{"category":"with_mirrors","date":"2026-11-29","downloads":8},{"category":"without_mirrors","date":"2026-11-30","downloads":9}],"package":"acme-cli","type":"overall_downloads"}`
	npmBody := `{"start":"2026-11-28","end":"2026-11-30","package":"@acme/cli","downloads":[{"day":"2026-11-28","downloads":3},{"day":"2026-11-29","downloads":4},{"day":"2026-11-30","downloads":0}]}`
	hubBody := `{"name":"app","pull_count":5000}`
	tr.answer("/api/packages/acme-cli/overall", &pypiBody)
	tr.answer("/downloads/range/{period}/@acme/cli", &npmBody)
	tr.answer("/v2/repositories/acme/app/", &hubBody)
	want := []string{
		"api.npmjs.org/downloads/range/2025-06-09:2026-11-30/@acme/cli", "hub.docker.com/v2/repositories/acme/app/", "pypistats.org/api/packages/acme-cli/overall?mirrors=false",
	}
	if got := slices.Sorted(slices.Values(tr.round())); !slices.Equal(got, want) {
		t.Errorf("requests %q", got)
	}
	tr.expect(Source{pypi, "acme-cli"}, "0 2026-11-28 [7 0 9]")
	tr.expect(Source{npm, "@acme/cli"}, "0 2026-11-28 [3 4]")
	tr.expect(Source{dockerHub, "acme/app"}, "5000 0001-01-01 []")

	tr.now = tr.now.Add(day)
	pypiBody = `{"data":[{"category":"without_mirrors","date":"2026-12-01","downloads":1}]}` // the service has deleted older days
	npmBody = `{"downloads":[{"day":"2026-11-30","downloads":5},{"day":"2026-12-01","downloads":6},{"day":"2026-12-02"},{"day":"2026-12-03"},{"day":"2026-12-04"}]}`
	hubBody = `{"pull_count":4000}`
	if got := tr.round(); !slices.Contains(got, "api.npmjs.org/downloads/range/2026-11-01:2026-12-01/@acme/cli") {
		t.Errorf("requests %q", got)
	}
	tr.expect(Source{pypi, "acme-cli"}, "0 2026-11-28 [7 0 9 1]")
	tr.expect(Source{npm, "@acme/cli"}, "0 2026-11-28 [3 4 5 6]")
	tr.expect(Source{dockerHub, "acme/app"}, "5000 2026-12-01 [0]")
	h, _ := tr.history("npm:@acme/cli")
	if _, known := between(h, tr.now.Add(day), tr.now.Add(9*day)); known {
		t.Error("days that may not be published yet are known")
	}
	n, known := between(h, tr.now.Add(-2*day), tr.now)
	assert.EqualValues(t, 11, n, "downloads in the last two days")
	assert.True(t, known, "the last two days must be known")
}

func TestRateLimitsAreRespected(t *testing.T) {
	for name, tt := range map[string]struct {
		status int
		header []string
		wait   time.Duration // until the next request
		body   string
	}{
		"GitHub's rate limit":       {status: 403, header: []string{"X-RateLimit-Remaining", "0", "X-RateLimit-Reset", "1796085000"}, wait: 30 * time.Minute, body: "{}"},
		"Retry-After in seconds":    {status: 429, header: []string{"Retry-After", "120"}, wait: 2 * time.Minute, body: "{}"},
		"Retry-After with a date":   {status: 429, header: []string{"Retry-After", "Tue, 01 Dec 2026 00:05:00 GMT"}, wait: 5 * time.Minute, body: "{}"},
		"rate limit without a time": {status: 429, wait: time.Hour, body: "<html>"},
		"server error":              {status: 502, wait: time.Hour, body: "<html>"},
		"maintenance":               {status: 503, header: []string{"Retry-After", "600"}, wait: 10 * time.Minute, body: "{}"},
		"invalid JSON":              {status: 200, wait: time.Hour, body: "<html>"},
		"missing repository":        {status: 404, wait: 24 * time.Hour, body: `{"message":"Not Found"}`},
		"last allowed request":      {status: 200, header: []string{"X-RateLimit-Remaining", "0", "X-RateLimit-Reset", "1796085000"}, wait: 24 * time.Hour, body: "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			tr := newTestReader(t, releasesOf("Acme/rocket"))
			tr.mux.HandleFunc("/", func(rw http.ResponseWriter, _ *http.Request) {
				for i := 0; i < len(tt.header); i += 2 {
					rw.Header().Set(tt.header[i], tt.header[i+1])
				}
				rw.WriteHeader(tt.status)
				fmt.Fprint(rw, tt.body)
			})
			want := 1
			if tt.status == 502 {
				want = 4 // smaller pages may work
			}
			if got := tr.round(); len(got) != want {
				t.Fatalf("requests %q", got)
			}
			tr.now = tr.now.Add(tt.wait - time.Second)
			if got := tr.round(); got != nil {
				t.Errorf("got requests %q before %v had passed", got, tt.wait)
			}
			tr.now = tr.now.Add(time.Second)
			if got := tr.round(); len(got) != want {
				t.Errorf("got requests %q after %v, want %d", got, tt.wait, want)
			}
		})
	}
}

// The other counters of the limited service are read later.
func TestOneLimitDelaysOnlyItsService(t *testing.T) {
	tr := newTestReader(t, countedBy("github:acme/a", "github:acme/b", "npm:cli"))
	tr.mux.HandleFunc("/repos/", func(rw http.ResponseWriter, _ *http.Request) {
		rw.Header().Set("X-RateLimit-Remaining", "0")
		rw.Header().Set("X-RateLimit-Reset", fmt.Sprint(tr.now.Add(time.Hour).Unix()))
		fmt.Fprint(rw, "[]")
	})
	npmBody := `{"downloads":[]}`
	tr.answer("/downloads/", &npmBody)
	if got := tr.round(); len(got) != 2 {
		t.Errorf("requests %q", got)
	}
	tr.now = tr.now.Add(time.Hour)
	if got := tr.round(); len(got) != 1 {
		t.Errorf("got requests %q after the limit's reset, want one", got)
	}
}

func TestSourcesOfPackages(t *testing.T) {
	for url, want := range map[string]string{
		"https://github.com/acme/rocket/releases/download/v{version}/{file}": "[github:acme/rocket]",
		"https://github.com/acme/rocket/releases/latest/download/{file}":     "[github:acme/rocket]",
		"https://github.com/acme/{product}/releases/download/{file}":         "[]",
		"https://github.com/acme/rocket/archive/{file}":                      "[]",
		"https://github.com/acme/rocket/archive/refs/{file}":                 "[]",
		"https://github.com/acme/rocket/releases":                            "[]",
		"https://files.example/acme/rocket/releases/download/{file}":         "[]",
	} {
		ids := []string{}
		for _, s := range Sources(releasePackage(url)) {
			ids = append(ids, s.ID())
		}
		if got := fmt.Sprint(ids); got != want {
			t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
	if list := Sources(&catalog.Package{Index: &catalog.PythonProject{Project: "secret", RepositoryURL: "https://pypi.acme.test/simple/"}}); len(list) > 0 {
		t.Errorf("private index: got %v", list)
	}
	official := &catalog.Package{Type: catalog.Docker, Image: &catalog.Image{Registry: "ghcr.io", Repository: "rocket", FailoverRegistries: []string{"registry-1.docker.io"}}}
	list := Sources(official)
	require.Len(t, list, 1, "sources of an official image")
	assert.Equal(t, "dockerhub:library/rocket", list[0].ID(), "source of an official image")

	twice := releasesOf("acme/rocket")
	twice.Website, twice.PublicCounts = "https://github.com/acme/rocket", []string{rocket.ID(), "newer:rocket"}
	if list := Sources(twice); !slices.Equal(list, []Source{rocket}) {
		t.Errorf("a source that is named three times, and one of a newer release: got %v", list)
	}
}

func FuzzDecode(f *testing.F) {
	h := &History{Total: 1}
	h.set(time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), 5)
	data, _ := json.Marshal(h)
	f.Add(data)
	f.Fuzz(func(_ *testing.T, data []byte) {
		if h := new(History); json.Unmarshal(data, h) == nil {
			between(h, time.Time{}, time.Now())
			_, _ = json.Marshal(h)
		}
	})
}

func TestNamesOfPrivatePackagesAreNotRequested(t *testing.T) {
	for _, website := range []string{"", "https://acme.example.org", "https://www.npmjs.com/package/other"} {
		for _, s := range Sources(&catalog.Package{Name: "@acme/secret", Type: catalog.NPM, Website: website}) {
			if s.Of != "other" {
				t.Errorf("with website %q: got source %s", website, s.ID())
			}
		}
	}
}

// The last 30 days always add up to the published number, and older days are kept.
func TestHomebrew(t *testing.T) {
	tr := newTestReader(t, countedBy("homebrew:rocket", "homebrew-cask:rocket", "homebrew:new"))
	formula := `{"name":"rocket","tap":"homebrew/core","analytics":{"install":{"30d":{"rocket":299,"rocket --HEAD":1},"90d":{"rocket":1500},"365d":{"rocket":7000}},"install_on_request":{"30d":{"rocket":5}}},"generated_date":"2026-11-30"}`
	cask := `{"token":"rocket","analytics":{"install":{"30d":{"rocket":60},"90d":{"rocket":60},"365d":{"rocket":60}}},"generated_date":"2026-12-01"}`
	empty := `{"name":"new","analytics":{"install":{"30d":{},"90d":{},"365d":{}}}}`
	tr.answer("formulae.brew.sh/api/formula/rocket.json", &formula)
	tr.answer("formulae.brew.sh/api/formula/new.json", &empty)
	tr.answer("casks.test/rocket.json", &cask)
	tr.opts.APIs = map[string]string{"homebrew-cask": "https://casks.test"}
	between := func(id string, from, to string) int64 {
		h, _ := tr.history(id)
		a, _ := time.Parse(time.DateOnly, from)
		b, _ := time.Parse(time.DateOnly, to)
		n, _ := between(h, a, b)
		return n
	}
	tr.round()
	for _, tt := range []struct {
		id, from, to string
		want         int64
	}{
		{"homebrew:rocket", "2026-10-31", "2026-11-30", 300},
		{"homebrew:rocket", "2026-09-01", "2026-11-30", 1500},
		{"homebrew:rocket", "2025-11-30", "2027-01-01", 7000},
		{"homebrew-cask:rocket", "2025-01-01", "2027-01-01", 60},
		{"homebrew:new", "2025-01-01", "2027-01-01", 0},
	} {
		if got := between(tt.id, tt.from, tt.to); got != tt.want {
			t.Errorf("%s from %s to %s: got %d, want %d", tt.id, tt.from, tt.to, got, tt.want)
		}
	}
	tr.now = tr.now.Add(2 * day)
	formula = `{"analytics":{"install":{"30d":{"rocket":600},"90d":{"rocket":700},"365d":{"rocket":800}}},"generated_date":"2026-12-02"}`
	tr.round()
	assert.EqualValues(t, 600, between("homebrew:rocket", "2026-11-02", "2026-12-02"), "installs in the last 30 days")
	assert.EqualValues(t, 6720, between("homebrew:rocket", "2025-11-30", "2026-11-02"), "installs before the last 30 days")
}

func TestCrates(t *testing.T) {
	tr := newTestReader(t, countedBy("crates:rocket", "crates:wrong"))
	about := `{"crate":{"id":"rocket","downloads":500,"recent_downloads":40},"versions":[{"num":"1.1.0","downloads":100},{"num":"1.0.0","downloads":400}]}`
	recent := `{"version_downloads":[{"version":2,"downloads":5,"date":"2026-11-28"},{"version":1,"downloads":2,"date":"2026-11-28"},{"version":2,"downloads":1,"date":"2026-12-01"}],"meta":{"extra_downloads":[{"date":"2026-11-30","downloads":3}]}}`
	tr.answer("/api/v1/crates/rocket", &about)
	tr.answer("/api/v1/crates/rocket/downloads", &recent)
	tr.round()
	tr.expect(Source{crates, "rocket"}, "500 2026-11-28 [7 0 3]")
	tr.expect(Source{crates, "wrong"}, "0 0001-01-01 []Not found at crates.io. Check the name.")
	h, _ := tr.history("crates:rocket")
	assert.Equal(t, "map[1.0.0:400 1.1.0:100]", fmt.Sprint(h.Versions), "Versions")

	tr.now, about = tr.now.Add(day), `{"crate":{"downloads":450},"versions":[{"num":"1.1.0","downloads":90}]}`
	tr.round()
	tr.expect(Source{crates, "rocket"}, "500 2026-11-28 [7 0 3 1]") // counts never fall
	h, _ = tr.history("crates:rocket")
	assert.EqualValues(t, 100, h.Versions["1.1.0"], "downloads of 1.1.0 after the registry lowered them")
}

// TestCountsStayWhenARepositoryIsRenamed, under the former name, which redirects, and under the new one.
func TestCountsStayWhenARepositoryIsRenamed(t *testing.T) {
	p := releasesOf("acme/rocket")
	tr := newTestReader(t, p)
	body := `[{"tag_name":"v1","published_at":"2026-11-01T00:00:00Z","assets":[{"id":1,"download_count":100,"created_at":"2026-11-01T00:00:00Z"}]}]`
	renamed := false
	tr.mux.HandleFunc("/repos/acme/rocket/releases", func(rw http.ResponseWriter, r *http.Request) {
		if renamed {
			rw.Header().Set("Location", "https://"+r.Host+"/repositories/7/releases?per_page=100")
			rw.WriteHeader(http.StatusMovedPermanently)
			fmt.Fprint(rw, `{"message":"Moved Permanently","url":"https://api.github.com/repositories/7/releases"}`)
			return
		}
		fmt.Fprint(rw, body)
	})
	tr.answer("/repositories/7/releases", &body)
	tr.answer("/repos/acme/skates/releases", &body)
	tr.round()
	tr.now = tr.now.Add(day)
	renamed = true
	body = strings.Replace(body, "100,", "110,", 1)
	tr.round()
	tr.expect(rocket, "110 2026-12-01 [10]")

	tr.now = tr.now.Add(day)
	next := *tr.store.View().Package("p0")
	next.Routes = releasesOf("acme/skates").Routes
	tr.apply(catalog.Op{Package: &next})
	body = strings.Replace(body, "110,", "130,", 1)
	tr.round()
	tr.expect(Source{gitHub, "acme/skates"}, "130 2026-12-01 [10 20]")
	h, _ := tr.history("github:acme/skates")
	assert.EqualValues(t, 130, h.Versions["v1"], "downloads of v1 after the renaming")

	other := *tr.store.View().Package("p0")
	other.Routes = releasesOf("acme/other").Routes
	tr.apply(catalog.Op{Package: &other})
	tr.answer("/repos/acme/other/releases", new(`[{"assets":[{"id":2,"download_count":5}]}]`))
	tr.round()
	tr.expect(Source{gitHub, "acme/other"}, "5 0001-01-01 []") // it shares no asset
}

func TestProblemsAreShown(t *testing.T) {
	tr := newTestReader(t, releasesOf("Acme/rocket"))
	status, body := http.StatusBadGateway, "[]"
	tr.mux.HandleFunc("/", func(rw http.ResponseWriter, _ *http.Request) {
		if status == http.StatusForbidden {
			rw.Header().Set("X-RateLimit-Remaining", "0")
			rw.Header().Set("X-RateLimit-Reset", fmt.Sprint(tr.now.Add(time.Hour).Unix()))
		}
		rw.WriteHeader(status)
		fmt.Fprint(rw, body)
	})
	for _, tt := range []struct {
		status        int
		body, problem string
	}{
		{http.StatusForbidden, "{}", ""},
		{http.StatusBadGateway, "<html>", "GitHub sent an error. The next attempt is within an hour."},
		{http.StatusOK, "[]", "No release has files."},
		{http.StatusUnauthorized, `{"message":"Bad credentials"}`, "GitHub rejects the token. Ask an operator to replace it."},
		{http.StatusOK, `[{"assets":[{"id":1,"download_count":5}]}]`, ""},
		{http.StatusNotFound, `{"message":"Not Found"}`, "Not found at GitHub. Check the name."},
	} {
		status, body = tt.status, tt.body
		tr.now = tr.now.Add(day)
		tr.round()
		c := tr.Of(tr.store.View().Package("p0"))[0]
		assert.Equal(t, tt.problem, c.Problem, "%d %s: Problem", tt.status, tt.body)
		assert.Equal(t, tt.status == http.StatusForbidden, !c.Waits.IsZero(), "%d %s: whether the reader pauses (until %v)", tt.status, tt.body, c.Waits)
	}
	status = http.StatusForbidden
	tr.now = tr.now.Add(day)
	tr.round()
	if tr.begin(); len(tr.round()) != 0 {
		t.Error("the next leader doesn't know the limit")
	}
}

// The token must only be sent to GitHub.
func TestGitHubTokenFromCredential(t *testing.T) {
	tr := newTestReader(t, countedBy("github:acme/rocket", "npm:cli"))
	tr.opts.Store.Token = ""
	tr.apply(catalog.Op{Credential: &catalog.Credential{ID: "c", Registry: "github.com", Username: "bot", Sealed: []byte("t0ken")}})
	got := map[string]string{}
	tr.mux.HandleFunc("/", func(rw http.ResponseWriter, r *http.Request) {
		got[strings.Split(r.URL.Path, "/")[1]] = r.Header.Get("Authorization")
		rw.WriteHeader(http.StatusNotFound)
	})
	tr.round()
	if fmt.Sprint(got) != "map[downloads: repos:Bearer t0ken]" {
		t.Errorf("got Authorization headers %v", got)
	}
}

func TestAddAndRemoveSources(t *testing.T) {
	p := releasesOf("acme/rocket")
	p.Website = "https://crates.io/crates/rocket"
	expect := func(want string) {
		t.Helper()
		ids := []string{}
		for _, s := range Sources(p) {
			ids = append(ids, s.ID())
		}
		if got := fmt.Sprint(ids, p.PublicCounts, p.HiddenPublicCounts); got != want {
			t.Errorf("the package's source IDs, PublicCounts and HiddenPublicCounts: got %s, want %s", got, want)
		}
	}
	add := func(text string, want error) {
		t.Helper()
		if _, err := Add(p, text); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", text, err, want)
		}
	}
	add("github.com/Acme/Rocket", ErrListed)
	add("rocket", imageref.ErrSource)
	add("npm: rocket", nil)
	add("npm: rocket", ErrListed)
	expect("[github:acme/rocket crates:rocket npm:rocket] [npm:rocket] []")

	assert.True(t, Remove(p, "npm:rocket"), "Remove must report that the added source was shown")
	assert.True(t, Remove(p, "crates:rocket"), "Remove must report that the detected source was shown")
	assert.False(t, Remove(p, "crates:rocket"), "Remove must report that a removed source wasn't shown")

	expect("[github:acme/rocket] [] [crates:rocket]")
	add("https://crates.io/crates/rocket", nil)
	expect("[github:acme/rocket crates:rocket] [] []")
}

// An organization can refuse the operator's token, also for its public repositories.
func TestPublicRepositoriesAreReadWithoutARefusedToken(t *testing.T) {
	tr := newTestReader(t, countedBy("github:acme/open", "github:acme/secret"))
	tr.mux.HandleFunc("/repos/acme/", func(rw http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "":
			rw.WriteHeader(http.StatusForbidden)
			fmt.Fprint(rw, `{"message":"Tokens of this kind\n are refused here."}`)
		case strings.Contains(r.URL.Path, "secret"):
			rw.WriteHeader(http.StatusNotFound)
		default:
			rw.Header().Set("X-RateLimit-Remaining", "0") // of requests without a token
			rw.Header().Set("X-RateLimit-Reset", fmt.Sprint(tr.now.Add(time.Hour).Unix()))
			fmt.Fprint(rw, `[{"tag_name":"v1","assets":[{"id":1,"download_count":7}]}]`)
		}
	})
	tr.round()
	got := tr.Of(tr.store.View().Package("p0"))
	require.Len(t, got, 2, "counters")
	assert.EqualValues(t, 7, got[0].Total, "downloads of the public repository")
	assert.Empty(t, got[0].Problem, "problem of the public repository")
	assert.Equal(t, "GitHub refuses the request: Tokens of this kind are refused here.", got[1].Problem, "problem of the other repository")
}

func TestLargeRepositoriesAreReadInSmallerPages(t *testing.T) {
	tr := newTestReader(t, releasesOf("Acme/rocket"))
	const releases = 130
	tr.mux.HandleFunc("/repos/acme/rocket/releases", func(rw http.ResponseWriter, r *http.Request) {
		var size, page int
		fmt.Sscan(r.FormValue("per_page"), &size)
		fmt.Sscan(r.FormValue("page"), &page)
		first := max(page-1, 0) * size
		if size > 10 && first+size > 100 { // the older ones have more files
			rw.WriteHeader(http.StatusBadGateway)
			return
		}
		var list []string
		for i := first; i < min(first+size, releases); i++ {
			list = append(list, fmt.Sprintf(`{"tag_name":"v%d","assets":[{"id":%d,"download_count":1}]}`, i, i+1))
		}
		if first+size < releases {
			rw.Header().Set("Link", fmt.Sprintf(`<https://%s%s?per_page=%d&page=%d>; rel="next"`, r.Host, r.URL.Path, size, max(page, 1)+1))
		}
		fmt.Fprint(rw, "["+strings.Join(list, ",")+"]")
	})
	tr.round()
	c := tr.Of(tr.store.View().Package("p0"))[0]
	assert.EqualValues(t, releases, c.Total, "downloads after the requests %q", tr.requests)
	assert.Empty(t, c.Problem, "problem")
}

// endlessReleases serves pages of one release each, and calls refuse from page last+1 on.
func (tr *testReader) endlessReleases(last int, refuse http.HandlerFunc) {
	tr.mux.HandleFunc("/repos/acme/rocket/releases", func(rw http.ResponseWriter, r *http.Request) {
		page, _ := strconv.Atoi(cmp.Or(r.FormValue("page"), "1"))
		if page > last {
			refuse(rw, r)
			return
		}
		rw.Header().Set("Link", fmt.Sprintf(`<https://%s%s?per_page=100&page=%d>; rel="next"`, r.Host, r.URL.Path, page+1))
		fmt.Fprintf(rw, `[{"assets":[{"id":%d,"download_count":5}]}]`, page)
	})
}

func TestReleasesAreCountedAsFarAsGitHubListsThem(t *testing.T) {
	tr := newTestReader(t, releasesOf("Acme/rocket"))
	tr.endlessReleases(10, func(rw http.ResponseWriter, _ *http.Request) {
		http.Error(rw, `{"message":"Only the first 1000 results are available."}`, http.StatusUnprocessableEntity)
	})
	tr.round()
	tr.expect(rocket, "50 0001-01-01 []")
}

func TestRepositoryIsReadAgainAfterALimit(t *testing.T) {
	for token, pages := range map[string]int{"": 3, "s3cret": 58} {
		tr := newTestReader(t, releasesOf("Acme/rocket"))
		tr.opts.Store.Token = token
		tr.endlessReleases(pages, func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(http.StatusTooManyRequests) })
		tr.round()
		tr.expect(rocket, "0 0001-01-01 []")
		if tr.now = tr.now.Add(time.Hour); len(tr.round()) == 0 {
			t.Errorf("token %q: no request after the limit", token)
		}
	}
}

func TestRepositoryThatNeedsATokenDoesNotUseUpEveryHour(t *testing.T) {
	tr := newTestReader(t, releasesOf("Acme/rocket"))
	tr.opts.Store.Token = ""
	tr.endlessReleases(58, func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(http.StatusTooManyRequests) })
	tr.round()
	tr.now = tr.now.Add(2 * time.Hour)
	if got := tr.round(); got != nil {
		t.Errorf("got %d requests in the next hour, want none", len(got))
	}
	if h, _ := tr.history(rocket.ID()); !strings.Contains(h.Problem, "without a token") {
		t.Errorf("got problem %q, want one that names the token", h.Problem)
	}
}

func TestSecondaryRateLimitIsNoRefusedToken(t *testing.T) {
	tr := newTestReader(t, releasesOf("Acme/rocket"))
	tr.endlessReleases(0, func(rw http.ResponseWriter, _ *http.Request) {
		http.Error(rw, `{"message":"You have exceeded a secondary rate limit."}`, http.StatusForbidden)
	})

	assert.Len(t, tr.round(), 1, "requests")
	assert.Greater(t, tr.after[gitHub.Key], tr.now, "end of the pause")
}

func TestDockerHubIsReadWithoutItsDeprecatedPath(t *testing.T) {
	tr := newTestReader(t, countedBy("dockerhub:acme/rocket"))
	tr.answer("/v2/namespaces/acme/repositories/rocket", new(`{"pull_count":7}`))
	tr.round()
	tr.expect(Source{dockerHub, "acme/rocket"}, "7 0001-01-01 []")
}

func TestRunPacesItsRequestsAndFollowsTheCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr, begun := newTestReader(t, countedBy("pypi:a", "pypi:b", "npm:c")), time.Now()
		tr.Reader = New(Options{Store: tr.opts.Store, Transport: tr, Logger: tr.opts.Logger})
		var got []float64
		tr.mux.HandleFunc("/", func(rw http.ResponseWriter, _ *http.Request) {
			got = append(got, time.Since(begun).Seconds())
			fmt.Fprint(rw, "{}")
		})
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- tr.Run(ctx, 1) }()
		time.Sleep(time.Minute - time.Second)
		p := *tr.store.View().Package("p0")
		p.PublicCounts = []string{"pypi:a", "pypi:new"}
		tr.apply(catalog.Op{Package: &p})
		time.Sleep(day + time.Hour)
		stop()

		assert.ErrorIs(t, <-ended, context.Canceled)
		assert.Equal(t, []float64{10, 12, 12, 60, 86410, 86460}, got, "times of the requests, in seconds")
	})
}

func TestCountersThatAreOffOrHiddenAreOnlyShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTestReader(t, releasesOf("acme/rocket"))
		tr.answer("/", new(`[{"assets":[{"id":1,"download_count":5}]}]`))
		tr.round()
		p := *tr.store.View().Package("p0")
		p.PublicCounts, p.HiddenPublicCounts = []string{"npm:cli"}, []string{rocket.ID()}
		tr.apply(catalog.Op{Package: &p})
		tr.now, tr.opts.Off, tr.requests = tr.now.Add(day), true, nil
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		tr.Run(ctx, 1)

		got := tr.Of(&p)
		require.Len(t, got, 1, "counters")
		assert.True(t, got[0].Hidden, "the counter must be hidden")
		assert.EqualValues(t, 5, got[0].Total, "downloads")
		assert.Equal(t, "https://github.com/acme/rocket", got[0].Page(), "page of the counter")
		assert.Empty(t, tr.requests, "requests")
	})
}

// Otherwise the history would get a day without downloads.
func TestAnswersWithoutACountAreErrors(t *testing.T) {
	tr := newTestReader(t, countedBy("dockerhub:acme/rocket", "crates:rocket", "homebrew:rocket"))
	tr.answer("/", new("{}"))
	tr.round()
	for _, c := range tr.Of(tr.store.View().Package("p0")) {
		assert.Contains(t, c.Problem, "sent an error", "problem of %s", c.ID())
		assert.True(t, c.Read.IsZero(), "%s counts as read at %v", c.ID(), c.Read)
	}
}

func TestHalfReadCountsAreNotStored(t *testing.T) {
	tr := newTestReader(t)
	s := Source{&Channel{Key: "half", Name: "Half", read: func(_ context.Context, _ *client, _ string, h *History, now time.Time) error {
		h.count(5, now)
		return webapi.ErrFormat
	}}, "rocket"}
	tr.save(t.Context(), 1, s.ID(), &History{Total: 7})
	h, _ := tr.history(s.ID())
	tr.read(t.Context(), 1, s, h)
	tr.expect(s, "7 0001-01-01 []Half sent an error. The next attempt is within an hour.")
}

func TestAssetsCountOnceForTheirVersion(t *testing.T) {
	read := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	old := releases.Release{Tag: "v1", Files: []releases.File{{ID: 1, Downloads: 12}, {ID: 2, Downloads: 15}}}
	// Its files were uploaded while it was a draft.
	published := releases.Release{Tag: "v2", Published: read.Add(time.Hour), Files: []releases.File{{ID: 3, Downloads: 100}, {ID: 4, Downloads: 200}}}
	c := &client{releases: func(context.Context, *webapi.Client, releases.Project) ([]releases.Release, error) {
		return []releases.Release{published, old, old}, nil
	}}
	h := &History{Read: read, Total: 30, Parts: map[int64]int64{1: 10, 2: 20}}
	err := countGitHub(t.Context(), c, "acme/rocket", h, read.Add(day))
	require.NoError(t, err)

	assert.EqualValues(t, 332, h.Total, "total")
	assert.Equal(t, []int64{302}, h.Days, "downloads by day")
	assert.Equal(t, map[int64]int64{1: 12, 2: 20, 3: 100, 4: 200}, h.Parts, "downloads by asset")
	assert.Equal(t, map[string]int64{"v1": 32, "v2": 300}, h.Versions, "downloads by version")
}

func TestHistoriesAddUpAndAreLimited(t *testing.T) {
	start := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	h := &History{Read: start}
	h.count(3, start.Add(12*time.Hour))
	h.Read = start.Add(12 * time.Hour)
	h.count(8, start.Add(36*time.Hour))
	h.set(start.Add(3*day), -5)
	h.set(start.AddDate(60, 0, 0), 1)
	h.set(start.AddDate(-60, 0, 0), 1)

	n, _ := between(h, start, start.Add(4*day))
	assert.EqualValues(t, 11, n, "downloads in four days")
	assert.Equal(t, []int64{7, 4, -1, 0}, h.Days, "downloads by day")

	for i := range maxVersions + 1 {
		h.version(strconv.Itoa(i), 1)
	}
	h.version("0", 2)
	assert.Equal(t, maxVersions, len(h.Versions), "number of versions")
	assert.EqualValues(t, 2, h.Versions["0"], "downloads of the first version")
}

// between returns the downloads of the days in [from, to), and whether one of them is known.
func between(h *History, from, to time.Time) (n int64, known bool) {
	f := Counter{Channel: npm, History: h}.figure(report.Span{From: from, To: to}, report.Span{})
	return f.Downloads, f.IsKnown()
}
