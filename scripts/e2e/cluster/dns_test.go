package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// networks maps clients' networks to their countries.
var networks = map[string]string{"203.0.113.0/24": "FR", "198.51.100.0/24": "CA", "192.0.2.0/24": "JP"}

// dig queries the node's name server from the node's own host.
func (m *member) dig(args ...string) (string, error) {
	out, err := m.host.Try(nil, append([]string{"dig", "@" + m.host.Address, "+norecurse", "+tries=1", "+time=2"}, args...)...)
	return strings.TrimSpace(out), err
}

// TestDNSReturnsTheNearestHealthyRegion queries the name servers of three regions for clients all
// over the world, while regions fail and return.
func TestDNSReturnsTheNearestHealthyRegion(t *testing.T) {
	harness.Long(t, "waits for several failures to be detected")
	harness.Needs(t, "dig")
	c := startCluster(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}},
		"--dns-listen", ":53", "--base-domain", "gw.example.org", "--dns-regions", "eu=DE,us=US,ap=SG", "--geo-country", harness.CountryDatabase(t, networks), "--no-analytics")
	c.awaitMembers(3, 3)
	c.nodes[0].createOrganization(t)
	eu, us, ap := c.nodes[0], c.nodes[1], c.nodes[2]

	// expect waits until all running nodes return these addresses for clients of the networks.
	expect := func(what string, want map[string]*member) time.Duration {
		t.Helper()
		start := time.Now()
		for _, asked := range c.running() {
			for _, network := range slices.Sorted(maps.Keys(want)) {
				harness.WaitFor(t, fmt.Sprintf("%s: name server of %s to send clients in %s to %s", what, asked.name, networks[network], want[network].name), func() error {
					got, err := asked.dig("acme.docker.gw.example.org", "+short", "+subnet="+network)
					if err == nil && got != want[network].host.Address {
						err = fmt.Errorf("got %q", got)
					}
					return err
				})
			}
		}
		return time.Since(start)
	}
	nearest := map[string]*member{"203.0.113.0/24": eu, "198.51.100.0/24": us, "192.0.2.0/24": ap}
	expect("all regions up", nearest)
	got, err := us.dig("acme.docker.gw.example.org", "+short")
	require.NoError(t, err, "resolver of unknown country")
	assert.Equal(t, us.host.Address, got, "a resolver of unknown country must get the address of the queried node")

	us.Kill()
	t.Logf("killed region removed after %s", expect("us killed", map[string]*member{"203.0.113.0/24": eu, "198.51.100.0/24": eu, "192.0.2.0/24": ap}))
	us.Start()
	expect("us restarted", nearest)

	ap.Pause()
	c.nodes = []*member{eu, us}
	t.Logf("hanging region removed after %s", expect("ap paused", map[string]*member{"203.0.113.0/24": eu, "192.0.2.0/24": eu}))
	ap.Resume()
	c.nodes = []*member{eu, us, ap}
	expect("ap resumed", nearest)

	c.wan.Isolate("us", true)
	c.nodes = []*member{eu, ap}
	t.Logf("isolated region removed after %s", expect("us isolated", map[string]*member{"198.51.100.0/24": eu, "192.0.2.0/24": ap}))
	c.nodes = []*member{us}
	expect("us isolated, queried from inside", map[string]*member{"203.0.113.0/24": us, "192.0.2.0/24": us})
	c.wan.Isolate("us", false)
	c.nodes = []*member{eu, us, ap}
	expect("us reconnected", nearest)

	eu.Run("drain")
	t.Logf("drained region removed after %s", expect("eu draining", map[string]*member{"203.0.113.0/24": us, "198.51.100.0/24": us, "192.0.2.0/24": ap}))

	for _, m := range c.nodes {
		for network := range networks {
			if address, _, _ := strings.Cut(network, "/"); strings.Contains(m.Log(), address) {
				t.Errorf("the log of %s has client addresses", m.name)
			}
		}
	}
}
