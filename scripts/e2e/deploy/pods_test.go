package deploy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const threeNodes = "{replicas: 3, clusterKeySecret: key}"

// newPodHosts returns hosts for pods. The name of the headless service resolves to all of them.
func newPodHosts(t *testing.T, count int) []*harness.Host {
	t.Helper()
	harness.Needs(t, "helm")
	address := func(i int) string { return fmt.Sprintf("10.77.0.%d", 10+i) }
	names := map[string]string{}
	for i := range count {
		names[fmt.Sprintf("pod%d gate-nodes", i)] = address(i)
	}

	network := harness.NewNetwork(t, names)
	hosts := make([]*harness.Host, count)
	for i := range hosts {
		hosts[i] = network.Host(fmt.Sprintf("pod%d", i), address(i))
	}
	return hosts
}

// startFirstPod starts the node of a new release. secret is a directory with its cluster key.
func startFirstPod(t *testing.T, host *harness.Host) (first *container, secret string) {
	t.Helper()
	first = render(t, "").nodes(t)[0]
	first.host, first.data = host, t.TempDir()
	first.start(t, "")
	first.awaitReady(t)

	key, err := first.command("key", "show")
	require.NoError(t, err)
	secret = t.TempDir()
	// as Kubernetes mounts it
	require.NoError(t, os.WriteFile(filepath.Join(secret, "cluster.key"), []byte(key), 0o440))
	return first, secret
}

// startThreePods follows the steps in the chart's NOTES.txt.
func startThreePods(t *testing.T, hosts []*harness.Host) (nodes []*container, secret string) {
	t.Helper()
	first, secret := startFirstPod(t, hosts[0])

	// Kubernetes starts the new pods together, and replaces the first when they are ready.
	nodes = render(t, threeNodes).nodes(t)
	for i, c := range nodes[1:] {
		c.host, c.data = hosts[1+i], t.TempDir()
		c.start(t, secret)
	}
	for _, c := range nodes[1:] {
		c.awaitReady(t)
	}
	first.process.Stop()
	nodes[0].host, nodes[0].data = first.host, first.data
	nodes[0].start(t, secret)

	for _, c := range nodes {
		c.awaitReady(t)
		c.awaitThreeNodes(t)
	}
	return nodes, secret
}

// awaitWaiting waits until the node has asked all other pods for admission in vain, and checks that it isn't ready.
func (c *container) awaitWaiting(t *testing.T) {
	t.Helper()
	harness.WaitFor(t, c.name+" to wait for admission", func() error {
		c.process.Alive()
		if log := c.process.Log.String(); !strings.Contains(log, "this node has not joined the cluster yet") {
			return errors.New(log)
		}
		return nil
	})
	if _, err := c.command("status", "--ready"); err == nil {
		t.Fatalf("%s is ready, so it has created a cluster of its own", c.name)
	}
}

func TestChartScalesFromOneNodeToThree(t *testing.T) {
	startThreePods(t, newPodHosts(t, 3))
}

func TestChartPodsWithoutDataCreateNoSecondCluster(t *testing.T) {
	hosts := newPodHosts(t, 3)
	first, secret := startFirstPod(t, hosts[0])
	first.process.Stop()

	nodes := render(t, threeNodes).nodes(t)
	for i, c := range nodes[1:] {
		c.host, c.data = hosts[1+i], t.TempDir()
		c.start(t, secret)
	}
	for _, c := range nodes[1:] {
		c.awaitWaiting(t)
	}

	nodes[0].host, nodes[0].data = first.host, first.data
	nodes[0].start(t, secret)
	for _, c := range nodes {
		c.awaitReady(t)
		c.awaitThreeNodes(t)
	}
}

func TestChartFirstPodWithoutItsVolumeBlocksNobody(t *testing.T) {
	harness.Long(t, "waits for a node to be declared dead")
	hosts := newPodHosts(t, 6)
	nodes, secret := startThreePods(t, hosts)
	nodes[0].awaitThreeVoters(t)
	for i, c := range nodes {
		c.process.Kill()
		c.host = hosts[3+i] // new pods have new addresses
	}

	nodes[0].data = t.TempDir()
	nodes[0].start(t, secret)
	nodes[0].awaitWaiting(t)
	for _, c := range nodes[1:] {
		c.start(t, secret)
	}
	for _, c := range nodes {
		c.awaitReady(t)
		c.awaitThreeNodes(t)
	}
}

func TestChartNodeStartsWithListsNumbersAndOff(t *testing.T) {
	c := render(t, `settings: {trusted-proxies: [10.0.0.0/8, 192.0.2.0/24], spool-max-bytes: 5000000000, events-per-source: 1000000, retention: 0,
  gateway-tls-listen: off, admin-tls-listen: off, dns-listen: off, acme-directory: off, public-counts: off, proxy-protocol: []}`).nodes(t)[0]
	c.host, c.data = newPodHosts(t, 1)[0], t.TempDir()
	c.start(t, "")
	c.awaitReady(t)
}
