package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// commandsIn returns the names of the commands in a directory, without the endings of Windows.
func commandsIn(dir string) string {
	entries, _ := os.ReadDir(dir)

	var names []string
	for _, e := range entries {
		if !e.IsDir() && e.Name() != ".rocket.commands" {
			names = append(names, strings.TrimSuffix(e.Name(), filepath.Ext(e.Name())))
		}
	}
	return strings.Join(names, " ")
}

func TestProgramsAreAlsoInstalledUnderTheirOwnNames(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		dir := filepath.Dir(f.target)
		for _, c := range []struct{ entries, programs, want, warning string }{
			{"r/rk-1.2.3* r/LICENSE", "", "rk rocket", ""},
			{"git-window_Linux_x86_64*", "", "git-window rocket", ""},
			{"rocket-unknown-linux-musl*", "", "rocket", ""},
			{"cargo-v5*", "", "cargo-v5 rocket", ""},
			{"cargo-apple*", "", "cargo-apple rocket", ""},
			{"rk-linux-amd64*", "rk", "rk rocket", ""},
			{"rocket-linux-amd64* rocketx*", "rocketx", "rocket rocketx", ""},
			{"linux-amd64*", "", "rocket", ""},
			{"rocket* rocketx*", "rocket rocketx", "rocket rocketx", ""},
			{"rocket* rocketx*", "rocketx later", "rocket rocketx", "has no program later"},
			{"bin/rk* bin/rkx* lib/fuel.so", "rk rkx", "rk rkx rocket", ""},
		} {
			archive := f.pack("r.tar", strings.Fields(c.entries)...)
			f.programs = strings.Fields(c.programs)
			f.offer("r.tar", archive)

			f.run(f.script())
			out, status := f.run(f.script()) // an upgrade
			complains := strings.Contains(out, "Warning") || strings.Contains(out, "not installed")
			if got := commandsIn(dir); status != 0 || got != c.want || complains != (c.warning != "") || !strings.Contains(out, c.warning) {
				f.Errorf("%s: got %q and the status %d, want %q:\n%s", c.entries, got, status, c.want, out)
			}
			if first := strings.Fields(c.want)[0]; f.lang == Sh && f.start(filepath.Join(dir, first)) != "lift-off" {
				f.Errorf("%s: %s doesn't start", c.entries, first)
			}

			_, remove, _ := strings.Cut(out, "To remove it: ")
			f.run([]byte(remove))
			if left := commandsIn(dir); left != "" {
				f.Errorf("%s leaves %s", remove, left)
			}
		}
	})
}

func TestAProgramThatAVersionLacksKeepsItsFiles(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		f.programs = []string{"rocket", "rocketx"}
		for _, step := range []struct {
			entries string
			folders int
		}{
			{"bin/rocketx* bin/rocket* lib/fuel.so", 1},
			{"bin/rocket* lib/fuel.so", 2},
			{"bin/rocketx* bin/rocket* lib/fuel.so", 1},
		} {
			f.offer("r.tar", f.pack("r.tar", strings.Fields(step.entries)...))
			out, status := f.run(f.script())

			dir := filepath.Dir(f.target)
			folders, _ := os.ReadDir(filepath.Join(dir, ".rocket.files"))
			if status != 0 || len(folders) != step.folders {
				f.Errorf("%s: got %d folders and the status %d:\n%s", step.entries, len(folders), status, out)
			}
			if f.lang == Sh && f.start(filepath.Join(dir, "rocketx")) != "lift-off" {
				f.Errorf("%s: rocketx doesn't start", step.entries)
			}
		}
	})
}

func TestAFurtherProgramDoesNotReplaceTheMainOne(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		f.programs = []string{"rocket", "rocketx"}
		f.offer("r.tar", f.pack("r.tar", "rocketx*"))

		if out, status := f.run(f.script()); status == 0 || commandsIn(filepath.Dir(f.target)) != "" {
			f.Errorf("got the status %d:\n%s", status, out)
		}
	})
}

func TestTheNameInAnArchiveReplacesNoOtherProgram(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		other := filepath.Join(filepath.Dir(f.target), "cli"+filepath.Ext(f.target))
		require.NoError(f.T, os.MkdirAll(filepath.Dir(other), 0o755))
		require.NoError(f.T, os.WriteFile(other, []byte(otherProgram), 0o755))

		f.offer("r.tar", f.pack("r.tar", "cli*"))
		out, status := f.run(f.script())
		if got, _ := os.ReadFile(other); status != 0 || string(got) != otherProgram || !strings.Contains(out, "so it is kept") {
			f.Errorf("the other program is %q, and the status %d:\n%s", got, status, out)
		}
	})
}

func TestTheNameInAnArchiveHidesNoOtherCommand(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		f.offer("r.tar", f.pack("r.tar", "sort-3.12*"))
		out, status := f.run(f.script())
		if got := commandsIn(filepath.Dir(f.target)); status != 0 || got != "rocket" || !strings.Contains(out, "the command sort remains") {
			f.Errorf("the commands are %q, and the status %d:\n%s", got, status, out)
		}
	})
}

func TestFormulaInstallsFurtherPrograms(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		for entries, programs := range map[string]string{"rk-1.2.3*": "", "rocket* rk*": "rocket rk later", "bin/rk* bin/other* lib/fuel.so": "rk"} {
			f.programs = strings.Fields(programs)
			keg, err := f.brew(f.pack("r.tar", strings.Fields(entries)...))
			if got := commandsIn(filepath.Join(keg, "bin")); err != nil || got != "rk rocket" {
				f.Errorf("%s: got %q, %v", entries, got, err)
			}
		}
	})
}
