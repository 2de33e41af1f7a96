package e2e

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestAutomatedDownloadsAreRecognized runs clients with and without the environment of GitHub
// Actions. The sender may be unknown for clients that don't report it.
func TestAutomatedDownloadsAreRecognized(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	n.Apply(strings.ReplaceAll(filesCatalog(startOrigin(t).URL), "get.acme.test", "localhost"))
	_, port, _ := strings.Cut(n.Gateway, ":")

	// Without the variables by which clients recognize CI.
	desktop := slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return slices.Contains([]string{"CI", "GITHUB_ACTIONS", "GITLAB_CI", "JENKINS_URL", "BUILD_ID", "BUILD_BUILDID", "PIP_IS_CI"}, name)
	})
	environments := map[string][]string{"person": desktop, "automation": append(slices.Clip(desktop), "CI=true", "GITHUB_ACTIONS=true")}
	clients := []struct {
		name    string // in the events
		reports bool   // whether it reports that it runs in CI
		command string // URL is replaced
	}{
		{"pip", true, "python3 -m pip --isolated download --no-cache-dir --disable-pip-version-check URL"},
		{"npm", true, "npm pack --no-update-notifier --fetch-retries=0 --cache=cache URL"},
		{"curl", false, "curl -q -sSL --noproxy * -O URL"},
		{"wget", false, "wget --no-config --no-proxy --quiet URL"},
		{"node", false, "node -e fetch('URL')"},
		{"Python-urllib", false, "python3 -c __import__('urllib.request').request.urlopen('URL')"},
	}
	t.Run("clients", func(t *testing.T) {
		for sender, env := range environments {
			for _, tt := range clients {
				t.Run(tt.name+" of "+sender, func(t *testing.T) {
					t.Parallel()
					args := strings.Fields(strings.ReplaceAll(tt.command, "URL", "http://localhost:"+port+"/dl/1.2/linux.tgz?by="+sender))
					harness.Needs(t, args[0])
					cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
					cmd.Dir, cmd.Env = t.TempDir(), env
					// pip and npm fail after the download, because the file isn't a package.
					out, err := cmd.CombinedOutput()
					n.AwaitEvents()
					// The fetch of Node.js 18 calls itself undici.
					rows := n.SQL("select sender from events where replace(client, 'undici', 'node') = '%s' and variables['by'] = '%s'", tt.name, sender)
					if len(rows) == 0 {
						t.Fatalf("no event of %s: %v\n%s", cmd, err, out)
					}
					for _, row := range rows {
						if got := row["sender"]; got != nil || tt.reports {
							assert.Equal(t, sender, got, "sender")
						}
					}
				})
			}
		}
	})
}
