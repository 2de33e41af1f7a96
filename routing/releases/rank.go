package releases

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Offer is a version that a host lists: a release, the files of a Python version, or an image's tag.
type Offer struct {
	Version   string
	Published time.Time // zero if unknown
	Pre       bool      // the host calls it a pre-release
	Marked    bool      // the host calls it the latest
	Unmarked  bool      // the maintainer is known to hold it back
	Stopped   bool      // it is withdrawn, yanked, or unusable for another reason
}

// Rule is the reason why a version was chosen as the latest.
type Rule int

// The rules of [Rank].
const (
	Highest       Rule = iota // the host marks no release as latest
	HostsChoice               // the host's latest
	NotGoingBack              // the host's latest is a patch for an older line, so the higher version stays
	StableInstead             // the host's latest has the name of a pre-release
	OtherProduct              // the host's latest belongs to a product with a tag suffix, so [Rank] doesn't get the mark
)

// backportWindow is the period after a release in which a lower version, published and marked as latest, still counts as a patch
// for an older line. After that, the project has probably changed its numbering.
const backportWindow = 365 * 24 * time.Hour

// Rank decides which version a client gets if it doesn't ask for a specific version. It returns the indexes of the offers in the
// order in which to try them: stable offers that aren't stopped, highest first. Offers with the same publication time must be
// listed newest first.
//
// The version that the host marks as latest is an upper limit, because maintainers hold a new release back by leaving it unmarked.
// But hosts mark each new release by default, even a patch for an older line. So a higher version that was published before the
// marked release stays the latest, unless followHost is set. For the same reason, a marked release that is named like a
// pre-release is used only if no stable release exists, or with followHost.
func Rank(offers []Offer, followHost bool) (order []int, rule Rule) {
	marked := slices.IndexFunc(offers, func(o Offer) bool { return o.Marked })
	compare := comparisonOf(offers, marked)
	limit := marked
	if marked >= 0 {
		rule = HostsChoice
	}

	mayOverrideMark := marked >= 0 && !followHost
	for i, o := range offers {
		isHeldBack := o.Stopped || o.Unmarked
		mayStay := mayOverrideMark && o.isStable() && !isHeldBack
		if mayStay && compare(i, limit) > 0 && cameShortlyBefore(offers, i, marked) {
			limit, rule = i, NotGoingBack
		}
	}

	for i, o := range offers {
		withinLimit := marked < 0 || o.Marked || compare(i, limit) <= 0
		if withinLimit && !o.Stopped && (o.isStable() || o.Marked) {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return compare(b, a) })

	if mayOverrideMark && versioning.IsPreRelease(offers[marked].Version) {
		stable := slices.DeleteFunc(slices.Clone(order), func(i int) bool { return i == marked || offers[i].Unmarked })
		if len(stable) > 0 {
			return stable, StableInstead
		}
	}
	return order, rule
}

// comparisonOf returns a function that compares offers by their indexes. Dates decide if the names can't be ordered.
func comparisonOf(offers []Offer, marked int) func(a, b int) int {
	telling := offers
	if marked >= 0 {
		telling = offers[marked : marked+1]
	}

	if slices.ContainsFunc(telling, func(o Offer) bool { return versioning.HasOrder(o.Version) }) {
		return func(a, b int) int { return versioning.Compare(offers[a].Version, offers[b].Version) }
	}
	return func(a, b int) int { return cmp.Or(offers[a].Published.Compare(offers[b].Published), b-a) }
}

func (o *Offer) isStable() bool { return !o.Pre && !versioning.IsPreRelease(o.Version) }

// cameShortlyBefore reports whether an offer was published within [backportWindow] before another.
func cameShortlyBefore(offers []Offer, i, other int) bool {
	between := offers[other].Published.Sub(offers[i].Published)
	return between > 0 && between <= backportWindow || between == 0 && i > other
}

// line lists the releases of a product that "latest" may lead to, in order of preference.
type line struct {
	releases []*Release
	rule     Rule
}

