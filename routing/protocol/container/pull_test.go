package container

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/assert"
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
	assert.Equal(t, "1.2", top.Reference, "event of the index: Reference")
	assert.Equal(t, "1.2", top.Version, "event of the index: Version")
	assert.Equal(t, digest(t, idx), top.Digest, "event of the index: Digest")
	assert.Empty(t, top.Platform, "event of the index: Platform")

	assert.Equal(t, childOf(t, idx), child.Digest, "event of the child: Digest")
	assert.Equal(t, child.Digest, child.Reference, "event of the child: Reference")
	assert.Equal(t, "1.2", child.Version, "event of the child: Version")
	assert.Equal(t, "linux", child.Platform, "event of the child: Platform")
	assert.Equal(t, "arm64", child.Arch, "event of the child: Arch")

	blobs := 0
	for _, e := range events {
		assert.Equal(t, b.host(), e.OriginHost, "OriginHost of event %+v", e)
		assert.Equal(t, http.StatusOK, e.Status, "Status of event %+v", e)
		assert.Equal(t, "acme/app", e.Package, "Package of event %+v", e)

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
	assert.Equal(t, http.StatusOK, resp.StatusCode, "status")
	assert.Empty(t, resp.Header.Get("Www-Authenticate"), "challenge that the client got")

	_ = text(t, resp)
	for _, r := range b.takeRequests() {
		assert.NotEqual(t, "Bearer mine", r.Header.Get("Authorization"), "the registry received the client's Authorization")
		assert.Empty(t, r.Header.Get("Cookie"), "the registry received the client's Cookie")
		assert.Empty(t, r.Header.Get("X-Forwarded-For"), "the registry received the client's X-Forwarded-For")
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
		assert.Equal(t, http.StatusFound, resp.StatusCode, "%s: status", method)
		assert.Equal(t, want, resp.Header.Get("Location"), "%s: Location", method)
	}
	events := g.takeEvents()
	require.Len(t, events, 2, "events")
	assert.True(t, events[0].Countable, "the GET must count")
	assert.False(t, events[1].Countable, "the HEAD must not count")
	assert.Equal(t, "1", events[0].Version, "version in the event of the GET")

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
			t.Run(method+" "+reference, func(t *testing.T) {
				resp := g.do(t, method, "/v2/acme/app/manifests/"+reference,
					"Accept", "application/vnd.oci.image.manifest.v1+json", "Accept", "application/vnd.docker.distribution.manifest.v2+json")
				body := text(t, resp)
				assert.Equal(t, http.StatusOK, resp.StatusCode, "status")
				assert.Equal(t, digest(t, img), resp.Header.Get("Docker-Content-Digest"), "Docker-Content-Digest")
				assert.Equal(t, "application/vnd.docker.distribution.manifest.v2+json", resp.Header.Get("Content-Type"), "Content-Type")
				assert.Equal(t, fmt.Sprint(len(raw)), resp.Header.Get("Content-Length"), "Content-Length")

				if method == http.MethodGet && body != string(raw) {
					t.Errorf("got body %s, want %s", body, raw)
				}
			})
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
		assert.Equal(t, "acme/new", e.Package, "Package of event %+v", e)
		assert.Equal(t, "docker", e.PackageType, "PackageType of event %+v", e)
	}
}

func TestAPIBaseNeedsNoCredentials(t *testing.T) {
	g := newGateway(t, host())
	for _, path := range []string{"/v2/", "/v2"} {
		resp := g.do(t, http.MethodGet, path)
		body := text(t, resp)
		assert.Equal(t, http.StatusOK, resp.StatusCode, "%s: status", path)
		assert.Equal(t, "{}", body, "%s: body", path)
		assert.Equal(t, "registry/2.0", resp.Header.Get("Docker-Distribution-Api-Version"), "%s: Docker-Distribution-Api-Version", path)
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
		events := g.takeEvents()
		require.Len(t, events, 1, "%s: events", tt.what)
		assert.Equal(t, tt.want, events[0].Uncounted, "%s: why the event doesn't count", tt.what)
	}
}
