package versioning

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

var (
	// Stored exclusions filter by major_version and minor_version, so what these two patterns capture must never change.
	major = regexp.MustCompile(`^[vV]?([0-9]+)([.+-]|$)`)
	minor = regexp.MustCompile(`^[vV]?([0-9]+\.[0-9]+)`)

	// leadingNumbers doesn't match a commit such as 4f2a9c1.
	leadingNumbers = regexp.MustCompile(`^[vV]?([0-9]+(?:\.[0-9]+)+|[0-9]+\b)`)
)

// Major returns the first number of a version, or "" if it doesn't begin with one.
func Major(version string) string { return extract(version, major) }

// MajorSQL is [Major] for a column.
func MajorSQL(column string) string { return extractSQL(column, major) }

// Minor returns the first two numbers of a version, or "" if it doesn't begin with two.
func Minor(version string) string { return extract(version, minor) }

// MinorSQL is [Minor] for a column.
func MinorSQL(column string) string { return extractSQL(column, minor) }

// Numbers returns the numbers of a recorded version or tag: 1.4.2 for v1.4.2-rc.1 and for distroless-v1.4.2. It returns "" for
// latest and for a commit.
func Numbers(recorded string) string {
	return cmp.Or(extract(recorded, leadingNumbers), extract(OfTag(recorded), leadingNumbers))
}

// NumbersSQL is [Numbers] for a column.
func NumbersSQL(column string) string {
	return "coalesce(nullif(" + extractSQL(column, leadingNumbers) + ", ''), " + extractSQL(OfTagSQL(column), leadingNumbers) + ")"
}

// InLine reports whether a version such as 1.4.2 belongs to a release line such as 1 or v1.4.
func InLine(line, version string) bool {
	return strings.HasPrefix(catalog.BareVersion(version), catalog.BareVersion(line)+".")
}

// SameNumbers reports whether two versions or tags begin with the same numbers, whatever follows them: 1.4.2, v1.4.2-rc.2 and 1.4.2r1
// do, and so do 1.4rc1 and 1.4.0.
func SameNumbers(a, b string) bool {
	significant := func(version string) string { return trailingZeros.ReplaceAllString(Numbers(version), "") }
	return Numbers(a) != "" && significant(a) == significant(b)
}

var trailingZeros = regexp.MustCompile(`(?:\.0+)+$`)
