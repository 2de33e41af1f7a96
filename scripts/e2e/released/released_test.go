// Package released tests upgrades from released versions. testdata has the stored data of each
// version, in a directory named after its commit.
package released

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// In the sandbox, the node can't send requests to the registries in the stored catalog.
func TestMain(m *testing.M) { os.Exit(harness.MainInSandbox(m)) }

func TestUpgradeFromReleasedVersions(t *testing.T) {
	harness.NeedsSandbox(t)
	for name, ahead := range map[string]time.Duration{"now": 0, "a year later": 365 * 24 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			if ahead > 0 {
				harness.Long(t, "repeats the upgrade with another clock")
			}

			forEachVersion(t, func(t *testing.T, released string) {
				dir := t.TempDir()
				if out, err := exec.Command("tar", "-C", dir, "-xzf", filepath.Join(released, "data.tar.gz")).CombinedOutput(); err != nil {
					t.Fatalf("unpack: %v: %s", err, out)
				}
				n := harness.StartNodeWith(t, harness.NodeOptions{
					Dir: filepath.Join(dir, "a"), Args: []string{"--name", "a", "--retention", "0"}, ClockAhead: ahead,
				})
				if clock := n.Count("SELECT epoch(now())::BIGINT"); int64(clock) < time.Now().Add(ahead-time.Hour).Unix() {
					t.Fatalf("the node's clock is wrong: %s", time.Unix(int64(clock), 0))
				}
				n.AwaitEvents()
				want := read(t, filepath.Join(released, "answers.txt"))
				if got := dumpData(t, n); got != want {
					t.Errorf("the data differs from the released version:\n%s", diffLines(want, got))
				}
			})
		})
	}
}

func TestRestoreBackupsOfReleasedVersions(t *testing.T) {
	harness.NeedsSandbox(t)
	forEachVersion(t, func(t *testing.T, released string) {
		restored := &harness.Node{Dir: t.TempDir()}
		out, err := restored.Try("restore", filepath.Join(released, "catalog.backup"), "--passphrase-file", filepath.Join(released, "passphrase"))
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		n := harness.StartNodeWith(t, harness.NodeOptions{Dir: restored.Dir})
		want, _, _ := strings.Cut(read(t, filepath.Join(released, "answers.txt")), "## rows\n")
		if got := catalog(n); got != want {
			t.Errorf("the catalog differs from the released version:\n%s", diffLines(want, got))
		}
		if got := credentials(t, n); got != "acme ghcr.io acme-bot\n" {
			t.Errorf("got credentials %q", got)
		}
	})
}

// forEachVersion runs a test for each directory in testdata.
func forEachVersion(t *testing.T, test func(t *testing.T, released string)) {
	t.Helper()
	folders, err := filepath.Glob("testdata/*")
	require.NoError(t, err)
	require.NotEmpty(t, folders, "released versions in testdata")

	for _, folder := range folders {
		t.Run(filepath.Base(folder), func(t *testing.T) { test(t, folder) })
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	return string(data)
}

// dumpData returns the catalog, query results, credentials and redirects of a node as text.
func dumpData(t *testing.T, n *harness.Node) string {
	t.Helper()
	var b strings.Builder
	b.WriteString(catalog(n))
	for _, query := range [][2]string{
		{"rows", `SELECT package, version, platform, client, counted, count(*) AS n FROM events GROUP BY ALL ORDER BY ALL`},
		{"months", `SELECT date_trunc('month', time)::DATE AS m, count(*) AS n, count(DISTINCT variables['n']) AS v FROM events WHERE time < '2026-12-20' GROUP BY ALL ORDER BY ALL`},
		{"variables", `SELECT variables['deep.x'] AS x, count(*) AS n FROM events WHERE package='telemetry' GROUP BY ALL ORDER BY ALL`},
		{"companies", `SELECT company, network_type, count(*) AS n FROM events GROUP BY ALL ORDER BY ALL`},
	} {
		fmt.Fprintf(&b, "## %s\n%s", query[0], n.Run("sql", "--format", "csv", query[1]))
	}
	b.WriteString("## credentials\n" + credentials(t, n) + "## redirects\n")
	for _, url := range []string{
		"get.acme.example/dl/3.0/linux.tgz", "get.acme.example/latest?os=macos", "get.acme.example/old/0.9/rocket",
		"dl.acme.example/docs/a/b?c=d", "get.acme.example/seen/x", "nuts.bolt.example/nuts/a/b", "get.acme.example/nothing",
	} {
		host, path, _ := strings.Cut(url, "/")
		answer := n.Get("GET", host, "/"+path, "DNT", "1")
		fmt.Fprintf(&b, "%s %d %s\n", url, answer.StatusCode, answer.Header.Get("Location"))
	}
	return b.String()
}

// catalog returns the exported catalog without its first line, which has the version.
func catalog(n *harness.Node) string {
	_, text, _ := strings.Cut(n.Run("export"), "\n\n")
	return "## catalog\n" + text
}

func credentials(t *testing.T, n *harness.Node) string {
	t.Helper()
	var list []struct{ Owner, Registry, Username string }
	require.NoError(t, json.Unmarshal([]byte(n.Run("credential", "list", "--output", "json")), &list))
	var b strings.Builder
	for _, c := range list {
		fmt.Fprintln(&b, c.Owner, c.Registry, c.Username)
	}
	return b.String()
}

// diffLines returns the lines that only one of the texts has.
func diffLines(want, got string) string {
	var b strings.Builder
	only := func(mark, text, other string) {
		has := map[string]bool{}
		for line := range strings.Lines(other) {
			has[line] = true
		}
		for line := range strings.Lines(text) {
			if !has[line] {
				b.WriteString(mark + line)
			}
		}
	}
	only("-", want, got)
	only("+", got, want)
	return b.String()
}
