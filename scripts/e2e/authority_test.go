package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// A registry with a certificate of a private CA is only accepted if --origin-ca has this CA.
func TestRegistryWithAPrivateCA(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "docker-registry")
	authority, other := harness.NewAuthority(t), harness.NewAuthority(t)
	cert, key := authority.Issue("localhost")
	address := harness.FreeAddress(t)
	_, port, _ := strings.Cut(address, ":")
	registry := harness.StartRegistry(t, harness.RegistryOptions{
		Address: address, Cert: cert, Key: key, Name: "localhost:" + port,
		Transport: onlyTLS{&http.Transport{TLSClientConfig: authority.ClientConfig()}},
	})
	digest := registry.Push(t, "acme/app", "1.2", harness.NewIndex(t, harness.OCIFormat))
	for _, tt := range []struct {
		name   string
		args   []string
		status int
	}{
		{"no --origin-ca", nil, http.StatusBadGateway},
		{"CA of the registry", []string{"--origin-ca", authority.File}, http.StatusOK},
		{"another CA", []string{"--origin-ca", other.File}, http.StatusBadGateway},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := harness.StartNode(t, tt.args...)
			n.Apply(fmt.Sprintf("organizations: [{name: acme}]\npackages:\n  - {owner: acme, name: app, type: docker, backend_registry: \"localhost:%s\", repository_name: acme/app, always_proxy: true, domains: [localhost]}\n", port))
			resp := n.Get(http.MethodGet, "localhost", "/v2/acme/app/manifests/1.2", "Accept", "application/vnd.oci.image.index.v1+json")
			assert.Equal(t, tt.status, resp.StatusCode, "status")
			if tt.status == http.StatusOK {
				assert.Equal(t, digest, resp.Header.Get("Docker-Content-Digest"), "Docker-Content-Digest")
			}
		})
	}
}
