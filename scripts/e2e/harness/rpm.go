package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// RPM describes a noarch package. It installs the file /NAME-version, which contains the package's version and release.
type RPM struct {
	Name, Version, Release string
	Requires               string // may be empty
}

// FileName returns the usual name of the package's file.
func (p RPM) FileName() string { return p.Name + "-" + p.content() + ".noarch.rpm" }

func (p RPM) content() string { return p.Version + "-" + p.Release }

const rpmSpec = `Name: %[1]s
Version: %[2]s
Release: %[3]s
Summary: Flies <far> & fast
License: MIT
Vendor: Acme
BuildArch: noarch
%[4]s
%%description
Far.

And fast.
%%install
printf %[2]s-%[3]s >%%{buildroot}/%[1]s-version
%%files
/%[1]s-version
`

const nfpmFile = `{name: %[1]q, version: %[2]q, release: %[3]q, version_schema: none, arch: all, vendor: Acme, depends: [%[4]s],
contents: [{src: %[5]q, dst: /%[1]s-version}]}`

// Build returns the file that rpmbuild or nfpm makes.
func (p RPM) Build(t *testing.T, tool string) []byte {
	t.Helper()
	dir := t.TempDir()
	recipe, file := filepath.Join(dir, "recipe"), filepath.Join(dir, "package.rpm")
	program, err := LookPath(tool)
	require.NoError(t, err)

	if tool == "nfpm" {
		writeBelow(t, dir, "content", p.content())
		writeBelow(t, dir, "recipe", fmt.Sprintf(nfpmFile, p.Name, p.Version, p.Release, p.Requires, filepath.Join(dir, "content")))
		Command(t, program, "package", "--config", recipe, "--target", file)
	} else {
		if p.Requires != "" {
			p.Requires = "Requires: " + p.Requires
		}
		writeBelow(t, dir, "recipe", fmt.Sprintf(rpmSpec, p.Name, p.Version, p.Release, p.Requires))
		Command(t, program, "-bb", "--nodeps", "-D", "_topdir "+dir, "-D", "_tmppath "+dir, "-D", "_rpmdir "+dir,
			"-D", "_rpmfilename package.rpm", "-D", "__os_install_post %nil", recipe)
	}
	return []byte(Command(t, "cat", file))
}

// RPMSystem is this machine's dnf or zypper with a root directory of its own.
type RPMSystem struct {
	Release string // the distribution's release; initially 9

	tool, root string
}

// NewRPMSystem returns a system with no packages, and with acme.repo from a folder of a repository. It needs root.
func NewRPMSystem(t *testing.T, tool, repository, folder string) *RPMSystem {
	t.Helper()
	s := &RPMSystem{Release: "9", tool: tool, root: t.TempDir()}
	const keys = "/etc/pki/rpm-gpg/acme.asc"
	writeBelow(t, s.root, keys, AwaitText(t, repository+"acme.asc", ""))
	writeBelow(t, s.root, "etc/zypp/repos.d/acme.repo", strings.ReplaceAll(AwaitText(t, repository+folder+"acme.repo", ""), keys, s.root+keys))

	if tool == "zypper" {
		_, err := s.run("rpm", "--root", s.root, "--import", s.root+keys)
		require.NoError(t, err)
	}
	return s
}

func (s *RPMSystem) run(program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=/nonexistent"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %v: %w:\n%s", program, args, err, out)
	}
	return string(out), err
}

// Run runs a command that both tools know, such as install or update, with the index that was read last.
func (s *RPMSystem) Run(args ...string) (string, error) {
	options := []string{"--non-interactive", "--root", s.root, "--releasever", s.Release, "--no-refresh"}
	if s.tool == "dnf" {
		options = []string{"-y", "--installroot", s.root, "--releasever", s.Release, "--setopt", "reposdir=" + s.root + "/etc/zypp/repos.d"}
	}
	return s.run(s.tool, append(options, args...)...)
}

// Refresh reads the index again.
func (s *RPMSystem) Refresh() (err error) {
	if s.tool == "dnf" {
		_, err = s.Run("makecache", "--refresh", "--setopt", "*.skip_if_unavailable=0")
	} else {
		_, err = s.Run("refresh")
	}
	return err
}

// Expect refreshes the index, runs a command for the package rocket, and compares the version that is then installed.
func (s *RPMSystem) Expect(t *testing.T, command, want string) {
	t.Helper()
	require.NoError(t, s.Refresh())

	out, err := s.Run(command, "rocket")
	got, _ := os.ReadFile(s.root + "/rocket-version")
	require.NoError(t, err, "%s %s printed:\n%s", s.tool, command, out)
	require.Equal(t, want, string(got), "installed version after %s %s, which printed:\n%s", s.tool, command, out)
}
