package versioning

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

var (
	beginsWithVersion = regexp.MustCompile(`^v?[0-9]+(?:$|[-_.])`)

	// afterPrefix captures the rest of a tag such as distroless-1.4.2. It requires three numbers, because a shorter number is often
	// an operating system's version, as in alpine-3.19.
	afterPrefix = regexp.MustCompile(`^.*?[-_](v?[0-9]+\.[0-9]+\.[0-9].*)$`)

	// movingTag matches tags that move from release to release although they may contain three numbers: the 12.1.0 of
	// latest-cuda-12.1.0 belongs to the variant. After the name of any other channel, the numbers must follow a word that can only
	// mean a runtime, because stable-1.4.2, main-slim-1.4.2 and edge-node-1.4.2 do name a release. The words in between may end in
	// a number, as arm64 and ubuntu22.04 do, but v1.4.2 is a version.
	movingTag = regexp.MustCompile(`^latest|^(stable|lts|main|master|edge|nightly|dev)([-_][a-z]{2,}[0-9.]*)*` +
		`[-_](cuda|rocm|python|jdk|php|ruby)[-_][0-9]+[.][0-9]+[.][0-9]`)

	// beforeVariant captures the version with which a text begins. The version ends at the first "-" or "_", unless a date or the
	// name of a pre-release continues there.
	beforeVariant = regexp.MustCompile(`^[vV]?((?:` + datedWord + `|` + numbersWithLetters + `|[0-9][^-_]*)(?:` + upToPreReleaseWord + `)?)(?:[-_]|$)`)

	fullVersion = regexp.MustCompile(`^(([^v0-9]|v[^0-9]).*[-_])?v?[0-9]+[.][0-9]+[.][0-9]`)
	finalTag    = regexp.MustCompile(`^v?[0-9]+[.][0-9]+[.][0-9]+$`)
	buildNumber = regexp.MustCompile(`^([0-9]+[.][0-9]+[.][0-9]+)(?:[.][0-9]+)+$`)

	commitOrDate = regexp.MustCompile(`^v?[0-9]{4,}($|[-_])`)
)

// The parts of beforeVariant.
const (
	datedWord          = `[0-9]{4}[-_][0-9]{2}[-_][0-9]{2}[^-_]*`                                  // 2026-12-30
	numbersWithLetters = `[0-9]+(?:\.[0-9]+)*[-_]` + preReleaseLetters + `(?:(?:[.+]|dev)[^-_]*)?` // 3.7.0-M1, 26-ea.3
	upToPreReleaseWord = `[-_](?:.*[-._+0-9])?` + preReleaseWord + `(?:[.+0-9][^-_]*)?`            // -rc.1, -jdk21-beta2
)

// OfTag returns the version in an image's tag, without a prefix, a leading "v" or a variant: 1.4.2 for distroless-v1.4.2 and for
// 1.4.2-alpine. It returns "" for tags such as latest.
func OfTag(tag string) string {
	switch {
	case BeginsWithVersion(tag):
		return extract(tag, beforeVariant)
	case movingTag.MatchString(tag):
		return ""
	}
	return extract(extract(tag, afterPrefix), beforeVariant)
}

// OfTagSQL is [OfTag] for a column.
func OfTagSQL(column string) string {
	return "CASE WHEN " + BeginsWithVersionSQL(column) + " THEN " + extractSQL(column, beforeVariant) +
		" WHEN " + matchesSQL(column, movingTag) + " THEN ''" +
		" ELSE " + extractSQL(extractSQL(column, afterPrefix), beforeVariant) + " END"
}

// BeginsWithVersion reports whether a tag begins with a version or a release line, as v1.4 and 1.4.2-alpine do. Numbers after a
// prefix may belong to something else, as in alpine-3.19.1.
func BeginsWithVersion(tag string) bool { return beginsWithVersion.MatchString(tag) }

// BeginsWithVersionSQL is [BeginsWithVersion] for a column.
func BeginsWithVersionSQL(column string) string { return matchesSQL(column, beginsWithVersion) }

