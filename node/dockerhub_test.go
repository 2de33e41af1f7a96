package node

import (
	"net/http"
	"strings"
	"testing"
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
	if added, changed := apply("new"), apply("changed"); !strings.Contains(added, advice) || strings.Contains(changed, advice) {
		t.Errorf("when it is added:\n%s\nwhen it is changed:\n%s", added, changed)
	}
	if page := n.operator().ask(n, http.MethodGet, "/packages/acme/docker/rocket?tab=settings", nil).text; !strings.Contains(page, "store a credential") {
		t.Error("its page has no advice")
	}

	n.catchUp(n)
	host := n.publisher.Table().Host("get.acme.test")
	if short := host.Image("rocket"); short == nil || host.Image("library/rocket") != short {
		t.Error("the image isn't served as both rocket and library/rocket")
	}
}
