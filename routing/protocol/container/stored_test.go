package container

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// memoryVault implements [Vault] in memory.
type memoryVault struct {
	mu          sync.Mutex
	credentials map[[2]string]Credential // by owner and registry host
	tokens      map[string]string        // secret → id
	reads       map[string][]string      // id → owners whose packages it may read
	aead        cipher.AEAD
}

func newMemoryVault(t testing.TB) *memoryVault {
	t.Helper()
	key := make([]byte, 32)
	rand.Read(key)
	block, err := aes.NewCipher(key)
	require.NoError(t, err)
	aead, err := cipher.NewGCMWithRandomNonce(block)
	require.NoError(t, err)
	return &memoryVault{credentials: map[[2]string]Credential{}, tokens: map[string]string{}, reads: map[string][]string{}, aead: aead}
}

func (s *memoryVault) Credential(owner, host string) (Credential, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, ok := s.credentials[[2]string{owner, host}]
	return c, ok
}

func (s *memoryVault) Holder(secret string) (string, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id, ok := s.tokens[secret]
	return id, ok
}

func (s *memoryVault) MayRead(id, owner string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.reads[id], owner)
}

func (s *memoryVault) Seal(plain []byte) ([]byte, error) {
	return s.aead.Seal(nil, nil, plain, nil), nil
}

func (s *memoryVault) Open(sealed []byte) ([]byte, error) {
	if len(sealed) < s.aead.Overhead() {
		return nil, errors.New("too short")
	}
	return s.aead.Open(nil, nil, sealed, nil)
}

// addToken adds a gateway token whose holder may read the packages of owners.
func (s *memoryVault) addToken(secret string, owners ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tokens[secret], s.reads["id of "+secret] = "id of "+secret, owners
}

func (s *memoryVault) store(owner, host string, c Credential) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.Owner = owner
	s.credentials[[2]string{owner, host}] = c
}

func (s *memoryVault) revoke(secret string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.tokens, secret)
	delete(s.reads, "id of "+secret)
}

const gatewayToken = "tgt_guest"

// newGatewayWithVault starts a gateway that serves two images of v with a stored
// credential, and the images in list.
func newGatewayWithVault(t *testing.T, v *privateRegistry, list ...catalog.Image) (*gateway, *memoryVault) {
	t.Helper()
	s := newMemoryVault(t)
	s.addToken(gatewayToken, "acme")
	s.addToken("tgt_stranger", "globex")
	s.store("acme", v.host(), Credential{ID: "c", Version: 1, Username: "alice", Password: "secret", TokenHost: hostPort(v.auth), ServePrivate: true})
	g := newSecureGateway(t, host(append(list, storedImage(v, "skates", "acme/secret-skates"), storedImage(v, "other", "acme/other"))...))
	g.vault = s
	return g, s
}

// storedImage returns an image that is served with stored credentials.
func storedImage(v *privateRegistry, name, repository string) catalog.Image {
	return catalog.Image{Name: name, Registry: v.host(), Repository: repository, PlainHTTP: true, ServeStored: true}
}

func TestPrivatePullWithGatewayToken(t *testing.T) {
	v := newPrivateRegistry(t)
	idx := index(t)
	v.pushDirect(t, "acme/secret-skates:1", idx)
	g, _ := newGatewayWithVault(t, v)
	for range 2 {
		img, err := crane.Pull(g.host()+"/skates:1", append(g.craneOptions("anything", gatewayToken), crane.WithContext(t.Context()))...)
		require.NoError(t, err)
		layers, err := img.Layers()
		require.NoError(t, err, "layers")
		require.Len(t, layers, 2, "layers")
	}
	logins := v.takeLogins()
	for _, r := range logins {
		if auth := r.Header.Get("Authorization"); auth != "" && auth != basicHeader("alice", "secret") {
			t.Errorf("token server received Authorization %q", auth)
		}
	}
	if len(logins) > 2 {
		t.Errorf("got %d token requests for two pulls of one image, want at most 2", len(logins))
	}
	for _, r := range v.takeRequests() {
		auth := r.Header.Get("Authorization")
		assert.NotContains(t, auth, tokenPrefix, "the registry received a client token")
		assert.NotContains(t, auth, gatewayToken, "the registry received the client's gateway token")
	}
	// The client gets a token of the gateway, which doesn't reveal its claims.
	answer, status := g.login(t, "scope=repository:skates:pull", "Authorization", basicHeader("x", gatewayToken))
	assert.Equal(t, http.StatusOK, status, "login: status")
	assert.Regexp(t, `^tg1\.g\.\.`, answer.Token, "login: want a token of the gateway")
	assert.NotContains(t, answer.Token, "acme", "login: the token reveals its owner")
	assert.Equal(t, gatewayTokenLifetime.Seconds(), answer.ExpiresIn, "login: ExpiresIn")

	resp := g.doTLS(t, http.MethodGet, "/v2/skates/manifests/1", "Authorization", "Bearer "+answer.Token)
	assert.Equal(t, http.StatusOK, resp.StatusCode, "status of the pull")
	assert.Equal(t, "private, no-store", resp.Header.Get("Cache-Control"), "Cache-Control")
}

