package repository

import (
	"maps"
	"slices"
	"strings"
)

// allDistributions is the value of [Entry.OfferedTo] for a file that every distribution gets.
const allDistributions = "*"

// otherDistribution names the package lists for clients whose distribution is unknown.
const otherDistribution = "other"

// distributionsOf returns the sorted names of the distributions that need their own package lists. It returns nil if no
// file is built for a specific distribution.
func distributionsOf(f format, entries []Entry) []string {
	names := map[string]bool{}
	for _, e := range entries {
		if e.BuiltFor != "" {
			names[e.BuiltFor] = true
		}
	}
	if len(names) == 0 {
		return nil
	}

	for _, name := range f.furtherDistributions(slices.Collect(maps.Keys(names))) {
		names[name] = true
	}
	names[otherDistribution] = true
	return slices.Sorted(maps.Keys(names))
}

// distribute sets [Entry.OfferedTo], the distributions that get each file. The entries must be in index order, and
// [omitDuplicates] must not have run on them yet.
func distribute(f format, entries []Entry, old *previous) {
	names := distributionsOf(f, entries)
	if names == nil {
		return
	}

	offers, offeredTo := f.offers(alternativesOf(entries), names), map[*Entry][]string{}
	for _, name := range names {
		for _, e := range firstOfEach(offers[name], old.distributes) {
			offeredTo[e] = append(offeredTo[e], name)
		}
	}

	for e, list := range offeredTo {
		e.OfferedTo = strings.Join(list, " ")
		if len(list) == len(names) {
			e.OfferedTo = allDistributions
		}
	}
}

// alternatives are the files of one release that contain the same package for the same architecture, such as its builds for
// different distributions.
type alternatives struct {
	program program
	suite   string
	files   []*Entry
}

// program is a package for one architecture.
type program struct{ name, arch string }

// alternativesOf groups the files that clients may get: first the releases, then the pre-releases, each from the lowest
// version up.
func alternativesOf(entries []Entry) (all []*alternatives) {
	type key struct {
		releaseID
		program
	}

	groups := map[key]*alternatives{}
	for i := range entries {
		e := &entries[i]
		k := key{e.id(), program{e.Name, e.Arch}}
		a := groups[k]

		isUsable := e.Omitted == "" || e.Omitted == addedLater && a != nil && a.isExtendedBy(e)
		if !isUsable {
			continue
		}
		if a == nil {
			a = &alternatives{program: k.program, suite: e.Suite}
			groups[k], all = a, append(all, a)
		}
		a.files = append(a.files, e)
	}

	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b *alternatives) int { return strings.Compare(b.suite, a.suite) })
	return all
}

// isExtendedBy reports whether a late upload is a build of the same version for a distribution that these alternatives don't
// cover yet.
func (a *alternatives) isExtendedBy(late *Entry) bool {
	version, _ := splitVersion(late.Version)
	return late.BuiltFor != "" && !slices.ContainsFunc(a.files, func(e *Entry) bool {
		other, _ := splitVersion(e.Version)
		return e.BuiltFor == "" || e.BuiltFor == late.BuiltFor || other != version
	})
}
