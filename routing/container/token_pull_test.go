package container

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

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
	if status := get(); status != http.StatusOK || b.tokens.Load() != 2 {
		t.Errorf("got status %d and %d token requests, want 200 and 2", status, b.tokens.Load())
	}
	b.valid.Clear()
	b.lifetime = -time.Second // new tokens are already expired
	if status := get(); status != http.StatusUnauthorized || b.tokens.Load() != 3 {
		t.Errorf("new token rejected: got status %d and %d token requests, want 401 and 3", status, b.tokens.Load())
	}
}

func TestRegistryErrorsArePassedToClients(t *testing.T) {
	private := func(challenge string) *httptest.Server {
		var s *httptest.Server
		s = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/token" {
				http.Error(w, `{"errors":[{"code":"DENIED"}]}`, http.StatusForbidden)
				return
			}
			w.Header().Set("Www-Authenticate", strings.ReplaceAll(challenge, "HERE", s.URL))
			w.WriteHeader(http.StatusUnauthorized)
		}))
		t.Cleanup(s.Close)
		return s
	}
	for _, challenge := range []string{
		`Bearer realm="HERE/token",service="s"`,
		`Basic realm="registry"`,
		`Negotiate`,
		``,
	} {
		t.Run(challenge, func(t *testing.T) {
			s := private(challenge)
			g := newGateway(t, host(catalog.Image{Registry: hostPort(s), Repository: "acme/app", PlainHTTP: true}))
			for range 2 {
				resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/1")
				var body errorBody
				if err := json.NewDecoder(resp.Body).Decode(&body); err != nil {
					t.Fatal(err)
				}
				_ = resp.Body.Close()
				if resp.StatusCode != http.StatusUnauthorized || body.Errors[0].Code != codeUnauthorized {
					t.Errorf("got %s %+v, want 401 and %s", resp.Status, body, codeUnauthorized)
				}
				if got := resp.Header.Get("Www-Authenticate"); got == "" || strings.Contains(got, "realm=\""+s.URL) {
					t.Errorf("got challenge %q, want one that doesn't name the registry", got)
				}
			}
			if events := served(g.takeEvents()); len(events) != 0 {
				t.Errorf("an error was recorded as a successful pull: %+v", events)
			}
		})
	}
}
