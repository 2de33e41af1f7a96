package withdraw

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// ListTimeout is how long a withdrawal waits for the list of an image's tags.
const ListTimeout = 30 * time.Second

var errSlowList = errors.New("the registry didn't send its whole list of tags within 30 seconds")

// freshTags reads the versions of an image for a withdrawal. It doesn't use the list of the pages, which may lack a tag that was
// just pushed.
func (s *Finder) freshTags(ctx context.Context, p *catalog.Package) (versions, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, ListTimeout, errSlowList)
	defer cancel()

	tags, err := s.Tags(ctx, p)
	if err != nil {
		return versions{}, cmp.Or(context.Cause(ctx), err)
	}
	return versionsOfTags(tags), nil
}

// addTags adds the stopped tags of an image to a plan, with their digests. The parameter "found" is the whole list, or empty.
func (s *Finder) addTags(ctx context.Context, p *catalog.Package, plan *Plan, found versions) {
	s.mergeBuilds(ctx, p, found, func(version string) bool { return versioning.Base(version) == plan.Version })

	for _, r := range found {
		if r.Version == plan.Version {
			plan.Tags = append(plan.Tags, r.Tags...) // with its builds
		} else {
			plan.Tags = append(plan.Tags, plan.stopped(p, slices.Values(r.Tags))...)
		}
	}
	plan.digests = s.digests(ctx, p, plan.Tags)

	// If the version is itself a build, the tags of its release stop for as long as they have its image.
	if base := found.baseOf(versioning.OfTag(plan.Version)); base != nil && plan.digests != nil {
		withdrawn := slices.Collect(maps.Values(plan.digests))
		for tag, digest := range s.digests(ctx, p, base.Tags) {
			if slices.Contains(withdrawn, digest) && len(plan.digests) < catalog.MaxWithdrawnTags {
				plan.Tags = append(plan.Tags, tag)
				plan.digests[tag] = digest
			}
		}
	}
	slices.Sort(plan.Tags)

	if plan.digests == nil {
		plan.Continues = append(plan.Continues, "Tags such as latest once the version's tags are deleted, because their digests are unknown. Move such tags first.")
	}
}

// previousImage returns the version to which moving tags go back, or "". It chooses among the given releases.
func (s *Finder) previousImage(ctx context.Context, p *catalog.Package, plan *Plan, found versions, releases []Release) string {
	if previous := previousVariant(p, plan.Version, releases); previous != "" {
		return previous
	}

	// The moving tags have the forms of the release's tags, such as 4.0.18-alpine, so the release stands for its builds.
	previous := plan.previousAmong(p, releases)
	for s.isBuild(ctx, p, found, previous) {
		base := versioning.Base(previous)
		releases = slices.DeleteFunc(slices.Clone(releases), func(r Release) bool { return versioning.Base(r.Version) == base })
		previous = plan.previousAmong(p, releases)
	}
	return previous
}

// previousVariant returns 1.4.0-alpine for a version such as 1.5.0-alpine. It returns "" if the version names no variant, or no
// lower release has that variant.
func previousVariant(p *catalog.Package, version string, releases []Release) string {
	variant := versioning.Variant(version)
	if variant == "" {
		return ""
	}

	release := versioning.OfTag(version)
	withVariant := slices.DeleteFunc(slices.Clone(releases), func(r Release) bool { return r.tagsOf(p, r.Version+variant) == nil })
	previous := Latest(p, withVariant, func(other string) bool {
		return versioning.Compare(other, release) >= 0 || versioning.Withdrawal(p, other+variant) != nil
	})
	if previous == "" {
		return ""
	}
	return previous + variant
}

// warnOfSameImage adds a warning if the previous version has the image that is withdrawn.
func (s *Finder) warnOfSameImage(ctx context.Context, p *catalog.Package, plan *Plan, found versions) {
	previous := found[versioning.OfTag(plan.Previous)]
	if plan.Previous == "" || previous == nil || plan.digests == nil {
		return
	}

	served := slices.DeleteFunc(previous.tagsOf(p, plan.Previous), func(tag string) bool { return slices.Contains(plan.Tags, tag) })
	if shareDigest(plan.digests, s.digests(ctx, p, served)) {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("Tags such as latest that have this image will be refused, because %s has the same digest. "+
			"Move them to another image first.", plan.Previous))
	}
}

// tagsOf returns the tags of the release that a version covers. The version may name a variant.
func (r Release) tagsOf(p *catalog.Package, version string) (tags []string) {
	for _, tag := range r.Tags {
		if versioning.Covers(p, version, tag) {
			tags = append(tags, tag)
		}
	}
	return tags
}

// Has reports whether a version of a package names the release, or one of the variants or tags of an image's release.
func (r Release) Has(p *catalog.Package, version string) bool {
	if versioning.Covers(p, version, r.Version) || slices.Contains(r.Tags, version) {
		return true
	}

	release := versioning.OfTag(version)
	return (release == r.Version || slices.Contains(r.Builds, release)) && r.tagsOf(p, version) != nil
}
