package container

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestFailoverToAnotherRegistry(t *testing.T) {
	idx := index(t)
	broken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer broken.Close()
	unreachable := httptest.NewServer(nil)
	unreachable.Close()
	unpaid := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusPaymentRequired)
	}))
	defer unpaid.Close()
	rateLimited := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v2/" {
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer rateLimited.Close()
	for name, first := range map[string]string{
		"service unavailable": hostPort(broken), "connection refused": hostPort(unreachable),
		"payment required": hostPort(unpaid), "rate limit": hostPort(rateLimited),
	} {
		t.Run(name, func(t *testing.T) {
			b := newBackend(t, withTokens)
			b.pushDirect(t, "acme/app:1", idx)
			g := newGateway(t, host(catalog.Image{
				Registry: first, FailoverRegistries: []string{b.host()}, Repository: "acme/app", PlainHTTP: true,
			}))
			if got, want := g.pull(t, "acme/app:1"), childOf(t, idx); got != want {
				t.Errorf("pulled %s, want %s", got, want)
			}
			for _, e := range g.takeEvents() {
				if e.OriginHost != b.host() {
					t.Errorf("got event %+v, want origin host %s", e, b.host())
				}
			}
			// The first registry may have what the failover lacks.
			for _, path := range []string{"/v2/acme/app/manifests/other", "/v2/acme/app/blobs/sha256:" + strings.Repeat("0", 64)} {
				if resp := g.do(t, http.MethodGet, path); resp.StatusCode == http.StatusNotFound {
					t.Errorf("%s: got %s, want the first registry's failure", path, resp.Status)
				}
			}
		})
	}
}

func TestLayersComeFromTheFailoverThatHasThem(t *testing.T) {
	unreachable := httptest.NewServer(nil)
	unreachable.Close()
	lacking, complete := newBackend(t, withTokens), newBackend(t, withTokens)
	idx := index(t)
	complete.pushDirect(t, "acme/app:1", idx)
	g := newGateway(t, host(catalog.Image{
		Registry: hostPort(unreachable), FailoverRegistries: []string{lacking.host(), complete.host()}, Repository: "acme/app", PlainHTTP: true,
	}))
	if got, want := g.pull(t, "acme/app:1"), childOf(t, idx); got != want {
		t.Errorf("pulled %s, want %s", got, want)
	}
}

func TestNotFoundDoesNotFailOver(t *testing.T) {
	first, second := newBackend(t, withTokens), newBackend(t, withTokens)
	first.pushDirect(t, "acme/app:1", image(t))
	second.pushDirect(t, "acme/app:2", image(t))
	g := newGateway(t, host(catalog.Image{
		Registry: first.host(), FailoverRegistries: []string{second.host()}, Repository: "acme/app", PlainHTTP: true,
	}))
	resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/2")
	if body := text(t, resp); resp.StatusCode != http.StatusNotFound || !strings.Contains(body, codeManifestUnknown) {
		t.Errorf("got %s %s, want 404 and %s", resp.Status, body, codeManifestUnknown)
	}
	if n := len(second.takeRequests()); n != 0 {
		t.Errorf("second registry got %d requests, want none", n)
	}
}

func TestClientsPullFromTheirMirror(t *testing.T) {
	general, mirror := newBackend(t, withTokens), newBackend(t, withTokens)
	main, mirrored, fresh := index(t), index(t), image(t)
	general.pushDirect(t, "acme/app:1", main)
	general.pushDirect(t, "acme/app:2", fresh)
	mirror.pushDirect(t, "cn/app:1", mirrored)
	g := newGateway(t, host(catalog.Image{
		Registry: general.host(), Repository: "acme/app", PlainHTTP: true,
		Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: mirror.host() + "/cn/app"}},
	}))
	g.locate = func(r *http.Request) catalog.Place { return catalog.Place{Country: r.Header.Get("Country")} }
	digestAt := func(tag, country string) string {
		t.Helper()
		resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/"+tag, "Country", country)
		if text(t, resp); resp.StatusCode != http.StatusOK || resp.Header.Get("Cache-Control") != "private" {
			t.Errorf("%s from %s: %s, Cache-Control %q", tag, country, resp.Status, resp.Header.Get("Cache-Control"))
		}
		return resp.Header.Get("Docker-Content-Digest")
	}
	for range 2 { // the second response comes from the cache
		for country, want := range map[string]v1.ImageIndex{"CN": mirrored, "DE": main} {
			if digest, _ := want.Digest(); digestAt("1", country) != digest.String() {
				t.Errorf("%s got an image from the wrong registry", country)
			}
		}
	}
	if digest, _ := fresh.Digest(); digestAt("2", "CN") != digest.String() {
		t.Error("a tag missing from the mirror was not pulled from the main registry")
	}
}

func TestImagesMissingFromMirror(t *testing.T) {
	general, mirror := newBackend(t), newBackend(t)
	old, fresh := index(t), index(t)
	mirror.pushDirect(t, "acme/app:1", old)
	general.pushDirect(t, "acme/app:2", fresh)
	g := newGateway(t, host(catalog.Image{
		Registry: general.host(), Repository: "acme/app", PlainHTTP: true,
		Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: mirror.host()}},
	}))
	g.locate = func(*http.Request) catalog.Place { return catalog.Place{Country: "CN"} }
	for range 2 {
		for tag, want := range map[string]v1.ImageIndex{"1": old, "2": fresh} {
			if got := g.pull(t, "acme/app:"+tag); got != childOf(t, want) {
				t.Errorf("tag %s: pulled %s, want %s", tag, got, childOf(t, want))
			}
		}
	}
}
