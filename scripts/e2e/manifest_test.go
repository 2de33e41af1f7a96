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

// manifestWithAllTypes returns a manifest with rules of all seven types.
func manifestWithAllTypes(origin string) string {
	return fmt.Sprintf(`{"rules": [
  {"type": "docker-v1", "domain": "cr.acme.test", "package-id": "p-image", "package-name": "rocket", "repository-name": "acme/rocket", "registry": "registry.hub.docker.com", "always-proxy": true},
  {"type": "docker-v2", "domain": "cr.acme.test", "pattern": "acme/tools-*", "rule-id": "r-tools", "registry": "docker.io"},
  {"type": "file-v1", "domain": "dl.acme.test", "package-id": "p-file", "incoming-path": "/f/{version}/{platform}.tgz", "outgoing-url": "%[1]s/f/{version}/rocket-{platform}.tgz"},
  {"type": "file-v1", "domain": "dl.acme.test", "package-id": "p-file", "incoming-path": "/latest?os={platform}", "outgoing-url": "%[1]s/latest/{platform}"},
  {"type": "file-v1", "domain": "dl.acme.test", "package-id": "p-file", "incoming-path": "/seen/{page}", "outgoing-url": null},
  {"type": "file-v2", "domain": "dl.acme.test", "package-id": "p-old", "incoming-path": "^/old/(?<version>[0-9.]+)/(?<file>[a-z.]+)$", "outgoing-url": "%[1]s/old/{version}/{+file}"},
  {"type": "python-v1", "domain": "py.acme.test", "package-id": "p-python", "package-name": "Rocket.Skates", "file-name": "rocket_skates-1.0-py3-none-any.whl", "version": "1.0", "backend-url": "%[1]s/rocket_skates-1.0-py3-none-any.whl",
   "hash-value": {"type": "sha256", "hash": "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"}, "gpg-sig": true, "requires-python": ">=3.8"},
  {"type": "catch-all-v1", "domain": "www.acme.test", "package-id": "p-site", "redirect-target-domain": "site.example"},
  {"type": "telemetry-v1", "domain": "t.acme.test", "package-id": "p-open", "incoming-path": "/open/{channel}"},
  {"type": "telemetry-v1", "domain": "t.acme.test", "package-id": "p-token", "incoming-path": "/token", "access-tokens": ["correct-horse"]},
  {"type": "telemetry-v1", "domain": "t.acme.test", "package-id": "p-nobody", "incoming-path": "/nobody", "access-tokens": []}
]}`, origin)
}

func TestManifestImportIsIdempotent(t *testing.T) {
	t.Parallel()
	origin := startOrigin(t)
	file := filepath.Join(t.TempDir(), "manifest.json")
	require.NoError(t, os.WriteFile(file, []byte(manifestWithAllTypes(origin.URL)), 0o600))
	checkReimport := func(t *testing.T, n *harness.Node) {
		t.Helper()
		before := n.Catalog()
		plan := n.Run("apply", "-f", file, "--format", "manifest", "--owner", "acme")
		if !strings.Contains(plan, "no changes") {
			t.Errorf("importing the manifest again plans changes:\n%s", plan)
		}
		if after := n.Catalog(); after != before {
			t.Errorf("importing the manifest again changed the catalog to\n%s\nfrom\n%s", after, before)
		}
	}
	t.Run("apply", func(t *testing.T) {
		n := harness.StartNode(t)
		n.Run("apply", "-f", file, "--format", "manifest", "--owner", "acme")
		checkManifestRules(t, n, origin.URL)
		checkReimport(t, n)
	})
	t.Run("--manifest", func(t *testing.T) {
		n := harness.StartNode(t, "--manifest", file, "--manifest-owner", "acme")
		checkManifestRules(t, n, origin.URL)
		checkReimport(t, n)
		before := n.Catalog()
		n.Stop()
		n.Start()
		if after := n.Catalog(); after != before {
			t.Errorf("a restart changed the catalog to\n%s\nfrom\n%s", after, before)
		}
	})
}

