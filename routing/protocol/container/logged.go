package container

import (
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// Logged is a request to the registry API, from another server's access log.
type Logged struct {
	Repository string // empty for paths without one, such as /v2/
	Type       string // the event type; empty if the request isn't recorded, as for a list of tags
	Reference  string
	ByDigest   bool
}

// ParseLogged parses the escaped path of a logged request.
func ParseLogged(path string) (l Logged, ok bool) {
	t, err := parsePath(path)
	l = Logged{Repository: t.name, Reference: t.reference, ByDigest: t.byDigest()}

	switch t.kind {
	case manifest:
		l.Type = event.ManifestFetch
	case blob:
		l.Type = event.BlobFetch
	}
	return l, err == nil
}

// RequestPackage queues the creation of a package for an image of a collection, as the image's first pull would. It doesn't wait.
func (h *Handler) RequestPackage(collection *catalog.Collection, repository string) {
	h.firstPulls.offer(collection, repository)
}
