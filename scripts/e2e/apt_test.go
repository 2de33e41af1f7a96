package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestAptInstallsAndUpgrades(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "apt-get", "dpkg-deb", "curl")
	g := harness.StartGitea(t, "127.0.0.1")
	mirror := httptest.NewServer(g)
	defer mirror.Close()
	g.ReleaseDebs(t, "1.1", "gzip")
	g.ReleaseDebs(t, "2.0-rc1", "zstd")
	n := harness.StartNode(t)
	n.Apply(fmt.Sprintf(`
owner: acme
organizations: [{name: acme}]
packages:
  - name: rocket
    type: file
    domains: [localhost]
    apt: true
    routes:
      - incoming_path: /{version}/{file}
        outgoing_url: %s/acme/rocket/releases/download/v{version}/{file}
        failover_origins: ["%s/acme/rocket/releases/download/v{version}/{file}"]
`, g.URL, mirror.URL))
	_, port, _ := strings.Cut(n.Gateway, ":")
	repository := "http://localhost:" + port + "/apt/"
	if resp := n.Get("GET", "localhost", "/apt/acme.sources"); resp.StatusCode != http.StatusServiceUnavailable {
		t.Fatalf("without a spare key: got status %d", resp.StatusCode)
	}
	spare, second := filepath.Join(t.TempDir(), "spare.asc"), filepath.Join(t.TempDir(), "second.asc")
	n.Run("apt-keys", "acme", "--new-spare", spare)
	sources := harness.AwaitText(t, repository+"acme.sources", "")
	apt := harness.NewApt(t, sources)
	apt.Await(t, "1.1")
	harness.NewApt(t, harness.AwaitText(t, repository+"next/acme.sources", "")).Await(t, "2.0-rc1")

	// A one-line source takes the keys from a file. One with a component would find no package, so its update must fail.
	oneLine := harness.NewApt(t, "")
	oneLine.Write(t, "acme.asc", harness.AwaitText(t, repository+"acme.asc", ""))
	line := "deb [signed-by=" + oneLine.Root() + "/acme.asc] " + repository
	oneLine.Write(t, "etc/apt/sources.list", line+" stable main\n")
	require.ErrorContains(t, oneLine.Get("update"), "does not have a Release file", "a source with a component")
	oneLine.Write(t, "etc/apt/sources.list", line+" stable/\n")
	require.NoError(t, oneLine.Get("update"))

	// A release appears while the node's clock is wrong.
	g.ReleaseDebs(t, "1.2", "xz")
	n.StepClock(t, 3*time.Hour)
	apt.Await(t, "1.2")

	// The spare key replaces the signing key. Clients keep their file.
	for _, args := range [][]string{{"--new-spare", second}, {"--sign-with", spare, "--new-spare", spare}} {
		if out, err := n.Try(append([]string{"apt-keys", "acme"}, args...)...); err == nil {
			t.Fatalf("%v wasn't refused: %s", args, out)
		}
	}
	n.Run("apt-keys", "acme", "--sign-with", spare, "--new-spare", second)
	late := harness.NewApt(t, harness.AwaitText(t, repository+"acme.sources", sources))
	g.ReleaseDebs(t, "1.3", "none")
	n.StepClock(t, -3*time.Hour)
	apt.Await(t, "1.3")
	if err := errors.Join(oneLine.Get("update"), oneLine.Get("install", "--simulate", "rocket=1.3")); err != nil {
		t.Fatalf("the spare key from acme.asc: %v", err)
	}
	for _, version := range []string{"1.1", "1.2", "1.3", "2.0-rc1"} {
		if got := g.Requests("rocket_" + version + "_arm64.deb"); got != 1 {
			t.Errorf("the node asked %d times for a file of %s", got, version)
		}
	}

	// A withdrawal stops the file at once, and then it leaves the index. The host is down.
	require.NoError(t, late.Get("update"))
	g.Close()
	n.Run("withdraw", "acme", "rocket", "1.3", "--reason", "Broken", "--yes")
	require.ErrorContains(t, late.Get("install", "rocket"), "410", "a withdrawn version")
	harness.WaitFor(t, "an index without 1.3", func() error {
		if err := late.Get("update"); err != nil || late.Get("install", "--simulate", "rocket=1.3") == nil {
			return fmt.Errorf("apt still offers it, or: %w", err)
		}
		return nil
	})
	n.AwaitEvents()
	all, counted := n.Count("select count(*) from events where uncounted is distinct from 'withdrawn'"), n.Count("select count(distinct version) from events where counted and platform = 'linux' and arch in ('amd64', 'arm64')")
	assert.Equal(t, 4, all, "events, apart from withdrawn versions")
	assert.Equal(t, 4, counted, "versions with counted downloads")

	harness.WaitFor(t, "an installation from the mirror", func() error { return late.Get("install", "rocket") })
	late.Await(t, "1.2")
}
