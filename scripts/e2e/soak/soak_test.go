package soak

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

var (
	duration = flag.Duration("duration", 0, "duration of the test; 0: skip it")
	every    = flag.Duration("every", time.Minute, "interval between faults")
	rate     = flag.Float64("rate", 0, "requests per second to all nodes together; 0: half of what they can handle, up to 2000")
	seed     = flag.Uint64("seed", 0, "random seed of the faults; 0: choose one and log it")
	curves   = flag.String("curves", "", "write the nodes' metrics to this file, as CSV")
)

func TestMain(m *testing.M) { os.Exit(harness.MainInSandbox(m)) }

// testCluster is a cluster with one node in each of three regions, two origins and a registry.
type testCluster struct {
	t        *testing.T
	wan      *harness.WAN
	nodes    []*node // the first one is never restarted
	origin   *testServer
	registry *testServer
}

type node struct {
	*harness.Node
	name, region string
	address      string
}

// maxRate limits the default for -rate, as one node has its disk in memory.
const maxRate = 2000

const adminToken = "an-operator-of-the-soak-test"

func startCluster(t *testing.T) *testCluster {
	t.Helper()
	c := &testCluster{t: t, wan: harness.NewWAN(t, "eu", "us", "ap")}
	c.wan.SetPaths(harness.Path{Delay: 2 * time.Millisecond})
	key := ""
	for i, region := range []string{"eu", "us", "ap"} {
		name := region + "1"
		host := c.wan.Host(name, region, 11)
		dir := t.TempDir()
		if i == 2 {
			// Space for the events at maxRate and everything else.
			dir = harness.SmallDisk(t, fmt.Sprintf("%dm", 1500+int64(duration.Seconds())/2))
		}
		args := []string{
			"--name", name, "--region", region, "--analytics-memory", "128MB", "--log-level", "warn",
			"--gateway-listen", host.Address + ":8080", "--admin-listen", host.Address + ":8090", "--admin-insecure",
			"--gossip-listen", host.Address + ":7946", "--cluster-listen", host.Address + ":7947", "--nats-listen", host.Address + ":7948",
		}
		if i == 0 {
			key = filepath.Join(dir, "cluster.key")
		} else {
			args = append(args, "--join", c.nodes[0].address, "--cluster-key-file", key)
		}
		c.nodes = append(c.nodes, &node{
			name: name, region: region, address: host.Address,
			Node: harness.StartNodeWith(t, harness.NodeOptions{Dir: dir, Host: host, Args: args, Env: []string{"TALLYGATE_ADMIN_TOKEN=" + adminToken}}),
		})
	}
	c.awaitHealthy()
	// The test process has the address of the region's bridge.
	c.origin = startServer(t, "10.1.0.1:9000", serveFiles)
	startServer(t, "10.1.0.1:9001", serveFiles)
	c.registry = startServer(t, "10.1.0.1:9002", serveRegistry)
	c.nodes[0].Apply(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: telemetry, type: event, domains: [get.acme.test], incoming_path: /events}
  - {owner: acme, name: app, type: docker, domains: [get.acme.test], backend_registry: "10.1.0.1:9002", repository_name: acme/app, plain_http: true}
  - owner: acme
    name: rocket
    type: file
    domains: [get.acme.test]
    routes: [{incoming_path: "/dl/{version}.tgz", outgoing_url: "http://10.1.0.1:9000/{version}", failover_origins: ["http://10.1.0.1:9001/{version}"]}]
`)
	return c
}

// awaitHealthy waits until every node is ready and reports all others as alive.
func (c *testCluster) awaitHealthy() {
	c.t.Helper()
	for _, n := range c.nodes {
		harness.WaitFor(c.t, n.name+" to be ready and to report all nodes", func() error {
			if status, body, err := n.admin("/readyz"); err != nil || status != 200 {
				return fmt.Errorf("%d %s %w", status, body, err)
			}
			alive, err := n.alive()
			if err == nil && alive != len(c.nodes) {
				err = fmt.Errorf("%d nodes are alive", alive)
			}
			return err
		})
	}
}

// TestSoak is the soak test. At least one of the three nodes must respond to each download, as
// clients can retry with another address.
func TestSoak(t *testing.T) {
	if *duration == 0 {
		t.Skip("runs in make soak: it takes 30 minutes")
	}
	if *seed == 0 {
		*seed = rand.Uint64()
	}
	t.Logf("-seed %d repeats the faults", *seed)
	r := rand.New(rand.NewPCG(*seed, 0))
	c := startCluster(t)
	monitor := c.startMonitor(*curves)
	time.Sleep(10 * time.Second) // until the nodes are idle
	idle := monitor.latest(c.nodes[0])

	if *rate == 0 {
		full := c.startLoad(0)
		time.Sleep(10 * time.Second)
		full.end()
		*rate = min(float64(full.successful())/10/2, maxRate)
	}
	load := c.startLoad(*rate)
	start := time.Now()
	var order []int
	for next := start.Add(*every); next.Before(start.Add(*duration)); next = next.Add(*every) {
		time.Sleep(time.Until(next))
		if len(order) == 0 {
			order = r.Perm(len(faults))
		}
		f := faults[order[0]]
		order = order[1:]
		at := time.Now()
		f.do(c, r)
		c.awaitHealthy()
		t.Logf("%v: %s; recovered after %v", at.Sub(start).Round(time.Second), f.name, time.Since(at).Round(100*time.Millisecond))
	}
	time.Sleep(time.Until(start.Add(*duration)))
	load.end()
	t.Logf("target %.0f requests per second; %s", *rate, load)
	if load.failedDownloads.Load() > 0 {
		t.Errorf("%d downloads failed on every node: %s", load.failedDownloads.Load(), load.first())
	}
	for _, n := range c.nodes {
		load.check(t, n)
	}
	monitor.checkGrowth(t, c.nodes[0], start, idle)
}
