package container

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/crane"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// These tests pull from Docker's registry, on which many others are based.

// registryProcess is a running docker-registry, as packaged by Debian.
type registryProcess struct {
	host string       // host:port, over HTTP
	dir  string       // storage
	auth *tokenServer // nil: no authentication
}

// startRegistry runs docker-registry. It appends more to its configuration.
func startRegistry(t *testing.T, auth *tokenServer, more string) *registryProcess {
	t.Helper()
	binary, err := exec.LookPath("docker-registry")
	if err != nil {
		t.Skip("docker-registry is not installed (apt-get install docker-registry)")
	}
	p := &registryProcess{dir: t.TempDir(), auth: auth}
	config := "version: 0.1\nlog: {level: info}\nhttp: {addr: '127.0.0.1:0'}\nstorage: {filesystem: {rootdirectory: '" + p.dir + "'}}\n" + more
	if auth != nil {
		config += auth.config(t)
	}
	path := filepath.Join(t.TempDir(), "config.yml")
	require.NoError(t, os.WriteFile(path, []byte(config), 0o600))
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, binary, "serve", path)
	cmd.Env = append(os.Environ(), "OTEL_TRACES_EXPORTER=none")
	stderr, err := cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	addresses := make(chan string, 1)
	done := make(chan struct{})
	go func() {
		defer close(done)
		listening := regexp.MustCompile(`listening on (127\.0\.0\.1:\d+)`)
		lines := bufio.NewScanner(stderr)
		for lines.Scan() {
			if m := listening.FindStringSubmatch(lines.Text()); m != nil {
				addresses <- m[1]
			}
		}
		close(addresses)
	}()
	t.Cleanup(func() {
		cancel()
		<-done
		_ = cmd.Wait() // it was killed
	})
	var ok bool
	if p.host, ok = <-addresses; !ok {
		t.Fatal("docker-registry did not start")
	}
	return p
}

// push pushes to the registry, with a token if it requires one.
func (p *registryProcess) push(t *testing.T, to string, what remote.Taggable) {
	t.Helper()
	var opts []remote.Option
	if p.auth != nil {
		repository, _, _ := strings.Cut(to, ":")
		token := p.auth.token(tokenAccess{"repository", repository, []string{"push", "pull"}})
		opts = append(opts, remote.WithTransport(bearer(token)))
	}
	push(t, p.host+"/"+to, what, opts...)
}

// bearer is a transport that sends a token with every request.
type bearer string

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+string(b))
	return plainClient.Transport.RoundTrip(r)
}

// tokenServer implements the registry project's token specification. It gives anyone
// tokens to pull from the public repositories.
type tokenServer struct {
	*httptest.Server
	key       *ecdsa.PrivateKey
	cert      []byte
	public    []string
	anonymous atomic.Int64 // number of anonymous tokens issued
}

func newTokenServer(t *testing.T, public ...string) *tokenServer {
	t.Helper()
	s := &tokenServer{public: public}
	var err error
	s.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "token server"}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	s.cert, err = x509.CreateCertificate(rand.Reader, template, template, &s.key.PublicKey, s.key)
	require.NoError(t, err)
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	return s
}

func (s *tokenServer) config(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "roots.pem")
	roots := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.cert})
	require.NoError(t, os.WriteFile(path, roots, 0o600))
	return "auth: {token: {realm: '" + s.URL + "/token', service: 'test', issuer: 'tokens', rootcertbundle: '" + path + "'}}\n"
}

// tokenAccess is an entry of a token's access claim.
type tokenAccess struct {
	Type    string   `json:"type"`
	Name    string   `json:"name"`
	Actions []string `json:"actions"`
}

func (s *tokenServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var granted []tokenAccess
	for _, scope := range r.URL.Query()["scope"] {
		if parts := strings.Split(scope, ":"); len(parts) == 3 && parts[2] == "pull" && slices.Contains(s.public, parts[1]) {
			granted = append(granted, tokenAccess{parts[0], parts[1], parts[2:]})
		}
	}
	s.anonymous.Add(1)
	_ = json.NewEncoder(w).Encode(map[string]any{"token": s.token(granted...), "expires_in": 3600})
}

func (s *tokenServer) token(granted ...tokenAccess) string {
	now := time.Now()
	return s.sign(map[string]any{
		"iss": "tokens", "sub": "", "aud": "test", "exp": now.Add(time.Hour).Unix(), "nbf": now.Add(-time.Minute).Unix(),
		"iat": now.Unix(), "jti": strconv.FormatInt(now.UnixNano(), 36), "access": append([]tokenAccess{}, granted...),
	})
}

func (s *tokenServer) sign(claims map[string]any) string {
	part := func(v any) string {
		b, _ := json.Marshal(v)
		return base64.RawURLEncoding.EncodeToString(b)
	}
	text := part(map[string]any{"typ": "JWT", "alg": "ES256", "x5c": []string{base64.StdEncoding.EncodeToString(s.cert)}}) + "." + part(claims)
	hash := sha256.Sum256([]byte(text))
	r, v, _ := ecdsa.Sign(rand.Reader, s.key, hash[:])
	signature := make([]byte, 64)
	r.FillBytes(signature[:32])
	v.FillBytes(signature[32:])
	return text + "." + base64.RawURLEncoding.EncodeToString(signature)
}

