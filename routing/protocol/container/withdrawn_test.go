package container

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

func TestWithdrawnTagsAreRefusedAndMovingOnesGoBack(t *testing.T) {
	for name, wrap := range map[string][]func(*backend, http.Handler) http.Handler{"redirects": nil, "proxies": {withTokens}} {
		t.Run(name, func(t *testing.T) {
			b, digests := newBackend(t, wrap...), map[string]string{}
			for _, tags := range []string{"1.4.1", "1.4.1-alpine", "1.4.2 v1.4.2 1.4 1 latest sha-abc1234", "1.4.2-alpine alpine", "1.4.2-slim 1-slim", "1.4.20 edge", "2.0.0 2.0"} {
				img := image(t)
				for tag := range strings.FieldsSeq(tags) {
					b.pushDirect(t, "acme/app:"+tag, img)
					digests[tag] = digest(t, img)
				}
			}
			h := host(b.image("acme/app"))
			pkg, g := h["acme/app"].Package, newGateway(t, h)
			g.pull(t, "acme/app:latest") // it is cached
			pkg.Withdrawn = []catalog.Withdrawal{
				{Version: "1.4.2", Reason: "stolen token", Previous: "1.4.1"},
				{Version: "2.0.0", Reason: "stolen token", Previous: "1.4.20"},
				{Version: "1.4.20", Reason: "mistake", UndoneAt: time.Now()},
			}
			g.takeEvents()
			for tag := range strings.FieldsSeq("1.4.2 v1.4.2 1.4.2-alpine 1-slim 2.0 sha-abc1234") {
				get, head := g.do(t, http.MethodGet, "/v2/acme/app/manifests/"+tag), g.do(t, http.MethodHead, "/v2/acme/app/manifests/"+tag)
				body := text(t, get)
				assert.Equal(t, 403, get.StatusCode, "%s: status of GET", tag)
				assert.Equal(t, 403, head.StatusCode, "%s: status of HEAD", tag)
				assert.Contains(t, body, `"DENIED"`, tag)
				assert.Contains(t, body, "was withdrawn: stolen token", tag)
			}

			events := g.takeEvents()
			assert.Len(t, events, 12, "want one event for each refusal")
			for _, e := range events {
				assert.Equal(t, event.Withdrawn, e.Uncounted, "why the refusal of %s doesn't count", e.Reference)
				assert.False(t, e.Countable, "the refusal of %s counts", e.Reference)
			}

			for tag, want := range map[string]string{"latest": "1.4.1", "1.4": "1.4.1", "1": "1.4.1", "alpine": "1.4.1-alpine", "edge": "edge", "1.4.20": "1.4.20"} {
				if got := g.pull(t, "acme/app:"+tag); got != digests[want] {
					t.Errorf("%s doesn't lead to %s", tag, want)
				}
			}

			list := text(t, g.do(t, http.MethodGet, "/v2/acme/app/tags/list"))
			assert.Contains(t, list, `"1.4.20"`, "tag list for clients")
			assert.NotContains(t, list, `1.4.2"`, "tag list for clients")
			assert.NotContains(t, list, "1.4.2-", "tag list for clients")

			all, err := g.Tags(t.Context(), pkg)
			require.NoError(t, err)
			assert.Len(t, all, len(digests), "Tags must include withdrawn tags")
			assert.Contains(t, all, "1.4.2", "Tags must include withdrawn tags")
		})
	}
}

func TestWithdrawnImagesAreKnownAfterTheirTagsWereDeleted(t *testing.T) {
	before, after := newBackend(t, withTokens), newBackend(t, withTokens)
	digests, w := map[string]string{}, catalog.Withdrawal{Version: "1.4.2", Reason: "stolen token", Previous: "1.4.1", Digests: map[string]string{}}
	for _, tags := range []string{
		"1.4.1", "distroless-1.4.1", "sha-fff0000", "1.4.2 latest stable v1.4 sha-abc1234 20260101 main", "distroless-1.4.2 distroless distroless-1.4 latest-distroless",
	} {
		img := image(t)
		for tag := range strings.FieldsSeq(tags) {
			if digests[tag] = digest(t, img); versioning.OfTag(tag) == w.Version {
				before.pushDirect(t, "acme/app:"+tag, img)
			} else {
				after.pushDirect(t, "acme/app:"+tag, img)
			}
		}
	}
	h := host(before.image("acme/app"))
	g := newGateway(t, h)
	for _, tag := range []string{"1.4.2", "distroless-1.4.2"} {
		var err error
		w.Digests[tag], err = g.Digest(t.Context(), h["acme/app"].Package, tag)
		require.NoError(t, err)
	}
	h = host(after.image("acme/app"))
	h["acme/app"].Package.Withdrawn = []catalog.Withdrawal{w}
	g = newGateway(t, h)
	for tag, want := range map[string]string{
		"latest": "1.4.1", "stable": "1.4.1", "v1.4": "1.4.1", "sha-fff0000": "sha-fff0000",
		"distroless": "distroless-1.4.1", "distroless-1.4": "distroless-1.4.1", "latest-distroless": "distroless-1.4.1",
		"distroless-1.4.2": "", "sha-abc1234": "", "20260101": "", "main": "",
	} {
		resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/"+tag)
		body := text(t, resp)
		assert.Equal(t, digests[want], resp.Header.Get("Docker-Content-Digest"), "%s: want the digest of image %q", tag, want)
		assert.Equal(t, want == "", resp.StatusCode == http.StatusForbidden, "whether %s is refused; got %d %s", tag, resp.StatusCode, body)
	}
}

func TestOnlyClientsWithAccessLearnOfAWithdrawal(t *testing.T) {
	v := newPrivateRegistry(t)
	good, bad := image(t), image(t)
	v.pushDirect(t, "acme/app:1.1", good)
	v.pushDirect(t, "acme/app:1.2", bad)
	v.pushDirect(t, "acme/app:latest", bad)
	h := host(v.privateImage("app", "acme/app"))
	h["app"].Package.Withdrawn = []catalog.Withdrawal{{Version: "1.2", Reason: "stolen token", Previous: "1.1"}}
	g := newSecureGateway(t, h)
	login := basicHeader("alice", "secret")
	resp := g.doTLS(t, http.MethodGet, "/v2/app/manifests/1.2", "Authorization", login)
	assert.Equal(t, 403, resp.StatusCode, "with access: status")
	assert.Contains(t, text(t, resp), "stolen token", "with access: body")

	if resp := g.doTLS(t, http.MethodGet, "/v2/app/manifests/latest", "Authorization", login); resp.Header.Get("Docker-Content-Digest") != digest(t, good) {
		t.Errorf("latest: got %d %s", resp.StatusCode, text(t, resp))
	}
	for _, tag := range []string{"1.2", "latest"} {
		resp := g.doTLS(t, http.MethodGet, "/v2/app/manifests/"+tag)
		assert.Equal(t, 401, resp.StatusCode, "%s without access: status", tag)
		assert.NotContains(t, text(t, resp), "stolen", "%s without access: body", tag)
	}
}

func TestWithdrawnImageStaysStoppedWhileTheRegistryIsDown(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.2", Reason: "stolen token", Previous: "1.1"}}
		s.answers = map[string]string{"/manifests/latest": "200 bad", "/manifests/1.2": "503", "/manifests/1.1": "200 good"}
		s.expect("GET manifests/latest", "503") // it can't be told yet
		s.answers["/manifests/1.2"] = "200 bad"
		s.expect("GET manifests/latest", "200 good")
		for _, answers := range []map[string]string{{"/manifests/latest": "200 bad", "/manifests/1.1": "200 good"}, {"r.test": "refuse"}} {
			time.Sleep(time.Hour)
			s.answers = answers // the withdrawn tag is deleted, and then the registry goes down
			if w := s.expect("GET manifests/latest", "200"); w.Body.String() != "good" {
				s.t.Errorf("got the manifest %q", w.Body)
			}
		}
	})
}

