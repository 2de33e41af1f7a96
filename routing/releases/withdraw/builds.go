package withdraw

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Only the digests tell whether an image's version 4.0.19.2979 is a build of 4.0.19, or a release that repairs it. Each digest
// takes a request, so one reading compares only the highest versions, by their plainest tags.
const (
	maxComparedVersions = 12
	maxComparedTags     = 3 // of each version
)

// mergeBuilds moves builds into their releases. It looks only at the versions that the function "wanted" accepts, and returns
// those that it has compared.
func (s *Finder) mergeBuilds(ctx context.Context, p *catalog.Package, found versions, wanted func(version string) bool) []string {
	var candidates []string
	for version := range found {
		if found.baseOf(version) != nil && wanted(version) {
			candidates = append(candidates, version)
		}
	}
	slices.SortFunc(candidates, func(a, b string) int { return versioning.Compare(b, a) })
	candidates = candidates[:min(len(candidates), maxComparedVersions)]

	isBuild := make([]bool, len(candidates))
	var asking sync.WaitGroup
	for i, version := range candidates {
		asking.Go(func() { isBuild[i] = s.isBuild(ctx, p, found, version) })
	}
	asking.Wait()

	for i, version := range candidates {
		if isBuild[i] {
			found.mergeBuild(version)
		}
	}
	return candidates
}

// isBuild reports whether a listed version is known to have the same digest as its base.
func (s *Finder) isBuild(ctx context.Context, p *catalog.Package, found versions, version string) bool {
	base := found.baseOf(version)
	if base == nil {
		return false
	}
	return shareDigest(s.digests(ctx, p, likeliestTags(found[version].Tags)), s.digests(ctx, p, likeliestTags(base.Tags)))
}

// baseOf returns the release of which a version may be a build. It is nil unless the registry lists both.
func (v versions) baseOf(version string) *Release {
	base := versioning.Base(version)
	if base == "" || v[version] == nil {
		return nil
	}
	return v[base]
}

// mergeBuild moves the tags of a build into its release.
func (v versions) mergeBuild(build string) {
	release := v.baseOf(build)
	if release == nil {
		return
	}

	release.Tags = append(release.Tags, v[build].Tags...)
	release.Builds = append(release.Builds, build)
	delete(v, build)
}

// likeliestTags returns the tags of a version that are most likely to have its current image. Of 4.0.19.2979-ls315 and -ls316, that is
// the later one.
func likeliestTags(tags []string) []string {
	hasPrefix := func(tag string) int {
		if versioning.BeginsWithVersion(tag) {
			return 0
		}
		return 1
	}

	sorted := slices.SortedFunc(slices.Values(tags), func(a, b string) int {
		return cmp.Or(cmp.Compare(hasPrefix(a), hasPrefix(b)), cmp.Compare(len(a), len(b)), cmp.Compare(b, a))
	})
	return sorted[:min(len(sorted), maxComparedTags)]
}

// shareDigest reports whether two sets of tags, which map to their digests, have an image in common.
func shareDigest(a, b map[string]string) bool {
	for _, digest := range a {
		for _, other := range b {
			if digest == other {
				return true
			}
		}
	}
	return false
}
