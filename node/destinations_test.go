package node

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/node/config"
)

// catalogAt returns a file package and an image that are both below a folder of a host.
func catalogAt(host, folder string) string {
	return fmt.Sprintf(`
owner: acme
organizations: [{name: acme}]
packages:
  - {name: rocket, type: file, domains: [get.acme.test], incoming_path: "/*", outgoing_url: "http://%[1]s/%[2]s/*"}
  - {name: app, type: docker, domains: [get.acme.test], public_name: app, backend_registry: "%[1]s", repository_name: %[2]s/app, plain_http: true}
`, host, folder)
}

func TestAMistypedDestinationIsNamedAndBecomesAProblem(t *testing.T) {
	t.Parallel()
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/typo/") {
			assert.NotContains(t, r.URL.Path, "personal", "path that only one client has requested")
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		fmt.Fprint(w, `{"schemaVersion":2}`)
	}))
	t.Cleanup(origin.Close)
	host := origin.Listener.Addr().String()

	n := startTestNode(t, behindProxy, func(c *config.Config) { c.CheckFiles = true })
	n.apply(catalogAt(host, "old"))
	n.get("get.acme.test", "/personal.tgz")
	for _, client := range []string{"192.0.2.1", "198.51.100.1"} {
		n.get("get.acme.test", "/linux.tgz", "X-Forwarded-For", client)
		n.get("get.acme.test", "/v2/app/manifests/1.2", "X-Forwarded-For", client)
	}
	n.awaitEvents(5)

	// A busy machine may run out of time, so the dry runs are repeated.
	dryRun := func() string { return n.must("POST", "/v1/apply?dry_run=true", catalogAt(host, "typo")) }
	awaitText(t, "lacks /linux.tgz", dryRun)
	awaitText(t, "lacks the tag 1.2", dryRun)

	n.must("POST", "/v1/apply?force=true", catalogAt(host, "typo"))
	awaitText(t, "has broken downloads of 2 packages", n.shows("/v1/health"))

	n.apply(catalogAt(host, "old"))
	awaitText(t, "false", func() string { return fmt.Sprint(strings.Contains(n.shows("/v1/health")(), "broken-destination")) })
}

func TestQuietImagesAndPythonProjectsAreTried(t *testing.T) {
	t.Parallel()
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v2/acme/app/tags/list":
			fmt.Fprint(w, `{"tags": ["1.1", "1.2"]}`)
		case "/v2/acme/app/manifests/1.2":
			w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		case "/simple/kite/":
			w.Header().Set("Content-Type", "text/html")
			fmt.Fprint(w, `<a href="/kite-1.1.tar.gz">kite-1.1.tar.gz</a><a href="/kite-1.2.tar.gz">kite-1.2.tar.gz</a>`)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(old.Close)

	secure := httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	secure.StartTLS()
	t.Cleanup(secure.Close)
	wrongName := strings.Replace(secure.URL, "127.0.0.1", "localhost", 1) // the certificate doesn't have this name

	closed := httptest.NewServer(http.NotFoundHandler())
	closed.Close()

	at := func(url string) string {
		scheme, host, _ := strings.Cut(url, "://")
		return fmt.Sprintf(`
owner: acme
organizations: [{name: acme}]
packages:
  - {name: app, type: docker, backend_registry: "%[1]s", plain_http: %[2]t}
  - {name: kite, type: python, repository_url: "%[3]s/simple/", plain_http: %[2]t}
`, host, scheme == "http", url)
	}
	n := startTestNode(t, func(c *config.Config) { c.CheckFiles, c.AllowPrivate = true, true })
	n.apply(at(old.URL))

	for url, cause := range map[string]string{
		closed.URL: "refuses connections",
		wrongName:  "has an invalid certificate",
		"https://" + old.Listener.Addr().String(): "fails the TLS handshake",
	} {
		dryRun := func() string { return n.must("POST", "/v1/apply?dry_run=true", at(url)) }
		awaitText(t, cause+", so it can't serve the tag 1.2", dryRun)
		awaitText(t, cause+", so it can't serve kite-1.2.tar.gz", dryRun)
	}
}
