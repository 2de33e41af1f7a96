package pagetest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/front"
	"github.com/tallygate/tallygate/ui/page"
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
			ID: "cli", Name: "cli", Type: catalog.File, ShortDescription: "Steers <satellites>", Domains: append(here, catalog.PackageDomain{ID: "d2", Name: "dl.orbit.example"}),
			Routes: []catalog.Route{{ID: "r0", IncomingPath: "/ping"}, {ID: "r1", IncomingPath: "/other", OutgoingURL: &elsewhere, Domain: "dl.orbit.example"}, {ID: "r2", IncomingPath: "/cli/{version}", OutgoingURL: &url}},
		},
		{ID: "image", Name: "image", Type: catalog.Docker, Domains: here, Image: &catalog.Image{Registry: "ghcr.io", Repository: "orbit/image"}},
		{ID: "internal", Name: "internal", Type: catalog.Docker, Domains: here, Image: &catalog.Image{Registry: "secret.example", Repository: "orbit/internal", PrivatePulls: catalog.PrivatePulls{AllowPrivatePulls: true}}},
		{ID: "sealed", Name: "sealed", Type: catalog.Docker, Domains: here, Image: &catalog.Image{Registry: "secret.example", Repository: "orbit/sealed", PrivatePulls: catalog.PrivatePulls{ServeStored: true}}},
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
	if h := answer.Header(); answer.Code != 200 || !strings.HasPrefix(h.Get("Content-Type"), "text/html") || h.Get("Set-Cookie") != "" || h.Get("Cache-Control") != "public, max-age=60" {
		t.Errorf("%d %v", answer.Code, h)
	}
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
		for _, private := range []string{"internal", "sealed", "secret.example", "usage", "worker", "elsewhere", "kim", "12k of image", "country"} {
			if says(private) {
				t.Errorf("the %s contains %q", name, private)
			}
		}
	}
}

func TestFrontPageDescribesRecording(t *testing.T) {
	for _, c := range []struct {
		name      string
		recording front.Recording
		says      string
	}{
		{"no retention", front.Recording{}, "Without a time limit"},
		{"exports", front.Recording{Exported: true}, "not deleted automatically"},
		{"a bucket", front.Recording{Archived: true}, "storage bucket"},
		{"network data", front.Recording{Located: true}, "country, city, network, and the company"},
		{"a proxy", front.Recording{Proxied: true}, "proxy or load balancer"},
	} {
		opts := frontOptions(published(t).View)
		if body := browse(ui.NewFront(opts, quiet).Of("get.orbit.example", "orbit")).Body.String(); strings.Contains(body, c.says) {
			t.Errorf("%s: the page contains %q although it is off", c.name, c.says)
		}
		opts.Recording = func() front.Recording { return c.recording }
		if body := browse(ui.NewFront(opts, quiet).Of("get.orbit.example", "orbit")).Body.String(); !strings.Contains(body, c.says) {
			t.Errorf("%s: the page lacks %q", c.name, c.says)
		}
	}
}

func TestFrontPageOfAUserDoesNotNameThem(t *testing.T) {
	pages := ui.NewFront(frontOptions(fake.Sample().Store.View), quiet)
	d := parsed(t, browse(pages.Of("registry.acme.example", fake.Member)).Result())
	if d.says("docker pull") || d.says("Members of") || !d.says("individual maintainer") {
		t.Errorf("page: %s", textOf(d.root))
	}
}

func TestFrontPageListsAtMost100Packages(t *testing.T) {
	store := published(t)
	for i := range 150 {
		store.Must(catalog.Op{Package: &catalog.Package{
			ID: fmt.Sprint("many-", i), Owner: "orbit", Name: fmt.Sprint("many-", i), Type: catalog.Docker,
			Domains: []catalog.PackageDomain{{ID: "d", Name: "get.orbit.example"}}, Image: &catalog.Image{Registry: "ghcr.io", Repository: fmt.Sprint("orbit/many-", i)},
		}})
	}
	body := browse(ui.NewFront(frontOptions(store.View), quiet).Of("get.orbit.example", "orbit")).Body.String()
	if n := strings.Count(body, "docker pull"); n != 100 || !strings.Contains(body, "Not all packages are listed") {
		t.Errorf("%d images listed, want 100", n)
	}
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

func TestFrontPageIsAccessible(t *testing.T) {
	axe, err := os.ReadFile("../../ui/node_modules/axe-core/axe.min.js")
	if err != nil {
		t.Skip("axe-core is not installed: run npm ci in ui")
	}
	server := httptest.NewServer(ui.NewFront(frontOptions(published(t).View), quiet).Of("get.orbit.example", "orbit"))
	defer server.Close()
	b := openTab(t)
	consoleErrors := b.consoleErrors()
	for _, scheme := range []string{"light", "dark"} {
		if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
		}); err != nil {
			t.Fatal(err)
		}
		if err := chromedp.Do(b.ctx, chromedp.EmulateViewport(390, 900), chromedp.Navigate(server.URL)); err != nil {
			t.Fatal(err)
		}
		b.check(axe, 390)
	}
	for _, c := range consoleErrors() {
		t.Error(c)
	}
}
