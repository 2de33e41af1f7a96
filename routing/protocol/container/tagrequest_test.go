package container

import (
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// pullVersion requests a manifest by digest and returns the version in its event.
func (g *gateway) pullVersion(t *testing.T, digest, agent string) string {
	t.Helper()
	g.takeEvents()
	g.do(t, http.MethodGet, "/v2/acme/app/manifests/"+digest, "User-Agent", agent, "Accept", anyManifest)
	events := g.takeEvents()
	require.Len(t, events, 1, "events")
	require.True(t, events[0].Countable, "the pull must count: %+v", events[0])

	return events[0].Version
}

func TestDigestPullIsRecordedWithRequestedTag(t *testing.T) {
	for name, open := range map[string]bool{"redirected": true, "proxied": false} {
		t.Run(name, func(t *testing.T) {
			b := newBackend(t)
			one, two := image(t), image(t)
			for tag, what := range map[string]remote.Taggable{"1.2": one, "latest": one, "2.0": two} {
				b.pushDirect(t, "acme/app:"+tag, what)
			}
			g := newGateway(t, host(catalog.Image{Registry: b.host(), Repository: "acme/app", PlainHTTP: true, AlwaysProxy: !open}))
			head := func(tag, agent string) {
				t.Helper()
				want := http.StatusOK
				if open {
					want = http.StatusFound
				}
				if resp := g.do(t, http.MethodHead, "/v2/acme/app/manifests/"+tag, "User-Agent", agent, "Accept", anyManifest); resp.StatusCode != want {
					t.Fatalf("HEAD of %s: got %s, want %d", tag, resp.Status, want)
				}
				testwait.Until(t, "all tags are resolved", g.tagRequests.slots.IsIdle)
			}
			head("1.2", "docker/1")
			head("latest", "docker/2")
			for agent, want := range map[string]string{"docker/1": "1.2", "docker/2": "latest"} {
				if got := g.pullVersion(t, digest(t, one), agent); got != want {
					t.Errorf("%s: got version %q, want %q", agent, got, want)
				}
			}
			// One client uses two tags, and each digest keeps its own.
			head("2.0", "docker/1")
			if got := g.pullVersion(t, digest(t, one), "docker/1"); got != "1.2" {
				t.Errorf("first tag: got version %q, want 1.2", got)
			}
			if got := g.pullVersion(t, digest(t, two), "docker/1"); got != "2.0" {
				t.Errorf("second tag: got version %q, want 2.0", got)
			}
			// A client requests a digest to which none of its tags pointed.
			if got := g.pullVersion(t, digest(t, two), "docker/2"); got != "2.0" && got != "" {
				t.Errorf("digest without a tag: got version %q, want 2.0 or none", got)
			}
		})
	}
}

func TestAllRequestsOfAPullShareItsTag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := newTagRequests()
		key := tagRequestKey{source: 1}
		check := func(digest string, known manifestMetadata, want string) {
			t.Helper()
			if tag := i.tag(key, digest, known); tag != want {
				t.Errorf("%s: got tag %q, want %q", digest, tag, want)
			}
		}
		i.add(key, "1.2", "")
		check("sha256:a", manifestMetadata{}, "1.2")
		i.add(key, "2.0", "")
		check("sha256:a", manifestMetadata{}, "") // ambiguous
		i.setDigest(key, "2.0", "sha256:b")
		check("sha256:a", manifestMetadata{}, "1.2")
		check("sha256:b", manifestMetadata{}, "2.0")
		i.setDigest(key, "1.2", "sha256:b")
		check("sha256:b", manifestMetadata{}, "2.0") // the last tag requested
		check("sha256:a", manifestMetadata{}, "")
		// Other clients used another tag for the same image.
		check("sha256:child", manifestMetadata{tag: "latest", index: "sha256:b"}, "2.0")
		check("sha256:child", manifestMetadata{tag: "latest", index: "sha256:other"}, "")
		check("sha256:c", manifestMetadata{tag: "latest"}, "latest") // by digest
		check("sha256:child", manifestMetadata{tag: "3.0", index: "sha256:c"}, "latest")

		// A client that requests no tag.
		key.source = 2
		check("sha256:b", manifestMetadata{tag: "latest"}, "latest")
		check("sha256:child", manifestMetadata{tag: "2.0", index: "sha256:b"}, "latest")
		for _, tag := range []string{"a", "b", "c", "d", "e"} {
			i.add(key, tag, "sha256:"+tag)
		}
		check("sha256:b", manifestMetadata{}, "b")
		time.Sleep(tagRequestTTL)
		check("sha256:e", manifestMetadata{}, "")
	})
}

func TestUntrackedClientsAreNotRemembered(t *testing.T) {
	b := newBackend(t)
	img := image(t)
	b.pushDirect(t, "acme/app:1.2", img)
	g := newGateway(t, host(b.image("acme/app")))
	g.dnt.Store(true)
	g.do(t, http.MethodHead, "/v2/acme/app/manifests/1.2", "User-Agent", "docker/1")
	if n := g.tagRequests.cache.Len(); n != 0 {
		t.Errorf("%d clients are remembered, want none", n)
	}
	g.dnt.Store(false)
	if got := g.pullVersion(t, digest(t, img), "docker/1"); got != "" {
		t.Errorf("got version %q from an untracked request, want none", got)
	}
}

func TestClientsAtOtherAddressesHaveTheirOwnTags(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		keyOf := func(address string) tagRequestKey {
			return (&pull{handler: s.Handler, r: &http.Request{RemoteAddr: address, Header: http.Header{}, URL: new(url.URL)}}).tagRequestKeyOf(endpoint{})
		}
		assert.NotEqual(s.t, keyOf(bobAddress), keyOf(aliceAddress), "clients at different addresses must have different keys")
		assert.Equal(s.t, keyOf("192.0.2.1:2"), keyOf("192.0.2.1:1"), "the client's port must not change the key")
	})
}
