package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// adminToken is the operator's token on every node.
const adminToken = "an-operator-of-the-test-cluster"

// testCluster is a cluster of real processes in several regions.
type testCluster struct {
	t     *testing.T
	wan   *harness.WAN
	key   string // path of the cluster key
	nodes []*member
}

// member is a node of the cluster.
type member struct {
	*harness.Node
	host   *harness.Host
	name   string
	region string
	http   *http.Client // reuses connections, doesn't follow redirects
}

// nodeSpec is the name and region of a node to start.
type nodeSpec struct{ name, region string }

var fiveNodes = []nodeSpec{{"eu1", "eu"}, {"eu2", "eu"}, {"us1", "us"}, {"us2", "us"}, {"ap1", "ap"}}

// startCluster starts the first node and joins the others to it. It doesn't wait until all nodes
// know each other.
func startCluster(t *testing.T, specs []nodeSpec, args ...string) *testCluster {
	t.Helper()
	c := newCluster(t, specs)
	for i, spec := range specs {
		c.startNode(i, spec, args...)
	}
	return c
}

// newCluster creates the regions' networks, without nodes.
func newCluster(t *testing.T, specs []nodeSpec) *testCluster {
	t.Helper()
	var regions []string
	seen := map[string]bool{}
	for _, spec := range specs {
		if !seen[spec.region] {
			seen[spec.region] = true
			regions = append(regions, spec.region)
		}
	}
	return &testCluster{t: t, wan: harness.NewWAN(t, regions...)}
}

// startNode starts a node and waits until it responds on its socket. i must be unique in the
// cluster.
func (c *testCluster) startNode(i int, spec nodeSpec, args ...string) *member {
	c.t.Helper()
	m := c.newMember(i, spec)
	m.Node = harness.StartNodeWith(c.t, c.nodeOptions(m, spec, args...))
	c.nodes = append(c.nodes, m)
	return m
}

