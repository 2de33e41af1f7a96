package container

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// newRedirectingRegistry starts a registry that holds nothing and redirects all requests.
// location returns the target for a path below the repository.
func newRedirectingRegistry(t *testing.T, requireToken bool, location func(rest string) string) *backend {
	t.Helper()
	redirect := func(b *backend, _ http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v2/" {
				return
			}
			to := location(strings.TrimPrefix(r.URL.Path, "/v2/acme/app/"))
			if r.URL.RawQuery != "" {
				to += "?" + r.URL.RawQuery
			}
			http.Redirect(w, r, to, http.StatusTemporaryRedirect)
		})
	}
	if requireToken {
		return newBackend(t, redirect, withTokens)
	}
	return newBackend(t, redirect)
}

func TestRedirectsToAnotherRegistryAreFollowed(t *testing.T) {
	for name, requireToken := range map[string]bool{"first registry open": false, "first registry with tokens": true} {
		t.Run(name, func(t *testing.T) {
			target := newBackend(t, withTokens)
			idx := index(t)
			target.pushDirect(t, "mirror/acme/app:1.2", idx)
			first := newRedirectingRegistry(t, requireToken, func(rest string) string { return target.URL + "/v2/mirror/acme/app/" + rest })
			g := newGateway(t, host(catalog.Image{Name: "app", Registry: first.host(), Repository: "acme/app", PlainHTTP: true}))
			if got := g.pull(t, "app:1.2"); got != childOf(t, idx) {
				t.Errorf("pulled %s, want %s", got, childOf(t, idx))
			}
			counted := countable(g.takeEvents())
			require.Len(t, counted, 2, "countable events: want the index and its arm64 image")
			assert.Equal(t, "1.2", counted[0].Version, "version in the event of the index")
			assert.Equal(t, digest(t, idx), counted[0].Digest, "digest in the event of the index")
			assert.Equal(t, "arm64", counted[1].Arch, "architecture in the event of the image")

			if n := target.tokens.Load(); n != 1 {
				t.Errorf("second registry issued %d tokens, want 1", n)
			}
			for _, r := range target.takeRequests() {
				if held := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "); held != "" {
					if _, ok := target.valid.Load(held); !ok {
						t.Error("the second registry received a token of the first")
					}
				}
			}
			resp := g.do(t, http.MethodGet, "/v2/app/tags/list?n=1")
			body := text(t, resp)
			assert.Contains(t, body, `"name":"app"`, "the tag list must have the public name")
			assert.NotContains(t, body, "mirror", "the tag list reveals the name at the second registry")
			assert.Equal(t, `</v2/app/tags/list?n=1&last=x>; rel="next"`, resp.Header.Get("Link"), "Link")
		})
	}
}

func TestBlobRedirectToOpenRegistry(t *testing.T) {
	target := newBackend(t)
	target.pushDirect(t, "acme/app:1.2", image(t))
	first := newRedirectingRegistry(t, true, func(rest string) string { return target.URL + "/v2/acme/app/" + rest })
	g := newGateway(t, host(first.image("acme/app")))
	resp := g.do(t, http.MethodGet, "/v2/acme/app/blobs/"+someSHA256)
	assert.Equal(t, http.StatusTemporaryRedirect, resp.StatusCode, "status")
	assert.Equal(t, target.URL+"/v2/acme/app/blobs/"+someSHA256, resp.Header.Get("Location"), "the client must get the registry's redirect")

	// A signed URL belongs to storage, even if its path looks like a registry path.
	signed := newRedirectingRegistry(t, true, func(string) string { return target.URL + "/v2/acme/app/blobs/" + someSHA256 + signature })
	g = newGateway(t, host(signed.image("acme/app")))
	if resp := g.do(t, http.MethodGet, "/v2/acme/app/blobs/"+someSHA256); !strings.HasSuffix(resp.Header.Get("Location"), signature) {
		t.Errorf("got %s to %q, want the redirect of the registry", resp.Status, resp.Header.Get("Location"))
	}
}

func TestRedirectLoopBetweenRegistriesEnds(t *testing.T) {
	var one, two *backend
	one = newRedirectingRegistry(t, true, func(rest string) string { return two.URL + "/v2/acme/app/" + rest })
	two = newRedirectingRegistry(t, true, func(rest string) string { return one.URL + "/v2/acme/app/" + rest })
	g := newGateway(t, host(one.image("acme/app")))
	for _, path := range []string{"manifests/1.2", "blobs/" + someSHA256, "tags/list"} {
		resp := g.do(t, http.MethodGet, "/v2/acme/app/"+path)
		assert.Equal(t, http.StatusBadGateway, resp.StatusCode, "%s: status", path)
		assert.Contains(t, text(t, resp), codeUnavailable, "%s: body", path)
	}
	if n := len(one.takeRequests()) + len(two.takeRequests()); n > 60 {
		t.Errorf("registries got %d requests, want at most 60", n)
	}
}

func TestPrivatePullsStayAtTheirRegistry(t *testing.T) {
	v := newPrivateRegistry(t)
	requests := 0
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests++ }))
	t.Cleanup(other.Close)
	inner := v.Config.Handler
	v.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if v.hasTokenOf(r, "alice") && r.URL.Path != "/v2/" {
			http.Redirect(w, r, other.URL+r.URL.Path, http.StatusTemporaryRedirect)
			return
		}
		inner.ServeHTTP(w, r)
	})
	g := newSecureGateway(t, host(v.privateImage("app", "acme/app")))
	resp := g.doTLS(t, http.MethodGet, "/v2/app/manifests/1.2", "Authorization", basicHeader("alice", "secret"))
	assert.Equal(t, http.StatusTemporaryRedirect, resp.StatusCode, "status")
	assert.Zero(t, requests, "requests to the other registry")
}
