package paste

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// tagPrefix returns what comes before the version in the project's tags, such as v. It is empty if the tags have different prefixes, so
// that the route reaches all releases. The exception is a prefix that selects one of several products, as in cli/v1.2, which is kept.
func (p *Project) tagPrefix(listed []releases.Release) string {
	newest := p.newest(listed)
	tag := cmp.Or(p.tag, newest.Tag)
	product, version := versioning.SplitTag(tag)
	if version == "" {
		return ""
	}

	prefix := strings.TrimSuffix(tag, version)
	selectsProduct := product != "" && (p.tag != "" || p.isMainProgram(newest, listed)) || strings.Contains(product, "/")
	differs := func(r releases.Release) bool { return !strings.HasPrefix(r.Tag, prefix) }
	if !selectsProduct && slices.ContainsFunc(listed, differs) {
		return ""
	}
	return prefix
}

// tagSuffix returns the end of the pasted tag if that selects a second product, as -ui may in v1.3-ui.
func (p *Project) tagSuffix(listed []releases.Release) string {
	word := releases.ProductSuffixes(listed)[p.tag]
	start := strings.Index(p.tag, "-"+word)
	// A suffix with numbers is of no use, because it would change between releases.
	if word == "" || start < 0 || strings.ContainsAny(p.tag[start+1+len(word):], "0123456789") {
		return ""
	}
	return p.tag[start:]
}

// isMainProgram reports whether a release belongs to the repository's main program, which "latest" has to follow. The release must
// contain stable builds, and its product must either be named after the repository or be the only product with builds. If the
// route omitted this product's tag prefix, "latest" would stay at v1.2 after the tags became rocket-v2.0, or lead to a Helm chart.
func (p *Project) isMainProgram(r releases.Release, listed []releases.Release) bool {
	product, _ := versioning.SplitTag(r.Tag)
	isOtherProgram := func(other releases.Release) bool {
		name, _ := versioning.SplitTag(other.Tag)
		return name != product && p.hasStableBuilds(other)
	}
	return p.hasStableBuilds(r) && (p.isOfProduct(r) || !slices.ContainsFunc(listed, isOtherProgram))
}

// CanJudge reports whether the releases that have been read so far include a suitable release for [Project.Propose].
func (p *Project) CanJudge(listed []releases.Release) bool {
	return slices.ContainsFunc(listed, func(r releases.Release) bool { return p.isOfProduct(r) && p.hasStableBuilds(r) })
}

// hasStableBuilds reports whether a release is a stable version with something to install.
func (p *Project) hasStableBuilds(r releases.Release) bool {
	_, version := versioning.SplitTag(r.Tag)
	return version != "" && r.Stable() && p.offersOf(r) != Offers{}
}

// newest returns the release that the proposal is based on, or the zero Release if there are no releases. It prefers the pasted
// product's newest stable release with builds.
func (p *Project) newest(listed []releases.Release) releases.Release {
	suffixes := releases.ProductSuffixes(listed)
	hasSameSuffix := func(r releases.Release) bool { return suffixes[r.Tag] == suffixes[p.tag] }
	isPasted := func(r releases.Release) bool { return p.tag != "" && p.isOfProduct(r) }
	hasFiles := func(r releases.Release) bool { return len(r.Files) > 0 }
	isStable := func(r releases.Release) bool { return r.Stable() }

	for _, prefers := range []func(releases.Release) bool{isPasted, hasSameSuffix, p.hasStableBuilds, p.isOfProduct, hasFiles, isStable} {
		if slices.ContainsFunc(listed, prefers) {
			listed = slices.DeleteFunc(slices.Clone(listed), func(r releases.Release) bool { return !prefers(r) })
		}
	}
	if len(listed) == 0 {
		return releases.Release{}
	}
	return listed[0]
}

// isOfProduct reports whether a release belongs to the same product as the pasted tag. If no tag was pasted, the product must have
// no name, or the repository's name.
func (p *Project) isOfProduct(r releases.Release) bool {
	product, version := versioning.SplitTag(r.Tag)
	if version == "" {
		return false
	}
	if p.tag != "" {
		wanted, _ := versioning.SplitTag(p.tag)
		return product == wanted
	}
	return product == "" || strings.EqualFold(strings.TrimRight(product, "-_@/"), p.Name())
}

// Offers lists the ways in which users could install a release.
type Offers struct{ Installer, Apt, RPM bool }

// Offers returns the tag of the release that the proposal is based on, and the ways in which its files could be installed.
func (p *Project) Offers(listed []releases.Release) (tag string, offers Offers) {
	newest := p.newest(listed)
	return newest.Tag, p.offersOf(newest)
}

func (p *Project) offersOf(r releases.Release) Offers {
	offers := Offers{Installer: p.firstBuild(r) != ""}

	binaries := slices.DeleteFunc(r.Names(), func(name string) bool { return strings.HasSuffix(name, "src.rpm") })
	extensions := slicesx.Map(binaries, path.Ext)
	offers.Apt, offers.RPM = slices.Contains(extensions, ".deb"), slices.Contains(extensions, ".rpm")
	return offers
}

// Command returns the name under which to install the program, or "" if the builds suggest no name other than the repository's name.
func (p *Project) Command(listed []releases.Release) string {
	return install.Command(p.Name(), p.firstBuild(p.newest(listed)))
}

// firstBuild returns the installer's file for the first system that has one, or "".
func (p *Project) firstBuild(r releases.Release) string {
	builds := install.ReadNames(p.Name(), r.Names())
	for _, s := range install.Systems {
		if file, ok := builds.Choose(s); ok {
			return file
		}
	}
	return ""
}
