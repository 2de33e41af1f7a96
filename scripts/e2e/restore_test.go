package e2e

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestRestoreKeepsCredentialsAndCertificates restores a backup to a new cluster, without the data
// directory of the old one.
func TestRestoreKeepsCredentialsAndCertificates(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "docker-registry")
	g := newPrivateGateway(t)
	g.apply(t)
	g.storeCredential(t, harness.PullerPassword)
	token := strings.TrimSpace(g.Run("token", "create", "pulls", "--scopes", "read"))
	got, err := g.pull("stored:1.2", "x", token)
	require.NoError(t, err, "pull from the first cluster")
	require.Equal(t, g.digest, got, "pull from the first cluster")

	cert, key := g.authority.Issue("get.acme.test")
	g.Run("certificate", "set", "--domain", "get.acme.test", "--cert", cert, "--key", key)
	data, err := os.ReadFile(cert)
	require.NoError(t, err)
	block, _ := pem.Decode(data)
	serves := func(n *harness.Node) error {
		config := g.authority.ClientConfig()
		config.ServerName = "get.acme.test"
		conn, err := tls.Dial("tcp", n.GatewayTLS, config)
		if err != nil {
			return err
		}
		defer conn.Close()
		if got := conn.ConnectionState().PeerCertificates[0].Raw; string(got) != string(block.Bytes) {
			return errors.New("another certificate is served")
		}
		return nil
	}
	harness.WaitFor(t, "the certificate to be served", func() error { return serves(g.Node) })

	dir := t.TempDir()
	passphrase := filepath.Join(dir, "passphrase")
	require.NoError(t, os.WriteFile(passphrase, []byte("correct horse battery staple\n"), 0o600))
	file := filepath.Join(dir, "catalog.backup")
	g.Run("backup", file, "--passphrase-file", passphrase)
	backup, err := os.ReadFile(file)
	require.NoError(t, err)
	if strings.Contains(string(backup), harness.PullerPassword) {
		t.Error("the backup has an unencrypted password")
	}
	old := g.Dir
	g.Stop()
	require.NoError(t, os.Rename(old, old+".gone"))

	restored := &harness.Node{Dir: t.TempDir()}
	wrong := filepath.Join(dir, "wrong")
	require.NoError(t, os.WriteFile(wrong, []byte("not the passphrase\n"), 0o600))
	if out, err := restored.Try("restore", file, "--passphrase-file", wrong); err == nil {
		t.Errorf("restore with a wrong passphrase succeeded: %s", out)
	}
	if out, err := restored.Try("restore", file, "--passphrase-file", passphrase); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := restored.Try("restore", file, "--passphrase-file", passphrase); err == nil {
		t.Errorf("restore over existing data succeeded: %s", out)
	}
	own := clusterListeners(t)
	nodeCert, nodeKey := g.authority.Issue("localhost")
	g.Node = harness.StartNodeWith(t, harness.NodeOptions{Dir: restored.Dir, Args: append(own,
		"--gateway-tls-listen", "127.0.0.1:0", "--gateway-tls-cert", nodeCert, "--gateway-tls-key", nodeKey)})
	got, err = g.pull("stored:1.2", "x", token)
	require.NoError(t, err, "pull from the restored cluster")
	assert.Equal(t, g.digest, got, "pull from the restored cluster")

	harness.WaitFor(t, "the old certificate to be served", func() error { return serves(g.Node) })

	// Another node can join and serves the same.
	second := *g
	second.Node = harness.StartNode(t, append(clusterListeners(t), "--name", "second",
		"--gateway-tls-listen", "127.0.0.1:0", "--gateway-tls-cert", nodeCert, "--gateway-tls-key", nodeKey,
		"--join", own[1], "--cluster-key-file", filepath.Join(g.Dir, "cluster.key"))...)
	harness.WaitFor(t, "the second node to serve the certificate", func() error { return serves(second.Node) })
	got, err = second.pull("stored:1.2", "x", token)
	require.NoError(t, err, "pull from the second node")
	assert.Equal(t, g.digest, got, "pull from the second node")
}

// A client counts as one visitor before and after a restore.
func TestRestoreKeepsVisitorIDs(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	n.Apply(`
organizations: [{name: acme}]
packages: [{owner: acme, name: cli, type: file, domains: [get.acme.test], incoming_path: "/dl/{version}", outgoing_url: "https://origin.example/{version}"}]
`)
	download := func(n *harness.Node) {
		n.Get("GET", "get.acme.test", "/dl/1", "User-Agent", "same/1")
		n.AwaitEvents()
	}
	download(n)
	dir := t.TempDir()
	passphrase, file := filepath.Join(dir, "passphrase"), filepath.Join(dir, "catalog.backup")
	require.NoError(t, os.WriteFile(passphrase, []byte("correct horse battery staple\n"), 0o600))
	n.Run("backup", file, "--passphrase-file", passphrase)
	n.Stop()

	restored := &harness.Node{Dir: t.TempDir()}
	if out, err := restored.Try("restore", file, "--passphrase-file", passphrase); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	restored = harness.StartNodeWith(t, harness.NodeOptions{Dir: restored.Dir})
	download(restored)
	got := restored.SQL("SELECT count(*)::INTEGER AS downloads, count(DISTINCT origin_id)::INTEGER AS visitors FROM downloads")
	assert.Equal(t, []map[string]any{{"downloads": 2.0, "visitors": 1.0}}, got, "one client's downloads before and after the restore")
}
