package node

import (
	"errors"
	"net/http"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/node/config"
)

// By its own catalog, the node has nothing to do for any of these changes.
func TestNodeThatIsCutOffConfirmsNothing(t *testing.T) {
	t.Parallel()
	const file = `{organizations: [{name: acme, website: "https://old.example"}]}`
	first := startTestNode(t, noStore)
	first.apply(file)
	edge := startJoined(t, first, "edge", func(c *config.Config) { c.Voter = "never" })
	browser := edge.operator()
	require.NoError(t, first.Stop())
	testwait.For(t, "the node to miss its leader", func() error {
		if edge.cluster.Leaderless() == nil {
			return errors.New("it still knows one")
		}
		return nil
	})

	var requests sync.WaitGroup
	for _, r := range []struct{ method, path, body string }{
		{"POST", "/v1/apply?name=c.yaml", file},
		{"POST", "/v1/apply?name=c.yaml&dry_run=true", file},
		{"PATCH", "/v2/organizations/acme", `{"website": "https://old.example"}`},
		{"DELETE", "/v1/tokens/unknown", ""},
		{"PUT", "/v1/address", `{"local": true}`},
		{"POST", "/v1/cluster/remove", `{"node": "unknown"}`},
	} {
		requests.Go(func() {
			text, err := edge.call(r.method, r.path, r.body)
			assert.ErrorContains(t, err, "503", "%s %s; body: %s", r.method, r.path, text)
			assert.ErrorContains(t, err, "catalog is up to date", "%s %s", r.method, r.path)
		})
	}
	defer requests.Wait()
	browser.submit(edge, "/account/tokens/end", "id", "unknown").expect(t, http.StatusServiceUnavailable, "be changed right now")

	// These need no leader.
	edge.must("GET", "/v2/organizations/acme", "")
	edge.must("POST", "/v1/cluster/drain", `{}`)
	browser.submit(edge, "/cluster/edge/drain", "on", "no").expect(t, http.StatusSeeOther, "")
}
