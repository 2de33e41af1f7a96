package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// packagesWithFailover are a file, a small file, a Python project and an image. The arguments are the name of the way in which the
// first origin fails, that origin's host, and the failover's host.
const packagesWithFailover = `
  - owner: acme
    name: %[1]s-file
    type: file
    domains: [%[1]s.acme.test]
    routes:
      - {incoming_path: /rocket.tgz, outgoing_url: "http://%[2]s/rocket.tgz", failover_origins: ["http://%[3]s/rocket.tgz"]}
      - {incoming_path: /get.sh, always_proxy: true, outgoing_url: "http://%[2]s/get.sh", failover_origins: ["http://%[3]s/get.sh"]}
  - owner: acme
    name: %[1]s-python
    type: python
    domains: [%[1]s.acme.test]
    project: rocket
    repository_url: http://%[2]s/simple/
    failover_indexes: ["http://%[3]s/simple/"]
    plain_http: true
  - owner: acme
    name: %[1]s-image
    type: docker
    domains: [%[1]s.acme.test]
    backend_registry: "%[2]s"
    repository_name: acme/rocket
    failover_registries: ["%[3]s"]
    plain_http: true
`

// startHost starts a server and returns its host.
func startHost(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://")
}

func refusingWith(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, status) }
}

// serveCopies is a failover for all types of packages. Each response contains the word "copy".
func serveCopies(w http.ResponseWriter, r *http.Request) {
	switch {
	case strings.HasPrefix(r.URL.Path, "/simple/"):
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprint(w, `<a href="/rocket-1.0+copy-py3-none-any.whl">rocket-1.0+copy-py3-none-any.whl</a>`)
	case strings.HasPrefix(r.URL.Path, "/v2/"):
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		fmt.Fprint(w, `{"schemaVersion": 2, "annotations": {"from": "copy"}}`)
	default:
		fmt.Fprint(w, "copy")
	}
}

func TestFailoverHelpsHoweverTheFirstOriginFails(t *testing.T) {
	t.Parallel()
	failover := startHost(t, serveCopies)
	firstOrigins := map[string]string{
		"unreachable": harness.FreeAddress(t),
		"broken":      startHost(t, refusingWith(http.StatusServiceUnavailable, "down")),
		"busy":        startHost(t, refusingWith(http.StatusTooManyRequests, "too many requests")),
		"unpaid":      startHost(t, refusingWith(http.StatusPaymentRequired, "payment required")),
		"capped":      startHost(t, refusingWith(http.StatusForbidden, `{"code": "download_cap_exceeded"}`)),
	}

	n := harness.StartNode(t, "--trusted-proxies", "127.0.0.0/8")
	catalog := "organizations: [{name: acme}]\npackages:"
	for way, first := range firstOrigins {
		catalog += fmt.Sprintf(packagesWithFailover, way, first, failover)
	}
	n.Apply(catalog)

	// Files are checked once several clients have asked for them, and a restart begins the checks at once.
	for way := range firstOrigins {
		for _, client := range []string{"192.0.2.1", "198.51.100.1"} {
			n.Get("GET", way+".acme.test", "/rocket.tgz", "X-Forwarded-For", client, "User-Agent", "curl/8.5.0")
		}
	}
	n.AwaitEvents()
	n.Stop()
	n.Start()

	for way := range firstOrigins {
		download := func(path string) string {
			resp := n.Get("GET", way+".acme.test", path)
			if location := resp.Header.Get("Location"); location != "" {
				return "a redirect to " + strings.Replace(location, failover, "copy", 1)
			}
			body, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			return string(body)
		}

		for _, path := range []string{"/get.sh", "/simple/rocket/", "/v2/acme/rocket/manifests/1"} {
			assert.Contains(t, download(path), "copy", "%s while the first origin is %s", path, way)
		}
		harness.WaitFor(t, "redirects to the failover while the first origin is "+way, func() error {
			if got := download("/rocket.tgz"); !strings.Contains(got, "copy") {
				return fmt.Errorf("got %s", got)
			}
			return nil
		})
	}
}
