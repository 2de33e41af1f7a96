package repository

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/routing/releases/distro"
)

var (
	familyWord = regexp.MustCompile(`(?:^|[^a-z0-9])(debian|ubuntu)(?:$|[^a-z0-9])`)

	// versionNumbers matches the beginning of a Debian version. Its group captures the project's own version numbers, without the
	// epoch.
	versionNumbers = regexp.MustCompile(`^(?:[0-9]+:)?([0-9]+(?:\.[0-9]+)*)`)
	moreNumbers    = regexp.MustCompile(`^\.?[0-9]`)
)

// builtFor returns the distribution that is mentioned in a .deb's file name or version, or the zero value.
func builtFor(file string, d Content) distro.Distribution {
	// Ignore the project's own name and version, which may look like a distribution: lunar-lander_22.04_all.deb.
	numbers, rest := splitVersion(d.Version)
	dashes := strings.NewReplacer("_", "-")
	file = strings.Replace(dashes.Replace(strings.ToLower(file)), dashes.Replace(d.Name), "", 1)
	file = markVersion(file, numbers)

	found := cmp.Or(distro.Parse(file), distro.Parse(distro.VersionMark+strings.ToLower(rest)))
	if m := familyWord.FindStringSubmatch(file); m != nil {
		return cmp.Or(found, distro.Distribution{Family: m[1]})
	}
	return found
}

// splitVersion splits a Debian version such as 1:2.0~jammy into 2.0 and ~jammy.
func splitVersion(version string) (numbers, rest string) {
	m := versionNumbers.FindStringSubmatch(version)
	if m == nil {
		return "", version
	}
	return m[1], version[len(m[0]):]
}

// markVersion replaces the version's numbers in a file name with [distro.VersionMark]. It picks the first occurrence that begins
// a word and isn't part of a longer number.
func markVersion(file, numbers string) string {
	for i := range file {
		rest, found := strings.CutPrefix(file[i:], numbers)
		beginsWord := i == 0 || file[i-1] == '-' || file[i-1] == 'v'
		if found && beginsWord && !moreNumbers.MatchString(rest) {
			return file[:i] + distro.VersionMark + rest
		}
	}
	return file
}
