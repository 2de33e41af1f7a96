package domains

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestClaimsOfOneOwnerLeaveWorkersForOthers(t *testing.T) {
	v := newTestVerifier(t)
	var crowd []string
	for i := range 2 * workers {
		crowd = append(crowd, v.claim("mallory", fmt.Sprintf("d%d.dead.org", i)))
	}
	last := v.claim("acme", "get.acme.org")
	view := v.store.View()

	var q claimQueue
	q.replace(append(crowd, last))
	for _, want := range crowd[:ownerWorkers] {
		assert.Equal(t, want, q.start(view))
	}
	assert.Equal(t, last, q.start(view))
	assert.Empty(t, q.start(view), "the first owner has all its workers")

	q.finish(crowd[0])
	assert.Equal(t, crowd[ownerWorkers], q.start(view))
}
