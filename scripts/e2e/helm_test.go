package e2e

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// newHelm returns a function that runs helm with a cache and settings of its own.
func newHelm(t *testing.T) func(args ...string) {
	t.Helper()
	program, err := harness.LookPath("helm")
	require.NoError(t, err)

	home := t.TempDir()
	command := []string{"HELM_CACHE_HOME=" + home + "/cache", "HELM_CONFIG_HOME=" + home + "/config", "HELM_DATA_HOME=" + home + "/data", program}
	return func(args ...string) {
		t.Helper()
		harness.Command(t, "env", slices.Concat(command, args)...)
	}
}

func TestHelmPullsChartsThroughTheGateway(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "helm")
	helm, dir := newHelm(t), t.TempDir()
	// Like chart-releaser: the index on one host, the charts on another.
	pages, releases := filepath.Join(dir, "pages"), filepath.Join(dir, "releases")
	source := filepath.Join(dir, "rocket")
	for _, d := range []string{pages, releases, source} {
		require.NoError(t, os.Mkdir(d, 0o700))
	}
	require.NoError(t, os.WriteFile(filepath.Join(source, "Chart.yaml"), []byte("apiVersion: v2\nname: rocket\nversion: 1.2.0\n"), 0o600))
	serve := func(dir string) string {
		server := httptest.NewServer(http.FileServer(http.Dir(dir)))
		t.Cleanup(server.Close)
		return server.URL
	}
	origin, store := serve(pages), serve(releases)
	helm("package", source, "--destination", releases)
	helm("repo", "index", releases, "--url", store)
	require.NoError(t, os.Rename(filepath.Join(releases, "index.yaml"), filepath.Join(pages, "index.yaml")))

	n := harness.StartNode(t)
	n.Apply(`
organizations: [{name: acme}]
packages:
  - {owner: acme, name: charts, type: file, domains: [localhost], incoming_path: /charts/*, kind: catch-all, outgoing_url: "` + origin + `/*"}
`)
	_, port, _ := strings.Cut(n.Gateway, ":")
	helm("repo", "add", "acme", "http://localhost:"+port+"/charts")
	helm("pull", "acme/rocket", "--destination", dir)
	want, err := os.ReadFile(filepath.Join(releases, "rocket-1.2.0.tgz"))
	require.NoError(t, err)
	got, err := os.ReadFile(filepath.Join(dir, "rocket-1.2.0.tgz"))
	require.NoError(t, err)
	assert.Equal(t, harness.DigestOf(want), harness.DigestOf(got), "digest of the chart: helm saved %d of %d bytes", len(got), len(want))

	n.AwaitEvents()
	rows := n.SQL(`select package, version, client, status, origin_host from events where counted`)
	if len(rows) != 1 {
		t.Fatalf("%d counted rows, want 1: %v", len(rows), rows)
	}
	checkRow(t, rows[0], map[string]any{
		"package": "charts", "version": "1.2.0", "client": "helm", "status": float64(302), "origin_host": strings.TrimPrefix(store, "http://"),
	})
}
