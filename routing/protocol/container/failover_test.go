package container

import (
	"net/http"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// anyServerError makes [script.expect] accept the statuses 500 to 509.
const anyServerError = "50"

func TestFailoverToAnotherRegistry(t *testing.T) {
	for _, tt := range []struct {
		failure string // the answer of the image's registry
		want    string // for what no failover has
	}{
		{failure: "503", want: "503"},
		{failure: "refuse", want: "502"},
		{failure: "hang", want: "504"},
		{failure: "402", want: "402"},
		{failure: "403 the quota is exceeded", want: "403"},
		{failure: "429|Retry-After: 60", want: "429"},
	} {
		scripted(t, catalog.Image{FailoverRegistries: []string{"lacking.test", "copy.test"}}, func(s *script) {
			s.answers = map[string]string{
				"r.test":                                  tt.failure,
				"copy.test/v2/acme/app/manifests/1":       "200 a",
				"copy.test/v2/acme/app/blobs/" + sum("b"): "200 b",
			}
			s.expect(getTag, "200 a")
			s.expect("GET blobs/"+sum("b"), "200 b")
			if assert.Len(s.t, s.events, 2, "%s: events", tt.failure) {
				assert.Equal(s.t, "copy.test", s.events[0].OriginHost, "%s: origin in the manifest's event", tt.failure)
				assert.Equal(s.t, "copy.test", s.events[1].OriginHost, "%s: origin in the blob's event", tt.failure)
			}

			// The first registry may have what the others lack.
			s.expect("GET manifests/other", tt.want)
			s.expect("GET blobs/"+someSHA256, tt.want)
		})
	}
}

func TestFailoverAnswersHEADWhileAQuotaIsExhausted(t *testing.T) {
	scripted(t, catalog.Image{FailoverRegistries: []string{"copy.test"}}, func(s *script) {
		s.answers = map[string]string{"r.test": "403 the quota is exceeded", "HEAD r.test/v2/acme/app/manifests/1": "403", "copy.test": "200 a"}
		s.expect("HEAD manifests/1", "200")
	})
}

func TestFailoverHelpsIfTheTokenServerReportsAQuota(t *testing.T) {
	scripted(t, catalog.Image{FailoverRegistries: []string{"copy.test"}}, func(s *script) {
		s.answers = map[string]string{"r.test": withToken, "/token": "403 the quota is exceeded", "copy.test/v2/acme/app/manifests/1": "200 a"}
		s.expect(getTag, "200 a")
	})
}

func TestFailoverMayHaveNoReferrers(t *testing.T) {
	fallbackTag := strings.Replace(someSHA256, ":", "-", 1)
	for _, isKnownDown := range []bool{false, true} {
		for _, root := range []string{"403", "200"} { // the gateway proxies, or it redirects
			scripted(t, catalog.Image{FailoverRegistries: []string{"copy.test"}}, func(s *script) {
				s.answers = map[string]string{"r.test": "refuse", "copy.test/v2/": root, "copy.test/v2/acme/app/manifests/1": "200 a"}
				s.down["r.test"] = isKnownDown

				s.expect("GET referrers/"+someSHA256, "404")
				s.ask(getTag) // shows that the repository is open
				s.expect("GET manifests/"+fallbackTag, "404")
				s.expect("GET manifests/"+fallbackTag+".sig", "502")
			})
		}
	}
}

func TestSecondFailoverIsAskedForReferrers(t *testing.T) {
	scripted(t, catalog.Image{FailoverRegistries: []string{"lacking.test", "copy.test"}}, func(s *script) {
		s.answers = map[string]string{"r.test": "refuse", "copy.test/v2/acme/app/referrers/" + someSHA256: "200 signatures"}
		s.expect("GET referrers/"+someSHA256, "200 signatures")
	})
}

func TestRegistryThatDoesNotAnswerHEADGetsNoGET(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.answers["/manifests/1"] = "200 a"
		s.expect(getTag, "200 a")
		time.Sleep(tagTTL)

		s.answers["/manifests/1"] = "refuse"
		s.expect(getTag, "200 stale a after [HEAD]")
	})
}

