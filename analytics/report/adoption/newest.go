package adoption

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Newest guesses the newest release from downloads by version, which are sorted by count. It returns the highest version that is
// no pre-release, or "". A rare version may be a typo or a young release, so it counts only if it follows a lower one closely.
func Newest(downloads []report.Row) (newest string) {
	stable := slices.DeleteFunc(slices.Clone(downloads), func(d report.Row) bool {
		return !versioning.IsComparable(d.Key) || versioning.IsPreRelease(d.Key)
	})
	if len(stable) == 0 {
		return ""
	}

	most := stable[0]
	slices.SortStableFunc(stable, func(a, b report.Row) int { return versioning.CompareNumbers(a.Key, b.Key) })

	newest = most.Key
	for _, d := range stable {
		isHigher := versioning.CompareNumbers(d.Key, newest) > 0
		if isHigher && (!isRare(d, most) || follows(d.Key, newest)) {
			newest = d.Key
		}
	}
	return newest
}

// isRare reports whether a version has hardly any downloads beside the most downloaded one.
func isRare(d, most report.Row) bool { return d.Count*200 < most.Count }

// follows reports whether a higher version may be the next release after a lower one. A project may skip one minor version.
func follows(higher, lower string) bool {
	major, minor := majorAndMinor(higher)
	lowerMajor, lowerMinor := majorAndMinor(lower)
	return major == lowerMajor && minor <= lowerMinor+2 || major == lowerMajor+1 && minor <= 1
}

// majorAndMinor returns the first two numbers of a version. A missing number is 0.
func majorAndMinor(version string) (major, minor int) {
	_, second, _ := strings.Cut(versioning.Minor(version), ".")
	major, _ = strconv.Atoi(versioning.Major(version))
	minor, _ = strconv.Atoi(second)
	return major, minor
}
