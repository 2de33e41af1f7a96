package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

func get(t *testing.T, url string) (int, []byte) {
	t.Helper()
	resp, err := http.Get(url)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, body
}

func TestOriginContentIsReproducible(t *testing.T) {
	first, err := startOrigin("127.0.0.1:0", false, time.Time{})
	require.NoError(t, err)
	defer first.Close()
	second, err := startOrigin(first.Addr, false, time.Time{}) // the port is in use
	require.NoError(t, err)
	defer second.Close()
	if first.Addr == second.Addr {
		t.Fatal("two origins have the same address")
	}
	for _, tag := range []string{"1.0", "latest"} {
		if a, b := digestAt(t, first, tag), digestAt(t, second, tag); a != b {
			t.Errorf("%s has the digests %s and %s, want equal ones", tag, a, b)
		}
	}
	if digestAt(t, first, "1.8") == digestAt(t, first, "1.9") {
		t.Error("1.8 and 1.9 have the same digest")
	}
	assert.Equal(t, digestAt(t, first, "1.9"), digestAt(t, first, "latest"), "latest must have the digest of 1.9")
	for _, path := range []string{"/releases/1.0/hello-linux.tgz", "/packages/demo_hello-1.0-py3-none-any.whl", "/packages/demo_hello-1.9-py3-none-any.whl", "/simple/demo-hello/"} {
		status, a := get(t, "http://"+first.Addr+path)
		_, b := get(t, "http://"+second.Addr+path)
		assert.Equal(t, http.StatusOK, status, "%s: status", path)
		assert.Equal(t, harness.DigestOf(a), harness.DigestOf(b), "digest of %s at two origins", path)
	}
	for _, path := range []string{"/releases/1.0/hello-amiga.tgz", "/releases/../hello-linux.tgz", "/simple/other/", "/"} {
		if status, _ := get(t, "http://"+first.Addr+path); status != http.StatusNotFound {
			t.Errorf("%s: got status %d, want 404", path, status)
		}
	}
}

// This uses the library of crane.
func TestCraneFollowsRedirectsToTheRegistry(t *testing.T) {
	o, err := startOrigin("127.0.0.1:0", false, time.Time{})
	require.NoError(t, err)
	defer o.Close()
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v2/" {
			http.Redirect(w, r, "http://"+registryName(o.Addr)+r.URL.Path, http.StatusFound)
		}
	}))
	defer gateway.Close()
	_, port, _ := strings.Cut(gateway.Listener.Addr().String(), ":")
	ref, err := name.ParseReference(demoHost + ":" + port + "/demo/hello:1.0")
	require.NoError(t, err)
	_, err = remote.Get(ref)
	assert.NoError(t, err)
}

func TestArchivesAreValid(t *testing.T) {
	o, err := startOrigin("127.0.0.1:0", false, time.Time{})
	require.NoError(t, err)
	defer o.Close()
	_, body := get(t, "http://"+o.Addr+"/releases/2.5/hello-macos.tgz")
	z, err := gzip.NewReader(bytes.NewReader(body))
	require.NoError(t, err)
	h, err := tar.NewReader(z).Next()
	require.NoError(t, err, "reading the tarball")
	assert.Equal(t, "hello-2.5/README", h.Name, "first file of the tarball")

	_, body = get(t, "http://"+o.Addr+"/packages/demo_hello-1.0-py3-none-any.whl")
	wheel, err := zip.NewReader(bytes.NewReader(body), int64(len(body)))
	require.NoError(t, err, "reading the wheel")
	assert.Len(t, wheel.File, 4, "files of the wheel")
}

func TestPullCommandUsesAnInstalledClient(t *testing.T) {
	for installed, want := range map[string]string{"skopeo": "skopeo inspect", "crane": "crane manifest", "podman": "podman pull", "docker": "docker pull", "none": "curl"} {
		got := pullCommand("localhost:8080", func(client string) bool { return client == installed })
		assert.Regexp(t, "^"+regexp.QuoteMeta(want), got, "with %s installed", installed)
		assert.Contains(t, got, "localhost:8080/", "with %s installed", installed)
	}
}

