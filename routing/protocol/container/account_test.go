package container

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const usedUp = "429|Ratelimit-Remaining: 0;w=3600|Docker-Ratelimit-Source: 192.0.2.1"

// atItsLimit runs a test with a registry that answers anonymous requests for manifests with 429, also HEAD. It lists its tags to
// anybody. The stored account can read the tag 1, which is the image "a".
func atItsLimit(t *testing.T, registry string, test func(*script)) {
	scripted(t, catalog.Image{Registry: registry}, func(s *script) {
		host := RegistryHost(registry)
		vault := newMemoryVault(s.t)
		vault.store("", host, Credential{ID: "c", Username: "bot", Password: "right"})

		s.vault, s.answers = vault, map[string]string{
			"/v2/":   `401|Www-Authenticate: Bearer realm="https://` + host + `/token",service="s"`,
			"/token": `200 {"token": "anybody"}`,
			"as " + basicHeader("bot", "right") + " /token": `200 {"token": "bot"}`,

			"/tags/list":                    `200 {"tags": ["1"]}`,
			"/manifests/1":                  usedUp,
			"/manifests/2":                  usedUp,
			"/manifests/" + sum("a"):        usedUp,
			"as bot /manifests/1":           "200 a",
			"as bot /manifests/2":           "404",
			"as bot /manifests/" + sum("a"): "200 a",
		}
		test(s)
	})
}

func TestAccountTakesOverIfDockerHubLimitsHEAD(t *testing.T) {
	for request, want := range map[string]string{
		"HEAD manifests/1":          "200",
		"GET manifests/1":           "200 a",
		"GET manifests/" + sum("a"): "200 a",
		"GET manifests/2":           "404",
	} {
		atItsLimit(t, "docker.io", func(s *script) {
			s.expect(request, want)
			assert.Empty(s.t, s.Problems(), "problems after %s", request)
		})
	}
}

func TestWithdrawalHoldsWhileTheAccountTakesOver(t *testing.T) {
	atItsLimit(t, "docker.io", func(s *script) {
		s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "2", Previous: "1"}}
		s.answers["/manifests/latest"] = usedUp
		s.answers["as bot /manifests/latest"], s.answers["as bot /manifests/2"] = "200 bad", "200 bad"

		s.expect("GET manifests/latest", "200 a")
	})
}

func TestPrivateImageStaysPrivateWhileAnonymousRequestsAreLimited(t *testing.T) {
	for list, want := range map[string]string{"401": "401", "403": "401", "404": "429", "429": "429", "500": "429", "refuse": "429"} {
		for _, request := range []string{"HEAD manifests/1", getTag, "GET manifests/" + sum("a")} {
			atItsLimit(t, "docker.io", func(s *script) {
				s.answers["/tags/list"] = list
				w := s.expect(request, want)
				assert.Empty(s.t, w.Header().Get("Docker-Content-Digest"), "digest if the list answers %s", list)
			})
		}
	}
}

func TestListOfAnotherRegistryProvesNothing(t *testing.T) {
	atItsLimit(t, "r.test", func(s *script) {
		s.expect(getTag, "429")
	})
}

func TestImageThatTurnsPrivateEndsWithinAMinute(t *testing.T) {
	atItsLimit(t, "docker.io", func(s *script) {
		s.expect(getTag, "200 a")

		s.answers["/tags/list"] = "401"
		time.Sleep(listableTTL)
		s.expect(getTag, "401")
		s.expect("GET manifests/"+sum("a"), "401")
	})
}

func TestNoCopyIsServedIfHEADIsDeniedAndGETFails(t *testing.T) {
	for _, status := range []string{"404", "429", "503"} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.answers["/manifests/1"] = "200 a"
			s.expect(getTag, "200 a")
			time.Sleep(tagTTL)

			s.answers = map[string]string{"HEAD /manifests/1": "401", "GET /manifests/1": status}
			s.expect(getTag, status)
			s.expect("GET manifests/"+sum("a"), "4")
		})
	}
}

func TestCopyIsServedWhileAQuotaIsExhausted(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.answers["/manifests/1"] = "200 a"
		s.expect(getTag, "200 a")
		time.Sleep(tagTTL)

		s.answers = map[string]string{"HEAD /manifests/1": "403", "GET /manifests/1": "403 the quota is exceeded"}
		s.expect(getTag, "200 stale a")
	})
}

func TestFailureOfTheRegistryIsNotBlamedOnTheAccount(t *testing.T) {
	atItsLimit(t, "docker.io", func(s *script) {
		s.answers["as bot /manifests/1"] = "502"
		s.expect(getTag, "429")
		assert.Empty(s.t, s.Problems())
	})
}

func TestOwnerHearsOfAnAccountThatDoesNotHelp(t *testing.T) {
	for request, answer := range map[string]string{
		"/tags/list":                                    "429",
		"as bot /manifests/1":                           usedUp,
		"as bot /manifests/" + sum("a"):                 usedUp,
		"as " + basicHeader("bot", "right") + " /token": "401",
	} {
		atItsLimit(t, "docker.io", func(s *script) {
			s.answers[request] = answer
			s.expect(getTag, "429")

			var told []string
			for _, p := range s.Problems() {
				if p.LimitIsReached() {
					told = append(told, p.Owner)
				}
			}
			assert.Equal(s.t, []string{"acme"}, told, "owners who are told if %s gets %s", request, answer)
		})
	}
}
