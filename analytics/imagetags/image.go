package imagetags

import (
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

const (
	searchDistance = time.Minute // the shortest time between two searches for one image

	// The search schedule is lost on a restart, so every digest then looks as if it had never been searched for. To avoid
	// prioritizing all of them, only digests that were pulled within freshTime count as new.
	freshTime = 10 * time.Minute
)

// image holds the unresolved pulls of a package, and the state of the search for their tags.
type image struct {
	pkg    *catalog.Package
	wanted []wanted
	pulls  int64 // total of all wanted digests

	listing  *listing  // set until a search has its list of tags
	searched time.Time // when the last search got its list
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

// base returns 4.0.19 if the digest was pulled by a tag such as 4.0.19.2979, and otherwise "". For such a pull, the only question is
// whether that release has the same digest.
func (w wanted) base() string { return versioning.Base(versioning.OfTag(w.Asked)) }

func (w wanted) isNew() bool { return w.searches == 0 && time.Since(w.Last) < freshTime }

// update replaces the wanted digests. Those that stay keep their schedule.
func (img *image) update(p *catalog.Package, pulled []Pulled) {
	hasMoved := img.pkg != nil && (p.Image.Registry != img.pkg.Image.Registry || p.Image.Repository != img.pkg.Image.Repository)
	if hasMoved {
		img.stopListing()
	}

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
	case img.listing != nil && !img.listing.isDone():
		return idle
	case img.listing != nil, len(img.likely) > 0:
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

// noteTag records that the store knows a tag of a digest.
func (img *image) noteTag(tag, digest string) {
	if versioning.IsFinalTag(tag) {
		img.wanted = slices.DeleteFunc(img.wanted, func(w wanted) bool { return w.Digest == digest })
	}

	for i, w := range img.wanted {
		namesDigest := w.Digest == digest && versioning.BeginsWithVersion(tag)
		isBase := w.base() != "" && w.base() == versioning.OfTag(tag)
		if namesDigest || isBase {
			img.wanted[i].found = true
		}
	}
	img.dropNeedlessTags()
}

// dropNeedlessTags ends a search that has found its digests.
func (img *image) dropNeedlessTags() {
	mayGetPlainerTag := func(w wanted) bool { return w.base() == "" || !w.found }
	if !slices.ContainsFunc(img.wanted, mayGetPlainerTag) {
		img.likely = nil
	}
	if !slices.ContainsFunc(img.wanted, func(w wanted) bool { return !w.found }) {
		img.others = nil
	}
}
