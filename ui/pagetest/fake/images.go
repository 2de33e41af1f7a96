package fake

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/tools/imagemove"
)

// Images fakes both the contents of registries and the statistics of pulls.
type Images struct {
	Digests map[string]map[string]string // by location and tag
	Pulls   map[string][]report.Pulled   // by package ID
	Fail    error                        // of Pulled

	mu    sync.Mutex   // guards Asked while pages are served
	Asked report.Query // the last one
}

// AskDigest implements imagemove.Registries.
func (f *Images) AskDigest(_ context.Context, image *catalog.Image, _, reference string) (container.Head, error) {
	if digest := f.Digests[imagemove.Location(image)][reference]; digest != "" {
		return container.Head{Digest: digest, Single: true}, nil
	}
	return container.Head{}, container.ErrMissing
}

// AskPlatforms implements imagemove.Registries. No image has an index.
func (f *Images) AskPlatforms(context.Context, *catalog.Image, string, string) ([]string, error) {
	return nil, nil
}

// AskTags implements imagemove.Registries.
func (f *Images) AskTags(_ context.Context, image *catalog.Image, _ string) ([]string, error) {
	return slices.Sorted(maps.Keys(f.Digests[imagemove.Location(image)])), nil
}

// readPulled answers [report.Client.Pulled].
func (f *Images) readPulled(_ context.Context, q report.Query, _ report.LimitArgs) (map[string][]report.Pulled, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Asked = q
	return f.Pulls, f.Fail
}
