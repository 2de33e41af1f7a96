package versioning

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Withdrawal returns the withdrawal that stops a recorded version or tag of a package, or nil. The withdrawal of exactly that
// version comes first.
func Withdrawal(p *catalog.Package, recorded string) *catalog.Withdrawal {
	if w := p.Withdrawal(recorded); w != nil {
		return w
	}

	for i := range p.Withdrawn {
		if w := &p.Withdrawn[i]; w.UndoneAt.IsZero() && Stops(p, w, recorded) {
			return w
		}
	}
	return nil
}

// Stops reports whether a withdrawal stops a recorded version or tag. Besides what its version [Covers], it stops the builds of an
// image's release, which it knows by their stored tags. See [Base].
func Stops(p *catalog.Package, w *catalog.Withdrawal, recorded string) bool {
	if Covers(p, w.Version, recorded) {
		return true
	}

	mayBeBuild := len(w.Digests) > 0 && strings.Contains(recorded, catalog.BareVersion(w.Version)+".")
	if !mayBeBuild {
		return false
	}

	version := OfTag(recorded)
	return catalog.SameVersion(Base(version), w.Version) && hasTagOf(w, version)
}

// Delivered reports whether a download that counts for a version or tag got what a withdrawal stops. That is more than [Stops] if
// a build or a variant was withdrawn: the pulls of 4.0.19.2979 count for 4.0.19, and those of 1.5.0-alpine for 1.5.0 if that has the
// same image.
func Delivered(p *catalog.Package, w *catalog.Withdrawal, counted string) bool {
	base := Base(OfTag(w.Version))
	isBuild := base != "" && hasTagOf(w, base)
	hasSameImage := w.Digests[counted] != "" && IsFullTag(counted)
	return Stops(p, w, counted) || hasSameImage || isBuild && Covers(p, base, counted)
}

// hasTagOf reports whether a withdrawal has stored a tag of the version.
func hasTagOf(w *catalog.Withdrawal, version string) bool {
	for tag := range w.Digests {
		if OfTag(tag) == version {
			return true
		}
	}
	return false
}

// Instead returns the version itself if it isn't withdrawn, and otherwise the nearest previous version that isn't withdrawn, or
// "". The result begins with "v" if version does.
func Instead(p *catalog.Package, version string) string {
	prefix := strings.TrimSuffix(version, catalog.BareVersion(version))
	for range len(p.Withdrawn) + 1 { // the previous versions may form a cycle
		w := Withdrawal(p, version)
		if w == nil {
			return version
		}
		if w.Previous == "" {
			break
		}
		version = prefix + catalog.BareVersion(w.Previous)
	}
	return ""
}
