package releases

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/install"
)

// Choose returns the file of a release that the installer uses on a system, or nil.
func (k Known) Choose(r *Release, s install.System) *File {
	programs := []string{k.Package.Name} // a release may have several, such as a client and a server
	if in := k.Package.Installer; in != nil {
		programs = append(programs, in.Program)
		for _, system := range []string{s.String(), s.OS + "/" + s.Arch} {
			if name, ok := in.Files[system]; ok {
				return r.File(strings.ReplaceAll(name, "{version}", r.Version()))
			}
		}
	}
	// A file that was added later takes the place of none, or it could replace one without being held back.
	var released []string
	for _, f := range r.Files {
		if !f.Late {
			released = append(released, f.Name)
		}
	}
	program := k.Project.Name()
	for _, other := range programs {
		if other != "" && slices.ContainsFunc(r.Files, func(f File) bool {
			rest, ok := strings.CutPrefix(strings.ToLower(f.Name), strings.ToLower(other))
			return ok && strings.IndexAny(rest, "-_.") == 0
		}) {
			program = other
		}
	}
	name, ok := install.Choose(program, released, s)
	if !ok {
		name, _ = install.Choose(program, r.Names(), s)
	}
	return r.File(name)
}

// Installable returns the file to install on a system, of a version or else of the latest that has one. The error
// is a sentence for the person who installs.
func (k Known) Installable(version string, s install.System) (*Release, *File, error) {
	var r *Release
	name := k.Package.Name
	if version == "" || version == "latest" {
		fits := func(r *Release) bool { return k.Choose(r, s) != nil }
		if r = k.Latest(fits); r == nil { // a withdrawn one explains why
			r = Known{new(catalog.Package), k.Product, k.List}.Latest(fits)
		}
		if r == nil {
			return nil, nil, Refusal(fmt.Sprintf("No release of %s has a file for %s. See %s", name, s, k.Project.Page()))
		}
	} else if r = k.Release(version); r == nil && k.Package.Withdrawal(version) == nil {
		return nil, nil, Refusal(fmt.Sprintf("%s has no such version. See %s", name, k.Project.Page()))
	}
	w := k.Package.Withdrawal(version)
	if r != nil {
		version, w = r.Version(), k.Withdrawal(r)
	}
	if w != nil {
		return nil, nil, WithdrawnError{k.Package, w}
	}
	switch f := k.Choose(r, s); {
	case r.Trimmed:
		return nil, nil, Refusal(fmt.Sprintf("%s %s is too old for this installer. Download it from %s", name, version, k.Project.Page()))
	case f == nil:
		return nil, nil, Refusal(fmt.Sprintf("%s %s has no file for %s. See %s", name, version, s, k.Project.Page()))
	case k.HeldBack(r, f):
		return nil, nil, Refusal(fmt.Sprintf("%s was replaced after its release, and the maintainers of %s haven't confirmed that. Try again later, or choose another version.", f.Name, name))
	default:
		return r, f, nil
	}
}

// Refusal is why a file isn't installed, in whole sentences.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// WithdrawnError is the refusal of a version that is withdrawn.
type WithdrawnError struct {
	Package    *catalog.Package
	Withdrawal *catalog.Withdrawal
}

func (e WithdrawnError) Error() string { return Withdrawn(e.Package, e.Withdrawal) }