func TestNotFoundDoesNotFailOver(t *testing.T) {
	scripted(t, catalog.Image{FailoverRegistries: []string{"copy.test"}}, func(s *script) {
		s.answers["copy.test"] = "200 a"
		s.expect(getTag, `404 {"errors":[{"code":"MANIFEST_UNKNOWN" after [GET]`)
	})
}

func TestRegistriesThatAreDownAreSkippedUnlessAllAre(t *testing.T) {
	scripted(t, catalog.Image{FailoverRegistries: []string{"copy.test"}}, func(s *script) {
		s.answers = map[string]string{"r.test": "200 a", "copy.test": "200 a", "copy.test/v2/acme/app/manifests/2": "404"}
		s.down["r.test"] = true
		s.expect(getTag, "302 https://copy.test/v2/acme/app/manifests/1")
		s.expect("GET manifests/2", "502")
		s.down["copy.test"] = true
		s.expect("GET manifests/2", "302 https://r.test/")
	})
}

func TestCachedManifestsOutliveARegistryThatIsDown(t *testing.T) {
	for name, failover := range map[string]map[string]string{
		"the failover lacks the image":     {},
		"an open failover lacks the image": {"f.test/v2/": "200", "f.test/v2/acme/app/manifests/2": "200 b"},
		"the failover hangs":               {"f.test": "hang"},
	} {
		t.Run(name, func(t *testing.T) {
			scripted(t, catalog.Image{FailoverRegistries: []string{"f.test"}}, func(s *script) {
				s.answers = map[string]string{"r.test": withToken, "/token": `200 {"token": "t"}`, "as t /manifests/1": "200 a"}
				s.expect(getTag, "200 a")
				s.answers, s.down["r.test"] = failover, true
				s.expect("GET manifests/"+sum("a"), "200 a after []")
				s.expect(getTag, "200 stale a")
				time.Sleep(publicTTL)
				s.ask("GET manifests/2") // shows whether the failover is open
				s.expect("GET manifests/"+sum("a"), "200 stale a")
				s.expect(getTag, "200 stale a")
				s.expect("GET blobs/"+sum("a"), anyServerError)
			})
		})
	}
}

// In each step, a client pulls latest. From the second step on, the image "bad" is withdrawn.
func TestTagsWithSeveralRegistriesDuringFaults(t *testing.T) {
	// server is what a registry does with requests for the tag. Answers are as in [script].
	type server struct {
		head, get string
		down      bool // according to health checks
	}
	type step struct {
		registry server // the image's own
		other    server // its mirror or failover
		want     string // as for [script.expect]
	}
	answers := func(answer string) server { return server{head: answer, get: answer} }
	down := server{down: true}

	mirror := catalog.Image{Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: "f.test"}}}
	failover := catalog.Image{FailoverRegistries: []string{"f.test"}}

	for name, tt := range map[string]struct {
		image catalog.Image
		steps []step
	}{
		"a failover that is down brings nothing back": {
			image: failover,
			steps: []step{
				{registry: answers("503"), other: answers("200 old"), want: "200 old"},
				{registry: answers("401"), other: down, want: "502"},
			},
		},
		"the failover's later copy counts": {
			image: failover,
			steps: []step{
				{registry: answers("200 old"), other: answers("404"), want: "200 old"},
				{registry: down, other: answers("200 new"), want: "200 new"},
				{registry: down, other: answers("503"), want: "200 stale new"},
			},
		},
		"a deleted tag stays deleted": {
			image: mirror,
			steps: []step{
				{registry: answers("404"), other: answers("200 old"), want: "200 old"},
				{registry: answers("200 new"), other: down, want: "200 new"},
				{registry: answers("404"), other: down, want: "404"},
				{registry: answers("503"), other: down, want: "503"},
			},
		},
		"the failover comes before a copy": {
			image: failover,
			steps: []step{
				{registry: answers("200 old"), other: answers("404"), want: "200 old"},
				{registry: answers("hang"), other: answers("200 new"), want: "200 new"},
			},
		},
		"a slow mirror hides no refusal": {
			image: mirror,
			steps: []step{
				{registry: answers("200 old"), other: answers("404"), want: "200 old"},
				{registry: answers("401"), other: answers("hang"), want: "401"},
			},
		},
		"one registry confirms another's": {
			image: failover,
			steps: []step{
				{registry: answers("200 old"), other: answers("404"), want: "200 old"},
				{registry: down, other: server{head: "200 old", get: "429"}, want: "200 stale old"},
			},
		},
		"a copy is withdrawn, and the check had no digest": {
			image: failover,
			steps: []step{
				{registry: answers("200 bad"), other: answers("404"), want: "200 bad"},
				{registry: down, other: server{head: "200 new|Docker-Content-Digest: ", get: "429"}, want: "502"},
			},
		},
		"a copy is withdrawn": {
			image: failover,
			steps: []step{
				{registry: answers("200 bad"), other: answers("404"), want: "200 bad"},
				{registry: down, other: server{head: "200 new", get: "429"}, want: anyServerError},
			},
		},
		"a lagging failover has it still": {
			image: failover,
			steps: []step{
				{registry: answers("200 old"), other: answers("404"), want: "200 old"},
				{registry: server{head: "200 new", get: "429"}, other: answers("200 bad"), want: "429"},
			},
		},
		"a mirror has dropped the tag": {
			image: mirror,
			steps: []step{
				{registry: answers("404"), other: answers("200 old"), want: "200 old"},
				{registry: answers("200 old"), other: answers("404"), want: "200 old"},
				{registry: answers("503"), other: answers("404"), want: "200 stale old"},
			},
		},
		"it moves after the check": {
			image: failover,
			steps: []step{
				{registry: answers("200 old"), other: answers("404"), want: "200 old"},
				{registry: server{head: "200 new", get: "200 newer"}, other: answers("404"), want: "200 newer"},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			scripted(t, tt.image, func(s *script) {
				setUp := func(host string, state server) {
					s.down[host] = state.down
					s.answers["HEAD "+host+"/v2/acme/app/manifests/latest"] = state.head
					s.answers["GET "+host+"/v2/acme/app/manifests/latest"] = state.get
				}

				for _, step := range tt.steps {
					setUp("r.test", step.registry)
					setUp("f.test", step.other)
					s.expect("GET manifests/latest|Accept: "+anyManifest, step.want)

					s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.4.2", Digests: map[string]string{"1.4.2": sum("bad")}}}
					time.Sleep(2 * wholeTimeout) // the cached tag expires
				}
			})
		})
	}
}

