package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// privateGateway is a node with TLS on localhost, and a registry whose private images only
// [harness.Puller] can pull.
type privateGateway struct {
	*harness.Node
	authority *harness.Authority
	registry  *harness.Registry
	tokens    *harness.TokenServer
	realm     *httptest.Server
	digest    string
	gossip    string // gossip address of the node
}

func newPrivateGateway(t *testing.T) *privateGateway {
	t.Helper()
	g := &privateGateway{authority: harness.NewAuthority(t), tokens: harness.NewTokenServer(t)}
	g.tokens.Private = func(repository string) bool { return strings.Contains(repository, "private") }
	g.realm = httptest.NewServer(g.tokens)
	t.Cleanup(g.realm.Close)
	g.registry = harness.StartRegistry(t, harness.RegistryOptions{Tokens: g.tokens, Realm: g.realm.URL + "/token"})
	g.digest = g.registry.Push(t, "acme/private", "1.2", harness.NewIndex(t, harness.OCIFormat))
	cert, key := g.authority.Issue("localhost")
	own := clusterListeners(t)
	g.gossip = own[1]
	g.Node = harness.StartNode(t, append(own, "--gateway-tls-listen", "127.0.0.1:0", "--gateway-tls-cert", cert, "--gateway-tls-key", key)...)
	return g
}

func (g *privateGateway) realmHost() string { return strings.TrimPrefix(g.realm.URL, "http://") }

// apply serves the private image under two names: "own" with the client's credentials and "stored"
// with stored ones.
func (g *privateGateway) apply(t *testing.T) {
	t.Helper()
	g.Apply(fmt.Sprintf(`
organizations: [{name: acme}, {name: globex}]
users: [{name: globex-bot}]
packages:
  - {owner: acme, name: own, type: docker, backend_registry: "%[1]s", repository_name: acme/private, public_name: own, plain_http: true, domains: [localhost], allow_private_pulls: true, token_host: "%[2]s"}
  - {owner: acme, name: stored, type: docker, backend_registry: "%[1]s", repository_name: acme/private, public_name: stored, plain_http: true, domains: [localhost], serve_with_stored_credentials: true}
`, g.registry.Address, g.realmHost()))
}

// storeCredential stores a password for [harness.Puller] and returns the credential's ID.
func (g *privateGateway) storeCredential(t *testing.T, password string) (id string) {
	t.Helper()
	id, err := g.TryWithInput(password, "credential", "set", "--registry", g.registry.Address, "--username", harness.Puller,
		"--owner", "acme", "--token-host", g.realmHost(), "--serve-private", "--password-stdin")
	require.NoError(t, err)
	return strings.TrimSpace(id)
}

// deleteToken deletes a gateway token by name.
func (g *privateGateway) deleteToken(t *testing.T, name string) {
	t.Helper()
	var tokens []struct{ ID, Name string }
	require.NoError(t, json.Unmarshal([]byte(g.Run("token", "list", "--output", "json")), &tokens))
	for _, token := range tokens {
		if token.Name == name {
			g.Run("token", "delete", token.ID)
		}
	}
}

func (g *privateGateway) transport() *http.Transport {
	return &http.Transport{TLSClientConfig: g.authority.ClientConfig(), DisableKeepAlives: true}
}

// pull pulls an image with all its layers and returns its digest.
func (g *privateGateway) pull(image, user, password string) (string, error) {
	_, port, _ := strings.Cut(g.GatewayTLS, ":")
	ref, err := name.ParseReference("localhost:" + port + "/" + image)
	if err != nil {
		return "", err
	}
	auth := authn.Anonymous
	if user != "" {
		auth = &authn.Basic{Username: user, Password: password}
	}
	tls := g.transport()
	defer tls.CloseIdleConnections()
	index, err := remote.Index(ref, remote.WithAuth(auth), remote.WithTransport(onlyTLS{tls}))
	if err != nil {
		return "", err
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		return "", err
	}
	for _, child := range manifest.Manifests {
		img, err := index.Image(child.Digest)
		if err != nil {
			return "", err
		}
		layers, err := img.Layers()
		if err != nil {
			return "", err
		}
		for _, layer := range layers {
			body, err := layer.Compressed()
			if err != nil {
				return "", err
			}
			_, err = io.Copy(io.Discard, body)
			body.Close()
			if err != nil {
				return "", err
			}
		}
	}
	digest, err := index.Digest()
	return digest.String(), err
}

