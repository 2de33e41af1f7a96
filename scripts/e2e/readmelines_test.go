package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/browser"
	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// asRoot is a sudo that runs the real programs on the system in $ROOT, and answers their questions with yes.
const asRoot = `set -e
sudo() {
	local program=$1; shift
	set -- "${@/#\/etc\//$ROOT/etc/}"
	find "$ROOT/etc" -name '*.repo' -exec sed -i "s|file:///etc/|file://$ROOT/etc/|" {} +
	case $program in
	apt) APT_CONFIG=$ROOT/apt.conf apt -y "$@" ;;
	dnf) dnf -y --installroot "$ROOT" --releasever 9 --setopt "reposdir=$ROOT/etc/yum.repos.d" "$@" ;;
	zypper) zypper --non-interactive --root "$ROOT" "$@" ;;
	rpm) rpm --root "$ROOT" "$@" ;;
	*) "$program" "$@" ;;
	esac
}
mkdir -p "$ROOT"/etc/{yum.repos.d,zypp/repos.d,pki/rpm-gpg}
`

func TestLinesOfTheReadmeInstallTheNextReleaseAndCountOnce(t *testing.T) {
	harness.Long(t, "repeats five installations with a later release")
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("needs root for dnf and zypper")
	}
	harness.Needs(t, "curl", "apt", "dpkg-deb", "dnf", "zypper", "rpmbuild")

	n, forge := harness.StartNode(t), harness.StartGitea(t, "127.0.0.1")
	releaseForLinux(t, forge, "1.1")
	lines := linesOfPasted(t, n, forge.URL+"/acme/rocket")

	releaseForLinux(t, forge, "1.2")
	n.Run("releases", "acme/rocket", "--refresh", "1.2")

	// Each has a word of its line, and a command that prints the version that the line has installed.
	ways := []struct{ word, version string }{
		{"install.sh", ".local/bin/rocket"},
		{"curl -fLO", "tar xf rocket_latest_*.tar.gz && ./rocket"},
		{"apt install", "cat rocket-version"},
		{"dnf install", "cut -d- -f1 rocket-version"},
		{"zypper install", "cut -d- -f1 rocket-version"},
	}
	if len(lines) != len(ways) {
		t.Fatalf("got the lines %q, want %d", lines, len(ways))
	}

	for i, way := range ways {
		if !strings.Contains(lines[i], way.word) {
			t.Fatalf("line %d is %q, want one with %q", i, lines[i], way.word)
		}

		root := harness.NewApt(t, "").Root()
		runOnSystem(t, root, asRoot+lines[i])
		if got := runOnSystem(t, root, way.version); got != "1.2" {
			t.Errorf("%s: got version %q, want 1.2", lines[i], got)
		}

		n.AwaitEvents()
		all, ofVersion := n.Count("SELECT count(*) FROM downloads"), n.Count("SELECT count(*) FROM downloads WHERE starts_with(version, '1.2')")
		require.Equal(t, i+1, all, "downloads after %s", lines[i])
		require.Equal(t, all, ofVersion, "downloads of 1.2 after %s", lines[i])
	}
}

// releaseForLinux publishes an archive, and packages with and without debug symbols. All have the version in their names.
func releaseForLinux(t *testing.T, forge *harness.Gitea, version string) {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "rocket"), []byte("#!/bin/sh\necho "+version+"\n"), 0o755))
	files := map[string][]byte{
		fmt.Sprintf("rocket_%s_linux_%s.tar.gz", version, runtime.GOARCH): []byte(harness.Command(t, "tar", "czf", "-", "-C", dir, "rocket")),
	}

	for name, content := range map[string]string{"rocket": version, "rocket-dbgsym": "symbols"} {
		control := fmt.Sprintf("Package: %s\nVersion: %s\nArchitecture: all\n", name, version)
		files[name+"_"+version+"_all.deb"] = harness.Deb(t, control, content, "gzip")
	}
	for _, name := range []string{"rocket", "rocket-debuginfo"} {
		p := harness.RPM{Name: name, Version: version, Release: "1"}
		files[p.FileName()] = p.Build(t, "rpmbuild")
	}
	forge.Release(version, files)
}

// linesOfPasted pastes a repository in a browser, accepts all ways to install it, and returns the commands for its README.
func linesOfPasted(t *testing.T, n *harness.Node, repository string) []string {
	t.Helper()
	n.Apply("organizations: [{name: acme}]\n")
	for _, command := range []string{"apt-keys", "rpm-keys"} {
		n.Run(command, "acme", "--new-spare", filepath.Join(t.TempDir(), "spare.asc"))
	}

	ctx := openTab(t)
	signIn(t, ctx, n)
	steps(t, ctx,
		chromedp.Navigate("http://"+n.Admin+"/packages/new?owner=acme"),
		browser.Type("#paste", repository+"\n"),
		browser.Visible("#package-form"),
		chromedp.Evaluate[chromedp.Void](`document.querySelectorAll("[name=offer]").forEach((e) => { e.checked = true })`),
		browser.Type("#domain-new", "localhost"),
		browser.Press("#package-form .button-main"),
		browser.Visible("#lines:not([hx-get])"), // the repositories have been read
	)
	return evaluate[[]string](t, ctx, `[...document.querySelectorAll("#commands pre")].map((e) => e.innerText)`)
}

// runOnSystem runs a script in the root directory of a system, which is also its user's home, and returns what it prints.
func runOnSystem(t *testing.T, root, script string) string {
	t.Helper()
	cmd := exec.Command("bash", "-c", script)
	cmd.Dir = root
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + root, "ROOT=" + root}

	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}
