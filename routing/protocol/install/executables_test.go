package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// withoutProgram are archives in which no file is the program, and their commands.
var withoutProgram = map[string]string{
	"rocket-up* rocket-down* README.md":                         "rocket-down rocket-up",
	"r-1/bin/one* r-1/two* r-1/one* r-1/tests/three* README.md": "one two",
	"bin/one* bin/two* tools/reset-db* .hidden*":                "one two",
	"one-1.2-linux-amd64* two-1.2-linux-amd64*":                 "one two",
	"one-amd64* one-arm64*":                                     "one-amd64 one-arm64",
	"bin/rocket-selftests* bin/one*":                            "one rocket-selftests",
	"bin/one* lib/fuel.so":                                      "one",
	"unpack* inventory*":                                        "inventory unpack", // like functions of the scripts
}

// installsArchive runs the script for an archive of [fixture.pack], and checks which commands exist afterwards.
func (f *fixture) installsArchive(entries, want string, words ...string) string {
	f.Helper()
	f.offer("r.tar", f.pack("r.tar", strings.Fields(entries)...))
	out, status := f.run(f.script(), words...)
	require.Equal(f.T, 0, status, "%s: exit status; output:\n%s", entries, out)
	require.Equal(f.T, want, commandsIn(filepath.Dir(f.target)), "%s: installed commands; output:\n%s", entries, out)
	return out
}

// command returns the path of the named command in the program's directory.
func (f *fixture) command(name string) string {
	return filepath.Join(filepath.Dir(f.target), name+filepath.Ext(f.target))
}

func (f *fixture) wantContent(name, want string) {
	f.Helper()
	if got, err := os.ReadFile(f.command(name)); string(got) != want {
		f.Errorf("%s is %q (%v), want %q", name, got, err, want)
	}
}

func TestScriptsInstallTheExecutablesIfNoneIsTheProgram(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		for entries, want := range withoutProgram {
			_, remove, _ := strings.Cut(f.installsArchive(entries, want), "To remove it: ")
			f.run([]byte(remove))
			if left, _ := os.ReadDir(filepath.Dir(f.target)); len(left) > 0 {
				f.Fatalf("%s leaves %v", remove, left)
			}
		}
	})
}

func TestFormulaInstallsTheExecutablesIfNoneIsTheProgram(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		for entries, want := range withoutProgram {
			keg, err := f.brew(f.pack("r.tar", strings.Fields(entries)...))
			require.NoError(f.T, err, entries)
			assert.Equal(f.T, want, commandsIn(filepath.Join(keg, "bin")), "%s: installed commands", entries)
		}
	})
}

func TestUpgradesReplaceOnlyRecordedExecutables(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		f.installsArchive("one* two* sort*", "one two")

		// The user replaces one of the programs, and has another whose name the next version uses.
		require.NoError(f.T, os.WriteFile(f.command("one"), []byte(otherProgram), 0o755))
		require.NoError(f.T, os.WriteFile(f.command("three"), []byte(otherProgram), 0o755))
		if out := f.installsArchive("two* one* three*", "one three two"); strings.Count(out, "so it is kept") != 2 {
			f.Errorf("want two warnings:\n%s", out)
		}
		f.wantContent("one", otherProgram)
		f.wantContent("three", otherProgram)
		f.wantContent("two", rocket)

		f.installsArchive("rocket* one* two* four*", "one rocket three two")
		f.wantContent("one", otherProgram)
		f.wantContent("two", "something else")
	})
}

func TestUpgradesRenewTheAliasAndNameWhatStays(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		f.installsArchive("one*", "one rocket")
		if out := f.installsArchive("two* one*", "one rocket two"); strings.Contains(out, "Warning") {
			f.Errorf("want no warning:\n%s", out)
		}
		f.wantContent("rocket", "something else")

		out := f.installsArchive("two* three*", "one rocket three two")
		assert.Equal(f.T, 2, strings.Count(out, "stays as it was"), "want warnings about one and rocket:\n%s", out)
		assert.Contains(f.T, out, f.command("one")+" stays", "output")
	})
}

func TestScriptsFailIfEachExecutableWouldHideACommand(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		f.offer("r.tar", f.pack("r.tar", "sort*", "cut*"))
		f.fails("would replace or hide another command")
	})
}

func TestExecutablesKeepTheirFilesInUpgrades(t *testing.T) {
	inShells(t, []string{"dash", "busybox ash", "bash", "zsh"}, func(f *fixture) {
		b := bundle{"r VERSION/one": rocket, "r VERSION/two": reads("fuel"), "r VERSION/three": "->two", "r VERSION/fuel": "VERSION"}
		for _, version := range []string{"1", "2"} {
			f.offer("r.tar", b.tar(f.T, version))
			out, _ := f.run(f.script())

			folders, _ := os.ReadDir(f.command(".rocket.files"))
			assert.Equal(f.T, version+" a b", f.start(f.command("three")), "output of the command three, after:\n%s", out)
			assert.Len(f.T, folders, 1, "folders in .rocket.files with version %s, after:\n%s", version, out)
		}
	})
}

func TestDataWithTheModeOfAProgramIsNoCommand(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		f.installsArchive("one* two* README* config.yaml* install.sh* libfuel.so*", "one two")
	})
}

func TestScriptInGitBashInstallsExecutablesWithoutModes(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		path := f.pathWith("curl", "sha256sum", "tar", "uname=case $1 in -s) echo MINGW64_NT;; *) echo x86_64;; esac")
		f.installsArchive("one.exe two.exe fuel.dll", "one one two two", path) // a script and a .cmd file for each
		f.installsArchive("two.exe one.exe", "one two", path)
		f.wantContent("two.exe", rocket)
	})
}
