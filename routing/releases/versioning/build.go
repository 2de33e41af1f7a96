package versioning

import (
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/distro"
)

// BuildSuffix is a regular expression that matches the start of a suffix that packagers add to a release's version: 1.2.0-1.el9
// and 1.2.0~jammy are builds of 1.2.0.
var BuildSuffix = `(?i:-r?[0-9]|[~+](?:` + strings.Join([]string{
	`(?:debian|ubuntu|` + strings.Join(distro.Codenames(), "|") + `)(?:\b|[0-9_])`,
	`(?:deb|bpo)(?:[89]|[12][0-9])(?:\b|u)`, // deb12u1, but not the commit deb12a4
	`ubu?[1-4][0-9][.]?(?:04|10)\b`,
	`u?[1-4][0-9][.](?:04|10)\b`,
}, "|") + `))`

// beforeBuild captures a version up to its suffix. It skips a date, whose month would otherwise look like a revision.
var beforeBuild = regexp.MustCompile(`(?s)^((?:[vV]?[0-9]{4}-[0-9]{1,2}-[0-9]{1,2})?.*?)(?:` + BuildSuffix + `|$)`)

// WithoutBuild returns a file's version without its revision and distribution. Other suffixes, such as ~rc1 and +k3s2, stay.
func WithoutBuild(version string) string {
	if !strings.ContainsAny(version, "-~+") {
		return version
	}
	return extract(version, beforeBuild)
}

// coversFile reports whether a file's version is the given release itself or one of its builds.
func coversFile(release, version string) bool {
	release, version = catalog.BareVersion(release), catalog.BareVersion(version)
	beginsWithRelease := len(version) >= len(release) && strings.EqualFold(version[:len(release)], release)
	if !beginsWithRelease {
		return false
	}
	return len(version) == len(release) || len(WithoutBuild(version)) == len(release)
}
