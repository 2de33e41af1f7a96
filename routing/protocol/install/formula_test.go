package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// homebrew is the part of Homebrew that FormulaInstall uses. It prints the file that would be installed.
const homebrew = `require "pathname"
def buildpath = Pathname.pwd
def odie(message) = abort(message)
def bin = Class.new { def install(files) = print(files.keys.first) }.new
program = "rocket"
`

func TestFormulaInstallsTheSameFileAsTheScript(t *testing.T) {
	ruby := need(t, "ruby")
	inShells(t, []string{"dash"}, func(f *fixture) {
		for _, entries := range []string{
			"rocket* etc/firewall/rocket",
			"bin/rocket* bin/rocketd* completions/rocket",
			"rkt-1.2.3* LICENSE",
			"rocket_linux_amd64* install-man-page.sh* rocket.1",
			"rocket setup.sh* complete/rocket docs/rocket",
			"rocket.linux-amd64",
			"rocket-linux rocket.1 rocket.md",
			"one* two*",
			"rocket-linux-amd64 install.sh*",
			"bin/rocket* lib/engine",
			"rocket* libengine.so.1",
		} {
			archive := f.pack("r.tar", strings.Fields(entries)...)
			f.offer("r.tar", archive)
			_, status := f.run(f.script())

			stage := f.TempDir()
			unpack := exec.CommandContext(f.Context(), "tar", "-xf", "-", "-C", stage)
			unpack.Stdin = strings.NewReader(string(archive))
			must(f.T, unpack.Run())

			brew := exec.CommandContext(f.Context(), ruby, "--disable-gems", "-e", homebrew+FormulaInstall)
			brew.Dir = stage
			out, err := brew.CombinedOutput()
			if (err == nil) != (status == 0) {
				f.Errorf("%s: the script has the status %d, and the formula says %q (%v)", entries, status, out, err)
			}
			if err == nil {
				content, err := os.ReadFile(filepath.Join(stage, string(out)))
				must(f.T, err)
				f.holds(string(content))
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
