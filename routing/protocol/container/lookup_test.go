package container

import (
	"errors"
	"fmt"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const withToken = `401|Www-Authenticate: Bearer realm="https://r.test/token",service="s"`

func TestLookupsTellWhyTheyFail(t *testing.T) {
	for answer, want := range map[string]error{
		"200 a": nil, "307|Location: https://cdn.test/a": nil, "307|Location: https://cdn.test/none": ErrMissing, "404": ErrMissing,
		"401": ErrDenied, "403": ErrDenied, "402": ErrLimited, "429": ErrLimited,
	} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.answers = map[string]string{"HEAD /manifests/1": answer, "cdn.test/a": "200 a"}
			if head, err := s.AskDigest(s.t.Context(), s.pkg.Image, "", "1"); !errors.Is(err, want) || (head == Head{sum("a"), true}) != (want == nil) {
				s.t.Errorf("%s: got %+v, %v; want %v", answer, head, err, want)
			}
		})
	}
}

func TestListsOfTagsAndPlatforms(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.answers = map[string]string{
			"/manifests/1": `200 {"manifests": [{"digest": "a"}, {"digest": "b", "platform": {"os": "unknown"}}]}`, "/manifests/2": "200 <html>",
			"/tags/list": `200 {"tags": ["1", "no tag"]}|Link: </v2/acme/app/tags/list?last=page-two>; rel="next"`, "tags/list?last=page-two": `200 {"tags": ["2"]}`,
		}
		for reference, want := range map[string]string{"1": "[a] <nil>", "2": "[] it sent an invalid manifest", "../manifests/1": "[] " + ErrMissing.Error()} {
			if got := fmt.Sprint(s.AskPlatforms(s.t.Context(), s.pkg.Image, "", reference)); got != want {
				s.t.Errorf("%s: got %s, want %s", reference, got, want)
			}
		}
		if got := fmt.Sprint(s.Tags(s.t.Context(), s.pkg)); got != "[1 2] <nil>" {
			s.t.Errorf("got the tags %s", got)
		}
		s.answers["tags/list?last=page-two"] = "200 <html>"
		if got, err := s.Tags(s.t.Context(), s.pkg); len(got) != 1 || err == nil {
			s.t.Errorf("with a broken second page: got %v, %v", got, err)
		}
	})
}

func TestLookupsUseOnlyPasswordsThatMayServe(t *testing.T) {
	scripted(t, catalog.Image{PrivatePulls: catalog.PrivatePulls{ServeStored: true}}, func(s *script) {
		vault := newMemoryVault(s.t)
		s.vault, s.answers = vault, map[string]string{
			"r.test": withToken, "/token": "401", "as " + basicHeader("bot", "right") + " /token": `200 {"token": "t"}`,
			"as t /tags/list": `200 {"tags": ["1"]}`, "as t /manifests/1": "200 a",
		}
		for _, serves := range []bool{false, true} {
			vault.store("acme", "r.test", Credential{ID: "c", Username: "bot", Password: "right", ServePrivate: serves})
			tags, err := s.AskTags(s.t.Context(), s.pkg.Image, "acme")
			digest, _ := s.Digest(s.t.Context(), s.pkg, "1")
			if (len(tags) == 1) != serves || errors.Is(err, ErrNoPassword) == serves || (digest == sum("a")) != serves {
				s.t.Errorf("may serve: %v: got %v, %v and the digest %q", serves, tags, err, digest)
			}
		}
		for as, want := range map[string]error{"": ErrDenied, "globex": ErrNoPassword} {
			if _, err := s.AskTags(s.t.Context(), s.pkg.Image, as); !errors.Is(err, want) {
				s.t.Errorf("as %q: got %v, want %v", as, err, want)
			}
		}
	})
}

func TestTokenServersAreFoundAtTheRootOrInARepository(t *testing.T) {
	for _, at := range []string{"/v2/", "/acme/app/manifests/latest"} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.answers = map[string]string{"r.test": "200", at: withToken}
			if realm, service, err := TokenServers(s)(s.t.Context(), "https://r.test", "acme/app"); realm != "https://r.test/token" || service != "s" || err != nil {
				s.t.Errorf("%s: got %q, %q, %v", at, realm, service, err)
			}
		})
	}
}