// runningDemo is a running demo.
type runningDemo struct {
	dataDir string
	text    string // its output
	stop    func()
}

// startDemo starts a demo and waits until it has printed its welcome message.
func startDemo(t *testing.T, dataDir string) *runningDemo {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	reader, writer := io.Pipe()
	ended := make(chan string, 1)
	go func() {
		code, err := run(ctx, &options{tallygate: harness.Binary(), dataDir: dataDir, makeUp: true, sparse: testing.Short(), address: "127.0.0.1"}, writer, io.Discard)
		writer.Close()
		assert.NoError(t, err, "running the demo")
		assert.Zero(t, code, "exit code of the demo")
		close(ended)
	}()
	d := &runningDemo{dataDir: dataDir, stop: func() { cancel(); <-ended }}
	t.Cleanup(d.stop)
	buffer := make([]byte, 64<<10)
	for !strings.Contains(d.text, "Ctrl-C") {
		n, err := reader.Read(buffer)
		if d.text += string(buffer[:n]); err != nil {
			t.Fatalf("exited after printing %q", d.text)
		}
	}
	go io.Copy(io.Discard, reader)
	return d
}

func (d *runningDemo) command(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(harness.Binary(), append(args, "--data-dir", d.dataDir)...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v: %s", args, err, out)
	}
	return string(out)
}

func TestSuggestedDownloadWorks(t *testing.T) {
	d := startDemo(t, t.TempDir())
	url := regexp.MustCompile(`http://localhost:\d+/dl/1.0/linux.tgz`).FindString(d.text)
	status, body := get(t, url)
	assert.Equal(t, http.StatusOK, status, "%s: status", url)
	assert.NotEmpty(t, body, "%s: body", url)
}

func TestRestartKeepsUserChanges(t *testing.T) {
	dir := t.TempDir()
	first := startDemo(t, dir)
	first.command(t, "delete", "package", "demo", "hello-events")
	first.command(t, "create", "package", "demo", "type=event", "name=mine", "incoming_path=/mine", "domain=localhost")
	first.stop()
	catalog := startDemo(t, dir).command(t, "export")
	assert.NotContains(t, catalog, "hello-events", "the second start must not bring back a deleted package")
	assert.Contains(t, catalog, "name: mine", "the second start must keep the user's package")
}

func TestDemoDoesNotChangeARunningNode(t *testing.T) {
	d := startDemo(t, t.TempDir())
	// as in the directory of any other node
	require.NoError(t, os.Remove(filepath.Join(d.dataDir, "demo-catalog.yaml")))
	// The first line has the version, and the leader may still store secrets.
	_, before, _ := strings.Cut(d.command(t, "export"), "\n")
	code, err := run(t.Context(), &options{tallygate: harness.Binary(), dataDir: d.dataDir, address: "127.0.0.1"}, io.Discard, io.Discard)
	assert.Equal(t, 1, code, "second demo with the same directory: exit code")
	assert.ErrorContains(t, err, "already", "second demo with the same directory")

	// Start a second demo with another directory, and with settings for the first node in its
	// environment.
	t.Setenv("TALLYGATE_DATA_DIR", d.dataDir)
	t.Setenv("TALLYGATE_ADDR", regexp.MustCompile(`http://127.0.0.1:\d+`).FindString(d.text))
	startDemo(t, t.TempDir())
	if _, after, _ := strings.Cut(d.command(t, "export", "--addr="), "\n"); after != before {
		t.Errorf("the second demo changed the catalog of the first node to\n%s", after)
	}
}

func TestPortInUse(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	opts := &options{address: "127.0.0.1", port: listener.Addr().(*net.TCPAddr).Port}
	_, _, err = opts.ports()
	assert.ErrorContains(t, err, "PORT=")
}

func digestAt(t *testing.T, o *origin, tag string) string {
	t.Helper()
	ref, err := name.ParseReference(o.Addr + "/demo/hello:" + tag)
	require.NoError(t, err)
	image, err := remote.Get(ref)
	require.NoError(t, err)
	return image.Digest.String()
}
