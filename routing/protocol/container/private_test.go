package container

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
)

// privateRegistry is a registry with private repositories and its own token server.
type privateRegistry struct {
	*backend
	auth    *httptest.Server
	public  []string          // repositories that need no credentials
	users   map[string]string // name → password; each may pull everything
	basic   bool              // the registry uses basic authentication, without a token server
	offline string            // refresh token to issue; empty: none

	issued        sync.Map // token → user; "" for anonymous tokens
	mu            sync.Mutex
	tokenRequests []*http.Request // with parsed forms
}

func newPrivateRegistry(t testing.TB, public ...string) *privateRegistry {
	t.Helper()
	v := &privateRegistry{public: public, users: map[string]string{"alice": "secret"}}
	v.backend = newBackend(t, func(_ *backend, next http.Handler) http.Handler { return v.authenticate(next) })
	v.auth = httptest.NewServer(http.HandlerFunc(v.serveToken))
	t.Cleanup(v.auth.Close)
	return v
}

// privateImage returns an image of v that allows private pulls.
func (v *privateRegistry) privateImage(name, repository string) catalog.Image {
	return catalog.Image{
		Name: name, Registry: v.host(), Repository: repository, PlainHTTP: true,
		AllowPrivatePulls: true, TokenHost: hostPort(v.auth),
	}
}

// checkPassword reports whether r has basic credentials, and whether they are valid.
func (v *privateRegistry) checkPassword(r *http.Request) (ok, given bool) {
	user, password, given := r.BasicAuth()
	return given && v.users[user] == password && password != "", given
}

func (v *privateRegistry) authenticate(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if v.basic {
			if ok, _ := v.checkPassword(r); !ok {
				w.Header().Set("Www-Authenticate", `Basic realm="vault"`)
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			next.ServeHTTP(w, r)
			return
		}
		raw, _ := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
		var granted []string
		valid := json.Unmarshal(raw, &granted) == nil
		for _, scope := range granted {
			repository := strings.TrimSuffix(strings.TrimPrefix(scope, "repository:"), ":pull")
			if strings.HasPrefix(r.URL.Path, "/v2/"+repository+"/") {
				next.ServeHTTP(w, r)
				return
			}
		}
		if valid && r.URL.Path == "/v2/" {
			return
		}
		w.Header().Set("Www-Authenticate", `Bearer realm="`+v.auth.URL+`/auth",service="vault"`)
		w.WriteHeader(http.StatusUnauthorized)
	})
}

func (v *privateRegistry) serveToken(w http.ResponseWriter, r *http.Request) {
	_ = r.ParseForm()
	v.mu.Lock()
	v.tokenRequests = append(v.tokenRequests, r)
	v.mu.Unlock()
	ok, given := v.checkPassword(r)
	if r.Method == http.MethodPost {
		given, ok = true, v.offline != "" && r.PostForm.Get("refresh_token") == v.offline
	}
	if given && !ok || r.Form.Get("service") != "vault" {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	granted := []string{}
	for _, line := range r.Form["scope"] {
		for scope := range strings.FieldsSeq(line) {
			name := strings.TrimSuffix(strings.TrimPrefix(scope, "repository:"), ":pull")
			if ok || slices.Contains(v.public, name) {
				granted = append(granted, scope)
			}
		}
	}
	raw, _ := json.Marshal(granted)
	// Trailing spaces make the token unique to the user without changing its JSON.
	user, _, _ := r.BasicAuth()
	token := base64.RawURLEncoding.EncodeToString(append(raw, strings.Repeat(" ", len(user))...))
	v.issued.Store(token, user)
	answer := map[string]any{"token": token, "expires_in": 120}
	if r.Form.Get("offline_token") == "true" && v.offline != "" {
		answer["refresh_token"] = v.offline
	}
	_ = json.NewEncoder(w).Encode(answer)
}

// takeLogins returns the requests to the token server since the last call.
func (v *privateRegistry) takeLogins() []*http.Request {
	v.mu.Lock()
	defer v.mu.Unlock()
	list := v.tokenRequests
	v.tokenRequests = nil
	return list
}

// newSecureGateway starts a gateway that serves HTTPS.
func newSecureGateway(t testing.TB, h images) *gateway {
	t.Helper()
	pool := origin.New(origin.Options{AllowPrivate: true})
	g := &gateway{Handler: New(Options{Origins: pool, PlainCredentials: true})}
	g.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.serve(w, r, h, g.recordOf(r))
	}))
	g.Config.ErrorLog = log.New(io.Discard, "", 0)
	g.StartTLS()
	t.Cleanup(func() {
		g.Server.Close()
		pool.CloseIdle()
	})
	return g
}

