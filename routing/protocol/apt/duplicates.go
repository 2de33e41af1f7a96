package apt

import "cmp"

// debID is what apt tells files apart by.
type debID struct{ name, version, arch string }

func (d *Deb) debID() debID { return debID{d.Name, d.Version, d.Arch} }

// firstOfEach returns one file for each name, version and architecture: the one that clients have seen in the suite
// [Stable], or else the first.
func firstOfEach(files []*Entry, wasSeen func(*Entry) bool) map[debID]*Entry {
	first := map[debID]*Entry{}
	for _, e := range files {
		if e.Suite == Stable && wasSeen(e) {
			first[e.debID()] = cmp.Or(first[e.debID()], e)
		}
	}
	for _, e := range files {
		first[e.debID()] = cmp.Or(first[e.debID()], e)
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
		if kept := first[e.debID()]; kept != e {
			e.Omitted = kept.File + " has the same name, version and architecture"
		}
	}
}
