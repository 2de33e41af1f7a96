package install

import (
	"archive/tar"
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// bundle is a program that comes with files, by their paths. A content that begins with "#!" is executable, one with
// "-#!" has lost its mode, and one with "->" is a symbolic link. VERSION stands for the version, which the program prints
// before its argument.
type bundle map[string]string

// reads returns a launcher that finds a file by its own path, without following links.
func reads(file string) string {
	return "#!/bin/sh\necho \"$(cat \"$(dirname \"$0\")/" + file + "\")\" \"$1\"\n"
}

const otherProgram = "#!/bin/sh\necho wrong\n"

var (
	withJar = bundle{"r-VERSION/rocket": reads("rocket.jar"), "r-VERSION/rocket.jar": "VERSION", "r-VERSION/README.md": ""}

	bundles = map[string]bundle{
		"a jar":             withJar,
		"a library":         {"rocket": reads("libfuel.so.1"), "libfuel.so.1": "VERSION"},
		"data":              {"rocket": reads("words.txt"), "words.txt": "VERSION"},
		"a hidden folder":   {"rocket": reads(".data/fuel"), ".data/fuel": "VERSION"},
		"a name like docs":  {"manual/rocket": reads("license.jar"), "manual/license.jar": "VERSION", "NEWS": ""},
		"a helper":          {"rocket": "#!/bin/sh\nexec \"${0}d\" \"$@\"\n", "rocketd": "#!/bin/sh\necho VERSION \"$1\"\n"},
		"a twin in libexec": {"r/bin/rocket": reads("../lib/fuel"), "r/libexec/rocket": otherProgram, "r/lib/fuel": "VERSION"},
		"a twin above bin":  {"r/bin/rocket": reads("../fuel"), "r/rocket": otherProgram, "r/fuel": "VERSION"},
		"a link":            {"bin/rocket": "->../lib/start", "lib/start": reads("../lib/fuel"), "lib/fuel": "VERSION"},
		"a configuration":   {"bin/rocket": reads("../etc/rocket/conf"), "etc/rocket/conf": "VERSION"},
		"only in libexec":   {"libexec/rocket": reads("fuel"), "libexec/fuel": "VERSION", "tools/reset-db": otherProgram},
		"only in lib":       {"lib/r/rocket": reads("fuel"), "lib/r/fuel": "VERSION", "migrate.sh": otherProgram},
		"a system's name":   {"rocket-linux": reads("fuel.so"), "fuel.so": "VERSION"},
		"no modes":          {"rocket": "-#!/bin/sh\nexec \"${0%/*}/jre/bin/java\" \"$1\"", "jre/bin/java": "-#!/bin/sh\necho VERSION \"$1\""},
		"a runtime": {
			"rocket.sh": reads("rocket.jar"), "rocket-admin.sh": otherProgram, "rocket.bat": "", "rocket.jar": "VERSION",
			"jre/bin/java": otherProgram,
		},
	}

	windowsBundles = map[string]bundle{
		"libexec":   {"libexec/rocket.exe": "VERSION", "tools/reset-db.exe": ""},
		"data":      {"bin/rocket.exe": "VERSION", "etc/rocket/conf": ""},
		"a DLL":     {"r 100%/rocket.exe": "VERSION", "r 100%/fuel.dll": ""},
		"a jar":     {"r/bin/rocket.bat": "VERSION", "r/bin/rocket": "", "r/lib/rocket.jar": "", "r/jre/bin/java.exe": ""},
		"a runtime": {"rocket.cmd": "VERSION", "node.exe": "", "rocket.js": ""},
	}
)

// tar returns an archive whose files only their owner may read.
func (b bundle) tar(t *testing.T, version string) []byte {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for name, content := range b {
		content = strings.ReplaceAll(content, "VERSION", version)
		header := &tar.Header{Name: strings.ReplaceAll(name, "VERSION", version), Mode: 0o600}
		if target, ok := strings.CutPrefix(content, "->"); ok {
			header.Typeflag, header.Linkname, content = tar.TypeSymlink, target, ""
		}
		if strings.HasPrefix(content, "#!") {
			header.Mode = 0o700
		}
		content = strings.TrimPrefix(content, "-")
		header.Size = int64(len(content))

		require.NoError(t, w.WriteHeader(header))
		_, err := w.Write([]byte(content))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return archive.Bytes()
}

// start runs a program with one argument, and returns what it prints.
func (f *fixture) start(program string) string {
	out, _ := exec.CommandContext(f.Context(), program, "a b").CombinedOutput()
	return strings.TrimSpace(string(out))
}

// batchFile matches the .cmd file that starts a program, and in its group the program's path.
var batchFile = regexp.MustCompile(`^@"%~dp0((?:[^%"/]|%%)+)" %\*\r\n$`)

// installedVersion returns the version of the installed bundle.
func (f *fixture) installedVersion() string {
	f.Helper()
	if f.lang == Sh {
		return strings.TrimSuffix(f.start(f.target), " a b")
	}
	return f.startedByBatchFile()
}

// startedByBatchFile returns the content of the file that cmd.exe would start.
func (f *fixture) startedByBatchFile() string {
	f.Helper()
	dir := filepath.Dir(f.target)
	starter, err := os.ReadFile(filepath.Join(dir, "rocket.cmd"))
	m := batchFile.FindSubmatch(starter)
	if m == nil {
		f.Fatalf("rocket.cmd is %q (%v)", starter, err)
	}
	version, err := os.ReadFile(filepath.Join(dir, strings.NewReplacer(`\`, "/", "%%", "%").Replace(string(m[1]))))
	require.NoError(f.T, err)
	return string(version)
}

// installsBundle checks that the script installs a version, and returns its output.
func (f *fixture) installsBundle(b bundle, version string, words ...string) string {
	f.Helper()
	f.offer("r.tar", b.tar(f.T, version))
	out, status := f.run(f.script(), words...)
	if status != 0 {
		f.Fatalf("status %d:\n%s", status, out)
	}
	f.holdsBundle(version)
	return out
}

// holdsBundle checks that the directory has only the program, and a folder with the files of one version.
func (f *fixture) holdsBundle(version string) {
	f.Helper()
	dir := filepath.Dir(f.target)
	entries, _ := os.ReadDir(dir)
	versions, _ := os.ReadDir(filepath.Join(dir, ".rocket.files"))
	assert.Equal(f.T, version, f.installedVersion(), "installed version")
	assert.Len(f.T, entries, 2, "want only the command and .rocket.files")
	assert.Len(f.T, versions, 1, "versions in .rocket.files")
}

func (f *fixture) anyBundle() bundle {
	if f.lang == PowerShell {
		return windowsBundles["a DLL"]
	}
	return withJar
}

func TestScriptsInstallProgramsWithFiles(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		all := bundles
		if f.lang == PowerShell {
			all = windowsBundles
		}
		for name, b := range all {
			f.Log(name)
			f.installsBundle(b, strings.ReplaceAll(name, " ", "-"))
			f.wantOneDownload("", "")
		}
	})
}

func TestCompiledProgramGetsAFolderOnlyIfItNeedsFiles(t *testing.T) {
	inShells(t, []string{"dash", "busybox ash", "zsh", "pwsh"}, func(f *fixture) {
		const compiled = "\x7fELF $0"
		for names, wantFolder := range map[string]bool{
			"rocket Cargo.toml git-log.txt rocket.bash rocket.spdx.json rocketd.exe etc/firewall/rocket.conf": false,
			"r/bin/rocket r/Cargo.toml r/contrib/a.conf r/share/zsh/site-functions/_rocket":                   false,
			"rocket libfuel.so.1":        true,
			"bin/rocket share/rocket/db": true,
		} {
			program, others, _ := strings.Cut(names, " ")
			if f.lang == PowerShell {
				program += ".exe"
			}
			b := bundle{program: compiled}
			for name := range strings.FieldsSeq(others) {
				b[name] = ""
			}

			f.offer("r.tar", b.tar(f.T, ""))
			out, status := f.run(f.script())
			command, _ := os.ReadFile(f.target)
			assert.Equal(f.T, 0, status, "%s: exit status; output:\n%s", names, out)
			if wantFolder {
				assert.NotEqual(f.T, compiled, string(command), "%s: the program was installed without its folder", names)
				assert.NotContains(f.T, out, "Cargo.toml", "%s: output", names)
			} else {
				assert.Equal(f.T, compiled, string(command), "%s: the command must be the program itself", names)
				assert.Contains(f.T, out, "Cargo.toml", "%s: output", names)
			}

			if _, err := exec.LookPath("ruby"); err == nil && f.isDash() {
				keg, err := f.brew(b.tar(f.T, ""))
				require.NoError(f.T, err)
				if command, _ := os.ReadFile(filepath.Join(keg, "bin/rocket")); (string(command) != compiled) != wantFolder {
					f.Errorf("%s: the formula's command is %q", names, command)
				}
			}
		}
	})
}

func TestUpgradesChangeBetweenAFileAndAFolder(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		f.installs()
		f.installsBundle(f.anyBundle(), "2")

		f.offer("rocket", []byte(rocket))
		if out, status := f.run(f.script()); status != 0 {
			f.Fatalf("status %d:\n%s", status, out)
		}
		f.holds(rocket)
	})
}

func TestUpgradesKeepAFolderWithNewOrChangedFiles(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		b := bundle{"rocket": reads("fuel.dll"), "rocket.exe": "VERSION", "fuel.dll": "VERSION", "conf": "a"}
		written := map[string]string{} // files by their folders
		install := func() (folder string) {
			out, status := f.run(f.script())
			require.Equal(f.T, 0, status, "exit status; output:\n%s", out)
			require.Equal(f.T, len(written), strings.Count(out, "is kept in"), "kept folders in the output:\n%s", out)

			for kept, file := range written {
				data, _ := os.ReadFile(file)
				assert.Equal(f.T, "b", string(data), "content of %s after:\n%s", file, out)
				assert.Contains(f.T, out, "is kept in "+kept+"\n", "output")
			}

			_, folder, _ = strings.Cut(out, "Its files are in ")
			folder, _, _ = strings.Cut(folder, "\n")
			return folder
		}

		f.offer("r.tar", b.tar(f.T, "1"))
		for _, name := range []string{"data/.db", "conf", "__pycache__/a.pyc"} {
			folder := install()
			file := filepath.Join(folder, name)
			require.NoError(f.T, os.MkdirAll(filepath.Dir(file), 0o755))
			require.NoError(f.T, os.WriteFile(file, []byte("b"), 0o644))
			if !strings.HasSuffix(name, ".pyc") {
				written[folder] = file
			}
		}

		f.offer("rocket", []byte(rocket))
		install()
	})
}

func TestPrintedCommandRemovesTheFolder(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		_, remove, _ := strings.Cut(f.installsBundle(f.anyBundle(), "1"), "To remove it: ")
		out, _ := f.run([]byte(remove))
		if left, _ := os.ReadDir(filepath.Dir(f.target)); len(left) > 0 {
			f.Errorf("%s leaves %v: %s", remove, left, out)
		}
	})
}

func TestFailedUpgradeKeepsTheInstalledFolder(t *testing.T) {
	inShells(t, []string{"dash", "bash", "zsh"}, func(f *fixture) {
		f.installsBundle(withJar, "1")
		next, mv := withJar.tar(f.T, "2"), need(f.T, "mv")

		for name, c := range map[string]struct {
			archive []byte
			mv      string
		}{
			"the archive is cut":     {next[:700], ""},
			"the files don't move":   {next, `case $1 in */files) exit 1;; esac`},
			"the program is blocked": {next, `case $2 in */program) exit 1;; esac`},
			"the user interrupts":    {next, `case $1 in */files) kill -TERM $PPID;; esac`},
		} {
			f.offer("r.tar", c.archive)
			path := f.pathWith("curl", "sha256sum", "tar", "mv="+c.mv+"\nexec "+mv+` "$@"`)
			out, status := f.run(f.script(), path)
			assert.NotZero(f.T, status, "%s: exit status; output:\n%s", name, out)
			assert.NotContains(f.T, out, "Installed Rocket", "%s: output", name)
			f.holdsBundle("1")
		}
	})
}

func TestOverlappingInstallationsLeaveAProgramThatRuns(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		f.installsBundle(withJar, "1")
		script := filepath.Join(f.TempDir(), "install.sh")
		require.NoError(f.T, os.WriteFile(script, f.script(), 0o644))

		// The second installation runs after one of the first one's renames.
		for _, moved := range []string{"*/files", "*/program"} {
			second := "PATH=" + Sh.quote(os.Getenv("PATH")) + " sh " + Sh.quote(script)
			mv := "mv=" + need(f.T, "mv") + ` "$@"; for a; do case $a in ` + moved + ") " + second + ";; esac; done"
			out, _ := f.run(f.script(), f.pathWith("curl", "sha256sum", "tar", mv))
			assert.Equal(f.T, "1", f.installedVersion(), "version with a second installation after moving %s; output:\n%s", moved, out)
			assert.Equal(f.T, 2, strings.Count(out, "Installed Rocket"), "finished installations after moving %s; output:\n%s", moved, out)
		}
		f.installsBundle(withJar, "2")
	})
}

func TestPowerShellPutsTheProgramBackAfterAFailure(t *testing.T) {
	inShells(t, []string{"pwsh"}, func(f *fixture) {
		f.installs()
		blocker := filepath.Join(filepath.Dir(f.target), "rocket.cmd")
		require.NoError(f.T, os.Mkdir(blocker, 0o755))

		f.offer("r.tar", f.anyBundle().tar(f.T, "2"))
		out, status := f.run(f.script())
		assert.Equal(f.T, 1, status, "exit status; output:\n%s", out)
		assert.Contains(f.T, out, "cannot replace", "output")

		require.NoError(f.T, os.Remove(blocker))
		f.holds(rocket)
	})
}

func TestEveryUserCanRunAProgramWithFiles(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		f.offer("r.tar", withJar.tar(f.T, "1"))
		f.run(slices.Concat([]byte("umask 077\n"), f.script()))

		folder := filepath.Join(filepath.Dir(f.target), ".rocket.files")
		require.NoError(f.T, filepath.Walk(folder, func(path string, info fs.FileInfo, err error) error {
			if err == nil && info.Mode().Perm() != 0o644 && info.Mode().Perm() != 0o755 {
				f.Errorf("%s has the mode %s", path, info.Mode())
			}
			return err
		}))
	})
}

func TestScriptInGitBashReplacesTheExe(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		path := f.pathWith("curl", "sha256sum", "tar", "uname=case $1 in -s) echo MINGW64_NT;; *) echo x86_64;; esac")
		script := f.target

		f.target = script + ".exe"
		f.installs(path)

		f.offer("r.tar", f.pack("r.tar", "rocket.exe*", "rocketd.exe*"))
		f.installs(path)

		f.offer("r.tar", bundle{"100%/rocket.exe": reads("fuel.dll"), "100%/fuel.dll": "2"}.tar(f.T, ""))
		out, _ := f.run(f.script(), path)
		_, err := os.Stat(f.target)
		assert.Error(f.T, err, "the .exe is left after:\n%s", out)
		assert.Equal(f.T, "2 a b", f.start(script), "output of the script that starts the program, after:\n%s", out)
		if got := f.startedByBatchFile(); got != reads("fuel.dll") {
			f.Errorf("rocket.cmd starts %q", got)
		}

		f.offer("rocket", []byte(rocket))
		f.installs(path)
	})
}
