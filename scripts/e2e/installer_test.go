package e2e

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// gitea has releases with a program that prints its version.
type gitea struct{ *harness.Gitea }

func startGitea(t *testing.T) *gitea { return &gitea{harness.StartGitea(t, "127.0.0.1")} }

func (g *gitea) release(version string) {
	program := []byte("#!/bin/sh\necho " + version + "\n")
	var archive bytes.Buffer
	zipped := gzip.NewWriter(&archive)
	files := tar.NewWriter(zipped)
	files.WriteHeader(&tar.Header{Name: "rocket-" + version + "/rocket", Mode: 0o755, Size: int64(len(program))})
	files.Write(program)
	files.Close()
	zipped.Close()
	name := "rocket-" + version + "-"
	g.Release(version, map[string][]byte{
		name + "linux-amd64.tar.gz": archive.Bytes(), name + "linux-arm64.tar.gz": archive.Bytes(), name + "windows-amd64.exe": program,
		name + "linux-amd64.tar.gz.sha256": fmt.Appendf(nil, "%x", sha256.Sum256(archive.Bytes())),
	})
}

// startInstaller returns the URL of a node with an installer for the releases.
func startInstaller(t *testing.T, g *gitea) (*harness.Node, string) {
	n := harness.StartNode(t)
	n.Apply(`
owner: acme
organizations: [{name: acme}]
packages:
  - name: rocket
    type: file
    domains: [localhost]
    installer: true
    routes:
      - incoming_path: /{version}/{platform}.tgz
        outgoing_url: ` + g.URL + `/acme/rocket/releases/download/v{version}/rocket-{version}-{platform}.tar.gz
      - incoming_path: /{version}/{platform}.tgz.sha256
        outgoing_url: ` + g.URL + `/acme/rocket/releases/download/v{version}/rocket-{version}-{platform}.tar.gz.sha256
`)
	_, port, _ := strings.Cut(n.Gateway, ":")
	return n, "http://localhost:" + port
}

func TestOneLineInstalls(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "curl")
	g := startGitea(t)
	g.release("1.1")
	g.release("1.2")
	n, gateway := startInstaller(t, g)
	// install returns what the installed program prints, or else what the command does.
	install := func(t *testing.T, command string) string {
		dir := t.TempDir()
		cmd := exec.Command("sh", "-c", strings.ReplaceAll(command, "URL", gateway))
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "BIN_DIR=" + dir, "DOTNET_ROOT=" + os.Getenv("DOTNET_ROOT"), "POWERSHELL_TELEMETRY_OPTOUT=1"}
		out, err := cmd.CombinedOutput()
		installed, _ := filepath.Glob(dir + "/*")
		if err != nil || len(installed) != 1 {
			return fmt.Sprintf("%v, %d files: %s", err, len(installed), out)
		}
		return strings.TrimSpace(harness.Command(t, "sh", installed[0]))
	}
	installs := 0
	for _, tt := range []struct{ shell, command, want string }{
		{"dash", "curl -fsSL URL/install.sh | dash", `^1\.2$`},
		{"busybox", "busybox wget -qO- URL/install.sh | busybox ash", `^1\.2$`},
		{"bash", "curl -fsSL URL/install/rocket.sh | VERSION=v1.1 bash", `^1\.1$`},
		{"zsh", "curl -fsSL URL/install.sh | zsh", `^1\.2$`},
		{"pwsh", "OS=Windows_NT PROCESSOR_ARCHITECTURE=AMD64 pwsh -NoProfile -Command 'irm URL/install.ps1 | iex'", `^1\.2$`},
		{"sh", "curl -fsSL URL/install.sh | DO_NOT_TRACK=1 sh", `^1\.2$`},
		{"sh", "curl -fsSL URL/install.sh | sh -s -- --version 7", `^exit status 1, 0 files: .*no such version`},
		{"sh", "curl -sSL URL/install/anvil.sh | sh", `^exit status 1, 0 files: Nothing is published`},
	} {
		t.Run(tt.shell, func(t *testing.T) {
			harness.Needs(t, tt.shell)
			if got := install(t, tt.command); !regexp.MustCompile(tt.want).MatchString(got) {
				t.Errorf("%s: got %q, want %s", tt.command, got, tt.want)
			}
			if strings.HasSuffix(tt.want, "$") && !strings.Contains(tt.command, "DO_NOT_TRACK") {
				installs++
			}
		})
	}
	n.AwaitEvents()
	all, counted := n.Count("select count(*) from events"), n.Count("select count(*) from events where counted and version in ('1.1', '1.2') and platform in ('linux', 'windows') and arch != ''")
	assert.Equal(t, installs+1, all, "events: one for each installation, and one for the version that doesn't exist")
	assert.Equal(t, installs, counted, "counted downloads with version, platform and architecture")
}

