package container

import (
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/routing/event"
)

func TestOnlyFetchedIndexesAndTheirManifestsAreMarked(t *testing.T) {
	several := index(t)
	b, g := newImageGateway(t, several)
	b.pushDirect(t, "acme/app:single", image(t))

	for _, step := range []struct {
		name, method, reference string
		want                    event.ManifestKind
	}{
		{name: "the index by tag", method: http.MethodGet, reference: "1", want: event.ImageIndex},
		{name: "the index by digest", method: http.MethodGet, reference: digest(t, several), want: event.ImageIndex},
		{name: "HEAD of the index", method: http.MethodHead, reference: "1"},
		{name: "a platform", method: http.MethodGet, reference: childOf(t, several), want: event.PlatformManifest},
		{name: "HEAD of a platform", method: http.MethodHead, reference: childOf(t, several)},
		{name: "an image without an index", method: http.MethodGet, reference: "single"},
	} {
		text(t, g.do(t, step.method, "/v2/acme/app/manifests/"+step.reference, "Accept", anyManifest))

		if got := g.takeEvents()[0].Manifest; got != step.want {
			t.Errorf("%s: got %d, want %d", step.name, got, step.want)
		}
	}
}