// craneOptions returns the options for crane to pull over HTTPS. An empty user sends no credentials.
func (g *gateway) craneOptions(user, password string) []crane.Option {
	opts := []crane.Option{crane.WithTransport(g.Client().Transport)}
	if user != "" {
		opts = append(opts, crane.WithAuth(&authn.Basic{Username: user, Password: password}))
	}
	return opts
}

// doTLS sends a request over HTTPS and doesn't follow redirects. The body of a POST
// comes before its headers.
func (g *gateway) doTLS(t testing.TB, method, path string, header ...string) *http.Response {
	t.Helper()
	var body io.Reader
	if method == http.MethodPost {
		body, header = strings.NewReader(header[0]), append(header[1:], "Content-Type", "application/x-www-form-urlencoded")
	}
	client := *g.Client()
	client.CheckRedirect = plainClient.CheckRedirect
	return doWith(t, &client, method, g.URL+path, body, header)
}

func basicHeader(user, password string) string {
	return "Basic " + credentials{user: user, password: password}.basic()
}

// login requests a token and returns the decoded response.
func (g *gateway) login(t testing.TB, query string, header ...string) (answer tokenAnswer, status int) {
	t.Helper()
	resp := g.doTLS(t, http.MethodGet, "/token?"+query, header...)
	body := text(t, resp)
	if resp.StatusCode == http.StatusOK {
		require.NoError(t, json.Unmarshal([]byte(body), &answer))
	}
	return answer, resp.StatusCode
}

func TestPrivatePullWithClientCredentials(t *testing.T) {
	v := newPrivateRegistry(t)
	idx := index(t)
	v.pushDirect(t, "acme/secret-skates:1", idx)
	g := newSecureGateway(t, host(v.privateImage("skates", "acme/secret-skates")))
	img, err := crane.Pull(g.host()+"/skates:1", append(g.craneOptions("alice", "secret"), crane.WithContext(t.Context()))...)
	require.NoError(t, err)
	layers, err := img.Layers()
	require.NoError(t, err, "layers")
	require.Len(t, layers, 2, "layers")

	for _, r := range v.takeLogins() {
		assert.Equal(t, "repository:acme/secret-skates:pull", r.Form.Get("scope"), "scope that the token server got")
		assert.Equal(t, basicHeader("alice", "secret"), r.Header.Get("Authorization"), "credentials that the token server got")
	}
	for _, e := range g.takeEvents() {
		assert.Equal(t, "1", e.Version, "Version of event %+v", e)
		assert.Equal(t, v.host(), e.OriginHost, "OriginHost of event %+v", e)
	}
	for _, r := range v.takeRequests() {
		if strings.HasPrefix(r.Header.Get("Authorization"), "Basic") {
			t.Error("the registry received the client's password")
		}
	}
}

