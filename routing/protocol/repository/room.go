package repository

import (
	"cmp"
	"slices"
	"sort"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Limits of an index's entries, in bytes.
const (
	// maxStored limits the size of the entries in the catalog. The index is stored as a secret, which also needs space for two
	// signatures and the former lists.
	maxStored = catalog.MaxSecretBytes - 16<<10

	// maxText limits the uncompressed size of the entries, which each node keeps in memory.
	maxText = 4 << 20

	// entryText is about the size of an entry without its stanza.
	entryText = 300

	// signatureSize is an upper bound for the size of a signed file in the catalog, even with an RSA key of 4096 bits.
	signatureSize = 1 << 10
)

// noRoom is the reason for omitting a release whose files don't fit into the index. Such a release gets a single placeholder entry.
const noRoom = "the index is full; it holds 4 MiB, and 256 KiB after compression"

// placeholder returns the entries of a candidate for which there is no room.
func (c *candidate) placeholder() []Entry {
	e := c.entry("")
	e.Omitted = noRoom
	return []Entry{e}
}

// endsPackage reports whether the package's remaining candidates are left out too if c doesn't fit. That isn't so for the highest
// release, so that one oversized new release doesn't remove all older ones.
func (c *candidate) endsPackage() bool { return c.rank != highest }

// textSize returns the approximate uncompressed size of c's entries, in bytes.
func (c *candidate) textSize() (size int) {
	for _, e := range c.entries {
		size += entryText + len(e.Stanza)
	}
	return size
}

// fit returns the entries of as many candidates as fit into an index. The callback "stored" returns how many bytes the given
// entries would take in the catalog.
func fit(f format, all []*candidate, old *previous, stored func([]Entry) (int, error)) (entries []Entry, err error) {
	tried := map[int]bool{} // results cached by text size, because compressing is slow
	exceeds := func(room int) bool {
		list, size := within(f, all, old, room)
		if _, ok := tried[size]; !ok {
			n, failed := stored(list)
			tried[size], err = n > maxStored, cmp.Or(err, failed)
		}
		return tried[size]
	}

	room := maxText
	if exceeds(room) {
		const step = 256
		room = step * (sort.Search(maxText/step, func(steps int) bool { return exceeds(steps * step) }) - 1)
	}

	entries, _ = within(f, all, old, room)
	return entries, err
}

// within returns the entries of the candidates that fit into the given number of bytes (room), and their uncompressed size.
func within(f format, all []*candidate, old *previous, room int) (entries []Entry, size int) {
	var chosen []candidate
	ended := map[string]bool{} // by package
	for _, c := range all {
		id := c.id()
		if ended[id.packageID] {
			continue
		}

		taken := *c
		isUnread := c.entries == nil
		needed := c.textSize()
		lacksRoom := size+needed > room
		if isUnread { // its size is unknown, so the last decision stands
			lacksRoom = old.hadNoRoom[id]
		}

		if lacksRoom {
			taken.entries = c.placeholder()
			ended[id.packageID] = c.endsPackage()
		} else {
			size += needed
		}
		chosen = append(chosen, taken)
	}

	slices.SortFunc(chosen, func(a, b candidate) int {
		stableFirst := cmp.Compare(b.suite, a.suite)
		return cmp.Or(stableFirst, cmp.Compare(a.known.Package.ID, b.known.Package.ID), cmp.Compare(a.position, b.position))
	})
	for _, c := range chosen {
		entries = append(entries, c.entries...)
	}
	distribute(f, entries, old)
	omitDuplicates(entries, old)
	return entries, size
}

// reachable returns the candidates of a package that may fit into the index: all up to and including the first that didn't fit.
// The highest release doesn't end the list; see [candidate.endsPackage].
func reachable(list []*candidate, x *previous) []*candidate {
	last := slices.IndexFunc(list, func(c *candidate) bool { return x.hadNoRoom[c.id()] && c.endsPackage() })
	if last < 0 {
		return list
	}
	return list[:last+1]
}
