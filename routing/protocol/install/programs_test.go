package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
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
			{entries: "r/rk-1.2.3* r/LICENSE", want: "rk rocket"},
			{entries: "git-window_Linux_x86_64*", want: "git-window rocket"},
			{entries: "rocket-unknown-linux-musl*", want: "rocket"},
			{entries: "cargo-v5*", want: "cargo-v5 rocket"},
			{entries: "cargo-apple*", want: "cargo-apple rocket"},
			{entries: "rk-linux-amd64*", programs: "rk", want: "rk rocket"},
			{entries: "rocket-linux-amd64* rocketx*", programs: "rocketx", want: "rocket rocketx"},
			{entries: "linux-amd64*", want: "rocket"},
			{entries: "rocket* rocketx*", programs: "rocket rocketx", want: "rocket rocketx"},
			{entries: "rocket* rocketx*", programs: "rocketx later", want: "rocket rocketx", warning: "has no program later"},
			{entries: "bin/rk* bin/rkx* lib/fuel.so", programs: "rk rkx", want: "rk rkx rocket"},
		} {
			archive := f.pack("r.tar", strings.Fields(c.entries)...)
			f.programs = strings.Fields(c.programs)
			f.offer("r.tar", archive)

			f.run(f.script())
			out, status := f.run(f.script()) // an upgrade
			assert.Equal(f.T, 0, status, "%s: exit status; output:\n%s", c.entries, out)
			assert.Equal(f.T, c.want, commandsIn(dir), "%s: installed commands; output:\n%s", c.entries, out)

			complains := strings.Contains(out, "Warning") || strings.Contains(out, "not installed")
			assert.Equal(f.T, c.warning != "", complains, "%s: whether the script warns; output:\n%s", c.entries, out)
			assert.Contains(f.T, out, c.warning, "%s: output", c.entries)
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
			assert.Equal(f.T, 0, status, "%s: exit status; output:\n%s", step.entries, out)
			assert.Len(f.T, folders, step.folders, "%s: folders in .rocket.files; output:\n%s", step.entries, out)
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

		out, status := f.run(f.script())
		assert.NotZero(f.T, status, "exit status; output:\n%s", out)
		assert.Empty(f.T, commandsIn(filepath.Dir(f.target)), "installed commands; output:\n%s", out)
	})
}

func TestTheNameInAnArchiveReplacesNoOtherProgram(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		other := filepath.Join(filepath.Dir(f.target), "cli"+filepath.Ext(f.target))
		require.NoError(f.T, os.MkdirAll(filepath.Dir(other), 0o755))
		require.NoError(f.T, os.WriteFile(other, []byte(otherProgram), 0o755))

		f.offer("r.tar", f.pack("r.tar", "cli*"))
		out, status := f.run(f.script())
		assert.Equal(f.T, 0, status, "exit status; output:\n%s", out)
		assert.Contains(f.T, out, "so it is kept", "output")

		got, _ := os.ReadFile(other)
		assert.Equal(f.T, otherProgram, string(got), "content of the other program")
	})
}

func TestTheNameInAnArchiveHidesNoOtherCommand(t *testing.T) {
	inShells(t, shells, func(f *fixture) {
		f.offer("r.tar", f.pack("r.tar", "sort-3.12*"))
		out, status := f.run(f.script())
		assert.Equal(f.T, 0, status, "exit status; output:\n%s", out)
		assert.Equal(f.T, "rocket", commandsIn(filepath.Dir(f.target)), "installed commands")
		assert.Contains(f.T, out, "the command sort remains", "output")
	})
}

func TestFormulaInstallsFurtherPrograms(t *testing.T) {
	inShells(t, []string{"dash"}, func(f *fixture) {
		for entries, programs := range map[string]string{"rk-1.2.3*": "", "rocket* rk*": "rocket rk later", "bin/rk* bin/other* lib/fuel.so": "rk"} {
			f.programs = strings.Fields(programs)
			keg, err := f.brew(f.pack("r.tar", strings.Fields(entries)...))
			require.NoError(f.T, err, entries)
			assert.Equal(f.T, "rk rocket", commandsIn(filepath.Join(keg, "bin")), "%s: installed commands", entries)
		}
	})
}