// onlyTLS rejects HTTP requests, as the client library falls back to HTTP for localhost.
type onlyTLS struct{ http.RoundTripper }

func (o onlyTLS) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" {
		return nil, fmt.Errorf("%s isn't an HTTPS URL", r.URL.Redacted())
	}
	return o.RoundTripper.RoundTrip(r)
}

// statuses requests the manifest, tags and a blob of an image with this Authorization header, by
// GET and HEAD, and returns the status codes.
func (g *privateGateway) statuses(t *testing.T, image, authorization string) []int {
	t.Helper()
	client := &http.Client{Transport: g.transport(), Timeout: harness.Patience}
	var list []int
	// Not referrers, which this registry doesn't support: it responds with 404 to everyone.
	for _, path := range []string{"manifests/1.2", "manifests/" + g.digest, "tags/list", "blobs/" + g.digest} {
		for _, method := range []string{http.MethodGet, http.MethodHead} {
			req, err := http.NewRequest(method, "https://"+g.GatewayTLS+"/v2/"+image+"/"+path, nil)
			require.NoError(t, err)
			req.Host = "localhost"
			req.Header.Set("Accept", "application/vnd.oci.image.index.v1+json")
			client.Transport.(*http.Transport).TLSClientConfig.ServerName = "localhost"
			if authorization != "" {
				req.Header.Set("Authorization", authorization)
			}
			resp, err := client.Do(req)
			require.NoError(t, err)
			resp.Body.Close()
			list = append(list, resp.StatusCode)
		}
	}
	return list
}

func basicAuth(user, password string) string {
	r := &http.Request{Header: http.Header{}}
	r.SetBasicAuth(user, password)
	return r.Header.Get("Authorization")
}

func TestPrivateImagesRequireValidCredentials(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "docker-registry")
	g := newPrivateGateway(t)
	g.apply(t)
	got, err := g.pull("own:1.2", harness.Puller, harness.PullerPassword)
	require.NoError(t, err, "pull with valid credentials")
	require.Equal(t, g.digest, got, "pull with valid credentials")

	expectUnauthorized := func(when string) {
		t.Helper()
		for _, authorization := range []string{"", basicAuth(harness.Puller, "guessed"), basicAuth("mallory", "x"), "Bearer guessed", "Bearer tg1.a"} {
			for _, status := range g.statuses(t, "own", authorization) {
				if status != http.StatusUnauthorized {
					t.Errorf("%s, Authorization %.20q: got status %d, want 401", when, authorization, status)
				}
			}
		}
	}
	expectUnauthorized("after a valid pull")
	g.registry.Stop()
	expectUnauthorized("registry down")
	g.realm.Close()
	expectUnauthorized("registry and token server down")
	g.AwaitEvents()
	if n := g.Count(`select count(*) from events where counted`); n != 1 {
		t.Errorf("%d pulls counted, want 1", n)
	}
	assertNoSecrets(t, g)
}

