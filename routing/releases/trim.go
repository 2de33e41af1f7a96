package releases

import (
	"cmp"
	"slices"

	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// A [List] must fit into one secret of the catalog. This file decides what to leave out of a list that is too large.

const (
	maxReleases = 2000
	maxFiles    = 3000 // across all releases, unless the current releases alone contain more
	keptPerLine = 3    // this many of a product's highest releases, and this many of its newest, count as current
)

// byNeed returns the releases in order of priority for staying in the list and keeping their files. Current releases come first,
// with the products that packages use ahead of other products. Within each group, the products take turns, one release at a time.
func (l *List) byNeed(used []Product) (current, old []*Release) {
	type candidate struct {
		*Release
		product, version string
	}
	var newest []candidate
	chosen := map[*Release]bool{}
	choose := func(r *Release) {
		if !chosen[r] {
			chosen[r] = true
			current = append(current, r)
		}
	}

	suffixes := ProductSuffixes(l.Releases)
	for i := range l.Releases {
		r := &l.Releases[i]
		if r.Tag == l.Marked || slices.ContainsFunc(r.Files, func(f File) bool { return !f.Replaced.IsZero() }) {
			choose(r)
		}
		if product, version := versioning.SplitTag(r.Tag); !r.Gone {
			newest = append(newest, candidate{r, product + " " + suffixes[r.Tag], version})
		}
	}
	highest := slices.DeleteFunc(slices.Clone(newest), func(c candidate) bool { return !c.Stable() })
	slices.SortStableFunc(highest, func(a, b candidate) int {
		if a.product != b.product {
			return cmp.Compare(a.product, b.product)
		}
		return versioning.Compare(b.version, a.version)
	})

	// chooseFirst chooses the first keptPerLine candidates of each product.
	chooseFirst := func(candidates []candidate, products []Product) {
		var places [keptPerLine][]*Release
		for _, p := range products {
			seen := map[string]int{} // a route may take the tags of several products
			for _, c := range candidates {
				if place := seen[c.product]; place < keptPerLine && p.Version(c.Tag) != "" {
					places[place] = append(places[place], c.Release)
					seen[c.product]++
				}
			}
		}
		for _, r := range slices.Concat(places[:]...) {
			choose(r)
		}
	}
	all := []Product{{}}
	chooseFirst(highest, used)
	chooseFirst(newest, used)
	chooseFirst(highest, all)
	chooseFirst(newest, all)

	for i := range l.Releases {
		if r := &l.Releases[i]; !chosen[r] {
			old = append(old, r)
		}
	}
	return current, old
}

// cut removes the least needed releases until at most [maxReleases] remain.
func (l *List) cut(used []Product) {
	if len(l.Releases) <= maxReleases {
		return
	}
	forgotten := map[string]bool{}
	for _, r := range slices.Concat(l.byNeed(used))[maxReleases:] {
		forgotten[r.Tag] = true
	}
	l.Releases = slices.DeleteFunc(l.Releases, func(r Release) bool { return forgotten[r.Tag] })
}

// Full reports whether the list has no room for more releases, so that old ones may be missing. l may be nil.
func (l *List) Full() bool { return l != nil && len(l.Releases) >= maxReleases }

// wantedFiles returns how many files the list keeps if they fit.
func (l *List) wantedFiles(used []Product) int {
	if l.countFiles() <= maxFiles {
		return maxFiles
	}
	current, _ := l.byNeed(used)
	files := 0
	for _, r := range current {
		files += len(r.Files)
	}
	return max(files, maxFiles)
}

func (l *List) countFiles() (n int) {
	for i := range l.Releases {
		n += len(l.Releases[i].Files)
	}
	return n
}

// trim drops the files of the least needed releases, until the list holds at most the given number of files.
func (l *List) trim(files int, used ...Product) {
	if l.countFiles() <= files {
		return
	}
	for _, r := range slices.Concat(l.byNeed(used)) {
		if files -= len(r.Files); files < 0 && len(r.Files) > 0 {
			r.Files, r.Trimmed = nil, true
		}
	}
}

// currentTrimmed returns how many current releases have lost their files. l may be nil.
func (l *List) currentTrimmed(used []Product) (n int) {
	if l == nil || !slices.ContainsFunc(l.Releases, func(r Release) bool { return r.Trimmed }) {
		return 0
	}
	current, _ := l.byNeed(used)
	for _, r := range current {
		if r.Trimmed {
			n++
		}
	}
	return n
}
