package tour

import (
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// clusterStatus is the cluster as one node sees it.
type clusterStatus struct {
	Leader  string
	Members []struct{ Name, Role, Gossip, Events string }
}

func TestThreeNodesSurviveTheLossOfTheirLeader(t *testing.T) {
	t.Parallel()
	catalog := startOrigins(t)
	first := harness.StartNode(t, "--name", "a")
	first.Apply(catalog)

	nodes := map[string]*harness.Node{"a": first}
	seed := awaitVoters(t, nodes).Members[0].Gossip
	for _, name := range []string{"b", "c"} {
		nodes[name] = harness.StartNode(t, "--name", name, "--join", seed, "--cluster-key-file", filepath.Join(first.Dir, "cluster.key"))
	}
	leader := awaitVoters(t, nodes).Leader

	downloadFile(t, nodes[leader], "1.0.0")
	for _, n := range nodes {
		awaitDownloads(t, n, "archive 1.0.0")
	}

	nodes[leader].Kill()
	delete(nodes, leader)

	// Downloads don't wait for the election.
	for name, n := range nodes {
		downloadFile(t, n, "1.1.0-"+name)
	}
	want := []string{"archive 1.0.0"}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		want = append(want, "archive 1.1.0-"+name)
	}
	for _, n := range nodes {
		awaitDownloads(t, n, want...)
	}

	// The new leader accepts a change, and both nodes serve it.
	leader = awaitVoters(t, nodes).Leader
	nodes[leader].Apply(strings.Replace(catalog, "/releases/", "/moved/", 1))
	for name, n := range nodes {
		harness.WaitFor(t, name+" to serve the change", func() error {
			location := n.Get(http.MethodHead, "localhost", "/dl/1.2.0/linux.tgz").Header.Get("Location")
			if !strings.HasSuffix(location, "/moved/1.2.0/linux.tgz") {
				return fmt.Errorf("it redirects to %q", location)
			}
			return nil
		})
	}
}

// awaitVoters waits until each node reports that one of the nodes leads, and that all of them vote and have all events.
func awaitVoters(t *testing.T, nodes map[string]*harness.Node) (status clusterStatus) {
	t.Helper()
	for name, n := range nodes {
		harness.WaitFor(t, name+" to report the voters and their leader", func() error {
			status = clusterStatus{}
			if err := n.Call(http.MethodGet, "/v1/cluster", nil, &status); err != nil {
				return err
			}

			ready := 0
			for _, m := range status.Members {
				votes := m.Role == "leader" || m.Role == "voter"
				if nodes[m.Name] != nil && votes && m.Events == "complete" {
					ready++
				}
			}
			if ready < len(nodes) || nodes[status.Leader] == nil {
				return fmt.Errorf("got %+v", status)
			}
			return nil
		})
	}
	return status
}
