package container

import (
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestChartsAreToldFromImagesByTheirManifests(t *testing.T) {
	for name, tt := range map[string]struct {
		pushed remote.Taggable
		want   Content
	}{
		"rocket":        {mutate.ConfigMediaType(mutate.MediaType(image(t), chartManifest), helmConfig), HelmChart},
		"helm-operator": {mutate.MediaType(image(t), chartManifest), Images},
		"chart-server":  {index(t), Images},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBackend(t)
			b.pushDirect(t, "acme/"+name+":1.0.0", tt.pushed)
			contents := newGateway(t, host()).NewContents()
			defer contents.Close(t.Context())

			p := &catalog.Package{Owner: "acme", Image: new(b.image("acme/" + name))}
			testwait.Until(t, "the content is known", func() bool { return contents.Of(p) != UnknownContent })
			assert.Equal(t, tt.want, contents.Of(p))
		})
	}
}