func TestPrivatePullGrantsNoAccessToOthers(t *testing.T) {
	v := newPrivateRegistry(t)
	img := image(t)
	v.pushDirect(t, "acme/secret:1", img)
	h := host(v.privateImage("", "acme/secret"), catalog.Image{Name: "closed", Registry: v.host(), Repository: "acme/secret", PlainHTTP: true})
	g := newSecureGateway(t, h)
	_, err := crane.Pull(g.host()+"/acme/secret:1", g.craneOptions("alice", "secret")...)
	require.NoError(t, err)
	checkDenied := func(registry string) {
		t.Helper()
		if _, err := crane.Pull(g.host()+"/acme/secret:1", g.craneOptions("", "")...); err == nil {
			t.Errorf("registry %s: pull without credentials succeeded", registry)
		}
		if _, err := crane.Pull(g.host()+"/acme/secret:1", g.craneOptions("mallory", "guess")...); err == nil {
			t.Errorf("registry %s: pull with wrong credentials succeeded", registry)
		}
		for _, path := range []string{"manifests/1", "manifests/" + digest(t, img), "tags/list", "blobs/" + someSHA256} {
			for _, header := range [][]string{
				nil,
				{"Authorization", basicHeader("mallory", "guess")},
				{"Authorization", "Bearer guess"},
				{"Authorization", "Bearer " + clientToken{kind: tokenAnonymous}.String()},
				{"Authorization", "Negotiate x"},
			} {
				for _, name := range []string{"acme/secret", "closed"} {
					resp := g.doTLS(t, http.MethodGet, "/v2/"+name+"/"+path, header...)
					body := text(t, resp)
					if name == "closed" && registry == "down" && resp.StatusCode == http.StatusBadGateway {
						continue // as for any image whose registry is down
					}
					assert.Equal(t, http.StatusUnauthorized, resp.StatusCode, "registry %s: status of %s/%s with %v", registry, name, path, header)
					assert.Contains(t, body, codeUnauthorized, "registry %s: body of %s/%s with %v", registry, name, path, header)
				}
			}
		}
		if _, status := g.login(t, "scope=repository:acme/secret:pull", "Authorization", basicHeader("mallory", "guess")); status != http.StatusUnauthorized {
			t.Errorf("registry %s: login with wrong credentials: got status %d, want 401", registry, status)
		}
	}
	checkDenied("up")
	v.Close()
	checkDenied("down")
	v.auth.Close()
	checkDenied("down")
}

func TestChallengeNamesGatewayAndPublicName(t *testing.T) {
	v := newPrivateRegistry(t)
	g := newSecureGateway(t, host(v.privateImage("skates", "acme/secret-skates")))
	realm := `Bearer realm="https://` + g.host() + `/token",service="` + g.host() + `"`
	for path, want := range map[string]string{
		"/v2/":                   realm,
		"/v2/skates/manifests/1": realm + `,scope="repository:skates:pull"`,
		"/v2/skates/tags/list":   realm + `,scope="repository:skates:pull"`,
	} {
		resp := g.doTLS(t, http.MethodGet, path)
		body := text(t, resp)
		assert.Equal(t, http.StatusUnauthorized, resp.StatusCode, "%s: status", path)
		assert.Equal(t, want, resp.Header.Get("Www-Authenticate"), "%s: Www-Authenticate", path)
		assert.NotContains(t, body, "secret", "%s: the body reveals the repository's name", path)
	}
}

func TestPublicImagesOnHostsWithPrivateImages(t *testing.T) {
	v, other := newPrivateRegistry(t, "acme/open"), newPrivateRegistry(t, "acme/else")
	img := image(t)
	v.pushDirect(t, "acme/open:1", img)
	other.pushDirect(t, "acme/else:1", img)
	g := newSecureGateway(t, host(
		v.privateImage("", "acme/open"), v.privateImage("", "acme/secret"),
		catalog.Image{Name: "else", Registry: other.host(), Repository: "acme/else", PlainHTTP: true},
	))
	for _, opts := range [][]crane.Option{g.craneOptions("", ""), g.craneOptions("alice", "secret")} {
		for _, name := range []string{"acme/open", "else"} {
			got, err := crane.Digest(g.host()+"/"+name+":1", opts...)
			require.NoError(t, err, name)
			assert.Equal(t, digest(t, img), got, "digest of %s", name)
		}
	}
	for _, r := range other.takeLogins() {
		if r.Header.Get("Authorization") != "" {
			t.Error("another registry's token server received credentials")
		}
	}
	for _, r := range other.takeRequests() {
		if strings.Contains(r.Header.Get("Authorization"), tokenPrefix) {
			t.Error("another registry received a token of the gateway")
		}
	}
}

