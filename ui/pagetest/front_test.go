package pagetest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/front"
	"github.com/tallygate/tallygate/ui/page"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func frontOptions(view func() *catalog.View) front.Options {
	return front.Options{
		Catalog:   view,
		Gateway:   func() page.Gateway { return page.Gateway{BaseDomain: "gate.example", Scheme: "https"} },
		Recording: func() front.Recording { return front.Recording{Retention: 90 * 24 * time.Hour} },
		Downloads: func(id string) string { return "12k of " + id },
	}
}

// browse requests "/" with the headers of a browser.
func browse(h http.Handler) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
	r.Header.Set("Accept", "text/html,application/xhtml+xml,*/*;q=0.8")
	h.ServeHTTP(w, r)
	return w
}

// published returns a catalog with public and private packages on get.orbit.example.
func published(t *testing.T) *fake.Store {
	t.Helper()
	store := fake.Sample().Store
	here := []catalog.PackageDomain{{ID: "d", Name: "get.orbit.example"}}
	store.Must(catalog.Op{Domain: &catalog.Domain{ID: "claim-dl", Name: "dl.orbit.example", Owner: "orbit", State: catalog.Asserted}})
	url, elsewhere := "https://github.com/orbit/{version}", "https://elsewhere.example/x"
	for _, p := range []*catalog.Package{
		{
			ID: "cli", Name: "cli", Type: catalog.File, Listed: true, ShortDescription: "Steers <satellites>", Domains: append(here, catalog.PackageDomain{ID: "d2", Name: "dl.orbit.example"}),
			Routes: []catalog.Route{{ID: "r0", IncomingPath: "/ping"}, {ID: "r1", IncomingPath: "/other", OutgoingURL: &elsewhere, Domain: "dl.orbit.example"}, {ID: "r2", IncomingPath: "/cli/{version}", OutgoingURL: &url}},
		},
		{ID: "unreleased", Name: "unreleased", Type: catalog.File, Domains: here, Routes: []catalog.Route{{ID: "r4", IncomingPath: "/k7Qm2x", OutgoingURL: &elsewhere}}},
		{ID: "image", Name: "image", Type: catalog.Docker, Domains: here, Image: &catalog.Image{Registry: "ghcr.io", Repository: "orbit/image"}},
		{ID: "internal", Name: "internal", Type: catalog.Docker, Domains: here, Image: &catalog.Image{Registry: "secret.example", Repository: "orbit/internal", AllowPrivatePulls: true}},
		{ID: "sealed", Name: "sealed", Type: catalog.Docker, Domains: here, Image: &catalog.Image{Registry: "secret.example", Repository: "orbit/sealed", ServeStored: true}},
		{ID: "usage", Name: "usage", Type: catalog.Event, Events: &catalog.EventAccess{}, Domains: here, Routes: []catalog.Route{{ID: "r3", IncomingPath: "/usage"}}},
	} {
		p.Owner = "orbit"
		store.Must(catalog.Op{Package: p})
	}
	store.Must(catalog.Op{Share: &catalog.Share{ID: "s", Owner: "orbit", PackageID: "cli", Hash: strings.Repeat("ab", 32)}})
	return store
}

func TestFrontPageShowsPublicPackages(t *testing.T) {
	pages := ui.NewFront(frontOptions(published(t).View), quiet)
	answer := browse(pages.Of("get.orbit.example", "orbit"))
	h := answer.Header()
	assert.Equal(t, 200, answer.Code, "status")
	assert.Regexp(t, `^text/html`, h.Get("Content-Type"), "Content-Type")
	assert.Empty(t, h.Get("Set-Cookie"), "Set-Cookie")
	assert.Equal(t, "public, max-age=60", h.Get("Cache-Control"), "Cache-Control")
	assert.Contains(t, h.Values("Vary"), "Accept", "Vary")
	assert.Equal(t, "noindex", h.Get("X-Robots-Tag"), "X-Robots-Tag")

	r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
	pages.Of("get.orbit.example", "orbit").ServeHTTP(w, r)
	if !strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") {
		t.Errorf("content type for curl: %s", w.Header().Get("Content-Type"))
	}
	html := parsed(t, answer.Result())
	for name, says := range map[string]func(string) bool{
		"HTML": html.says,
		"text": func(s string) bool { return strings.Contains(w.Body.String(), s) },
	} {
		for _, want := range []string{
			"Satellites, and the software that keeps them up", "https://orbit.example", "Steers <satellites>", "12k of cli",
			"curl -fLO https://get.orbit.example/cli/VERSION", "docker pull get.orbit.example/orbit/image", "github.com", "ghcr.io",
			"Is my IP address stored?", "For 90 days", "Members of orbit", "DNT: 1", "Sec-GPC: 1", "orbit publishes",
		} {
			if !says(want) {
				t.Errorf("the %s lacks %q", name, want)
			}
		}
		for _, private := range []string{"unreleased", "k7Qm2x", "internal", "sealed", "secret.example", "usage", "worker", "elsewhere", "kim", "12k of image", "country"} {
			if says(private) {
				t.Errorf("the %s contains %q", name, private)
			}
		}
	}
}

