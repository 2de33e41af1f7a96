package harness

import (
	"crypto/sha256"
	"encoding/hex"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/require"
)

// Format is the set of media types of an image: Docker's or OCI's.
type Format struct{ index, manifest, config, layer types.MediaType }

// Formats for [NewImage] and [NewIndex].
var (
	DockerFormat = Format{types.DockerManifestList, types.DockerManifestSchema2, types.DockerConfigJSON, types.DockerLayer}
	OCIFormat    = Format{types.OCIImageIndex, types.OCIManifestSchema1, types.OCIConfigJSON, types.OCILayer}
)

// NewImage returns an image with two small random layers, for Linux on an architecture.
func NewImage(t *testing.T, format Format, arch string) v1.Image {
	t.Helper()
	image := mutate.MediaType(empty.Image, format.manifest)
	image = mutate.ConfigMediaType(image, format.config)
	for range 2 {
		layer, err := random.Layer(4096, format.layer)
		require.NoError(t, err)
		image, err = mutate.AppendLayers(image, layer)
		require.NoError(t, err)
	}
	config, err := image.ConfigFile()
	require.NoError(t, err)
	config = config.DeepCopy()
	config.OS, config.Architecture = "linux", arch
	image, err = mutate.ConfigFile(image, config)
	require.NoError(t, err)
	return image
}

// NewIndex returns an image for amd64 and arm64.
func NewIndex(t *testing.T, format Format) v1.ImageIndex {
	t.Helper()
	index := mutate.IndexMediaType(empty.Index, format.index)
	for _, arch := range []string{"amd64", "arm64"} {
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add:      plain{NewImage(t, format, arch)},
			Platform: &v1.Platform{OS: "linux", Architecture: arch},
		})
	}
	return index
}

// plain keeps the library from adding an artifact type to an image's descriptor. Some clients drop
// it, which changes the digest of their copy.
type plain struct{ v1.Image }

func (plain) ArtifactType() (string, error) { return "", nil }

// DigestOf returns the digest of a manifest.
func DigestOf(b []byte) string {
	sum := sha256.Sum256(b)
	return "sha256:" + hex.EncodeToString(sum[:])
}
