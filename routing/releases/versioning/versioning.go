// Package versioning reads the text of versions: how they are ordered, which are pre-releases, and to which release a file's
// version, a Python version or an image's tag belongs. Withdrawals, reports, filters and rankings all ask this package, so they
// agree, even without a list of releases.
//
// A function whose name ends in SQL returns an expression for DuckDB that has the same result as its namesake. The two share their
// patterns, and testdata/spellings.tsv tests both.
package versioning

import (
	"regexp"

	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// The marks of pre-releases. A word counts anywhere in a version. Letters count only right after the numbers, because hashes of
// commits have them too.
const (
	preReleaseWord    = `(?i:alpha|beta|rc|pre|preview|dev|snapshot|nightly|canary|next|milestone|test)`
	preReleaseLetters = `(?i:(?:a|b|m|cr)[0-9]{1,3}|ea|edge[.][0-9]+)`
)

var (
	versionText = regexp.MustCompile(`^v?[0-9][0-9A-Za-z.+~_-]{0,63}$`)

	preRelease = regexp.MustCompile(`[-._+0-9]` + preReleaseWord + `(?:[-._+0-9]|$)|` +
		`(?:^[vV]?|\.)[0-9]+[-._]?` + preReleaseLetters + `(?:[-._+]|(?i:dev)|$)`)

	plainRelease = regexp.MustCompile(`^v?[0-9]+(?:\.[0-9]+)+(?:[-._]?post[-._]?[0-9]+)?$`)

	// gitTagForms split a tag into product and version. The first form matches tags such as cli@1.2.0 and k3s-v1.2, and the second
	// tags such as go1.26 and r26.
	gitTagForms = []*regexp.Regexp{
		regexp.MustCompile(`^(|.*?[-_@/])[vV]?([0-9]+\.[0-9].*)$`),
		regexp.MustCompile(`^([^0-9]*?)[vV]?([0-9].*)$`),
	}
)

// IsVersion reports whether a text has the form of a version, such as v1.2.
func IsVersion(text string) bool { return versionText.MatchString(text) }

// IsPreRelease reports whether a version has the name of a pre-release, such as 1.2.0-rc.1, 1.3-SNAPSHOT, 2.0b3 or 2.0.0-M1.
func IsPreRelease(version string) bool { return preRelease.MatchString(version) }

// IsPreReleaseSQL is [IsPreRelease] for a column.
func IsPreReleaseSQL(column string) string { return matchesSQL(column, preRelease) }

// IsPlainRelease reports whether a version certainly names a stable release, as 1.2 and 0.3.post1 do. It is false for latest,
// 1.2-alpine, 1.2rc1 and commits.
func IsPlainRelease(version string) bool { return plainRelease.MatchString(version) }

// SplitTag returns the name of the product and the version in a Git tag. Both are empty for tags such as nightly. For the tags of
// images, see [OfTag].
func SplitTag(tag string) (product, version string) {
	for _, form := range gitTagForms {
		if m := form.FindStringSubmatch(tag); m != nil {
			return m[1], m[2]
		}
	}
	return "", ""
}

// extract returns the first group of a pattern, or "" if the text doesn't match.
func extract(text string, pattern *regexp.Regexp) string {
	if m := pattern.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

// extractSQL is [extract] in SQL. DuckDB and Go both use the syntax of RE2.
func extractSQL(column string, pattern *regexp.Regexp) string {
	return "regexp_extract(" + column + ", " + sqltext.Quote(pattern.String()) + ", 1)"
}

func matchesSQL(column string, pattern *regexp.Regexp) string {
	return "regexp_matches(" + column + ", " + sqltext.Quote(pattern.String()) + ")"
}
