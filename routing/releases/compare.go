package releases

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// Compare compares two versions like [strings.Compare]. Pre-releases come before their release.
func Compare(a, b string) int {
	builds := strings.Contains(a, "+") && strings.Contains(b, "+") // forks number their builds, as in 1.2+k3s1
	rank := func(version string) (final int, suffix []string) {
		version = strings.ToLower(version)
		release, _, _ := strings.Cut(version, "+")
		if !builds {
			version = release
		}
		if !IsPreRelease(release) {
			final = 1
		}
		return final, suffixParts.FindAllString(strings.TrimLeft(catalog.BareVersion(version), ".0123456789"), -1)
	}
	if c := variables.CompareVersions(a, b); c != 0 {
		return c
	}
	finalA, suffixA := rank(a)
	finalB, suffixB := rank(b)
	return cmp.Or(cmp.Compare(finalA, finalB), slices.CompareFunc(suffixA, suffixB, func(x, y string) int {
		return cmp.Or(variables.CompareVersions(x, y), strings.Compare(x, y))
	}))
}

var suffixParts = regexp.MustCompile(`[a-z]+|[0-9]+`)