func TestCredentialsAreSentOnlyToTheirRegistry(t *testing.T) {
	a, b := newPrivateRegistry(t), newPrivateRegistry(t)
	img := image(t)
	a.pushDirect(t, "acme/a:1", img)
	b.pushDirect(t, "acme/b:1", img)
	g := newSecureGateway(t, host(a.privateImage("", "acme/a"), b.privateImage("", "acme/b")))
	alice := []string{"Authorization", basicHeader("alice", "secret")}

	both, status := g.login(t, "scope=repository:acme/a:pull&scope=repository:acme/b:pull", alice...)
	require.Equal(t, http.StatusOK, status, "login with scopes of two registries: status")
	require.Len(t, a.takeLogins(), 1, "logins at the registry of the first scope")
	require.Empty(t, b.takeLogins(), "logins at the registry of the second scope")

	if resp := g.doTLS(t, http.MethodGet, "/v2/acme/a/manifests/1", "Authorization", "Bearer "+both.Token); resp.StatusCode != http.StatusOK {
		t.Errorf("image of the first registry: got %s, want 200", resp.Status)
	}
	_ = b.takeRequests()
	for _, p := range []string{both.Token, clientToken{tokenBasic, a.URL, "x"}.String()} {
		resp := g.doTLS(t, http.MethodGet, "/v2/acme/b/manifests/1", "Authorization", "Bearer "+p)
		assert.Equal(t, http.StatusUnauthorized, resp.StatusCode, "image of the other registry: status")
		assert.Contains(t, resp.Header.Get("Www-Authenticate"), `error="invalid_token"`, "image of the other registry: Www-Authenticate")
	}
	if len(b.takeRequests()) != 0 {
		t.Error("a registry received another registry's token")
	}

	// Without a scope, the gateway can't determine the registry of a login.
	none, status := g.login(t, "account=alice&offline_token=true", alice...)
	assert.Equal(t, http.StatusOK, status, "status of a login without a scope")
	assert.Equal(t, (clientToken{kind: tokenAnonymous}).String(), none.Token, "a login without a scope must get an anonymous token")
	assert.Empty(t, none.RefreshToken, "refresh token of a login without a scope")
	assert.Empty(t, a.takeLogins(), "a login without a scope reached the first registry")
	assert.Empty(t, b.takeLogins(), "a login without a scope reached the second registry")

	if resp := g.doTLS(t, http.MethodGet, "/v2/", "Authorization", "Bearer "+none.Token); resp.StatusCode != http.StatusOK {
		t.Errorf("/v2/ after that login: got %s, want 200", resp.Status)
	}
}

