package repository

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// listID names a list of packages. An empty distribution means the general list, for apt clients whose source names no distribution.
type listID struct{ distribution, suite string }

// list is a list of packages: Packages for apt, and primary.xml for rpm.
type list struct {
	listID // the first ID whose list has this content
	text   string
	sha256 string
}

// path identifies the list by its content. apt asks for it by this path.
func (l *list) path() string { return byHash(l.suite, l.sha256) }

func byHash(suite, sha256 string) string { return suite + "/by-hash/SHA256/" + sha256 }

func digest(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// lists holds an index's package lists. Distributions with the same files share one list.
type lists struct {
	byID     map[listID]*list
	distinct []*list // the general ones first
}

// newLists builds the lists of packages from entries: for each suite, a general list and a list for each of the distributions.
func newLists(f format, entries []Entry, distributions []string) lists {
	all := lists{byID: map[listID]*list{}}
	shared := map[string]*list{} // by suite and selection
	for _, name := range slices.Concat([]string{""}, distributions) {
		for _, suite := range suites {
			id := listID{name, suite}
			var stanzas []string
			selection := make([]byte, len(entries))
			for i := range entries {
				if entries[i].isIn(id) {
					stanzas, selection[i] = append(stanzas, entries[i].Stanza), 1
				}
			}

			key := suite + string(selection)
			if shared[key] == nil {
				text := f.listText(stanzas)
				shared[key] = &list{id, text, digest(text)}
				all.distinct = append(all.distinct, shared[key])
			}
			all.byID[id] = shared[key]
		}
	}
	return all
}

// isIn reports whether the entry's file belongs in the package list with the given ID.
func (e *Entry) isIn(id listID) bool {
	switch {
	case e.Suite != id.suite:
		return false
	case id.distribution == "":
		return e.Omitted == ""
	}
	return e.OfferedTo == allDistributions || slices.Contains(strings.Fields(e.OfferedTo), id.distribution)
}

// of returns the list that a client gets, or nil if there is no such suite.
func (all lists) of(id listID) *list {
	if l := all.byID[id]; l != nil {
		return l
	}
	if l := all.byID[listID{otherDistribution, id.suite}]; l != nil {
		return l
	}
	return all.byID[listID{suite: id.suite}]
}

// listAt returns the text of the current or former package list whose [list.path] is the given path.
func (x *Index) listAt(path string) (text string, ok bool) {
	if i := slices.IndexFunc(x.lists.distinct, func(l *list) bool { return l.path() == path }); i >= 0 {
		return x.lists.distinct[i].text, true
	}
	if l := x.former[path]; l != nil {
		return l.text(x.lists.of(l.id()).text), true
	}
	return "", false
}

// signed returns the signed file that contains a package list's checksum, such as InRelease for apt.
func (x *Index) signed(l *list) (text string, ok bool) {
	text, ok = x.SignedGeneral[l.suite]
	if l.distribution != "" {
		text, ok = x.Signed[l.path()]
	}
	return text, ok
}
