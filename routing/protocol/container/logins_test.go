package container

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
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
		Name: "app", Registry: "registry.example", Repository: "acme/app", AllowPrivatePulls: true, ServeStored: true,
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
		w := b.login(aliceAddress, "alice", "right")
		require.Equal(t, http.StatusOK, w.Code, "status of the first login")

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
		assert.Equal(t, maxFailures, b.failed, "guesses that the registry rejected")
		assert.Equal(t, 100-maxFailures, refused, "guesses that the gateway refused")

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
		rules := host(catalog.Image{Name: "app", Registry: "registry.example", Repository: "acme/app", AllowPrivatePulls: true})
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
	for _, tt := range []struct {
		challenge string // the registry's answer without credentials
		answer    string // to the login; empty: none is sent
		want      string
	}{
		{challenge: withToken, answer: "503", want: unchecked},
		{challenge: withToken, answer: "refuse", want: unchecked},
		{challenge: withToken, answer: "hang", want: unchecked},
		{challenge: withToken, answer: "200 <html>", want: unchecked},
		{challenge: withToken, answer: "302|Location: https://other.test/", want: unchecked}, // it would get the password
		{challenge: withToken, answer: "429|Retry-After: 7", want: "429 7"},
		{challenge: basic, answer: "503", want: unchecked},
		{challenge: basic, answer: "refuse", want: unchecked},
		{challenge: "refuse", want: unchecked},
		{challenge: "401|Www-Authenticate: Negotiate", want: unchecked},
	} {
		scripted(t, catalog.Image{AllowPrivatePulls: true}, func(s *script) {
			login := func(password int, answer, want string) {
				authorization := basicHeader("alice", fmt.Sprint(password))
				s.answers = map[string]string{"r.test": tt.challenge, "other.test": "200", "as " + authorization + " /token": answer, "as " + authorization + " /v2/": answer}
				s.expect("GET /token?scope=repository:app:pull|Authorization: "+authorization, want)
			}
			for password := range maxFailures + 1 {
				login(password, tt.answer, tt.want)
			}

			time.Sleep(7 * time.Second) // until the pause of the 429 is over
			if tt.answer != "" {
				login(maxFailures, `200 {"token": "t"}`, `200 {"token":`)
			}
		})
	}
}

func TestFailuresOfAStoredCredentialAreNotTheClients(t *testing.T) {
	for answer, want := range map[string]string{"503": "502", "401": "403", `200 {"token": "refused"}`: "403"} {
		scripted(t, catalog.Image{ServeStored: true}, func(s *script) {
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
		{registry: "r.test", realm: "https://R.test:443/token", want: true},
		{registry: "r.test", realm: "http://r.test/token", want: false},
		{registry: "r.test", realm: "https://user@r.test/token", want: false},
		{registry: "r.test", tokenHost: "auth.test:443", realm: "https://auth.test/token", want: true},
		{registry: "r.test", tokenHost: "auth.test", realm: "https://r.test/token", want: false},
		{registry: "r.test", realm: "https://auth.docker.io/token", want: false},
		{registry: "docker.io", realm: "https://auth.docker.io/token", want: true},
	} {
		realm, _ := url.Parse(tt.realm)
		login := loginRequest{at: resolve(tt.registry, "a", false), credentialPolicy: credentialPolicy{true, tt.tokenHost}}
		got := new(Handler).mayReceive(realm, login)
		assert.Equal(t, tt.want, got, "whether %s may receive passwords for %s with token host %q", tt.realm, tt.registry, tt.tokenHost)
	}
}

func TestSimultaneousLoginsAllGetAToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newLoginGateway()
		want := clientToken{tokenBearer, "https://registry.example", "t"}.String()
		var all sync.WaitGroup
		for i := range 4 * maxFailures { // successes don't use up the client's limit
			all.Go(func() {
				w := b.login(aliceAddress, fmt.Sprint("user", i/2), "right")
				assert.Contains(t, w.Body.String(), want, "login %d, with status %d", i, w.Code)
			})
		}
		all.Wait()
	})
}

