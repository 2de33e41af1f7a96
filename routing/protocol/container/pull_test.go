package container

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/table"
)

func TestPullWithAnonymousToken(t *testing.T) {
	b := newBackend(t, withTokens)
	idx := index(t)
	b.pushDirect(t, "acme/app:1.2", idx)
	g := newGateway(t, host(b.image("acme/app")))

	if got, want := g.pull(t, "acme/app:1.2"), childOf(t, idx); got != want {
		t.Errorf("pulled %s, want %s", got, want)
	}
	if n := b.tokens.Load(); n != 1 {
		t.Errorf("got %d token requests, want 1", n)
	}
	events := g.takeEvents()
	counted := countable(events)
	if len(counted) != 2 {
		t.Fatalf("got countable events %+v, want two", counted)
	}
	top, child := counted[0], counted[1]
	if top.Reference != "1.2" || top.Version != "1.2" || top.Digest != digest(t, idx) || top.Platform != "" {
		t.Errorf("event of the index: got %+v", top)
	}
	if child.Digest != childOf(t, idx) || child.Reference != child.Digest || child.Version != "1.2" ||
		child.Platform != "linux" || child.Arch != "arm64" {
		t.Errorf("event of the child: got %+v", child)
	}
	blobs := 0
	for _, e := range events {
		if e.OriginHost != b.host() || e.Status != http.StatusOK || e.Package != "acme/app" {
			t.Errorf("got event %+v", e)
		}
		if e.Type == event.BlobFetch {
			blobs++
		}
	}
	if blobs != 3 {
		t.Errorf("got %d blobs, want a config and two layers", blobs)
	}
}

func TestAnonymousTokensAreHiddenFromClients(t *testing.T) {
	b, g := newImageGateway(t, image(t))
	resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/1", "Authorization", "Bearer mine", "Cookie", "a=b", "X-Forwarded-For", "192.0.2.1")
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Www-Authenticate") != "" {
		t.Errorf("got %s with header %v, want 200 without a challenge", resp.Status, resp.Header)
	}
	_ = text(t, resp)
	for _, r := range b.takeRequests() {
		if r.Header.Get("Authorization") == "Bearer mine" || r.Header.Get("Cookie") != "" || r.Header.Get("X-Forwarded-For") != "" {
			t.Errorf("registry received the client's header: %v", r.Header)
		}
	}
}

func TestClientsAreRedirectedToOpenRegistries(t *testing.T) {
	b := newBackend(t)
	idx := index(t)
	b.pushDirect(t, "acme/app:1", idx)
	g := newGateway(t, host(
		b.image("acme/app"),
		catalog.Image{Name: "renamed", Registry: b.host(), Repository: "acme/app", PlainHTTP: true},
	))
	for _, repository := range []string{"acme/app", "renamed"} {
		if got, want := g.pull(t, repository+":1"), childOf(t, idx); got != want {
			t.Errorf("pulled %s, want %s", got, want)
		}
		for _, e := range g.takeEvents() {
			if e.Status != http.StatusFound {
				t.Errorf("got event %+v", e)
			}
		}
	}
	want := b.URL + "/v2/acme/app/manifests/1"
	for _, method := range []string{http.MethodGet, http.MethodHead} {
		resp := g.do(t, method, "/v2/renamed/manifests/1?ns=docker.io")
		_ = text(t, resp)
		if resp.StatusCode != http.StatusFound || resp.Header.Get("Location") != want {
			t.Errorf("%s: got %s to %q, want %q", method, resp.Status, resp.Header.Get("Location"), want)
		}
	}
	events := g.takeEvents()
	if len(events) != 2 || !events[0].Countable || events[1].Countable || events[0].Version != "1" {
		t.Errorf("got events %+v, want two of which the first is countable", events)
	}
	// The gateway probes the registry once, and the repository once.
	probes := 0
	for _, r := range b.takeRequests() {
		if r.UserAgent() == userAgent && r.Header.Get("Accept") == anyManifest {
			probes++
		}
	}
	if probes != 2 {
		t.Errorf("got %d probes, want 2", probes)
	}
	// Only an image that isn't renamed can have its tags listed by the registry.
	if resp := g.do(t, http.MethodGet, "/v2/acme/app/tags/list?n=5"); resp.Header.Get("Location") != b.URL+"/v2/acme/app/tags/list?n=5" {
		t.Errorf("tags: got %s %v, want a redirect to the registry", resp.Status, resp.Header)
	}
	if resp := g.do(t, http.MethodGet, "/v2/renamed/tags/list"); resp.StatusCode != http.StatusOK {
		t.Errorf("tags of a renamed image: got %s, want 200", resp.Status)
	}
}