func TestOpenRegistriesLackTheImageOfOneThatIsDown(t *testing.T) {
	for _, tt := range []struct {
		image catalog.Image
		want  string // for a tag that f.test lacks and g.test has
	}{
		{
			image: catalog.Image{Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: "f.test"}}},
			want:  "502",
		},
		{
			image: catalog.Image{FailoverRegistries: []string{"f.test", "g.test"}},
			want:  "302 https://g.test/v2/acme/app/manifests/1",
		},
	} {
		scripted(t, tt.image, func(s *script) {
			s.answers = map[string]string{"f.test/v2/": "200", "f.test/v2/acme/app/manifests/2": "200 b", "g.test": "200 a"}
			s.down["r.test"] = true
			s.expect("GET manifests/2", "302 https://f.test/")
			s.expect(getTag, tt.want)
		})
	}
}

func TestClientsAreOnlyRedirectedToAMirrorThatHasTheImage(t *testing.T) {
	image := catalog.Image{Registry: "docker.io", Repository: "alpine", Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: "m.test"}}}
	scripted(t, image, func(s *script) {
		s.answers = map[string]string{"/v2/": "200", dockerHub.host: "200 a", "m.test/v2/library/alpine/manifests/1": "200 a", "m.test/v2/alpine/manifests/2": "200 b"}
		s.expect(getTag, "302 https://m.test/v2/library/alpine/manifests/1") // a mirror that pulls through
		s.expect("GET manifests/2", "302 https://m.test/v2/alpine/manifests/2")
		s.expect("GET manifests/3", "302 https://"+dockerHub.host+"/v2/library/alpine/manifests/3")
		s.answers["m.test/v2/alpine/manifests/3"] = "200 c"
		s.expect("GET manifests/3", "302 https://"+dockerHub.host+" after []")
		time.Sleep(hasTagTTL)
		s.expect("GET manifests/3", "302 https://m.test/")
	})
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
		text(t, resp)
		assert.Equal(t, http.StatusOK, resp.StatusCode, "%s from %s: status", tag, country)
		assert.Equal(t, "private", resp.Header.Get("Cache-Control"), "%s from %s: Cache-Control", tag, country)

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