func TestLoginGoesToTheRegistryOfItsFirstPrivateImage(t *testing.T) {
	private := func(name, registry, tokenHost string) catalog.Image {
		return catalog.Image{Name: name, Registry: registry, Repository: "x/" + name, AllowPrivatePulls: true, TokenHost: tokenHost}
	}
	h := host(catalog.Image{Name: "public", Registry: "r.test", Repository: "x/public"},
		private("a", "r.test", "auth.test"), private("b", "r.test", "auth.test"), private("c", "r.test", ""), private("d", "other.test", "auth.test"))
	alice := credentials{user: "alice", password: "secret"}
	got, ok := new(Handler).loginRequestOf(tokenRequest{credentials: alice, names: strings.Fields("unknown public a c d b"), scopes: 6, offline: true}, h)
	want := loginRequest{alice, credentialPolicy{true, "auth.test"}, "acme", endpoint{"https", "r.test", "x/a"}, []string{"x/a", "x/b"}, 0, true, 0}
	require.True(t, ok, "no registry was chosen for the login")
	assert.Equal(t, want, got, "login request")
}

func TestGatewayLoginGrantsStoredImagesOfOneOwner(t *testing.T) {
	h, vault := fakeHost{}, newMemoryVault(t)
	vault.addToken(gatewayToken, "acme", "orbit")
	for name, owner := range map[string]string{"a": "acme", "b": "acme", "public": "acme", "second": "orbit", "hidden": "globex"} {
		h[name] = rule(catalog.Image{Name: name, ServeStored: name != "public"})
		h[name].Package.Owner = owner
	}
	synctest.Test(t, func(t *testing.T) {
		handler := &Handler{vault: vault}
		g, _, _ := handler.gatewayLogin(tokenRequest{password: gatewayToken, names: strings.Fields("hidden public a second b"), scopes: 5}, h)
		want := gatewayClaims{"id of " + gatewayToken, "acme", []string{"a", "b"}, time.Now().Unix() + 300}
		for _, later := range []time.Duration{gatewayTokenLifetime - time.Second, time.Second} {
			time.Sleep(later)
			got, err := handler.openClaims(g.clientToken)
			assert.Equal(t, want, got, "claims of the token")
			if later == time.Second {
				assert.Error(t, err, "the token must expire after five minutes")
			} else {
				assert.NoError(t, err, "a second before the token expires")
			}
		}
	})
}

func TestTokenOfAStoredCredentialIsReplacedWhenItExpires(t *testing.T) {
	scripted(t, catalog.Image{ServeStored: true}, func(s *script) {
		vault, get := newMemoryVault(s.t), getTag+"|Authorization: "+basicHeader("x", gatewayToken)
		vault.addToken(gatewayToken, "acme")
		vault.store("", "r.test", Credential{ID: "o", Username: "operator", Password: "x", ServePrivate: true})
		s.vault, s.answers = vault, map[string]string{"r.test": withToken, "/token": `200 {"token": "one"}`, "as one /manifests/1": "200 a", "as two /manifests/1": "200 b"}
		s.expect(get, "403 after []")
		if assert.Len(s.t, s.Problems(), 1, "problems with only the operator's credential") {
			assert.Equal(s.t, "acme", s.Problems()[0].Owner, "owner of the problem")
		}

		vault.store("acme", "r.test", Credential{ID: "c", Username: "bot", Password: "x", ServePrivate: true})
		s.expect(get, "200 a")
		s.answers["/token"] = `200 {"token": "two"}`
		time.Sleep(53 * time.Second)
		s.expect(get, "200 a")
		time.Sleep(time.Second)
		s.expect(get, "200 b after [GET]")
		s.answers["/token"], s.answers["as two /manifests/1"] = `200 {"token": "one"}`, "403"
		s.expect(get, "403 after [GET]")
		s.answers["as two /manifests/1"] = "401"
		s.expect(get, "200 a after [GET GET]")
	})
}

