package withdraw

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Not all versions begin with a number. Projects also name their releases r25, RELEASE.2026-01-02, after a commit, or with a word.

const digits = "0123456789"

// isNamed reports whether a version of a package begins with a name instead of a number.
func isNamed(p *catalog.Package, version string) bool {
	if p.Type == catalog.Docker {
		return versioning.OfTag(versioning.InTag(version)) == ""
	}
	return strings.IndexAny(catalog.BareVersion(version), digits) != 0
}

// namesBuild reports whether an image's tag names one build, although it has no usual version. Words such as stable move instead.
func namesBuild(tag string) bool {
	return versioning.OfTag(versioning.InTag(tag)) == "" && strings.ContainsAny(tag, digits) && !strings.HasPrefix(tag, "latest")
}

// namedBuilds returns a release for each of an image's tags that [namesBuild].
func (v versions) namedBuilds() versions {
	builds := versions{}
	if unversioned := v[""]; unversioned != nil {
		for _, tag := range unversioned.Tags {
			if namesBuild(tag) {
				builds.add(tag, time.Time{})
			}
		}
	}
	return builds
}

var numbers = regexp.MustCompile(`[0-9]+`)

// previousOfName is [Plan.previousAmong] for the releases that begin with the same name as the plan's version. An image's tags
// may differ only in their numbers, because other words name a variant.
func (p *Plan) previousOfName(pkg *catalog.Package, releases []Release) string {
	formOf := func(version string) string {
		if pkg.Type == catalog.Docker {
			return numbers.ReplaceAllString(version, "0")
		}
		return numbers.Split(version, 2)[0]
	}
	return p.previousAmong(pkg, slices.DeleteFunc(slices.Clone(releases), func(r Release) bool { return formOf(r.Version) != formOf(p.Version) }))
}

// previousByDate returns the last stable release that was published before the plan's version and isn't stopped, or "".
func (p *Plan) previousByDate(pkg *catalog.Package, releases []Release) string {
	published := slicesx.Find(releases, func(r Release) bool { return catalog.SameVersion(r.Version, p.Version) }).Published

	var last Release
	for _, r := range releases {
		isUsable := !r.Pre && !r.Yanked && versioning.Withdrawal(pkg, r.Version) == nil
		if isUsable && r.Published.Before(published) && r.Published.After(last.Published) {
			last = r
		}
	}
	return last.Version
}