func TestGatewayTokenAccessFollowsItsHolder(t *testing.T) {
	v := newPrivateRegistry(t)
	img := image(t)
	v.pushDirect(t, "acme/secret-skates:1", img)
	v.pushDirect(t, "acme/other:1", img)
	g, s := newGatewayWithVault(t, v, v.privateImage("direct", "acme/secret-skates"))
	login, status := g.login(t, "scope=repository:skates:pull", "Authorization", basicHeader("x", gatewayToken))
	require.Equal(t, http.StatusOK, status, "status of the login")
	bearer := "Bearer " + login.Token
	check := func(name, authorization string, want int) {
		t.Helper()
		var header []string
		if authorization != "" {
			header = []string{"Authorization", authorization}
		}
		for _, path := range []string{"manifests/1", "manifests/" + digest(t, img), "tags/list"} {
			if resp := g.doTLS(t, http.MethodGet, "/v2/"+name+"/"+path, header...); resp.StatusCode != want {
				t.Errorf("%s/%s with %.40q: got %s, want %d", name, path, authorization, resp.Status, want)
			}
		}
	}
	checkDenied := func(registry string) {
		t.Helper()
		for _, authorization := range []string{
			"", "Bearer guess", bearer + "x", "Bearer tg1.g..", "Bearer tg1.g.aHR0cHM6Ly94.x",
			basicHeader("x", "tgt_stranger"), basicHeader("x", "tgt_guess"), basicHeader("alice", "secret"), basicHeader("x", ""),
		} {
			check("skates", authorization, http.StatusUnauthorized)
		}
		for _, password := range []string{"tgt_stranger", "tgt_guess", "secret"} {
			if _, status := g.login(t, "scope=repository:skates:pull", "Authorization", basicHeader("alice", password)); status != http.StatusUnauthorized {
				t.Errorf("registry %s: login with %s: got status %d, want 401", registry, password, status)
			}
		}
	}
	check("skates", bearer, http.StatusOK)
	check("skates", basicHeader("x", gatewayToken), http.StatusOK)
	check("other", bearer, http.StatusUnauthorized)  // the token's scope has only skates
	check("direct", bearer, http.StatusUnauthorized) // served only with clients' own credentials
	checkDenied("up")

	// Gateway tokens are never sent to a token server, whatever image the client requests.
	v.takeLogins()
	for _, query := range []string{"scope=repository:direct:pull", "", "scope=repository:nothing:pull"} {
		for _, password := range []string{gatewayToken, "tgt_guess"} {
			g.login(t, query, "Authorization", basicHeader("x", password))
			g.doTLS(t, http.MethodGet, "/v2/direct/manifests/1", "Authorization", basicHeader("x", password))
		}
	}
	for _, r := range v.takeLogins() {
		if r.Header.Get("Authorization") != "" {
			t.Errorf("token server received a gateway token: %v", r.Header)
		}
	}

	s.revoke(gatewayToken)
	check("skates", bearer, http.StatusUnauthorized)
	check("skates", basicHeader("x", gatewayToken), http.StatusUnauthorized)
	s.addToken(gatewayToken, "acme")
	check("skates", bearer, http.StatusOK)
	s.store("acme", v.host(), Credential{ID: "c", Version: 2, Username: "alice", Password: "secret", TokenHost: hostPort(v.auth)})
	check("skates", bearer, http.StatusForbidden) // no longer allowed by the owner
	v.Close()
	checkDenied("down")
}

func TestLoginWithGatewayToken(t *testing.T) {
	v := newPrivateRegistry(t)
	g, _ := newGatewayWithVault(t, v)
	for password, want := range map[string]int{gatewayToken: http.StatusOK, "tgt_stranger": http.StatusUnauthorized, "tgt_guess": http.StatusUnauthorized, "secret": http.StatusUnauthorized} {
		if answer, status := g.login(t, "service=x", "Authorization", basicHeader("x", password)); status != want {
			t.Errorf("login with %s: got status %d, want %d", password, status, want)
		} else if status == http.StatusOK {
			if resp := g.doTLS(t, http.MethodGet, "/v2/", "Authorization", "Bearer "+answer.Token); resp.StatusCode != http.StatusOK {
				t.Errorf("/v2/ after a login: got %s, want 200", resp.Status)
			}
		}
	}
	plain := newGateway(t, host(storedImage(v, "skates", "acme/secret-skates")))
	plain.vault = g.vault
	if resp := plain.do(t, http.MethodGet, "/token?scope=repository:skates:pull", "Authorization", basicHeader("x", gatewayToken)); resp.StatusCode != http.StatusForbidden {
		t.Errorf("gateway token over HTTP: got %s, want 403", resp.Status)
	}
}

