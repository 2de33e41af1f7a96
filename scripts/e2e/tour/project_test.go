package tour

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const catalogFormat = `
owner: acme
organizations: [{name: acme}]
packages:
  - name: archive
    type: file
    domains: [localhost]
    incoming_path: /dl/{version}/linux.tgz
    outgoing_url: %s/releases/{version}/linux.tgz
  - name: image
    type: docker
    domains: [localhost]
    backend_registry: %s
    repository_name: acme/rocket
    plain_http: true
  - name: rocket
    type: python
    domains: [localhost]
    repository_url: %s/simple/
    plain_http: true
`

// startOrigins starts the hosts of a file, an image and a Python package, and returns the catalog that serves them.
func startOrigins(t *testing.T) (catalog string) {
	t.Helper()
	files := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "bytes of ", r.URL.Path)
	}))
	t.Cleanup(files.Close)

	images := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(images.Close)
	registryHost := onLocalhost(images.Listener.Addr().String())
	if err := remote.WriteIndex(imageAt(t, registryHost), harness.NewIndex(t, harness.OCIFormat)); err != nil {
		t.Fatalf("push the image: %v", err)
	}

	index := harness.StartPackageIndex(t, "rocket", "3.0.0")
	return fmt.Sprintf(catalogFormat, files.URL, registryHost, index.URL)
}

// onLocalhost returns a loopback address with the name that the packages have as their domain.
func onLocalhost(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return "localhost:" + port
}

func imageAt(t *testing.T, host string) name.Reference {
	t.Helper()
	ref, err := name.ParseReference(host+"/acme/rocket:2.0.0", name.Insecure)
	require.NoError(t, err)
	return ref
}

var client = &http.Client{Timeout: harness.Patience}

// get follows redirects, and returns the body of a successful response.
func get(t *testing.T, address string) string {
	t.Helper()
	resp, err := client.Get(address)
	require.NoError(t, err)
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %s: %s", address, resp.Status, body)
	}
	return string(body)
}

func downloadFile(t *testing.T, n *harness.Node, version string) {
	t.Helper()
	got := get(t, "http://"+onLocalhost(n.Gateway)+"/dl/"+version+"/linux.tgz")
	if want := "bytes of /releases/" + version + "/linux.tgz"; got != want {
		t.Errorf("the file has %q, want %q", got, want)
	}
}

// pullImage fetches the index, a manifest and its layers. The library checks their digests.
func pullImage(t *testing.T, n *harness.Node) {
	t.Helper()
	ref := imageAt(t, onLocalhost(n.Gateway))
	image, err := remote.Image(ref, remote.WithContext(t.Context()))
	if err != nil {
		t.Fatalf("pull the manifest: %v", err)
	}
	if err := tarball.Write(ref, image, io.Discard); err != nil {
		t.Errorf("pull the layers: %v", err)
	}
}

var wheelLink = regexp.MustCompile(`href="([^"#]+\.whl)#sha256=([0-9a-f]+)"`)

// downloadWheel follows the link of the package index, and checks the file's digest, as pip does.
func downloadWheel(t *testing.T, n *harness.Node) {
	t.Helper()
	index := &url.URL{Scheme: "http", Host: onLocalhost(n.Gateway), Path: "/simple/rocket/"}
	page := get(t, index.String())
	link := wheelLink.FindStringSubmatch(page)
	if link == nil {
		t.Fatalf("the package index has no wheel:\n%s", page)
	}

	wheel, err := index.Parse(link[1])
	require.NoError(t, err)
	got := harness.DigestOf([]byte(get(t, wheel.String())))
	if want := "sha256:" + link[2]; got != want {
		t.Errorf("the wheel has the digest %s, want %s", got, want)
	}
}

// awaitDownloads waits until a node has counted exactly these downloads, each given as "package version", in sorted order.
func awaitDownloads(t *testing.T, n *harness.Node, want ...string) {
	t.Helper()
	harness.WaitFor(t, "the downloads to be counted", func() error {
		rows, err := n.TrySQL(`SELECT string_agg(concat_ws(' ', package, version), ', ' ORDER BY package, version) AS list FROM downloads`)
		if err != nil {
			return err
		}
		if got := rows[0]["list"]; got != strings.Join(want, ", ") {
			return fmt.Errorf("counted downloads (package, version): got %v, want %q", got, want)
		}
		return nil
	})
}
