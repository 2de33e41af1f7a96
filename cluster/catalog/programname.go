package catalog

import "slices"

// KeepProgramName makes a renamed package install its program under the same name as before. Otherwise an upgrade would put a
// second program beside the one that users run. was is the stored package, or nil. p may be a shallow copy of it.
func (p *Package) KeepProgramName(was *Package) {
	if p.renamesProgram(was) {
		p.Installer = new(*p.Installer)
		p.Installer.Program = was.Name
	}
}

// renamesProgram reports whether the program's name changes only because it defaults to the package's name.
func (p *Package) renamesProgram(was *Package) bool {
	usesDefault := func(p *Package) bool { return p != nil && p.Installer != nil && p.Installer.Program == "" }
	return usesDefault(was) && usesDefault(p) && was.Name != p.Name
}

// withProgramNames returns the operations with [Package.KeepProgramName] applied to their packages. It doesn't change ops.
func withProgramNames(v *View, ops []Op) []Op {
	ops = slices.Clone(ops)
	for i := range ops {
		if p := ops[i].Package; p != nil && p.renamesProgram(v.Package(p.ID)) {
			ops[i].Package = new(*p)
			ops[i].Package.KeepProgramName(v.Package(p.ID))
		}
	}
	return ops
}
