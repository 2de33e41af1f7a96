package versioning

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// pep440Parts splits a version in lower case by PEP 440: epoch, release, then the word and number of a pre-release,
// a post-release (or its number alone) and a development release, and the local version.
var pep440Parts = regexp.MustCompile(`^v?(?:(\d+)!)?(\d+(?:\.\d+)*?)(?:\.0+)*(?:[-_.]?(alpha|beta|preview|pre|rc|a|b|c)[-_.]?(\d*))?` +
	`(?:[-_.]?(post|rev|r)[-_.]?(\d*)|[-_](\d+))?(?:[-_.]?(dev)[-_.]?(\d*))?(\+.+)?$`)

var (
	pep440Words  = strings.NewReplacer("alpha", "a", "beta", "b", "preview", "c", "pre", "c", "rc", "c", "rev", "post", "r", "post", "-", ".", "_", ".")
	leadingZeros = regexp.MustCompile(`\b0+`)
)

// comparable440 normalizes a version for comparison under PEP 440. The first result is the same for all spellings of the public
// version. The second is the local version, such as "+cpu", or "".
func comparable440(version string) (public, local string) {
	version = strings.ToLower(version)
	m := pep440Parts.FindStringSubmatch(version)
	if m == nil {
		return catalog.BareVersion(version), ""
	}
	if m[7] != "" {
		m[5], m[6] = "post", m[7]
	}
	public = strings.Join([]string{m[1], m[2], m[3], m[4], m[5], m[6], m[8], m[9]}, " ")
	return leadingZeros.ReplaceAllString(pep440Words.Replace(public), ""), pep440Words.Replace(m[10])
}

// coversPython reports whether the requirement "==version" matches the other version under PEP 440: 1.4 covers 1.4.0 and 1.4+cpu.
func coversPython(version, other string) bool {
	a, local := comparable440(version)
	b, otherLocal := comparable440(other)
	return a == b && cmp.Or(local, otherLocal) == otherLocal
}

// pythonRelease matches a version in the spelling that Python's build tools give to files. Its groups leave out trailing zeros and
// the local version.
var pythonRelease = regexp.MustCompile(`^((?:[0-9]+!)?[0-9]+(?:\.[0-9]+)*?)(?:\.0+)*((?:[-_a-z]|\.[a-z])[^+]*)?(?:\+.*)?$`)
