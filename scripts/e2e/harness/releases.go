package harness

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Gitea is a fake Gitea server with the releases of acme/rocket. Like the real Gitea, it reports no digests.
type Gitea struct {
	*httptest.Server

	mu       sync.Mutex
	releases []giteaRelease // newest first
	files    map[string][]byte
	requests map[string]int // number of requests from nodes, by file name
}

type giteaRelease struct {
	Tag       string           `json:"tag_name"`
	Published time.Time        `json:"published_at"`
	Assets    []map[string]any `json:"assets"`
}

// StartGitea starts a server on an IP address.
func StartGitea(t *testing.T, address string) *Gitea {
	t.Helper()
	l, err := net.Listen("tcp", address+":0")
	require.NoError(t, err)
	g := &Gitea{files: map[string][]byte{}, requests: map[string]int{}}
	g.Server = &httptest.Server{Listener: l, Config: &http.Server{Handler: g}}
	g.Start()
	t.Cleanup(g.Close)
	return g
}

func (g *Gitea) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch file := g.files[r.URL.Path]; {
	case r.URL.Path == "/api/v1/repos/acme/rocket/releases":
		_ = json.NewEncoder(w).Encode(g.releases)
	case r.URL.Path == "/acme/rocket/releases/latest":
		http.Redirect(w, r, "/acme/rocket/releases/tag/"+g.releases[0].Tag, http.StatusFound)
	case file != nil:
		if !strings.Contains(r.UserAgent(), "APT") {
			g.requests[path.Base(r.URL.Path)]++
		}
		_, _ = w.Write(file)
	default:
		http.NotFound(w, r)
	}
}

// Release publishes a version with the given files, which are keyed by name.
func (g *Gitea) Release(version string, files map[string][]byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := giteaRelease{Tag: "v" + version, Published: time.Now()}
	for name, content := range files {
		g.files["/acme/rocket/releases/download/"+r.Tag+"/"+name] = content
		r.Assets = append(r.Assets, map[string]any{"id": len(g.files), "name": name, "size": len(content), "created_at": r.Published})
	}
	g.releases = slices.Insert(g.releases, 0, r)
}

// AddFile serves a file that belongs to no listed release.
func (g *Gitea) AddFile(path string, content []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.files[path] = content
}

// Requests returns how often clients other than apt have asked for a file.
func (g *Gitea) Requests(name string) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.requests[name]
}

// ReleaseDebs publishes a version with Debian packages of "rocket" for amd64 and arm64. The compression is passed to dpkg-deb -Z.
func (g *Gitea) ReleaseDebs(t *testing.T, version, compression string) {
	t.Helper()
	files := map[string][]byte{}
	for _, arch := range []string{"amd64", "arm64"} {
		control := fmt.Sprintf("Package: rocket\nVersion: %s\nArchitecture: %s\n", strings.ReplaceAll(version, "-", "~"), arch)
		files["rocket_"+version+"_"+arch+".deb"] = Deb(t, control, version, compression)
	}
	g.Release(version, files)
}

// Deb builds a Debian package with the given control fields. The package installs one file with the given content, which
// [Apt.Installed] reads back.
func Deb(t *testing.T, control, content, compression string) []byte {
	t.Helper()
	dir, deb := t.TempDir(), filepath.Join(t.TempDir(), "rocket.deb")
	writeBelow(t, dir, "DEBIAN/control", control+"Maintainer: Acme <a@acme.test>\nDescription: flies\n Far.\n .\n And fast.\n")
	writeBelow(t, dir, "rocket-version", content)
	Command(t, "dpkg-deb", "--nocheck", "--root-owner-group", "-Z"+compression, "--build", dir, deb)
	return []byte(Command(t, "cat", deb))
}

func writeBelow(t *testing.T, dir, name, content string) {
	t.Helper()
	name = filepath.Join(dir, name)
	require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
	require.NoError(t, os.WriteFile(name, []byte(content), 0o644))
}

// Apt is this machine's apt with a root directory of its own.
type Apt struct{ root string }

// NewApt returns a system with no packages, and one .sources file.
func NewApt(t *testing.T, sources string) *Apt {
	t.Helper()
	a := &Apt{t.TempDir()}
	for name := range strings.FieldsSeq(`etc/apt/apt.conf.d/.keep etc/apt/preferences.d/.keep var/lib/dpkg/status var/log/apt/.keep var/cache/apt/archives/partial/.keep var/lib/apt/lists/partial/.keep`) {
		writeBelow(t, a.root, name, "")
	}
	a.Write(t, "etc/apt/sources.list.d/acme.sources", sources)
	writeBelow(t, a.root, "apt.conf", fmt.Sprintf(`Dir "%s"; Dir::State::status "%[1]s/var/lib/dpkg/status"; APT::Sandbox::User "root"; Acquire::Retries "0";
DPkg::Options { "--root=%[1]s"; "--log=%[1]s/dpkg.log"; "--force-not-root"; "--force-bad-path"; };
`, a.root))
	return a
}

// Root returns the system's root directory.
func (a *Apt) Root() string { return a.root }

// Write replaces a file of the system.
func (a *Apt) Write(t *testing.T, name, content string) {
	t.Helper()
	writeBelow(t, a.root, name, content)
}

// Installed returns the content of the package from [Deb] that is installed, or "".
func (a *Apt) Installed() string {
	content, _ := os.ReadFile(a.root + "/rocket-version")
	return string(content)
}

// Get runs apt-get. It treats warnings as errors, because apt-get only warns about a bad signature.
func (a *Apt) Get(args ...string) error {
	cmd := exec.Command("apt-get", append([]string{"-y"}, args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "APT_CONFIG=" + a.root + "/apt.conf"}
	out, err := cmd.CombinedOutput()
	if err != nil || strings.Contains(string(out), "\nW: ") {
		return fmt.Errorf("apt-get %v: exit status %d:\n%s", args, cmd.ProcessState.ExitCode(), out)
	}
	return nil
}

// Await repeats `apt-get update` until apt offers the given version of rocket, and then installs it. The test fails
// if any update fails.
func (a *Apt) Await(t *testing.T, version string) {
	t.Helper()
	WaitFor(t, "rocket "+version, func() error {
		require.NoError(t, a.Get("update"))
		return a.Get("install", "--simulate", "rocket="+strings.ReplaceAll(version, "-", "~"))
	})
	require.NoError(t, a.Get("install", "rocket"))
	if got := a.Installed(); got != version {
		t.Fatalf("apt installed %q, want %s", got, version)
	}
}

// AwaitText polls a URL until it responds successfully with a body other than the argument "not", and returns that body.
func AwaitText(t *testing.T, url, not string) (text string) {
	t.Helper()
	WaitFor(t, url, func() (err error) {
		if text, err = output(exec.Command("curl", "-fsS", url)); err == nil && text == not {
			err = fmt.Errorf("it is still %s", text)
		}
		return err
	})
	return text
}
