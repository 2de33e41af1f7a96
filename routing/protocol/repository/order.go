package repository

import (
	"cmp"
	"regexp"
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// candidate is a release whose package files belong in the index, if there is room.
type candidate struct {
	*releases.Release
	format format
	known  releases.Known
	suite  string

	product, version string // parsed from the release's tag
	rank             rank
	position         int  // index among the package's candidates, sorted by descending version
	isNew            bool // its files are read at once, and checked against their digests

	entries []Entry // nil until its files are read
}

// rank is the priority of a release when the index can't hold all releases of a package. Lower ranks come first.
type rank int

const (
	highest rank = iota // a product's highest release, and its highest pre-release if that is higher
	highestOfMajor
	highestOfMinor
	otherRelease
	otherPreRelease
)

// A release also counts as new if it is among the last few that the host has published, and not older than newAge.
const (
	newReleases = 3
	newAge      = 24 * time.Hour
)

// The reasons why a whole release is excluded from the index.
const (
	trimmed   = "the project has too many files, so the gateway knows only those of newer releases"
	noVersion = "no version in the tag"
	withdrawn = "withdrawn"
)

// releaseID identifies a release in a repository.
type releaseID struct{ packageID, tag string }

func (c *candidate) id() releaseID { return releaseID{c.known.Package.ID, c.Tag} }
func (e *Entry) id() releaseID     { return releaseID{e.PackageID, e.Tag} }

// entry returns the entry of a file, without the metadata that is read from the file.
func (c *candidate) entry(file string) Entry {
	return Entry{PackageID: c.known.Package.ID, Suite: c.suite, Tag: c.Tag, File: file}
}

func hasPackages(f format, r *releases.Release) bool {
	return slices.ContainsFunc(r.Files, func(file releases.File) bool { return !file.Gone && f.isPackage(file.Name) })
}

// Takes reports whether a release has files for this kind of repository.
func (r *Repositories) Takes(release *releases.Release) bool { return hasPackages(r.format, release) }

// exclusion returns why the package files of a release can't be listed, or "".
func exclusion(k releases.Known, r *releases.Release) string {
	switch _, version := versioning.SplitTag(r.Tag); {
	case version == "": // a tag that moves, such as nightly
		return noVersion
	case k.Withdrawal(r) != nil:
		return withdrawn
	case r.Trimmed:
		return trimmed
	}
	return ""
}

// candidatesOf returns the candidates of a package, ordered by their priority for space in the index.
func candidatesOf(f format, k releases.Known, now time.Time) (list []*candidate) {
	for _, r := range k.Releases() {
		if !hasPackages(f, r) || exclusion(k, r) != "" {
			continue
		}

		c := &candidate{Release: r, format: f, known: k, suite: Next}
		if r.Stable() {
			c.suite = Stable
		}
		c.product, c.version = versioning.SplitTag(r.Tag)
		c.isNew = len(list) < newReleases && now.Sub(r.Published) < newAge
		list = append(list, c)
	}

	slices.SortStableFunc(list, func(a, b *candidate) int { return versioning.Compare(b.version, a.version) })
	seen := lines{}
	for i, c := range list {
		c.position, c.rank = i, seen.rank(c)
		c.isNew = c.isNew || c.rank == highest
	}

	slices.SortStableFunc(list, func(a, b *candidate) int { return cmp.Compare(a.rank, b.rank) })
	return list
}

// lines is the set of release lines whose highest release has already been ranked.
type lines map[line]bool

// line identifies a product's releases in a suite. If numbers is set, the line is limited to that major or minor version.
type line struct{ product, suite, numbers string }

// leadingNumbers matches the minor version, such as 1.4, and in its group the major version.
var leadingNumbers = regexp.MustCompile(`^([0-9]*)(?:\.[0-9]+)?`)

// rank returns the rank of a candidate. It must be called for the higher versions first.
func (seen lines) rank(c *candidate) rank {
	isFirst := func(numbers string) bool {
		l := line{c.product, c.suite, numbers}
		before := seen[l]
		seen[l] = true
		return !before
	}

	if c.suite == Next {
		if isFirst("") && !seen[line{c.product, Stable, ""}] {
			return highest
		}
		return otherPreRelease
	}

	m := leadingNumbers.FindStringSubmatch(c.version)
	ofProduct, ofMajor, ofMinor := isFirst(""), isFirst(m[1]), isFirst(m[0])
	switch {
	case ofProduct:
		return highest
	case ofMajor:
		return highestOfMajor
	case ofMinor:
		return highestOfMinor
	}
	return otherRelease
}

// takeTurns returns the candidates of all packages ordered by their priority for space in the index: the first of each package,
// then the second, and so on. So a package with many releases doesn't displace the others.
func takeTurns(packages [][]*candidate) (all []*candidate) {
	for turn, more := 0, true; more; turn++ {
		more = false
		for _, list := range packages {
			if turn < len(list) {
				all, more = append(all, list[turn]), true
			}
		}
	}
	return all
}
