package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestClientsLearnWhyAVersionWasWithdrawn(t *testing.T) {
	t.Parallel()
	const reason = `Has a "stolen" $token {x}; don't run <b> in C:\ or {$HOME}, {path}, \"`
	forge := startGitea(t)
	forge.release("1.1")
	forge.release("1.2")
	index, registry := harness.StartPackageIndex(t, "rocket", "1.1", "1.2"), startRegistry(t)
	good, bad := registry.Push(t, "acme/rocket", "1.1", harness.NewImage(t, harness.OCIFormat, "amd64")), harness.NewImage(t, harness.OCIFormat, "amd64")
	registry.Push(t, "acme/rocket", "1.2", bad)
	registry.Push(t, "acme/rocket", "latest", bad)
	n, gateway := startInstaller(t, forge)
	n.Apply(fmt.Sprintf(`
owner: acme
packages:
  - {name: rocket, type: python, domains: [localhost], repository_url: %s/simple/, plain_http: true}
  - {name: rocket, type: docker, domains: [localhost], backend_registry: %s, plain_http: true}
`, index.URL, registry.Address))
	older := n.Run("export")
	shows := func(t *testing.T, got string, want ...string) {
		t.Helper()
		for _, w := range want {
			if !strings.Contains(got, w) {
				t.Errorf("%q is missing in:\n%s", w, got)
			}
		}
	}
	// run returns the output of a program, and its error.
	run := func(t *testing.T, program string, args ...string) string {
		harness.Needs(t, program)
		path, _ := harness.LookPath(program)
		cmd := exec.Command(path, args...)
		cmd.Env = append(os.Environ(), "UV_NO_WRAP=1")
		out, err := cmd.CombinedOutput()
		return fmt.Sprint(string(out), err)
	}

	token := strings.TrimSpace(n.Run("token", "create", "ci", "--scopes", "read,write"))
	remote := func(args ...string) string {
		return run(t, harness.Binary(), append(args, "--addr", "http://"+n.Admin, "--token", token)...)
	}
	shows(t, remote("withdraw", "acme", "file/rocket", "1.3", "--reason", reason), "The nearest are 1.2, 1.1.", "exit status 1")
	shows(t, remote("withdraw", "acme", "file/rocket", "1.2", "--reason", reason), "rocket-1.2-linux-amd64.tar.gz", "It can't stop", "nothing was stopped")
	shows(t, remote("withdraw", "acme", "file/rocket", "1.2", "--reason", reason, "--yes"), "The version before it is 1.1.", "is withdrawn")
	n.Run("withdraw", "acme", "python/rocket", "1.2.0", "--reason", reason, "--yes")
	if out, err := n.TryWithInput("y\n", "withdraw", "acme", "docker/rocket", "v1.2", "--reason", reason); err != nil {
		t.Fatalf("withdrawing the image: %v\n%s", err, out)
	}
	n.Apply(older)
	shows(t, n.Run("releases", "acme", "docker/rocket"), "withdrawn: "+reason)
	shows(t, n.Run("export"), "digests:")

	const file = "/1.2/linux-amd64.tgz"
	t.Run("curl", func(t *testing.T) {
		shows(t, run(t, "curl", "-fsSL", gateway+file), "410")
		shows(t, run(t, "curl", "-sI", gateway+"/latest/linux-amd64.tgz"), "/v1.1/")
	})
	t.Run("explain", func(t *testing.T) {
		shows(t, n.Run("explain", gateway+file), "410 Gone, because rocket 1.2 was withdrawn")
	})
	t.Run("browser", func(t *testing.T) {
		shows(t, run(t, "curl", "-si", "-H", "Accept: text/html", "-H", "Sec-Fetch-Dest: document", gateway+file), "410 Gone", "text/plain", "\nrocket 1.2 was withdrawn: "+reason)
	})
	for program, args := range map[string][]string{
		"python3": {"-m", "pip", "install", "--no-cache-dir", "--disable-pip-version-check"}, "uv": {"pip", "install", "--no-cache", "--no-python-downloads"},
	} {
		t.Run(program, func(t *testing.T) {
			if program == "python3" {
				harness.Long(t, "repeats a test with other tools")
			}

			install := func(what string) string {
				return run(t, program, append(args, "--target", t.TempDir(), "--index-url", gateway+"/simple/", what)...)
			}
			shows(t, strings.ReplaceAll(install("rocket"), "==", "-"), "rocket-1.1", "<nil>")
			shows(t, install("rocket==1.2"), "410", "exit status")
		})
	}
	t.Run("crane", func(t *testing.T) {
		image := strings.TrimPrefix(gateway, "http://") + "/acme/rocket"
		shows(t, run(t, "crane", "manifest", image+":1.2"), "DENIED: rocket 1.2 was withdrawn: "+reason, "exit status 1")
		shows(t, run(t, "crane", "digest", image+":latest"), good)
	})
	for _, format := range []string{"caddy", "nginx"} {
		t.Run(format, func(t *testing.T) {
			address, _ := startWebServer(t, format, n.Run("export", "--format", format))
			host := "http://" + address
			for _, path := range []string{file, "/simple/rocket/rocket-1.2.0.tar.gz", "/v2/acme/rocket/manifests/1.2", "/v2/acme/rocket/manifests/distroless-1.2"} {
				shows(t, run(t, "curl", "-si", host+path), "410 Gone", "Content-Type: text/plain", "was withdrawn: "+reason)
			}
			shows(t, run(t, "curl", "-si", host+"/1.1/linux-amd64.tgz"), "302")
		})
	}

	// Only the socket undoes it.
	shows(t, remote("withdraw", "acme", "file/rocket", "1.2", "--undo"), "a token can't", "exit status 1")
	shows(t, remote("delete", "package", "acme", "file/rocket"), "only a person can delete it", "exit status 1")
	var p struct{ ID string }
	require.NoError(t, n.Call("GET", "/v2/packages/acme/file/rocket", nil, &p))
	shows(t, run(t, "curl", "-s", "-H", "Authorization: Bearer "+token, "-d", `{"ops":[{"approve":{"package_id":"`+p.ID+`","version":"1.2"}}]}`,
		"http://"+n.Admin+"/v1/commands"), "a person must do this")
	if _, err := n.Try("confirm", "acme", "file/rocket", "1.2", "rocket-1.2-windows-amd64.exe", strings.Repeat("0", 64)); !strings.Contains(fmt.Sprint(err), "no replaced file") {
		t.Errorf("confirming a file that wasn't replaced: got %v", err)
	}
	n.Run("withdraw", "acme", "file/rocket", "1.2", "--undo")
	if resp := n.Get("GET", "localhost", file); resp.StatusCode != http.StatusFound {
		body, _ := io.ReadAll(resp.Body)
		t.Errorf("after undoing: got %s %s", resp.Status, body)
	}
}
