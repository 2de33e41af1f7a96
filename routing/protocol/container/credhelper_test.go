package container

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// helperFunc is a function that implements [Helper].
type helperFunc func(refused string) (username, password string, err error)

func (h helperFunc) Get(_ context.Context, refused string) (username, password string, err error) {
	return h(refused)
}

// TestHelperReplacesExpiredPasswords pulls for two days from registries whose passwords
// expire after 12 hours: Amazon's has no token server and returns 403 for expired ones,
// Google's has a token server, and Azure's takes a refresh token.
func TestHelperReplacesExpiredPasswords(t *testing.T) {
	for _, tt := range []struct {
		name, user, challenge string
		expired               int
	}{
		{name: "basic authentication", user: "AWS", challenge: `Basic realm="https://registry.example/"`, expired: 403},
		{name: "token server", user: "oauth2accesstoken", challenge: `Bearer realm="https://registry.example/token"`, expired: 401},
		{name: "refresh token", user: refreshName, challenge: `Bearer realm="https://registry.example/token"`, expired: 401},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newMemoryVault(t)
			s.addToken(gatewayToken, "acme")
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				valid := func() string { return fmt.Sprint("password", time.Since(start)/(12*time.Hour)) }
				authenticated := func(r *http.Request) bool {
					if r.Method == http.MethodPost {
						return r.ParseForm() == nil && r.PostForm.Get("refresh_token") == valid()
					}
					user, password, _ := r.BasicAuth()
					return user == tt.user && password == valid()
				}
				h := New(Options{Vault: s, Origins: fakeOrigins(func(r *http.Request) (*http.Response, error) {
					switch {
					case r.URL.Path == "/token" && authenticated(r):
						return reply(r, 200, `{"token":"t","expires_in":3600}`), nil
					case r.Header.Get("Authorization") == "" && r.URL.Path != "/token":
						return reply(r, 401, "", "Www-Authenticate", tt.challenge), nil
					case r.Header.Get("Authorization") == "Bearer t" || authenticated(r):
						if r.URL.Path == "/v2/acme/app/tags/list" {
							return reply(r, 403, ""), nil // the password allows pulls, not lists
						}
						return reply(r, 200, goodManifest, "Content-Type", "application/vnd.oci.image.manifest.v1+json"), nil
					}
					return reply(r, tt.expired, ""), nil
				})})
				password, runs := "", 0
				s.store("acme", "registry.example", Credential{ID: "c", ServePrivate: true, Helper: helperFunc(func(refused string) (string, string, error) {
					if password == "" || password == refused {
						password = valid()
						runs++
					}
					return tt.user, password, nil
				})})
				rules := host(catalog.Image{Name: "app", Registry: "registry.example", Repository: "acme/app", ServeStored: true})
				for time.Since(start) < 48*time.Hour {
					r := httptest.NewRequest(http.MethodGet, "https://get.example/v2/app/manifests/1", nil)
					r.SetBasicAuth("x", gatewayToken)
					w := httptest.NewRecorder()
					h.serve(w, r, rules, untracked)
					if w.Code != http.StatusOK {
						t.Fatalf("after %s: got %d %s, want 200", time.Since(start), w.Code, w.Body)
					}
					time.Sleep(61 * time.Second)
				}
				if runs != 4 {
					t.Errorf("helper created %d passwords, want 4", runs)
				}
			})
		})
	}
}

func TestFailingHelperIsServerError(t *testing.T) {
	v := newPrivateRegistry(t)
	g, s := newGatewayWithVault(t, v)
	s.store("acme", v.host(), Credential{ID: "c", Version: 2, TokenHost: hostPort(v.auth), ServePrivate: true, Helper: helperFunc(func(string) (string, string, error) {
		return "", "", errors.New("helper failed")
	})})
	resp := g.doTLS(t, http.MethodGet, "/v2/skates/manifests/1", "Authorization", basicHeader("x", gatewayToken))
	if body := text(t, resp); resp.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("got %s %s, want 503", resp.Status, body)
	}
}