func TestUnconfirmedTokenServerGetsNoCredentials(t *testing.T) {
	v := newPrivateRegistry(t)
	v.pushDirect(t, "acme/secret-skates:1", image(t))
	g, s := newGatewayWithVault(t, v, v.privateImage("direct", "acme/secret-skates"))
	old := hostPort(v.auth)
	moved := httptest.NewServer(v.auth.Config.Handler)
	t.Cleanup(moved.Close)
	v.auth.URL = moved.URL // the registry's challenge now names another token server
	v.takeLogins()
	for _, path := range []string{"skates", "direct"} {
		password := map[string]string{"skates": gatewayToken, "direct": "secret"}[path]
		resp := g.doTLS(t, http.MethodGet, "/v2/"+path+"/manifests/1", "Authorization", basicHeader("alice", password))
		body := text(t, resp)
		assert.Equal(t, http.StatusForbidden, resp.StatusCode, "%s: status", path)
		assert.Contains(t, body, "token server", path)
	}
	for _, r := range v.takeLogins() {
		if r.Header.Get("Authorization") != "" {
			t.Error("the new token server received credentials")
		}
	}
	problems := g.Problems()
	require.Len(t, problems, 1, "problems")
	assert.Equal(t, v.host(), problems[0].Registry, "registry of the problem")
	assert.Equal(t, "acme", problems[0].Owner, "owner of the problem")
	assert.Contains(t, problems[0].Detail, hostPort(moved), "the problem must name the new token server")
	assert.NotContains(t, problems[0].Detail, old, "the problem names the old token server")

	s.store("acme", v.host(), Credential{ID: "c", Version: 2, Username: "alice", Password: "secret", TokenHost: hostPort(moved), ServePrivate: true})
	if resp := g.doTLS(t, http.MethodGet, "/v2/skates/manifests/1", "Authorization", basicHeader("x", gatewayToken)); resp.StatusCode != http.StatusOK {
		t.Errorf("after the owner's confirmation: got %s, want 200", resp.Status)
	}
}

func TestRejectedStoredCredentialIsReported(t *testing.T) {
	v := newPrivateRegistry(t)
	v.pushDirect(t, "acme/secret-skates:1", image(t))
	g, s := newGatewayWithVault(t, v)
	s.store("acme", v.host(), Credential{ID: "c", Version: 2, Username: "alice", Password: "changed", TokenHost: hostPort(v.auth), ServePrivate: true})
	resp := g.doTLS(t, http.MethodGet, "/v2/skates/manifests/1", "Authorization", basicHeader("x", gatewayToken))
	body := text(t, resp)
	problems := g.Problems()
	assert.Equal(t, http.StatusForbidden, resp.StatusCode, "status with a rejected password; body: %s", body)
	require.Len(t, problems, 1, "problems")
	assert.NotContains(t, body, "changed", "the response reveals the password")
	assert.NotContains(t, problems[0].Detail, "changed", "the problem reveals the password")

	s.store("acme", v.host(), Credential{ID: "c", Version: 3, Username: "alice", Password: "secret", TokenHost: hostPort(v.auth), ServePrivate: true})
	resp = g.doTLS(t, http.MethodGet, "/v2/skates/manifests/1", "Authorization", basicHeader("x", gatewayToken))
	problems = g.Problems()
	assert.Equal(t, http.StatusOK, resp.StatusCode, "with the right password: status")
	assert.Empty(t, problems, "with the right password: problems")
}

func TestChangedCredentialGetsNewToken(t *testing.T) {
	v := newPrivateRegistry(t)
	v.users["bob"] = "other"
	v.pushDirect(t, "acme/secret-skates:1", image(t))
	g, s := newGatewayWithVault(t, v)
	for version, user := range []string{"alice", "bob"} {
		s.store("acme", v.host(), Credential{
			ID: "c", Version: uint64(version), Username: user, Password: v.users[user], TokenHost: hostPort(v.auth), ServePrivate: true,
		})
		_ = v.takeRequests()
		if resp := g.doTLS(t, http.MethodGet, "/v2/skates/manifests/1", "Authorization", basicHeader("x", gatewayToken)); resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: got %s, want 200", user, resp.Status)
		}
		for _, r := range v.takeRequests() {
			if strings.Contains(r.URL.Path, "/manifests/") && !v.hasTokenOf(r, user) {
				t.Errorf("the manifest was not fetched as %s", user)
			}
		}
	}
}

