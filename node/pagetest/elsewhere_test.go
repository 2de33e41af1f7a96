package pagetest

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/counters"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/routing/webapi"
)

// publicCounts gives each package counters that have been read and counters that haven't.
func publicCounts(w *fake.World) {
	read := fake.Now.Add(-time.Hour)
	w.Figures.Counters = func(*catalog.Package) (list []counters.Counter) {
		for _, source := range counters.Sources(&catalog.Package{Type: catalog.NPM, Name: "public-name", Website: "https://www.npmjs.com/package/public-name"}) {
			list = append(list, counters.Counter{Source: source, History: &counters.History{Read: read, Tried: read, First: read.Truncate(24*time.Hour).AddDate(0, 0, -2), Days: []int64{70_000, -1, 7_001}}})
		}
		for _, source := range counters.Sources(&catalog.Package{Type: catalog.Docker, Image: &catalog.Image{Registry: "docker.io", Repository: "a/b"}}) {
			list = append(list, counters.Counter{Source: source, History: new(counters.History)})
		}
		return list
	}
}

// TestPublicCountsAreShown checks that a package's page shows the public counts next to those of
// the gateway.
func TestPublicCountsAreShown(t *testing.T) {
	s := open(t, publicCounts).as(fake.Operator)
	for _, path := range []string{"/packages/acme/docker/server", "/packages/acme/docker/server?period=24h"} {
		text := s.text(path)
		for _, want := range []string{"Downloads by channel", "public-name", "24 November 2026", "This gateway", "Reading…"} {
			if !strings.Contains(text, want) {
				t.Errorf("%s doesn't have %q", path, want)
			}
		}
	}
	if !strings.Contains(s.text("/packages/acme/docker/server?period=all"), "77,001") {
		t.Error("the total isn't the sum of the days")
	}
}

func TestEditSourcesOfPublicCounts(t *testing.T) {
	var store *fake.Store
	s := open(t, func(w *fake.World) {
		store = w.Store
		w.Figures.Counters = counters.New(counters.Options{Store: &webapi.Store{View: w.Store.View}}).Of
	}).as(fake.Operator)
	const home = "/packages/acme/docker/server"
	if text := s.text("/packages/acme/event/telemetry"); !strings.Contains(text, "Add where else this package is published") {
		t.Error("a package without sources has no link to add one")
	}
	form := func(source string) url.Values {
		return url.Values{"in": {"p-server"}, "next": {home}, "source": {source}}
	}
	if resp := s.post("/public-counts", form("rocket")); resp.StatusCode != http.StatusUnprocessableEntity {
		t.Errorf("invalid source: %d", resp.StatusCode)
	}
	for _, step := range []struct{ path, source, want string }{
		{"/public-counts", "https://github.com/Acme/Server/releases", "[github:acme/server]"},
		{"/public-counts", "brew: server", "[github:acme/server homebrew:server]"},
		{"/public-counts/remove", "github:acme/server", "[homebrew:server]"},
	} {
		if resp := s.post(step.path, form(step.source)); resp.StatusCode != http.StatusSeeOther || resp.Header.Get("Location") != home {
			t.Errorf("%s %s: %d", step.path, step.source, resp.StatusCode)
		}
		if got := fmt.Sprint(store.View().Package("p-server").PublicCounts); got != step.want {
			t.Errorf("%s %s: %s, want %s", step.path, step.source, got, step.want)
		}
	}
	if text := s.text(home); !strings.Contains(text, "Homebrew server") || !strings.Contains(text, "Reading…") {
		t.Errorf("the new source isn't shown")
	}
	s.as(fake.Organizer).page("/public-counts?in=p-server", http.StatusNotFound)
}
