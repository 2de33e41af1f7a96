package python

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// makeWheel returns a wheel (PEP 427) with one module.
func makeWheel(t *testing.T, version string) []byte {
	t.Helper()
	info := "rocket_skates-" + version + ".dist-info/"
	files := []struct{ name, text string }{
		{"rocket_skates.py", "speed = 9000\n"},
		{info + "METADATA", metadata(version)},
		{info + "WHEEL", "Wheel-Version: 1.0\nGenerator: test\nRoot-Is-Purelib: true\nTag: py3-none-any\n"},
	}
	var b bytes.Buffer
	zw := zip.NewWriter(&b)
	record := ""
	add := func(name, text string) {
		w, err := zw.Create(name)
		require.NoError(t, err)
		_, err = w.Write([]byte(text))
		require.NoError(t, err)
	}
	for _, f := range files {
		add(f.name, f.text)
		digest := sha256.Sum256([]byte(f.text))
		record += fmt.Sprintf("%s,sha256=%s,%d\n", f.name, base64.RawURLEncoding.EncodeToString(digest[:]), len(f.text))
	}
	add(info+"RECORD", record+info+"RECORD,,\n")
	require.NoError(t, zw.Close())
	return b.Bytes()
}

func metadata(version string) string {
	return "Metadata-Version: 2.1\nName: rocket-skates\nVersion: " + version + "\n"
}

// staticIndex starts an index that serves wheels on an HTML page with relative links.
func staticIndex(t *testing.T, versions ...string) *httptest.Server {
	mux := http.NewServeMux()
	page := "<!DOCTYPE html><html><body>\n"
	for _, version := range versions {
		name, data := "rocket_skates-"+version+"-py3-none-any.whl", makeWheel(t, version)
		digest, ofMetadata := sha256.Sum256(data), sha256.Sum256([]byte(metadata(version)))
		page += fmt.Sprintf("<a href=\"../../files/%s#sha256=%s\" data-core-metadata=\"sha256=%s\" data-requires-python=\"&gt;=3.6\">%s</a>\n",
			url.PathEscape(name), hex.EncodeToString(digest[:]), hex.EncodeToString(ofMetadata[:]), name)
		mux.HandleFunc("GET /files/"+name, func(w http.ResponseWriter, r *http.Request) { _, _ = w.Write(data) })
		mux.HandleFunc("GET /files/"+name+".metadata", func(w http.ResponseWriter, r *http.Request) { _, _ = w.Write([]byte(metadata(version))) })
	}
	mux.HandleFunc("GET /simple/rocket-skates/{$}", serveText("text/html", page))
	srv := httptest.NewServer(mux)
	t.Cleanup(srv.Close)
	return srv
}

// gateway starts a gateway to an index.
func gateway(t *testing.T, indexURL string, n *recorder) *httptest.Server {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	t.Cleanup(transport.CloseIdleConnections)
	h := newHandler(t, Options{Transport: transport})
	host := hostWith(&catalog.PythonProject{Project: "rocket-skates", RepositoryURL: indexURL, PlainHTTP: true})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h.serve(w, r, host, n.recordOf(r)) }))
	t.Cleanup(srv.Close)
	return srv
}

// wantDownload checks that the only countable event is a download of version.
func wantDownload(t *testing.T, n *recorder, version string) {
	t.Helper()
	var versions []string
	for _, e := range n.all() {
		if e.Countable {
			versions = append(versions, e.Type+" "+e.Version)
		}
	}
	if got := strings.Join(versions, ", "); got != event.BinaryDownload+" "+version {
		t.Errorf("got countable events %q, want a download of %s", got, version)
	}
}

// cleanEnv returns an environment without the machine's settings for pip.
func cleanEnv(t *testing.T) []string {
	return []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "PYENV_ROOT=" + os.Getenv("PYENV_ROOT"),
		"PIP_CONFIG_FILE=" + os.DevNull, "PIP_DISABLE_PIP_VERSION_CHECK=1", "PIP_NO_INPUT=1", "NO_PROXY=127.0.0.1",
	}
}

