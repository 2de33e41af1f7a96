package container

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

func TestRegistryAliases(t *testing.T) {
	for _, tt := range []struct {
		name, registry, repository string
		plain                      bool
		want                       string
	}{
		{name: "Docker Hub", registry: "docker.io", repository: "acme/app", want: "https://registry-1.docker.io/v2/acme/app/x"},
		{name: "Docker Hub's index", registry: "index.docker.io", repository: "acme/app", want: "https://registry-1.docker.io/v2/acme/app/x"},
		{
			name:       "Docker Hub's website",
			registry:   "registry.hub.docker.com",
			repository: "acme/app",
			want:       "https://registry-1.docker.io/v2/acme/app/x",
		},
		{name: "Docker Hub's registry", registry: "registry-1.docker.io", repository: "acme/app", want: "https://registry-1.docker.io/v2/acme/app/x"},
		{name: "official image", registry: "docker.io", repository: "alpine", want: "https://registry-1.docker.io/v2/library/alpine/x"},
		{
			name:       "official image with library/",
			registry:   "docker.io",
			repository: "library/alpine",
			want:       "https://registry-1.docker.io/v2/library/alpine/x",
		},
		{name: "upper case", registry: "Docker.IO", repository: "alpine", want: "https://registry-1.docker.io/v2/library/alpine/x"},
		{
			name:       "Docker Hub ignores PlainHTTP",
			registry:   "docker.io",
			repository: "alpine",
			plain:      true,
			want:       "https://registry-1.docker.io/v2/library/alpine/x",
		},
		{name: "another registry", registry: "ghcr.io", repository: "acme/app", want: "https://ghcr.io/v2/acme/app/x"},
		{name: "one-word image of another registry", registry: "ghcr.io", repository: "app", want: "https://ghcr.io/v2/app/x"},
		{name: "port", registry: "registry.example:5000", repository: "app", want: "https://registry.example:5000/v2/app/x"},
		{name: "HTTP", registry: "localhost:5000", repository: "app", plain: true, want: "http://localhost:5000/v2/app/x"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := resolve(tt.registry, tt.repository, tt.plain).url("x"); got != tt.want {
				t.Errorf("URL at the resolved registry: got %s, want %s", got, tt.want)
			}
		})
	}
	if got := RegistryHost("docker.io"); got != "registry-1.docker.io" {
		t.Errorf("RegistryHost(docker.io) = %s, want registry-1.docker.io", got)
	}
}

func TestUpstreamOf(t *testing.T) {
	own := catalog.PrivatePulls{AllowPrivatePulls: true, TokenHost: "auth.test"}
	official := endpoint{"https", "m.test", "library/alpine"}
	for _, tt := range []struct {
		rule *table.Rule
		want upstream
	}{
		{
			rule(catalog.Image{Registry: "docker.io", Repository: "alpine", FailoverRegistries: []string{"m.test"}, PrivatePulls: own}),
			upstream{endpoints: []endpoint{{"https", dockerHub.host, "library/alpine"}, official, {"https", "m.test", "alpine"}}, mirrors: []endpoint{official}, credentialPolicy: credentialPolicy{true, "auth.test"}},
		},
		{
			rule(catalog.Image{Registry: "docker.io", Repository: "a/b", FailoverRegistries: []string{"m.test"}, PlainHTTP: true, AlwaysProxy: true}),
			upstream{endpoints: []endpoint{{"https", dockerHub.host, "a/b"}, {"http", "m.test", "a/b"}}, alwaysProxy: true},
		},
		{
			rule(catalog.Image{Registry: "docker.io", Repository: "alpine", FailoverRegistries: []string{"mirror.gcr.io"}, ServeStored: true}),
			upstream{endpoints: []endpoint{{"https", dockerHub.host, "library/alpine"}, {"https", "mirror.gcr.io", "library/alpine"}}, stored: true},
		},
		{
			&table.Rule{Collection: &catalog.Collection{Owner: "acme", Registry: "r.test", AlwaysProxy: true, PrivatePulls: own}},
			upstream{endpoints: []endpoint{{"https", "r.test", "acme/app"}}, alwaysProxy: true, credentialPolicy: credentialPolicy{true, "auth.test"}},
		},
		{
			&table.Rule{Collection: &catalog.Collection{Owner: "acme", Registry: "r.test", PlainHTTP: true, ServeStored: true}},
			upstream{endpoints: []endpoint{{"http", "r.test", "acme/app"}}, stored: true},
		},
	} {
		tt.want.owner = "acme"
		got, ok := upstreamOf(tt.rule, "acme/app")
		require.True(t, ok, "the rule has no upstream, want %+v", tt.want)
		assert.Equal(t, tt.want, got)
	}
	for name, r := range map[string]*table.Rule{
		"empty rule": {}, "file package": {Package: &catalog.Package{Type: catalog.File}},
	} {
		if _, ok := upstreamOf(r, "acme/app"); ok {
			t.Errorf("%s: got an upstream, want none", name)
		}
	}
}