func TestMirrorsThatFailAreSkipped(t *testing.T) {
	image := catalog.Image{Registry: "docker.io", Repository: "alpine", Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: "m.test/own"}}}
	general := "https://" + dockerHub.host + "/v2/library/alpine/"
	scripted(t, image, func(s *script) {
		s.answers = map[string]string{"/v2/": "200", dockerHub.host: "200 a", "m.test": "200 a", "m.test/v2/own/manifests/2": "refuse"}
		s.expect(getTag, "302 https://m.test/v2/own/manifests/1")
		s.expect("GET manifests/2", "302 "+general+"manifests/2")
		s.answers["m.test"] = "404"
		s.expect("GET blobs/"+sum("a"), "302 "+general+"blobs/")
		time.Sleep(hasTagTTL)
		s.expect(getTag, "302 "+general+"manifests/1")
		s.down["m.test"], s.answers[dockerHub.host] = true, "404"
		s.expect("GET manifests/3", "302 "+general) // a mirror has nothing that its registry lacks
	})
}

func TestOnlyRedirectsForTheSameManifestAreFollowed(t *testing.T) {
	for _, tt := range []struct {
		location string
		followed bool // by the gateway; otherwise, the client gets the redirect
	}{
		{location: "https://b.test/v2/x/manifests/1", followed: true},
		{location: "http://b.test/v2/x/manifests/1"},
		{location: "https://b.test/v2/x/manifests/2"},
		{location: "https://b.test/v2/x/manifests/1?signed"},
		{location: "https://r.test/storage/manifests/1"},
	} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.answers = map[string]string{"/acme/app/manifests/1": "307|Location: " + tt.location, "b.test": "200 a"}
			if tt.followed {
				s.expect(getTag, "200 a after [GET GET]")
			} else {
				s.expect(getTag, "307 "+tt.location+" after [GET]")
			}
		})
	}
}

func TestRedirectsOfListsKeepTheirQuery(t *testing.T) {
	scripted(t, catalog.Image{Repository: "app"}, func(s *script) {
		s.answers["r.test"] = "200 a"
		for path, query := range map[string]string{"tags/list": "?n=2", "referrers/" + sum("a"): "?n=2", "manifests/1": ""} {
			if got := s.ask("GET " + path + "?n=2").Header().Get("Location"); got != "https://r.test/v2/app/"+path+query {
				s.t.Errorf("%s: got the location %q", path, got)
			}
		}
		s.pkg.Image.AlwaysProxy, s.answers["referrers/"+sum("a")+"?artifactType=x"] = true, "200 filtered"
		s.expect("GET referrers/"+sum("a")+"?artifactType=x", "200 filtered")
	})
}

func TestSecondFailoverIsCheckedForWithdrawals(t *testing.T) {
	scripted(t, catalog.Image{FailoverRegistries: []string{"f.test", "g.test"}}, func(s *script) {
		s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.4.2", Digests: map[string]string{"1.4.2": sum("bad")}}}
		s.answers, s.down["r.test"] = map[string]string{"f.test": "200 good", "g.test": "200 bad", "/manifests/1.4.2": "200 bad"}, true
		s.expect("GET manifests/sha256:"+strings.Repeat("0", 64), "302 https://f.test/")
		s.mirrored.Put("https://f.test/v2/acme/app/manifests/latest", false, hasTagTTL) // after one failed request
		s.expect("GET manifests/latest", "502")
	})
}

func TestOwnCopyComesBeforeThatOfAnotherClient(t *testing.T) {
	scripted(t, catalog.Image{FailoverRegistries: []string{"f.test"}}, func(s *script) {
		containerd, skopeo := getTag+"|Accept: "+anyManifest, getTag+"|Accept: a/b, "+anyManifest
		s.answers["r.test/v2/acme/app/manifests/1"] = "200 old"
		s.expect(containerd, "200 old")
		s.answers = map[string]string{"/manifests/1": "503", "f.test/v2/acme/app/manifests/1": "200 new"}
		s.expect(skopeo, "200 new")
		time.Sleep(tagTTL)
		s.answers = map[string]string{"/manifests/1": "503"}
		s.expect(skopeo, "200 stale new")
	})
}
