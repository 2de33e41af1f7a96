package catalog

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestKeepProgramName(t *testing.T) {
	named := func(name, program string) *Package {
		return &Package{Name: name, Installer: &Installer{Program: program}}
	}

	for name, tt := range map[string]struct {
		was, is *Package
		want    string
	}{
		"a rename keeps the default":       {named("rocket", ""), named("cli", ""), "rocket"},
		"a second rename keeps the first":  {named("cli", "rocket"), named("tool", "rocket"), "rocket"},
		"a rename may name a new program":  {named("rocket", ""), named("cli", "launch"), "launch"},
		"an undo returns to the default":   {named("cli", "rocket"), named("rocket", ""), ""},
		"other changes leave the default":  {named("rocket", ""), named("rocket", ""), ""},
		"a new installer has no users yet": {&Package{Name: "rocket"}, named("cli", ""), ""},
		"a new package has no users yet":   {nil, named("cli", ""), ""},
	} {
		shared := tt.is.Installer
		before := *shared
		tt.is.KeepProgramName(tt.was)

		assert.Equal(t, tt.want, tt.is.Installer.Program, name)
		assert.Equal(t, before, *shared, "%s: the installer that a stored package may share", name)
	}
}
