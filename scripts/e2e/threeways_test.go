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

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// The guide for an existing domain offers three ways. The same clients download the same files in each.
func TestThreeWaysInGiveTheSameCounts(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "nginx", "curl", "wget")

	site, program := t.TempDir(), strings.Repeat("rocket", 100_000)
	for _, name := range []string{"dl/1.2/rocket-linux.tgz", "dl/1.2/SHA256SUMS", "dl/1.3/rocket-darwin.tgz"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(site, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(site, name), []byte(program), 0o644))
	}
	origin := httptest.NewServer(http.FileServer(http.Dir(site)))
	t.Cleanup(origin.Close)

	oldServer := func(t *testing.T, locations string) (host, log string) {
		return startWebServer(t, "nginx", "server {\nlisten 80;\nroot "+site+";\nautoindex on;\naccess_log /var/log/nginx/tallygate.log;\n"+locations+"}\n")
	}

	for name, setUp := range map[string]func(*testing.T, *harness.Node) (host string){
		"the domain moves": func(_ *testing.T, n *harness.Node) string {
			return strings.Replace(n.Gateway, "127.0.0.1", "localhost", 1)
		},
		"the old server passes paths on": func(t *testing.T, n *harness.Node) string {
			host, _ := oldServer(t, strings.ReplaceAll(locationOfTheGuide(t), "127.0.0.1:8080", n.Gateway))
			harness.Command(t, "curl", "-fsS", "http://"+host+"/") // the site stays
			return host
		},
		"the log is followed": func(t *testing.T, n *harness.Node) string {
			host, log := oldServer(t, "")
			harness.StartProcess(t, "import --follow", exec.Command(harness.Binary(), "import", "--follow", "--owner", "acme", "--data-dir", n.Dir, log))
			return host
		},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "the old server passes paths on" {
				harness.Long(t, "repeats the tests of downloads and of logs")
			}

			n := harness.StartNode(t, "--trusted-proxies", "127.0.0.1")
			n.Apply(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: rocket, type: file, domains: [localhost], incoming_path: "/dl/{version}/{file}", outgoing_url: "` + origin.URL + `/dl/{version}/{file}"}
`)
			downloadFromTwoMachines(t, "http://"+setUp(t, n)+"/dl/", program)

			const want = "1.2 linux curl, 1.2 linux curl, 1.3 macos wget from 2"
			const query = `SELECT string_agg(concat_ws(' ', version, platform, lower(client)), ', ' ORDER BY version) ||
				' from ' || count(DISTINCT origin_id) FILTER (version = '1.2') AS counts FROM downloads`
			harness.WaitFor(t, "the downloads", func() error {
				if got := n.SQL(query)[0]["counts"]; got != want {
					return fmt.Errorf("downloads (version, platform, client), then the distinct origin IDs of version 1.2: got %v, want %s", got, want)
				}
				return nil
			})
		})
	}
}

func downloadFromTwoMachines(t *testing.T, folder, want string) {
	t.Helper()
	harness.Command(t, "curl", "-fsSL", "--head", folder+"1.2/rocket-linux.tgz")
	for _, command := range [][]string{
		{"curl", "-4fsSL", "--interface", "127.0.0.2", folder + "1.2/SHA256SUMS"},
		{"curl", "-4fsSL", "--interface", "127.0.0.2", folder + "1.2/rocket-linux.tgz"},
		{"curl", "-4fsSL", "--interface", "127.0.0.3", folder + "1.2/rocket-linux.tgz"},
		{"wget", "-4qO-", "--bind-address", "127.0.0.3", folder + "1.3/rocket-darwin.tgz"},
	} {
		if got := harness.Command(t, command[0], command[1:]...); got != want {
			t.Errorf("%v got %d of %d bytes", command, len(got), len(want))
		}
	}
}

// locationOfTheGuide returns the block for nginx that passes download paths on.
func locationOfTheGuide(t *testing.T) string {
	t.Helper()
	guide, err := os.ReadFile(filepath.Join(harness.Root(), "docs/guides/move-a-domain.md"))
	require.NoError(t, err)

	_, rest, _ := strings.Cut(string(guide), "```nginx\n")
	location, _, _ := strings.Cut(rest, "```")
	return location
}
