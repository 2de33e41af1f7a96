package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// aptProject is a node with an apt repository, and the host of its releases.
type aptProject struct {
	*harness.Node
	t    *testing.T
	host *harness.Gitea
	url  string // of the repository
}

func startAptProject(t *testing.T) *aptProject {
	harness.Needs(t, "apt-get", "dpkg-deb", "curl")
	p := &aptProject{Node: harness.StartNode(t), t: t, host: harness.StartGitea(t, "127.0.0.1")}
	_, port, _ := strings.Cut(p.Gateway, ":")
	p.url = "http://localhost:" + port + "/apt/"

	p.host.ReleaseDebs(t, "1.0", "gzip")
	p.Apply(`
owner: acme
organizations: [{name: acme}]
packages:
  - name: rocket
    type: file
    domains: [localhost]
    apt: true
    incoming_path: /{version}/{file}
    outgoing_url: ` + p.host.URL + `/acme/rocket/releases/download/v{version}/{file}
`)
	p.Run("apt-keys", "acme", "--new-spare", filepath.Join(t.TempDir(), "spare.asc"))
	p.Run("releases", "acme/rocket", "--refresh", "1.0")
	return p
}

// release publishes a version, and waits until apt lists it. It also has the files that a release needs to be complete.
func (p *aptProject) release(version string, files map[string][]byte) {
	for _, arch := range []string{"amd64", "arm64"} {
		control := "Package: rocket-tools\nVersion: " + version + "\nArchitecture: " + arch + "\n"
		files["rocket_"+version+"_"+arch+".deb"] = harness.Deb(p.t, control, "tools", "gzip")
	}
	p.host.Release(version, files)
	p.Run("releases", "acme/rocket", "--refresh", version)
}

// machine returns a system with the .sources file of a folder, on which a library is installed.
func (p *aptProject) machine(folder, library string) *harness.Apt {
	a := harness.NewApt(p.t, harness.AwaitText(p.t, p.url+folder+"acme.sources", ""))
	a.Write(p.t, "var/lib/dpkg/status", "Package: "+library+"\nStatus: install ok installed\nVersion: 1\nArchitecture: all\n"+
		"Maintainer: Acme <a@acme.test>\nDescription: burns\n\n")
	a.Write(p.t, "var/lib/dpkg/info/"+library+".list", "")
	return a
}

// installs updates a machine and installs a package. apt fails if a change needs a confirmation.
func (p *aptProject) installs(a *harness.Apt, name, want string) {
	p.t.Helper()
	for _, args := range [][]string{{"update"}, {"install", name}} {
		require.NoError(p.t, a.Get(args...))
	}
	if got := a.Installed(); got != want {
		p.t.Errorf("apt installed %q, want %q", got, want)
	}
}

func TestAptInstallsTheBuildOfEachDistribution(t *testing.T) {
	t.Parallel()
	p := startAptProject(t)
	build := func(version, library string) []byte {
		control := fmt.Sprintf("Package: rocket\nVersion: %s\nArchitecture: all\nDepends: %s\n", version, library)
		return harness.Deb(t, control, version+" with "+library, "gzip")
	}

	general, bookworm := p.machine("", "libfuel3"), p.machine("bookworm/", "libfuel2")
	p.installs(general, "rocket", "1.0")
	p.installs(bookworm, "rocket", "1.0")

	// Only the names of the files differ.
	p.release("2.0", map[string][]byte{"rocket_deb12.deb": build("2.0", "libfuel2"), "rocket_1_ubuntu22.04.deb": build("2.0", "libfuel3")})
	jammy := p.machine("jammy/next/", "libfuel3")
	p.installs(bookworm, "rocket", "2.0 with libfuel2")
	p.installs(jammy, "rocket", "2.0 with libfuel3")
	p.installs(general, "rocket", "2.0 with libfuel3")

	// Only the versions differ, and a machine changes to the sources of its distribution.
	p.release("3.0", map[string][]byte{"rocket_deb12.deb": build("3.0~bookworm", "libfuel2"), "rocket_1_ubuntu22.04.deb": build("3.0~jammy", "libfuel3")})
	general.Write(t, "etc/apt/sources.list.d/acme.sources", harness.AwaitText(t, p.url+"noble/acme.sources", ""))
	p.installs(bookworm, "rocket", "3.0~bookworm with libfuel2")
	p.installs(general, "rocket", "3.0~jammy with libfuel3")

	p.AwaitEvents()
	if n := p.Count("select count(*) from events where version in ('1.0', '2.0', '3.0')"); n != 7 {
		t.Errorf("got %d events, want 7", n)
	}
}

func TestAptInstallsANameWithAnUnderscore(t *testing.T) {
	t.Parallel()
	p := startAptProject(t)
	exporter := harness.Deb(t, "Package: rocket_exporter\nVersion: 2.0\nArchitecture: all\n", "exporter", "gzip")
	p.release("2.0", map[string][]byte{"rocket_exporter_2.0_all.deb": exporter})
	p.installs(p.machine("", "libfuel"), "rocket_exporter", "exporter")
}

// listUpgrades has unattended-upgrade print what it would upgrade on a system. Its command line can't be given another root.
const listUpgrades = `import runpy, sys, types
program = runpy.run_path(sys.argv[1])
cache = program["UnattendedUpgradesCache"](rootdir=sys.argv[2])
for p in program["calculate_upgradable_pkgs"](cache, types.SimpleNamespace(debug=False)):
    print(p.name, p.candidate.version)`

func TestDocumentedLineAllowsUnattendedUpgrades(t *testing.T) {
	t.Parallel()
	program, err := harness.LookPath("unattended-upgrade")
	if err != nil {
		t.Skip("unattended-upgrade is not installed; no make target installs it, because it would start to upgrade this machine")
	}

	manual, err := os.ReadFile(filepath.Join(harness.Root(), "docs/reference/releases.md"))
	line := regexp.MustCompile(`echo '(Unattended-Upgrade.*)' \| sudo tee /(\S+)`).FindStringSubmatch(string(manual))
	if line == nil {
		t.Fatalf("the manual has no line for unattended upgrades (%v)", err)
	}

	upgrades := func(a *harness.Apt) string {
		cmd := exec.CommandContext(t.Context(), "/usr/bin/python3", "-c", listUpgrades, program, a.Root())
		cmd.Env = append(os.Environ(), "APT_CONFIG="+a.Root()+"/apt.conf")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return strings.TrimSpace(string(out))
	}

	p := startAptProject(t)
	machines := []*harness.Apt{p.machine("", "libfuel"), p.machine("bookworm/", "libfuel")}
	for _, a := range machines {
		p.installs(a, "rocket", "1.0")
	}
	p.host.ReleaseDebs(t, "1.1", "gzip")
	p.Run("releases", "acme/rocket", "--refresh", "1.1")

	for _, a := range machines {
		require.NoError(t, a.Get("update"))
		before := upgrades(a)
		a.Write(t, line[2], strings.ReplaceAll(line[1], "get.acme.org", "localhost"))
		assert.Empty(t, before, "upgrades without the line")
		assert.Equal(t, "rocket 1.1", upgrades(a), "upgrades with the line")
	}
}
