package container

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
			head, err := s.AskDigest(s.t.Context(), s.pkg.Image, "", "1")
			assert.ErrorIs(s.t, err, want, "the registry answers %q", answer)
			if want == nil {
				assert.Equal(s.t, Head{sum("a"), true}, head, "the registry answers %q", answer)
			} else {
				assert.NotEqual(s.t, Head{sum("a"), true}, head, "the registry answers %q", answer)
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
		got, err := s.Tags(s.t.Context(), s.pkg)
		assert.Empty(s.t, got, "tags with a broken second page")
		assert.Error(s.t, err, "with a broken second page")
	})
}

func TestLookupsUseOnlyPasswordsThatMayServe(t *testing.T) {
	scripted(t, catalog.Image{ServeStored: true}, func(s *script) {
		vault := newMemoryVault(s.t)
		s.vault, s.answers = vault, map[string]string{
			"r.test": withToken, "/token": "401", "as " + basicHeader("bot", "right") + " /token": `200 {"token": "t"}`,
			"as t /tags/list": `200 {"tags": ["1"]}`, "as t /manifests/1": "200 a",
		}
		for _, serves := range []bool{false, true} {
			vault.store("acme", "r.test", Credential{ID: "c", Username: "bot", Password: "right", ServePrivate: serves})
			tags, err := s.AskTags(s.t.Context(), s.pkg.Image, "acme")
			digest, _ := s.Digest(s.t.Context(), s.pkg, "1")
			if serves {
				assert.NotErrorIs(s.t, err, ErrNoPassword, "with a password that may serve")
				assert.Len(s.t, tags, 1, "tags with a password that may serve; error: %v", err)
				assert.Equal(s.t, sum("a"), digest, "digest with a password that may serve")
			} else {
				assert.ErrorIs(s.t, err, ErrNoPassword, "with a password that may not serve")
				assert.Empty(s.t, tags, "tags with a password that may not serve")
				assert.NotEqual(s.t, sum("a"), digest, "digest with a password that may not serve")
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
			realm, service, err := TokenServers(s)(s.t.Context(), "https://r.test", "acme/app")
			require.NoError(s.t, err, "challenge at %s", at)
			assert.Equal(s.t, "https://r.test/token", realm, "challenge at %s: realm", at)
			assert.Equal(s.t, "s", service, "challenge at %s: service", at)
		})
	}
}
