package cluster

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// tooOld is a release that doesn't work with this version: 0.5.0. Its database and its catalog both need a conversion.
const tooOld = "d301c647"

// startReleased starts three nodes of a released commit, with the package rocket. Up to 0.9.0, their catalog has format 1.
func startReleased(t *testing.T, commit string) *testCluster {
	t.Helper()
	if !*long {
		t.Skip("runs in make chaos: it builds a released version")
	}
	harness.NeedsSandbox(t)

	specs := []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}}
	c := newCluster(t, specs)
	for i, spec := range specs {
		m := c.newMember(i, spec)
		options := c.nodeOptions(m, spec)
		options.Binary = harness.Released(t, commit)
		m.Node = harness.StartNodeWith(t, options)
		c.nodes = append(c.nodes, m)
	}
	c.awaitMembers(3, 3)

	c.nodes[0].createOrganization(t)
	c.nodes[0].Apply(packageYAML("rocket", "files"))
	for _, m := range c.nodes {
		require.NoError(t, m.awaitRedirect(context.Background(), "rocket", "files"))
	}
	return c
}

// startUpgraded starts three nodes of the previous release that were upgraded from an older one. Their catalog has the oldest format that
// the previous release writes, as in most real clusters, so this version has to raise it.
func startUpgraded(t *testing.T) *testCluster {
	t.Helper()
	c := startReleased(t, tooOld)
	for _, m := range c.nodes {
		m.Stop()
	}
	for _, m := range c.nodes {
		m.install(harness.Released(t, harness.PreviousRelease(t)))
		m.Start()
	}
	c.awaitMembers(3, 3)

	_, err := c.nodes[0].write(context.Background(), "glider", "files")
	require.NoError(t, err, "a change with the previous release")
	c.awaitEqualCatalogs()
	return c
}

// install sets the binary of a node's next start. It is this version if binary is empty.
func (m *member) install(binary string) {
	m.ChangeOptions(func(o *harness.NodeOptions) { o.Binary = binary })
}

// downloadOnEach requests a version of rocket from each running node.
func (c *testCluster) downloadOnEach(version string) {
	c.t.Helper()
	for _, m := range c.running() {
		require.NoError(c.t, downloadFrom(m.http, "http://"+m.host.Address+":8080/rocket/"+version), m.name)
	}
}

// awaitRequests waits until each running node has stored exactly that many requests for a version of rocket.
func (c *testCluster) awaitRequests(version string, want int64) {
	c.t.Helper()
	for _, m := range c.running() {
		harness.WaitFor(c.t, fmt.Sprintf("%d requests for version %s on %s", want, version, m.name), func() error {
			rows, err := m.TrySQL("select count(*)::VARCHAR as requests from events where version = '" + version + "'")
			if err == nil && rows[0]["requests"] != fmt.Sprint(want) {
				err = fmt.Errorf("got %v", rows)
			}
			return err
		})
	}
}

// withdrawOnEach withdraws a version of rocket through each running node, and waits until all refuse it.
func (c *testCluster) withdrawOnEach(prefix string) {
	c.t.Helper()
	for i, asked := range c.running() {
		version := fmt.Sprint(prefix, ".", i)
		c.downloadOnEach(version) // only a known version can be withdrawn
		c.awaitRequests(version, int64(len(c.running())))
		asked.Run("withdraw", "acme", "rocket", version, "--reason", "Stolen token", "--yes")

		for _, m := range c.running() {
			harness.WaitFor(c.t, m.name+" to refuse version "+version, func() error {
				if got := m.Get("GET", "get.acme.test", "/rocket/"+version).StatusCode; got != http.StatusGone {
					return fmt.Errorf("status %d", got)
				}
				return nil
			})
		}
	}
}

func TestRollingUpgradeFromThePreviousRelease(t *testing.T) {
	previous := harness.PreviousRelease(t)
	c := startUpgraded(t)

	l := startLoad(t, c.nodes, "rocket", true)
	for i, m := range c.nodes {
		m.Stop()
		m.install("")
		m.Start()
		c.awaitMembers(3, 3)

		for j, each := range c.nodes {
			_, err := each.write(context.Background(), fmt.Sprint("of", j), fmt.Sprint("v", i))
			require.NoError(t, err, "a change on %s with %d nodes upgraded", each.name, i+1)
		}
	}
	l.end(t)
	c.awaitEqualCatalogs()
	c.awaitRequests("1", l.served.Load()+3) // startReleased has tried each node

	// No change has needed the newest format, so there is still a way back.
	back := c.nodes[0]
	assert.NotContains(t, back.Log(), "data=catalog", "announcements of a conversion")
	back.Stop()
	back.install(harness.Released(t, previous))
	back.Start()
	c.awaitMembers(3, 3)
	report(t, "3 nodes of the previous release upgraded one by one under %d downloads: 0 failed, and each is stored once", l.served.Load())
}

// After their restarts, the other nodes know only from their disks which formats the dead member reads.
func TestDeadMemberOfThePreviousReleaseBlocksNoWithdrawal(t *testing.T) {
	c := startUpgraded(t)
	upgraded, old, dead := c.nodes[0], c.nodes[1], c.nodes[2]
	dead.Kill()
	old.Stop()
	upgraded.Stop()

	old.Start()
	upgraded.install("")
	upgraded.Start()
	c.leader()
	_, err := upgraded.write(context.Background(), "kite", "files")
	require.NoError(t, err, "the first change on the upgraded node")
	c.withdrawOnEach("1.1")

	old.Stop()
	old.install("")
	old.Start()
	c.leader()
	c.withdrawOnEach("2")

	dead.Start()
	c.awaitMembers(3, 3)
	c.withdrawOnEach("3")
}

func TestThisVersionRecoversAClusterOfThePreviousRelease(t *testing.T) {
	c := startReleased(t, harness.PreviousRelease(t))
	for _, m := range c.nodes {
		m.Stop()
	}

	survivor := c.nodes[0]
	survivor.install("")
	survivor.Run("recover", "--lost", "us1,ap1")
	survivor.Start()
	c.withdrawOnEach("2")
}

func TestOlderClusterStopsAllNodesToUpgrade(t *testing.T) {
	c := startReleased(t, tooOld)
	c.downloadOnEach("2")
	c.awaitRequests("2", 3)
	first, late := c.nodes[0], c.nodes[2]

	// A rolling upgrade is refused, and leaves the data to the old version.
	first.Stop()
	first.install("")
	output := harness.ExpectRefusal(t, first.Options())
	assert.Contains(t, output, "Stop all nodes")
	assert.NotContains(t, output, "converting")
	first.install(harness.Released(t, tooOld))
	first.Start()
	c.awaitMembers(3, 3)
	c.awaitRequests("2", 3)

	for _, m := range c.nodes {
		m.Stop()
	}
	for _, m := range c.nodes[:2] {
		m.install("")
		m.Start()
	}
	c.leader()
	c.withdrawOnEach("3")

	// The member that was forgotten is refused, and stops no other.
	assert.Contains(t, harness.ExpectRefusal(t, late.Options()), "upgrade")
	late.install("")
	late.Start()
	c.awaitMembers(3, 3)
	c.awaitEqualCatalogs()
	c.downloadOnEach("2")
	c.awaitRequests("2", 6)
}
