package versioning

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const digits = "0123456789"

var (
	suffixParts = regexp.MustCompile(`[a-z]+|[0-9]+`)
	numbered    = regexp.MustCompile(`^[vV]?[0-9]+([.+_~-]|$)`)
)

// IsComparable reports whether a version begins with numbers that [Compare] can order, unlike the commit 4f2a9c1.
func IsComparable(version string) bool { return numbered.MatchString(version) }

// commitWord matches the hash of a commit at the end of a name. Hashes of only digits pass for numbers.
var commitWord = regexp.MustCompile(`(?:^|[-_.])g?[0-9a-f]{7,}$`)

// HasOrder reports whether [Compare] can tell which of two versions of this form is the later one. It can for 1.2, r25 and
// RELEASE.2026-01-02, but not for a code name or a commit.
func HasOrder(version string) bool {
	isCommit := strings.ContainsAny(commitWord.FindString(version), "abcdef")
	return IsComparable(version) || strings.ContainsAny(version, digits) && !isCommit
}

// Compare compares two versions like [strings.Compare]. Pre-releases come before their release.
func Compare(a, b string) int {
	if c := CompareNumbers(a, b); c != 0 {
		return c
	}

	withBuild := strings.Contains(a, "+") && strings.Contains(b, "+") // forks number their builds, as in 1.2+k3s1
	finalA, suffixA := rankSuffix(a, withBuild)
	finalB, suffixB := rankSuffix(b, withBuild)
	return cmp.Or(cmp.Compare(finalA, finalB), slices.CompareFunc(suffixA, suffixB, func(x, y string) int {
		return cmp.Or(CompareNumbers(x, y), strings.Compare(x, y))
	}))
}

// rankSuffix returns 0 for a pre-release and otherwise 1, and the words and numbers that follow a version's leading numbers. The
// text after a "+" is left out unless withBuild is set.
func rankSuffix(version string, withBuild bool) (final int, suffix []string) {
	version = strings.ToLower(version)
	release, _, _ := strings.Cut(version, "+")
	if !withBuild {
		version = release
	}
	if !IsPreRelease(release) {
		final = 1
	}
	return final, suffixParts.FindAllString(strings.TrimLeft(catalog.BareVersion(version), "."+digits), -1)
}

// CompareNumbers compares the leading numbers of two versions like [strings.Compare]. So 1.9 sorts before 1.10. Suffixes are
// ignored, because projects order them in different ways: 1.2 equals v1.2.0-rc.1.
func CompareNumbers(a, b string) int {
	a, b = strings.TrimLeft(a, "vV"), strings.TrimLeft(b, "vV")
	for a != "" || b != "" {
		var x, y string
		x, a = cutNumber(a)
		y, b = cutNumber(b)
		if c := cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y)); c != 0 {
			return c
		}
	}
	return 0
}

// cutNumber returns the first number of a version, without leading zeros, and the text after the following dot. That text is
// empty unless it starts with another number.
func cutNumber(s string) (number, rest string) {
	rest = strings.TrimLeft(s, digits)
	number = strings.TrimLeft(s[:len(s)-len(rest)], "0")
	if len(rest) < 2 || rest[0] != '.' || !isDigit(rest[1]) {
		return number, ""
	}
	return number, rest[1:]
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }
