package container

import (
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// asUser adds a client's token for r.test to a request of a script.
var asUser = "|Authorization: Bearer " + clientToken{tokenBearer, "https://r.test", "user"}.String()

const getTag, headTag = "GET manifests/1", "HEAD manifests/1"

func TestManyPullsShareOneFetchAndOneToken(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.answers = map[string]string{"r.test": withToken, "/token": `200 {"token": "t", "expires_in": 3600}`, "as t /manifests/1": "200 a"}
		var pulls sync.WaitGroup
		for range 100 {
			pulls.Go(func() {
				w := s.ask(getTag)
				assert.Equal(s.t, "a", w.Body.String(), "body of a response with status %d", w.Code)
			})
		}
		if pulls.Wait(); len(s.events) != 100 {
			s.t.Errorf("got %d events, want 100", len(s.events))
		}
		s.expect("GET manifests/"+sum("a"), "200 a after [GET]")
		s.answers["/token"] = "500"
		for range 100 { // registries don't count HEAD
			time.Sleep(tagTTL)
			s.expect(getTag, "200 a after [HEAD]")
		}
	})
}

func TestCachedDigestDoesNotWaitForItsRegistry(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.answers = map[string]string{"r.test": withToken, "/token": `200 {"token": "t"}`, "as t /manifests/1": "200 a"}
		s.expect(getTag, "200 a")
		s.answers = map[string]string{"r.test": "hang"}
		time.Sleep(requirementTTL) // the gateway would ask again what the registry requires
		start := time.Now()
		if s.expect("GET manifests/"+sum("a"), "200 a after []"); time.Since(start) > 0 {
			s.t.Errorf("the pull waited for %v", time.Since(start))
		}
	})
}

// The gateway also caches manifests of open registries, to learn the digests of tags.
func TestOpenRegistriesAnswerForCachedManifests(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.answers["r.test"] = "200 a"
		s.pkg.Image.AlwaysProxy = true
		s.expect(getTag, "200 a")
		s.pkg.Image.AlwaysProxy = false
		s.expect(getTag, "302 https://r.test/v2/acme/app/manifests/1")
	})
}

func TestRegistryThatStopsRequiringTokensGetsRedirects(t *testing.T) {
	scripted(t, catalog.Image{AlwaysProxy: true}, func(s *script) {
		s.answers = map[string]string{"r.test": withToken, "/token": `200 {"token": "t"}`, "as t /manifests/1": "200 a"}
		s.expect(getTag, "200 a")
		s.answers = map[string]string{"r.test": "200 a"}
		time.Sleep(requirementTTL)
		s.expect(getTag, "200 a")
		s.pkg.Image.AlwaysProxy = false
		s.expect(getTag, "302 https://r.test/v2/acme/app/manifests/1")
	})
}

func TestCachedManifestIsOnlyForEqualRequests(t *testing.T) {
	for _, other := range []string{asUser, "|Accept: c/d"} { // the latter is a second line, as Docker sends them
		scripted(t, catalog.Image{AllowPrivatePulls: true}, func(s *script) {
			s.answers = map[string]string{"r.test": withToken, "/token": `200 {"token": "t"}`, "as t /manifests/1": "200 a"}
			s.expect(getTag+"|Accept: a/b", "200 a")
			s.answers["as t /manifests/1"], s.answers["as user /manifests/1"] = "200 b", "200 b"
			s.expect(getTag+"|Accept: a/b"+other, "200 b")
		})
	}
}

func TestWhatOneClientLearnsOfATagHoldsDuringAnOutage(t *testing.T) {
	const (
		indexes    = "|Accept: " + ociIndex + ", " + dockerIndex
		all        = indexes + ", application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json"
		containerd = getTag + all + ", */*"
		skopeo     = getTag + all + ", a/b"
		old        = getTag + "|Accept: a/b" // gets one platform's manifest
		index      = "|Content-Type: " + ociIndex
	)
	type step struct{ request, answer string }
	for name, tt := range map[string]struct {
		before  []step // pulls while the registry is up, with its answers
		request string // during the outage
		want    string
	}{
		"another client has pulled it": {
			before: []step{
				{request: containerd, answer: "200 a" + index},
			},
			request: skopeo,
			want:    "200 stale a",
		},
		"it has moved": {
			before: []step{
				{request: skopeo, answer: "200 a" + index},
				{request: containerd, answer: "200 b" + index},
			},
			request: skopeo,
			want:    "200 stale b",
		},
		"only the new digest is known": {
			before: []step{
				{request: skopeo, answer: "200 a" + index},
				{request: headTag + all, answer: "200 b" + index},
			},
			request: skopeo,
			want:    "200 stale a",
		},
		"the client accepts anything": {
			before: []step{
				{request: getTag + "|Accept: */*", answer: "200 a"},
				{request: containerd, answer: "200 b" + index},
			},
			request: getTag + "|Accept: */*",
			want:    "200 stale b",
		},
		"it was deleted": {
			before: []step{
				{request: skopeo, answer: "200 a" + index},
				{request: containerd, answer: "404"},
			},
			request: skopeo,
			want:    "503",
		},
		"this client has got 404": {
			before: []step{
				{request: skopeo, answer: "200 a" + index},
				{request: skopeo, answer: "404|Content-Type: text/plain"},
			},
			request: skopeo,
			want:    "503",
		},
		"a proxy has lost the registry": {
			before: []step{
				{request: skopeo, answer: "200 a" + index},
				{request: containerd, answer: "404|Content-Type: text/plain"},
			},
			request: skopeo,
			want:    "200 stale a",
		},
		"an Accept is malformed": {
			before: []step{
				{request: skopeo, answer: "200 a" + index},
				{request: getTag + strings.ReplaceAll(all, ",", ";"), answer: "200 amd64"},
			},
			request: skopeo,
			want:    "200 stale a",
		},
		"the client accepts no index": {
			before: []step{
				{request: containerd, answer: "200 a" + index},
			},
			request: old,
			want:    "503",
		},
		"an old client got one platform": {
			before: []step{
				{request: old, answer: "200 amd64|Content-Type: a/b"},
			},
			request: skopeo,
			want:    "503",
		},
		"a client that accepts only indexes got 404": {
			before: []step{
				{request: skopeo, answer: "200 a"},
				{request: getTag + indexes, answer: "404"},
			},
			request: skopeo,
			want:    "200 stale a",
		},
		"an old client got 404": {
			before: []step{
				{request: skopeo, answer: "200 a" + index},
				{request: old, answer: "404"},
			},
			request: skopeo,
			want:    "200 stale a",
		},
	} {
		t.Run(name, func(t *testing.T) {
			scripted(t, catalog.Image{}, func(s *script) {
				for _, step := range tt.before {
					s.answers["/manifests/1"] = step.answer
					status := step.answer[:3]
					s.expect(step.request, status)
					time.Sleep(tagTTL)
				}
				s.answers["/manifests/1"] = "503"
				s.expect(tt.request, tt.want)
				time.Sleep(staleTagLimit)
				s.expect(tt.request, "503")
			})
		})
	}
}

func TestCachedTagOutlivesFaultsOfItsRegistry(t *testing.T) {
	for name, fault := range map[string]map[string]string{
		"it hangs":                          {"r.test": "hang"},
		"it shows a maintenance page":       {"r.test": "200 <html>|Content-Type: text/html"},
		"it times out":                      {"r.test": "408"},
		"a proxy has lost its token server": {"r.test": withToken, "/token": "404 <html>|Content-Type: text/html; charset=utf-8"},
	} {
		t.Run(name, func(t *testing.T) {
			scripted(t, catalog.Image{}, func(s *script) {
				s.answers = map[string]string{"r.test": withToken, "/token": `200 {"token": "t"}`, "as t /manifests/1": "200 a"}
				if w := s.expect(getTag, "200 a"); w.Header().Get("Vary") != "Accept" {
					s.t.Errorf("got the header %v, want Vary: Accept", w.Header())
				}
				s.answers = fault
				time.Sleep(requirementTTL)
				s.expect(getTag, "200 stale a")
			})
		})
	}
}

func TestTokenThatEndsEarlyIsReplacedOnce(t *testing.T) {
	// A GET follows a 403, to find out whether a quota is exhausted.
	for status, sent := range map[string]string{"400": " after [HEAD]", "403": " after [HEAD GET]"} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.answers = map[string]string{"r.test": withToken, "/token": `200 {"token": "t", "expires_in": 3600}`, "as t /manifests/1": "200 a"}
			s.expect(headTag, "200 after [HEAD]")
			time.Sleep(time.Minute)
			s.answers = map[string]string{"/token": `200 {"token": "u", "expires_in": 3600}`, "as t /manifests/1": status, "as u /manifests/1": "200 a", "/manifests/2": status}
			s.expect(headTag, "200 after [HEAD HEAD]")
			s.expect("HEAD manifests/2", status+sent)
			time.Sleep(time.Minute)
			s.answers["/token"] = map[string]string{"400": "403", "403": "503"}[status]
			s.expect("HEAD manifests/2", status+sent)
			s.expect(headTag, "200 after [HEAD]")
			s.answers["/token"] = "hang" // and isn't asked again so soon
			start := time.Now()
			if s.expect("HEAD manifests/2", status); time.Since(start) >= renewWait {
				s.t.Errorf("the request waited for %v", time.Since(start))
			}
		})
	}
}

// Clients send many different Accept headers, which must not use up a registry's quota.
func TestAcceptVariantsShareOneFetch(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.answers["/manifests/1"] = "200 a"
		s.expect(getTag+"|Accept: a/b, c/d", "200 a after [GET]")
		s.expect(getTag+"|Accept: c/d,a/b", "200 a after []")
		if s.expect(getTag+"|Accept: e/f", "200 a after [HEAD]"); s.header.Get("Accept") != "e/f" {
			s.t.Errorf("the registry got the header %v", s.header)
		}
	})
}

// One request to the registry serves all waiting clients, so headers of a single client must not affect it.
func TestClientHeadersDoNotReachSharedFetch(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.answers["r.test"] = "200 a"
		s.pkg.Image.AlwaysProxy = true
		s.expect("GET manifests/"+sum("a")+"|Via: 1.1 forged, 1.1 tallygate (comment)|Accept: a/b|User-Agent: x|If-None-Match: y|Cookie: z", "200 a")
		want := http.Header{"Accept": {anyManifest}, "Accept-Encoding": {"identity"}, "User-Agent": {userAgent}, "Via": {"1.1 tallygate, 1.1 tallygate"}}
		if !reflect.DeepEqual(s.header, want) {
			s.t.Errorf("the registry got the header %v, want %v", s.header, want)
		}
	})
}

func TestUntrackedRequestsAreNotLogged(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		var log strings.Builder
		s.logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		s.expect("GET /v2/secret/manifests/1|Dnt: 1", "404")
		s.expect("GET /v2/other/manifests/1", "404")
		assert.NotContains(s.t, log.String(), "secret", "the log names the untracked request")
		assert.Contains(s.t, log.String(), "other", "the log must name the tracked request")
	})
}

func TestMovedTagIsNoticedAfterTTL(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.answers["/manifests/1"] = "200 first"
		s.expect(headTag, "200 after [HEAD]")
		s.expect(getTag, "200 first after [GET]")
		s.expect(headTag, "200 after []")
		s.answers["/manifests/1"] = "200 second"
		time.Sleep(14 * time.Second)
		s.expect(getTag, "200 first after []")
		time.Sleep(time.Second)
		w := s.expect(headTag, "200 after [HEAD]")
		assert.Equal(s.t, sum("second"), w.Header().Get("Docker-Content-Digest"), "digest of the moved tag after the TTL")

		s.expect(getTag, "200 second after [GET]")
		s.answers["/manifests/1"] = "200 first"
		time.Sleep(tagTTL)
		s.expect(getTag, "200 first after [HEAD]")
		s.expect(getTag, "200 first after []")

		// Some registries don't support HEAD, or tell no digest in its response.
		for _, answer := range []string{"405", "200 first|Docker-Content-Digest: "} {
			s.answers["HEAD /manifests/1"] = answer
			time.Sleep(tagTTL)
			s.expect(getTag, "200 first after [HEAD GET]")
		}
	})
}

func TestCachedManifestsWhileRegistryIsDown(t *testing.T) {
	for failure, status := range map[string]string{"refuse": "502", "hang": "504", "503": "503", "429": "429"} {
		scripted(t, catalog.Image{}, func(s *script) {
			byDigest := "manifests/" + sum("a")
			s.answers["/manifests/1"] = "200 a"
			s.expect(getTag, "200 a")
			time.Sleep(59 * time.Minute)
			s.expect("GET "+byDigest, "200 a after []")
			time.Sleep(22 * time.Hour)
			s.answers = map[string]string{"r.test": failure}
			s.expect(getTag, "200 stale a")
			s.expect(headTag, "200 stale")
			s.expect(getTag+"|Accept: other/type", status)
			time.Sleep(61 * time.Minute)
			s.expect(getTag, status)
			s.expect("GET "+byDigest, "200 stale a") // its content can't have changed
		})
	}
}

func TestCacheForgetsWhatWasDeletedOrMadePrivate(t *testing.T) {
	for answer, want := range map[string][2]string{"404": {"404", "200"}, "410": {"404", "200"}, "401": {"401", "502"}, "403": {"403", "502"}} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.answers["/manifests/1"] = "200 a"
			s.expect(getTag, "200 a")
			time.Sleep(tagTTL)
			s.answers["/manifests/1"] = answer
			s.expect(getTag, want[0])
			s.answers = map[string]string{"r.test": "refuse"}
			s.expect(getTag, "502")
			s.expect("GET manifests/"+sum("a"), want[1])
			s.answers = map[string]string{"/manifests/1": "200 a"}
			s.expect(getTag, "200 a")
			s.expect(getTag, "200 a after []")
		})
	}
}

func TestRegistryFailuresAreRecorded(t *testing.T) {
	for _, tt := range []struct {
		request, answer string
		private         bool
		want            int // status of the event; 0: none
	}{
		{request: getTag, answer: "503", want: 503},
		{request: headTag, answer: "500", want: 502}, // as containerd sends it
		{request: getTag, answer: "429", want: 429},
		{request: getTag, answer: "403", want: 403},
		{request: getTag, answer: "403", private: true, want: 0}, // the client must log in
		{request: getTag, answer: "401", want: 401},
		{request: getTag, answer: "402", want: 402},
		{request: getTag, answer: "503", private: true, want: 503},
		{request: getTag + asUser, answer: "503", private: true, want: 0},
		{request: getTag, answer: "508", want: 0},
		{request: getTag, answer: "404", want: 0},
		{request: "GET blobs/" + someSHA256, answer: "503", want: 503},
		{request: "HEAD blobs/" + someSHA256, answer: "401", want: 0},
		{request: "GET blobs/" + someSHA256 + asUser, answer: "503", private: true, want: 0},
	} {
		scripted(t, catalog.Image{AllowPrivatePulls: tt.private}, func(s *script) {
			s.answers["r.test"] = tt.answer
			s.ask(tt.request)
			var want []event.Event
			if tt.want != 0 {
				want = []event.Event{{Type: event.ManifestFetch, Reference: "1", Status: tt.want, OriginHost: "r.test", Uncounted: event.Failed}}
				if strings.Contains(tt.request, "blobs/") {
					want[0].Type, want[0].Reference = event.BlobFetch, someSHA256
				}
			}
			if !reflect.DeepEqual(s.events, want) {
				s.t.Errorf("%+v: got the events %+v", tt, s.events)
			}
		})
	}
}

func TestRetryAfterIsRespected(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.answers = map[string]string{"/manifests/1": "200 a", "/manifests/2": "429|Retry-After: 3600"}
		s.expect(getTag, "200 a")
		s.expect("GET manifests/2", "429 3600 after [GET]")
		time.Sleep(time.Minute)
		s.expect("GET manifests/2", "429 3540 after []")
		s.expect(getTag, "200 a after [HEAD]")
		time.Sleep(59 * time.Minute)
		s.expect("GET manifests/2", "429 3600 after [GET]")
	})
}

func TestLargeManifestsAreNotCached(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		largest := "200 " + strings.Repeat("x", maxKept)
		s.answers = map[string]string{"/manifests/1": largest, "/manifests/2": largest + "x"}
		s.expect(getTag, largest+" after [GET]")
		s.expect(getTag, largest+" after []")
		s.expect("GET manifests/2", largest+"x after [GET GET]")
		s.expect("GET manifests/2", largest+"x after [GET]")
	})
}

func TestQuotaOfAStoredCredentialServesOnlyThePublicManifest(t *testing.T) {
	for answer, want := range map[string]string{"200 a": "200 a", "200 private": "429", "500 a": "429", "refuse": "429"} {
		scripted(t, catalog.Image{}, func(s *script) {
			vault := newMemoryVault(s.t)
			vault.store("acme", "r.test", Credential{ID: "c", Username: "bot", Password: "right"})
			vault.store("", "r.test", Credential{ID: "o", Username: "operator", Password: "unused"})
			s.vault, s.answers = vault, map[string]string{
				"r.test": withToken, "/token": `200 {"token": "anybody"}`, "as " + basicHeader("bot", "right") + " /token": `200 {"token": "bot"}`,
				"HEAD /manifests/1": "200 a", "GET /manifests/1": "429", "as bot /manifests/" + sum("a"): answer,
			}
			s.expect(getTag, want)
		})
	}
}

func TestPrivatePullsAreNotCached(t *testing.T) {
	v := newPrivateRegistry(t)
	idx := index(t)
	v.pushDirect(t, "acme/secret:1", idx)
	g := newSecureGateway(t, host(v.privateImage("", "acme/secret")))
	_, err := crane.Pull(g.host()+"/acme/secret:1", g.craneOptions("alice", "secret")...)
	require.NoError(t, err)
	if _, n := g.manifests.kept.Size(); n != 0 {
		t.Errorf("%d manifests are cached, want none", n)
	}
	for _, e := range g.anonymous.tokens.All {
		if known := e.Value; known != "" && known != "W10" { // a token without access
			t.Errorf("token %q is cached", known)
		}
	}
}

func TestManifestNotModified(t *testing.T) {
	img := image(t)
	_, g := newImageGateway(t, img)
	for condition, want := range map[string]int{
		`"` + digest(t, img) + `"`:           304,
		`"x", W/"` + digest(t, img) + `"`:    304,
		`*`:                                  304,
		`"` + someSHA256 + `"`:               200,
		strings.Repeat(`"x",`, maxForwarded): 200,
	} {
		resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/1", "If-None-Match", condition)
		body := text(t, resp)
		assert.Equal(t, want, resp.StatusCode, "If-None-Match %.80s: status", condition)
		if want == http.StatusNotModified {
			assert.Empty(t, body, "If-None-Match %.80s: body", condition)
		}
		assert.Equal(t, digest(t, img), resp.Header.Get("Docker-Content-Digest"), "If-None-Match %.80s: Docker-Content-Digest", condition)
	}
	if e := countable(g.takeEvents()); len(e) != 2 { // one for each 200
		t.Errorf("got %d countable events, want 2", len(e))
	}
}

func TestManifestCacheSizeIsLimited(t *testing.T) {
	m := newManifests(openManifestFiles("", nil, nil))
	body := make([]byte, maxKept)
	for i := range 1000 {
		key := manifestKey{endpoint: endpoint{"https", "a", "x"}, reference: fmt.Sprintf("sha256:%d", i)}
		m.keep(key, &cachedManifest{digest: key.reference, body: body})
		m.keep(key, &cachedManifest{digest: key.reference, body: body}) // replaces it
		m.confirm(key.endpoint, key.reference)
	}
	bytes, n := m.kept.Size()
	assert.LessOrEqual(t, bytes, int64(maxKeptBytes), "cached bytes")
	assert.Equal(t, int64(n)*(maxKept+keptOverhead), bytes, "cached bytes for %d manifests", n)
	assert.GreaterOrEqual(t, n, 200, "cached manifests")
}

func TestNormalAccept(t *testing.T) {
	if normalAccept("b/c, A/B;q=0.5,b/c") != normalAccept("a/b;q=0.5 , b/c") {
		t.Error("types in another order give another key")
	}
	if long := normalAccept(strings.Repeat("a/b", 1000) + ",x"); len(long) > 1<<10 {
		t.Errorf("got a key of %d bytes, want at most 1024", len(long))
	}
	if normalAccept("") == normalAccept("*/*") {
		t.Error("no Accept header and */* give the same key")
	}
}

func TestOnlyPublicResponsesMayBeStoredByOthers(t *testing.T) {
	for _, request := range []string{getTag, "GET blobs/" + sum("a"), "GET tags/list"} {
		for _, tt := range []struct{ mirrorFor, as, want string }{
			{want: "public"},
			{mirrorFor: "DE", want: "private"},
			{as: asUser, want: "private, no-store"},
			{mirrorFor: "CN", as: asUser, want: "private, no-store"},
		} {
			image := catalog.Image{AllowPrivatePulls: true}
			if tt.mirrorFor != "" {
				image.Mirrors = []catalog.Mirror{{For: []string{tt.mirrorFor}, Origin: "m.test"}}
			}
			scripted(t, image, func(s *script) {
				s.answers = map[string]string{"/v2/": "403", "m.test": "200 mirrored", "r.test": "200 a|Cache-Control: public|Last-Modified: then", "/tags/list": "200 {}|Cache-Control: public|Last-Modified: then"}
				w := s.expect(request+tt.as, "200")
				h := w.Header()
				assert.Equal(s.t, tt.want, h.Get("Cache-Control"), "%s, %+v: Cache-Control", request, tt)
				assert.Equal(s.t, "Accept, Authorization", h.Get("Vary"), "%s, %+v: Vary", request, tt)
				assert.Equal(s.t, "then", h.Get("Last-Modified"), "%s, %+v: Last-Modified", request, tt)
				assert.NotEqual(s.t, "mirrored", w.Body.String(), "%s, %+v: the response must not come from the mirror", request, tt)
			})
		}
	}
}

func TestPrivateManifestsAreCheckedAndPassedOn(t *testing.T) {
	scripted(t, catalog.Image{FailoverRegistries: []string{"copy.test"}, AllowPrivatePulls: true}, func(s *script) {
		byDigest := "manifests/" + sum("a")
		s.answers = map[string]string{"copy.test": "200 a", "r.test": "200 a|Docker-Content-Digest: "}
		w := s.expect("GET "+byDigest+asUser+"|Accept: a/b|User-Agent: x|If-None-Match: y|If-Modified-Since: then|Range: bytes=0-1|Cookie: z", "200 a")
		want := http.Header{
			"Accept": {"a/b"}, "Accept-Encoding": {"identity"}, "Authorization": {"Bearer user"}, "User-Agent": {"x"},
			"If-None-Match": {"y"}, "If-Modified-Since": {"then"}, "Via": {"1.1 tallygate"},
		}
		assert.Equal(s.t, want, s.header, "header that the registry got")
		assert.Equal(s.t, sum("a"), w.Header().Get("Docker-Content-Digest"), "Docker-Content-Digest")
		assert.Equal(s.t, "1", w.Header().Get("Content-Length"), "Content-Length")

		for _, tt := range []struct{ request, answer, want string }{
			{request: "GET " + byDigest, answer: "200 b|Docker-Content-Digest: ", want: "502"},
			{request: "HEAD " + byDigest, answer: "200 b", want: "502"},
			{request: getTag, answer: "200 b|Docker-Content-Digest: " + sum("a"), want: "502"},
			{request: getTag, answer: "200 a|Content-Encoding: identity", want: "200 a"},
			{request: getTag, answer: "206 a", want: "502"},
			{request: getTag, answer: "304", want: "304"},
			{request: getTag, answer: "504", want: "504"}, // the failover gets no token
		} {
			s.answers["r.test"] = tt.answer
			s.expect(tt.request+asUser, tt.want)
		}
	})
}

