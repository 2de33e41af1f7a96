package repository

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
)

// furtherDistributions returns the successor of each numbered distribution, such as el10 for el9. The successor's lists also
// serve all later releases that have no builds. Separate lists are needed if a package has both an el9 build and a general build:
// el9 gets its own build, and el10 gets the general one.
func (rpm) furtherDistributions(built []string) (successors []string) {
	for _, name := range built {
		if number := releaseOf(name); number > 0 && number != rollingRelease {
			successors = append(successors, familyOf(name)+strconv.Itoa(number+1))
		}
	}
	return successors
}

func (rpm) offers(all []*alternatives, distributions []string) map[string][]*Entry {
	offers := map[string][]*Entry{}

	// A distribution without builds falls back to the builds for an older distribution. A pre-release that is built for it must not
	// end that fallback in the stable suite, so the stable suite is decided before the pre-releases are seen.
	built := map[program][]string{}
	for _, suite := range suites {
		inSuite := slices.DeleteFunc(slices.Clone(all), func(a *alternatives) bool { return a.suite != suite })
		for _, a := range inSuite {
			for _, e := range a.files {
				if !slices.Contains(built[a.program], e.BuiltFor) {
					built[a.program] = append(built[a.program], e.BuiltFor)
				}
			}
		}

		for _, name := range distributions {
			for _, a := range slices.Backward(inSuite) { // the highest release first
				nearest := newestUpTo(familyOf(name), releaseOf(name), built[a.program])
				offers[name] = append(offers[name], a.rpmsFor(name, nearest)...)
			}
		}
	}
	return offers
}

// rpmsFor returns the first of these groups that isn't empty: the builds for the distribution, the builds for its family, the general
// builds, and the builds for fallback. A client gets only one group, because it would prefer the release 1.static to 1.el9.
func (a *alternatives) rpmsFor(distribution, fallback string) []*Entry {
	for _, target := range []string{distribution, familyOf(distribution), "", fallback} {
		files := slices.DeleteFunc(slices.Clone(a.files), func(e *Entry) bool { return e.BuiltFor != target })
		if len(files) > 0 {
			return files
		}
	}
	return nil
}

// newestUpTo returns the newest of the distributions that belongs to the given family and isn't newer than the given release. It
// returns "" if there is none.
func newestUpTo(family string, release int, distributions []string) (newest string) {
	for _, name := range distributions {
		number := releaseOf(name)
		if familyOf(name) == family && number <= release && number > releaseOf(newest) {
			newest = name
		}
	}
	return newest
}

// clientFolder matches a folder such as el9.4/, el7Server/ or fcrawhide/. Its groups are the family, and either the major
// release or the word for a rolling one.
var clientFolder = regexp.MustCompile(`^([a-z]+?)(?:-?([0-9]+)|(rawhide|latest)|/)`)

// rpmListFor maps the folder that a client requests to the distribution whose lists are served there. folder may be empty.
func (x *Index) rpmListFor(folder string) string {
	m := clientFolder.FindStringSubmatch(folder)
	if m == nil {
		return otherDistribution
	}

	client := majorRelease(cmp.Or(rpmFamilies[m[1]], m[1]), m[2])
	family, release := familyOf(client), releaseOf(client)
	if m[3] != "" {
		client, release = "", rollingRelease
	}

	// Fall back only to a successor, which is a distribution without builds of its own (see [rpm.furtherDistributions]). An index
	// signed by Tallygate 0.6.0 contains no successors, so the search may find an older distribution with builds, whose list would
	// hide the general builds.
	successor := newestUpTo(family, release, x.Distributions)
	if slices.ContainsFunc(x.Entries, func(e Entry) bool { return e.BuiltFor == successor }) {
		successor = ""
	}

	for _, name := range []string{client, successor, family} {
		if slices.Contains(x.Distributions, name) {
			return name
		}
	}
	return otherDistribution
}
