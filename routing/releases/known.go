package releases

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Known combines one product of a package with the stored list of its project's releases.
type Known struct {
	Package *catalog.Package
	Product       // zero if the package has no product
	List    *List // nil until the project's releases have been read

	// Series limits [Known.Latest] to the versions that begin with the given numbers, such as 1.4. If it is empty, all versions qualify.
	Series string

	withSuffixes bool // see [Known.ForFile]
}

// Of returns a [Known] for each product of a package. The result is never empty, and installers use its first element.
func (l *Lists) Of(p *catalog.Package) (list []Known) {
	for _, product := range Products(p) {
		list = append(list, Known{Package: p, Product: product, List: l.List(product.Project)})
	}
	if list == nil {
		return []Known{{Package: p}}
	}
	return list
}

// Releases returns the releases to which the product's routes can lead, newest first.
func (k Known) Releases() (list []*Release) {
	if k.List != nil {
		for i := range k.List.Releases {
			if r := &k.List.Releases[i]; !r.Gone && k.Version(r.Tag) != "" {
				list = append(list, r)
			}
		}
	}
	return list
}

// OwnReleases is [Known.Releases] without the repository's other products, such as chart-1.2 or v1.2-ui among plain versions. A tag
// prefix that was last used before the first plain version doesn't count as another product: it is just how this product's tags
// used to be spelled.
func (k Known) OwnReleases() []*Release {
	all := k.withoutSuffixProducts(k.Releases())
	if k.List == nil || !k.List.hasBareTags(k.Product) {
		return all
	}

	isOther := map[string]bool{}
	hasBegun := false
	for _, r := range slices.Backward(all) {
		prefix, _ := versioning.SplitTag(r.Tag)
		hasBegun = hasBegun || versioning.IsVersion(r.Tag)
		isOther[prefix] = hasBegun && prefix != "" && !versioning.IsVersion(r.Tag)
	}

	return slices.DeleteFunc(all, func(r *Release) bool {
		prefix, _ := versioning.SplitTag(r.Tag)
		return isOther[prefix]
	})
}

// Release returns the release with the given version, or nil.
func (k Known) Release(version string) *Release {
	if r := k.List.Release(k.Before + version + k.After); r != nil && !r.Gone {
		return r
	}

	isServed := func(r *Release) bool { return !r.Gone && k.Version(r.Tag) != "" }
	isPlain := func(r *Release) bool { return isServed(r) && versioning.IsVersion(k.Version(r.Tag)) } // v1.2 rather than chart-1.2
	candidates := k.List.withVersion(version)
	return cmp.Or(slicesx.Find(candidates, isPlain), slicesx.Find(candidates, isServed))
}

// Latest returns the release that "latest" resolves to, or nil. If the filter "fits" isn't nil, only the releases that it accepts
// are considered.
func (k Known) Latest(fits func(*Release) bool) *Release {
	if k.List == nil {
		return nil
	}

	ranked := k.line().releases
	if k.Series != "" {
		ranked = k.rankSeries(ranked)
	}
	return slicesx.Find(ranked, func(r *Release) bool { return (fits == nil || fits(r)) && k.Withdrawal(r) == nil })
}

// rankSeries returns the releases of [Known.Series], the highest first. The release that the host marks as latest can hold back
// higher releases of its own series. It never hides a whole series, because a project may mark its long-term support line as
// latest.
func (k Known) rankSeries(line []*Release) []*Release {
	series := slices.DeleteFunc(slices.Clone(line), func(r *Release) bool { return !k.inSeries(r) })
	if len(series) > 0 {
		return series
	}

	series = slices.DeleteFunc(k.Releases(), func(r *Release) bool { return !k.inSeries(r) || !r.Stable() || r.Uploading })
	series = k.withoutSuffixProducts(series)
	slices.SortStableFunc(series, func(a, b *Release) int { return versioning.Compare(b.Version(), a.Version()) })
	return series
}

// inSeries reports whether a release belongs to [Known.Series]: the series 1.4 includes 1.4 and 1.4.2, but not 1.40.
func (k Known) inSeries(r *Release) bool {
	rest, ok := strings.CutPrefix(catalog.BareVersion(k.Version(r.Tag)), catalog.BareVersion(k.Series))
	return ok && (rest == "" || rest[0] < '0' || rest[0] > '9')
}

// LatestRule returns the rule by which [Known.Latest] chooses.
func (k Known) LatestRule() Rule {
	if k.List == nil {
		return Highest
	}
	return k.line().rule
}

// Withdrawal returns the withdrawal that stops a release, or nil.
func (k Known) Withdrawal(r *Release) *catalog.Withdrawal {
	if len(k.Package.Withdrawn) == 0 {
		return nil
	}
	return cmp.Or(versioning.Withdrawal(k.Package, r.Version()), versioning.Withdrawal(k.Package, k.Version(r.Tag)))
}

// LatestWith returns the release to which "latest" leads for a file, or nil. name returns the file's name for a given version. A
// checksum or signature resolves to the same release as the file that it describes, so that the two always match.
func (k Known) LatestWith(name func(version string) string) *Release {
	if suffix := CompanionSuffix(name("1.0")); suffix != "" {
		if r := k.LatestWith(k.described(name, suffix)); r != nil {
			return r
		}
	}
	return k.Latest(func(r *Release) bool { return r.File(name(k.Version(r.Tag))) != nil })
}

// HeldBack reports whether a file was replaced, and no person has confirmed its content.
func (k Known) HeldBack(r *Release, f *File) bool {
	return !f.Replaced.IsZero() && !f.Gone && !k.Package.Confirms(r.Version(), f.Name, f.SHA256)
}

// Withdrawn returns the message that clients get for a withdrawn version.
func Withdrawn(p *catalog.Package, w *catalog.Withdrawal) string {
	return fmt.Sprintf("%s %s was withdrawn: %s", p.Name, w.Version, w.Reason)
}

// Replacement is a file whose content changed after its release.
type Replacement struct {
	Release *Release
	File    *File
}

// Unconfirmed returns the replaced files whose new digest is known, and that no person has confirmed.
func (k Known) Unconfirmed() (list []Replacement) {
	for _, r := range k.Releases() {
		for i := range r.Files {
			if f := &r.Files[i]; k.HeldBack(r, f) && f.SHA256 != "" {
				list = append(list, Replacement{r, f})
			}
		}
	}
	return list
}
