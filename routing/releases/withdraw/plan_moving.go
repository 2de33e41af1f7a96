package withdraw

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// maxMovingTags limits how many tags are compared with a withdrawn image, because an image may have a tag for each branch.
const maxMovingTags = 100

// findMovingTags returns the moving tags that have one of the plan's images, with their digests. The parameter "found" is the whole
// list of tags, or empty.
func (s *Finder) findMovingTags(ctx context.Context, p *catalog.Package, plan *Plan, found versions) map[string]string {
	if len(plan.digests) == 0 {
		return nil
	}

	var candidates []string
	for _, r := range found {
		for _, tag := range r.Tags {
			if versioning.MayFollow(tag, plan.Version) && !slices.Contains(plan.Tags, tag) {
				candidates = append(candidates, tag)
			}
		}
	}
	if len(found) == 0 {
		candidates = usualMovingTags(plan.Version)
	}

	// If there are too many, prefer those that are made of known words.
	rank := map[string]int{}
	for _, tag := range candidates {
		namesOnlyKnownWords := func(withdrawn string) bool {
			return versioning.TagInstead(tag, withdrawn, plan.Version, plan.Version) != ""
		}
		if !slices.ContainsFunc(plan.Tags, namesOnlyKnownWords) {
			rank[tag] = 1
		}
	}
	slices.SortFunc(candidates, func(a, b string) int {
		return cmp.Or(cmp.Compare(rank[a], rank[b]), versioning.ComparePlainness(a, b))
	})

	moving := s.digests(ctx, p, candidates[:min(len(candidates), maxMovingTags)])
	plan.followEarlierWithdrawals(p, moving)

	withdrawn := slices.Collect(maps.Values(plan.digests))
	maps.DeleteFunc(moving, func(_, digest string) bool { return !slices.Contains(withdrawn, digest) })
	return moving
}

// followEarlierWithdrawals changes the digests of the moving tags that other withdrawals send back to the plan's version, so that
// "moving" has the images that clients get.
func (p *Plan) followEarlierWithdrawals(pkg *catalog.Package, moving map[string]string) {
	for _, w := range pkg.Withdrawn {
		if !w.UndoneAt.IsZero() {
			continue
		}

		previous := versioning.Instead(pkg, w.Version)
		for tag, digest := range w.Digests {
			hasMovedOn := moving[tag] != "" && moving[tag] != digest
			if hasMovedOn || !versioning.MayFollow(tag, w.Version) || versioning.Withdrawal(pkg, tag) != nil {
				continue
			}

			for _, withdrawnTag := range versioning.FollowedTags(tag, &w) {
				served := p.digests[versioning.TagInstead(tag, withdrawnTag, w.Version, previous)]
				if served != "" && w.Digests[withdrawnTag] == digest {
					moving[tag] = served
					p.replacesBuild = p.replacesBuild || versioning.Variant(previous) != ""
					break
				}
			}
		}
	}
}

// usualMovingTags returns the moving tags to try if the registry's list is unavailable.
func usualMovingTags(version string) []string {
	tags := []string{"latest", "stable"}
	for _, line := range linesOf(version) {
		tags = append(tags, line, "v"+line)
	}
	return tags
}

// namePreviousBuild adds the number of its build to the previous version, if the gateway would otherwise look for a tag that doesn't
// exist. That happens if each tag has such a number, as 17.0.8_7-jdk does. Only one variant can be named, so it is that of latest, or else of
// the plainest moving tag. The parameter "listed" has the tags of the previous version.
func (p *Plan) namePreviousBuild(moving map[string]string, listed []string) {
	if len(moving) == 0 || versioning.Variant(p.Version)+versioning.Variant(p.Previous) != "" {
		return
	}
	digest := cmp.Or(moving["latest"], moving[slices.MinFunc(slices.Collect(maps.Keys(moving)), versioning.ComparePlainness)])

	var build string
	for _, tag := range slices.SortedFunc(maps.Keys(p.digests), versioning.ComparePlainness) {
		instead := versioning.TagInstead("latest", tag, p.Version, p.Previous)
		if p.digests[tag] != digest || instead == "" {
			continue
		}
		if slices.Contains(listed, instead) && !p.replacesBuild {
			return
		}
		build = cmp.Or(build, highestLike(tag, listed))
	}

	if _, version, variant := versioning.SplitImageTag(build); variant != "" {
		p.Previous = version + variant
	}
}

// addMovingTags says what happens to the moving tags that have a withdrawn image, and stores them with the withdrawal. Some registries
// delete all tags of an image together, and the gateway then still knows that latest existed. It may add a build's number to the
// previous version.
func (s *Finder) addMovingTags(ctx context.Context, p *catalog.Package, plan *Plan, found versions) {
	moving := s.findMovingTags(ctx, p, plan, found)

	var listed []string // of the previous version
	if previous := found[versioning.OfTag(plan.Previous)]; previous != nil {
		listed = previous.Tags
	}

	plan.namePreviousBuild(moving, listed)

	// As the gateway does, try the plainest tag with the same digest first.
	instead := map[string]string{}
	for _, withdrawn := range slices.SortedFunc(maps.Keys(plan.digests), versioning.ComparePlainness) {
		for tag, digest := range moving {
			other := versioning.TagInstead(tag, withdrawn, plan.Version, plan.Previous)
			mayExist := other != "" && (len(found) == 0 || slices.Contains(listed, other))
			if digest == plan.digests[withdrawn] && mayExist {
				instead[tag] = cmp.Or(instead[tag], other)
			}
		}
	}
	digests := s.digests(ctx, p, slices.Compact(slices.Sorted(maps.Values(instead))))

	var refused []string
	for _, tag := range slices.SortedFunc(maps.Keys(moving), versioning.ComparePlainness) {
		if instead[tag] == "" || digests[instead[tag]] == moving[tag] {
			refused = append(refused, tag)
		} else {
			plan.MovingTags = append(plan.MovingTags, tag)
		}
	}
	if len(refused) > 0 {
		plan.Warnings = append(plan.Warnings, "These tags have the withdrawn image and will be refused, because they have no previous image "+
			"to fall back to: "+strings.Join(refused, ", ")+". Move them to another image first.")
	}

	maps.Copy(plan.digests, moving)
}
