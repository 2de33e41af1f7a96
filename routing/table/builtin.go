package table

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Install scripts and repositories are built in: a package switches them on, and the gateway serves them without a route.
const (
	scriptStem   = "/install" // of /install.sh
	scriptFolder = "/install/"
)

var scriptEndings = []string{".sh", ".ps1"}

// hidesBuiltIn reports whether a rule that matches a built-in path serves it instead of the gateway. r may be nil.
//
// Only a route with a literal prefix, such as /apt/* or /install.sh, can hide a built-in path. The exception is the main script,
// /install.sh or /install.ps1, which is hidden by any matching route except /*. That is because a route such as /{file} may lead to
// the project's own install.sh, and the installer remains available under /install/.
func (r *Rule) hidesBuiltIn(isMainScript bool) bool {
	switch {
	case r == nil:
		return false
	case r.prefix() > len("/"):
		return true
	}
	return isMainScript && r.Kind != CatchAllRule
}

// Installer returns the package whose install script is at a path of a host, or nil. matched is the rule that
// [Host.Match] found, or nil.
func (t *Table) Installer(h *Host, escapedPath string, matched *Rule) *catalog.Package {
	name, ok := scriptName(escapedPath)
	if !ok || !h.mayHaveBuiltIn(name) || matched.hidesBuiltIn(name == "") {
		return nil
	}
	return t.src.Installer(h.owner, h.Domain(), name)
}

// scriptName returns the NAME of /install/NAME.sh, or "" for /install.sh. ok is false for any other path.
func scriptName(path string) (name string, ok bool) {
	if !strings.HasPrefix(path, scriptStem) {
		return "", false
	}

	for _, ending := range scriptEndings {
		stem, ok := strings.CutSuffix(path, ending)
		if !ok {
			continue
		}
		if stem == scriptStem {
			return "", true
		}
		name, inFolder := strings.CutPrefix(stem, scriptFolder)
		return name, inFolder && name != ""
	}
	return "", false
}

// RepositoryOf returns the kind of repository whose folder contains a path, or "".
func RepositoryOf(path string) catalog.Repository {
	for _, kind := range catalog.Repositories {
		if strings.HasPrefix(path, kind.Folder()) {
			return kind
		}
	}
	return ""
}

// Repository returns the packages of the repository to which a path of a host belongs, or nil. matched is as
// for [Table.Installer].
func (t *Table) Repository(h *Host, escapedPath string, matched *Rule) []*catalog.Package {
	kind := RepositoryOf(escapedPath)
	if kind == "" || !h.mayHaveBuiltIn(kind.Folder()) || matched.hidesBuiltIn(false) {
		return nil
	}
	return t.src.RepositoryPackages(kind, h.owner, h.Domain())
}

// servesBuiltIn reports whether the gateway serves a path as an install script or in a repository.
func (t *Table) servesBuiltIn(h *Host, escapedPath string, matched *Rule) bool {
	return t.Installer(h, escapedPath, matched) != nil || t.Repository(h, escapedPath, matched) != nil
}

// RouteHidesInstaller reports whether a route, rather than the gateway itself, answers at the given path of an install script or
// repository. t may be nil.
func (t *Table) RouteHidesInstaller(host, escapedPath string) bool {
	if t == nil {
		return false
	}

	h := t.Host(host)
	m := new(Match)
	return h != nil && h.Match(escapedPath, "", m) && !t.servesBuiltIn(h, escapedPath, m.Rule)
}

// builtInKeys returns a key for each built-in feature that a package has enabled: the names that [scriptName] returns, and the
// folders of repositories. A host counts its packages under these keys.
func builtInKeys(p *catalog.Package) (keys []string) {
	if p.Installer != nil {
		keys = append(keys, p.Name)
	}
	if hasMainScript(p) {
		keys = append(keys, "")
	}
	for _, kind := range p.Repositories() {
		keys = append(keys, kind.Folder())
	}
	return keys
}

func hasMainScript(p *catalog.Package) bool {
	return p.Installer != nil && p.Installer.Main != nil && *p.Installer.Main
}

// countBuiltIn increments the host's count for one of the [builtInKeys] if "in" is true, and decrements it otherwise. The host must
// have been created in this step; see [Host.edit].
func (h *Host) countBuiltIn(step uint64, key string, in bool) {
	if h.more == nil {
		h.more = new(hostMore)
	}
	h.more.builtIn.update(step, nonZero(hashOf(key)), func(n int32) (int32, bool) {
		n += delta(in)
		return n, n > 0
	})
}

// mayHaveBuiltIn reports whether a package of the host may use one of the [builtInKeys]. A hash collision can cause a false
// positive. The check avoids a lookup in the catalog, which would allocate while a redirect is served.
func (h *Host) mayHaveBuiltIn(key string) bool {
	return h.more != nil && h.more.builtIn.get(nonZero(hashOf(key))) > 0
}

// hasBuiltIns reports whether a package of the host has an installer or is in one of its repositories.
func (h *Host) hasBuiltIns() bool { return h.more != nil && h.more.builtIn.n > 0 }
