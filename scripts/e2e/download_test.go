package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// filesCatalog returns a catalog with a file package and an event package.
func filesCatalog(origin string) string {
	return fmt.Sprintf(`
organizations: [{name: acme}]
packages:
  - owner: acme
    name: rocket
    type: file
    domains: [get.acme.test]
    routes:
      - incoming_path: /dl/{version}/{platform}.tgz
        outgoing_url: %[1]s/releases/{version}/rocket-{platform}.tgz
      - incoming_path: /raw/{+path}
        outgoing_url: %[1]s/raw/{+path}?from=gateway
      - incoming_path: /ping
  - owner: acme
    name: telemetry
    type: event
    domains: [get.acme.test]
    incoming_path: /events
`, origin)
}

// startOrigin starts an origin that responds to each request with its path and query.
func startOrigin(t *testing.T) *httptest.Server {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "bytes of %s", r.URL.RequestURI())
	}))
	t.Cleanup(s.Close)
	return s
}

func TestCurlDownloadIsRedirectedAndRecorded(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "curl")
	origin := startOrigin(t)
	n := harness.StartNode(t)
	n.Apply(filesCatalog(origin.URL))

	host, port, _ := strings.Cut(n.Gateway, ":")
	got := harness.Command(t, "curl", "-sSL", "--resolve", "get.acme.test:"+port+":"+host,
		"http://get.acme.test:"+port+"/dl/1.2/linux-amd64.tgz?channel=docs")
	if want := "bytes of /releases/1.2/rocket-linux-amd64.tgz?channel=docs"; got != want {
		t.Errorf("curl got %q, want %q", got, want)
	}
	n.AwaitEvents()
	rows := n.SQL(`select type, package, version, platform, client, domain, status, counted, variables from events`)
	if len(rows) != 1 {
		t.Fatalf("%d rows, want 1: %v", len(rows), rows)
	}
	checkRow(t, rows[0], map[string]any{
		"type": "binary-download", "package": "rocket", "version": "1.2", "platform": "linux",
		"client": "curl", "domain": "get.acme.test", "status": float64(302), "counted": true,
	})
	if v := fmt.Sprint(rows[0]["variables"]); !strings.Contains(v, "channel:docs") {
		t.Errorf("variables are %s, want channel:docs among them", v)
	}
}

func TestStatusAndLocation(t *testing.T) {
	t.Parallel()
	origin := startOrigin(t)
	n := harness.StartNode(t)
	n.Apply(filesCatalog(origin.URL))
	tests := []struct {
		name, method, host, path string
		status                   int
		location                 string
	}{
		{
			name:     "template",
			method:   "GET",
			host:     "get.acme.test",
			path:     "/dl/2.0/darwin.tgz",
			status:   302,
			location: origin.URL + "/releases/2.0/rocket-darwin.tgz",
		},
		{
			name:     "HEAD",
			method:   "HEAD",
			host:     "get.acme.test",
			path:     "/dl/2.0/darwin.tgz",
			status:   302,
			location: origin.URL + "/releases/2.0/rocket-darwin.tgz",
		},
		{
			name:     "reserved expansion keeps slashes and encoding",
			method:   "GET",
			host:     "get.acme.test",
			path:     "/raw/a/b%20c?x=1",
			status:   302,
			location: origin.URL + "/raw/a/b%20c?from=gateway&x=1",
		},
		{
			name:     "parameter of the outgoing URL takes precedence",
			method:   "GET",
			host:     "get.acme.test",
			path:     "/raw/a?from=client",
			status:   302,
			location: origin.URL + "/raw/a?from=gateway",
		},
		{name: "no outgoing URL", method: "GET", host: "get.acme.test", path: "/ping", status: 200},
		{name: "host in capitals, with a port and a dot", method: "GET", host: "GET.acme.test.:8080", path: "/ping", status: 200},
		{name: "unknown path", method: "GET", host: "get.acme.test", path: "/nothing", status: 404},
		{name: "unknown host", method: "GET", host: "unknown.test", path: "/dl/2.0/darwin.tgz", status: 404},
		{name: "incomplete path", method: "GET", host: "get.acme.test", path: "/dl/2.0/", status: 404},
		{name: "registry catalog", method: "GET", host: "get.acme.test", path: "/v2/_catalog", status: 404},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			resp := n.Get(tt.method, tt.host, tt.path)
			assert.Equal(t, tt.status, resp.StatusCode, "status")
			assert.Equal(t, tt.location, resp.Header.Get("Location"), "Location")
		})
	}
}

