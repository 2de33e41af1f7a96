package container

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// loginGateway is a gateway to a registry whose token server accepts the password
// "right" for any user.
type loginGateway struct {
	*Handler
	rules images

	mu     sync.Mutex
	failed int // number of logins that the registry rejected
}

func newLoginGateway(options ...func(*Options)) *loginGateway {
	b := &loginGateway{rules: host(catalog.Image{
		Name: "app", Registry: "registry.example", Repository: "acme/app", PrivatePulls: catalog.PrivatePulls{AllowPrivatePulls: true, ServeStored: true},
	})}
	opts := Options{Origins: fakeOrigins(func(r *http.Request) (*http.Response, error) {
		if r.URL.Path != "/token" {
			if strings.HasPrefix(r.Header.Get("Authorization"), "Bearer ") {
				return reply(r, 200, goodManifest, "Content-Type", "application/vnd.oci.image.manifest.v1+json"), nil
			}
			return reply(r, 401, "", "Www-Authenticate", `Bearer realm="https://registry.example/token"`), nil
		}
		time.Sleep(100 * time.Millisecond)
		if _, password, _ := r.BasicAuth(); password != "right" {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.failed++
			return reply(r, 401, ""), nil
		}
		return reply(r, 200, `{"token":"t"}`), nil
	})}
	for _, option := range options {
		option(&opts)
	}
	b.Handler = New(opts)
	return b
}

// login logs in from an address.
func (b *loginGateway) login(address, user, password string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, "https://get.example/token?scope=repository:app:pull", nil)
	r.RemoteAddr = address
	r.SetBasicAuth(user, password)
	w := httptest.NewRecorder()
	b.serve(w, r, b.rules, untracked)
	return w
}

const (
	aliceAddress = "192.0.2.1:1000"
	bobAddress   = "192.0.2.2:1000"
)

func TestWrongPasswordsAreRarelyResent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newLoginGateway()
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() {
				if w := b.login(aliceAddress, "alice", "wrong"); w.Code != http.StatusUnauthorized {
					t.Errorf("wrong password: got %d %s, want 401", w.Code, w.Body)
				}
			})
		}
		all.Wait()
		if b.failed != 1 {
			t.Errorf("registry rejected %d of 50 simultaneous logins, want 1", b.failed)
		}
		for i, minutes := range []time.Duration{1, 2, 4, 8, 15, 15} {
			for after, later := range []time.Duration{minutes*time.Minute - time.Second, time.Second} {
				time.Sleep(later)
				if b.login(aliceAddress, "alice", "wrong"); b.failed != 1+i+after {
					t.Fatalf("around the end of a pause of %d minutes: the registry has rejected %d logins, want %d", minutes, b.failed, 1+i+after)
				}
			}
		}
		for _, address := range []string{aliceAddress, bobAddress} {
			if w := b.login(address, "alice", "right"); w.Code != http.StatusOK {
				t.Errorf("right password from %s: got %d %s, want 200", address, w.Code, w.Body)
			}
		}
	})
}

func TestPasswordGuessesAreLimitedPerClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newLoginGateway()
		if w := b.login(aliceAddress, "alice", "right"); w.Code != http.StatusOK {
			t.Fatal(w.Code)
		}
		var all sync.WaitGroup
		refused := 0
		for i := range 100 {
			all.Go(func() {
				w := b.login(aliceAddress, fmt.Sprint("user", i%3), fmt.Sprint("guess", i))
				b.mu.Lock()
				defer b.mu.Unlock()
				if w.Code == http.StatusTooManyRequests && w.Header().Get("Retry-After") == "180" {
					refused++
				} else if w.Code != http.StatusUnauthorized {
					t.Errorf("guess: got %d %s, want 401 or 429", w.Code, w.Body)
				}
			})
		}
		all.Wait()
		if b.failed != maxFailures || refused != 100-maxFailures {
			t.Errorf("registry rejected %d guesses and the gateway %d, want %d and %d", b.failed, refused, maxFailures, 100-maxFailures)
		}
		if w := b.login(aliceAddress, "alice", "right"); w.Code != http.StatusOK {
			t.Errorf("known password of the same client: got %d %s, want 200", w.Code, w.Body)
		}
		if w := b.login(bobAddress, "bob", "right"); w.Code != http.StatusOK {
			t.Errorf("another client: got %d %s, want 200", w.Code, w.Body)
		}
		time.Sleep(failureWindow)
		if w := b.login(aliceAddress, "carol", "right"); w.Code != http.StatusOK {
			t.Errorf("right password after the window: got %d %s, want 200", w.Code, w.Body)
		}
	})
}

// Clients of registries with basic authentication send the password inside the
// gateway's token.
func TestPasswordGuessesAreLimitedWithBasicAuth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		guesses := 0
		h := New(Options{Origins: fakeOrigins(func(r *http.Request) (*http.Response, error) {
			if r.Header.Get("Authorization") != "" {
				guesses++
			}
			return reply(r, 401, "", "Www-Authenticate", `Basic realm="x"`), nil
		})})
		rules := host(catalog.Image{Name: "app", Registry: "registry.example", Repository: "acme/app", PrivatePulls: catalog.PrivatePulls{AllowPrivatePulls: true}})
		for i := range 50 {
			token := clientToken{tokenBasic, "https://registry.example", credentials{user: "alice", password: fmt.Sprint(i)}.basic()}
			r := httptest.NewRequest(http.MethodGet, "https://get.example/v2/app/manifests/1", nil)
			r.RemoteAddr = aliceAddress
			r.Header.Set("Authorization", "Bearer "+token.String())
			w := httptest.NewRecorder()
			h.serve(w, r, rules, untracked)
			if w.Code != http.StatusUnauthorized && w.Code != http.StatusTooManyRequests {
				t.Errorf("got %d %s, want 401 or 429", w.Code, w.Body)
			}
		}
		if guesses > maxFailures*3 {
			t.Errorf("registry received %d guesses, want at most %d", guesses, maxFailures*3)
		}
	})
}

