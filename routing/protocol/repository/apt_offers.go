package repository

import (
	"slices"

	"github.com/tallygate/tallygate/routing/releases/distro"
)

func (apt) builtFor(file string, c Content) string { return builtFor(file, c).String() }
func (apt) furtherDistributions([]string) []string { return distro.Codenames() }

func (apt) offers(all []*alternatives, distributions []string) map[string][]*Entry {
	named := map[string]distro.Distribution{}
	for _, name := range distributions {
		named[name] = distro.Named(name)
	}

	offers := map[string][]*Entry{}
	for name, client := range named {
		offers[name] = chooseBuilds(all, client, named)
	}
	return offers
}

// match ranks a build for a client. Lower is better.
type match int

const (
	ownBuild match = iota
	familyBuild
	generalBuild
	olderBuild        // for an older release of the client's family
	olderForeignBuild // for an older release of the other family
	newerBuild
)

// matchOf ranks how well a build for the target distribution suits the client's distribution. It also returns the approximate
// number of months between the two distributions' releases.
func matchOf(target, client distro.Distribution) (m match, distance int) {
	age := client.Month() - target.Month()
	switch {
	case target.Family == "":
		return generalBuild, 0
	case target == client:
		return ownBuild, 0
	case target == distro.Distribution{Family: client.Family}:
		return familyBuild, 0
	case age < 0:
		return newerBuild, -age
	case target.Family == client.Family:
		return olderBuild, age
	}
	return olderForeignBuild, age
}

// best returns the files that suit a client best.
func (a *alternatives) best(client distro.Distribution, named map[string]distro.Distribution) (files []*Entry, best match) {
	nearest := 0
	for _, e := range a.files {
		m, distance := matchOf(named[e.BuiltFor], client)
		switch {
		case files == nil || m < best || m == best && distance < nearest:
			files, best, nearest = []*Entry{e}, m, distance
		case m == best && distance == nearest:
			files = append(files, e)
		}
	}
	return files, best
}

// chooseBuilds returns the files that a client gets, starting with the highest release. If a project stops building for the
// client's distribution, later releases are left out, so that the client stays on the last version that was built for it.
// Otherwise, apt would prefer a higher version that it can't install.
func chooseBuilds(all []*alternatives, client distro.Distribution, named map[string]distro.Distribution) (chosen []*Entry) {
	hadOwn, hadFitting := map[program]bool{}, map[program]bool{}
	var preReleases []*Entry
	for _, a := range all {
		files, m := a.best(client, named)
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