func TestInstallerWorksBehindTheDocumentedProxyOnAnotherPort(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "curl", "nginx")
	g := startGitea(t)
	g.release("1.2")
	_, gateway := startInstaller(t, g)

	manual, err := os.ReadFile(filepath.Join(harness.Root(), "docs/reference/address.md"))
	location := regexp.MustCompile("(?s)```nginx\n(.*?)```").FindSubmatch(manual)
	if location == nil {
		t.Fatalf("the manual has no lines for nginx (%v)", err)
	}
	config := strings.ReplaceAll(string(location[1]), "http://127.0.0.1:8080", strings.Replace(gateway, "localhost", "127.0.0.1", 1))
	proxy, _ := startWebServer(t, "nginx", "server { listen 80;\n"+config+"}\n")

	script := harness.Command(t, "curl", "-fsS", "http://"+proxy+"/install.sh")
	if !strings.Contains(script, "'http://"+proxy+"/install.sh'") {
		t.Fatalf("the script doesn't ask %s:\n%.700s", proxy, script)
	}

	dir := t.TempDir()
	harness.Command(t, "env", "BIN_DIR="+dir, "sh", "-c", script)
	got := strings.TrimSpace(harness.Command(t, filepath.Join(dir, "rocket")))
	assert.Equal(t, "1.2", got, "version of the installed program")
}

func TestReleaseAppearsWhileClientsInstall(t *testing.T) {
	t.Parallel()
	const clients, atOnce = 1000, 20
	g := startGitea(t)
	g.release("1.2")
	n, gateway := startInstaller(t, g)
	get := func(url string) []byte {
		resp, err := http.Get(url)
		if err != nil {
			t.Error(err)
			return nil
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusOK {
			t.Errorf("%s: got status %d, want 200: %s", url, resp.StatusCode, body)
		}
		return body
	}
	answer := regexp.MustCompile(`version=(.+)\n# file=rocket-(.+)-linux.*\n# url=(.+)\n# sha256=(.+)`)
	install := func() (version string) {
		text := get(gateway + "/install.sh?system=Linux/x86_64/gnu")
		m := answer.FindStringSubmatch(string(text))
		if !assert.NotNil(t, m, "the answer must name version, file, URL and checksum: %s", text) {
			return ""
		}

		version, fileVersion, fileURL, checksum := m[1], m[2], m[3], m[4]
		if !assert.Equal(t, version, fileVersion, "version of the file in the answer %s", text) {
			return ""
		}
		if !assert.Equal(t, checksum, fmt.Sprintf("%x", sha256.Sum256(get(fileURL))), "checksum of the download for the answer %s", text) {
			return ""
		}
		return version
	}
	var running sync.WaitGroup
	versions, started := make([]string, clients), make(chan int)
	for range atOnce {
		running.Go(func() {
			for i := range started {
				versions[i] = install()
			}
		})
	}
	for i := range clients {
		if started <- i; i == clients/3 {
			g.release("1.3")
			n.StepClock(t, 5*time.Minute)
		}
	}
	close(started)
	running.Wait()
	harness.WaitFor(t, "the new version", func() error {
		if version := install(); version != "1.3" {
			return fmt.Errorf("got %s", version)
		}
		return nil
	})
	assert.Equal(t, "1.2", versions[0], "version that the first client got")
	assert.NotContains(t, slices.Compact(versions), "", "every client must get a version")

	file, sum := get(gateway+"/latest/linux-amd64.tgz"), get(gateway+"/latest/linux-amd64.tgz.sha256")
	assert.Equal(t, harness.DigestOf(get(gateway+"/1.3/linux-amd64.tgz")), harness.DigestOf(file), "latest must be the file of 1.3")
	assert.Equal(t, fmt.Sprintf("%x", sha256.Sum256(file)), string(sum), "published checksum of latest")
}