func TestRejectedStoredPasswordIsRarelyResent(t *testing.T) {
	s := newMemoryVault(t)
	s.addToken(gatewayToken, "acme")
	synctest.Test(t, func(t *testing.T) {
		b := newLoginGateway(func(o *Options) { o.Vault = s })
		pull := func() int {
			r := httptest.NewRequest(http.MethodGet, "https://get.example/v2/app/manifests/1", nil)
			r.RemoteAddr = aliceAddress
			r.SetBasicAuth("x", gatewayToken)
			w := httptest.NewRecorder()
			b.serve(w, r, b.rules, untracked)
			return w.Code
		}
		s.store("acme", "registry.example", Credential{ID: "c", Version: 1, Username: "bot", Password: "old", ServePrivate: true})
		for range 20 {
			if got := pull(); got != http.StatusForbidden {
				t.Errorf("rejected stored password: got status %d, want 403", got)
			}
		}
		if b.failed != 1 {
			t.Errorf("registry rejected %d logins, want 1", b.failed)
		}
		s.store("acme", "registry.example", Credential{ID: "c", Version: 2, Username: "bot", Password: "right", ServePrivate: true})
		if got := pull(); got != http.StatusOK {
			t.Errorf("new stored password: got status %d, want 200", got)
		}
	})
}

func TestOutageOfALoginIsNoWrongPassword(t *testing.T) {
	const unchecked, basic = `401 {"errors":[{"code":"UNAUTHORIZED","message":"cannot check`, `401|Www-Authenticate: Basic realm="x"`
	for _, tt := range []struct{ challenge, answer, want string }{
		{withToken, "503", unchecked},
		{withToken, "refuse", unchecked},
		{withToken, "hang", unchecked},
		{withToken, "200 <html>", unchecked},
		{withToken, "302|Location: https://other.test/", unchecked}, // it would get the password
		{withToken, "429|Retry-After: 7", "429 7"},
		{basic, "503", unchecked},
		{basic, "refuse", unchecked},
		{"refuse", "", unchecked},
		{"401|Www-Authenticate: Negotiate", "", unchecked},
	} {
		scripted(t, catalog.Image{PrivatePulls: catalog.PrivatePulls{AllowPrivatePulls: true}}, func(s *script) {
			login := func(password int, answer, want string) {
				authorization := basicHeader("alice", fmt.Sprint(password))
				s.answers = map[string]string{"r.test": tt.challenge, "other.test": "200", "as " + authorization + " /token": answer, "as " + authorization + " /v2/": answer}
				s.expect("GET /token?scope=repository:app:pull|Authorization: "+authorization, want)
			}
			for password := range maxFailures + 1 {
				login(password, tt.answer, tt.want)
			}
			if time.Sleep(7 * time.Second); tt.answer != "" {
				login(maxFailures, `200 {"token": "t"}`, `200 {"token":`)
			}
		})
	}
}

func TestFailuresOfAStoredCredentialAreNotTheClients(t *testing.T) {
	for answer, want := range map[string]string{"503": "502", "401": "403", `200 {"token": "refused"}`: "403"} {
		scripted(t, catalog.Image{PrivatePulls: catalog.PrivatePulls{ServeStored: true}}, func(s *script) {
			vault := newMemoryVault(s.t)
			vault.addToken(gatewayToken, "acme")
			vault.store("acme", "r.test", Credential{ID: "c", Username: "bot", Password: "x", ServePrivate: true})
			s.vault, s.answers = vault, map[string]string{"r.test": withToken, "/token": answer}
			s.expect(getTag+"|Authorization: "+basicHeader("x", gatewayToken), want)
			if list := s.Problems(); (len(list) == 1 && list[0].RefusesPassword()) != (answer == "401") {
				s.t.Errorf("%s: got the problems %+v", answer, list)
			}
			if time.Sleep(problemTTL); s.Problems() != nil {
				s.t.Errorf("%s: a problem is listed an hour later", answer)
			}
		})
	}
}

func TestPasswordsOnlyReachTrustedTokenServers(t *testing.T) {
	for _, tt := range []struct {
		registry, tokenHost, realm string
		want                       bool
	}{
		{"r.test", "", "https://R.test:443/token", true},
		{"r.test", "", "http://r.test/token", false},
		{"r.test", "", "https://user@r.test/token", false},
		{"r.test", "auth.test:443", "https://auth.test/token", true},
		{"r.test", "auth.test", "https://r.test/token", false},
		{"r.test", "", "https://auth.docker.io/token", false},
		{"docker.io", "", "https://auth.docker.io/token", true},
	} {
		realm, _ := url.Parse(tt.realm)
		if got := new(Handler).mayReceive(realm, loginRequest{at: resolve(tt.registry, "a", false), credentialPolicy: credentialPolicy{true, tt.tokenHost}}); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}
