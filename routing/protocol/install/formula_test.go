package install

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// homebrew is the part of Homebrew that FormulaInstall uses. Its arguments are the folder to install to, and further programs.
const homebrew = `require "fileutils"; require "pathname"
class Pathname
  def install(files)
    mkpath
    files.each { |f| FileUtils.mv(f, self/f.basename) }
  end
  def write_env_script(target, _env)
    dirname.mkpath
    write("#!/bin/sh\nexec \"#{target}\" \"$@\"\n", perm: 0755)
  end
end
def buildpath = Pathname.pwd
def bin = Pathname.new(ARGV[0])/"bin"
def libexec = Pathname.new(ARGV[0])/"libexec"
def odie(message) = abort(message)
FileUtils.mkdir(".brew_home")
File.write(".brew_home/.bazelrc", "")
program = "rocket"
programs = ARGV[1].split
`

// brew runs the formula on a tar archive, and returns the folder that it has installed to.
func (f *fixture) brew(archive []byte) (keg string, err error) {
	stage, keg := f.TempDir(), f.TempDir()
	unpack := exec.CommandContext(f.Context(), "tar", "-xf", "-", "-C", stage)
	unpack.Stdin = bytes.NewReader(archive)
	require.NoError(f.T, unpack.Run())

	brew := exec.CommandContext(f.Context(), need(f.T, "ruby"), "--disable-gems", "-e", homebrew+FormulaInstall, keg, strings.Join(f.programs, " "))
	brew.Dir = stage
	if out, err := brew.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return keg, nil
}

func TestFormulaInstallsTheSameFileAsTheScript(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		for _, entries := range []string{
			"rocket* etc/firewall/rocket",
			"bin/rocket* completions/rocket SECURITY.md",
			"rocket_linux_amd64* install-man-page.sh* rocket.1",
			"rocket setup.sh* complete/rocket docs/rocket",
			"rocket.linux-amd64",
			"rocket-linux rocket.1 rocket.md",
			"one* two* lib/r.jar",
			"a/one* b/two*",
			"rocket-linux-amd64 install.sh*",
			"rocket.jar jre/bin/java*",
			"rocket.jar",
			"rocket.jar reset-db*",
			"rocket.conf tools/reset-db*",
			"rocket* rocketd* Cargo.toml",
		} {
			archive := f.pack("r.tar", strings.Fields(entries)...)
			f.offer("r.tar", archive)
			_, status := f.run(f.script())

			keg, err := f.brew(archive)
			if (err == nil) != (status == 0) {
				f.Errorf("%s: the script has the status %d, and the formula says %v", entries, status, err)
			}
			if err == nil {
				content, err := os.ReadFile(filepath.Join(keg, "bin/rocket"))
				require.NoError(f.T, err)
				f.holds(string(content))
			}
		}
	})
}

func TestFormulaInstallsProgramsWithFiles(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		for name, b := range bundles {
			keg, err := f.brew(b.tar(f.T, "1"))
			if err != nil {
				f.Fatalf("%s: %v", name, err)
			}
			if got := f.start(filepath.Join(keg, "bin/rocket")); got != "1 a b" {
				f.Errorf("%s: the program says %q", name, got)
			}
		}
	})
}

func TestFormulaName(t *testing.T) {
	for packageName, want := range map[string]string{
		"rocket":            "rocket Rocket",
		"Rocket Tool":       "rocket-tool RocketTool",
		"rocket.js_cli":     "rocket-js-cli RocketJsCli",
		"rocket-2go":        "rocket-2go Rocket2go",
		"@acme/rocket@next": "acme-rocket-next AcmeRocketNext",
		"3d-rocket":         "threed-rocket ThreedRocket",
		"42":                "four2 Four2",
		"hardware":          "hardware-cli HardwareCli",
		"ракета":            "program Program",
	} {
		if name, class := FormulaName(packageName); name+" "+class != want {
			t.Errorf("%s: got %s %s, want %s", packageName, name, class, want)
		}
	}
}