// IsFullTag reports whether a tag has a version of at least three numbers, as 1.4.2, v1.4.2-alpine and distroless-1.4.2 do. Such
// a tag doesn't move to another release, unlike 1.4, 1.4-cuda-12.1.0 and latest-cuda-12.1.0.
func IsFullTag(tag string) bool { return fullVersion.MatchString(tag) && !movingTag.MatchString(tag) }

// IsFullTagSQL is [IsFullTag] for a column. It is false for NULL.
func IsFullTagSQL(column string) string {
	return "coalesce(" + matchesSQL(column, fullVersion) + " AND NOT " + matchesSQL(column, movingTag) + ", false)"
}

// IsFinalTag reports whether a tag is three numbers and nothing else. Reports prefer such a tag, so there is no need to look for
// more tags of the same digest.
func IsFinalTag(tag string) bool { return finalTag.MatchString(tag) }

// IsFinalTagSQL is [IsFinalTag] for a column. It is false for NULL.
func IsFinalTagSQL(column string) string {
	return "coalesce(" + matchesSQL(column, finalTag) + ", false)"
}

// Base returns the first three numbers of an image's version that has more, and "" for other versions. The text can't tell how
// the two are related. If they have the same digest, 4.0.19.2979 is a build of 4.0.19. Otherwise, it is a release that repairs it.
func Base(version string) string { return extract(version, buildNumber) }

// BaseSQL is [Base] for a column.
func BaseSQL(column string) string { return extractSQL(column, buildNumber) }

// CommitsAndDates returns a function that reports whether a version or tag of a package names a commit or a date instead of a
// release. Images often have such tags, such as 4821937 or 2026-12-30, and as numbers they are higher than any release. The
// function returns true only for an image that also has versions with dots.
func CommitsAndDates(p *catalog.Package, versions []string) (isCommitOrDate func(version string) bool) {
	hasDots := func(version string) bool {
		return !commitOrDate.MatchString(version) && strings.Contains(OfTag(version), ".")
	}
	if p.Type == catalog.Docker && slices.ContainsFunc(versions, hasDots) {
		return commitOrDate.MatchString
	}
	return func(string) bool { return false }
}

// InTag returns a version as it is spelled in a tag. Tags can't contain "+", so that character becomes "_".
func InTag(version string) string { return strings.ReplaceAll(catalog.BareVersion(version), "+", "_") }

// Variant returns what follows the release in a version such as 1.4.2-alpine, with its separator, or "".
func Variant(version string) string {
	release := extract(version, beforeVariant)
	if release == "" {
		return ""
	}
	return catalog.BareVersion(version)[len(release):]
}

// CutTag returns the text before and after a version in a tag, and whether the tag belongs to that version: v1.4.2, 1.4.2-alpine
// and distroless-1.4.2 belong to 1.4.2, but 1.4.2-rc.1 and 2.0-cuda-1.4.2 don't.
func CutTag(tag, version string) (before, after string, ok bool) {
	version = InTag(version)
	for i := range len(tag) {
		if i > 0 && !isSeparator(rune(tag[i-1])) {
			continue
		}

		rest := catalog.BareVersion(tag[i:])
		if len(rest) < len(version) || !strings.EqualFold(rest[:len(version)], version) {
			continue
		}

		after = rest[len(version):]
		isVariantOfName := len(after) > 1 && after[0] == '.' && !isDigit(after[1]) && version != "" && !isDigit(version[0]) // RELEASE.2026-01-02.fips
		endsWord := after == "" || isSeparator(rune(after[0])) || isVariantOfName
		followsOtherVersion := i > 0 && BeginsWithVersion(tag)
		continues := len(extract(rest, beforeVariant)) > len(version)
		if endsWord && !followsOtherVersion && !continues {
			return tag[:len(tag)-len(rest)], after, true
		}
	}
	return "", "", false
}

// isSeparator reports whether a character separates the words of a tag.
func isSeparator(r rune) bool { return r == '-' || r == '_' }

// ComparePlainness orders tags so that the plainest comes first: 1.4.2 before 1.4.2-alpine and distroless-1.4.2.
func ComparePlainness(a, b string) int {
	if len(a) != len(b) {
		return len(a) - len(b)
	}
	return strings.Compare(a, b)
}