// checkManifestRules sends requests for each rule of [manifestWithAllTypes] and checks the
// responses and events.
func checkManifestRules(t *testing.T, n *harness.Node, origin string) {
	t.Helper()
	wheel := "/simple/rocket-skates/rocket_skates-1.0-py3-none-any.whl"
	tests := []struct {
		name, method, host, path, token string
		status                          int
		location, body                  string
	}{
		{name: "the registry's catalog", method: "GET", host: "cr.acme.test", path: "/v2/_catalog", status: 404},
		{name: "an image without a rule", method: "GET", host: "cr.acme.test", path: "/v2/other/thing/manifests/1", status: 404, body: "NAME_UNKNOWN"},
		{
			name:     "a template",
			method:   "GET",
			host:     "dl.acme.test",
			path:     "/f/1.0/linux.tgz?a=b",
			status:   302,
			location: origin + "/f/1.0/rocket-linux.tgz?a=b",
		},
		{
			name:     "a template with a query",
			method:   "GET",
			host:     "dl.acme.test",
			path:     "/latest?x=1&os=darwin",
			status:   302,
			location: origin + "/latest/darwin?x=1",
		},
		{name: "a template without its query", method: "GET", host: "dl.acme.test", path: "/latest?x=1", status: 404},
		{name: "no outgoing URL", method: "GET", host: "dl.acme.test", path: "/seen/home", status: 200},
		{
			name:     "a regular expression",
			method:   "GET",
			host:     "dl.acme.test",
			path:     "/old/0.9/rocket.zip",
			status:   302,
			location: origin + "/old/0.9/rocket.zip",
		},
		{name: "the list of projects", method: "GET", host: "py.acme.test", path: "/simple/", status: 200, body: "rocket-skates"},
		{name: "a project's page", method: "GET", host: "py.acme.test", path: "/simple/rocket-skates/", status: 200, body: "data-requires-python"},
		{
			name:     "a project's file",
			method:   "GET",
			host:     "py.acme.test",
			path:     wheel,
			status:   302,
			location: origin + "/rocket_skates-1.0-py3-none-any.whl",
		},
		{name: "a file without a rule", method: "GET", host: "py.acme.test", path: "/simple/rocket-skates/rocket_skates-9.tar.gz", status: 404},
		{
			name:     "a whole domain",
			method:   "GET",
			host:     "www.acme.test",
			path:     "/a%2Fb/c.zip?d=%20&e",
			status:   302,
			location: "https://site.example/a%2Fb/c.zip?d=%20&e",
		},
		{name: "telemetry without tokens", method: "POST", host: "t.acme.test", path: "/open/ci", status: 200},
		{name: "telemetry with a valid token", method: "POST", host: "t.acme.test", path: "/token", token: "correct-horse", status: 200},
		{name: "telemetry with a missing token", method: "POST", host: "t.acme.test", path: "/token", status: 401},
		{name: "telemetry with an empty token list", method: "POST", host: "t.acme.test", path: "/nobody", token: "correct-horse", status: 401},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var headers []string
			if tt.token != "" {
				headers = []string{"Authorization", "Bearer " + tt.token}
			}
			resp := n.Get(tt.method, tt.host, tt.path, headers...)
			assert.Equal(t, tt.status, resp.StatusCode, "status")
			assert.Equal(t, tt.location, resp.Header.Get("Location"), "Location")

			if body := responseText(t, resp); !strings.Contains(body, tt.body) {
				t.Errorf("body %q doesn't have %q", body, tt.body)
			}
		})
	}
	n.AwaitEvents()
	want := map[string]string{
		"p-file": "1.0", "p-old": "0.9", "p-python": "1.0", "p-site": "", "p-open": "", "p-token": "",
	}
	for id, version := range want {
		rows := n.SQL(`select owner, max(version) as version from events where package_id = '%s' and counted group by owner`, id)
		require.Len(t, rows, 1, "owners with counted events of %s", id)
		assert.Equal(t, "acme", rows[0]["owner"], "owner in the events of %s", id)
		if version != "" {
			assert.Equal(t, version, rows[0]["version"], "version in the events of %s", id)
		}
	}
	if got := n.Count("select count(*) from events where package_id = 'p-nobody'"); got != 0 {
		t.Errorf("%d events were accepted for an empty token list", got)
	}
}

func TestManifestErrorsNameTheRuleAndField(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	for name, tt := range map[string]struct {
		rule string
		want []string
	}{
		"an unknown type":   {`{"type": "file-v9", "domain": "dl.acme.test"}`, []string{"rules[0].type", "file-v9"}},
		"a missing field":   {`{"type": "file-v1", "domain": "dl.acme.test", "incoming-path": "/x", "package-id": "p"}`, []string{"rules[0]", "outgoing-url", "null"}},
		"a broken template": {`{"type": "file-v1", "domain": "dl.acme.test", "incoming-path": "/x/{v", "outgoing-url": null, "package-id": "p"}`, []string{"rules[0].incoming-path"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := n.TryWithInput(`{"rules": [`+tt.rule+`]}`, "apply", "-f", "-", "--format", "manifest", "--owner", "acme")
			if err == nil {
				t.Fatal("an invalid manifest was applied")
			}
			for _, want := range append(tt.want, "nothing was applied") {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("error lacks %q:\n%v", want, err)
				}
			}
		})
	}
}

// responseText returns a response with its headers as text.
func responseText(t *testing.T, resp *http.Response) string {
	t.Helper()
	var b strings.Builder
	require.NoError(t, resp.Write(&b))
	return b.String()
}

// variables returns the variables column of a row.
func variables(t *testing.T, row map[string]any) map[string]string {
	t.Helper()
	data, err := json.Marshal(row["variables"])
	require.NoError(t, err)
	var v map[string]string
	if err := json.Unmarshal(data, &v); err != nil {
		t.Fatalf("variables %s: %v", data, err)
	}
	return v
}
