package container

import (
	"reflect"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

func TestRegistryAliases(t *testing.T) {
	for _, tt := range []struct {
		name, registry, repository string
		plain                      bool
		want                       string
	}{
		{"Docker Hub", "docker.io", "acme/app", false, "https://registry-1.docker.io/v2/acme/app/x"},
		{"Docker Hub's index", "index.docker.io", "acme/app", false, "https://registry-1.docker.io/v2/acme/app/x"},
		{"Docker Hub's website", "registry.hub.docker.com", "acme/app", false, "https://registry-1.docker.io/v2/acme/app/x"},
		{"Docker Hub's registry", "registry-1.docker.io", "acme/app", false, "https://registry-1.docker.io/v2/acme/app/x"},
		{"official image", "docker.io", "alpine", false, "https://registry-1.docker.io/v2/library/alpine/x"},
		{"official image with library/", "docker.io", "library/alpine", false, "https://registry-1.docker.io/v2/library/alpine/x"},
		{"upper case", "Docker.IO", "alpine", false, "https://registry-1.docker.io/v2/library/alpine/x"},
		{"Docker Hub ignores PlainHTTP", "docker.io", "alpine", true, "https://registry-1.docker.io/v2/library/alpine/x"},
		{"another registry", "ghcr.io", "acme/app", false, "https://ghcr.io/v2/acme/app/x"},
		{"one-word image of another registry", "ghcr.io", "app", false, "https://ghcr.io/v2/app/x"},
		{"port", "registry.example:5000", "app", false, "https://registry.example:5000/v2/app/x"},
		{"HTTP", "localhost:5000", "app", true, "http://localhost:5000/v2/app/x"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := resolve(tt.registry, tt.repository, tt.plain).url("x"); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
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
			rule(catalog.Image{Registry: "docker.io", Repository: "alpine", FailoverRegistries: []string{"mirror.gcr.io"}, PrivatePulls: catalog.PrivatePulls{ServeStored: true}}),
			upstream{endpoints: []endpoint{{"https", dockerHub.host, "library/alpine"}, {"https", "mirror.gcr.io", "library/alpine"}}, stored: true},
		},
		{
			&table.Rule{Collection: &catalog.Collection{Owner: "acme", Registry: "r.test", AlwaysProxy: true, PrivatePulls: own}},
			upstream{endpoints: []endpoint{{"https", "r.test", "acme/app"}}, alwaysProxy: true, credentialPolicy: credentialPolicy{true, "auth.test"}},
		},
		{
			&table.Rule{Collection: &catalog.Collection{Owner: "acme", Registry: "r.test", PlainHTTP: true, PrivatePulls: catalog.PrivatePulls{ServeStored: true}}},
			upstream{endpoints: []endpoint{{"http", "r.test", "acme/app"}}, stored: true},
		},
	} {
		tt.want.owner = "acme"
		if got, ok := upstreamOf(tt.rule, "acme/app"); !ok || !reflect.DeepEqual(got, tt.want) {
			t.Errorf("got %+v, want %+v", got, tt.want)
		}
	}
	for name, r := range map[string]*table.Rule{
		"empty rule": {}, "file package": {Package: &catalog.Package{Type: catalog.File}},
	} {
		if _, ok := upstreamOf(r, "acme/app"); ok {
			t.Errorf("%s: got an upstream, want none", name)
		}
	}
}
