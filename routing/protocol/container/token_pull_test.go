package container

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestOpenRootWithProtectedRepositories(t *testing.T) {
	b := newBackend(t, withTokens, func(_ *backend, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v2/" {
				return // 200
			}
			next.ServeHTTP(w, r)
		})
	})
	img := image(t)
	b.pushDirect(t, "acme/app:1", img)
	g := newGateway(t, host(b.image("acme/app")))
	for range 3 {
		if got, want := g.pull(t, "acme/app:1"), digest(t, img); got != want {
			t.Errorf("pulled %s, want %s", got, want)
		}
	}
	if n := b.tokens.Load(); n != 1 {
		t.Errorf("got %d token requests, want 1", n)
	}
}

func TestExpiredTokenIsReplacedOnce(t *testing.T) {
	b, g := newImageGateway(t, image(t))
	get := func() int {
		resp := g.do(t, http.MethodGet, "/v2/acme/app/tags/list")
		_ = text(t, resp)
		return resp.StatusCode
	}
	if status := get(); status != http.StatusOK {
		t.Fatalf("got status %d, want 200", status)
	}
	b.valid.Clear() // as if the registry had changed its key
	assert.Equal(t, http.StatusOK, get(), "old token rejected: status")
	assert.EqualValues(t, 2, b.tokens.Load(), "old token rejected: token requests")

	b.valid.Clear()
	b.lifetime = -time.Second // new tokens are already expired
	assert.Equal(t, http.StatusUnauthorized, get(), "new token rejected: status")
	assert.EqualValues(t, 3, b.tokens.Load(), "new token rejected: token requests")
}

func TestRegistryErrorsArePassedToClients(t *testing.T) {
	for _, challenge := range []string{`Bearer realm="https://r.test/token",service="s"`, `Basic realm="registry"`, `Negotiate`, ``} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.answers = map[string]string{"r.test": "401|Www-Authenticate: " + challenge, "/token": `403 {"errors":[{"code":"DENIED"}]}`}
			for range 2 {
				w := s.expect(getTag, `401 {"errors":[{"code":"UNAUTHORIZED"`)
				got := w.Header().Get("Www-Authenticate")
				assert.NotEmpty(s.t, got, "%s: Www-Authenticate", challenge)
				assert.NotContains(s.t, got, `realm="https://r.test`, "%s: the client's challenge names the registry", challenge)
			}
			if events := served(s.events); len(events) != 0 {
				s.t.Errorf("%s: an error was recorded as a successful pull: %+v", challenge, events)
			}
		})
	}
}
