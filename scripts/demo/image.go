package main

import (
	"bytes"
	"fmt"
	"io"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/tallygate/tallygate/scripts/sample"
)

// released is the modification time of all files, so that their content is the same at every start.
var released = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// pushImage pushes an image of demo/hello for each release. The newest one also gets the tag latest.
func pushImage(registry string) error {
	releases := sample.Releases(released)
	for _, r := range releases {
		if err := pushTag(registry, r.Version, r.Version); err != nil {
			return err
		}
	}
	return pushTag(registry, "latest", releases[0].Version)
}

func pushTag(registry, tag, version string) error {
	ref, err := name.NewTag(registry+"/demo/hello:"+tag, name.Insecure)
	if err != nil {
		return err
	}
	index, err := helloIndex(version)
	if err != nil {
		return err
	}
	return remote.WriteIndex(ref, index)
}

// helloIndex returns an image index for two platforms.
func helloIndex(version string) (v1.ImageIndex, error) {
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, arch := range []string{"amd64", "arm64"} {
		image, err := helloImage(version, arch)
		if err != nil {
			return nil, err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{
			Add:      image,
			Platform: &v1.Platform{OS: "linux", Architecture: arch},
		})
	}
	return index, nil
}

// helloImage returns an image with one text file.
func helloImage(version, arch string) (v1.Image, error) {
	archive, err := tarOf("README", []byte("This image came through a download gateway, and its pull was counted.\n"))
	if err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(archive)), nil
	}, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err := mutate.Append(base, mutate.Addendum{
		Layer:   layer,
		History: v1.History{Created: v1.Time{Time: released}, CreatedBy: "scripts/demo"},
	})
	if err != nil {
		return nil, err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture, config.Created = "linux", arch, v1.Time{Time: released}
	config.Config.Labels = map[string]string{
		"org.opencontainers.image.title":   "hello",
		"org.opencontainers.image.version": version,
	}
	if image, err = mutate.ConfigFile(image, config); err != nil {
		return nil, fmt.Errorf("image for %s: %w", arch, err)
	}
	return image, nil
}