func TestLoginWithoutScope(t *testing.T) {
	v := newPrivateRegistry(t)
	v.offline = "for-long"
	v.pushDirect(t, "acme/secret:1", image(t))
	g := newSecureGateway(t, host(v.privateImage("", "acme/secret"), catalog.Image{Registry: "ghcr.io", Repository: "acme/open"}))
	if _, status := g.login(t, "service=x", "Authorization", basicHeader("alice", "wrong")); status != http.StatusUnauthorized {
		t.Errorf("login with wrong credentials: got status %d, want 401", status)
	}
	answer, status := g.login(t, "service=x&client_id=docker&offline_token=true&account=alice", "Authorization", basicHeader("alice", "secret"))
	require.Equal(t, http.StatusOK, status, "status")
	require.NotEmpty(t, answer.RefreshToken, "RefreshToken")
	require.Equal(t, 120.0, answer.ExpiresIn, "ExpiresIn")
	require.NotEmpty(t, answer.IssuedAt, "IssuedAt")
	require.Equal(t, answer.Token, answer.AccessToken, "AccessToken")

	// The gateway issues its own refresh token, valid only for that registry.
	assert.NotContains(t, answer.RefreshToken, v.URL, "the refresh token reveals the registry's URL")
	assert.NotEqual(t, v.offline, answer.RefreshToken, "the client got the registry's own refresh token")

	form := url.Values{
		"grant_type": {"refresh_token"}, "refresh_token": {answer.RefreshToken}, "service": {"x"},
		"scope": {"repository:acme/secret:pull,push"}, "client_id": {"docker"},
	}
	resp := g.doTLS(t, http.MethodPost, "/token", form.Encode())
	var fresh tokenAnswer
	require.Equal(t, http.StatusOK, resp.StatusCode, "refresh: status")
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&fresh), "refresh")
	require.Equal(t, "Bearer", fresh.TokenType, "refresh: TokenType")
	require.Equal(t, "repository:acme/secret:pull", fresh.Scope, "refresh: Scope")

	logins := v.takeLogins()
	last := logins[len(logins)-1]
	assert.Equal(t, http.MethodPost, last.Method, "method that the token server got")
	assert.Equal(t, "for-long", last.PostForm.Get("refresh_token"), "refresh token that the token server got")
	assert.Equal(t, "repository:acme/secret:pull", last.PostForm.Get("scope"), "scope that the token server got")

	if resp := g.doTLS(t, http.MethodGet, "/v2/acme/secret/manifests/1", "Authorization", "Bearer "+fresh.AccessToken); resp.StatusCode != http.StatusOK {
		t.Errorf("pull with the refreshed token: got %s, want 200", resp.Status)
	}
	for _, refresh := range []string{"for-long", answer.Token, clientToken{tokenRefresh, "https://evil.example", "x"}.String()} {
		form.Set("refresh_token", refresh)
		if resp := g.doTLS(t, http.MethodPost, "/token", form.Encode()); resp.StatusCode != http.StatusUnauthorized {
			t.Errorf("refresh token %q: got %s, want 401", refresh, resp.Status)
		}
	}
	form = url.Values{"grant_type": {"password"}, "username": {"alice"}, "password": {"secret"}, "access_type": {"offline"}, "scope": {"repository:acme/secret:pull"}}
	if body := text(t, g.doTLS(t, http.MethodPost, "/token", form.Encode())); !strings.Contains(body, answer.RefreshToken) {
		t.Errorf("password grant: got %s, want a refresh token", body)
	}
}

