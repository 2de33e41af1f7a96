package imagetags

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

const (
	searchDistance = time.Minute // the shortest time between two searches for one image

	// The search schedule is lost on a restart, so every digest then looks as if it had never been searched for. To avoid
	// prioritizing all of them, only digests that were pulled within freshTime count as new.
	freshTime = 10 * time.Minute

	maxLikely = 10 // limits image.likely, because a release can have a hundred variants
)

// image holds the unresolved pulls of a package, and the state of the search for their tags.
type image struct {
	pkg    *catalog.Package
	wanted []wanted
	pulls  int64 // total of all wanted digests

	searched time.Time // when the last search began
	likely   []string  // the tags that this search asks for next
	others   []string  // the tags that it asks for afterwards, until all digests are found

	pausedUntil time.Time
}

// wanted is a digest whose release is looked for.
type wanted struct {
	Pulled
	searches int // number of searches that began while this digest was due
	searched time.Time

	// found is true once a search has seen the digest under a tag such as 1.5, 1.5.0-alpine or 1.5.0-rc.1. Lower
	// releases are then left out. The likely tags are still tried, because the same image may become 1.5.0.
	found bool
}

// isDue reports whether the digest needs a search: at once, after a minute, after an hour, and then daily while it is pulled.
func (w wanted) isDue() bool {
	waited := time.Since(w.searched)
	switch w.searches {
	case 0:
		return true
	case 1:
		return waited >= time.Minute
	case 2:
		return waited >= time.Hour
	}
	return waited >= 24*time.Hour && w.Last.After(w.searched)
}

func (w wanted) isNew() bool { return w.searches == 0 && time.Since(w.Last) < freshTime }

// update replaces the wanted digests. Those that stay keep their schedule.
func (img *image) update(p *catalog.Package, pulled []Pulled) {
	before := img.wanted
	img.pkg, img.wanted, img.pulls = p, nil, 0

	for _, now := range pulled {
		var w wanted
		if i := slices.IndexFunc(before, func(b wanted) bool { return b.Digest == now.Digest && b.Asked == now.Asked }); i >= 0 {
			w = before[i]
		}
		w.Pulled = now
		img.wanted = append(img.wanted, w)
		img.pulls += now.Pulls
	}
	img.dropNeedlessTags()
}

// urgency orders the work at a registry. A nightly build matches no release, so its search tries every tag. That must not delay
// finding another image's new release.
type urgency int

const (
	idle urgency = iota
	hasOtherTags
	hasRetry
	hasNewDigest
	hasLikelyTags
)

func (img *image) urgency() urgency {
	switch {
	case time.Now().Before(img.pausedUntil):
		return idle
	case len(img.likely) > 0:
		return hasLikelyTags
	case img.needsSearch() && slices.ContainsFunc(img.wanted, wanted.isNew):
		return hasNewDigest
	case img.needsSearch():
		return hasRetry
	case len(img.others) > 0:
		return hasOtherTags
	}
	return idle
}

func (img *image) searchedRecently() bool { return time.Since(img.searched) < searchDistance }

func (img *image) needsSearch() bool {
	return len(img.likely) == 0 && !img.searchedRecently() && slices.ContainsFunc(img.wanted, wanted.isDue)
}

// noteSearch records the start of a search, which advances the retry schedule of each digest that is due.
func (img *image) noteSearch() {
	img.searched = time.Now()
	for i, w := range img.wanted {
		if w.isDue() {
			img.wanted[i].searches++
			img.wanted[i].searched = img.searched
		}
	}
}

// chooseTags sets the tags to look up, highest release first. The likely tags belong to the highest release, and to the releases
// that the pulled moving tags usually point to. These releases may have been rebuilt, so their tags are looked up even if the
// store already knows them.
func (img *image) chooseTags(listed, known []string) {
	all := withdraw.ImageReleases(img.pkg, listed)

	isLikely := map[string]bool{}
	for _, w := range img.wanted {
		isLikely[followedBy(w.Asked, all)] = true
	}
	isKnown := map[string]bool{}
	for _, tag := range known {
		isKnown[tag] = true
	}

	img.likely, img.others = nil, nil
	for i, r := range all {
		slices.SortFunc(r.Tags, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }) // variants last
		if i == 0 || isLikely[r.Version] {
			img.likely = append(img.likely, r.Tags...)
		} else {
			img.others = append(img.others, slices.DeleteFunc(r.Tags, func(tag string) bool { return isKnown[tag] })...)
		}
	}

	if len(img.likely) > maxLikely {
		img.likely, img.others = img.likely[:maxLikely], slices.Concat(img.likely[maxLikely:], img.others)
	}
	img.dropNeedlessTags()
}

// followedBy returns the highest stable version that fits a moving tag, or "". For example, any version fits "latest", and 1.4.2
// fits "1.4-alpine".
func followedBy(tag string, all []withdraw.Release) string {
	line := versioning.OfTag(tag)
	for _, r := range all {
		fits := line == "" || strings.HasPrefix(r.Version+".", line+".")
		if fits && !versioning.IsPreRelease(r.Version) {
			return r.Version
		}
	}
	return ""
}

// noteTag records that the store knows a tag of a digest.
func (img *image) noteTag(tag, digest string) {
	if versioning.IsFinalTag(tag) {
		img.wanted = slices.DeleteFunc(img.wanted, func(w wanted) bool { return w.Digest == digest })
	}

	beginsWithVersion := versioning.BeginsWithVersion(tag)
	for i, w := range img.wanted {
		if w.Digest == digest && beginsWithVersion {
			img.wanted[i].found = true
		}
	}
	img.dropNeedlessTags()
}

// dropNeedlessTags ends a search that has found its digests.
func (img *image) dropNeedlessTags() {
	if len(img.wanted) == 0 {
		img.likely = nil
	}
	if !slices.ContainsFunc(img.wanted, func(w wanted) bool { return !w.found }) {
		img.others = nil
	}
}