// pip runs pip and returns its output.
func pip(t *testing.T, args ...string) string {
	t.Helper()
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("python3 is not installed")
	}
	if err := exec.Command(python, "-m", "pip", "--version").Run(); err != nil {
		t.Skip("pip is not installed")
	}
	cmd := exec.CommandContext(t.Context(), python, append([]string{"-m", "pip"}, args...)...)
	cmd.Env = cleanEnv(t)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("pip %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func TestPipInstallsThroughTheGateway(t *testing.T) {
	if testing.Short() {
		t.Skip("runs in make e2e-full: pip takes seconds to start")
	}
	origin := staticIndex(t, "1.0", "1.1+local.2")
	checkInstalled := func(t *testing.T, dir, version string) {
		t.Helper()
		_, err := os.Stat(filepath.Join(dir, "rocket_skates.py"))
		assert.NoError(t, err)
		_, err = os.Stat(filepath.Join(dir, "rocket_skates-"+version+".dist-info"))
		assert.NoError(t, err)
	}
	t.Run("--index-url", func(t *testing.T) {
		var n recorder
		srv, dir := gateway(t, origin.URL+"/simple/", &n), t.TempDir()
		pip(t, "install", "--no-cache-dir", "--index-url", srv.URL+"/simple/", "--trusted-host", "127.0.0.1", "--target", dir, "Rocket.Skates==1.0")
		checkInstalled(t, dir, "1.0")
		wantDownload(t, &n, "1.0")
		var types []string
		for _, e := range n.all() {
			types = append(types, e.Type+" "+e.Version)
		}
		// pip requests the page, from version 23.2 on the metadata of the chosen file, and the file.
		want := "index-fetch , index-fetch 1.0, binary-download 1.0"
		if versioning.CompareNumbers(strings.Fields(pip(t, "--version"))[1], "23.2") < 0 {
			want = "index-fetch , binary-download 1.0"
		}
		if got := strings.Join(types, ", "); got != want {
			t.Errorf("got events %q", got)
		}
	})
	t.Run("requirements file with a hash", func(t *testing.T) {
		var n recorder
		srv, dir := gateway(t, origin.URL+"/simple/", &n), t.TempDir()
		digest := sha256.Sum256(makeWheel(t, "1.1+local.2"))
		requirements := filepath.Join(t.TempDir(), "requirements.txt")
		text := "--index-url " + srv.URL + "/simple/\nrocket-skates==1.1+local.2 --hash=sha256:" + hex.EncodeToString(digest[:]) + "\n"
		require.NoError(t, os.WriteFile(requirements, []byte(text), 0o600))
		pip(t, "install", "--no-cache-dir", "--trusted-host", "127.0.0.1", "--target", dir, "-r", requirements)
		checkInstalled(t, dir, "1.1+local.2")
		wantDownload(t, &n, "1.1+local.2")
	})
	t.Run("--extra-index-url, project missing in the first index", func(t *testing.T) {
		var n recorder
		srv, dir := gateway(t, origin.URL+"/simple/", &n), t.TempDir()
		empty := httptest.NewServer(http.NotFoundHandler())
		defer empty.Close()
		pip(t, "install", "--no-cache-dir", "--index-url", empty.URL+"/simple/", "--extra-index-url", srv.URL+"/simple/", "--target", dir, "rocket-skates")
		checkInstalled(t, dir, "1.1+local.2")
		wantDownload(t, &n, "1.1+local.2")
	})
	t.Run("pip download through two gateways", func(t *testing.T) {
		var inner, outer recorder
		dir := t.TempDir()
		first := gateway(t, origin.URL+"/simple/", &inner)
		second := gateway(t, first.URL+"/simple/", &outer)
		pip(t, "download", "--no-cache-dir", "--no-deps", "--index-url", second.URL+"/simple/", "--dest", dir, "rocket-skates<1.1")
		_, err := os.Stat(filepath.Join(dir, "rocket_skates-1.0-py3-none-any.whl"))
		assert.NoError(t, err)
		for _, n := range []*recorder{&inner, &outer} {
			wantDownload(t, n, "1.0")
		}
	})
}

func TestUvInstallsThroughTheGateway(t *testing.T) {
	uv, err := exec.LookPath("../../../.tools/uv") // from `make test-integration`
	if err != nil {
		uv, err = exec.LookPath("uv")
	}
	if err != nil {
		t.Skip("uv is not installed")
	}
	var n recorder
	srv, dir := gateway(t, staticIndex(t, "1.0").URL+"/simple/", &n), t.TempDir()
	cmd := exec.CommandContext(t.Context(), uv, "pip", "install", "--no-config", "--no-cache", "--default-index", srv.URL+"/simple/", "--target", dir, "rocket-skates")
	cmd.Env = cleanEnv(t)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("uv: %v\n%s", err, out)
	}
	wantDownload(t, &n, "1.0")
}
