package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/node/config"
)

// catalogAt returns a file package and an image that are both below a folder of a host.
func catalogAt(host, folder string) string {
	return fmt.Sprintf(`
owner: acme
organizations: [{name: acme}]
packages:
  - {name: rocket, type: file, domains: [get.acme.test], incoming_path: "/*", outgoing_url: "http://%[1]s/%[2]s/*"}
  - {name: app, type: docker, domains: [get.acme.test], public_name: app, backend_registry: "%[1]s", repository_name: %[2]s/app, plain_http: true}
`, host, folder)
}

func TestAMistypedDestinationIsNamedAndBecomesAProblem(t *testing.T) {
	t.Parallel()
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/typo/") {
			assert.NotContains(t, r.URL.Path, "personal", "path that only one client has requested")
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		fmt.Fprint(w, `{"schemaVersion":2}`)
	}))
	t.Cleanup(origin.Close)
	host := origin.Listener.Addr().String()

	n := startTestNode(t, behindProxy, func(c *config.Config) { c.CheckFiles = true })
	n.apply(catalogAt(host, "old"))
	n.get("get.acme.test", "/personal.tgz")
	for _, client := range []string{"192.0.2.1", "198.51.100.1"} {
		n.get("get.acme.test", "/linux.tgz", "X-Forwarded-For", client)
		n.get("get.acme.test", "/v2/app/manifests/1.2", "X-Forwarded-For", client)
	}
	n.awaitEvents(5)

	// A busy machine may run out of time, so the dry runs are repeated.
	dryRun := func() string { return n.must("POST", "/v1/apply?dry_run=true", catalogAt(host, "typo")) }
	awaitText(t, "lacks /linux.tgz", dryRun)
	awaitText(t, "lacks the tag 1.2", dryRun)

	n.apply(catalogAt(host, "typo"))
	awaitText(t, "has broken downloads of 2 packages", n.shows("/v1/health"))

	n.apply(catalogAt(host, "old"))
	awaitText(t, "false", func() string { return fmt.Sprint(strings.Contains(n.shows("/v1/health")(), "broken-destination")) })
}
