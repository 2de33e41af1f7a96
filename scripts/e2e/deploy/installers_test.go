package deploy

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// release is a served folder with the archives and installers of v1.2.0. Its programs are small
// stand-ins, which have the name of their build.
type release struct{ dir, url string }

func newRelease(t *testing.T) release {
	t.Helper()
	harness.Needs(t, "curl", "zip")
	dir, clients := t.TempDir(), t.TempDir()
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	r := release{dir, server.URL}

	for _, arch := range []string{"amd64", "arm64"} {
		r.pack(t, "linux-"+arch, "linux-"+arch)
		for system, name := range map[string]string{"linux": "tallygate", "darwin": "tallygate", "windows": "tallygate.exe"} {
			writeProgram(t, filepath.Join(clients, system+"-"+arch, name), "client-"+system+"-"+arch)
		}
	}

	t.Setenv("RELEASE_URL", r.url)
	t.Setenv("BIN_DIR", t.TempDir())
	harness.Command(t, packages+"/clients.sh", clients, dir, "v1.2.0")
	harness.Command(t, packages+"/installers.sh", dir, "v1.2.0")
	return r
}

func writeProgram(t *testing.T, path, content string) {
	t.Helper()
	require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o700)))
}

func (r release) archive(build string) string {
	return filepath.Join(r.dir, "tallygate-v1.2.0-"+build+".tar.gz")
}

func (r release) pack(t *testing.T, build, content string) {
	t.Helper()
	dir := t.TempDir()
	writeProgram(t, dir+"/tallygate", content)
	harness.Command(t, "tar", "-czf", r.archive(build), "-C", dir, "tallygate")
}

// install pipes install.sh into a command, and checks its message and which build is installed afterwards.
func (r release) install(t *testing.T, pipe, message string, fails bool, build string) {
	t.Helper()
	out, err := exec.Command("sh", "-c", "curl -fsS "+r.url+"/install.sh | "+pipe).CombinedOutput()
	assert.Contains(t, string(out), message, "output of install.sh piped into %s", pipe)
	assert.Equal(t, fails, err != nil, "whether install.sh fails when piped into %s: %v\n%s", pipe, err, out)

	if got := harness.Command(t, "sh", "-c", `cd "$BIN_DIR" && ls -A && test -x tallygate && cat tallygate`); got != "tallygate\n"+build {
		t.Errorf("after %q, the directory has %q, want %s", message, got, build)
	}
}

func TestInstallersOfARelease(t *testing.T) {
	r := newRelease(t)
	formula := harness.Command(t, "cat", r.dir+"/tallygate.rb")
	source := func(build string) string {
		archive := r.archive(build)
		return fmt.Sprintf("url %q sha256 %q", r.url+"/"+filepath.Base(archive), harness.Command(t, "sha256sum", archive)[:64])
	}
	for _, want := range []string{
		`version "1.2.0"`,
		"on_macos do on_arm do " + source("client-darwin-arm64") + " end on_intel do " + source("client-darwin-amd64"),
		"on_linux do on_arm do " + source("linux-arm64") + " end on_intel do " + source("linux-amd64"),
	} {
		if !strings.Contains(strings.Join(strings.Fields(formula), " "), want) {
			t.Errorf("the formula lacks %s:\n%s", want, formula)
		}
	}

	whole := "linux-" + runtime.GOARCH
	r.install(t, "sh", "Installed Tallygate v1.2.0", false, whole)
	r.pack(t, whole, "replaced")
	r.install(t, "sh", "Nothing was installed", true, whole)
	r.install(t, "head -n -3 | sh", "yntax error", true, whole)
}

func TestInstallScriptIgnoresWriteOutInCurlrc(t *testing.T) {
	r := newRelease(t)
	home := t.TempDir()
	writeProgram(t, home+"/.curlrc", `-w "\n"`)
	t.Setenv("CURL_HOME", home)

	r.install(t, "sh", "Installed Tallygate v1.2.0", false, "linux-"+runtime.GOARCH)
}

// The script gets another uname, and like on macOS before version 15, shasum in place of sha256sum.
func TestInstallScriptOnOtherSystems(t *testing.T) {
	harness.Needs(t, "shasum", "unzip")
	r := newRelease(t)
	tools := t.TempDir()
	harness.Command(t, "sh", "-c", `for tool in sh curl shasum tar gzip cut mkdir mktemp chmod mv rm; do ln -s "$(command -v $tool)" "$0"; done`, tools)
	writeProgram(t, tools+"/uname", "#!/bin/sh\nif [ $1 = -s ]; then echo $SYSTEM; else echo $MACHINE; fi\n")
	on := func(system, machine string) string {
		return fmt.Sprintf("SYSTEM=%s MACHINE=%s PATH=%s sh", system, machine, tools)
	}

	r.install(t, on("Darwin", "x86_64"), "This is the client", false, "client-darwin-amd64")
	r.install(t, on("Darwin", "arm64"), "This is the client", false, "client-darwin-arm64")
	r.install(t, on("MINGW64_NT-10.0", "x86_64"), "the .zip file", true, "client-darwin-arm64")
	r.install(t, on("FreeBSD", "amd64"), "no binary for FreeBSD", true, "client-darwin-arm64")

	if got := harness.Command(t, "unzip", "-p", r.dir+"/tallygate-v1.2.0-client-windows-arm64.zip", "tallygate.exe"); got != "client-windows-arm64" {
		t.Errorf("the .zip file has %q", got)
	}
}
