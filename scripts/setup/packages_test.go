package setup

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// aptGet installs packages by creating programs of their names. Like the real one, it installs nothing if it lacks one of them.
const aptGet = `#!/bin/sh
case "$*" in
update* | indextargets) exit 0 ;;
*wget*) echo 'E: Unable to locate package wget' >&2; exit 100 ;;
esac
for word; do
	case $word in curl | zsh) ln -s true "${0%/*}/$word" ;; esac
done
`

// machine is a folder that is the whole PATH. It has the tools that the scripts use, and no real package manager.
type machine struct {
	t   *testing.T
	bin string
}

func newMachine(t *testing.T, userID string) machine {
	if _, err := os.Stat("/usr/sbin/env"); err == nil {
		t.Skip("the scripts also search /usr/sbin, which has all programs on this system")
	}

	m := machine{t, t.TempDir()}
	for tool := range strings.FieldsSeq("bash cat comm dirname echo env find grep ln mktemp rm sed sort true") {
		path, err := exec.LookPath(tool)
		if err != nil {
			t.Skipf("%s is not installed", tool)
		}
		require.NoError(t, os.Symlink(path, filepath.Join(m.bin, tool)))
	}
	m.add("id", "#!/bin/sh\necho "+userID)
	m.add("apt-get", aptGet)
	return m
}

func (m machine) add(program, script string) {
	require.NoError(m.t, os.WriteFile(filepath.Join(m.bin, program), []byte(script), 0o700))
}

func (m machine) has(program string) bool {
	_, err := os.Stat(filepath.Join(m.bin, program))
	return err == nil
}

// run returns the output of a command line, and whether it succeeded.
func (m machine) run(line string) (output string, ok bool) {
	cmd := exec.CommandContext(m.t.Context(), "/bin/sh", "-c", line)
	cmd.Env = []string{"PATH=" + m.bin}
	out, err := cmd.CombinedOutput()
	return string(out), err == nil
}

func TestUnknownPackageDoesNotBlockOthers(t *testing.T) {
	m := newMachine(t, "0")

	out, ok := m.run("./packages.sh test")
	require.True(t, ok, "the setup failed:\n%s", out)
	assert.True(t, m.has("curl"), "the setup didn't install curl:\n%s", out)
	assert.True(t, m.has("zsh"), "the setup didn't install zsh:\n%s", out)

	advice, _ := m.run("./packages.sh --advise test")
	assert.Contains(t, advice, " wget", "the advice should name only what is missing")
	assert.NotContains(t, advice, "curl", "the advice should name only what is missing")
}

func TestMissingPackagesFailTheSetupOnlyWhereTheyAreRequired(t *testing.T) {
	m := newMachine(t, "1000") // without sudo
	m.add("go", "#!/bin/sh\n")

	for line, want := range map[string]bool{
		"./packages.sh test":                    true,
		"REQUIRE_PACKAGES=1 ./packages.sh test": false,
		"./packages.sh build":                   false,
		"CC=true CXX=true ./packages.sh build":  true, // without git
	} {
		if out, ok := m.run(line); ok != want {
			t.Errorf("%s succeeded: %t, want %t\n%s", line, ok, want, out)
		}
	}
	if m.has("curl") {
		t.Error("a user without sudo ran apt-get")
	}
}

func TestAnyBrowserThatRunsWillDo(t *testing.T) {
	m := newMachine(t, "1000")
	m.add("google-chrome", "#!/bin/sh\n")

	if advice, _ := m.run("./packages.sh --advise test"); strings.Contains(advice, "chromium") {
		t.Errorf("with Chrome, the advice is:\n%s", advice)
	}
}

// As on Ubuntu without Chrome, once the other packages are installed.
func TestPackageThatAptLacksIsNeitherAttemptedNorAdvised(t *testing.T) {
	m := newMachine(t, "1000")
	m.add("apt-get", "#!/bin/sh\necho 'MetaKey: main/binary-amd64/Packages'")
	m.add("apt-cache", "#!/bin/sh\n")
	m.add("sudo", "#!/bin/sh\necho 'sudo asks for a password'")

	out, ok := m.run("./packages.sh test && ./packages.sh --advise test")
	require.True(t, ok, "the setup failed:\n%s", out)
	assert.NotContains(t, out, "sudo", "the setup must neither run nor advise sudo")
	assert.Contains(t, out, "wget", "the setup must name the missing package")
}
