package withdraw

import (
	"context"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// previousAmong returns the highest stable release that is lower than the plan's version and isn't stopped with it, or "".
func (p *Plan) previousAmong(pkg *catalog.Package, releases []Release) string {
	withdrawal := p.Withdrawal("")
	return Latest(pkg, releases, func(version string) bool {
		isOfOtherKind := isNamed(pkg, version) != isNamed(pkg, p.Version) || !versioning.HasOrder(version)
		return isOfOtherKind || versioning.Compare(version, p.Version) >= 0 || versioning.Delivered(pkg, &withdrawal, version)
	})
}

// previousImage returns the version to which moving tags go back, or "". It chooses among the given releases, which are sorted.
func (s *Finder) previousImage(ctx context.Context, p *catalog.Package, plan *Plan, found versions, releases []Release) string {
	if previous := previousVariant(p, plan.Version, releases); previous != "" {
		return previous
	}

	usable := slices.DeleteFunc(slices.Clone(releases), func(r Release) bool { return hasWithdrawnImage(p, r.Version) })
	for {
		previous := plan.previousAmong(p, usable)
		if !s.isBuild(ctx, p, found, previous) {
			return previous
		}

		// The moving tags have the forms of the release's tags, such as 4.0.18-alpine, so the release stands for its builds.
		base := versioning.Base(previous)
		if base != versioning.Base(versioning.OfTag(plan.Version)) && versioning.Withdrawal(p, base) == nil {
			return base
		}
		usable = slices.DeleteFunc(usable, func(r Release) bool { return r.Version == previous })
	}
}

// hasWithdrawnImage reports whether an earlier withdrawal makes a version unfit to go back to, although it doesn't name it. That
// is a release whose build was withdrawn, or a build that came before one that was stopped with its release.
func hasWithdrawnImage(p *catalog.Package, version string) bool {
	base := versioning.Base(version)
	for i, w := range p.Withdrawn {
		if !w.UndoneAt.IsZero() {
			continue
		}
		if versioning.Delivered(p, &p.Withdrawn[i], version) {
			return true
		}
		if !catalog.SameVersion(w.Version, base) {
			continue
		}

		for tag := range w.Digests {
			if build := versioning.OfTag(tag); versioning.Base(build) == base && versioning.Compare(version, build) < 0 {
				return true
			}
		}
	}
	return false
}

// previousVariant returns 1.4.0-alpine for a version such as 1.5.0-alpine, and 8.7-900 for 8.7-929. It returns "" if the version
// names a whole release, or no lower tag has its variant.
func previousVariant(p *catalog.Package, version string, releases []Release) string {
	prefix, release, variant := versioning.SplitImageTag(version)
	if prefix+variant == "" {
		return ""
	}

	isCommitOrDate := commitsAndDatesAmong(p, releases)
	isUnfit := func(tag string) bool {
		return compareTags(tag, version) >= 0 || versioning.Withdrawal(p, tag) != nil
	}
	for _, r := range releases {
		isStable := !versioning.IsPreRelease(r.Version) && !isCommitOrDate(r.Version)
		if !isStable || versioning.Compare(r.Version, release) > 0 {
			continue
		}
		if tag := highestLike(version, slices.DeleteFunc(slices.Clone(r.Tags), isUnfit)); tag != "" {
			return catalog.BareVersion(tag)
		}
	}
	return ""
}

// highestLike returns the highest of the tags that have the same variant as another tag, or "".
func highestLike(other string, tags []string) (highest string) {
	for _, tag := range tags {
		if versioning.SameVariant(tag, other) && (highest == "" || compareTags(tag, highest) > 0) {
			highest = tag
		}
	}
	return highest
}

// compareTags compares two tags by their versions, and then by the numbers of their builds.
func compareTags(a, b string) int {
	_, versionA, variantA := versioning.SplitImageTag(a)
	_, versionB, variantB := versioning.SplitImageTag(b)
	return versioning.Compare(versionA+variantA, versionB+variantB)
}
