package withdraw

import (
	"cmp"
	"context"
	"errors"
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

	asked := slices.SortedFunc(slices.Values(plan.Tags), versioning.ComparePlainness)
	if len(found) == 0 {
		asked = versioning.FollowedTags("latest", &catalog.Withdrawal{Version: plan.Version})
	}
	plan.digests = s.digests(ctx, p, asked[:min(len(asked), catalog.MaxWithdrawnTags)])
	if len(found) == 0 {
		plan.Tags = slices.Collect(maps.Keys(plan.digests))
	}

	plan.addSameImages(s.digests(ctx, p, plan.otherTagsOfRelease(found)))
	slices.Sort(plan.Tags)

	for _, version := range slices.Sorted(maps.Keys(found)) {
		if versioning.Base(version) == plan.Version {
			plan.Continues = append(plan.Continues, "Tags of "+version+", which is another release, because it has another digest.")
		}
	}
}

// otherTagsOfRelease returns the remaining tags that may have the plan's image: those of its release if the version is only a variant
// or a build, and the highest of those with the same numbers, such as pre-releases.
func (p *Plan) otherTagsOfRelease(found versions) (tags []string) {
	release := versioning.OfTag(p.Version)
	for _, r := range []*Release{found[release], found.baseOf(release)} {
		if r != nil && release != "" {
			tags = append(tags, r.Tags...)
		}
	}

	var siblings []string
	for version, r := range found {
		isLine := versioning.InLine(version, release) // a moving tag
		if version != release && !isLine && versioning.SameNumbers(version, release) {
			siblings = append(siblings, r.Tags...)
		}
	}
	slices.SortFunc(siblings, func(a, b string) int { return cmp.Or(compareTags(b, a), cmp.Compare(a, b)) })

	tags = append(tags, siblings[:min(len(siblings), maxSiblings)]...)
	return slices.DeleteFunc(tags, func(tag string) bool { return slices.Contains(p.Tags, tag) })
}

// maxSiblings limits the lookups for a preview, because a project may push a pre-release each night. The gateway compares any tag.
const maxSiblings = 50

// addSameImages adds those of the given tags that have a withdrawn image. They stop for as long as they have it.
func (p *Plan) addSameImages(digests map[string]string) {
	withdrawn := slices.Collect(maps.Values(p.digests))
	for tag, digest := range digests {
		if slices.Contains(withdrawn, digest) {
			p.Tags = append(p.Tags, tag)
			p.digests[tag] = digest
		}
	}
}

// limitDigests leaves as many digests in a plan as the catalog stores, and says what a withdrawal can't stop without the others.
// The parameter "hasList" is whether the registry has listed its tags.
func (p *Plan) limitDigests(pkg *catalog.Package, hasList bool) {
	// Withdrawing a version again adds to its stored tags.
	kept := map[string]string{}
	if before := pkg.Withdrawal(p.Version); before != nil {
		maps.Copy(kept, before.Digests)
	}
	for _, tag := range slices.SortedFunc(maps.Keys(p.digests), versioning.ComparePlainness) {
		if len(kept) < catalog.MaxWithdrawnTags && kept[tag] == "" {
			kept[tag] = p.digests[tag]
		}
	}

	// A stored digest never changes, so that of a rebuild can't be added.
	isUnknown := func(tag string) bool { return kept[tag] == "" || p.digests[tag] != "" && p.digests[tag] != kept[tag] }
	if !hasList || len(kept) == 0 || slices.ContainsFunc(p.Tags, isUnknown) {
		p.Continues = append(p.Continues, "Tags such as latest once the version's tags are deleted, because not all of their digests are known. Move such tags first.")
	}
	p.digests = kept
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

	release := versioning.OfTag(versioning.InTag(version))
	return (release == r.Version || slices.Contains(r.Builds, release)) && r.tagsOf(p, version) != nil
}
