package withdraw

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/releases"
)

// Images often have a tag for each commit or day, such as 4821937 or 2026-12-30. As numbers, these are higher than any release.
var buildNumber = regexp.MustCompile(`^v?[0-9]{4,}($|[-_])`)

// Builds returns a function that reports whether a version or tag of a package names a commit or a date instead of a release. The
// function returns true only for an image that also has versions with dots.
func Builds(p *catalog.Package, versions []string) (isBuild func(version string) bool) {
	hasDots := func(version string) bool {
		return !buildNumber.MatchString(version) && strings.Contains(container.VersionOf(version), ".")
	}
	if p.Type == catalog.Docker && slices.ContainsFunc(versions, hasDots) {
		return buildNumber.MatchString
	}
	return func(string) bool { return false }
}

func buildsAmong(p *catalog.Package, list []Release) (isBuild func(version string) bool) {
	return Builds(p, slicesx.Map(list, func(r Release) string { return r.Version }))
}

// Sort puts the highest release first, and the tags of commits and dates last.
func Sort(p *catalog.Package, list []Release) { slices.SortStableFunc(list, orderOf(p, list)) }

// orderOf returns the comparison function that [Sort] uses.
func orderOf(p *catalog.Package, list []Release) func(a, b Release) int {
	isBuild := buildsAmong(p, list)
	return func(a, b Release) int {
		aIsBuild, bIsBuild := isBuild(a.Version), isBuild(b.Version)
		switch {
		case aIsBuild && !bIsBuild:
			return 1
		case bIsBuild && !aIsBuild:
			return -1
		}
		return releases.Compare(b.Version, a.Version)
	}
}

// ImageReleases returns the releases among the tags of an image, the highest first, without commits and dates.
func ImageReleases(p *catalog.Package, tags []string) []Release {
	list := versionsOfTags(tags).sorted(p)
	isBuild := buildsAmong(p, list)
	return slices.DeleteFunc(list, func(r Release) bool { return isBuild(r.Version) })
}

func versionsOfTags(tags []string) versions {
	found := versions{}
	for _, tag := range tags {
		r := found.add(container.VersionOf(tag), time.Time{})
		r.Tags = append(r.Tags, tag)
	}
	return found
}