func TestFrontPageStopsAShell(t *testing.T) {
	pages, w := ui.NewFront(frontOptions(published(t).View), quiet), httptest.NewRecorder()
	pages.Of("get.orbit.example", "orbit").ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))

	sh := exec.CommandContext(t.Context(), "sh")
	sh.Stdin, sh.Dir = w.Body, t.TempDir()
	sh.Env = []string{"PATH=" + sh.Dir} // if the page does run, it finds no curl
	out, _ := sh.CombinedOutput()

	equal(t, "output", string(out), "This is a page, not a script. To read it, leave out the pipe.\n")
	equal(t, "status", sh.ProcessState.ExitCode(), 1)
}

func TestFrontPageDescribesRecording(t *testing.T) {
	var all strings.Builder
	for _, c := range []struct {
		host, owner string
		recording   front.Recording
	}{
		{"get.orbit.example", "orbit", front.Recording{Retention: 90 * 24 * time.Hour, Located: true, Archived: true}},
		{"dl.orbit.example", "orbit", front.Recording{Exported: true}},
		{"acme.gateway.gate.example", fake.Member, front.Recording{Retention: 24 * time.Hour, Proxied: true}},
	} {
		store := published(t)
		store.Must(catalog.Op{Pixel: &catalog.Pixel{ID: "px", Owner: "orbit", Name: "blog", Domains: []string{"dl.orbit.example"}}})
		opts, w := frontOptions(store.View), httptest.NewRecorder()
		opts.Recording = func() front.Recording { return c.recording }
		ui.NewFront(opts, quiet).Of(c.host, c.owner).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		fmt.Fprintf(&all, "## %+v\n%s\n", c.recording, w.Body)
	}
	matchFile(t, "front pages", all.String())
}

func TestFrontPageNamesTheLongerRetentionOfAnArchive(t *testing.T) {
	const day = 24 * time.Hour

	for kept, want := range map[time.Duration]string{0: "Indefinitely, in an archive.", 730 * day: "For 730 days in an archive"} {
		opts, w := frontOptions(published(t).View), httptest.NewRecorder()
		opts.Recording = func() front.Recording {
			return front.Recording{Retention: 90 * day, Archived: true, ArchiveRetention: &kept}
		}
		ui.NewFront(opts, quiet).Of("get.orbit.example", "orbit").ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))

		page := w.Body.String()
		assert.Contains(t, page, want, "the archive's retention")
		assert.NotContains(t, page, "90 days", "the node's shorter retention")
	}
}

func TestFrontPageIsKeptForAMinuteOrUntilAChange(t *testing.T) {
	store, now, downloads := published(t), fake.Now, "1"
	opts := frontOptions(store.View)
	opts.Downloads = func(string) string { return downloads }
	pages := ui.NewFront(opts, quiet)
	pages.Now = func() time.Time { return now }
	see := func(host string) *doc { return parsed(t, browse(pages.Of(host, "orbit")).Result()) }
	browse(pages.Of("get.orbit.example", "acme")) // the preview of another owner who claims the name
	see("get.orbit.example").want("1 download").lacks("1 downloads")
	see("dl.orbit.example").lacks("docker pull")
	now, downloads = now.Add(59*time.Second), "2"
	see("get.orbit.example").want("1 download")
	now = now.Add(time.Second)
	see("get.orbit.example").want("2 downloads")
	store.Must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindShare, ID: "s"}})
	see("get.orbit.example").lacks("2 downloads")
}