func TestRestartKeepsCatalogAndEvents(t *testing.T) {
	t.Parallel()
	origin := startOrigin(t)
	for _, end := range []struct {
		name string
		end  func(*harness.Node)
	}{{"stopped", (*harness.Node).Stop}, {"killed", (*harness.Node).Kill}} {
		t.Run(end.name, func(t *testing.T) {
			n := harness.StartNode(t)
			n.Apply(filesCatalog(origin.URL))
			n.Get("GET", "get.acme.test", "/ping") // 200 means stored
			before := n.Catalog()
			end.end(n)
			n.Start()
			if after := n.Catalog(); after != before {
				t.Errorf("the catalog changed to\n%s\nfrom\n%s", after, before)
			}
			if got := n.Get("GET", "get.acme.test", "/dl/1/linux.tgz").StatusCode; got != 302 {
				t.Errorf("status %d, want 302", got)
			}
			harness.WaitFor(t, "the events of both requests", func() error {
				if got := n.Count("select count(*) from events"); got != 2 {
					return fmt.Errorf("%d rows", got)
				}
				return nil
			})
		})
	}
}

func TestInvalidCatalogFileIsRejectedWithAllErrors(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	n.Apply("organizations: [{name: acme}]")
	before := n.Catalog()
	wrong := `
organizations: [{name: acme}, {name: "Bad Name"}]
packages:
  - {owner: acme, name: a, type: file, routes: [{incoming_path: "/x/{version", outgoing_url: "https://example.org/{version}"}]}
  - {owner: acme, name: b, type: file, routes: [{incoming_path: "/y/{version}", outgoing_url: "https://example.org/{platform}"}]}
  - {owner: acme, name: c, type: file, routs: []}
  - {owner: nobody, name: d, type: docker, backend_registry: ghcr.io, repository_name: acme/d}
`
	file := filepath.Join(t.TempDir(), "wrong.yaml")
	require.NoError(t, os.WriteFile(file, []byte(wrong), 0o600))
	_, err := n.Try("apply", "-f", file)
	if err == nil {
		t.Fatal("an invalid file was applied")
	}
	for _, want := range []string{"wrong.yaml:2:", "wrong.yaml:4:", "wrong.yaml:5:", "platform", "wrong.yaml:6:", `"routes"`, "wrong.yaml:7:", "nothing was applied"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("error lacks %q", want)
		}
	}
	if t.Failed() {
		t.Logf("error:\n%v", err)
	}
	if after := n.Catalog(); after != before {
		t.Errorf("the catalog changed:\n%s", after)
	}
}

func TestDryRunPrintsChangesWithoutApplyingThem(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	text := filesCatalog("https://origin.example")
	plan, err := n.TryWithInput(text, "apply", "-f", "-", "--dry-run")
	require.NoError(t, err)
	assert.Contains(t, plan, "rocket", "the plan lacks the new package")
	assert.Contains(t, plan, "+", "the plan lacks the new package")

	if got := n.Get("GET", "get.acme.test", "/ping").StatusCode; got != 404 {
		t.Errorf("a dry run created a route: got status %d, want 404", got)
	}
	n.Apply(text)
	again, err := n.TryWithInput(text, "apply", "-f", "-")
	require.NoError(t, err)
	assert.NotContains(t, again, "\n+", "applying the same file again plans changes")
	assert.NotContains(t, again, "\n~", "applying the same file again plans changes")
}
