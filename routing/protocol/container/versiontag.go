package container

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
)

var (
	versionTag = regexp.MustCompile(`^v?[0-9]+(?:$|[-_.])`)

	// prefixedTag matches tags such as distroless-1.4.2. It requires three numbers, because a shorter number is often an
	// operating system's version, as in alpine-3.19.
	prefixedTag = regexp.MustCompile(`^.*?[-_](v?[0-9]+\.[0-9]+\.[0-9].*)$`)

	// datePrefix matches a date, whose month and day would otherwise look like a variant.
	datePrefix = regexp.MustCompile(`^[0-9]{4}[-_][0-9]{2}[-_][0-9]{2}`)
)

// isVariant reports whether the rest of a tag after a version is empty or names a variant, such as "-alpine".
func isVariant(rest string) bool {
	return rest == "" || isSeparator(rune(rest[0])) && !releases.IsPreRelease(rest)
}

// VersionOf returns the version in a tag, without a leading "v" or a variant such as "-alpine". It returns "" for tags such as
// "latest".
func VersionOf(tag string) string {
	if !versionTag.MatchString(tag) {
		m := prefixedTag.FindStringSubmatch(tag)
		if m == nil || releases.IsMovingImageTag(tag) {
			return ""
		}
		tag = m[1]
	}

	tag = catalog.BareVersion(tag)
	end := max(1, len(datePrefix.FindString(tag)))
	for !isVariant(tag[end:]) {
		end++
	}
	return tag[:end]
}

// tagOf returns a version as it is spelled in a tag. Tags can't contain "+", so that character becomes "_".
func tagOf(version string) string { return strings.ReplaceAll(catalog.BareVersion(version), "+", "_") }

// Covers reports whether a tag belongs to a version: v1.4.2, 1.4.2-alpine and distroless-1.4.2 belong to 1.4.2, but 1.4.2-rc.1
// and 2.0-cuda-1.4.2 don't.
func Covers(version, tag string) bool {
	_, _, ok := cutVersion(version, tag)
	return ok
}

// cutVersion returns the text before and after a version in a tag, and whether the tag belongs to that version.
func cutVersion(version, tag string) (before, after string, ok bool) {
	version = tagOf(version)
	for i := range len(tag) {
		// The version begins the tag, or follows a prefix that isn't a version itself.
		mayBeginHere := i == 0 || isSeparator(rune(tag[i-1])) && !versionTag.MatchString(tag)
		if !mayBeginHere {
			continue
		}

		rest := catalog.BareVersion(tag[i:])
		hasVersion := len(rest) >= len(version) && strings.EqualFold(rest[:len(version)], version)
		if hasVersion && isVariant(rest[len(version):]) {
			return tag[:len(tag)-len(rest)], rest[len(version):], true
		}
	}
	return "", "", false
}

func isSeparator(r rune) bool { return r == '-' || r == '_' }

// inLine reports whether a version such as 1.4.2 belongs to a release line such as 1 or v1.4.
func inLine(line, version string) bool {
	return strings.HasPrefix(catalog.BareVersion(version), catalog.BareVersion(line)+".")
}

// movesBack reports whether a tag is a moving tag that may fall back from one version to another. Each word of the tag must be
// "latest", "stable", a release line of both versions (such as 1.4), or a word of the variant. A tag such as sha-abc1234 doesn't
// qualify, because its clients want exactly one image.
func movesBack(tag, variant, from, to string) bool {
	moving := append(strings.FieldsFunc(variant, isSeparator), "latest", "stable")
	for _, word := range strings.FieldsFunc(tag, isSeparator) {
		if slices.Contains(moving, word) {
			continue
		}
		isLineOfBoth := inLine(word, from) && inLine(word, to)
		if !isLineOfBoth {
			return false
		}
	}
	return true
}

// tagForm is the text before and after the version in a tag.
type tagForm struct{ before, after string }

// tagForms returns the possible forms of the version tags that a moving tag follows. For example, alpine and
// 1.4-alpine follow 1.4.2-alpine.
func tagForms(tag string) (forms []tagForm) {
	variants := []string{""}
	if i := strings.IndexAny(tag, "-_"); i > 0 {
		variants = append(variants, tag[i:])
	}
	if tag != "latest" && !versionTag.MatchString(tag) {
		variants = append(variants, "-"+tag)
	}

	for _, variant := range slices.Backward(variants) {
		forms = append(forms, tagForm{after: variant}, tagForm{before: "v", after: variant})
	}
	return forms
}
