package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestUnauthorizedNodesAreRefused tries to join without the right key and to act with the rights of
// another role.
func TestUnauthorizedNodesAreRefused(t *testing.T) {
	c := newCluster(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}})
	first := c.startNode(0, nodeSpec{"eu1", "eu"})
	c.startNode(1, nodeSpec{"us1", "us"})
	edge := c.startNode(2, nodeSpec{"ap1", "ap"}, "--voter", "never")
	c.awaitMembers(3, 1)
	first.createOrganization(t)
	ctx := context.Background()
	c.awaitEqualCatalogs()
	_, err := edge.write(ctx, "steady", "before")
	require.NoError(t, err)

	otherCluster := harness.StartNodeWith(t, harness.NodeOptions{Host: c.newMember(3, nodeSpec{"alien", "eu"}).host})
	otherKey := filepath.Join(otherCluster.Dir, "cluster.key")
	host := c.newMember(4, nodeSpec{"new", "us"})
	for _, tt := range []struct {
		name   string
		node   nodeSpec
		change func(o *harness.NodeOptions)
		want   []string
	}{
		{
			"key of another cluster",
			nodeSpec{"new", "us"},
			func(o *harness.NodeOptions) { o.Args = append(o.Args, "--cluster-key-file", otherKey) },
			[]string{"another cluster", "--cluster-key-file"},
		},
		{
			"no key",
			nodeSpec{"new", "us"},
			func(o *harness.NodeOptions) {
				o.Args = append(o.Args, "--cluster-key-file", filepath.Join(o.Dir, "cluster.key"))
			},
			[]string{"cluster.key", "any member"},
		},
		{"name in use", nodeSpec{"us1", "us"}, func(*harness.NodeOptions) {}, []string{"us1", "choose another --name"}},
		{
			"data directory of another cluster",
			nodeSpec{"new", "us"},
			func(o *harness.NodeOptions) {
				otherCluster.Stop()
				o.Dir = otherCluster.Dir
			},
			[]string{"belongs to cluster", "--data-dir"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := c.nodeOptions(host, tt.node)
			tt.change(&o)
			output := harness.ExpectRefusal(t, o)
			for _, want := range tt.want {
				if !strings.Contains(output, want) {
					t.Errorf("output lacks %q:\n%s", want, output)
				}
			}
		})
	}

	t.Run("edge node can't act as a voter", func(t *testing.T) { checkEdgePermissions(t, first, edge) })

	t.Run("removed node exits and can't return", func(t *testing.T) {
		removed := c.nodes[1]
		first.Run("remove", "us1")
		removed.AwaitExit(1)
		log := removed.Log()
		assert.Contains(t, log, "was permanently removed", "the log must give the reason")
		assert.Contains(t, log, "empty --data-dir", "the log must give the remedy")

		if output := harness.ExpectRefusal(t, removed.Options()); !strings.Contains(output, "was permanently removed") {
			t.Errorf("the removed node returned, and wasn't refused:\n%s", output)
		}
		// Its certificate is no longer accepted.
		for _, protocol := range []string{"h2", "tallygate-raft/1"} {
			if answer, err := callWithKeysOf(removed.Dir, first.host.Address, protocol, "/v1/report"); err == nil {
				t.Errorf("the removed node got a response over %s: %s", protocol, answer)
			}
		}
		// With an empty directory it joins as a new node, even with the same name.
		fresh := c.nodeOptions(removed, nodeSpec{"us1", "us"})
		removed.ChangeOptions(func(o *harness.NodeOptions) { o.Dir = fresh.Dir })
		removed.Dir = fresh.Dir
		removed.Start()
		c.awaitMembers(3, 1)
	})

	c.awaitEqualCatalogs()
	for _, m := range c.nodes {
		within, cancel := context.WithTimeout(ctx, harness.Patience)
		assert.NoError(t, m.awaitRedirect(within, "steady", "before"))
		cancel()
	}
}

// checkEdgePermissions checks what an attacker could do with the files of an edge node.
func checkEdgePermissions(t *testing.T, leader, edge *member) {
	for _, name := range []string{"keys/authority.key", "raft"} {
		if _, err := os.Stat(filepath.Join(edge.Dir, name)); err == nil {
			t.Errorf("%s is on a non-voter", name)
		}
	}
	if answer, err := callWithKeysOf(edge.Dir, leader.host.Address, "h2", "/v1/report"); err != nil {
		t.Errorf("request of a member: %v (%s)", err, answer)
	}
	if answer, err := callWithKeysOf(edge.Dir, leader.host.Address, "tallygate-raft/1", ""); err == nil {
		t.Errorf("raft accepted a connection from an edge node: %s", answer)
	}
	for _, path := range []string{"/v1/voter/promote", "/v1/voter/demote", "/v1/key/authority"} {
		answer, err := callWithKeysOf(edge.Dir, leader.host.Address, "h2", path)
		assert.Error(t, err, "%s from an edge node", path)
		assert.Contains(t, string(answer), "not a voter", "%s from an edge node: answer", path)
	}
}

// callWithKeysOf sends a request to a node's cluster port, with the key and the certificate from a
// data directory. With an empty path it only connects.
func callWithKeysOf(dir, address, protocol, path string) ([]byte, error) {
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "keys", "node.crt"), filepath.Join(dir, "keys", "node.key"))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true, // an attacker accepts any server
		NextProtos: []string{protocol}, ServerName: "node.tallygate.internal", MinVersion: tls.VersionTLS13,
	}
	if path == "" || protocol != "h2" {
		conn, err := tls.Dial("tcp", address+":7947", config)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		// In TLS 1.3, a client sees a rejected certificate only when it reads. Raft doesn't respond
		// to an incomplete request, so a timeout means that the connection was accepted.
		if err := conn.SetReadDeadline(time.Now().Add(harness.Patience)); err != nil {
			return nil, err
		}
		_, err = conn.Read(make([]byte, 1))
		if os.IsTimeout(err) {
			return []byte("connection accepted"), nil
		}
		return nil, err
	}
	transport := &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, Timeout: harness.Patience}
	resp, err := client.Post("https://"+address+":7947"+path, "application/cbor", bytes.NewReader([]byte{0xa0})) // {}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s", resp.Status)
	}
	return answer, err
}
