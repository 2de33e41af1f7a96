package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// startNodeWithImage starts a registry with one image, and a node that serves it on localhost,
// which needs no DNS.
func startNodeWithImage(t *testing.T) (n *harness.Node, reg *harness.Registry, digest string) {
	t.Helper()
	reg = startRegistry(t)
	digest = reg.Push(t, "acme/rocket-skates", "1.2", harness.NewIndex(t, harness.DockerFormat))
	n = harness.StartNode(t)
	n.Apply(fmt.Sprintf(`
organizations: [{name: acme}]
packages:
  - owner: acme
    name: rocket-skates
    type: docker
    backend_registry: %s
    repository_name: acme/rocket-skates
    plain_http: true
    domains: [localhost]
`, reg.Address))
	return n, reg, digest
}

// imageName returns the image's name at the gateway, with a tag or digest.
func imageName(n *harness.Node, suffix string) string {
	_, port, _ := strings.Cut(n.Gateway, ":")
	return "localhost:" + port + "/acme/rocket-skates" + suffix
}

func TestPullsFollowAChangedRegistry(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "crane")
	crane, err := harness.LookPath("crane")
	require.NoError(t, err)
	n, old, before := startNodeWithImage(t)
	next := startRegistry(t)
	after := next.Push(t, "acme/rocket-skates", "1.2", harness.NewIndex(t, harness.DockerFormat))
	digest := func() string {
		return strings.TrimSpace(harness.Command(t, crane, "digest", "--insecure", imageName(n, ":1.2")))
	}
	if got := digest(); got != before {
		t.Errorf("got %s, want %s of the first registry", got, before)
	}
	n.Apply(strings.ReplaceAll(n.Run("export"), old.Address, next.Address))
	if got := digest(); got != after {
		t.Errorf("got %s, want %s of the second registry", got, after)
	}
}

func TestSkopeoCopyCountsOnce(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "skopeo")
	n, _, digest := startNodeWithImage(t)
	dir := t.TempDir()
	harness.Command(t, "skopeo", "copy", "--all", "--preserve-digests", "--src-tls-verify=false", "docker://"+imageName(n, ":1.2"), "dir:"+dir)

	manifest, err := os.ReadFile(filepath.Join(dir, "manifest.json"))
	require.NoError(t, err)
	if got := harness.DigestOf(manifest); got != digest {
		t.Errorf("skopeo got %s, want %s", got, digest)
	}
	n.AwaitEvents()
	assertOnePull(t, n, digest, "skopeo")
}

func TestCranePullCountsOnce(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "crane")
	crane, err := harness.LookPath("crane")
	require.NoError(t, err)
	n, _, digest := startNodeWithImage(t)
	if got := strings.TrimSpace(harness.Command(t, crane, "digest", "--insecure", imageName(n, ":1.2"))); got != digest {
		t.Errorf("crane got %s, want %s", got, digest)
	}
	n.AwaitEvents()
	if pulls := n.Count("select count(*) from events where counted"); pulls != 0 {
		t.Errorf("HEAD requests counted as %d pulls", pulls)
	}
	harness.Command(t, crane, "pull", "--insecure", "--format", "oci", imageName(n, ":1.2"), filepath.Join(t.TempDir(), "image"))
	n.AwaitEvents()
	assertOnePull(t, n, digest, "crane")
}

// assertOnePull checks that there is exactly one counted event, and its columns.
func assertOnePull(t *testing.T, n *harness.Node, digest, client string) {
	t.Helper()
	rows := n.SQL(`select type, owner, package, package_type, reference, version, digest, client, domain, status,
		path, country, unique_id, origin_id is not null as has_origin from events where counted`)
	if len(rows) != 1 {
		all, _ := json.MarshalIndent(n.SQL("select time, type, path, status, counted, client, origin_id from events order by time"), "", " ")
		t.Fatalf("%d counted rows, want 1: %v\nall rows: %s", len(rows), rows, all)
	}
	checkRow(t, rows[0], map[string]any{
		"type": "manifest-fetch", "owner": "acme", "package": "rocket-skates", "package_type": "docker",
		"reference": "1.2", "version": "1.2", "digest": digest, "client": client, "domain": "localhost",
		"has_origin": true, "country": nil, "unique_id": nil, "path": "/v2/acme/rocket-skates/manifests/1.2",
	})
}

func TestDoNotTrackPullIsServedButNotRecorded(t *testing.T) {
	t.Parallel()
	n, _, digest := startNodeWithImage(t)
	for _, header := range []string{"DNT", "Sec-GPC"} {
		resp := n.Get("GET", "localhost", "/v2/acme/rocket-skates/manifests/1.2", header, "1",
			"Accept", "application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.oci.image.index.v1+json")
		assert.Equal(t, http.StatusOK, resp.StatusCode, "%s: status", header)
		assert.Equal(t, digest, resp.Header.Get("Docker-Content-Digest"), "%s: Docker-Content-Digest", header)
	}
	// This request must be recorded. Its event shows that recording works.
	n.Get("HEAD", "localhost", "/v2/acme/rocket-skates/manifests/1.2")
	harness.WaitFor(t, "the event of the request without DNT", func() error {
		if got := n.Count("select count(*) from events"); got != 1 {
			return fmt.Errorf("%d rows", got)
		}
		return nil
	})
	n.AwaitEvents()
	if got := n.Count("select count(*) from events"); got != 1 {
		t.Errorf("%d rows, want only the request without DNT", got)
	}
}
