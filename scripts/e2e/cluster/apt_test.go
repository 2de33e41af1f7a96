package cluster

import (
	"net/http/httptest"
	"net/http/httputil"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestAptWorksWhenTheLeaderIsKilled(t *testing.T) {
	harness.Long(t, "runs apt against a cluster")
	harness.Needs(t, "apt-get", "dpkg-deb", "curl")
	c := startCluster(t, fiveNodes[:3])
	c.awaitMembers(3, 3)
	g := harness.StartGitea(t, "10.1.0.1") // the region's bridge
	g.ReleaseDebs(t, "1.1", "xz")
	leader := c.leader()
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(m *member) bool { return m == leader })
	others[0].Apply(`
owner: acme
organizations: [{name: acme}]
packages:
  - {name: rocket, type: file, domains: [get.acme.test], apt: true, incoming_path: "/{version}/{file}", outgoing_url: "` + g.URL + `/acme/rocket/releases/download/v{version}/{file}"}
`)
	others[0].Run("apt-keys", "acme", "--new-spare", filepath.Join(t.TempDir(), "spare.asc"))
	through := func(m *member) string { // the domain has no address
		proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.Host = "http", m.host.Address+":8080", "get.acme.test"
		}, Transport: m.http.Transport})
		t.Cleanup(proxy.Close)
		return proxy.URL + "/apt/"
	}
	apt := harness.NewApt(t, strings.ReplaceAll(harness.AwaitText(t, through(others[0])+"acme.sources", ""), "http://get.acme.test/apt/", through(others[0])))
	signed := harness.AwaitText(t, through(leader)+"stable/InRelease", "")

	leader.Kill()
	apt.Await(t, "1.1")
	for _, m := range others {
		if got := harness.AwaitText(t, through(m)+"stable/InRelease", ""); got != signed {
			t.Errorf("%s serves another index:\n%s", m.name, got)
		}
	}
	g.ReleaseDebs(t, "1.2", "xz")
	for _, m := range others {
		m.StepClock(t, 6*time.Minute)
	}
	apt.Await(t, "1.2")
	for _, file := range []string{"rocket_1.1_arm64.deb", "rocket_1.2_arm64.deb"} {
		assert.Equal(t, 1, g.Requests(file), "the cluster's requests for %s", file)
	}
}
