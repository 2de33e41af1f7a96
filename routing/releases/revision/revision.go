// Package revision determines which versions of files belong to a release: 1.2.0-1.el9 and 1.2.0~jammy are builds of 1.2.0. It
// looks only at the version string, so refusals, previews and counts agree, even without a list of releases.
package revision

import (
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/distro"
)

// Suffix is a regular expression that matches the start of a suffix that packagers add to a release's version.
var Suffix = `(?i:-r?[0-9]|[~+](?:` + strings.Join([]string{
	`(?:debian|ubuntu|` + strings.Join(distro.Codenames(), "|") + `)(?:\b|[0-9_])`,
	`(?:deb|bpo)(?:[89]|[12][0-9])(?:\b|u)`, // deb12u1, but not the commit deb12a4
	`ubu?[1-4][0-9][.]?(?:04|10)\b`,
	`u?[1-4][0-9][.](?:04|10)\b`,
}, "|") + `))`

var (
	suffix = regexp.MustCompile(Suffix)

	// date matches a version whose month would otherwise look like a revision.
	date = regexp.MustCompile(`^[vV]?[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}`)
)

// Strip returns a version without its revision and distribution. Other suffixes, such as ~rc1 and +k3s2, stay.
func Strip(version string) string {
	if !strings.ContainsAny(version, "-~+") {
		return version
	}

	start := len(date.FindString(version))
	if at := suffix.FindStringIndex(version[start:]); at != nil {
		return version[:start+at[0]]
	}
	return version
}

// Covers reports whether version is either the given release itself or one of its builds. Only file packages have such builds.
func Covers(p *catalog.Package, release, version string) bool {
	release, version = catalog.BareVersion(release), catalog.BareVersion(version)
	beginsWithRelease := len(version) >= len(release) && strings.EqualFold(version[:len(release)], release)
	if !beginsWithRelease {
		return false
	}
	return len(version) == len(release) || p.Type == catalog.File && len(Strip(version)) == len(release)
}

// Withdrawal returns the withdrawal of a version, or else the withdrawal of the release that covers it, or nil.
func Withdrawal(p *catalog.Package, version string) *catalog.Withdrawal {
	if w := p.Withdrawal(version); w != nil {
		return w
	}
	for i, w := range p.Withdrawn {
		if w.UndoneAt.IsZero() && Covers(p, w.Version, version) {
			return &p.Withdrawn[i]
		}
	}
	return nil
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
