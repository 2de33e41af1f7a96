package docs

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// serveInternet serves the hosts that the pages name.
func serveInternet(t *testing.T, network *harness.Network, authority *harness.Authority) {
	t.Helper()
	github := newGitHub(t, "1.2", "1.1")
	network.Serve(authority, "github.com", github)
	network.Serve(authority, "api.github.com", github)
	network.Serve(authority, "pypi.org", harness.StartPackageIndex(t, "rocket", "1.2").Config.Handler)
	network.Serve(authority, "download.db-ip.com", newDatabaseHost(t))
	network.Serve(authority, "api.scarf.sh", newScarf())
	network.Serve(authority, "ghcr.io", newGHCR())

	transport := network.Transport(authority)
	t.Cleanup(transport.CloseIdleConnections)
	pushRelease(t, transport, "ghcr.io/acme/rocket", "1.1.0")
	pushRelease(t, transport, "ghcr.io/acme/rocket", "1.2.0", "1.2", "latest")
	pushRelease(t, transport, "ghcr.io/acme/skates", "latest")
}

// newGHCR returns a registry that asks even anonymous clients for a token, as GHCR and Docker Hub do. Without that, the
// gateway would redirect pulls, and learn neither their digest nor their platform.
func newGHCR() http.Handler {
	images := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	mux := http.NewServeMux()
	mux.Handle("/token", serveBytes([]byte(`{"token": "anonymous"}`)))
	mux.HandleFunc("/v2/", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer anonymous" {
			w.Header().Set("WWW-Authenticate", `Bearer realm="https://ghcr.io/token",service="ghcr.io"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		images.ServeHTTP(w, r)
	})
	return mux
}

// pushRelease uploads one image for amd64 and arm64 under all tags.
func pushRelease(t *testing.T, transport http.RoundTripper, repository string, tags ...string) {
	t.Helper()
	index := harness.NewIndex(t, harness.OCIFormat)
	for _, tag := range tags {
		reference, err := name.ParseReference(repository + ":" + tag)
		require.NoError(t, err)
		require.NoError(t, remote.WriteIndex(reference, index, remote.WithTransport(transport)))
	}
}

// newGitHub returns the site and the API of GitHub with releases of acme/rocket, the newest first.
func newGitHub(t *testing.T, versions ...string) http.Handler {
	t.Helper()
	mux := http.NewServeMux()
	var releases []map[string]any
	id := 0
	for age, version := range versions {
		published := time.Now().AddDate(0, 0, -1-age)
		var assets []map[string]any
		for file, content := range releaseFiles(t, version) {
			id++
			assets = append(assets, map[string]any{"id": id, "name": file, "size": len(content), "digest": harness.DigestOf(content), "created_at": published})
			mux.Handle("/acme/rocket/releases/download/v"+version+"/"+file, serveBytes(content))
		}
		releases = append(releases, map[string]any{"tag_name": "v" + version, "published_at": published, "assets": assets})
	}

	list, err := json.Marshal(releases)
	require.NoError(t, err)
	mux.Handle("/repos/acme/rocket/releases", serveBytes(list))
	mux.Handle("/repos/acme/rocket/security-advisories", serveBytes([]byte("[]")))
	mux.Handle("/acme/rocket/releases/latest", http.RedirectHandler("/acme/rocket/releases/tag/v"+versions[0], http.StatusFound))
	mux.Handle("/acme/rocket/releases/download/v1.2/rocket-linux.tgz", serveBytes(nil)) // of the README
	return mux
}

// releaseFiles returns the files of a release by their names: archives and a Debian package, each
// with a program that prints its version.
func releaseFiles(t *testing.T, version string) map[string][]byte {
	t.Helper()
	root, out := t.TempDir(), t.TempDir()
	harness.Command(t, "install", "-d", "-m", "755", root+"/DEBIAN", root+"/usr/bin")
	write(t, root+"/DEBIAN/control", "Package: rocket\nVersion: "+version+"\nArchitecture: all\nMaintainer: Acme <a@acme.org>\nDescription: flies\n")
	write(t, root+"/usr/bin/rocket", "#!/bin/sh\necho rocket "+version+"\n")
	harness.Command(t, "chmod", "755", root+"/usr/bin/rocket")
	harness.Command(t, "tar", "-C", root+"/usr/bin", "-czf", out+"/archive", "rocket")
	harness.Command(t, "dpkg-deb", "--root-owner-group", "-Zgzip", "--build", root, out+"/deb")

	files := map[string][]byte{"rocket_" + version + "_all.deb": read(t, out+"/deb")}
	for _, arch := range []string{"amd64", runtime.GOARCH} {
		files["rocket-linux-"+arch+".tar.gz"] = read(t, out+"/archive")
	}
	return files
}

// newDatabaseHost returns the host of the free country and network databases.
func newDatabaseHost(t *testing.T) http.Handler {
	t.Helper()
	countries := read(t, harness.FreeDatabase(t, "DBIP-Country-Lite"))
	networks := read(t, harness.FreeDatabase(t, "DBIP-ASN-Lite (compat=GeoLite2-ASN)"))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		database := countries
		if strings.Contains(r.URL.Path, "-asn-") {
			database = networks
		}
		compressed := gzip.NewWriter(w)
		_, _ = compressed.Write(database) // the client sees errors
		_ = compressed.Close()
	})
}

// newScarf returns Scarf's export of events, with one download of yesterday.
func newScarf() http.Handler {
	yesterday := time.Now().UTC().AddDate(0, 0, -1).Format(time.DateTime)
	mux := http.NewServeMux()
	mux.Handle("/v2/packages/acme/events", serveBytes(fmt.Appendf(nil,
		"id,type,package,version,time,user_agent,origin_id,origin_country\n1,binary-download,rocket,1.1,%s,curl/8.5.0,4f2a,DE\n", yesterday)))
	return mux
}

func serveBytes(content []byte) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	})
}

func read(t *testing.T, file string) []byte {
	t.Helper()
	content, err := os.ReadFile(file)
	require.NoError(t, err)
	return content
}
