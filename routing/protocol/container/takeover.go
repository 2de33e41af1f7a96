package container

import (
	"context"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/routing/table"
)

// Upstream returns the registry of a rule's image, as a URL without a path, and the repository
// there. It is for other servers that proxy the image.
func Upstream(rule *table.Rule, name string) (registry, repository string) {
	u, ok := upstreamOf(rule, name)
	if !ok {
		return "", ""
	}
	return u.endpoints[0].root(), u.endpoints[0].repository
}

// TokenServers returns a function that asks a registry where clients get tokens for a repository. The function takes the registry
// in the form that [Upstream] returns. The realm is empty if the registry requires no token.
func TokenServers(transport http.RoundTripper) func(ctx context.Context, registry, repository string) (realm, service string, err error) {
	auth := newAnonymousAuth(transport, nil)
	return func(ctx context.Context, registry, repository string) (realm, service string, err error) {
		scheme, host, _ := strings.Cut(registry, "://")
		ep := endpoint{scheme: scheme, host: host, repository: repository}
		d, err := auth.registry(ctx, ep)
		if err == nil && d.access != accessToken && repository != "" {
			d, err = auth.repository(ctx, ep, "manifests/latest")
		}
		return d.realm, d.service, err
	}
}
