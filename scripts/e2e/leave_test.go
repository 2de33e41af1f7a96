package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// With the exported configuration, another web server serves the same downloads once all nodes are
// off.
func TestDownloadsContinueWithoutTallygate(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "curl", "nginx") // without any web server, the test would pass and prove nothing
	origin := http.NewServeMux()
	files := httptest.NewServer(origin)
	t.Cleanup(files.Close)
	origin.HandleFunc("/releases/", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL) })
	charts := t.TempDir()
	origin.Handle("/charts/", http.StripPrefix("/charts/", http.FileServer(http.Dir(charts))))
	index := harness.StartPackageIndex(t, "rocket", "1.0")

	tokens := harness.NewTokenServer(t)
	tokenServer := httptest.NewServer(tokens)
	t.Cleanup(tokenServer.Close)
	withTokens := harness.StartRegistry(t, harness.RegistryOptions{Tokens: tokens, Realm: tokenServer.URL + "/token"})
	open := harness.StartRegistry(t, harness.RegistryOptions{})
	digests := map[string]string{
		"acme/rocket": withTokens.Push(t, "acme/rocket-skates", "1.2", harness.NewIndex(t, harness.DockerFormat)),
		"tools/drill": withTokens.Push(t, "tools/drill", "1.2", harness.NewIndex(t, harness.DockerFormat)),
		"acme/open":   open.Push(t, "acme/open", "1.2", harness.NewIndex(t, harness.DockerFormat)),
	}

	n := harness.StartNode(t)
	n.Apply(fmt.Sprintf(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: cli, type: file, domains: [localhost], incoming_path: "/dl/{version}/{platform}.tgz", outgoing_url: "%[1]s/releases/{version}/{platform}.tgz"}
  - {owner: acme, name: charts, type: file, domains: [localhost], incoming_path: /charts/*, kind: catch-all, outgoing_url: "%[1]s/charts/*"}
  - {owner: acme, name: rocket-py, type: python, domains: [localhost], project: rocket, repository_url: %[2]s/simple/, plain_http: true}
  - {owner: acme, name: rocket, type: docker, domains: [localhost], backend_registry: %[3]s, repository_name: acme/rocket-skates, public_name: acme/rocket, plain_http: true}
  - {owner: acme, name: open, type: docker, domains: [localhost], backend_registry: %[4]s, repository_name: acme/open, plain_http: true}
collections:
  - {owner: acme, pattern: "tools/*", public_domain: localhost, backend_domain: %[3]s, plain_http: true}
`, files.URL, index.URL, withTokens.Address, open.Address))
	configs := map[string]string{"caddy": n.Run("export", "--format", "caddy"), "nginx": n.Run("export", "--format", "nginx")}
	catalog := filepath.Join(t.TempDir(), "catalog.yaml")
	require.NoError(t, os.WriteFile(catalog, []byte(n.Run("export")), 0o600))
	n.Stop()
	for format, config := range configs {
		if offline := n.Run("export", "--format", format, "--file", catalog); offline != config {
			t.Errorf("%s export from the catalog file:\n%s\nfrom the node:\n%s", format, offline, config)
		}
		t.Run(format, func(t *testing.T) {
			host, _ := startWebServer(t, format, config)
			t.Run("curl", func(t *testing.T) {
				if got := harness.Command(t, "curl", "-fsSL", "http://"+host+"/dl/1.2/linux.tgz?x=1"); got != "/releases/1.2/linux.tgz?x=1" {
					t.Errorf("curl got %q", got)
				}
			})
			t.Run("pip", func(t *testing.T) {
				harness.Needs(t, "python3", "pip3")
				target := t.TempDir()
				harness.Command(t, "python3", "-m", "pip", "install", "--quiet", "--no-cache-dir", "--disable-pip-version-check", "--target", target,
					"--index-url", "http://"+host+"/simple/", "--trusted-host", "localhost", "--trusted-host", "127.0.0.1", "rocket")
				_, err := os.Stat(filepath.Join(target, "rocket.py"))
				assert.NoError(t, err)
			})
			for name, digest := range digests {
				t.Run("skopeo "+name, func(t *testing.T) {
					harness.Needs(t, "skopeo")
					dir := t.TempDir()
					harness.Command(t, "skopeo", "copy", "--all", "--preserve-digests", "--src-tls-verify=false", "docker://"+host+"/"+name+":1.2", "dir:"+dir)
					manifest, err := os.ReadFile(filepath.Join(dir, "manifest.json"))
					require.NoError(t, err)
					assert.Equal(t, digest, harness.DigestOf(manifest), "digest of the copied image")
				})
				t.Run("podman "+name, func(t *testing.T) {
					harness.Needs(t, "podman")
					dir, err := os.MkdirTemp("", "podman") // podman accepts only short paths
					require.NoError(t, err)
					t.Cleanup(func() { os.RemoveAll(dir) })
					harness.Command(t, "podman", "--root", filepath.Join(dir, "root"), "--runroot", filepath.Join(dir, "run"), "--storage-driver", "vfs",
						"pull", "--quiet", "--tls-verify=false", host+"/"+name+"@"+digest)
				})
			}
			t.Run("helm", func(t *testing.T) {
				harness.Needs(t, "helm")
				pullWithHelm(t, charts, host)
			})
		})
	}
}

// pullWithHelm creates a chart repository in the directory charts and pulls a chart from it.
func pullWithHelm(t *testing.T, charts, host string) {
	helm, dir := newHelm(t), t.TempDir()
	source := filepath.Join(dir, "rocket")
	require.NoError(t, os.Mkdir(source, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(source, "Chart.yaml"), []byte("apiVersion: v2\nname: rocket\nversion: 1.2.0\n"), 0o600))
	helm("package", source, "--destination", charts)
	helm("repo", "index", charts)
	helm("repo", "add", "acme", "http://"+host+"/charts")
	helm("pull", "acme/rocket", "--destination", dir)
	_, err := os.Stat(filepath.Join(dir, "rocket-1.2.0.tgz"))
	assert.NoError(t, err)
}

// startWebServer starts Caddy or nginx with an exported configuration for localhost. It changes
// only the port, the path of the log and, for Caddy, the scheme, as the tests have no certificates.
func startWebServer(t *testing.T, format, config string) (host, log string) {
	t.Helper()
	harness.Needs(t, format)
	binary, err := harness.LookPath(format)
	require.NoError(t, err)
	address := harness.FreeAddress(t)
	_, port, _ := strings.Cut(address, ":")
	dir := t.TempDir()
	file := filepath.Join(dir, "config")
	log = filepath.Join(dir, "access.log")
	config = strings.ReplaceAll(config, "/var/log/"+format+"/tallygate.log", log)
	var cmd *exec.Cmd
	if format == "caddy" {
		config = "{\n\tadmin off\n}\n" + strings.Replace(config, "\nlocalhost {", "\nhttp://localhost:"+port+" {\n\tbind 127.0.0.1", 1)
		cmd = exec.Command(binary, "run", "--adapter", "caddyfile", "--config", file)
	} else {
		config = strings.NewReplacer("listen 80;", "listen "+address+";", "\tlisten [::]:80;\n", "").Replace(config)
		config = "daemon off;\nmaster_process off;\nerror_log stderr;\npid nginx.pid;\nevents {}\nhttp {\naccess_log off;\n" + config + "}\n"
		cmd = exec.Command(binary, "-p", dir, "-e", "stderr", "-c", file)
	}
	cmd.Env = append(os.Environ(), "HOME="+dir, "XDG_CONFIG_HOME="+dir, "XDG_DATA_HOME="+dir)
	require.NoError(t, os.WriteFile(file, []byte(config), 0o600))
	server := harness.StartProcess(t, format, cmd)
	harness.WaitFor(t, format, func() error {
		server.Alive()
		resp, err := http.Get("http://" + address + "/")
		if err == nil {
			resp.Body.Close()
		}
		return err
	})
	return "localhost:" + port, log
}
