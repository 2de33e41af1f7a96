package repository

import "cmp"

// contentID is the name, version and architecture by which clients identify a package file.
type contentID struct{ name, version, arch string }

func (d *Content) contentID() contentID { return contentID{d.Name, d.Version, d.Arch} }

// firstOfEach returns one file for each name, version and architecture. It prefers a file that clients have already seen in the
// suite [Stable], and otherwise takes the first file.
func firstOfEach(files []*Entry, wasSeen func(*Entry) bool) map[contentID]*Entry {
	first := map[contentID]*Entry{}
	for _, e := range files {
		if e.Suite == Stable && wasSeen(e) {
			first[e.contentID()] = cmp.Or(first[e.contentID()], e)
		}
	}
	for _, e := range files {
		first[e.contentID()] = cmp.Or(first[e.contentID()], e)
	}
	return first
}

// omitDuplicates leaves one file for each name, version and architecture in the general lists.
func omitDuplicates(entries []Entry, old *previous) {
	var files []*Entry
	for i := range entries {
		if entries[i].Omitted == "" {
			files = append(files, &entries[i])
		}
	}

	first := firstOfEach(files, old.lists)
	for _, e := range files {
		if kept := first[e.contentID()]; kept != e {
			e.Omitted = kept.File + " has the same name, version and architecture"
		}
	}
}
