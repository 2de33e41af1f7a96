package node

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAnImageOnDockerHubGetsAdviceAndBothOfItsNames(t *testing.T) {
	t.Parallel()
	n := startTestNode(t)
	apply := func(description string) string {
		return n.must(http.MethodPost, "/v1/apply?name=c.yaml", `
organizations: [{name: acme}]
packages: [{owner: acme, name: rocket, type: docker, domains: [get.acme.test], image: docker.io/library/rocket, short_description: `+description+`}]`)
	}

	const advice = "tallygate credential set --registry docker.io"
	assert.Contains(t, apply("new"), advice, "when the image is added")
	assert.NotContains(t, apply("changed"), advice, "when the image is changed")

	if page := n.operator().ask(n, http.MethodGet, "/packages/acme/docker/rocket?tab=settings", nil).text; !strings.Contains(page, "store a credential") {
		t.Error("its page has no advice")
	}

	n.catchUp(n)
	host := n.publisher.Table().Host("get.acme.test")
	short := host.Image("rocket")
	assert.NotNil(t, short, "image served as rocket")
	assert.Same(t, short, host.Image("library/rocket"), "image served as library/rocket")
}