func TestCredentialsAreSentOnlyToAllowedServers(t *testing.T) {
	v := newPrivateRegistry(t)
	v.pushDirect(t, "acme/secret:1", image(t))
	allowed := v.privateImage("", "acme/secret")
	for _, tt := range []struct {
		name   string
		change func(*catalog.Image)
		query  string
		status int
	}{
		{"no token server configured", func(i *catalog.Image) { i.TokenHost = "" }, "scope=repository:acme/secret:pull", 403},
		{"another token server configured", func(i *catalog.Image) { i.TokenHost = "auth.example" }, "scope=repository:acme/secret:pull", 403},
		{"login without a scope, another token server configured", func(i *catalog.Image) { i.TokenHost = "auth.example" }, "", 403},
		{"unknown image", func(*catalog.Image) {}, "scope=repository:acme/other:pull", 200},
		{"push scope", func(*catalog.Image) {}, "scope=repository:acme/secret:push", 200},
		{"catalog scope", func(*catalog.Image) {}, "scope=registry:catalog:*", 200},
		{"invalid scope", func(*catalog.Image) {}, "scope=repository:../..:pull", 200},
	} {
		t.Run(tt.name, func(t *testing.T) {
			img := allowed
			tt.change(&img)
			g := newSecureGateway(t, host(img))
			answer, status := g.login(t, tt.query, "Authorization", basicHeader("alice", "secret"))
			assert.Equal(t, tt.status, status, "status")
			if status == http.StatusOK {
				assert.Equal(t, clientToken{kind: tokenAnonymous}.String(), answer.Token, "want an anonymous token")
			}

			if n := len(v.takeLogins()); n != 0 {
				t.Errorf("the token server received %d requests, want none", n)
			}
		})
	}
	t.Run("private pulls not allowed", func(t *testing.T) {
		img := allowed
		img.PrivatePulls = catalog.PrivatePulls{}
		g := newSecureGateway(t, host(img))
		if _, status := g.login(t, "scope=repository:acme/secret:pull", "Authorization", basicHeader("alice", "secret")); status != http.StatusNotFound {
			t.Errorf("got status %d, want 404", status)
		}
	})
	t.Run("registry over HTTP without the operator's permission", func(t *testing.T) {
		g := newSecureGateway(t, host(allowed))
		g.plainCredentials = false
		if _, status := g.login(t, "scope=repository:acme/secret:pull", "Authorization", basicHeader("alice", "secret")); status != http.StatusForbidden {
			t.Errorf("got status %d, want 403", status)
		}
		for _, header := range []string{basicHeader("alice", "secret"), "Bearer " + clientToken{tokenBearer, v.URL, "x"}.String()} {
			if resp := g.doTLS(t, http.MethodGet, "/v2/acme/secret/manifests/1", "Authorization", header); resp.StatusCode != http.StatusForbidden {
				t.Errorf("got %s, want 403", resp.Status)
			}
		}
	})
	t.Run("client over HTTP", func(t *testing.T) {
		g := newGateway(t, host(allowed))
		g.plainCredentials = true
		for _, path := range []string{"/token?scope=repository:acme/secret:pull", "/v2/acme/secret/manifests/1"} {
			resp := g.do(t, http.MethodGet, path, "Authorization", basicHeader("alice", "secret"))
			body := text(t, resp)
			assert.Equal(t, http.StatusForbidden, resp.StatusCode, "%s: status", path)
			assert.Contains(t, body, "only over HTTPS", path)
		}
		if resp := g.do(t, http.MethodGet, "/token"); resp.StatusCode != http.StatusOK {
			t.Errorf("anonymous token: got %s, want 200", resp.Status)
		}
	})
	if len(v.takeLogins()) != 0 {
		t.Error("the token server received credentials")
	}
}

func TestRegistryWithBasicAuth(t *testing.T) {
	v := newPrivateRegistry(t)
	v.basic = true
	img := image(t)
	v.pushDirect(t, "acme/secret:1", img)
	g := newSecureGateway(t, host(v.privateImage("skates", "acme/secret")))
	got, err := crane.Digest(g.host()+"/skates:1", g.craneOptions("alice", "secret")...)
	require.NoError(t, err)
	assert.Equal(t, digest(t, img), got, "digest")

	if _, err := crane.Digest(g.host()+"/skates:1", g.craneOptions("alice", "wrong")...); err == nil {
		t.Error("pull with wrong credentials succeeded")
	}
	if _, status := g.login(t, "", "Authorization", basicHeader("alice", "secret")); status != http.StatusOK {
		t.Errorf("login: got status %d, want 200", status)
	}
}

func TestPullWithBasicAuthAndNoLogin(t *testing.T) {
	v := newPrivateRegistry(t)
	v.pushDirect(t, "acme/secret:1", image(t))
	g := newSecureGateway(t, host(v.privateImage("", "acme/secret")))
	resp := g.doTLS(t, http.MethodGet, "/v2/acme/secret/manifests/1", "Authorization", basicHeader("alice", "secret"))
	assert.Equal(t, http.StatusOK, resp.StatusCode, "status")
	assert.Equal(t, "private, no-store", resp.Header.Get("Cache-Control"), "Cache-Control")
	assert.Equal(t, "Accept, Authorization", resp.Header.Get("Vary"), "Vary")
}

