package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestPipInstallCountsOnce(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "python3", "pip3")
	isOldPip := regexp.MustCompile(`^pip (2[0-2]|23\.[01])\b`).MatchString(harness.Command(t, "python3", "-m", "pip", "--version"))
	index := harness.StartPackageIndex(t, "rocket", "1.0", "1.1")
	empty := harness.StartPackageIndex(t, "nothing")
	n := harness.StartNode(t)
	n.Apply(fmt.Sprintf(`
organizations: [{name: acme}]
packages:
  - owner: acme
    name: rocket
    type: python
    repository_url: %s/simple/
    plain_http: true
    domains: [localhost]
`, index.URL))
	_, port, _ := strings.Cut(n.Gateway, ":")
	simple := "http://localhost:" + port + "/simple/"

	requirements := filepath.Join(t.TempDir(), "requirements.txt")
	text := "--index-url " + simple + "\n--trusted-host localhost\nrocket==1.1\n"
	require.NoError(t, os.WriteFile(requirements, []byte(text), 0o600))
	tests := map[string]struct {
		version string
		args    []string
	}{
		"--index-url":       {"1.1", []string{"--index-url", simple, "--trusted-host", "localhost", "Rocket"}},
		"--extra-index-url": {"1.0", []string{"--index-url", empty.URL + "/simple/", "--extra-index-url", simple, "--trusted-host", "localhost", "--trusted-host", "127.0.0.1", "rocket==1.0"}},
		"requirements file": {"1.1", []string{"-r", requirements}},
		"fast-deps":         {"1.1", []string{"--index-url", simple, "--trusted-host", "localhost", "--use-feature=fast-deps", "rocket"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if name == "--extra-index-url" || name == "requirements file" {
				harness.Long(t, "names the same index in another way")
			}

			if name == "fast-deps" && isOldPip {
				t.Skip("needs pip 23.2: with fast-deps, older ones fetch a whole wheel twice (pypa/pip#11847)")
			}

			before := n.Count("select count(*) from events where counted")
			target := t.TempDir()
			harness.Command(t, "python3", append([]string{"-m", "pip", "install", "--quiet", "--no-cache-dir", "--disable-pip-version-check", "--target", target}, tt.args...)...)
			_, err := os.Stat(filepath.Join(target, "rocket.py"))
			assert.NoError(t, err)
			n.AwaitEvents()
			rows := n.SQL(`select type, package, version, client, client_version is not null as has_client_version, platform, arch, status
				from events where counted order by time desc`)
			if len(rows) != before+1 {
				t.Fatalf("%d new counted rows, want 1: %v", len(rows)-before, rows)
			}
			checkRow(t, rows[0], map[string]any{
				"type": "binary-download", "package": "rocket", "version": tt.version, "client": "pip", "has_client_version": true, "platform": "linux", "status": float64(302),
			})
		})
	}
	if got := n.Count("select count(*) from events where type = 'index-fetch' and not counted"); got == 0 {
		t.Error("no events of index pages")
	}
}
