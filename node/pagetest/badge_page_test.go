package pagetest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/node/pagetest/fake"
)

func TestBadgePageShowsMarkup(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	page := s.text("/badge?package=p-server&kind=company-badge&style=social&color=red&logo=docker&logo-color=gold&label-color=")
	const image = "https://tallygate.example/package/company-badge/p-server?style=social&color=red&logo=docker&logo-color=gold"
	for _, want := range []string{"![companies](" + image + ")", `alt="companies" src="` + strings.ReplaceAll(image, "&", "&amp;") + `"`, ".. image:: " + image} {
		if !strings.Contains(page, want) {
			t.Errorf("missing %q in %s", want, page)
		}
	}
}

func TestBadgePageSupportsDownloadsByPeople(t *testing.T) {
	page := open(t, nil).as(fake.Operator).text("/badge?package=p-server&kind=installs-by-people")
	if !strings.Contains(page, "![downloads by people](https://tallygate.example/package/installs-badge/p-server?sender=person)") {
		t.Error(page)
	}
}

func TestBadgePageReportsInvalidParameters(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	page := s.text("/badge?package=p-server&color=reddish&label-color=07c&logo=nothing-of-the-kind")
	if !strings.Contains(page, "“reddish” is not valid") || !strings.Contains(page, "no logo “nothing-of-the-kind”") || strings.Contains(page, "“07c”") {
		t.Error(page)
	}
}

func TestBadgePageRequiresAccess(t *testing.T) {
	for token, want := range map[string]int{fake.Operator: http.StatusOK, fake.Member: http.StatusNotFound} {
		if got := open(t, nil).as(token).get("/badge?package=p-worker").StatusCode; got != want {
			t.Errorf("%s: status %d, want %d", token, got, want)
		}
	}
}

func TestBadgePreviewIsPrivate(t *testing.T) {
	s := open(t, nil)
	const path = "/badge/preview/package/installs-badge/p-server?style=plastic"
	if got := s.get(path); got.StatusCode == http.StatusOK {
		t.Errorf("%s without signing in", got.Status)
	}
	got := s.as(fake.Operator).get(path)
	h := got.Header
	if got.StatusCode != http.StatusOK || !strings.HasPrefix(h.Get("Content-Type"), "image/svg+xml") {
		t.Errorf("%s, %v", got.Status, h)
	}
	if h.Get("Cache-Control") != "no-store" || h.Get("Access-Control-Allow-Origin") != "" ||
		strings.Contains(h.Get("Content-Security-Policy"), "unsafe") || !strings.Contains(h.Get("Content-Security-Policy"), "sandbox") {
		t.Errorf("headers: %v", h)
	}
	if got := s.get("/badge/preview/elsewhere").StatusCode; got != http.StatusNotFound {
		t.Errorf("status %d for an unknown badge", got)
	}
}

func TestPackagePageLinksToItsBadge(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	if got := s.page("/packages/acme/docker/server?tab=settings", http.StatusOK).link("Badge for a README"); got != "/badge?package=p-server" {
		t.Errorf("the link is %q, want \"/badge?package=p-server\"", got)
	}
}