// limitAnonymousPulls lets v return 429 once more than limit manifests were requested
// with anonymous tokens. It returns the number of such requests.
func limitAnonymousPulls(v *privateRegistry, limit int64) (pulls *atomic.Int64) {
	pulls = new(atomic.Int64)
	inner := v.Config.Handler
	v.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/manifests/") && !v.hasTokenOf(r, "alice") && r.Header.Get("Authorization") != "" && pulls.Add(1) > limit {
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		inner.ServeHTTP(w, r)
	})
	return pulls
}

// hasTokenOf reports whether r has a token that was issued to user.
func (v *privateRegistry) hasTokenOf(r *http.Request, user string) bool {
	issuedTo, _ := v.issued.Load(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	return issuedTo == user
}

func TestStoredCredentialRaisesQuotaOfPublicImages(t *testing.T) {
	v := newPrivateRegistry(t, "acme/open")
	anonymous := limitAnonymousPulls(v, 3)
	tags := strings.Fields("a b c d e f g h")
	for _, tag := range tags {
		v.pushDirect(t, "acme/open:"+tag, image(t))
	}
	v.pushDirect(t, "acme/secret:1", image(t))
	g := newGateway(t, host(
		catalog.Image{Name: "open", Registry: v.host(), Repository: "acme/open", PlainHTTP: true},
		catalog.Image{Name: "secret", Registry: v.host(), Repository: "acme/secret", PlainHTTP: true},
	))
	g.plainCredentials = true
	s := newMemoryVault(t)
	g.vault = s
	pullAll := func() (ok int) {
		for _, tag := range tags {
			if resp := g.do(t, http.MethodGet, "/v2/open/manifests/"+tag, "Accept", anyManifest); resp.StatusCode == http.StatusOK {
				ok++
			} else if resp.StatusCode != http.StatusTooManyRequests {
				t.Errorf("%s: got %s, want 200 or 429", tag, resp.Status)
			}
		}
		return ok
	}
	if ok := pullAll(); ok != 3 {
		t.Fatalf("without credentials: pulled %d of 8 tags, want 3", ok)
	}
	s.store("", v.host(), Credential{ID: "o", Version: 1, Username: "alice", Password: "secret", TokenHost: hostPort(v.auth)})
	v.takeRequests()
	if ok := pullAll(); ok != 8 {
		t.Errorf("with the operator's credential: pulled %d of 8 tags", ok)
	}
	byDigest := 0
	for _, r := range v.takeRequests() {
		if v.hasTokenOf(r, "alice") {
			byDigest++
			if !strings.Contains(r.URL.Path, "/manifests/sha256:") {
				t.Errorf("credential was used for %s, want only digests", r.URL.Path)
			}
		}
	}
	if byDigest != 5 {
		t.Errorf("credential was used for %d images, want 5", byDigest)
	}
	// The operator's credential never gives access to private images.
	if resp := g.do(t, http.MethodGet, "/v2/secret/manifests/1"); resp.StatusCode != http.StatusUnauthorized && resp.StatusCode != http.StatusTooManyRequests {
		t.Errorf("private image: got %s, want 401 or 429", resp.Status)
	}
	// All manifests are cached by now.
	s.store("", v.host(), Credential{ID: "o", Version: 2, Username: "alice", Password: "wrong", TokenHost: hostPort(v.auth)})
	v.Close()
	if ok := pullAll(); ok != 8 {
		t.Errorf("while the registry is down: pulled %d of 8 tags", ok)
	}
	if got := anonymous.Load(); got > 5 {
		t.Errorf("got %d anonymous requests with a limit of 3, want at most 5", got)
	}
}

func TestInvalidGatewayTokenClaimsAreRejected(t *testing.T) {
	g, s := newGatewayWithVault(t, newPrivateRegistry(t))
	for name, claims := range map[string]any{
		"expired":       gatewayClaims{Token: "id of " + gatewayToken, Owner: "acme", Images: []string{"skates"}, Expires: 1},
		"not an object": "text",
		"another owner": gatewayClaims{Token: "id of " + gatewayToken, Owner: "globex", Images: []string{"skates"}, Expires: 1 << 40},
		"other images":  gatewayClaims{Token: "id of " + gatewayToken, Owner: "acme", Images: []string{"skate"}, Expires: 1 << 40},
		"no token":      gatewayClaims{Owner: "acme", Images: []string{"skates"}, Expires: 1 << 40},
	} {
		plain, err := json.Marshal(claims)
		require.NoError(t, err)
		sealed, err := s.Seal(plain)
		require.NoError(t, err)
		p := clientToken{kind: tokenGateway, value: encodeSealed(sealed)}
		if resp := g.doTLS(t, http.MethodGet, "/v2/skates/manifests/1", "Authorization", "Bearer "+p.String()); resp.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s: got %s, want 401", name, resp.Status)
		}
	}
}
