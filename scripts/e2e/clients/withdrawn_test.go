package clients

import (
	"slices"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const reason = "Contains a stolen token"

// manifestOnly is an image whose layers were pushed before. The storage refuses HEAD requests for them.
type manifestOnly struct{ image imageOrIndex }

type imageOrIndex interface {
	RawManifest() ([]byte, error)
	Digest() (v1.Hash, error)
	MediaType() (types.MediaType, error)
}

func (m manifestOnly) RawManifest() ([]byte, error)        { return m.image.RawManifest() }
func (m manifestOnly) Digest() (v1.Hash, error)            { return m.image.Digest() }
func (m manifestOnly) MediaType() (types.MediaType, error) { return m.image.MediaType() }

// withdrawImages publishes versions 1.1 and 1.2 at both registries, and withdraws 1.2, which is the latest. The
// images have the digest of 1.1.
func (e *testEnv) withdrawImages(t *testing.T) []*image {
	t.Helper()
	images := []*image{{registry: tokenRegistry, domain: tokenDomain}, {registry: openRegistry, domain: openDomain}}
	for _, i := range images {
		i.repository = "acme/withdrawn"
		registry, bad := e.registries[i.registry], harness.NewImage(t, harness.DockerFormat, "amd64")
		i.digest = registry.Push(t, i.repository, "1.1", harness.NewImage(t, harness.OCIFormat, "amd64"))
		registry.Push(t, i.repository, tag, bad)
		registry.Push(t, i.repository, "latest", manifestOnly{bad})
		e.gateway.Apply("packages:\n" + e.catalogEntry(i))
		e.gateway.Run("withdraw", "acme", i.packageName(), tag, "--reason", reason, "--yes")
	}
	return images
}

// checkWithdrawn checks that a client can't pull the withdrawn version, and gets the one before as the latest.
func checkWithdrawn(t *testing.T, c client, pull puller, images []*image) {
	showsReason := slices.Contains([]string{"docker", "podman", "skopeo", "crane", "containerd 2"}, c.name) // others may show only the status
	for _, i := range images {
		_, err := pull(t, i.reference(), "")
		require.Error(t, err, "pull of the withdrawn %s", i.reference())
		if showsReason {
			assert.ErrorContains(t, err, reason, "pull of the withdrawn %s", i.reference())
		}

		digests, err := pull(t, i.domain+"/"+i.public()+":latest", "")
		require.NoError(t, err, "latest at %s", i.domain)
		assert.Contains(t, digests, i.digest, "latest at %s", i.domain)
	}
}
