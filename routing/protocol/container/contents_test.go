package container

import (
	"testing"
	"testing/synctest"

	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestChartsAreToldFromImagesByTheirManifests(t *testing.T) {
	chart, single := mutate.ConfigMediaType(mutate.MediaType(image(t), chartManifest), helmConfig), mutate.MediaType(image(t), chartManifest)
	type tags = map[string]remote.Taggable
	for name, tt := range map[string]struct {
		pushed tags
		want   Content
	}{
		"rocket":        {tags{"1.0.0": chart}, Content{IsKnown: true, IsChart: true}},
		"with-v":        {tags{"v1.9.0": chart, "v1.10.0": chart}, Content{IsKnown: true, IsChart: true, Version: "v1.10.0"}},
		"helm-operator": {tags{"1.0.0": single}, Content{IsKnown: true}},
		"chart-server":  {tags{"1.0.0": index(t)}, Content{IsKnown: true}},
		"both":          {tags{"1.0.0": single, "1.0.0-helm": chart}, Content{IsKnown: true}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBackend(t)
			for tag, pushed := range tt.pushed {
				b.pushDirect(t, "acme/"+name+":"+tag, pushed)
			}

			synctest.Test(t, func(t *testing.T) { // lookups have a rate limit
				contents := simulate(Options{}, b.open.ServeHTTP).NewContents()
				defer contents.Close(t.Context())

				p := &catalog.Package{Owner: "acme", Image: new(b.image("acme/" + name))}
				testwait.Until(t, "the content is known", func() bool { return contents.Of(p).IsKnown })
				assert.Equal(t, tt.want, contents.Of(p))
			})
		})
	}
}
