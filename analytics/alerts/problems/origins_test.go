package problems

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestClientsReachTheOriginOfAPlatformWithoutTheGateway(t *testing.T) {
	p := &catalog.Package{Type: catalog.File, Routes: []catalog.Route{{
		OutgoingURL:  new("https://files.test/rocket.tgz"),
		PlatformURLs: map[string]string{"windows": "https://windows.test/rocket.zip"},
	}}}
	outages := []outage{{host: "windows.test", down: true}}

	assert.False(t, stranded(p, "windows.test", outages), "the package can't be served")
}