func TestMovingTagsGoBackOnlyToAnotherImage(t *testing.T) {
	for _, tt := range []struct {
		previous    string // the version before the withdrawn 1.2
		atPrevious  string // the registry's answer for v1.1
		atWithdrawn string // and for v1.2
		want        string // for latest, which has the image "bad"
	}{
		{previous: "1.1", atPrevious: "200 good", atWithdrawn: "200 bad", want: "200 good"},
		{previous: "", atPrevious: "200 good", atWithdrawn: "200 bad", want: "403"},
		{previous: "1.1", atPrevious: "200 bad", atWithdrawn: "200 bad", want: "403"},
		{previous: "1.1", atPrevious: "404", atWithdrawn: "200 bad", want: "403"},
		{previous: "1.1", atPrevious: "503", atWithdrawn: "200 bad", want: "403"},
		{previous: "1.1", atPrevious: "200 good", atWithdrawn: "429", want: "429"},
		{previous: "1.1", atPrevious: "200 good", atWithdrawn: "404", want: "200 bad"},
	} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.2", Previous: tt.previous}}
			for i := range maxLookedUp { // only the highest are compared
				s.pkg.Withdrawn = slices.Insert(s.pkg.Withdrawn, 0, catalog.Withdrawal{Version: fmt.Sprint("0.", i)})
			}
			s.answers = map[string]string{"/manifests/latest": "200 bad", sum("bad"): "200 bad", "/manifests/1.0": "200 bad", "/manifests/v1.2": tt.atWithdrawn, "/manifests/v1.1": tt.atPrevious}
			s.expect("GET manifests/latest", tt.want)
			s.expect("GET manifests/1.0", "200 bad")
			s.expect("GET manifests/"+sum("bad"), "200 bad")
			s.answers = map[string]string{"r.test": "refuse"}
			s.expect("GET manifests/1.2", "403 after []")
		})
	}
}

func TestListsWithoutWithdrawnTagsAreNotTheRegistrys(t *testing.T) {
	scripted(t, catalog.Image{Repository: "app"}, func(s *script) {
		s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.2"}}
		s.answers = map[string]string{"r.test": `200 {"tags": ["1.1", "1.2"]}`}
		s.expect("GET tags/list", `200 {"name":"app","tags":["1.1"]}`)
		length := s.expect("HEAD tags/list", "200").Header().Get("Content-Length")
		assert.Empty(s.t, length, "Content-Length for HEAD of a filtered tag list")
	})
}

func TestBuildsStopWithTheirRelease(t *testing.T) {
	for name, digests := range map[string]map[string]string{
		"with stored digests":    {"6.2.0": sum("bad"), "6.2.0.71-r9": sum("bad")},
		"without stored digests": nil,
	} {
		t.Run(name, func(t *testing.T) {
			scripted(t, catalog.Image{}, func(s *script) {
				s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "6.2.0", Digests: digests}}
				s.answers = map[string]string{"/manifests/6.2.0": "200 bad", "/manifests/6.2.0.71-r9": "200 bad", "/manifests/6.2.0.72": "200 repair"}

				s.expect("GET manifests/6.2.0.71-r9", "403")
				s.expect("GET manifests/6.2.0.72", "200 repair")
			})
		})
	}
}

func TestWithdrawnVariantGoesBackToTheSameVariant(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "6.2.0-slim", Previous: "6.1.0-slim", Digests: map[string]string{"v6.2.0-slim": sum("bad")}}}
		s.answers = map[string]string{"/manifests/slim": "200 bad", "/manifests/v6.1.0-slim": "200 good"}

		s.expect("GET manifests/slim", "200 good")
	})
}