func TestGatewayTokensPullWithStoredCredentials(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "docker-registry")
	g := newPrivateGateway(t)
	g.apply(t)
	token := strings.TrimSpace(g.Run("token", "create", "pulls", "--scopes", "read"))
	if _, err := g.pull("stored:1.2", "x", token); err == nil {
		t.Error("a pull succeeded before the credential was stored")
	}
	const refused = "refuses the stored password"
	g.storeCredential(t, "expired")
	_, err := g.pull("stored:1.2", "x", token)
	assert.Error(t, err, "pull with a wrong stored password")
	assert.Contains(t, g.Run("health"), refused, "problems with a wrong stored password")

	id := g.storeCredential(t, harness.PullerPassword+"\n")
	if problems := g.Run("health"); strings.Contains(problems, refused) {
		t.Errorf("problems after the password was replaced:\n%s", problems)
	}
	for range 2 {
		got, err := g.pull("stored:1.2", "x", token)
		require.NoError(t, err, "pull with a gateway token")
		require.Equal(t, g.digest, got, "pull with a gateway token")
	}
	otherUsersToken := strings.TrimSpace(g.Run("token", "create", "others", "--user", "globex-bot", "--scopes", "read"))
	writeToken := strings.TrimSpace(g.Run("token", "create", "writes", "--scopes", "write"))
	for name, password := range map[string]string{"no credentials": "", "token of another user": otherUsersToken, "token without the read scope": writeToken, "unknown token": "tgt_guess", "registry password": harness.PullerPassword} {
		user := harness.Puller
		if password == "" {
			user = ""
		}
		if _, err := g.pull("stored:1.2", user, password); err == nil {
			t.Errorf("%s: the pull succeeded", name)
		}
		if password != "" {
			for _, status := range g.statuses(t, "stored", basicAuth(harness.Puller, password)) {
				if status != http.StatusUnauthorized {
					t.Errorf("%s: got status %d, want 401", name, status)
				}
			}
		}
	}
	// No command shows the password.
	list := g.Run("credential", "list", "--output", "json")
	var credentials []map[string]any
	require.NoError(t, json.Unmarshal([]byte(list), &credentials), "list of credentials: %s", list)
	require.Len(t, credentials, 1, "credentials")
	assert.Equal(t, harness.Puller, credentials[0]["username"], "user name of the credential")
	assert.Equal(t, id, credentials[0]["id"], "ID of the credential")

	for _, text := range []string{list, g.Run("export"), g.Run("explain", "https://localhost/v2/stored/manifests/1.2"), g.Run("status", "--output", "json")} {
		assert.NotContains(t, text, harness.PullerPassword, "output has a secret")
		assert.NotContains(t, text, "sealed", "output has a secret")
	}
	// The credential survives a restart. A deleted token stops working.
	g.Stop()
	g.Start()
	if _, err := g.pull("stored:1.2", "x", token); err != nil {
		t.Errorf("pull after a restart: %v", err)
	}
	secondToken := strings.TrimSpace(g.Run("token", "create", "again", "--scopes", "read"))
	g.deleteToken(t, "pulls")
	if _, err := g.pull("stored:1.2", "x", token); err == nil {
		t.Error("a pull with a deleted token succeeded")
	}
	if _, err := g.pull("stored:1.2", "x", secondToken); err != nil {
		t.Errorf("pull with another token: %v", err)
	}
	token = secondToken
	g.Run("credential", "delete", id)
	if _, err := g.pull("stored:1.2", "x", token); err == nil {
		t.Error("a pull succeeded after the credential was deleted")
	}
	assertNoSecrets(t, g)
}

