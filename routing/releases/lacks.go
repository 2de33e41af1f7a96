package releases

import (
	"net/url"
	"strings"
)

// listing is whether a list lacks a file, at one version of the catalog.
type listing struct {
	catalogVersion uint64
	isLacking      bool
}

// Lacks reports whether a URL leads to a file of a release, and its project's list has no such file. It is false without a list.
// The file may exist nevertheless, because a list can be stale or trimmed. Lacks is called for each download, and doesn't block.
func (l *Lists) Lacks(location string) bool {
	if !strings.Contains(location, "/releases/") && !strings.Contains(location, "/archive/") {
		return false
	}

	location, _, _ = strings.Cut(location, "?")
	version := l.store.View().Version()
	known, ok := l.listings.Peek(location)
	if !ok || known.catalogVersion != version {
		known = listing{version, l.lacks(location)}
		l.listings.Add(strings.Clone(location), known)
	}
	return known.isLacking
}

func (l *Lists) lacks(location string) bool {
	if project, escapedName, isLatestLink := CutLatestLink(location); isLatestLink {
		list := l.List(project)
		name, _ := url.PathUnescape(escapedName) // no file has the empty name
		return list != nil && list.Release(list.Marked).File(name) == nil
	}

	project, tag, name := Locate(location)
	list := l.List(project)
	if list == nil {
		return false
	}

	r := list.Release(tag)
	isSourceArchive := name == ""
	return r == nil || r.Gone || !isSourceArchive && r.File(name) == nil
}
