package apt

import (
	"maps"
	"slices"
	"strings"
)

// allDistributions is the value of [Entry.OfferedTo] for a file that every distribution gets.
const allDistributions = "*"

// distributionsOf returns the sorted names of the distributions that need their own package lists. It returns nil if no
// file is built for a specific distribution.
func distributionsOf(entries []Entry) []string {
	names := map[string]bool{}
	for _, e := range entries {
		if e.BuiltFor != "" {
			names[e.BuiltFor] = true
		}
	}
	if len(names) == 0 {
		return nil
	}

	for name := range codenames {
		names[name] = true
	}
	names[otherDistribution] = true
	return slices.Sorted(maps.Keys(names))
}

// distribute sets which distributions get each file. entries are in the order of an index, and still have their
// duplicates.
func distribute(entries []Entry, old *previous) {
	names := distributionsOf(entries)
	if names == nil {
		return
	}

	all, offeredTo := alternativesOf(entries), map[*Entry][]string{}
	for _, name := range names {
		chosen := chooseBuilds(all, distributionNamed(name))
		for _, e := range firstOfEach(chosen, old.distributes) {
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

// alternatives are the files of one release that have the same Debian package for the same architecture.
type alternatives struct {
	program program
	suite   string
	files   []*Entry
	targets []distribution // what each of the files is built for
}

// program is a Debian package for one architecture.
type program struct{ name, arch string }

// alternativesOf groups the files that clients may get: first the releases, then the pre-releases, each from the lowest
// version up.
func alternativesOf(entries []Entry) (all []*alternatives) {
	type key struct {
		releaseID
		program
	}

	groups, targets := map[key]*alternatives{}, map[string]distribution{}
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
		if _, ok := targets[e.BuiltFor]; !ok {
			targets[e.BuiltFor] = distributionNamed(e.BuiltFor)
		}
		a.files, a.targets = append(a.files, e), append(a.targets, targets[e.BuiltFor])
	}

	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b *alternatives) int { return strings.Compare(b.suite, a.suite) })
	return all
}

// isExtendedBy reports whether a file that was added later is the same version for one more distribution.
func (a *alternatives) isExtendedBy(late *Entry) bool {
	version, _ := splitVersion(late.Version)
	return late.BuiltFor != "" && !slices.ContainsFunc(a.files, func(e *Entry) bool {
		other, _ := splitVersion(e.Version)
		return e.BuiltFor == "" || e.BuiltFor == late.BuiltFor || other != version
	})
}

// match ranks a build for a client. Lower is better.
type match int

const (
	ownBuild match = iota
	familyBuild
	generalBuild
	olderBuild        // for an older release of the client's family
	olderForeignBuild // of the other family
	newerBuild
)

// matchOf returns how well a build for target suits a client, and how many months lie between them, roughly.
func matchOf(target, client distribution) (m match, distance int) {
	age := client.month() - target.month()
	switch {
	case target.family == "":
		return generalBuild, 0
	case target == client:
		return ownBuild, 0
	case target == distribution{family: client.family}:
		return familyBuild, 0
	case age < 0:
		return newerBuild, -age
	case target.family == client.family:
		return olderBuild, age
	}
	return olderForeignBuild, age
}

// best returns the files that suit a client best.
func (a *alternatives) best(client distribution) (files []*Entry, best match) {
	nearest := 0
	for i, e := range a.files {
		m, distance := matchOf(a.targets[i], client)
		switch {
		case files == nil || m < best || m == best && distance < nearest:
			files, best, nearest = []*Entry{e}, m, distance
		case m == best && distance == nearest:
			files = append(files, e)
		}
	}
	return files, best
}

// chooseBuilds returns the files that a client gets, those of the highest release first. If a project stops building for
// the client, the client keeps its last version: apt would otherwise prefer a higher one that it can't install.
func chooseBuilds(all []*alternatives, client distribution) (chosen []*Entry) {
	hadOwn, hadFitting := map[program]bool{}, map[program]bool{}
	var preReleases []*Entry
	for _, a := range all {
		files, m := a.best(client)
		isDropped := m >= olderBuild && hadOwn[a.program] || m == newerBuild && hadFitting[a.program]
		if isDropped {
			continue
		}

		hadOwn[a.program] = hadOwn[a.program] || m == ownBuild
		hadFitting[a.program] = hadFitting[a.program] || m != newerBuild

		slices.Reverse(files) // the whole list is reversed below
		if a.suite == Stable {
			chosen = append(chosen, files...)
		} else {
			preReleases = append(preReleases, files...)
		}
	}

	chosen = append(preReleases, chosen...)
	slices.Reverse(chosen)
	return chosen
}
