package imagetags

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

const maxLikely = 10 // limits image.likely, because a release can have a hundred variants

// chooseTags sets the tags to look up, highest release first. The likely tags belong to the highest release, and to the releases
// that the pulled moving tags usually point to. These releases may have been rebuilt, so their tags are looked up even if the
// store already knows them.
//
// Most clients pin the digest of a release's plainest tag, so that tag of every release comes before the remaining variants.
func (img *image) chooseTags(listed, stored []string) {
	all := basesFirst(withdraw.ImageReleases(img.pkg, listed))
	known := map[string]bool{}
	for _, tag := range stored {
		known[tag] = true
	}

	img.skipPinnedBuilds(all, known)
	likely := img.likelyReleases(all)

	var best, likelyVariants, plainest, variants []string
	for _, r := range all {
		slices.SortFunc(r.Tags, versioning.ComparePlainness)
		for i, tag := range r.Tags {
			switch {
			case likely[r.Version] && (i == 0 || img.isPulledVariant(tag, r.Version)):
				best = append(best, tag)
			case likely[r.Version]:
				likelyVariants = append(likelyVariants, tag)
			case known[tag]:
			case i == 0:
				plainest = append(plainest, tag)
			default:
				variants = append(variants, tag)
			}
		}
	}

	room := min(max(maxLikely-len(best), 0), len(likelyVariants))
	ordered := slices.Concat(best, likelyVariants[:room], plainest, likelyVariants[room:], variants)
	end := min(len(best)+room, maxLikely)
	img.likely, img.others = ordered[:end], ordered[end:]
	img.dropNeedlessTags()
}

// basesFirst moves 4.0.19 before 4.0.19.2979. A search ends at the first tag of a digest, and if both have it, it belongs to 4.0.19.
func basesFirst(highestFirst []withdraw.Release) (all []withdraw.Release) {
	left := map[string]withdraw.Release{}
	for _, r := range highestFirst {
		left[r.Version] = r
	}

	for _, r := range highestFirst {
		for _, version := range []string{versioning.Base(r.Version), r.Version} {
			if next, ok := left[version]; ok {
				all = append(all, next)
				delete(left, version)
			}
		}
	}
	return all
}

// likelyReleases returns the versions whose tags are looked up first.
func (img *image) likelyReleases(all []withdraw.Release) map[string]bool {
	likely := map[string]bool{}
	add := func(version string) { likely[version], likely[versioning.Base(version)] = true, true }

	if len(all) > 0 {
		add(all[0].Version)
	}
	for _, w := range img.wanted {
		switch base := w.base(); {
		case base == "":
			add(followedBy(w.Asked, all))
		case !w.found:
			likely[base] = true
		}
	}
	return likely
}

// skipPinnedBuilds ends the search for pulls of a tag such as 4.0.19.2979 if there is nothing to learn: the registry has no
// 4.0.19, or the store knows its tags.
func (img *image) skipPinnedBuilds(all []withdraw.Release, known map[string]bool) {
	unknown := map[string]bool{}
	for _, r := range all {
		unknown[r.Version] = slices.ContainsFunc(r.Tags, func(tag string) bool { return !known[tag] })
	}

	for i, w := range img.wanted {
		if base := w.base(); base != "" {
			img.wanted[i].found = !unknown[base]
		}
	}
}

// isPulledVariant reports whether a tag of a release has the variant of a pulled tag, as 1.4.2-alpine has that of 1.4-alpine, alpine
// and latest-alpine.
func (img *image) isPulledVariant(tag, version string) bool {
	_, variant, _ := versioning.CutTag(tag, version)
	return variant != "" && slices.ContainsFunc(img.wanted, func(w wanted) bool { return strings.HasSuffix("-"+w.Asked, variant) })
}

// followedBy returns the highest version that fits a moving tag, or "". For example, any version fits "latest", and 1.4.2 fits
// "1.4-alpine". It takes a pre-release only if no stable version fits.
func followedBy(tag string, all []withdraw.Release) (version string) {
	line := versioning.OfTag(tag)
	for _, r := range all {
		fits := line == "" || line == r.Version || versioning.InLine(line, r.Version)
		if fits && !versioning.IsPreRelease(r.Version) {
			return r.Version
		}
		if fits && version == "" {
			version = r.Version
		}
	}
	return version
}
