package e2e

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestDnfAndZypperInstallAndUpgrade(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("dnf and zypper need root")
	}

	for _, client := range []string{"dnf", "zypper"} {
		for _, builder := range []string{"rpmbuild", "nfpm"} {
			t.Run(client+" with "+builder, func(t *testing.T) {
				if client != "dnf" || builder != "rpmbuild" {
					harness.Long(t, "repeats a test with other tools")
				}
				harness.Needs(t, client, builder, "rpm", "curl")
				installAndUpgradeRPMs(t, client, builder)
			})
		}
	}
}

// rpmDomain is the address that clients know. It passes their requests to a node.
type rpmDomain struct {
	node   atomic.Pointer[harness.Node]
	forges atomic.Bool // changes repomd.xml
}

// start returns the URL of the repository.
func (d *rpmDomain) start(t *testing.T) string {
	server := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", d.node.Load().Gateway },
		ModifyResponse: func(resp *http.Response) error {
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if d.forges.Load() {
				body = bytes.Replace(body, []byte("</revision>\n"), []byte("0</revision>"), 1)
			}
			resp.Body = io.NopCloser(bytes.NewReader(body))
			return err
		},
	})
	t.Cleanup(server.Close)
	return strings.Replace(server.URL, "127.0.0.1", "localhost", 1) + "/rpm/"
}

// expectBuildAfterSystemUpgrade upgrades a system from Fedora 41, which gets no build, to 44, which gets that for 42.
func expectBuildAfterSystemUpgrade(t *testing.T, client, repository string) {
	t.Helper()
	system := harness.NewRPMSystem(t, client, repository, "fc/")
	system.Release = "41"
	require.NoError(t, system.Refresh())
	if out, err := system.Run("install", "rocket"); err == nil {
		t.Fatalf("Fedora 41 got the build for another distribution:\n%s", out)
	}

	system.Release = "44"
	if client == "dnf" {
		out, err := system.Run("--assumeno", "--refresh", "list", "rocket")
		require.NoError(t, err, "dnf must find the package without accepting the keys again:\n%s", out)
		require.NotContains(t, out, "Importing", "dnf must not import the keys again")
	}
	system.Expect(t, "install", "1.1-1.fc42")
}

func installAndUpgradeRPMs(t *testing.T, client, builder string) {
	g, dir := harness.StartGitea(t, "127.0.0.1"), t.TempDir()
	release := func(tag string) {
		version, files := strings.ReplaceAll(tag, "-", "~"), map[string][]byte{}
		for _, p := range []harness.RPM{
			{Name: "rocket", Version: version, Release: "1.el9", Requires: "fuel++ >= " + version},
			{Name: "rocket", Version: version, Release: "1.fc42"},
			{Name: "fuel++", Version: version, Release: "1"},
		} {
			files[p.FileName()] = p.Build(t, builder)
		}
		g.Release(tag, files)
	}
	release("1.1")
	release("2.0-rc1")

	listeners := clusterListeners(t)
	leader := harness.StartNode(t, listeners...)
	n := harness.StartNode(t, "--name", "second", "--join", listeners[1], "--cluster-key-file", filepath.Join(leader.Dir, "cluster.key"))
	leader.Apply(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: rocket, type: file, domains: [localhost], rpm: true, incoming_path: "/{version}/{file}", outgoing_url: "` + g.URL + `/acme/rocket/releases/download/v{version}/{file}"}
`)
	leader.Run("rpm-keys", "acme", "--new-spare", dir+"/spare.asc")

	var domain rpmDomain
	domain.node.Store(n)
	repository := domain.start(t)
	system, early := harness.NewRPMSystem(t, client, repository, "el/"), harness.NewRPMSystem(t, client, repository, "fc42/next/")
	n.Run("releases", "acme/rocket", "--refresh", "1.1")
	n.Run("releases", "acme/rocket", "--refresh", "2.0-rc1")

	system.Expect(t, "install", "1.1-1.el9")
	early.Expect(t, "install", "2.0~rc1-1.fc42")
	n.AwaitEvents()
	assert.Equal(t, 3, n.Count("SELECT count(*) FROM events"), "events of two installations")
	assert.Equal(t, 2, n.Count("SELECT count(*) FROM downloads"), "downloads of two installations")

	expectBuildAfterSystemUpgrade(t, client, repository)

	// The cluster is restored, and the spare key replaces the signing key. Clients keep their files.
	require.NoError(t, os.WriteFile(dir+"/passphrase", []byte("correct horse battery staple\n"), 0o600))
	leader.Run("backup", dir+"/backup", "--passphrase-file", dir+"/passphrase", "--catalog-only")
	n.Stop()
	leader.Stop()
	restored := &harness.Node{Dir: t.TempDir()}
	if out, err := restored.Try("restore", dir+"/backup", "--passphrase-file", dir+"/passphrase"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n = harness.StartNodeWith(t, harness.NodeOptions{Dir: restored.Dir})
	domain.node.Store(n)

	late := harness.NewRPMSystem(t, client, repository, "el9/")
	n.Run("rpm-keys", "acme", "--sign-with", dir+"/spare.asc", "--new-spare", dir+"/second.asc")
	release("1.2")
	n.Run("releases", "acme/rocket", "--refresh", "1.2")
	system.Expect(t, "update", "1.2-1.el9")

	domain.forges.Store(true)
	assert.ErrorContains(t, late.Refresh(), "ignature", "a changed index")
	domain.forges.Store(false)

	// A withdrawal stops the file at once, and then it leaves the index.
	require.NoError(t, late.Refresh())
	index := repository + "el9/stable/repodata/repomd.xml"
	before := harness.AwaitText(t, index, "")
	n.Run("withdraw", "acme", "rocket", "1.2", "--reason", "Broken", "--yes")
	if out, err := late.Run("install", "rocket"); err == nil {
		t.Fatalf("a withdrawn version was installed:\n%s", out)
	}
	harness.AwaitText(t, index, before)
	late.Expect(t, "install", "1.1-1.el9")
}
