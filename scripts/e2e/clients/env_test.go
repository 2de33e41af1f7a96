package clients

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// Host names in the test network. Clients have addresses in 10.77.2.0/24.
const (
	tokenRegistry = "registry.example"      // uses tokens and stores blobs on another host
	tokenRealm    = "auth.registry.example" // token server
	tokenBlobs    = "blobs.registry.example"
	openRegistry  = "open.example" // no authentication

	tokenDomain = "token.acme.example" // images of tokenRegistry
	openDomain  = "open.acme.example"  // images of openRegistry
	bothDomain  = "both.acme.example"  // images of both

	storedDomain = "stored.acme.example" // images of tokenRegistry, with stored credentials

	gatewayAddress = "10.77.0.2"
)

func addresses() map[string]string {
	return map[string]string{
		tokenRegistry: "10.77.1.1", tokenRealm: "10.77.1.2", tokenBlobs: "10.77.1.3", openRegistry: "10.77.1.4",
		tokenDomain: gatewayAddress, openDomain: gatewayAddress, bothDomain: gatewayAddress, storedDomain: gatewayAddress,
	}
}

// testEnv is two registries, a gateway for them, and a private CA.
type testEnv struct {
	network    *harness.Network
	authority  *harness.Authority
	registries map[string]*harness.Registry
	tokens     *harness.TokenServer
	blobs      *storage
	gateway    *harness.Node
	token      string // an API token of the gateway's operator

	hosts int
}

func newTestEnv(t *testing.T) *testEnv {
	t.Helper()
	e := &testEnv{
		network: harness.NewNetwork(t, addresses()), authority: harness.NewAuthority(t),
		registries: map[string]*harness.Registry{},
	}
	e.startRegistries(t)

	cert, key := e.authority.Issue(tokenDomain, openDomain, bothDomain, storedDomain)
	e.gateway = harness.StartNodeWith(t, harness.NodeOptions{
		Host: e.network.Host("gateway", gatewayAddress),
		Env:  e.authority.Env(),
		Args: []string{"--gateway-tls-listen", gatewayAddress + ":443", "--gateway-tls-cert", cert, "--gateway-tls-key", key},
	})
	return e
}

func (e *testEnv) startRegistries(t *testing.T) {
	t.Helper()
	transport := e.network.Transport(e.authority)
	t.Cleanup(transport.CloseIdleConnections)

	e.tokens = harness.NewTokenServer(t)
	e.tokens.Private = func(repository string) bool { return strings.Contains(repository, "private") }
	e.network.Serve(e.authority, tokenRealm, http.StripPrefix("/token", e.tokens))
	e.blobs = newStorage(tokenBlobs)
	e.network.Serve(e.authority, tokenBlobs, e.blobs)
	backend := harness.FreeAddress(t)
	e.network.Serve(e.authority, tokenRegistry, signingProxy(backend, e.blobs))
	e.registries[tokenRegistry] = harness.StartRegistry(t, harness.RegistryOptions{
		Address: backend, Name: tokenRegistry, Scheme: "https", Transport: transport,
		Tokens: e.tokens, Realm: "https://" + tokenRealm + "/token", BlobsURL: "https://" + tokenBlobs,
	})
	e.blobs.root = e.registries[tokenRegistry].Data

	cert, key := e.authority.Issue(openRegistry)
	e.registries[openRegistry] = harness.StartRegistry(t, harness.RegistryOptions{
		Address: e.network.Listen(openRegistry) + ":443", Cert: cert, Key: key, Name: openRegistry, Transport: transport,
	})
}

// pushImages pushes the images of the cases to their registries and creates their packages.
func (e *testEnv) pushImages(t *testing.T, cases []*pullCase) {
	t.Helper()
	formats := map[string]harness.Format{tokenRegistry: harness.DockerFormat, openRegistry: harness.OCIFormat}
	var catalog strings.Builder
	catalog.WriteString("organizations: [{name: acme}]\npackages:\n")
	for _, c := range cases {
		for _, i := range c.images {
			format, registry := formats[i.registry], e.registries[i.registry]
			var content imageOrIndex = harness.NewImage(t, format, "amd64")
			if i.multiArch {
				content = harness.NewIndex(t, format)
			}
			i.digest = registry.Push(t, i.repository, tag, content)
			registry.Push(t, i.repository, release, manifestOnly{content})
			catalog.WriteString(e.catalogEntry(i))
		}
	}
	e.gateway.Apply(catalog.String())
	_, err := e.gateway.TryWithInput(harness.PullerPassword, "credential", "set", "--registry", tokenRegistry, "--username", harness.Puller,
		"--owner", "acme", "--token-host", tokenRealm, "--serve-private", "--password-stdin")
	require.NoError(t, err)
	e.token = strings.TrimSpace(e.gateway.Run("token", "create", "pulls", "--scopes", "read"))
}

// catalogEntry returns an image's package in the catalog.
func (e *testEnv) catalogEntry(i *image) string {
	private := ""
	switch {
	case i.stored:
		private = ", serve_with_stored_credentials: true"
	case i.private:
		private = ", allow_private_pulls: true, token_host: " + tokenRealm
	}
	return fmt.Sprintf("  - {owner: acme, name: %s, type: docker, backend_registry: %s, repository_name: %s, public_name: %s, domains: [%s]%s}\n",
		i.packageName(), i.registry, i.repository, i.public(), i.domain, private)
}

// newHost adds a host with a new address. Pulls of one image from one address and client within a
// minute count once.
func (e *testEnv) newHost(name string) *harness.Host {
	e.hosts++
	return e.network.Host(fmt.Sprintf("%s%d", strings.NewReplacer(" ", "-", "/", "-").Replace(name), e.hosts), fmt.Sprintf("10.77.2.%d", e.hosts))
}
