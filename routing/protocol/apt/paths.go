package apt

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// distributionFolder matches the folder of a distribution at the start of a path below /apt/.
var distributionFolder = regexp.MustCompile(`^[a-z][a-z0-9.-]{0,39}/`)

// CutDistribution splits a path below /apt/ into the folder of a distribution, such as "bookworm/", and the rest. The
// folder may be absent. It may have any name, so that a project's instructions also work on a new distribution.
func CutDistribution(path string) (folder, rest string) {
	folder = distributionFolder.FindString(path)
	if name := strings.TrimSuffix(folder, "/"); name == "pool" || slices.Contains(suites, name) {
		return "", path
	}
	return folder, path[len(folder):]
}

// File returns the file at a path below /apt/. url is that of the repository. The name of a .sources file is
// free, so that instructions survive the renaming of their owner.
func (x *Index) File(path, url string) (text string, ok bool) {
	folder, path := CutDistribution(path)
	if text, ok := x.sources(path, url+folder); ok {
		return text, true
	}

	// A hash identifies a list in any folder.
	if i := slices.IndexFunc(x.lists.distinct, func(l *list) bool { return l.path() == path }); i >= 0 {
		return x.lists.distinct[i].text, true
	}
	if l := x.former[path]; l != nil {
		return l.text(x.lists.of(l.id()).text), true
	}

	var id listID
	id.suite, path, _ = strings.Cut(path, "/")
	if folder != "" {
		id.distribution = cmp.Or(distributionNamed(strings.TrimSuffix(folder, "/")).String(), otherDistribution)
	}

	switch l := x.lists.of(id); {
	case l == nil:
		return "", false
	case path == "Packages":
		return l.text, true
	case path == "InRelease":
		return x.inRelease(l)
	}
	return "", false
}

// sources returns the .sources file at a path in a folder of the repository. url is that of the folder.
func (x *Index) sources(path, url string) (text string, ok bool) {
	name, chosen := path, Stable+"/"
	if rest, ok := strings.CutPrefix(path, Next+"/"); ok {
		name, chosen = rest, chosen+" "+Next+"/"
	}
	if !strings.HasSuffix(name, ".sources") || strings.Contains(name, "/") {
		return "", false
	}

	keys := strings.ReplaceAll(strings.ReplaceAll(x.Keys, "\n\n", "\n.\n"), "\n", "\n ")
	return "Types: deb\nURIs: " + url + "\nSuites: " + chosen + "\nSigned-By:\n " + keys + "\n", true
}

// inRelease returns the signed file that names a list.
func (x *Index) inRelease(l *list) (text string, ok bool) {
	text, ok = x.InRelease[l.suite]
	if l.distribution != "" {
		text, ok = x.Signed[l.path()]
	}
	return text, ok
}