func TestManifestHeadersAndBody(t *testing.T) {
	img := image(t)
	b, g := newImageGateway(t, img)
	raw, err := img.RawManifest()
	require.NoError(t, err)
	for _, reference := range []string{"1", digest(t, img), strings.Replace(digest(t, img), ":", "%3A", 1)} {
		for _, method := range []string{http.MethodGet, http.MethodHead} {
			resp := g.do(t, method, "/v2/acme/app/manifests/"+reference,
				"Accept", "application/vnd.oci.image.manifest.v1+json", "Accept", "application/vnd.docker.distribution.manifest.v2+json")
			body := text(t, resp)
			if resp.StatusCode != http.StatusOK || resp.Header.Get("Docker-Content-Digest") != digest(t, img) ||
				resp.Header.Get("Content-Type") != "application/vnd.docker.distribution.manifest.v2+json" ||
				resp.Header.Get("Content-Length") != fmt.Sprint(len(raw)) {
				t.Errorf("%s %s: got %s %v", method, reference, resp.Status, resp.Header)
			}
			if method == http.MethodGet && body != string(raw) {
				t.Errorf("got body %s, want %s", body, raw)
			}
		}
	}
	for _, r := range b.takeRequests() {
		if strings.Contains(r.URL.Path, "/manifests/") && r.Header.Get("Accept") !=
			"application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json" {
			t.Errorf("registry received Accept %q", r.Header["Accept"])
		}
	}
	for _, e := range g.takeEvents() {
		if e.Version != "1" {
			t.Errorf("%s: got version %q, want 1", e.Reference, e.Version)
		}
	}
}

func TestPullFromCollection(t *testing.T) {
	b := newBackend(t, withTokens)
	img := image(t)
	b.pushDirect(t, "acme/new:1", img)
	g := newGateway(t, fakeHost{"acme/new": {
		Kind: table.CollectionRule, Collection: &catalog.Collection{Registry: b.host(), Pattern: "acme/*", PlainHTTP: true},
	}})
	if got := g.pull(t, "acme/new:1"); got != digest(t, img) {
		t.Errorf("pulled %s, want %s", got, digest(t, img))
	}
	for _, e := range g.takeEvents() {
		if e.Package != "acme/new" || e.PackageType != "docker" {
			t.Errorf("got event %+v", e)
		}
	}
}

func TestAPIBaseNeedsNoCredentials(t *testing.T) {
	g := newGateway(t, host())
	for _, path := range []string{"/v2/", "/v2"} {
		resp := g.do(t, http.MethodGet, path)
		if body := text(t, resp); resp.StatusCode != http.StatusOK || body != "{}" ||
			resp.Header.Get("Docker-Distribution-Api-Version") != "registry/2.0" {
			t.Errorf("%s: got %s %s %v", path, resp.Status, body, resp.Header)
		}
	}
}

func TestAttachedManifestsAreNotCountedAsPulls(t *testing.T) {
	b := newBackend(t, withTokens)
	idx, signed := index(t), mutate.MediaType(image(t), types.OCIManifestSchema1)
	list, err := idx.IndexManifest()
	require.NoError(t, err)
	subject := list.Manifests[0]
	subject.Platform = nil
	signature := mutate.Subject(signed, subject).(v1.Image)
	b.pushDirect(t, "acme/app:1", idx)
	b.pushDirect(t, "acme/app:signature", signature)
	g := newGateway(t, host(b.image("acme/app")))
	for _, tt := range []struct{ what, reference, want string }{
		{"index", "1", ""},
		{"image in the index", list.Manifests[0].Digest.String(), ""},
		{"attestation in the index", list.Manifests[2].Digest.String(), event.Companion},
		{"manifest with a subject", digest(t, signature), event.Companion},
		{"the same from the cache", digest(t, signature), event.Companion},
	} {
		_ = text(t, g.do(t, http.MethodGet, "/v2/acme/app/manifests/"+tt.reference))
		if events := g.takeEvents(); len(events) != 1 || events[0].Uncounted != tt.want {
			t.Errorf("%s: got events %+v, want one with Uncounted %q", tt.what, events, tt.want)
		}
	}
}