type lineKey struct {
	Product
	followHost    bool
	skipsSuffixes bool
}

// line ranks the releases of a product, without regard to withdrawals. k must have a list.
func (k Known) line() line {
	l, p := k.List, k.Product
	key := lineKey{p, k.Package.LatestOfHost, k.skipsSuffixes()}
	if known, ok := l.lines.Load(key); ok {
		return known.(line)
	}

	bare := l.hasBareTags(p)
	own := func(tag string) bool { return p.Version(tag) != "" && (!bare || versioning.IsVersion(tag)) }

	// In a repository with several products, the marked release may belong to any product, and is often just the most recent.
	usesMark := own(l.Marked) && (strings.TrimSuffix(p.Before, "v") == "" || !p.Shares(l.recent()))
	markedProduct, markedVersion := versioning.SplitTag(l.Marked)
	marksOther := usesMark && k.PassesOver(l.Marked)

	var listed []*Release
	var offers []Offer
	for i := range l.Releases {
		r := &l.Releases[i]
		if product, _ := versioning.SplitTag(r.Tag); !own(r.Tag) || usesMark && product != markedProduct {
			continue
		}
		if key.skipsSuffixes && l.suffixProducts().byTag[r.Tag] != "" {
			continue
		}

		listed = append(listed, r)
		offers = append(offers, Offer{
			Version:   r.Version(),
			Published: r.Published,
			Pre:       r.Pre,
			Marked:    usesMark && r.Tag == l.Marked,
			Unmarked:  r.Unmarked,
			Stopped:   r.Gone || r.Uploading,
		})
	}
	if usesMark && !marksOther && l.Release(l.Marked) == nil { // the marked release isn't listed yet, but still limits the ranking
		offers = append(offers, Offer{Version: markedVersion, Marked: true, Stopped: true})
	}

	order, rule := Rank(offers, key.followHost)
	if marksOther {
		rule = OtherProduct
	}

	found := line{slicesx.Map(order, func(i int) *Release { return listed[i] }), rule}
	if len(order) > 0 { // don't cache empty results, because clients can name arbitrary products
		l.lines.Store(key, found)
	}
	return found
}

// hasBareTags reports whether a product's tags are plain versions. A route that adds no prefix to the version matches every tag.
// But if some of the repository's tags are plain versions, the prefixed tags belong to other products.
func (l *List) hasBareTags(p Product) bool {
	return p.Before == "" && slices.ContainsFunc(l.Releases[:min(len(l.Releases), 100)], func(r Release) bool { return versioning.IsVersion(r.Tag) })
}

// noteUnmarked records which releases the maintainer holds back by not marking them as latest. It is called before l.Marked changes
// to the given tag. Without this record, those releases would later seem to have lost the mark to a patch for an older line.
func (l *List) noteUnmarked(tag string, now time.Time) {
	before := l.Release(l.Marked)
	if before == nil || tag == l.Marked {
		return
	}

	_, version := versioning.SplitTag(tag)
	for i := range l.Releases {
		r := &l.Releases[i]
		isSuccessor := r.Published.After(before.Published) && versioning.Compare(r.Version(), before.Version()) > 0
		passedOver := r.Stable() && isSuccessor && now.After(r.settled())
		isStillAhead := versioning.Compare(r.Version(), version) > 0 || versioning.IsPreRelease(version)
		r.Unmarked = (r.Unmarked || passedOver) && isStillAhead
	}
}

// recent returns as many of the newest tags as a feed has. They show whether a repository has several products.
func (l *List) recent() []string {
	return slicesx.Map(l.Releases[:min(len(l.Releases), 10)], func(r Release) string { return r.Tag })
}

// Versions extracts the product's versions from the given tags, and returns them in the order of [Rank].
func (p Product) Versions(tags []string) []string {
	offers := slicesx.Map(tags, func(tag string) Offer { return Offer{Version: p.Version(tag), Stopped: p.Version(tag) == ""} })
	order, _ := Rank(offers, false)
	return slicesx.Map(order, func(i int) string { return offers[i].Version })
}
