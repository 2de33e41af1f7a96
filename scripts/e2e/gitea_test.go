package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestReleasesOfARealGitea(t *testing.T) {
	t.Parallel()
	harness.Long(t, "starts Gitea")
	harness.Needs(t, "gitea", "git", "curl", "apt-get", "dpkg-deb")
	const (
		linux = "rocket-linux-" + runtime.GOARCH
		mac   = "rocket-darwin-arm64"
		day   = 24 * time.Hour
	)
	g := startGiteaServer(t)
	n := harness.StartNode(t)
	n.Apply(`
owner: acme
organizations: [{name: acme}]
packages:
  - name: rocket
    type: file
    domains: [localhost]
    installer: true
    apt: true
    incoming_path: /dl/{version}/{file}
    outgoing_url: ` + g.URL + `/acme/rocket/releases/download/cli%2Fv{version}/{file}
`)
	n.Run("apt-keys", "acme", "--new-spare", filepath.Join(t.TempDir(), "spare.asc"))
	_, port, _ := strings.Cut(n.Gateway, ":")
	gateway := "http://localhost:" + port

	program := func(prints string) string { return "#!/bin/sh\necho " + prints + "\n" }
	expect := func(what, got, want string) {
		t.Helper()
		if !strings.Contains(got, want) {
			t.Fatalf("%s: got %q, want %q", what, got, want)
		}
	}
	// refresh returns the output of the command, and its error.
	refresh := func(version string, limit time.Duration) string {
		return fmt.Sprint(n.Try("releases", "acme", "rocket", "--refresh", version, "--timeout", limit.String()))
	}
	awaitReason := func(version, want string) {
		t.Helper()
		harness.WaitFor(t, want, func() error {
			if got := refresh(version, time.Second); !strings.Contains(got, want) {
				return fmt.Errorf("got %s", got)
			}
			return nil
		})
	}
	latest := func() string { return harness.Command(t, "curl", "-fsSL", gateway+"/dl/latest/"+linux) }
	// install returns what the installed program prints, or else what the script does.
	install := func() string {
		dir := t.TempDir()
		cmd := exec.Command("sh", "-c", "curl -fsSL "+gateway+"/install.sh | sh")
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "BIN_DIR=" + dir}
		if out, err := cmd.CombinedOutput(); err != nil {
			return string(out)
		}
		return "runs " + harness.Command(t, filepath.Join(dir, "rocket"))
	}

	// The first release is served as soon as the release job announces it to the node.
	awaitReason("1.0.0", "no public releases")
	first := g.release("cli/v1.0.0", time.Now().Add(-60*day))
	g.upload(first, linux, program("1.0.0"))
	g.upload(first, mac, program("1.0.0"))
	g.upload(first, "rocket_1.0.0_all.deb", buildDeb(t, "1.0.0"))
	expect("refresh", refresh("cli/v1.0.0", harness.Patience), "rocket 1.0.0 is served. It is the latest.")
	expect("latest", latest(), "1.0.0")
	expect("installer", install(), "runs 1.0.0")
	apt := harness.NewApt(t, harness.AwaitText(t, gateway+"/apt/acme.sources", ""))
	apt.Await(t, "1.0.0")

	// The next one has an old commit, but still an hour for its uploads.
	second := g.release("cli/v1.1.0", time.Now().Add(-30*day))
	awaitReason("1.1.0", "it has no files")
	mistake := g.upload(second, linux, program("a mistake"))
	awaitReason("1.1.0", mac)
	expect("latest during the uploads", latest(), "1.0.0")

	g.remove(mistake)
	g.upload(second, linux, program("1.1.0"))
	g.upload(second, linux, program("a second file with the same name"))
	g.upload(second, mac, program("1.1.0"))
	g.upload(second, "rocket_1.1.0_all.deb", buildDeb(t, "1.1.0"))
	expect("refresh", refresh("1.1.0", harness.Patience), "rocket 1.1.0 is served. It is the latest.")
	require.NoError(t, apt.Get("update"))
	require.NoError(t, apt.Get("install", "rocket=1.1.0"))
	expect("latest", latest(), "1.1.0")
	expect("installer", install(), "runs 1.1.0")

	// A withdrawal sends clients back to the version before.
	n.Run("withdraw", "acme", "rocket", "1.1.0", "--reason", "Broken", "--yes")
	expect("refresh", refresh("1.1.0", harness.Patience), "it was withdrawn")
	expect("latest after the withdrawal", latest(), "1.0.0")
	expect("installer after the withdrawal", install(), "runs 1.0.0")
	if resp := n.Get("GET", "localhost", "/dl/1.1.0/"+linux); resp.StatusCode != http.StatusGone {
		t.Errorf("a withdrawn file: got status %d", resp.StatusCode)
	}

	n.AwaitEvents()
	if got := n.Count("select count(distinct version) from events where counted and version in ('1.0.0', '1.1.0')"); got != 2 {
		t.Errorf("got downloads of %d versions, want 2", got)
	}
}

// buildDeb returns a Debian package for [harness.Apt.Await].
func buildDeb(t *testing.T, version string) string {
	t.Helper()
	dir, deb := t.TempDir(), filepath.Join(t.TempDir(), "rocket.deb")
	control := "Package: rocket\nVersion: " + version + "\nArchitecture: all\nMaintainer: Acme <a@acme.test>\nDescription: flies\n"
	err := errors.Join(
		os.Mkdir(filepath.Join(dir, "DEBIAN"), 0o755),
		os.WriteFile(filepath.Join(dir, "DEBIAN", "control"), []byte(control), 0o644),
		os.WriteFile(filepath.Join(dir, "rocket-version"), []byte(version), 0o644),
	)
	require.NoError(t, err)
	harness.Command(t, "dpkg-deb", "--root-owner-group", "--build", dir, deb)
	return harness.Command(t, "cat", deb)
}
