package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const clientCatalog = `
organizations: [{name: acme}]
packages:
  - {owner: acme, name: rocket, type: file, domains: [localhost], incoming_path: "/dl/{version}.tgz", outgoing_url: "http://127.0.0.1:1/{version}.tgz"}
`

const clientLog = `192.0.2.1 - - [01/Jun/2026:10:00:00 +0000] "GET /dl/1.2.tgz HTTP/1.1" 200 4096 "-" "curl/8.5.0"` + "\n"

// The build without cgo has no data directory, and reaches the node only over the network.
func TestClientWithoutCgoOperatesANode(t *testing.T) {
	t.Parallel()
	client, dir := harness.Client(t), t.TempDir()
	n := harness.StartNode(t, "--retention", "0")
	token := strings.TrimSpace(n.Run("token", "create", "laptop", "--scopes", "read,write,export,sql,cluster"))
	for name, content := range map[string]string{"catalog.yaml": clientCatalog, "access.log": clientLog} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}

	check := func(code int, want string, args ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
		defer cancel()
		cmd := exec.CommandContext(ctx, client, args...)
		cmd.Dir = dir
		cmd.Env = []string{"HOME=" + dir, "TALLYGATE_ADDR=http://" + n.Admin, "TALLYGATE_TOKEN=" + token, "TALLYGATE_PASSPHRASE=a passphrase of the test"}
		out, err := cmd.CombinedOutput()
		require.Equal(t, code, cmd.ProcessState.ExitCode(), "exit code of tallygate %s: %v\n%s", strings.Join(args, " "), err, out)
		require.Contains(t, string(out), want, "output of tallygate %s", strings.Join(args, " "))
	}

	check(0, "rocket", "apply", "-f", "catalog.yaml")
	check(0, "rocket", "get", "packages", "acme")
	check(0, "beta", "create", "organization", "name=beta")
	check(0, "127.0.0.1:1/1.2.tgz", "explain", "http://localhost/dl/1.2.tgz")
	check(0, "/dl/{version}.tgz", "export")

	check(0, "1 event imported", "import", "--owner", "acme", "access.log")
	check(0, "rocket,1.2", "sql", "--format", "csv", "SELECT package, version FROM downloads")

	check(0, `"recording"`, "status", "--output", "json")
	check(0, "leader", "members")
	check(0, "operator", "user", "list")
	check(0, "laptop", "token", "list")
	check(0, "DOMAIN", "certificate", "list")
	check(0, "saved to heap.pprof", "profile", "heap")

	check(0, "1 download", "backup", "full.backup")
	check(0, "no statistics", "backup", "--catalog-only", "catalog.backup")
	check(0, "/dl/{version}.tgz", "export", "--file", "full.backup")
	check(0, "/dl/{version}.tgz", "export", "--file", "catalog.backup")

	check(1, "`tallygate run` needs the whole program", "run")
	check(1, "`tallygate restore` needs the whole program", "restore", "full.backup")
	check(1, "`tallygate recover` needs the whole program", "recover")
	if _, err := os.Stat(filepath.Join(dir, "data")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the client has created a data directory: %v", err)
	}
}
