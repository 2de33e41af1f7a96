package repository

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// MainPackage returns the name of the apt or rpm package that users should install. files is the result of [Index.Files]. If none
// of the files are visible to clients, it returns "". projectNames are the names by which the project is known, best first.
func MainPackage(files []Entry, projectNames ...string) string {
	files = slices.DeleteFunc(slices.Clone(files), func(e Entry) bool { return e.Omitted != "" && e.OfferedTo == "" })
	if len(files) == 0 {
		return ""
	}

	age := map[string]int{} // by tag; an index lists the highest release first
	for i, e := range slices.Backward(files) {
		age[e.Tag] = i
	}

	best := slices.MinFunc(files, func(a, b Entry) int {
		return cmp.Or(
			cmp.Compare(slices.Index(suites, a.Suite), slices.Index(suites, b.Suite)),
			cmp.Compare(roleOf(a.Name, projectNames), roleOf(b.Name, projectNames)),
			cmp.Compare(age[a.Tag], age[b.Tag]), // the package may have been renamed
			cmp.Compare(nameDistance(a.Name, projectNames), nameDistance(b.Name, projectNames)),
			cmp.Compare(len(a.Name), len(b.Name)),
		)
	})
	return best.Name
}

// role is what a package is for. Users are more likely to want a package with a lower role.
type role int

const (
	programRole role = iota
	libraryRole
	accessoryRole
	debugRole
)

// The naming conventions of Debian, Fedora and openSUSE.
var (
	debugName     = regexp.MustCompile(`-(dbg|dbgsym|debug|debuginfo|debugsource|symbols)(-|$)`)
	libraryName   = regexp.MustCompile(`^(lib|python3?-)|-(libs?|core|runtime)(-|$)`)
	accessoryName = regexp.MustCompile(`-(dev|devel|headers|static|src|source|docs?|man|examples?|tests?|common|data|lang|langpack|l10n|` +
		`completions?|plugins?|selinux|keyring|repo)(-|$)`)
)

// roleOf derives the role of a package from its name. It ignores the project's own name, which may look like a role:
// librecad, acme-data.
func roleOf(name string, projectNames []string) role {
	name = plainName(name)
	rest := name
	for _, project := range projectNames {
		if after, ok := strings.CutPrefix(name, plainName(project)); ok && len(after) < len(rest) {
			rest = after
		}
	}

	switch {
	case debugName.MatchString(rest):
		return debugRole
	case accessoryName.MatchString(rest):
		return accessoryRole
	case libraryName.MatchString(rest):
		return libraryRole
	}
	return programRole
}

// nameDistance ranks a package's name: first the project's names, then names that contain one of them, then all others.
func nameDistance(name string, projectNames []string) int {
	name = plainName(name)
	distance := len(projectNames) + 1
	for i, project := range projectNames {
		switch {
		case name == plainName(project):
			return i
		case project != "" && strings.Contains(name, plainName(project)):
			distance = len(projectNames)
		}
	}
	return distance
}

// plainName returns a name in lower case, with dashes for underscores.
func plainName(name string) string { return strings.ReplaceAll(strings.ToLower(name), "_", "-") }
