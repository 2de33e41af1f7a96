package releases

import (
	"context"
	"net/url"
	"strings"
)

// Listing is what a list of releases says about a URL.
type Listing uint8

// The listings.
const (
	NoList Listing = iota // the URL leads to no file of a release, or its project has no list
	Listed
	Lacking // the file may exist nevertheless, because a list can be stale or trimmed
)

// cachedListing is a listing at one version of the catalog.
type cachedListing struct {
	Listing
	catalogVersion uint64
}

// Listing looks up a URL. It is called for each download, and doesn't block.
func (l *Lists) Listing(location string) Listing {
	if !strings.Contains(location, "/releases/") && !strings.Contains(location, "/archive/") {
		return NoList
	}

	location, _, _ = strings.Cut(location, "?")
	version := l.store.View().Version()
	known, ok := l.listings.Peek(location)
	if !ok || known.catalogVersion != version {
		known = cachedListing{l.lookUp(location).listing, version}
		l.listings.Add(strings.Clone(location), known)
	}
	return known.Listing
}

// SurelyLacks reports whether a list lacks the file at a URL, although it is whole and fresh. It doesn't wait, but starts a refresh
// of the list.
func (l *Lists) SurelyLacks(location string) bool {
	location, _, _ = strings.Cut(location, "?")
	found := l.lookUp(location)
	return found.listing == Lacking && found.isWhole && l.Ask(context.Background(), Question{Project: found.project}, 0) == nil
}

// listedFile is the result of [Lists.lookUp].
type listedFile struct {
	listing Listing
	project Project
	isWhole bool // the list had room for the file
}

func (l *Lists) lookUp(location string) listedFile {
	project, name, isLatestLink := CutLatestLink(location)
	var tag string
	if isLatestLink {
		name, _ = url.PathUnescape(name) // no file has the empty name
	} else {
		project, tag, name = Locate(location)
	}

	list := l.List(project)
	if list == nil {
		return listedFile{}
	}
	if isLatestLink {
		tag = list.Marked
	}

	r := list.Release(tag)
	isSourceArchive := !isLatestLink && name == ""
	if r != nil && !r.Gone && (isSourceArchive || r.File(name) != nil) {
		return listedFile{listing: Listed}
	}
	return listedFile{Lacking, project, r == nil && !list.Full() || r != nil && !r.Trimmed}
}
