package pagetest

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// manualPaths returns the pages in the manual's navigation.
func manualPaths(s *site, first string) (paths []string) {
	s.t.Helper()
	for _, link := range s.see(first).within(".manual-pages").all("a") {
		paths = append(paths, attr(link, "href"))
	}
	if len(paths) < 20 {
		s.t.Fatalf("the navigation has only %v", paths)
	}
	return paths
}

func TestManualNeedsNoSignInAndKeepsThePrefix(t *testing.T) {
	const prefix = "/tools/gate"
	s := openWith(t, func(o *fake.World) { o.Prefix = prefix }, func(o ui.Options) http.Handler { return http.StripPrefix(prefix, ui.New(o)) })

	pictures := 0
	for _, path := range manualPaths(s, prefix+"/manual/") {
		d := s.see(path)
		checkFrame(t, d)
		for _, link := range d.all("a") {
			if href := attr(link, "href"); strings.HasPrefix(href, "/") && !strings.HasPrefix(href, prefix+"/") {
				t.Errorf("%s links to %s", path, href)
			}
		}
		for _, picture := range d.all("img") {
			pictures++
			equal(t, attr(picture, "src"), http.DetectContentType([]byte(read(t, s.get(attr(picture, "src")).Body))), "image/png")
		}
	}
	if pictures == 0 {
		t.Error("no page has a picture")
	}

	for _, path := range []string{"nothing", "guides/", "docs.go", "screenshots/nothing.png", "screenshots/..%2farchitecture.md"} {
		s.page(prefix+"/manual/"+path, http.StatusNotFound)
	}
}

func TestSearchFindsTheManual(t *testing.T) {
	found := open(t, nil).as(fake.Member).see("/search?q=--analytics-memory").within("#found").linkTexts()
	assert.Contains(t, found, "Settings: Statistics")
}

func TestNewTokenComesWithACall(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	create := func(scope string) *doc {
		return s.submit("/account/tokens", url.Values{"token_name": {scope}, "scope": {scope}, "days": {"30"}}, http.StatusOK)
	}

	d := create("read")
	equal(t, "call", d.text("#first-call"), "curl -H 'Authorization: Bearer "+d.text("#secret")+"' "+s.server.URL+"/v1/whoami")
	equal(t, "calls that would be refused", len(create("sql").all("#first-call")), 0)
}

func TestManualIsAccessible(t *testing.T) {
	paths := []string{"/manual/", "/manual/guides/telemetry"}
	if !testing.Short() {
		paths = manualPaths(open(t, nil), "/manual/")
	}

	for _, path := range paths {
		t.Run(path, func(t *testing.T) { look{path: path, user: fake.Member}.show(t, narrow).check(narrow, "light") })
	}
	t.Run("wide, without sign-in", func(t *testing.T) {
		look{path: "/manual/guides/telemetry"}.show(t, 1280).check(1280, "light", "dark")
	})
}
