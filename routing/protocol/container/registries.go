package container

import "github.com/tallygate/tallygate/cluster/catalog"

// registry holds facts about a public registry that can't be learned from its responses.
type registry struct {
	host      string // of the registry API
	namespace string // implied for repository names without a slash
}

var dockerHub = registry{host: "registry-1.docker.io", namespace: "library"}

// registries contains the known data of registries by their common names. A name that isn't listed is used as the host.
var registries = map[string]registry{
	"docker.io":               dockerHub,
	"index.docker.io":         dockerHub,
	"registry.docker.io":      dockerHub,
	"registry.hub.docker.com": dockerHub,
	"registry-1.docker.io":    dockerHub,
	"mirror.gcr.io":           {host: "mirror.gcr.io", namespace: "library"}, // a cache of Docker Hub
}

// RegistryHost translates a registry's common name, such as docker.io, to the host of its API, which is the form that [Origins]
// uses.
func RegistryHost(name string) string { return resolve(name, "", false).host }

// tokenHosts maps public registries to the hosts of their token servers, where the two hosts differ. Credentials may be sent to
// these hosts.
var tokenHosts = map[string]string{
	dockerHub.host:              "auth.docker.io",
	"registry.gitlab.com":       "gitlab.com",
	"registry.digitalocean.com": "api.digitalocean.com",
}

// officialCopy returns the endpoint of an official Docker Hub image at a pull-through mirror, which uses the full
// name, such as library/alpine. A registry that the image was copied to may use the short name alpine instead. The
// result is false for other images.
func officialCopy(image *catalog.Image, copied endpoint) (endpoint, bool) {
	first := resolve(image.Registry, image.Repository, false)
	hasShortName := first.host == dockerHub.host && image.Repository != first.repository
	if !hasShortName || copied.repository != image.Repository {
		return endpoint{}, false
	}

	copied.repository = first.repository
	return copied, true
}