func TestLoginsAtRegistriesWithAnOpenRoot(t *testing.T) {
	const basic = `401|Www-Authenticate: Basic realm="x"`
	for repository, want := range map[string]clientToken{
		"200": {kind: tokenAnonymous}, withToken: {tokenBearer, "https://r.test", "t"}, basic: {tokenBasic, "https://r.test", credentials{user: "alice", password: "right"}.basic()},
	} {
		scripted(t, catalog.Image{AllowPrivatePulls: true}, func(s *script) {
			const login = "GET /v2/_token?scope=repository(plugin):app:*|Authorization: "
			right := basicHeader("alice", "right")
			s.answers = map[string]string{"/v2/": "200", "r.test": repository, "as " + right + " /token": `200 {"token": "t"}`, "as " + right + " /tags/list": "200"}
			w := s.expect(login+right, `200 {"token":"`+want.String()+`"`)
			assert.Equal(s.t, "no-store", w.Header().Get("Cache-Control"), "Cache-Control of a token")

			if repository == "200" {
				return
			}
			w = s.expect(login+basicHeader("alice", "wrong"), "401")
			assert.Equal(s.t, `Basic realm="get.test"`, w.Header().Get("Www-Authenticate"), "challenge after a wrong password")

			s.expect(login+basicHeader("", "wrong"), "401")
			refresh := "|Authorization: Bearer " + clientToken{tokenRefresh, "https://r.test", "t"}.String()
			s.expect("GET /v2/"+refresh, "401")
			s.expect(getTag+refresh, "401 after []")
		})
	}
}

// routedHost is a host on which a route has the path of the token server.
type routedHost struct{ fakeHost }

func (routedHost) HasRoute(path string) bool { return path == TokenPath }

func TestChallengeAvoidsTheRoutesOfItsHost(t *testing.T) {
	b := newLoginGateway()
	got := b.challengeFor(httptest.NewRequest(http.MethodGet, "http://get.test/v2/", nil), target{kind: apiBase}, routedHost{b.rules.(fakeHost)})
	if want := `Bearer realm="http://get.test/v2/_token",service="get.test"`; got != want {
		t.Errorf("challenge on a host with routes: got %s, want %s", got, want)
	}
}

func TestClientsAreLimitedByNetworkOrElseByName(t *testing.T) {
	for addresses, same := range map[[2]string]bool{
		{"2001:db8::1", "2001:db8::2"}: true, {"192.0.2.1", "198.51.100.1"}: false, {"127.0.0.1", "127.0.0.1"}: false, {"", ""}: false,
	} {
		a, _ := netip.ParseAddr(addresses[0])
		b, _ := netip.ParseAddr(addresses[1])
		if got := clientOf(a, "alice") == clientOf(b, "bob"); got != same {
			t.Errorf("%s: one client: %v", addresses, got)
		}
	}
}

func TestRejectedLoginPausesOnlyItself(t *testing.T) {
	scripted(t, catalog.Image{AllowPrivatePulls: true}, func(s *script) {
		login := "GET /token?scope=repository:app:pull|Authorization: " + basicHeader("alice", "right")
		s.answers = map[string]string{"r.test": withToken, "other.test": `401|Www-Authenticate: Bearer realm="https://other.test/token"`, "/token": "403"}
		s.expect(login, "401")
		s.answers["/token"] = `200 {"token": "t"}`
		s.expect(login, "401")
		s.pkg.Image.Repository = "acme/other"
		s.expect(login, "200")
		s.pkg.Image.Registry, s.pkg.Image.Repository = "other.test", "acme/app"
		s.expect(login, "200")
	})
}

func TestARegistryThatHangsStopsNoLoginElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const client = 7
		l := newLogins()
		hang := func() error { <-t.Context().Done(); return origin.ErrTimeout }
		for i := range maxFailures {
			go func() { _ = l.try(t.Context(), client, loginKey{account: uint64(i), server: "dead.test"}, hang) }()
		}
		synctest.Wait()

		require.NoError(t, l.try(t.Context(), client, loginKey{server: "other.test"}, func() error { return nil }))
		err := l.try(t.Context(), client, loginKey{account: maxFailures, server: "dead.test"}, hang)
		require.ErrorIs(t, err, origin.ErrTimeout, "no password was wrong")
	})
}
