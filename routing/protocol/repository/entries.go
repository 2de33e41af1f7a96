package repository

import (
	"cmp"
	"slices"

	"github.com/tallygate/tallygate/routing/releases"
)

// previous summarizes the entries of an index, for lookups by file and by release.
type previous struct {
	contents    map[string]Content  // by digest
	listed      map[listedFile]bool // files in the general list
	distributed map[listedFile]bool // files in a distribution's list
	isListed    map[releaseID]bool  // clients see a file of the release
	hadNoRoom   map[releaseID]bool
}

type listedFile struct {
	releaseID
	suite, name, sha256 string
}

func (e *Entry) listedFile() listedFile { return listedFile{e.id(), e.Suite, e.File, e.SHA256} }

func newPrevious(entries []Entry) *previous {
	p := &previous{map[string]Content{}, map[listedFile]bool{}, map[listedFile]bool{}, map[releaseID]bool{}, map[releaseID]bool{}}
	for _, e := range entries {
		if e.SHA256 != "" {
			p.contents[e.SHA256] = e.Content
		}
		if e.OfferedTo != "" {
			p.distributed[e.listedFile()] = true
		}

		switch e.Omitted {
		case "":
			p.listed[e.listedFile()] = true
			p.isListed[e.id()] = true
		case noRoom:
			p.hadNoRoom[e.id()] = true
		}
	}
	return p
}

// lists reports whether an entry's file is in the general package list, which isn't specific to a distribution.
func (p *previous) lists(e *Entry) bool { return p.listed[e.listedFile()] }

// distributes reports whether an entry's file is in any package list: the general list or a distribution's list.
func (p *previous) distributes(e *Entry) bool { return p.lists(e) || p.distributed[e.listedFile()] }

// addedLater is the reason for omitting a late upload from the general list, where it could displace a file of the same package.
const addedLater = "it was added later, and its release has this package already"

// packageFiles returns the package files of a candidate, sorted by name. Late uploads come last, so that they can't
// displace an earlier file.
func (c *candidate) packageFiles() (files []*releases.File) {
	var late []*releases.File
	for i := range c.Files {
		switch f := &c.Files[i]; {
		case f.Gone || !c.format.isPackage(f.Name):
		case f.Late:
			late = append(late, f)
		default:
			files = append(files, f)
		}
	}

	byName := func(a, b *releases.File) int { return cmp.Compare(a.Name, b.Name) }
	slices.SortFunc(files, byName)
	slices.SortFunc(late, byName)
	return append(files, late...)
}

// setEntries sets the entries of a candidate from the files that have been read, and returns the files that are unread or
// couldn't be read. If the release isn't listed yet, its files are added all at once, because they may depend on each other.
func (c *candidate) setEntries(old *previous, files *files) (missing []upload) {
	var entries []Entry
	isListed, isComplete := old.isListed[c.id()], !c.Uploading
	blocker := ""
	for _, f := range c.packageFiles() {
		e, u := c.entry(f.Name), upload{c.known.Project, c.Release, f}
		stored, isStored := old.contents[f.LastDigest()]

		var err error
		switch {
		case c.known.HeldBack(c.Release, f):
			e.Omitted, blocker = "it was replaced, and no one has confirmed that", f.Name
		case f.Size >= maxFile:
			e.Omitted = errFileTooLarge.Error()
		case isStored:
			e.Content = stored
			if f.SHA256 == "" { // it stays listed while it is read again
				missing = append(missing, u)
			}
		default:
			e.Content, err = files.result(u)
		}

		isRepeated := f.Late && slices.ContainsFunc(entries, func(o Entry) bool { return o.Name == e.Name && o.Arch == e.Arch })
		switch {
		case e.Omitted != "":
		case e.Invalid != "":
			e.Omitted = e.Invalid
		case err != nil:
			e.Omitted, missing = "it can't be read: "+err.Error(), append(missing, u)
			if !isListed && !f.Late {
				blocker = f.Name
			}
		case e.Stanza == "":
			isComplete, missing = false, append(missing, u)
			continue
		case isRepeated:
			e.Omitted = addedLater
		}

		if e.Stanza != "" {
			e.BuiltFor = c.format.builtFor(e.File, e.Content)
		}
		entries = append(entries, e)
	}

	if blocker != "" {
		for i := range entries {
			entries[i].Omitted = cmp.Or(entries[i].Omitted, "its release waits for "+blocker)
		}
	}
	if isComplete || isListed {
		c.entries = entries
	}
	return missing
}