func TestFrontPageOfAUserDoesNotNameThem(t *testing.T) {
	pages := ui.NewFront(frontOptions(fake.Sample().Store.View), quiet)
	d := parsed(t, browse(pages.Of("registry.acme.example", fake.Member)).Result())
	d.want("individual maintainer").lacks("docker pull", "Members of")
}

func TestFrontPageListsAtMost100Packages(t *testing.T) {
	store := published(t)
	for i := range 100 {
		store.Must(catalog.Op{Package: &catalog.Package{
			ID: fmt.Sprint("many-", i), Owner: "orbit", Name: fmt.Sprint("many-", i), Type: catalog.Docker,
			Domains: []catalog.PackageDomain{{ID: "d", Name: "get.orbit.example"}}, Image: &catalog.Image{Registry: "ghcr.io", Repository: fmt.Sprint("orbit/many-", i)},
		}})
	}
	body := browse(ui.NewFront(frontOptions(store.View), quiet).Of("get.orbit.example", "orbit")).Body.String()
	n := strings.Count(body, "docker pull") + strings.Count(body, "curl -fL")
	assert.Equal(t, 100, n, "listed packages")
	assert.Contains(t, body, "Not all packages are listed")
}

func TestFrontPageCanBeDisabled(t *testing.T) {
	store := published(t)
	pages := ui.NewFront(frontOptions(store.View), quiet)
	org := *store.View().Organization("orbit")
	org.HideFrontPage = true
	store.Must(catalog.Op{Organization: &org})
	if pages.Of("get.orbit.example", "orbit") != nil {
		t.Error("the page is still served")
	}
}

func TestFrontPageDependsOnThePackagesOfItsHost(t *testing.T) {
	to := func(hosts ...string) (routes []catalog.Route) {
		for i, host := range hosts {
			routes = append(routes, catalog.Route{ID: fmt.Sprint(i), IncomingPath: fmt.Sprint("/", i, "/{name}"), OutgoingURL: new("https://" + host + "/{name}")})
		}
		return routes
	}
	check := func(domain string) []catalog.Route {
		return []catalog.Route{{ID: "r", Kind: catalog.CheckRoute, IncomingPath: "/feed", OutgoingURL: new("https://feed.example/"), Domain: domain}}
	}
	const noOrigin = "the server that hosts the file. That"
	for name, c := range map[string]struct {
		p         catalog.Package
		want, not string
	}{
		"a proxied image":          {catalog.Package{Type: catalog.Docker, Image: &catalog.Image{Registry: "a.example", Repository: "a", AlwaysProxy: true}}, noOrigin, ""},
		"an image over plain HTTP": {catalog.Package{Type: catalog.Docker, Image: &catalog.Image{Registry: "a.example", Repository: "a", PlainHTTP: true}}, noOrigin, ""},
		"many origins":             {catalog.Package{Type: catalog.File, Listed: true, Routes: to("a.example", "a.example", "b.example", "c.example", "d.example", "e.example", "f.example")}, "a.example, b.example, c.example, d.example or e.example.", ""},
		"an unlisted file":         {catalog.Package{Type: catalog.File, Routes: to("a.example")}, noOrigin, "curl -f"},
		"a Python project":         {catalog.Package{Type: catalog.Python, Index: &catalog.PythonProject{Project: "a", RepositoryURL: "https://pypi.org/simple/"}}, "pip install", "report installs"},
		"update checks":            {catalog.Package{Type: catalog.File, Routes: check("a.comet.example")}, "check this host for updates", "feed"},
		"checks at another host":   {catalog.Package{Type: catalog.File, Routes: check("b.comet.example")}, noOrigin, "for updates"},
	} {
		store := fake.Sample().Store
		c.p.ID, c.p.Name, c.p.Owner = "a", "a", "comet"
		for _, host := range []string{"a.comet.example", "b.comet.example"} {
			store.Must(catalog.Op{Domain: &catalog.Domain{ID: host, Name: host, Owner: "comet", State: catalog.Asserted}})
			c.p.Domains = append(c.p.Domains, catalog.PackageDomain{ID: host, Name: host})
		}
		t.Run(name, func(t *testing.T) {
			store.Must(catalog.Op{Package: &c.p})
			parsed(t, browse(ui.NewFront(frontOptions(store.View), quiet).Of("a.comet.example", "comet")).Result()).within("main").want(c.want).lacks(c.not)
		})
	}
}