// A token from one node is valid on every node. If its gateway token is deleted on one node, all
// nodes reject it.
func TestClientTokensAreValidOnEveryNode(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "docker-registry")
	g := newPrivateGateway(t)
	g.apply(t)
	g.storeCredential(t, harness.PullerPassword)
	token := strings.TrimSpace(g.Run("token", "create", "pulls", "--scopes", "read"))
	cert, key := g.authority.Issue("localhost")
	second := *g
	second.Node = harness.StartNode(t, append(clusterListeners(t), "--name", "second", "--gateway-tls-listen", "127.0.0.1:0", "--gateway-tls-cert", cert, "--gateway-tls-key", key,
		"--join", g.gossip, "--cluster-key-file", filepath.Join(g.Dir, "cluster.key"))...)

	clientToken := g.clientToken(t, "stored", basicAuth("x", token))
	harness.WaitFor(t, "the second node to receive the catalog", func() error {
		if got := second.statuses(t, "stored", "Bearer "+clientToken)[0]; got != http.StatusOK {
			return fmt.Errorf("status %d", got)
		}
		return nil
	})
	if _, err := second.pull("stored:1.2", "x", token); err != nil {
		t.Errorf("pull from the second node: %v", err)
	}
	g.deleteToken(t, "pulls")
	harness.WaitFor(t, "the second node to reject the token", func() error {
		for _, authorization := range []string{"Bearer " + clientToken, basicAuth("x", token)} {
			if got := second.statuses(t, "stored", authorization)[0]; got != http.StatusUnauthorized {
				return fmt.Errorf("status %d", got)
			}
		}
		return nil
	})
}

// clientToken returns a token for pulling an image, as clients request it.
func (g *privateGateway) clientToken(t *testing.T, image, authorization string) string {
	t.Helper()
	req, err := http.NewRequest(http.MethodGet, "https://localhost"+g.tlsPort()+"/token?scope=repository:"+image+":pull", nil)
	require.NoError(t, err)
	req.Header.Set("Authorization", authorization)
	resp, err := g.transport().RoundTrip(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	var answer struct{ Token string }
	err = json.NewDecoder(resp.Body).Decode(&answer)
	require.NoError(t, err, "token response with the status %s", resp.Status)
	require.NotEmpty(t, answer.Token, "token in a response with the status %s", resp.Status)

	return answer.Token
}

func (g *privateGateway) tlsPort() string {
	_, port, _ := strings.Cut(g.GatewayTLS, ":")
	return ":" + port
}

// clusterListeners returns flags with free addresses for the connections between nodes.
func clusterListeners(t *testing.T) []string {
	return []string{
		"--gossip-listen", harness.FreeAddress(t), "--cluster-listen", harness.FreeAddress(t),
		"--nats-listen", harness.FreeAddress(t), "--advertise", "127.0.0.1",
	}
}

func TestChangedTokenServerMustBeConfirmed(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "docker-registry")
	g := newPrivateGateway(t)
	g.apply(t)
	g.Apply(fmt.Sprintf(`
packages:
  - {owner: acme, name: own, type: docker, backend_registry: "%s", repository_name: acme/private, public_name: own, plain_http: true, domains: [localhost], allow_private_pulls: true, token_host: auth.before.example}
`, g.registry.Address))
	asked := g.tokens.Requests()
	_, err := g.pull("own:1.2", harness.Puller, harness.PullerPassword)
	assert.Error(t, err, "a pull must fail until the owner confirms the token server")
	assert.Zero(t, g.tokens.Logins(), "token requests with credentials, of %d requests", g.tokens.Requests()-asked)

	for _, text := range []string{g.Run("explain", "https://localhost/v2/own/manifests/1.2"), g.Run("status")} {
		assert.Contains(t, text, g.realmHost(), "output doesn't explain the new token server")
		assert.Contains(t, text, "token_host", "output doesn't explain the new token server")
	}
	g.apply(t)
	if _, err := g.pull("own:1.2", harness.Puller, harness.PullerPassword); err != nil {
		t.Errorf("pull after the owner confirmed the token server: %v", err)
	}
}

// assertNoSecrets checks that the log and the events have no passwords and tokens.
func assertNoSecrets(t *testing.T, g *privateGateway) {
	t.Helper()
	g.AwaitEvents()
	rows, err := json.Marshal(g.SQL("select * from events"))
	require.NoError(t, err)
	for _, text := range []string{g.Log(), string(rows)} {
		for _, secret := range []string{harness.PullerPassword, "tgt_", "Bearer ", "tg1."} {
			if strings.Contains(text, secret) {
				t.Errorf("found %q in\n%.2000s", secret, text)
			}
		}
	}
}