func TestInvalidTokenRequests(t *testing.T) {
	v := newPrivateRegistry(t)
	g := newSecureGateway(t, host(v.privateImage("", "acme/secret")))
	for _, tt := range []struct {
		name, method, path string
		header             []string
		status             int
	}{
		{name: "unsupported method", method: "PUT", path: "/token", status: 405},
		{name: "Bearer token", method: "GET", path: "/token", header: []string{"Authorization", "Bearer x"}, status: 400},
		{name: "malformed credentials", method: "GET", path: "/token", header: []string{"Authorization", "Basic !"}, status: 400},
		{name: "malformed query", method: "GET", path: "/token?%zz", status: 400},
		{name: "too many scopes", method: "GET", path: "/token?scope=" + strings.Repeat("a:b:pull+", maxScopes+1), status: 400},
		{name: "no grant type", method: "POST", path: "/token", header: []string{""}, status: 400},
		{name: "unsupported grant type", method: "POST", path: "/token", header: []string{"grant_type=client_credentials"}, status: 400},
		{name: "empty refresh token", method: "POST", path: "/token", header: []string{"grant_type=refresh_token"}, status: 400},
		{
			name:   "form too large",
			method: "POST",
			path:   "/token",
			header: []string{"grant_type=password&x=" + strings.Repeat("x", maxForm)},
			status: 400,
		},
		{name: "user name with a colon", method: "POST", path: "/token", header: []string{"grant_type=password&username=a:b&password=c"}, status: 400},
	} {
		t.Run(tt.name, func(t *testing.T) {
			resp := g.doTLS(t, tt.method, tt.path, tt.header...)
			body := text(t, resp)
			assert.Equal(t, tt.status, resp.StatusCode, "status")
			assert.Contains(t, body, codeUnsupported)
		})
	}
}

func FuzzParsePass(f *testing.F) {
	for _, p := range []clientToken{{kind: tokenAnonymous}, {tokenBearer, "https://ghcr.io", "x.y.z"}, {tokenRefresh, "", "~"}} {
		f.Add(p.String())
	}
	f.Add("tg1..a.b")
	f.Fuzz(func(t *testing.T, s string) {
		p, ok := parseClientToken(s)
		if !ok {
			return
		}
		if p.String() != s && p.kind != tokenAnonymous {
			t.Errorf("got %q after a round trip, want %q", p.String(), s)
		}
	})
}

func TestOnlyChallengesForPrivateImagesNameTheTokenServer(t *testing.T) {
	public := catalog.Image{Name: "open", Registry: "r.test", Repository: "acme/open"}
	private := catalog.Image{Name: "secret", Registry: "r.test", Repository: "acme/secret", AllowPrivatePulls: true}
	g, mixed, base := newLoginGateway(), host(public, private), target{kind: apiBase}
	const bearer, scope = `Bearer realm="http://get.test/token",service="get.test"`, `,scope="repository:secret:pull"`

	for name, tt := range map[string]struct {
		images              fakeHost
		host                string
		target              target
		authorization, want string
	}{
		"no private images": {images: host(public), host: "get.test", target: base, want: `Basic realm="registry"`},
		"no Host header":    {images: mixed, target: base, want: `Basic realm="registry"`},
		"a public image":    {images: mixed, host: "get.test", target: target{kind: manifest, name: "open"}, want: `Basic realm="get.test"`},
		"an unknown image":  {images: mixed, host: "get.test", target: target{kind: manifest, name: "missing"}, want: `Basic realm="get.test"`},
		"a private image":   {images: mixed, host: "get.test", target: target{kind: manifest, name: "secret"}, want: bearer + scope},
		"a rejected token": {
			images:        mixed,
			host:          "get.test",
			target:        target{kind: manifest, name: "secret"},
			authorization: "Bearer old",
			want:          bearer + scope + `,error="invalid_token"`,
		},
		"a login with a token": {images: mixed, host: "get.test", target: base, authorization: "Bearer old", want: bearer},
	} {
		r := httptest.NewRequest(http.MethodGet, "/v2/", nil)
		r.Host = tt.host
		r.Header.Set("Authorization", tt.authorization)
		if got := g.challengeFor(r, tt.target, tt.images); got != tt.want {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}