func TestDockerRegistryWithTokenAuthentication(t *testing.T) {
	auth := newTokenServer(t, "acme/rocket-skates")
	registry := startRegistry(t, auth, "")
	idx := index(t)
	registry.push(t, "acme/rocket-skates:1.0", idx)
	registry.push(t, "acme/secret:1.0", image(t))
	g := newGateway(t, host(
		catalog.Image{Registry: registry.host, Repository: "acme/rocket-skates", PlainHTTP: true},
		catalog.Image{Name: "rocket", Registry: registry.host, Repository: "acme/rocket-skates", PlainHTTP: true},
		catalog.Image{Registry: registry.host, Repository: "acme/secret", PlainHTTP: true},
	))
	for _, repository := range []string{"acme/rocket-skates", "rocket"} {
		for _, reference := range []string{":1.0", "@" + digest(t, idx)} {
			if got, want := g.pull(t, repository+reference), childOf(t, idx); got != want {
				t.Errorf("%s%s: pulled %s, want %s", repository, reference, got, want)
			}
			counted := countable(g.takeEvents())
			if len(counted) != 2 {
				t.Fatalf("%s%s: got countable events %+v, want two", repository, reference, counted)
			}
			for _, e := range counted {
				assert.Equal(t, event.ManifestFetch, e.Type, "Type of event %+v", e)
				assert.Equal(t, "1.0", e.Version, "Version of event %+v", e)
				assert.Equal(t, http.StatusOK, e.Status, "Status of event %+v", e)
				assert.Equal(t, registry.host, e.OriginHost, "OriginHost of event %+v", e)
			}
			assert.Equal(t, digest(t, idx), counted[0].Digest, "digest in the event of the index")
			assert.Equal(t, "linux", counted[1].Platform, "platform in the event of the image")
			assert.Equal(t, "arm64", counted[1].Arch, "architecture in the event of the image")
		}
		if n := auth.anonymous.Load(); n != 1 {
			t.Errorf("after %s: got %d anonymous tokens, want 1", repository, n)
		}
	}
	resp := g.do(t, http.MethodGet, "/v2/acme/secret/manifests/1.0")
	body := text(t, resp)
	assert.Equal(t, http.StatusUnauthorized, resp.StatusCode, "private image: status")
	assert.Contains(t, body, codeUnauthorized, "private image")

	if len(served(g.takeEvents())) != 0 {
		t.Error("an error was recorded as a successful pull")
	}
}

func TestDockerRegistryWithStorageRedirect(t *testing.T) {
	var storage http.Handler
	cdn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("the storage received a token")
		}
		storage.ServeHTTP(w, r)
	}))
	defer cdn.Close()
	auth := newTokenServer(t, "acme/app")
	registry := startRegistry(t, auth, "middleware: {storage: [{name: redirect, options: {baseurl: '"+cdn.URL+"'}}]}\n")
	storage = http.FileServer(http.Dir(registry.dir))
	idx := index(t)
	registry.push(t, "acme/app:1.0", idx)
	g := newGateway(t, host(catalog.Image{Registry: registry.host, Repository: "acme/app", PlainHTTP: true}))
	if got, want := g.pull(t, "acme/app:1.0"), childOf(t, idx); got != want {
		t.Errorf("pulled %s, want %s", got, want)
	}
	blobs := 0
	for _, e := range g.takeEvents() {
		if e.Type == event.BlobFetch {
			blobs++
			if e.Status != http.StatusTemporaryRedirect {
				t.Errorf("blob was not redirected: %+v", e)
			}
		}
	}
	if blobs != 3 {
		t.Errorf("got %d blobs, want 3", blobs)
	}
}

func TestDockerRegistryWithoutAuthentication(t *testing.T) {
	registry := startRegistry(t, nil, "")
	idx := index(t)
	registry.push(t, "acme/app:1.0", idx)
	for _, always := range []bool{false, true} {
		g := newGateway(t, host(catalog.Image{Name: "app", Registry: registry.host, Repository: "acme/app", PlainHTTP: true, AlwaysProxy: always}))
		if got, want := g.pull(t, "app:1.0"), childOf(t, idx); got != want {
			t.Errorf("pulled %s, want %s", got, want)
		}
		want := http.StatusFound
		if always {
			want = http.StatusOK
		}
		for _, e := range g.takeEvents() {
			if e.Status != want {
				t.Errorf("AlwaysProxy %v: got event %+v, want status %d", always, e, want)
			}
		}
	}
}

// Without an Accept header, this registry returns a schema 1 manifest. It signs each
// response, and the signature isn't part of the digest.
func TestDockerRegistrySchema1Manifest(t *testing.T) {
	registry := startRegistry(t, newTokenServer(t, "acme/app"), "")
	registry.push(t, "acme/app:1.0", image(t))
	g := newGateway(t, host(catalog.Image{Registry: registry.host, Repository: "acme/app", PlainHTTP: true}))
	resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/1.0")
	body := text(t, resp)
	assert.Equal(t, http.StatusOK, resp.StatusCode, "status; body: %s", body)
	assert.True(t, isSigned(resp.Header.Get("Content-Type")), "Content-Type %q doesn't name a signed manifest", resp.Header.Get("Content-Type"))
	assert.Contains(t, body, `"signatures"`)

	counted := countable(g.takeEvents())
	require.Len(t, counted, 1, "countable events")
	assert.Equal(t, resp.Header.Get("Docker-Content-Digest"), counted[0].Digest, "the event must have the digest of the response")
}

func TestDockerRegistryTags(t *testing.T) {
	auth := newTokenServer(t, "acme/app")
	registry := startRegistry(t, auth, "")
	img := image(t)
	registry.push(t, "acme/app:v1", img)
	registry.push(t, "acme/app:v2", img)
	g := newGateway(t, host(catalog.Image{Name: "deep/er/app", Registry: registry.host, Repository: "acme/app", PlainHTTP: true}))
	got, err := crane.ListTags(g.host()+"/deep/er/app", crane.Insecure)
	slices.Sort(got) // this registry returns tags in any order
	require.NoError(t, err)
	assert.Equal(t, []string{"v1", "v2"}, got, "tags")
}
