package acme

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestClientsDownloadOverHTTPS runs clients with the issuer's root certificate in the system's
// trust store and no TLS options.
func TestClientsDownloadOverHTTPS(t *testing.T) {
	harness.Long(t, "needs container clients")
	harness.Needs(t, "skopeo", "podman", "curl", "python3", "pip3", "unshare")
	if os.Geteuid() != 0 {
		t.Skip("needs root to replace the trust store and the hosts file")
	}
	const domain = "get.example.com"
	c := startCluster(t, defaultValidity, true, false)
	c.issuer.dns.pointTo(c.hosts[0])
	registry := harness.StartRegistry(t, harness.RegistryOptions{})
	digest := registry.Push(t, "acme/rocket", "1.2", harness.NewImage(t, harness.OCIFormat, "amd64"))
	index := harness.StartPackageIndex(t, "rocket", "1.2")
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.Path) }))
	defer origin.Close()
	c.nodes[0].Apply(fmt.Sprintf(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: image, type: docker, backend_registry: "%s", repository_name: acme/rocket, public_name: acme/rocket, plain_http: true, domains: [%[4]s]}
  - {owner: acme, name: rocket, type: python, repository_url: "%[2]s/simple/", plain_http: true, domains: [%[4]s]}
  - {owner: acme, name: files, type: file, domains: [%[4]s], routes: [{incoming_path: "/dl/{version}/{file}", outgoing_url: "%[3]s/releases/{version}/{file}"}]}
`, registry.Address, index.URL, origin.URL, domain))
	c.awaitCertificate(0, domain)

	// A short path, as podman creates sockets in it.
	dir, err := os.MkdirTemp("/run", "")
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	root, err := c.issuer.getManagement("/roots/0")
	require.NoError(t, err)
	trust, hosts := filepath.Join(dir, "root.pem"), filepath.Join(dir, "hosts")
	for path, text := range map[string]string{trust: string(root), hosts: c.hosts[0] + " " + domain + "\n127.0.0.1 localhost\n"} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	// pip doesn't use the system's trust store.
	t.Setenv("PIP_CERT", trust)
	const script = `mount --bind "$0" /etc/hosts && mount --bind "$1" /etc/ssl/certs/ca-certificates.crt && shift && exec "$@"`
	run := func(t *testing.T, argv ...string) string {
		t.Helper()
		return harness.Command(t, "unshare", append([]string{"--mount", "sh", "-c", script, hosts, trust}, argv...)...)
	}
	gateway := net.JoinHostPort(domain, c.https)

	t.Run("curl", func(t *testing.T) {
		got := run(t, "curl", "-sSfL", "https://"+gateway+"/dl/1.2/linux.tgz")
		assert.Equal(t, "/releases/1.2/linux.tgz", got, "downloaded file")
	})
	t.Run("pip", func(t *testing.T) {
		run(t, "python3", "-m", "pip", "install", "--quiet", "--no-cache-dir", "--disable-pip-version-check", "--target", filepath.Join(dir, "python"),
			"--index-url", "https://"+gateway+"/simple/", "rocket==1.2")
		_, err := os.Stat(filepath.Join(dir, "python", "rocket.py"))
		assert.NoError(t, err)
	})
	t.Run("skopeo", func(t *testing.T) {
		run(t, "skopeo", "copy", "--preserve-digests", "docker://"+gateway+"/acme/rocket:1.2", "dir:"+filepath.Join(dir, "image"))
		manifest, err := os.ReadFile(filepath.Join(dir, "image", "manifest.json"))
		require.NoError(t, err)
		assert.Equal(t, digest, harness.DigestOf(manifest), "digest of the copied image")
	})
	t.Run("podman", func(t *testing.T) {
		podman := []string{
			"podman", "--root", filepath.Join(dir, "root"), "--runroot", filepath.Join(dir, "run"), "--storage-driver", "vfs",
			"--cgroup-manager", "cgroupfs", "--events-backend", "file",
		}
		image := gateway + "/acme/rocket:1.2"
		run(t, append(podman, "pull", "--quiet", image)...)
		if got := run(t, append(podman, "image", "inspect", "--format", "{{.Digest}}", image)...); got != digest+"\n" {
			t.Errorf("got image %q, want %s", got, digest)
		}
	})
}
