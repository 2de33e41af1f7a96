package container

import (
	"net/http"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestFailoverToAnotherRegistry(t *testing.T) {
	for failure, status := range map[string]string{"503": "503", "refuse": "502", "hang": "504", "402": "402", "429|Retry-After: 60": "429"} {
		scripted(t, catalog.Image{FailoverRegistries: []string{"lacking.test", "copy.test"}}, func(s *script) {
			s.answers = map[string]string{"r.test": failure, "copy.test/v2/acme/app/manifests/1": "200 a", "copy.test/v2/acme/app/blobs/" + sum("b"): "200 b"}
			s.expect(getTag, "200 a")
			s.expect("GET blobs/"+sum("b"), "200 b")
			if len(s.events) != 2 || s.events[0].OriginHost != "copy.test" || s.events[1].OriginHost != "copy.test" {
				s.t.Errorf("%s: got the events %+v, want two at copy.test", failure, s.events)
			}
			// The first registry may have what the others lack.
			s.expect("GET manifests/other", status)
			s.expect("GET blobs/"+someSHA256, status)
		})
	}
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
				s.expect("GET blobs/"+sum("a"), "50")
			})
		})
	}
}

// Each step has the answers of the registry, and of its mirror or failover.
func TestTagsWithSeveralRegistriesDuringFaults(t *testing.T) {
	type step struct{ registry, other, want string } // "HEAD answer/GET answer" if they differ
	mirror := catalog.Image{Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: "f.test"}}}
	failover := catalog.Image{FailoverRegistries: []string{"f.test"}}
	for name, tt := range map[string]struct {
		image catalog.Image
		steps []step
	}{
		"a failover that is down brings nothing back":      {failover, []step{{"503", "200 old", "200 old"}, {"401", "down", "502"}}},
		"the failover's later copy counts":                 {failover, []step{{"200 old", "404", "200 old"}, {"down", "200 new", "200 new"}, {"down", "503", "200 stale new"}}},
		"a deleted tag stays deleted":                      {mirror, []step{{"404", "200 old", "200 old"}, {"200 new", "down", "200 new"}, {"404", "down", "404"}, {"503", "down", "503"}}},
		"the failover comes before a copy":                 {failover, []step{{"200 old", "404", "200 old"}, {"hang", "200 new", "200 new"}}},
		"a slow mirror hides no refusal":                   {mirror, []step{{"200 old", "404", "200 old"}, {"401", "hang", "401"}}},
		"one registry confirms another's":                  {failover, []step{{"200 old", "404", "200 old"}, {"down", "200 old/429", "200 stale old"}}},
		"a copy is withdrawn, and the check had no digest": {failover, []step{{"200 bad", "404", "200 bad"}, {"down", "200 new|Docker-Content-Digest: /429", "502"}}},
		"a copy is withdrawn":                              {failover, []step{{"200 bad", "404", "200 bad"}, {"down", "200 new/429", "50"}}},
		"a lagging failover has it still":                  {failover, []step{{"200 old", "404", "200 old"}, {"200 new/429", "200 bad", "429"}}},
		"a mirror has dropped the tag":                     {mirror, []step{{"404", "200 old", "200 old"}, {"200 old", "404", "200 old"}, {"503", "404", "200 stale old"}}},
		"it moves after the check":                         {failover, []step{{"200 old", "404", "200 old"}, {"200 new/200 newer", "404", "200 newer"}}},
	} {
		t.Run(name, func(t *testing.T) {
			scripted(t, tt.image, func(s *script) {
				for _, step := range tt.steps {
					for host, answer := range map[string]string{"r.test": step.registry, "f.test": step.other} {
						head, get, differ := strings.Cut(answer, "/")
						if s.down[host] = answer == "down"; !differ {
							get = head
						}
						s.answers["HEAD "+host+"/v2/acme/app/manifests/latest"], s.answers["GET "+host+"/v2/acme/app/manifests/latest"] = head, get
					}
					s.expect("GET manifests/latest|Accept: "+anyManifest, step.want)
					s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.4.2", Digests: map[string]string{"1.4.2": sum("bad")}}}
					time.Sleep(2 * wholeTimeout)
				}
			})
		})
	}
}

func TestOpenRegistriesLackTheImageOfOneThatIsDown(t *testing.T) {
	for want, image := range map[string]catalog.Image{
		"502": {Mirrors: []catalog.Mirror{{For: []string{"CN"}, Origin: "f.test"}}},
		"302 https://g.test/v2/acme/app/manifests/1": {FailoverRegistries: []string{"f.test", "g.test"}},
	} {
		scripted(t, image, func(s *script) {
			s.answers = map[string]string{"f.test/v2/": "200", "f.test/v2/acme/app/manifests/2": "200 b", "g.test": "200 a"}
			s.down["r.test"] = true
			s.expect("GET manifests/2", "302 https://f.test/")
			s.expect(getTag, want)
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
	for location, followed := range map[string]bool{
		"https://b.test/v2/x/manifests/1": true, "http://b.test/v2/x/manifests/1": false, "https://b.test/v2/x/manifests/2": false,
		"https://b.test/v2/x/manifests/1?signed": false, "https://r.test/storage/manifests/1": false,
	} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.answers = map[string]string{"/acme/app/manifests/1": "307|Location: " + location, "b.test": "200 a"}
			s.expect(getTag, map[bool]string{true: "200 a after [GET GET]", false: "307 " + location + " after [GET]"}[followed])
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
		s.answers, s.down["r.test"] = map[string]string{"f.test": "200 good", "g.test": "200 bad"}, true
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
