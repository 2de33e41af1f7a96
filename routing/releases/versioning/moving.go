package versioning

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// commitHash matches a word of a tag that names one build, such as the hash in sha-4f2a9c1 or sha256-….sig.
var commitHash = regexp.MustCompile(`(?:^|[-_.])g?[0-9a-f]{7,}(?:$|[-_.])`)

// MayFollow reports whether a tag may be a moving tag that points to a version: it names a release line of the version, as
// 1.4-alpine does for 1.4.2, or neither a version nor a commit.
func MayFollow(tag, version string) bool {
	if line := OfTag(tag); line != "" {
		return !IsFullTag(tag) && InLine(line, version)
	}
	return !commitHash.MatchString(tag)
}

// TagInstead returns the tag that a moving tag falls back to if it has the image of withdrawnTag, which is a tag of the version
// "from". The result is the same variant of the version "to": for alpine and 1.4.2-alpine, it may be 1.4.1-alpine.
//
// Each word of the moving tag must be "latest", "stable", a release line of both versions (such as 1.4), or a word of the variant.
// Otherwise, the result is "". A tag such as sha-abc1234 doesn't qualify, because its clients want exactly one image.
func TagInstead(moving, withdrawnTag, from, to string) string {
	before, after, ok := CutTag(withdrawnTag, from)
	if base := Base(from); !ok && base != "" {
		before, after, ok = CutTag(withdrawnTag, base) // a withdrawn build has its release's tags too
	}
	if !ok || to == "" {
		return ""
	}

	prefix, _, variant := SplitImageTag(to)
	allowed := append(strings.FieldsFunc(before+"-"+prefix+"-"+variant+after, isSeparator), "latest", "stable")
	for _, word := range strings.FieldsFunc(moving, isSeparator) {
		isLineOfBoth := namesLineOf(word, from) && namesLineOf(word, to)
		if !isLineOfBoth && !slices.Contains(allowed, word) {
			return ""
		}
	}

	// The build's number in 17.0.8_7-jdk can't be derived from 17.0.9_9-jdk, so "to" may be that whole tag. It then applies to the
	// same variant, and other variants use only its release.
	if variant != "" && Variant(from) == "" {
		if withoutBuildNumbers(variant) == withoutBuildNumbers(after) {
			return before + InTag(to)
		}
		to = OfTag(to)
	}
	return before + InTag(to) + after
}

// Successors returns the versions that a fix of a release usually gets: 1.3 and 1.2.1 for 1.2. firstOfLine is "" for a version of
// three numbers, and both are "" for one that isn't plain.
func Successors(version string) (next, firstOfLine string) {
	numbers := strings.Split(catalog.BareVersion(version), ".")
	last, err := strconv.Atoi(numbers[len(numbers)-1])
	if err != nil || !IsPlainRelease(version) {
		return "", ""
	}

	if len(numbers) < 3 {
		firstOfLine = strings.Join(numbers, ".") + ".1"
	}
	numbers[len(numbers)-1] = strconv.Itoa(last + 1)
	return strings.Join(numbers, "."), firstOfLine
}

// namesLineOf reports whether a word of a moving tag is a release line of a version, or the release of a variant such as 8.7-929.
func namesLineOf(word, version string) bool {
	release := OfTag(InTag(version))
	return InLine(word, release) || Variant(version) != "" && catalog.SameVersion(word, release)
}

// SplitImageTag returns the version in a tag, and the text before and after it. The prefix lacks a "v". If the tag has no version,
// all are empty.
func SplitImageTag(tag string) (prefix, version, variant string) {
	version = OfTag(tag)
	prefix, variant, ok := CutTag(tag, version)
	if version == "" || !ok {
		return "", "", ""
	}
	return strings.TrimSuffix(prefix, "v"), version, variant
}

// SameVariant reports whether two tags differ only in their version and the number of their build, as 17.0.9_9-jdk and
// 17.0.8_7-jdk do.
func SameVariant(a, b string) bool {
	prefixA, _, variantA := SplitImageTag(a)
	prefixB, _, variantB := SplitImageTag(b)
	return prefixA == prefixB && withoutBuildNumbers(variantA) == withoutBuildNumbers(variantB)
}

// buildWord matches the words of a variant that count its builds. A bare number does that only right after the version, because
// in -otp-28 it is another product's version.
var buildWord = regexp.MustCompile(`^[-_][0-9]+\b|[-_](?:r|rev|ls|b|build)[0-9]+\b`)

func withoutBuildNumbers(variant string) string { return buildWord.ReplaceAllString(variant, "-#") }

// FollowedTags returns the tags of a withdrawn version whose image a tag is likely to have, the plainest first. For alpine and
// 1.4-alpine, those are 1.4.2 and 1.4.2-alpine, even if that variant was pushed after the withdrawal.
func FollowedTags(tag string, w *catalog.Withdrawal) (followed []string) {
	for _, prefix := range prefixesOf(w) {
		for _, variant := range variantsOf(tag) {
			other := prefix + InTag(w.Version) + variant
			if _, _, isOfVersion := CutTag(other, w.Version); isOfVersion || variant == "" { // -rc.1 is no variant
				followed = append(followed, other)
			}
		}
	}

	// The tag may follow a variant that it doesn't name, as latest does if an image has only 1.4.2-bookworm.
	var stored []string
	for other, digest := range w.Digests {
		if _, _, ok := CutTag(other, w.Version); ok && digest == w.Digests[tag] {
			stored = append(stored, other)
		}
	}
	if len(stored) > 0 {
		followed = append(followed, slices.MinFunc(stored, ComparePlainness))
	}

	slices.SortFunc(followed, ComparePlainness)
	return slices.Compact(followed)
}

// prefixesOf returns how the tags of a withdrawn version begin: with "v", without it, or both if the stored tags don't tell.
func prefixesOf(w *catalog.Withdrawal) (prefixes []string) {
	both := []string{"", "v"}
	for tag := range w.Digests {
		before, _, ok := CutTag(tag, w.Version)
		if ok && slices.Contains(both, before) && !slices.Contains(prefixes, before) {
			prefixes = append(prefixes, before)
		}
	}

	if prefixes == nil {
		return both
	}
	return prefixes
}

// variantsOf returns the variants that a tag may stand for, including none.
func variantsOf(tag string) []string {
	variants := []string{""}
	if commitHash.MatchString(tag) {
		return variants
	}

	if i := strings.IndexFunc(tag, isSeparator); i > 0 {
		variants = append(variants, tag[i:])
	}
	if !strings.HasPrefix(tag, "latest") && !BeginsWithVersion(tag) {
		variants = append(variants, "-"+tag)
	}
	return variants
}
