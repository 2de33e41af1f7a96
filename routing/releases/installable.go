package releases

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Choose returns the file of a release that the installer uses on a system, or nil. r must belong to k's list.
func (k Known) Choose(r *Release, s install.System) *File {
	if name, ok := k.correction(s); ok {
		return r.File(strings.ReplaceAll(name, "{version}", r.Version()))
	}

	// Prefer the files that were published with the release. Otherwise, a file that was added later could displace an original
	// file without being held back as a replacement.
	builds := k.builds(r)
	name, ok := builds.released.Choose(s)
	if !ok {
		name, _ = builds.all.Choose(s)
	}
	return r.File(name)
}

// correction returns the name of the file that the maintainers have set for a system.
func (k Known) correction(s install.System) (name string, ok bool) {
	in := k.Package.Installer
	if in == nil {
		return "", false
	}
	if name, ok := in.Files[s.String()]; ok {
		return name, true
	}
	name, ok = in.Files[s.OS+"/"+s.Arch]
	return name, ok
}

// releaseBuilds holds the builds that a release's file names describe, both without and with the files that were added later.
type releaseBuilds struct {
	released install.Builds
	all      install.Builds // nil if it would cover the same files as the field above
}

// buildsKey is everything that releaseBuilds depend on. Nothing in it comes from a request, so the cache is bounded.
type buildsKey struct {
	release              *Release
	packageName, program string
}

// builds parses the names of a release's files. The result is cached in k.List.
func (k Known) builds(r *Release) releaseBuilds {
	key := buildsKey{release: r, packageName: k.Package.Name}
	if in := k.Package.Installer; in != nil {
		key.program = in.Program
	}
	if known, ok := k.List.builds.Load(key); ok {
		return known.(releaseBuilds)
	}

	// A release may have several programs, such as a client and a server.
	program := k.Project.Name()
	for _, name := range []string{key.packageName, key.program} {
		if r.hasProgram(name) {
			program = name
		}
	}

	var released []string
	for _, f := range r.Files {
		if !f.Late {
			released = append(released, f.Name)
		}
	}
	builds := releaseBuilds{released: install.ReadNames(program, released)}
	if all := r.Names(); !slices.Equal(all, released) {
		builds.all = install.ReadNames(program, all)
	}

	k.List.builds.Store(key, builds)
	return builds
}

// TypicalFile returns the name of a file for examples: a program's build for Linux, or else the first download. It may be empty.
func (r *Release) TypicalFile(program string) string {
	if name, ok := install.ReadNames(program, r.Names()).Choose(install.System{OS: "linux", Arch: "amd64", Libc: "gnu"}); ok {
		return name
	}
	return slicesx.Find(r.Names(), func(name string) bool { return !IsCompanion(name) })
}

// hasProgram reports whether the release contains a file that is named after a program: either exactly, or followed by a separator
// and more text. It ignores case.
func (r *Release) hasProgram(program string) bool {
	return program != "" && slices.ContainsFunc(r.Files, func(f File) bool {
		rest, ok := strings.CutPrefix(strings.ToLower(f.Name), strings.ToLower(program))
		return ok && (rest == "" || strings.IndexAny(rest, "-_.") == 0)
	})
}

// Installable returns the file to install on a system. If version is empty or "latest", it uses the latest release that contains
// such a file. The error is a sentence for the person who installs.
func (k Known) Installable(version string, s install.System) (*Release, *File, error) {
	var r *Release
	name := k.Package.Name
	if meansLatest(version) {
		fits := func(r *Release) bool { return k.Choose(r, s) != nil }
		if r = k.Latest(fits); r == nil { // include withdrawn releases, so that the error can name the withdrawal
			unrestricted := *k.Package
			unrestricted.Withdrawn = nil
			r = Known{Package: &unrestricted, Product: k.Product, List: k.List}.Latest(fits)
		}
		if r == nil {
			return nil, nil, k.noLatestFor(s)
		}
	} else if r = k.Release(version); r == nil && versioning.Withdrawal(k.Package, version) == nil {
		return nil, nil, Refusal(fmt.Sprintf("%s has no such version. See %s", name, k.Project.Page()))
	}
	w := versioning.Withdrawal(k.Package, version)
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

// noLatestFor explains that none of the releases to which "latest" may lead has a file for a system.
func (k Known) noLatestFor(s install.System) Refusal {
	for _, r := range k.OwnReleases() {
		isCandidate := versioning.IsPreRelease(r.Version()) && !r.Trimmed && k.Withdrawal(r) == nil
		if isCandidate && k.Choose(r, s) != nil {
			return Refusal(fmt.Sprintf("No stable release of %s has a file for %s, but %[3]s has one. To install it, set the variable VERSION to %[3]s.",
				k.Package.Name, s, r.Version()))
		}
	}
	return Refusal(fmt.Sprintf("No release of %s has a file for %s. See %s", k.Package.Name, s, k.Project.Page()))
}

// OutdatedNote returns a notice for a user who asked for the latest version but gets the older release r, because the latest
// release contains no file for their system. In all other cases, it returns "".
func (k Known) OutdatedNote(version string, r *Release, s install.System) string {
	latest := k.Latest(nil)
	if !meansLatest(version) || latest == nil || latest == r {
		return ""
	}
	return fmt.Sprintf("The latest version of %s is %s, but it has no file for %s. %s is the newest that has one. See %s",
		k.Package.Name, latest.Version(), s, r.Version(), k.Project.Page())
}

// meansLatest reports whether the version that an install script sends asks for the latest.
func meansLatest(version string) bool { return version == "" || version == "latest" }

// Refusal is an error that tells the user, in whole sentences, why a file can't be installed.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// WithdrawnError is the refusal of a version that is withdrawn.
type WithdrawnError struct {
	Package    *catalog.Package
	Withdrawal *catalog.Withdrawal
}

func (e WithdrawnError) Error() string { return Withdrawn(e.Package, e.Withdrawal) }
