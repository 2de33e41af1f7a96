package releases

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/protocol/install"
)

// Rename describes a build whose file name differs between an old release and the latest release.
type Rename struct {
	Old, Latest      *Release
	OldName, NewName string
}

// Renamed reports whether the named file of an old release is missing from the latest release, which instead contains a build for
// the same system under a new name.
func (k Known) Renamed(old *Release, name string) (Rename, bool) {
	suffixes := k.List.suffixProducts().byTag
	latest := k.Latest(func(r *Release) bool { return suffixes[r.Tag] == suffixes[old.Tag] && len(r.Names()) > 0 })
	if latest == nil || latest.hasLike(old, name) {
		return Rename{}, false
	}

	isNew := func(name string) bool { return !old.hasLike(latest, name) }
	successor := install.Successor(k.Project.Name(), name, old.Names(), latest.Names(), isNew)
	return Rename{Old: old, Latest: latest, OldName: name, NewName: successor}, successor != ""
}

// hasLike reports whether r contains a file that is named like the given file of the other release, apart from the version.
func (r *Release) hasLike(other *Release, name string) bool {
	if r.File(name) != nil {
		return true
	}

	wanted := other.unversioned(name)
	return slices.ContainsFunc(r.Names(), func(own string) bool { return r.unversioned(own) == wanted })
}

// unversioned returns the name of a file without version, date and commit. The files of 1.2-hotfix may say only 1.2.
func (r *Release) unversioned(name string) string {
	version := r.Version()
	numbers, _, _ := strings.Cut(version, "-")
	return buildID.ReplaceAllString(withoutVersion(withoutVersion(name, version), numbers), "")
}