// newMember creates the host of a node, without starting the node.
func (c *testCluster) newMember(i int, spec nodeSpec) *member {
	c.t.Helper()
	return &member{
		name: spec.name, region: spec.region, host: c.wan.Host(spec.name, spec.region, byte(11+i)),
		http: &http.Client{
			Timeout:       harness.Patience,
			Transport:     &http.Transport{MaxIdleConnsPerHost: 64},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// nodeOptions returns the options of a node. All nodes but the first join the first.
func (c *testCluster) nodeOptions(m *member, spec nodeSpec, args ...string) harness.NodeOptions {
	dir := c.t.TempDir()
	called := *m
	called.name, called.region = spec.name, spec.region
	own := called.listenArgs()
	if len(c.nodes) == 0 {
		c.key = filepath.Join(dir, "cluster.key")
	} else {
		own = append(own, "--join", c.nodes[0].host.Address, "--cluster-key-file", c.key)
	}
	return harness.NodeOptions{
		Dir: dir, Host: m.host, Args: append(own, args...), Env: []string{"TALLYGATE_ADMIN_TOKEN=" + adminToken},
	}
}

// listenArgs returns the arguments for the node's name, region and addresses.
func (m *member) listenArgs() []string {
	address := m.host.Address
	return []string{
		"--name", m.name, "--region", m.region,
		"--log-format", "json", "--gateway-listen", address + ":8080", "--admin-listen", address + ":8090", "--admin-insecure",
		"--gossip-listen", address + ":7946", "--cluster-listen", address + ":7947", "--nats-listen", address + ":7948",
	}
}

// memberInfo is a member as reported by another one.
type memberInfo struct {
	Name           string `json:"name"`
	ID             string `json:"id"`
	Region         string `json:"region"`
	Role           string `json:"role"`
	State          string `json:"state"`
	CatalogVersion uint64 `json:"catalog_version"`
	Events         string `json:"events"` // complete or incomplete
}

func (m *member) members() ([]memberInfo, error) {
	var cluster struct{ Members []memberInfo }
	err := m.Call(http.MethodGet, "/v1/cluster", nil, &cluster)
	return cluster.Members, err
}

// awaitMembers waits until every running node reports this many alive members, one leader, and this
// many voters including the leader.
func (c *testCluster) awaitMembers(alive, voters int) {
	c.t.Helper()
	for _, m := range c.running() {
		harness.WaitFor(c.t, fmt.Sprintf("%s to report %d alive members and %d voters", m.name, alive, voters), func() error {
			all, err := m.members()
			if err != nil {
				return err
			}
			var up, lead, vote int
			for _, s := range all {
				if s.State != "alive" {
					continue
				}
				up++
				switch s.Role {
				case "leader":
					lead++
					vote++
				case "voter":
					vote++
				}
			}
			if up != alive || lead != 1 || vote != voters {
				return fmt.Errorf("got %d alive, %d leaders and %d voters, want %d, 1 and %d: %+v", up, lead, vote, alive, voters, all)
			}
			return nil
		})
	}
}

// awaitDead waits until every running node reports a member as dead.
func (c *testCluster) awaitDead(name string) {
	c.t.Helper()
	for _, m := range c.running() {
		harness.WaitFor(c.t, m.name+" to report "+name+" as dead", func() error {
			all, err := m.members()
			for _, s := range all {
				if s.Name == name && s.State == "dead" {
					return nil
				}
			}
			return fmt.Errorf("%+v, %w", all, err)
		})
	}
}

func (c *testCluster) running() []*member {
	var up []*member
	for _, m := range c.nodes {
		if m.Running() {
			up = append(up, m)
		}
	}
	return up
}

// leader waits for a node that reports itself as the leader, and returns it.
func (c *testCluster) leader() *member {
	c.t.Helper()
	var leader *member
	harness.WaitFor(c.t, "a leader", func() error {
		for _, m := range c.running() {
			status, err := m.status()
			if err == nil && status.Raft.State == "leader" {
				leader = m
				return nil
			}
		}
		return errors.New("no node is the leader")
	})
	return leader
}

// nodeStatus is the part of a node's status that the tests use.
type nodeStatus struct {
	Ready bool
	Raft  struct {
		State        string
		AppliedIndex uint64 `json:"applied_index"`
	}

	Catalog struct {
		Version uint64
		Digest  string
	}
}

func (m *member) status() (*nodeStatus, error) {
	body, err := m.api(context.Background(), http.MethodGet, "/v1/status", "")
	if err != nil {
		return nil, err
	}
	s := new(nodeStatus)
	return s, json.Unmarshal(body, s)
}

// api sends a request to the admin listener, as the operator, and returns the response body.
func (m *member) api(ctx context.Context, method, path, body string) ([]byte, error) {
	data, _, err := m.do(ctx, method, path, body)
	return data, err
}

// do is [member.api] that also returns the response headers.
func (m *member) do(ctx context.Context, method, path, body string) ([]byte, http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+m.host.Address+":8090"+path, strings.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Authorization", "Bearer "+adminToken)
	resp, err := m.http.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s on %s: %s: %s", method, path, m.name, resp.Status, bytes.TrimSpace(data))
	}
	return data, resp.Header, err
}

// write makes package p redirect to a value, and returns the resulting catalog version.
func (m *member) write(ctx context.Context, p, value string) (version uint64, err error) {
	_, header, err := m.do(ctx, http.MethodPost, "/v1/apply", packageYAML(p, value))
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(header.Get("X-Catalog-Version"), 10, 64)
}

func packageYAML(p, value string) string {
	return fmt.Sprintf(`
packages:
  - owner: acme
    name: %[1]s
    type: file
    domains: [get.acme.test]
    routes: [{incoming_path: "/%[1]s/{version}", outgoing_url: "http://origin.acme.test/%[2]s/{version}"}]
`, p, value)
}

// createOrganization creates the owner of the packages that [member.write] changes.
func (m *member) createOrganization(t *testing.T) {
	t.Helper()
	_, err := m.api(context.Background(), http.MethodPost, "/v1/apply", "organizations: [{name: acme}]\n")
	require.NoError(t, err)
}

// location returns where the node redirects a download of package p, or an empty string if it
// responds with 404.
func (m *member) location(ctx context.Context, p string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.host.Address+":8080/"+p+"/1", nil)
	if err != nil {
		return "", err
	}
	req.Host = "get.acme.test"
	resp, err := m.http.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return "", err
	}
	switch resp.StatusCode {
	case http.StatusFound, http.StatusNotFound:
		return resp.Header.Get("Location"), nil
	}
	return "", fmt.Errorf("%s on %s: %s", p, m.name, resp.Status)
}

// awaitRedirect waits until the node redirects package p to a value.
func (m *member) awaitRedirect(ctx context.Context, p, value string) error {
	ctx, cancel := context.WithTimeout(ctx, harness.Patience)
	defer cancel()
	want := "http://origin.acme.test/" + value + "/1"
	for {
		got, err := m.location(ctx, p)
		if err == nil && got == want {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s redirects to %q, want %q: %w", m.name, got, want, context.Cause(ctx))
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// awaitEqualCatalogs waits until all running nodes have the same catalog.
func (c *testCluster) awaitEqualCatalogs() {
	c.t.Helper()
	harness.WaitFor(c.t, "equal catalogs", func() error {
		digests := map[string][]string{}
		for _, m := range c.running() {
			s, err := m.status()
			if err != nil {
				return err
			}
			key := fmt.Sprintf("%d %.8s", s.Catalog.Version, s.Catalog.Digest)
			digests[key] = append(digests[key], m.name)
		}
		if len(digests) != 1 {
			return fmt.Errorf("%v", digests)
		}
		return nil
	})
}

// report logs a measured figure. It also appends it to the file named by TALLYGATE_FIGURES, if set.
func report(t *testing.T, format string, args ...any) {
	t.Helper()
	line := fmt.Sprintf(format, args...)
	t.Log(line)
	if path := os.Getenv("TALLYGATE_FIGURES"); path != "" {
		f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
		require.NoError(t, err)
		fmt.Fprintf(f, "%s: %s\n", t.Name(), line)
		f.Close()
	}
}