func TestEventsOfAPull(t *testing.T) {
	for _, as := range []string{"", asUser} {
		scripted(t, catalog.Image{AllowPrivatePulls: true}, func(s *script) {
			list := `{"manifests":[{"digest":"` + sum("a") + `","platform":{"os":"linux","architecture":"x86_64"}}]}`
			s.answers = map[string]string{"/manifests/1": "200 " + list + "|Content-Type: " + imageIndex, sum("a"): "200 a", sum("b"): "307|Location: https://cdn.test/b", "/tags/list": "200 {}"}
			for _, request := range []string{getTag, "GET manifests/" + sum("a"), "GET blobs/" + sum("a"), "GET blobs/" + sum("b"), "GET tags/list"} {
				s.ask(request + as)
			}
			want := []event.Event{
				{Type: event.ManifestFetch, Reference: "1", Digest: sum(list), Version: "1", Manifest: event.ImageIndex, Status: 200, OriginHost: "r.test"},
				{Type: event.ManifestFetch, Reference: sum("a"), Digest: sum("a"), Version: "1", Platform: "linux", Arch: "amd64", Manifest: event.PlatformManifest, Status: 200, OriginHost: "r.test"},
				{Type: event.BlobFetch, Reference: sum("a"), Digest: sum("a"), Status: 200, OriginHost: "r.test"},
				{Type: event.BlobFetch, Reference: sum("b"), Digest: sum("b"), Status: 307, OriginHost: "r.test"},
			}
			assert.Equal(s.t, want, s.events, "events")
		})
	}
}

func TestExpiredManifestIsConfirmedByItsDigest(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		get := "GET manifests/" + sum("a")
		s.answers[sum("a")] = `200 a|Docker-Content-Digest: |Etag: W/"e"|Warning: 199 - "old"`
		s.expect(get, "200 a after [GET]")
		time.Sleep(publicTTL)
		s.expect(get, "200 a after [HEAD]")
		s.expect(get+`|If-None-Match: "e"`, "304 after []")
		time.Sleep(publicTTL)
		s.answers[sum("a")] = "503"
		warnings := s.expect(get, "200 a after [HEAD GET]").Header()["Warning"]
		if assert.Len(s.t, warnings, 2, "want the registry's warning and the gateway's") {
			assert.Equal(s.t, staleWarning, warnings[1], "the gateway's warning")
		}
	})
}

func TestStoredCredentialAtItsLimitCausesNoRequests(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		vault := newMemoryVault(s.t)
		vault.store("acme", "r.test", Credential{ID: "c", Username: "bot", Password: "right"})
		s.vault, s.answers = vault, map[string]string{"r.test": withToken, "/token": `200 {"token": "t"}`, "HEAD /manifests/1": "200 a", "GET /manifests/1": "429|Retry-After: 60", sum("a"): "429|Retry-After: 60"}
		s.expect(getTag, "429 60 after [GET HEAD GET]")
		s.expect(getTag, "429 after []")
	})
}
